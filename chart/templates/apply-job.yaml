{{- $wanted := dict "brokers" (until (int .Values.replicas)) "voters" (include "moldau.quorum" . | fromYaml).ids "topics" .Values.topics -}}
{{- $name := include "moldau.name" . -}}
{{- $awaitsRollout := (.Values.jobs).awaitRollout -}}
{{- $logins := omit (include "moldau.logins" . | fromYaml) "moldau-node" -}}
{{- if .Values.security.enabled -}}
{{- $users := list -}}
{{- range $user, $_ := $logins -}}
{{- $users = append $users (dict "name" $user "passwordFile" (printf "/etc/moldau/users/%s" $user)) -}}
{{- end -}}
{{- $acls := .Values.acls -}}
{{- if .Values.serviceMonitor.enabled -}}
{{- $acls = append $acls (dict "user" "prometheus" "operations" (list "describe") "cluster" true "topics" (list "*") "groups" (list "*")) -}}
{{- end -}}
{{- $_ := merge $wanted (dict "users" $users) -}}
{{- $_ = set $wanted "acls" $acls -}}
{{- end -}}
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "moldau.metadata" (list . "-apply") | nindent 2 }}
data:
  cluster.json: |
    {{- toPrettyJson $wanted | nindent 4 }}
  client.properties: |
    {{- include "moldau.clientSettings" . | trim | nindent 4 }}
  {{- range list "api.mjs" "rollout.mjs" }}
  {{ . }}: |
    {{- $.Files.Get (print "files/" .) | replace "\r" "" | trim | nindent 4 }}
  {{- end }}
---
{{ include "moldau.job" (dict "root" . "name" "apply" "hooks" "post-install,post-upgrade,post-rollback") }}
          command:
            - sh
            - -ec
            - |
              cd /etc/moldau/config
              {{- if $awaitsRollout }}
              NODE_EXTRA_CA_CERTS=/etc/moldau/api/ca.crt node rollout.mjs {{ .Release.Namespace }}
                {{- range include "moldau.sets" . | fromYaml }} {{ $name }}{{ .suffix }}{{ end }}
              {{- end }}
              exec moldau apply /etc/moldau/config/cluster.json --wait 30m --config client.properties
          volumeMounts:
            {{- include "moldau.mounts" .Values.security.enabled | nindent 12 }}
            {{- if $awaitsRollout }}
            - { name: api, mountPath: /etc/moldau/api, readOnly: true }
            {{- end }}
            {{- if .Values.security.enabled }}
            - { name: users, mountPath: /etc/moldau/users, readOnly: true }
            {{- end }}
      {{- if $awaitsRollout }}
      serviceAccountName: {{ $name }}-apply
      {{- end }}
      # The shell ignores SIGTERM, and the job of a failed upgrade must not run beside that of the rollback.
      terminationGracePeriodSeconds: 1
      volumes:
        {{- if $awaitsRollout }}
        {{- include "moldau.apiVolume" . | nindent 8 }}
        {{- end }}
        {{- include "moldau.volumes" (list . false) | nindent 8 }}
        - name: config
          configMap: { name: {{ $name }}-apply }
        {{- if .Values.security.enabled }}
        - name: users
          projected:
            sources:
              {{- range $user, $login := $logins }}
              - secret:
                  name: {{ quote $login.secret }}
                  items: [{ key: {{ quote $login.key }}, path: {{ quote $user }} }]
              {{- end }}
        {{- end }}
