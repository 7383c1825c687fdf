{{- $v := .Values }}
{{- $sets := list (dict "role" "broker" "suffix" "" "replicas" $v.replicas "resources" $v.resources "storage" $v.storage) }}
{{- if $v.controllers.separate }}
{{- $sets = append $sets (dict "role" "controller" "suffix" "-controller" "replicas" $v.voters "resources" (merge (deepCopy $v.controllers.resources) $v.resources) "storage" $v.controllers.storage) }}
{{- end }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "kvorum.name" . }}-nodes
  labels: {{- include "kvorum.labels" . | nindent 4 }}
data:
  others: {{ include "kvorum.otherNodes" . | quote }}
{{- range $sets }}
{{- $name := print (include "kvorum.name" $) .suffix }}
{{- $role := list $ .role }}
{{- $broker := eq .role "broker" }}
{{- $volumes := until (int (.storage.volumes | default 1)) }}
{{- $scheme := include "kvorum.scheme" $ | upper }}
{{- $nodePort := and $broker $v.external.enabled (eq $v.external.type "NodePort") }}
{{- $storage := toJson .storage }}
{{- if lookup "apps/v1" "StatefulSet" $.Release.Namespace $name | dig "metadata" "annotations" "kvorum/storage" $storage | ne $storage }}
{{- fail (printf "Kubernetes cannot change the storage of a StatefulSet. Keep the values, or first run: kubectl delete statefulset %s --cascade=orphan" $name) }}
{{- end }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}
  labels: {{- include "kvorum.labels" $ | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "kvorum.selector" $role | nindent 6 }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{- include "kvorum.labels" $ | nindent 4 }}
  annotations:
    kvorum/storage: {{ quote $storage }}
spec:
  serviceName: {{ include "kvorum.name" $ }}-nodes
  replicas: {{ int .replicas }}
  podManagementPolicy: Parallel # the first pod cannot become ready without the others
  selector:
    matchLabels: {{- include "kvorum.selector" $role | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "kvorum.nodeLabels" $ | nindent 8 }}
        app.kubernetes.io/component: {{ .role }}
        {{- with $v.podLabels }}{{ toYaml . | nindent 8 }}{{ end }}
      {{- $scrape := dict "prometheus.io/scrape" "true" "prometheus.io/port" "8080" "prometheus.io/scheme" (lower $scheme) }}
      {{- with merge (dict) $v.podAnnotations ($v.metrics.annotations | ternary $scrape (dict)) }}
      annotations: {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      {{- include "kvorum.podBasics" $ | nindent 6 }}
      {{- with include "kvorum.serviceAccount" $ }}
      serviceAccountName: {{ quote . }}
      serviceAccount: {{ quote . }} # or Kubernetes sets this alias itself, and restores the name from it in a rollback
      {{- end }}
      # The hook's wait, its last check, and 25 s for the controlled shutdown.
      terminationGracePeriodSeconds: {{ add $v.updates.stopWaitSeconds 60 }}
      {{- if or $v.scheduling.nodeAffinity $v.scheduling.onePodPerNode }}
      affinity:
        {{- with $v.scheduling.nodeAffinity }}
        nodeAffinity: {{ toJson . }}
        {{- end }}
        {{- if $v.scheduling.onePodPerNode }}
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {{- include "kvorum.selector" $role | nindent 18 }}
        {{- end }}
      {{- end }}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {{- include "kvorum.selector" $role | nindent 14 }}
        {{- if $v.racks.enabled }}
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: DoNotSchedule
          labelSelector:
            matchLabels: {{- include "kvorum.selector" $role | nindent 14 }}
        {{- end }}
      {{- with $v.initContainers }}
      initContainers:
        {{- include "kvorum.containers" . | trim | nindent 8 }}
      {{- end }}
      containers:
        - name: kvorum
          {{- include "kvorum.containerBasics" $ | nindent 10 }}
          {{- if $nodePort }}
          command: [bash, -c, {{ $.Files.Get "scripts/start-with-node-port.sh" | include "kvorum.literal" }}]
          {{- else }}
          command: [kvorum, server]
          {{- end }}
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: POD_INDEX
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']"}}
            {{- include "kvorum.namespaceEnv" $ | nindent 12 }}
            - name: KAFKA_KVORUM_BOOTSTRAP_WAIT_FOR # from a ConfigMap, so that scaling restarts no pod. A rollback may delete that first.
              valueFrom: {configMapKeyRef: {name: {{ include "kvorum.name" $ }}-nodes, key: others, optional: true}}
            {{- if $v.tls.enabled }}
            - {name: KVORUM_TLS_PREVIOUS_CA, value: /etc/kvorum/ca-at-start.crt}
            {{- end }}
            {{- if and $broker $v.racks.enabled }}
            - name: KAFKA_BROKER_RACK
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}}
            {{- else if $v.racks.byHost }}
            - name: KAFKA_BROKER_RACK
              valueFrom: {fieldRef: {fieldPath: spec.nodeName}}
            {{- end }}
            {{- if $nodePort }}
            - {name: FIRST_NODE_PORT, value: "{{ int $v.external.firstNodePort }}"}
            - name: EXTERNAL_HOST
              {{- if $v.external.domain }}
              value: $(POD_NAME).{{ $v.external.domain }}
              {{- else }}
              valueFrom: {fieldRef: {fieldPath: status.hostIP}}
              {{- end }}
            {{- end }}
            {{- include "kvorum.nodeEnv" $role | nindent 12 }}
          ports:
            - {name: client, containerPort: 9092}
            - {name: controller, containerPort: 9093}
            - {name: http, containerPort: 8080}
            {{- if and $broker ($v.schemaRegistry).enabled }}
            - {name: registry, containerPort: 8081}
            {{- end }}
            {{- if and $broker $v.external.enabled }}
            - {name: external, containerPort: 9094}
            {{- end }}
          livenessProbe: # passes during log recovery and without a quorum
            httpGet: {path: /livez, port: http, scheme: {{ $scheme }}}
            timeoutSeconds: 5
            failureThreshold: 6
            terminationGracePeriodSeconds: 30 # the preStop hook must not keep a node that hangs
          # Updates and drains stop the next pod only when this one is back in its ISRs.
          readinessProbe:
            httpGet: {path: /readyz/in-sync, port: http, scheme: {{ $scheme }}}
            initialDelaySeconds: {{ int $v.updates.startDelaySeconds }} # and when clients can know its new address
            periodSeconds: 2
            timeoutSeconds: 5
          lifecycle:
            preStop:
              exec:
                command:
                  - bash
                  - -c
                  - {{ include "kvorum.scripts" (list $ "lib" "pre-stop") | toJson }}
                  - pre-stop
                  - "{{ int $v.updates.stopWaitSeconds }}"
                  - {{ include "kvorum.name" $ | quote }}
                  - {{ $v.clusterDomain }}
          resources:
            requests: {cpu: {{ quote .resources.cpu }}, memory: {{ .resources.memory }}}
            limits: {{ include "kvorum.limits" .resources }}
          volumeMounts:
            {{- range $volumes }}
            - {name: data{{ with . }}{{ . }}{{ end }}, mountPath: {{ include "kvorum.dataDir" . }}}
            {{- end }}
            {{- if $v.tls.enabled }}
            # Kubernetes never updates a subPath, so the admin command can reach a node that has refused a new CA.
            - {name: {{ include "kvorum.caVolume" $ }}, mountPath: /etc/kvorum/ca-at-start.crt, subPath: ca.crt, readOnly: true}
            {{- end }}
            {{- with include "kvorum.mounts" $role }}{{ trim . | nindent 12 }}{{ end }}
        {{- with $v.sidecars }}{{ include "kvorum.containers" . | trim | nindent 8 }}{{ end }}
      {{- with include "kvorum.volumes" $role }}
      volumes: {{- trim . | nindent 8 }}
      {{- end }}
  volumeClaimTemplates:
    {{- $storage := .storage }}
    {{- range $volumes }}
    - metadata:
        name: data{{ with . }}{{ . }}{{ end }}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with $storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: {storage: {{ $storage.size }}}
    {{- end }}
{{- end }}
