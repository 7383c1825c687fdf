{{- with .Values.auth.users }}
{{- $args := list }}
{{- $mounts := include "kvorum.mounts" (list $ "hook") }}
{{- $volumes := include "kvorum.volumes" (list $ "hook") }}
{{- range $i, $user := . }}
  {{- $mounts = printf "%s\n- {name: user-%d, mountPath: /etc/kvorum/users/%d, readOnly: true}" $mounts $i $i }}
  {{- $volumes = printf "%s\n- {name: user-%d, secret: {secretName: %q, defaultMode: 288}}" $volumes $i .secret }}
  {{- $args = concat $args (list "user" .name (printf "/etc/kvorum/users/%d/password" $i)) }}
  {{- range $acl := .acls }}
    {{- range .resources }}
      {{- $args = concat $args (list "allow" $user.name (join "," $acl.operations) .) }}
    {{- end }}
  {{- end }}
{{- end }}
{{ include "kvorum.hook" (dict "root" $ "name" "users" "hooks" "post-install,post-upgrade" "seconds" (add 600 (include "kvorum.checkSeconds" $))
  "scripts" (list "users") "args" $args "env" (include "kvorum.clientEnv" $) "mounts" $mounts "volumes" $volumes) }}
{{- end }}
