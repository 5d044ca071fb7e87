{{- if include "moldau.generatesInCluster" . }}
{{- $name := include "moldau.name" . }}
{{- $wanted := dict "name" $name "namespace" .Release.Namespace "labels" (include "moldau.selector" . | fromYaml) "users" list }}
{{- $secrets := list }}
{{- range $user, $login := include "moldau.logins" . | fromYaml }}
{{- if $login.isGenerated }}
{{- $_ := set $wanted "users" (append $wanted.users $user) }}
{{- $secrets = append $secrets $login.secret }}
{{- end }}
{{- end }}
{{- if not (or .Values.security.tlsSecret .Values.security.issuerRef) }}
{{- $_ := set $wanted "names" (include "moldau.certificateNames" . | fromYaml) }}
{{- $secrets = concat $secrets (list (print $name "-authority") (print $name "-tls")) }}
{{- end }}
{{- $files := include "moldau.files" (list . "api.mjs" "certificates.mjs" "secrets.mjs") | fromYaml }}
{{- /* Before Argo CD prunes the Secrets of an earlier rendering. */}}
{{- $early := dict "argocd.argoproj.io/sync-wave" "-1" }}
apiVersion: v1
kind: ServiceAccount
metadata:
  {{- include "moldau.metadata" (list . "-secrets") | nindent 2 }}
  annotations: {{ toJson $early }}
automountServiceAccountToken: false
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  {{- include "moldau.metadata" (list . "-secrets") | nindent 2 }}
  annotations: {{ toJson $early }}
rules:
  - { apiGroups: [''], resources: [secrets], resourceNames: {{ toJson $secrets }}, verbs: [get, update] }
  # Kubernetes cannot limit this verb to names.
  - { apiGroups: [''], resources: [secrets], verbs: [create] }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  {{- include "moldau.metadata" (list . "-secrets") | nindent 2 }}
  annotations: {{ toJson $early }}
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}-secrets }
subjects:
  - { kind: ServiceAccount, name: {{ $name }}-secrets, namespace: {{ quote .Release.Namespace }} }
---
# This is not a hook, because some tools leave hooks out, and no node starts without its Secrets.
{{ include "moldau.job" (dict "root" . "name" "secrets" "annotations" $early "files" $files "hasChecksum" true) }}
          command: [node, /etc/moldau/config/secrets.mjs]
          env:
            - { name: WANTED, value: {{ toJson $wanted | quote }} }
            - { name: NODE_EXTRA_CA_CERTS, value: /etc/moldau/api/ca.crt }
          volumeMounts:
            - { name: config, mountPath: /etc/moldau/config, readOnly: true }
            - { name: api, mountPath: /etc/moldau/api, readOnly: true }
      serviceAccountName: {{ $name }}-secrets
      volumes:
        {{- include "moldau.filesVolume" $files | nindent 8 }}
        {{- include "moldau.apiVolume" . | nindent 8 }}
{{- end }}
