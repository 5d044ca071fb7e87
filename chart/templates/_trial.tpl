{{/*
extraEnv and extraVolumes in a form with which the pod of settings-job.yaml always starts. Secrets and ConfigMaps become
optional, because they may be created after the job. Storage becomes an empty directory, because a node may be using it.
*/}}
{{- define "moldau.trialExtras" -}}
{{- $env := .Values.extraEnv | default list | deepCopy -}}
{{- $required := list -}}
{{- range $variable := $env -}}
{{- range pick (.valueFrom | default dict) "secretKeyRef" "configMapKeyRef" -}}
{{- if not .optional }}{{ $required = append $required $variable.name }}{{ end -}}
{{- $_ := set . "optional" true -}}
{{- end -}}
{{- with (.valueFrom).resourceFieldRef }}{{ $_ := unset . "containerName" }}{{ end -}}
{{- end -}}

{{- $volumes := list -}}
{{- range .Values.extraVolumes | default list | deepCopy -}}
{{- range append ((.projected).sources | default list) . -}}
{{- range pick . "secret" "configMap" }}{{ $_ := set . "optional" true }}{{ end -}}
{{- end -}}
{{- $isStorage := not (or .secret .configMap .projected .image) -}}
{{- $volumes = append $volumes (ternary (dict "name" .name "emptyDir" dict) . $isStorage) -}}
{{- end -}}

{{- $paths := list -}}
{{- range .Values.extraVolumeMounts }}{{ $paths = append $paths (clean .mountPath) }}{{ end -}}
{{- $expected := dict "variables" $required "paths" $paths "hasParent" (not .Chart.IsRoot) -}}
{{- dict "env" $env "volumes" $volumes "expected" $expected | toJson -}}
{{- end -}}
