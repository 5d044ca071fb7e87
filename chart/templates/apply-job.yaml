{{- $wanted := dict "brokers" (until (int .Values.replicas)) "voters" (include "moldau.quorum" . | fromYaml).ids "topics" .Values.topics -}}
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
---
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "moldau.metadata" (list . "-apply") | nindent 2 }}
  annotations:
    helm.sh/hook: post-install,post-upgrade,post-rollback
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec:
  {{- include "moldau.job" (list . "apply") | nindent 2 }}
          command: [moldau, apply, /etc/moldau/apply/cluster.json, --wait, 30m, --config, /etc/moldau/config/client.properties]
          volumeMounts:
            {{- include "moldau.mounts" .Values.security.enabled | nindent 12 }}
            - { name: apply, mountPath: /etc/moldau/apply, readOnly: true }
            {{- if .Values.security.enabled }}
            - { name: users, mountPath: /etc/moldau/users, readOnly: true }
            {{- end }}
      volumes:
        {{- include "moldau.volumes" (list . false) | nindent 8 }}
        - name: apply
          configMap: { name: {{ include "moldau.name" . }}-apply }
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
