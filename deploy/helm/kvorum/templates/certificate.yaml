{{- /* The generated CA and the nodes' certificate. Pods do not mount the CA's key. */}}
{{- if and .Values.tls.enabled (not .Values.tls.secret) }}
{{- $name := include "kvorum.name" . }}
{{- $names := include "kvorum.certificateNames" . }}
{{- $ca := (lookup "v1" "Secret" .Release.Namespace (print $name "-certificate-authority")).data }}
{{- $installed := lookup "v1" "Secret" .Release.Namespace (include "kvorum.tlsSecret" .) }}
{{- if not $ca }}
  {{- if include "kvorum.installedLayout" . }}
    {{- fail (printf "the running nodes would not trust a new CA. Set tls.secret to the Secret that they use, or restore the Secret %s-certificate-authority" $name) }}
  {{- end }}
  {{- $new := genCA (print $name " CA") 3650 }}
  {{- $ca = dict "tls.crt" (b64enc $new.Cert) "tls.key" (b64enc $new.Key) }}
{{- end }}
{{- $node := $installed.data | default dict }}
{{- if or (ne (get $node "ca.crt") (get $ca "tls.crt")) (ne $names (dig "metadata" "annotations" "kvorum/names" "" $installed)) }}
  {{- $new := buildCustomCert (get $ca "tls.crt") (get $ca "tls.key") | genSignedCert $name nil (splitList "," $names | compact) 3650 }}
  {{- $node = dict "tls.crt" (b64enc $new.Cert) "tls.key" (b64enc $new.Key) "ca.crt" (get $ca "tls.crt") }}
{{- end }}
{{- range $suffix, $data := dict "" $node "-authority" $ca }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ include "kvorum.tlsSecret" $ }}{{ $suffix }}
  labels: {{- include "kvorum.labels" $ | nindent 4 }}
  annotations:
    helm.sh/resource-policy: keep # like the volumes
    {{- if not $suffix }}
    kvorum/names: {{ quote $names }}
    {{- end }}
type: kubernetes.io/tls
{{- if not (lookup "v1" "Service" $.Release.Namespace "") }}
# Without a connection, each rendering has another CA, which must not replace that of running nodes.
immutable: true
{{- end }}
data: {{- toYaml $data | nindent 2 }}
{{- end }}
{{- end }}
