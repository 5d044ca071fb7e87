{{- $name := include "moldau.name" . -}}
# Runs before anything changes. If it fails, Helm leaves the release as it is. It asks the cluster instead of comparing
# values, so it is also right in a rollback.
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "moldau.metadata" (list . "-check") | nindent 2 }}
  annotations:
    helm.sh/hook: pre-upgrade,pre-rollback
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec:
  {{- include "moldau.job" (list . "check") | nindent 2 }}
          command:
            - sh
            - -ec
            - |
              config=/etc/moldau/config/client.properties
              if [ -f $config ] && moldau quorum describe --config $config; then
                moldau cluster shrink {{ int .Values.replicas }} --throttle {{ .Values.drainThrottle }} --measure 0s --config $config
                {{- range include "moldau.sets" . | fromYaml }}
                moldau cluster can-stop {{ seq (add .firstNodeId .replicas -1 | int) (int .firstNodeId) }} --wait 1m --config $config
                {{- end }}
              elif getent hosts {{ $name }}-{{ int .Values.replicas }}.{{ $name }}-brokers.{{ include "moldau.domain" . }}.; then
                echo 'The cluster does not respond, so the brokers that would be removed cannot be drained.' >&2
                exit 1
              fi
          volumeMounts:
            {{- include "moldau.mounts" true | nindent 12 }}
      volumes:
        {{- include "moldau.volumes" (list . true) | nindent 8 }}
