{{- /* Helm renders the templates in reverse order of their names, so these messages come first. */}}
{{- include "kvorum.validateValues" . }}
{{- include "kvorum.validateSecurity" . }}
{{- include "kvorum.validateConfig" . }}
{{- include "kvorum.validateConsole" . }}
{{- if include "kvorum.checks" (list . "secrets") }}{{ include "kvorum.validateSecrets" . }}{{ end }}
{{- include "kvorum.validateUpgrade" . }}
