{{- define "moldau.tlsSecret" -}}
{{ .Values.security.tlsSecret | default (printf "%s-tls" (include "moldau.name" .)) }}
{{- end -}}

{{/* The Secret and the key of each password, by user. moldau-node is the login of the nodes and of the chart's jobs. */}}
{{- define "moldau.logins" -}}
{{- $own := list (dict "name" "moldau-node") (dict "name" "admin") -}}
{{- if .Values.serviceMonitor.enabled }}{{ $own = append $own (dict "name" "prometheus") }}{{ end -}}
{{- $logins := dict -}}
{{- range concat $own .Values.users -}}
{{- $login := dict "secret" (printf "%s-user-%s" (include "moldau.name" $) .name) "key" "password" "isGenerated" true -}}
{{- if .passwordSecret -}}
{{- $login = dict "secret" .passwordSecret "key" "password" -}}
{{- else if $.Values.security.passwordSecret -}}
{{- $login = dict "secret" $.Values.security.passwordSecret "key" .name -}}
{{- end -}}
{{- $_ := set $logins .name $login -}}
{{- end -}}
{{- toYaml $logins -}}
{{- end -}}

{{/* The names and addresses that the certificate must have. */}}
{{- define "moldau.certificateNames" -}}
{{- $name := include "moldau.name" . -}}
{{- $domain := include "moldau.domain" . -}}
{{- $service := printf "%s.%s" $name .Release.Namespace -}}
{{- $all := list $name $service (printf "%s.svc" $service) (printf "%s.%s" $name $domain) (printf "%s-brokers.%s" $name $domain) -}}
{{- range $role, $_ := include "moldau.sets" . | fromYaml -}}
{{- $all = append $all (printf "*.%s-%ss.%s" $name $role $domain) -}}
{{- end -}}
{{- if .Values.external.enabled -}}
{{- $all = append $all .Values.external.bootstrapHost -}}
{{- range until (int .Values.replicas) -}}
{{- $all = append $all (replace "{id}" (toString .) $.Values.external.host) -}}
{{- end -}}
{{- end -}}
{{- $names := dict "hosts" list "addresses" list -}}
{{- range $all | compact | uniq -}}
{{- $kind := ternary "addresses" "hosts" (regexMatch "^[0-9.]+$|:" .) -}}
{{- $_ := set $names $kind (append (get $names $kind) .) -}}
{{- end -}}
{{- toYaml $names -}}
{{- end -}}

{{/*
Not empty if secrets-job.yaml generates the Secrets. Without access to the cluster, as in Argo CD, each rendering of
secrets.yaml would replace them. An API server returns a list object even for an empty or missing namespace.
*/}}
{{- define "moldau.generatesInCluster" -}}
{{- with .Values.security -}}
{{- $hasOwn := and .passwordSecret (or .tlsSecret .issuerRef) -}}
{{- if and .enabled (not $hasOwn) (not .generateOffline) -}}
{{- if not (lookup "v1" "Secret" $.Release.Namespace "") }}true{{ end -}}
{{- end -}}
{{- end -}}
{{- end -}}
