{{/* What the jobs have in common. With --reuse-values, the values of an earlier chart lack the key jobs. */}}

{{/* Takes a list: the root, and the name of a switch below jobs. Not empty if it is on. */}}
{{- define "moldau.jobsDo" -}}
{{- if dig (last .) true ((first .).Values.jobs | default dict) }}true{{ end -}}
{{- end -}}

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
Takes a dictionary with root, name and hooks; and optionally with the prefix of the name, the weight of the hook, and the
annotations of moldau.files. The object ends within its list of containers.
*/}}
{{- define "moldau.job" -}}
{{- $ := .root -}}
{{- $jobs := $.Values.jobs | default dict -}}
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "moldau.metadata" (list $ (printf "%s-%s" (.prefix | default "") .name)) | nindent 2 }}
  {{- $hook := dict
    "helm.sh/hook" .hooks
    "helm.sh/hook-weight" (.weight | default "0")
    "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded"
    "helm.sh/hook-output-log-policy" "hook-failed"
  }}
  annotations:
    {{- merge $hook ($jobs.annotations | default dict) | toYaml | nindent 4 }}
spec:
  backoffLimit: 0
  ttlSecondsAfterFinished: 86400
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
