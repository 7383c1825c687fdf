{{- if or .Values.auth.users .Values.apply }}
{{- $args := list }}
{{- $mounts := include "kvorum.mounts" (list $ "hook") }}
{{- $volumes := include "kvorum.volumes" (list $ "hook") }}
{{- range $i, $user := .Values.auth.users }}
  {{- $mounts = printf "%s\n- {name: user-%d, mountPath: /etc/kvorum/users/%d, readOnly: true}" $mounts $i $i }}
  {{- $volumes = printf "%s\n- {name: user-%d, secret: {secretName: %q, defaultMode: 288}}" $volumes $i .secret }}
  {{- $args = concat $args (list "user" .name (printf "/etc/kvorum/users/%d/password" $i)) }}
  {{- range $acl := .acls }}
    {{- range .resources }}
      {{- $args = concat $args (list "allow" $user.name (join "," $acl.operations) .) }}
    {{- end }}
  {{- end }}
{{- end }}
{{- with .Values.apply }}
  {{- $name := printf "%s-apply" (include "kvorum.name" $) }}
  {{- $mounts = printf "%s\n- {name: apply, mountPath: /etc/kvorum/apply, readOnly: true}" $mounts }}
  {{- $volumes = printf "%s\n- {name: apply, configMap: {name: %q}}" $volumes $name }}
  {{- $args = concat $args (list "apply" "/etc/kvorum/apply/apply.yaml") (empty $.Values.applyAcceptLoss | ternary list (list "--accept-loss")) }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  labels: {{- include "kvorum.labels" $ | nindent 4 }}
data:
  apply.yaml: {{ kindIs "string" . | ternary . (toYaml .) | quote }}
---
{{- end }}
{{ include "kvorum.hook" (dict "root" $ "name" "users" "hooks" "post-install,post-upgrade" "seconds" (add 600 (include "kvorum.checkSeconds" $))
  "scripts" (list "users") "args" $args "env" (include "kvorum.clientEnv" $) "mounts" $mounts "volumes" $volumes) }}
{{- end }}
