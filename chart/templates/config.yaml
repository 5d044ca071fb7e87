apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "moldau.metadata" (list . "") | nindent 2 }}
data:
  server.properties: |
    {{- include "moldau.serverSettings" . | trim | nindent 4 }}
  client.properties: |
    {{- include "moldau.clientSettings" . | trim | nindent 4 }}
  {{- range list "start.sh" "zone.mjs" }}
  {{ . }}: |
    {{- $.Files.Get (printf "files/%s" .) | replace "\r" "" | trim | nindent 4 }}
  {{- end }}
