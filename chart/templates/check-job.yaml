{{- $name := include "moldau.name" . -}}
{{- range $job, $hook := dict "check" "pre-upgrade" "rollback" "pre-rollback" }}
{{- with $ }}
---
# Runs before anything changes. If it fails, Helm leaves the release as it is. It asks the cluster instead of comparing
# values, so it is also right in a rollback.
{{ include "moldau.job" (dict "root" . "name" $job "hooks" $hook) }}
          command:
            - sh
            - -ec
            - |
              config=/etc/moldau/config/client.properties
              responds=false
              if [ -f $config ] && quorum=$(moldau quorum describe --config $config 2>&1); then responds=true; fi
              echo "$quorum"
              {{- /* Only a single node is upgraded with a full stop. A command has no exit code for this refusal. */}}
              {{- if gt (add .Values.replicas .Values.controllers.replicas) 1 }}
              case $quorum in *'runs a moldau release before'*) exit 1 ;; esac
              {{- end }}
              if $responds; then
                moldau cluster shrink {{ int .Values.replicas }} --throttle {{ .Values.drainThrottle }} --measure 0s --config $config
                {{- /* A rollback is the remedy for pods that are down. Each pod still waits until it can stop. */}}
                {{- if eq $job "check" }}
                {{- range include "moldau.sets" . | fromYaml }}
                moldau cluster can-stop {{ seq (add .firstNodeId .replicas -1 | int) (int .firstNodeId) }} --wait 1m --config $config
                {{- end }}
                {{- end }}
              elif getent hosts {{ $name }}-{{ int .Values.replicas }}.{{ $name }}-brokers.{{ include "moldau.domain" . }}.; then
                echo 'The cluster does not respond, so the brokers that would be removed cannot be drained.' >&2
                exit 1
              fi
          volumeMounts:
            {{- include "moldau.mounts" true | nindent 12 }}
      volumes:
        {{- include "moldau.volumes" (list . true) | nindent 8 }}
        - name: config
          configMap: { name: {{ $name }}-apply, optional: true }
{{- end }}
{{- end }}
