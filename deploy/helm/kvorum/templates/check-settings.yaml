{{- if include "kvorum.checks" (list . "settings") }}
{{- $v := .Values }}
{{- $name := include "kvorum.name" . }}
{{- $root := . }}
{{- if and $v.tls.enabled (not $v.tls.secret) }}
{{- $root = dict "Release" .Release "Values" (mergeOverwrite (deepCopy $v) (dict "tls" (dict "secret" (print $name "-check")))) }}
{{- $certificate := genSelfSignedCertWithKey $name nil (include "kvorum.certificateNames" . | splitList "," | compact) 3650 (genPrivateKey "ecdsa") }}
# Stands in for the generated certificate, which is stored only after the check. No node trusts it.
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}-check
  labels: {{- include "kvorum.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: pre-install,pre-upgrade
    helm.sh/hook-weight: "-1"
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
data:
  tls.crt: {{ b64enc $certificate.Cert }}
  tls.key: {{ b64enc $certificate.Key }}
  ca.crt: {{ b64enc $certificate.Cert }}
---
{{- end }}
{{- $args := include "kvorum.checks" (list . "secrets") | empty | ternary (list "may-lack-secrets") list }}
{{- $account := include "kvorum.serviceAccount" . }}
{{- if ($v.serviceAccount).create }}
  {{- /* The Job can use the account only if an earlier revision has created it, with the same role. */}}
  {{- $installed := lookup "v1" "ServiceAccount" .Release.Namespace $account }}
  {{- if not $installed }}{{ $account = "" }}{{ end }}
  {{- range $key, $value := $v.serviceAccount.annotations }}
    {{- if ne $value (dig "metadata" "annotations" $key "" $installed) }}{{ $account = "" }}{{ end }}
  {{- end }}
  {{- if and (not $account) $v.bucket.s3.name (not $v.bucket.s3.secret) }}{{ $args = append $args "no-role" }}{{ end }}
{{- end }}
{{- $broker := list $root "broker" }}
{{ include "kvorum.hook" (dict "root" . "name" "check" "hooks" "pre-install,pre-upgrade" "seconds" (include "kvorum.checkSeconds" .)
  "scripts" (list "check-settings") "args" $args "account" $account "env" (include "kvorum.settingsCheckEnv" .)
  "mounts" (include "kvorum.mounts" $broker) "volumes" (include "kvorum.volumes" $broker)) }}
{{- end }}
