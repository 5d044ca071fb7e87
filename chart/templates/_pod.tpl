{{/* What the pods of nodes and of jobs have in common. */}}

{{- define "moldau.pod" -}}
automountServiceAccountToken: false
enableServiceLinks: false
securityContext:
  {{- toYaml .Values.podSecurityContext | nindent 2 }}
{{- with .Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ quote . }}
  {{- end }}
{{- end }}
{{- with .Values.nodeSelector }}
nodeSelector: {{ toJson . }}
{{- end }}
{{- with .Values.tolerations }}
tolerations: {{ toJson . }}
{{- end }}
{{- with .Values.priorityClassName }}
priorityClassName: {{ quote . }}
{{- end }}
{{- end -}}

{{- define "moldau.container" -}}
image: {{ printf "%s:%s" .Values.image.repository (.Values.image.tag | default .Chart.AppVersion) | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
terminationMessagePolicy: FallbackToLogsOnError
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: { drop: [ALL] }
{{- end -}}

{{- define "moldau.commandResources" -}}
resources:
  requests: { cpu: 50m, memory: 128Mi }
  limits: { memory: 512Mi }
{{- end -}}

{{/* Takes true if the pod has the volumes with secrets. */}}
{{- define "moldau.mounts" -}}
- { name: tmp, mountPath: /tmp }
- { name: config, mountPath: /etc/moldau/config, readOnly: true }
{{- if . }}
- { name: tls, mountPath: /etc/moldau/tls, readOnly: true }
- { name: login, mountPath: /etc/moldau/login, readOnly: true }
{{- end }}
{{- end -}}

{{/*
Takes a list: the root, and whether the objects may be missing. A job that runs before an upgrade sees the objects of the
running release, if there is one.
*/}}
{{- define "moldau.volumes" -}}
{{- $ := first . -}}
{{- $node := get (include "moldau.logins" $ | fromYaml) "moldau-node" -}}
- name: tmp
  emptyDir: {}
- name: config
  configMap: { name: {{ include "moldau.name" $ }}, optional: {{ last . }} }
{{- if or $.Values.security.enabled (last .) }}
- name: tls
  secret: { secretName: {{ include "moldau.tlsSecret" $ | quote }}, optional: {{ last . }} }
- name: login
  secret:
    secretName: {{ quote $node.secret }}
    optional: {{ last . }}
    items: [{ key: {{ $node.key }}, path: password }]
{{- end }}
{{- end -}}

{{/* Takes a list: the root, and the name of the job. The spec ends within its list of containers. */}}
{{- define "moldau.job" -}}
{{- $ := first . -}}
backoffLimit: 0
ttlSecondsAfterFinished: 86400
template:
  metadata:
    labels:
      {{- merge (include "moldau.labels" $ | fromYaml) (dict "app.kubernetes.io/component" (last .)) $.Values.podLabels | toYaml | nindent 6 }}
    annotations: {{ toJson $.Values.podAnnotations }}
  spec:
    restartPolicy: Never
    {{- include "moldau.pod" $ | nindent 4 }}
    containers:
      - name: {{ last . }}
        {{- include "moldau.container" $ | nindent 8 }}
        {{- include "moldau.commandResources" $ | nindent 8 }}
{{- end -}}
