{{- /*
Pods of the charts up to 0.4.0 read their settings from this ConfigMap. It stays unchanged, so that such a pod can restart
during an upgrade.
*/ -}}
{{- $found := lookup "v1" "ConfigMap" .Release.Namespace (include "moldau.name" .) -}}
{{- if and (dig "data" "start.sh" "" $found) (eq (dig "metadata" "labels" "app.kubernetes.io/instance" "" $found) .Release.Name) -}}
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "moldau.metadata" (list . "") | nindent 2 }}
data: {{ toJson $found.data }}
{{- end }}
