{{- with .Values.networkPolicy }}
{{- if .enabled }}
{{- $namespace := list (dict "podSelector" (dict)) }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "kvorum.name" $ }}
  labels: {{- include "kvorum.labels" $ | nindent 4 }}
spec:
  podSelector:
    matchLabels: {{- include "kvorum.nodeLabels" $ | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - from: # the nodes and the hooks
        - podSelector:
            matchLabels: {{- include "kvorum.releaseLabels" $ | nindent 14 }}
    - from: {{ .clients | default $namespace | toJson }}
      ports:
        - port: 9092
        {{- if ($.Values.schemaRegistry).enabled }}
        - port: 8081
        {{- end }}
    - from: {{ .console | default $namespace | toJson }}
      ports:
        - port: 8080
    {{- if $.Values.external.enabled }}
    - ports: # from everywhere, because a load balancer or node may replace the client's address
        - port: 9094
    {{- end }}
{{- end }}
{{- end }}
