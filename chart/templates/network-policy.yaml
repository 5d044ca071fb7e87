{{- /* The values of an earlier version of the chart lack the key. */}}
{{- if dig "enabled" false (.Values.networkPolicy | default dict) }}
# Whoever reaches the ports between nodes can control a cluster without security.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  {{- include "moldau.metadata" (list . "") | nindent 2 }}
spec:
  podSelector:
    matchLabels: {{ include "moldau.selector" . | fromYaml | toJson }}
    matchExpressions:
      - { key: app.kubernetes.io/component, operator: In, values: [broker, controller] }
  policyTypes: [Ingress]
  ingress:
    # The nodes and the jobs of this release.
    - from:
        - podSelector:
            matchLabels: {{ include "moldau.selector" . | fromYaml | toJson }}
      ports: [{ port: 9091 }, { port: 9093 }]
    - ports:
        - port: 9092
        - port: 8080
        {{- if include "moldau.servesSchemas" . }}
        - port: 8081
        {{- end }}
        {{- if .Values.external.enabled }}
        - port: 9094
        {{- end }}
{{- end }}
