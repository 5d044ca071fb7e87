{{- /* Generated passwords and keys are read back from the cluster, so that an upgrade keeps them. */ -}}
{{- if .Values.security.enabled }}
{{- $name := include "moldau.name" . }}
{{- $names := include "moldau.certificateNames" . | fromYaml }}
{{- $generates := not (include "moldau.generatesInCluster" .) }}
{{- range $user, $login := include "moldau.logins" . | fromYaml }}
{{- if and $generates $login.isGenerated }}
---
apiVersion: v1
kind: Secret
type: kubernetes.io/basic-auth
metadata:
  {{- include "moldau.metadata" (list $ (printf "-user-%s" $user)) | nindent 2 }}
data:
  username: {{ b64enc $user | quote }}
  password: {{ lookup "v1" "Secret" $.Release.Namespace $login.secret | dig "data" "password" (randAlphaNum 32 | b64enc) | quote }}
{{- end }}
{{- end }}
{{- if .Values.security.issuerRef }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  {{- include "moldau.metadata" (list . "") | nindent 2 }}
spec:
  secretName: {{ include "moldau.tlsSecret" . }}
  issuerRef: {{ toJson .Values.security.issuerRef }}
  commonName: {{ $name }}
  dnsNames: {{ toJson $names.hosts }}
  {{- with $names.addresses }}
  ipAddresses: {{ toJson . }}
  {{- end }}
  # Earlier than the alert, which fires 30 days before the end.
  duration: 2160h
  renewBefore: 960h
  privateKey: { encoding: PKCS8 }
  usages: [digital signature, key encipherment, server auth, client auth]
{{- else if and $generates (not .Values.security.tlsSecret) }}
{{- $authority := dict }}
{{- with lookup "v1" "Secret" .Release.Namespace (printf "%s-authority" $name) }}
{{- $authority = buildCustomCert (get .data "tls.crt") (get .data "tls.key") }}
{{- else }}
{{- $authority = genCA (printf "%s authority" $name) 7300 }}
{{- end }}
{{- /* The certificate is made again if it needs other names, or if it was deleted. */}}
{{- $checksum := print (toJson $names) $authority.Cert | sha256sum }}
{{- $earlier := lookup "v1" "Secret" .Release.Namespace (include "moldau.tlsSecret" .) }}
{{- $data := $earlier.data }}
{{- if ne (dig "metadata" "annotations" "moldau/names-checksum" "" $earlier) $checksum }}
{{- $new := genSignedCert $name $names.addresses $names.hosts 3650 $authority }}
{{- $data = dict "tls.crt" (b64enc $new.Cert) "tls.key" (b64enc $new.Key) "ca.crt" (b64enc $authority.Cert) }}
{{- end }}
---
apiVersion: v1
kind: Secret
type: kubernetes.io/tls
metadata:
  {{- include "moldau.metadata" (list . "-authority") | nindent 2 }}
data:
  tls.crt: {{ b64enc $authority.Cert }}
  tls.key: {{ b64enc $authority.Key }}
---
apiVersion: v1
kind: Secret
type: kubernetes.io/tls
metadata:
  {{- include "moldau.metadata" (list . "-tls") | nindent 2 }}
  annotations:
    moldau/names-checksum: {{ quote $checksum }}
data: {{ toJson $data }}
{{- end }}
{{- end }}
