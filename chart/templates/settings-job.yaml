{{- if include "moldau.jobsDo" (list . "trySettings") }}
{{- $quorum := include "moldau.quorum" . | fromYaml }}
{{- $files := include "moldau.files" (list . "start.sh" "trial.mjs") | fromYaml }}
{{- /* Before an installation, a parent chart has not created the Secrets and volumes that the values may name. */}}
{{- $hooks := .Chart.IsRoot | ternary "pre-install,pre-upgrade,pre-rollback" "pre-upgrade,pre-rollback" }}
{{- range $role, $set := include "moldau.sets" . | fromYaml }}
{{- $name := print (include "moldau.name" $) $set.suffix }}
{{- $pods := printf "%s-0" $name }}
{{- if and (eq $role $quorum.role) (gt (int $set.replicas) (len $quorum.ids)) }}
{{- $pods = printf "%s %s-%d" $pods $name (len $quorum.ids) }}
{{- end }}
---
# Starts a node of each role with the new image and settings. If that fails, Helm leaves the release as it is.
{{ include "moldau.job" (dict "root" $ "prefix" $set.suffix "name" "settings" "hooks" $hooks "weight" "-1" "files" $files) }}
          command: [node, /etc/moldau/config/trial.mjs]
          env:
            - { name: TRIED_PODS, value: {{ quote $pods }} }
            {{- include "moldau.nodeVariables" (list $ $role) | nindent 12 }}
            {{- with $.Values.extraEnv }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          volumeMounts:
            - { name: data, mountPath: /data }
            {{- include "moldau.mounts" $.Values.security.enabled | nindent 12 }}
            {{- with $.Values.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
      volumes:
        - name: data
          emptyDir: {}
        {{- include "moldau.filesVolume" $files | nindent 8 }}
        {{- include "moldau.volumes" (list $ true) | nindent 8 }}
        {{- with $.Values.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
{{- end }}
{{- end }}
