{{/* A Job that runs scripts of the chart. Takes root, name, hooks, seconds, scripts, args, as YAML env, mounts and volumes, and
optionally account. Users' text reaches the scripts only as arguments and variables. */}}
{{- define "kvorum.hook" -}}
{{- $pod := dict "env" (print (include "kvorum.namespaceEnv" .) "\n" .env | fromYamlArray) "mounts" (fromYamlArray .mounts) "volumes" (fromYamlArray .volumes) }}
{{- if hasPrefix "pre-" .hooks }}{{ include "kvorum.makeOptional" $pod }}{{ end -}}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "kvorum.name" .root }}-{{ .name }}
  labels: {{- include "kvorum.labels" .root | nindent 4 }}
  annotations:
    helm.sh/hook: {{ .hooks }}
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: 0
  activeDeadlineSeconds: {{ int .seconds }}
  ttlSecondsAfterFinished: 86400
  template:
    metadata:
      labels:
        {{- include "kvorum.selector" (list .root "hook") | nindent 8 }}
        {{- with .root.Values.podLabels }}{{ toYaml . | nindent 8 }}{{ end }}
      {{- with .root.Values.podAnnotations }}
      annotations: {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      {{- include "kvorum.podBasics" .root | nindent 6 }}
      {{- with .account }}
      serviceAccountName: {{ quote . }}
      {{- end }}
      {{- with .root.Values.scheduling.nodeAffinity }}
      affinity: {nodeAffinity: {{ toJson . }}}
      {{- end }}
      restartPolicy: Never
      containers:
        - name: {{ .name }}
          {{- include "kvorum.containerBasics" .root | nindent 10 }}
          command: [bash, -c, {{ include "kvorum.scripts" (prepend .scripts .root) | include "kvorum.literal" }}, {{ last .scripts }}]
          args:
            {{- range .args }}
            - {{ include "kvorum.literal" . }}
            {{- end }}
          env: {{- toYaml $pod.env | nindent 12 }}
          resources:
            requests: {cpu: 50m, memory: 64Mi}
            limits: {{ include "kvorum.limits" .root.Values.resources }} # a broker's, which the settings are checked against
          {{- with $pod.mounts }}
          volumeMounts: {{- toYaml . | nindent 12 }}
          {{- end }}
      {{- with $pod.volumes }}
      volumes: {{- toYaml . | nindent 8 }}
      {{- end }}
{{- end }}

{{/* A pod that runs before the release would wait in vain for the release's own Secrets and ConfigMaps. This makes them optional in
the lists env and volumes, and names them in the variable NEEDS (scripts/check-settings.sh). */}}
{{- define "kvorum.makeOptional" -}}
{{- $uses := list }}
{{- range .env }}
  {{- $uses = concat $uses (list (list "Secret" (.valueFrom).secretKeyRef .name) (list "ConfigMap" (.valueFrom).configMapKeyRef .name)) }}
{{- end }}
{{- $mounted := list }}
{{- range $volume := .volumes }}
  {{- range $.mounts }}
    {{- if eq .name $volume.name }}
      {{- $mounted = append $mounted $volume }}
      {{- $uses = concat $uses (list (list "Secret" $volume.secret .mountPath) (list "ConfigMap" $volume.configMap .mountPath)) }}
    {{- end }}
  {{- end }}
{{- end }}
{{- $needs := list }}
{{- range $uses }}
  {{- $source := index . 1 }}
  {{- if and $source (not ($source).optional) }}
    {{- $_ := set $source "optional" true }}
    {{- $needs = append $needs (join " " (list (first .) ($source.secretName | default $source.name) (last .))) }}
  {{- end }}
{{- end }}
{{- $_ := set . "volumes" (uniq $mounted) }}
{{- $_ := set . "env" (append .env (dict "name" "NEEDS" "value" (join "\n" $needs))) }}
{{- end }}

{{- define "kvorum.settingsCheckEnv" -}}
- {name: POD_NAME, value: {{ include "kvorum.name" . }}-0}
- {name: POD_INDEX, value: "0"}
{{ include "kvorum.nodeEnv" (list . "broker") }}
{{- end }}

{{- define "kvorum.clusterCheckEnv" -}}
{{- $v := .Values -}}
- {name: BROKERS, value: "{{ int $v.replicas }}"}
- {name: FIRST_CONTROLLER, value: "{{ $v.controllers.separate | ternary 9000 0 }}"}
- {name: LAST_CONTROLLER, value: "{{ $v.controllers.separate | ternary (add 8999 $v.voters) (sub $v.replicas 1) }}"}
- {name: SERVICE, value: {{ include "kvorum.name" . | quote }}}
- {name: SERVICE_DOMAIN, value: {{ include "kvorum.ownDomain" . | quote }}}
{{ include "kvorum.clientEnv" . }}
{{- end }}
