{{/* What the pods of nodes and of jobs have in common. */}}

{{/* Takes a list: the root, and values that replace its nodeSelector and tolerations. */}}
{{- define "moldau.pod" -}}
{{- $ := first . -}}
automountServiceAccountToken: false
enableServiceLinks: false
securityContext:
  {{- toYaml $.Values.podSecurityContext | nindent 2 }}
{{- with $.Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ quote . }}
  {{- end }}
{{- end }}
{{- with (last .).nodeSelector | default $.Values.nodeSelector }}
nodeSelector: {{ toJson . }}
{{- end }}
{{- with (last .).tolerations | default $.Values.tolerations }}
tolerations: {{ toJson . }}
{{- end }}
{{- with $.Values.priorityClassName }}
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

{{/* For files/api.mjs. */}}
{{- define "moldau.apiVolume" -}}
- name: api
  projected:
    sources:
      - serviceAccountToken: { path: token, expirationSeconds: 600 }
      - configMap: { name: kube-root-ca.crt }
{{- end -}}
