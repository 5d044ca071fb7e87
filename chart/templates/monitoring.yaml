{{- $name := include "moldau.name" . -}}
{{- /* The alert rules treat all targets of one job and namespace as one cluster, and look for "moldau" in the job. */ -}}
{{- $job := ternary $name (printf "moldau-%s" $name) (contains "moldau" $name) -}}
{{- if .Values.serviceMonitor.enabled }}
{{- if .Values.security.enabled }}
---
apiVersion: v1
kind: Secret
metadata:
  {{- include "moldau.metadata" (list . "-metrics") | nindent 2 }}
data:
  username: {{ b64enc "prometheus" }}
{{- end }}
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  {{- include "moldau.metadata" (list . "") | nindent 2 }}
    {{- with .Values.serviceMonitor.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  selector:
    matchLabels:
      {{- include "moldau.selector" . | nindent 6 }}
      moldau/metrics: 'true'
  endpoints:
    - port: metrics
      interval: {{ .Values.serviceMonitor.interval }}
      relabelings:
        - { action: replace, targetLabel: job, replacement: {{ $job }} }
        # The address of a pod changes at each restart.
        - { action: replace, targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name] }
      {{- if .Values.security.enabled }}
      {{- $login := (include "moldau.logins" . | fromYaml).prometheus }}
      scheme: https
      tlsConfig:
        serverName: {{ $name }}-brokers.{{ include "moldau.domain" . }}
        ca:
          secret: { name: {{ include "moldau.tlsSecret" . | quote }}, key: ca.crt }
      basicAuth:
        username: { name: {{ $name }}-metrics, key: username }
        password: { name: {{ quote $login.secret }}, key: {{ $login.key }} }
      {{- end }}
{{- end }}
{{- if .Values.prometheusRule.enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  {{- include "moldau.metadata" (list . "") | nindent 2 }}
    {{- with .Values.prometheusRule.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  {{- .Files.Get "files/alerts.yml" | fromYaml | toYaml | nindent 2 }}
{{- end }}
