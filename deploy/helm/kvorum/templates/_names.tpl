{{/* "helm upgrade --reuse-values" brings the defaults of the installed chart. So all templates must work without the values that
chart 0.5.0 lacks, as in (.Values.serviceAccount).create, and the schema must not require them. */}}

{{/* The name of the brokers' StatefulSet and of the Service of all brokers, and the prefix of all other names. */}}
{{- define "kvorum.name" -}}
{{ with .Values.fullnameOverride }}{{ . }}{{ else }}{{ .Release.Name }}{{ if not (contains "kvorum" .Release.Name) }}-kvorum{{ end }}{{ end }}
{{- end }}

{{- define "kvorum.serviceDomain" -}}
{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{/* Containers take their namespace from the running pod. Otherwise a copy of the release's objects in another namespace would
dial the original. The three names after this one are for variables that follow it. */}}
{{- define "kvorum.namespaceEnv" -}}
- name: NODES_NAMESPACE
  valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
{{- end }}

{{- define "kvorum.ownDomain" -}}
$(NODES_NAMESPACE).svc.{{ .Values.clusterDomain }}
{{- end }}

{{- define "kvorum.brokersHost" -}}
{{ include "kvorum.name" . }}.{{ include "kvorum.ownDomain" . }}
{{- end }}

{{/* Brokers and controllers share this domain, so that one wildcard certificate covers them all. */}}
{{- define "kvorum.podDomain" -}}
{{ include "kvorum.name" . }}-nodes.{{ include "kvorum.ownDomain" . }}
{{- end }}

{{- define "kvorum.scheme" -}}
http{{ if .Values.tls.enabled }}s{{ end }}
{{- end }}

{{/* Without SERVICE.NAMESPACE, which could be a stranger's web site, such as kvorum.dev. */}}
{{- define "kvorum.consoleUrls" -}}
{{- $scheme := include "kvorum.scheme" . -}}
{{ $scheme }}://$(POD_NAME).{{ include "kvorum.podDomain" . }}:8080
{{- range $service := list "" "-console" }}
  {{- range list "" ".$(NODES_NAMESPACE).svc" (print "." (include "kvorum.ownDomain" $)) -}}
    ,{{ $scheme }}://{{ include "kvorum.name" $ }}{{ $service }}{{ . }}:8080
  {{- end }}
{{- end }}
{{- with .Values.console.ingress }}
  {{- if .enabled }},https://{{ .host }}{{ if not .tlsSecret }},http://{{ .host }}{{ end }}{{ end }}
{{- end }}
{{- end }}

{{- define "kvorum.certificateNames" -}}
*.{{ include "kvorum.name" . }}-nodes.{{ include "kvorum.serviceDomain" . }},localhost
{{- range $service := list "" "-bootstrap" "-console" "-registry" }}
  {{- range list "" (print "." $.Release.Namespace) (printf ".%s.svc" $.Release.Namespace) (print "." (include "kvorum.serviceDomain" $)) -}}
    ,{{ include "kvorum.name" $ }}{{ $service }}{{ . }}
  {{- end }}
{{- end }}
{{- with .Values.external.domain }},*.{{ . }}{{ end }}
{{- end }}

{{- define "kvorum.tlsSecret" -}}
{{ .Values.tls.secret | default (print (include "kvorum.name" .) "-certificate") }}
{{- end }}

{{/* The volume whose ca.crt the pods trust. It is mounted under its name in /etc/kvorum. */}}
{{- define "kvorum.caVolume" -}}
{{ empty .Values.tls.caBundle | ternary "tls" "ca-bundle" }}
{{- end }}

{{/* Empty for the namespace's default account. */}}
{{- define "kvorum.serviceAccount" -}}
{{ with .Values.serviceAccount }}{{ if .name }}{{ .name }}{{ else if .create }}{{ include "kvorum.name" $ }}{{ end }}{{ end }}
{{- end }}

{{/* Takes (list ROOT CHECK). Empty if that check is off. */}}
{{- define "kvorum.checks" -}}
{{ if (first .).Values.checks | default dict | dig (last .) true }}on{{ end }}
{{- end }}

{{- define "kvorum.checkSeconds" -}}
{{ (.Values.checks).timeoutSeconds | default 280 | int }}
{{- end }}

{{/* Takes (list ROOT NAME...), and joins these scripts. */}}
{{- define "kvorum.scripts" -}}
{{ range rest . }}{{ printf "scripts/%s.sh" . | (first $).Files.Get }}{{ end }}
{{- end }}

{{- define "kvorum.voters" -}}
{{- range $i := until (int .Values.voters) -}}
{{- if $i }},{{ end -}}
{{- if $.Values.controllers.separate -}}
{{ add 9000 $i }}@{{ include "kvorum.name" $ }}-controller
{{- else -}}
{{ $i }}@{{ include "kvorum.name" $ }}
{{- end -}}
-{{ $i }}.{{ include "kvorum.podDomain" $ }}:9093
{{- end -}}
{{- end }}

{{/* The brokers that kvorum.voters leaves out. The names are relative to the pod's namespace. */}}
{{- define "kvorum.otherNodes" -}}
{{- $name := include "kvorum.name" . }}
{{- $addresses := list }}
{{- range untilStep (.Values.controllers.separate | ternary 0 (int .Values.voters)) (int .Values.replicas) 1 }}
  {{- $addresses = append $addresses (printf "%s-%d.%s-nodes:9093" $name . $name) }}
{{- end }}
{{- join "," $addresses }}
{{- end }}

{{/* Two clusters of one parent chart differ in their alias, which becomes the chart's name. */}}
{{- define "kvorum.releaseLabels" -}}
app.kubernetes.io/name: {{ if .Values.fullnameOverride }}{{ .Chart.Name }}{{ else }}kvorum{{ end }}
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{/* Brokers and controllers, without the pods of hooks. */}}
{{- define "kvorum.nodeLabels" -}}
{{ include "kvorum.releaseLabels" . }}
kvorum/node: "true"
{{- end }}

{{/* Takes (list ROOT COMPONENT). */}}
{{- define "kvorum.selector" -}}
{{ include "kvorum.releaseLabels" (first .) }}
app.kubernetes.io/component: {{ last . }}
{{- end }}

{{/* Not for pods, which a new version of the chart would then restart. */}}
{{- define "kvorum.labels" -}}
{{ include "kvorum.releaseLabels" . }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version | replace "+" "_" }}
{{- end }}

{{/* A value for a container's command, args or env, where Kubernetes would expand $(NAME). */}}
{{- define "kvorum.literal" -}}
{{ kindIs "string" . | ternary . (toJson .) | replace "$" "$$" | toJson }}
{{- end }}

{{/* The variable of a setting. */}}
{{- define "kvorum.variable" -}}
KAFKA_{{ . | replace "_" "__" | replace "-" "___" | replace "." "_" | upper }}
{{- end }}

{{- define "kvorum.mebibytes" -}}
{{ mul (regexFind "[0-9]+" . | int) (hasSuffix "Gi" . | ternary 1024 1) }}
{{- end }}

{{/* The values that a later upgrade compares its own with. They are kept on the Service of the nodes. */}}
{{- define "kvorum.layout" -}}
{{- with .Values -}}
{{ dict "controllers.separate" .controllers.separate "tls.enabled" .tls.enabled "auth.enabled" .auth.enabled "clusterDomain" .clusterDomain "replicas" .replicas "voters" .voters "storage.volumes" .storage.volumes | toJson }}
{{- end -}}
{{- end }}

{{/* The layout of the installed release. Empty if there is none, and under "helm template". */}}
{{- define "kvorum.installedLayout" -}}
{{ lookup "v1" "Service" .Release.Namespace (print (include "kvorum.name" .) "-nodes") | dig "metadata" "annotations" "kvorum/layout" "" }}
{{- end }}
