{{- if include "kvorum.checks" (list . "cluster") }}
{{- $role := list . "hook" }}
{{- $job := dict "root" . "seconds" (include "kvorum.checkSeconds" .) "scripts" (list "lib" "check-cluster")
  "env" (include "kvorum.clusterCheckEnv" .) "mounts" (include "kvorum.mounts" $role) "volumes" (include "kvorum.volumes" $role) }}
{{- $checks := .Values.updates.requireHealthy | ternary (list "level" "members" "health") (list "level" "members") }}
{{- $generated := and .Values.tls.enabled (not .Values.tls.secret) }}
{{- with include "kvorum.installedLayout" . }}
  {{- if $generated }}
    {{- /* A renewal has deleted the nodes' Secret, but not that of their CA. */}}
    {{- $ca := printf "secretName: %s-authority, items: [{key: tls.crt, path: ca.crt}]," (include "kvorum.tlsSecret" $) }}
    {{- $_ := set $job "volumes" (replace (printf "secretName: %q," (include "kvorum.tlsSecret" $)) $ca $job.volumes) }}
  {{- end }}
  {{- $old := fromJson . }}
  {{- $brokers := lookup "apps/v1" "StatefulSet" $.Release.Namespace (include "kvorum.name" $) | dig "spec" "replicas" $old.replicas }}
  {{- if and (le (int $old.voters) (int $.Values.voters)) (le (int $brokers) (int $.Values.replicas)) }}{{ $checks = prepend $checks "keeps-pods" }}{{ end }}
{{- else }}
  {{- /* Argo CD cannot look up the installed release, and runs this hook before the first sync too. */}}
  {{- $checks = concat (list "if-running") ($generated | ternary (list "keeps-ca") list) $checks }}
{{- end }}
{{ include "kvorum.hook" (merge (dict "name" "check-cluster" "hooks" "pre-upgrade" "args" $checks) $job) }}
---
{{- /* A rollback often is the repair of a cluster that is not healthy. */}}
{{ include "kvorum.hook" (merge (dict "name" "check-rollback" "hooks" "pre-rollback" "args" (list "rollback" "members")) $job) }}
{{- end }}
