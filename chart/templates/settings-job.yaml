{{- if dig "trySettings" true (.Values.jobs | default dict) }}
{{- $quorum := include "moldau.quorum" . | fromYaml }}
{{- $files := include "moldau.files" (list . "start.sh" "certificates.mjs" "trial.mjs") | fromYaml }}
{{- $extras := include "moldau.trialExtras" . | fromJson }}
{{- /* Every namespace has this object. One that Helm has yet to create only changes the job's name. */}}
{{- $isOffline := not (lookup "v1" "ConfigMap" .Release.Namespace "kube-root-ca.crt") }}
{{- /* Before an installation, a parent chart has not created the pull Secrets or the priority class that the job may need. */}}
{{- $hooks := .Chart.IsRoot | ternary "pre-install,pre-upgrade,pre-rollback" "pre-upgrade,pre-rollback" }}
{{- range $role, $set := include "moldau.sets" . | fromYaml }}
{{- $name := print (include "moldau.name" $) $set.suffix }}
{{- $pods := printf "%s-0" $name }}
{{- if and (eq $role $quorum.role) (gt (int $set.replicas) (len $quorum.ids)) }}
{{- $pods = printf "%s %s-%d" $pods $name (len $quorum.ids) }}
{{- end }}
---
# Starts a node of each role with the new image and settings. If that fails, Helm leaves the release as it is.
{{ include "moldau.job" (dict "root" $ "prefix" $set.suffix "name" "settings" "hooks" $hooks "weight" "-1" "files" $files "hasChecksum" $isOffline) }}
          # NODE_OPTIONS is meant for the node, and may name a file that this pod lacks.
          command: [bash, -c, 'TRIED_OPTIONS=$NODE_OPTIONS NODE_OPTIONS= exec node /etc/moldau/config/trial.mjs']
          env:
            - { name: TRIED_PODS, value: {{ quote $pods }} }
            - { name: TRIED_EXTRAS, value: {{ toJson $extras.expected | quote }} }
            {{- include "moldau.nodeVariables" (list $ $role) | nindent 12 }}
            {{- with $extras.env }}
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
        {{- with $extras.volumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
{{- end }}
{{- end }}
