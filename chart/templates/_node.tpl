{{/* What a node has in common with its trial start in settings-job.yaml. */}}

{{/*
Takes a list: the root, and names in files/. Returns these files and the settings as annotations of a pod. Unlike a
ConfigMap, they belong to the pod's own revision, and exist for as long as Kubernetes can create a pod of that revision.
*/}}
{{- define "moldau.files" -}}
{{- $ := first . -}}
{{- $files := dict "moldau/server.properties" (include "moldau.serverSettings" $) "moldau/client.properties" (include "moldau.clientSettings" $) -}}
{{- range rest . -}}
{{- $_ := set $files (print "moldau/" .) ($.Files.Get (print "files/" .) | replace "\r" "") -}}
{{- end -}}
{{- toJson $files -}}
{{- end -}}

{{/* Takes the annotations of moldau.files. */}}
{{- define "moldau.filesVolume" -}}
- name: config
  downwardAPI:
    items:
      {{- range $key, $_ := . }}
      - { path: {{ base $key }}, fieldRef: { apiVersion: v1, fieldPath: "metadata.annotations['{{ $key }}']" } }
      {{- end }}
{{- end -}}

{{/* Takes a list: the root, and the role. The voters and the keys of the store are left out, because a trial has none. */}}
{{- define "moldau.nodeVariables" -}}
{{- $ := first . -}}
{{- $role := last . -}}
{{- $name := include "moldau.name" $ -}}
{{- $set := get (include "moldau.sets" $ | fromYaml) $role -}}
{{- $quorum := include "moldau.quorum" $ | fromYaml -}}
- name: POD_NAME
  valueFrom: { fieldRef: { fieldPath: metadata.name } }
- name: ZONE
  valueFrom: { fieldRef: { fieldPath: "metadata.labels['topology.kubernetes.io/zone']" } }
- { name: POD_DOMAIN, value: {{ $name }}-{{ $role }}s.{{ include "moldau.domain" $ }} }
- { name: ROLE, value: {{ $role }} }
- { name: FIRST_NODE_ID, value: {{ int $set.firstNodeId | quote }} }
- { name: VOTING_PODS, value: {{ eq $role $quorum.role | ternary (len $quorum.ids) 0 | quote }} }
{{- /* The root of a volume belongs to root, and may contain lost+found. */}}
- { name: KAFKA_LOG_DIRS, value: /data/log }
- { name: MOLDAU_HTTP_LISTENER, value: ':8080' }
{{- if and (include "moldau.servesSchemas" $) (eq $role "broker") }}
- { name: MOLDAU_SCHEMA_REGISTRY_LISTENER, value: ':8081' }
{{- end }}
{{- if $.Values.security.enabled }}
- { name: MOLDAU_HTTP_TLS_LISTENER, value: {{ eq $role "broker" | ternary "CLIENT" "CONTROLLER" }} }
{{- end }}
{{- if and $.Values.external.enabled (eq $role "broker") }}
- name: EXTERNAL_HOST
  {{- with $.Values.external.host }}
  value: {{ quote . }}
  {{- else }}
  valueFrom: { fieldRef: { fieldPath: status.hostIP } }
  {{- end }}
{{- if eq $.Values.external.type "NodePort" }}
- { name: EXTERNAL_FIRST_PORT, value: {{ add1 $.Values.external.nodePort | quote }} }
{{- end }}
{{- end }}
{{- end -}}
