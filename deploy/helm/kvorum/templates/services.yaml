{{- $name := include "kvorum.name" . }}
{{- /* Only ready brokers, so not the pod of a dead machine. Its cluster IP lets the name resolve while none is ready. */}}
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-bootstrap
  labels: {{- include "kvorum.labels" . | nindent 4 }}
spec:
  selector: {{- include "kvorum.selector" (list . "broker") | nindent 4 }}
  ports:
    - {name: client, port: 9092}
---
{{- /* Pods serve clients and each other before they are ready, so the other Services for Kafka's protocol publish them at once. */}}
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  labels: {{- include "kvorum.labels" . | nindent 4 }}
  {{- if or .Values.auth.users .Values.apply }}
  annotations: # Argo CD ignores hooks when it compares, and would not run the Job that applies these values
    kvorum/users: {{ list .Values.auth.users .Values.apply .Values.applyPrune .Values.applyAcceptLoss | toJson | sha256sum | quote }}
  {{- end }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "kvorum.selector" (list . "broker") | nindent 4 }}
  ports:
    - {name: client, port: 9092}
    - {name: http, port: 8080}
{{- $scheme := include "kvorum.scheme" . }}
{{- range $suffix, $port := dict "console" 8080 "registry" 8081 }}
{{- if or (eq $suffix "console") ($.Values.schemaRegistry).enabled }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-{{ $suffix }}
  labels: {{- include "kvorum.labels" $ | nindent 4 }}
spec:
  selector: {{- include "kvorum.selector" (list $ "broker") | nindent 4 }}
  ports: # by its name, the target port leaves out pods that an update has not given it yet
    - {name: {{ $scheme }}, appProtocol: {{ $scheme }}, port: {{ $port }}, targetPort: {{ eq $suffix "console" | ternary "http" $suffix }}}
{{- end }}
{{- end }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-nodes
  labels: {{- include "kvorum.labels" . | nindent 4 }}
  annotations:
    kvorum/layout: {{ include "kvorum.layout" . | quote }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "kvorum.nodeLabels" . | nindent 4 }}
  ports:
    - {name: client, port: 9092}
    - {name: controller, port: 9093}
{{- $external := .Values.external }}
{{- range $i := until ($external.enabled | ternary (int .Values.replicas) 0) }}
{{- $pod := printf "%s-%d" $name $i }}
{{- $dns := dict }}
{{- if eq $external.type "LoadBalancer" }}
{{- $dns = dict "external-dns.alpha.kubernetes.io/hostname" (print $pod "." $external.domain) }}
{{- end }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $pod }}-external
  labels: {{- include "kvorum.labels" $ | nindent 4 }}
  {{- with merge (dict) $external.annotations $dns }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ $external.type }}
  publishNotReadyAddresses: true
  {{- with $external.externalTrafficPolicy }}
  externalTrafficPolicy: {{ . }}
  {{- end }}
  {{- with $external.sourceRanges }}
  loadBalancerSourceRanges: {{ toJson . }}
  {{- end }}
  selector:
    {{- include "kvorum.selector" (list $ "broker") | nindent 4 }}
    statefulset.kubernetes.io/pod-name: {{ $pod }}
  ports:
    - name: external
      port: 9094
      {{- if eq $external.type "NodePort" }}
      nodePort: {{ add $external.firstNodePort $i }}
      {{- end }}
{{- end }}
