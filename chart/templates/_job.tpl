{{/* What the jobs have in common. With --reuse-values, the values of an earlier chart lack the key jobs. */}}

{{/* A quota refuses a container that lacks one of its limits, so the brokers' values fill the gaps. */}}
{{- define "moldau.jobResources" -}}
{{- $defaults := dict "requests" (dict "cpu" "50m" "memory" "128Mi") "limits" (dict "memory" "512Mi") -}}
{{- $resources := (.Values.jobs).resources | default $defaults | deepCopy -}}
{{- range $kind := list "requests" "limits" -}}
{{- $inherited := pick (get ($.Values.resources | default dict) $kind | default dict) "cpu" "ephemeral-storage" -}}
{{- $_ := set $resources $kind (merge (get $resources $kind | default dict) $inherited) -}}
{{- end -}}
{{- toJson $resources -}}
{{- end -}}

{{/*
The object ends within its list of containers. Takes a dictionary with root and name, and optionally:
  prefix         of the name
  hooks, weight  for a hook; annotations for another job
  files          the result of moldau.files
  hasChecksum    other values give another name, because kubectl cannot change a job that exists
*/}}
{{- define "moldau.job" -}}
{{- $ := .root -}}
{{- $jobs := $.Values.jobs | default dict -}}
{{- $metadata := include "moldau.metadata" (list $ (printf "%s-%s" (.prefix | default "") .name)) | fromYaml -}}
{{- if .hasChecksum -}}
{{- $checksum := list $.Values $.Chart.Version .files | toJson | sha256sum | trunc 6 -}}
{{- $_ := set $metadata "name" (printf "%s-%s" (trunc 56 $metadata.name) $checksum) -}}
{{- end -}}
{{- $annotations := .annotations | default (dict
  "helm.sh/hook" .hooks
  "helm.sh/hook-weight" (.weight | default "0")
  "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded"
  "helm.sh/hook-output-log-policy" "hook-failed"
) -}}
apiVersion: batch/v1
kind: Job
metadata:
  {{- toYaml $metadata | nindent 2 }}
  annotations:
    {{- merge dict $annotations ($jobs.annotations | default dict) | toYaml | nindent 4 }}
spec:
  {{- if .hooks }}
  backoffLimit: 0
  ttlSecondsAfterFinished: 86400
  {{- end }}
  template:
    metadata:
      labels:
        {{- merge (include "moldau.labels" $ | fromYaml) (dict "app.kubernetes.io/component" .name) ($jobs.podLabels | default dict) $.Values.podLabels | toYaml | nindent 8 }}
      annotations:
        {{- merge dict (.files | default dict) ($jobs.podAnnotations | default dict) $.Values.podAnnotations | toYaml | nindent 8 }}
    spec:
      restartPolicy: Never
      {{- include "moldau.pod" (list $ $jobs) | nindent 6 }}
      {{- if $jobs.affinity }}
      affinity: {{ toJson $jobs.affinity }}
      {{- else if $.Values.nodeAffinity }}
      affinity: { nodeAffinity: {{ toJson $.Values.nodeAffinity }} }
      {{- end }}
      containers:
        - name: {{ .name }}
          {{- include "moldau.container" $ | nindent 10 }}
          resources: {{ include "moldau.jobResources" $ }}
{{- end -}}
