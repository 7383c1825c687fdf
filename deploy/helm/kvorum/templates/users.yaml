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
  {{- $text := kindIs "string" . | ternary . (toYaml .) }}
  {{- /* Values outlive an upgrade, so the consent names the content that it is for. */}}
  {{- $code := print "file-" (empty $.Values.applyPrune | ternary $text (print $text "--prune") | sha256sum | trunc 8) }}
  {{- $consent := toString $.Values.applyAcceptLoss }}
  {{- if eq $consent "true" }}{{ fail (print "to let this content of apply delete records and users, set applyAcceptLoss=" $code) }}{{ end }}
  {{- $args = concat $args (list "apply" $code "/etc/kvorum/apply/apply.yaml") (eq $consent $code | ternary (list "--accept-loss") list) }}
  {{- if $.Values.applyPrune }}{{ $args = append $args "--prune" }}{{ end }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  labels: {{- include "kvorum.labels" $ | nindent 4 }}
data:
  apply.yaml: {{ quote $text }}
---
{{- end }}
{{ include "kvorum.hook" (dict "root" $ "name" "users" "hooks" "post-install,post-upgrade" "seconds" (add 600 (include "kvorum.checkSeconds" $))
  "scripts" (list "users") "args" $args "env" (include "kvorum.clientEnv" $) "mounts" $mounts "volumes" $volumes) }}
{{- end }}
