{{- with .Values.metrics.podMonitor }}
{{- if .enabled }}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ include "kvorum.name" $ }}
  labels: {{- merge (include "kvorum.labels" $ | fromYaml) .labels | toYaml | nindent 4 }}
spec:
  selector:
    matchLabels: {{- include "kvorum.nodeLabels" $ | nindent 6 }}
  podMetricsEndpoints:
    - port: http
      interval: {{ .interval }}
      {{- if $.Values.tls.enabled }}
      scheme: https
      tlsConfig:
        serverName: {{ include "kvorum.name" $ }}.{{ include "kvorum.serviceDomain" $ }}
        {{- with $.Values.tls.caBundle }}
        ca: {configMap: {name: {{ quote . }}, key: ca.crt}}
        {{- else }}
        ca: {secret: {name: {{ include "kvorum.tlsSecret" $ | quote }}, key: ca.crt}}
        {{- end }}
      {{- end }}
      {{- with .secret }}
      basicAuth:
        username: {name: {{ quote . }}, key: username}
        password: {name: {{ quote . }}, key: password}
      {{- end }}
      relabelings: # the labels that the alerts and the dashboard in deploy/monitoring expect
        - {action: replace, targetLabel: job, replacement: kafka-broker}
        - {action: replace, targetLabel: env, replacement: "{{ $.Release.Namespace }}/{{ include "kvorum.name" $ }}"}
        - {action: replace, targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name]}
    {{- if $.Values.tls.enabled }}
    - port: http # reports a node that refuses a new CA, and so cannot be verified. No password is sent.
      path: /metrics/certificates
      interval: {{ .interval }}
      scheme: https
      tlsConfig: {insecureSkipVerify: true}
      relabelings:
        - {action: replace, targetLabel: job, replacement: kvorum-certificates}
        - {action: replace, targetLabel: env, replacement: "{{ $.Release.Namespace }}/{{ include "kvorum.name" $ }}"}
    {{- end }}
{{- end }}
{{- end }}
