{{/* Names, labels and addresses. */}}

{{/* At most 40 characters, because Kubernetes appends to the names of pods and their labels. */}}
{{- define "moldau.name" -}}
{{- $own := ternary .Release.Name (printf "%s-moldau" .Release.Name) (contains "moldau" .Release.Name) -}}
{{- $name := .Values.fullnameOverride | default $own -}}
{{- if not (regexMatch "^[a-z]([a-z0-9-]{0,38}[a-z0-9])?$" $name) -}}
{{- fail (printf "the name %s must begin with a letter, and have at most 40 letters, digits and dashes; set fullnameOverride" $name) -}}
{{- end -}}
{{- $name -}}
{{- end -}}

{{/* For objects outside of the namespace. Neither part can contain the dot. */}}
{{- define "moldau.globalName" -}}
{{ include "moldau.name" . }}.{{ .Release.Namespace }}
{{- end -}}

{{- define "moldau.domain" -}}
{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end -}}

{{- define "moldau.selector" -}}
app.kubernetes.io/name: moldau
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end -}}

{{- define "moldau.labels" -}}
{{ include "moldau.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
{{- end -}}

{{/* Takes a list: the root, and the end of the name. */}}
{{- define "moldau.metadata" -}}
{{- $ := first . -}}
name: {{ include "moldau.name" $ }}{{ last . }}
namespace: {{ $.Release.Namespace | quote }}
labels:
  {{- include "moldau.labels" $ | nindent 2 }}
{{- end -}}

{{/* The StatefulSets, by the role of their pods. */}}
{{- define "moldau.sets" -}}
broker:
  suffix: ''
  replicas: {{ .Values.replicas | int }}
  firstNodeId: 0
  volumeSize: {{ .Values.volume.size | quote }}
  resources: {{ .Values.resources | toJson }}
{{- if .Values.controllers.replicas }}
controller:
  suffix: -controller
  replicas: {{ .Values.controllers.replicas | int }}
  firstNodeId: 1000
  volumeSize: {{ .Values.controllers.volumeSize | quote }}
  resources: {{ .Values.controllers.resources | toJson }}
{{- end }}
{{- end -}}
