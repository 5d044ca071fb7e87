{{- /* Refuses combinations of values. values.schema.json checks each value by itself. */ -}}
{{- $security := .Values.security -}}
{{- $external := .Values.external -}}

{{- if not $security.enabled -}}
{{- range $key, $value := dict "users" .Values.users "acls" .Values.acls "security.tlsSecret" $security.tlsSecret "security.issuerRef" $security.issuerRef "security.passwordSecret" $security.passwordSecret -}}
{{- if $value }}{{ fail (printf "%s needs security.enabled=true; without it, all ports are open" $key) }}{{ end -}}
{{- end -}}
{{- end -}}

{{- if and $security.tlsSecret $security.issuerRef -}}
{{- fail "give only one of security.tlsSecret and security.issuerRef" -}}
{{- end -}}

{{- if and (or (.Values.store).credentialsSecret (.Values.store).authoritySecret) (not (hasPrefix "s3:" .Values.store.url)) -}}
{{- fail "store.credentialsSecret and store.authoritySecret need a store.url that begins with s3://" -}}
{{- end -}}

{{- if and .Values.firstVoters .Values.controllers.replicas -}}
{{- fail "give only one of firstVoters and controllers.replicas" -}}
{{- end -}}

{{- range $kind, $list := dict "topics" .Values.topics "users" .Values.users -}}
{{- $seen := dict -}}
{{- range $list -}}
{{- if hasKey $seen .name }}{{ fail (printf "%s: %s is listed twice" $kind .name) }}{{ end -}}
{{- $_ := set $seen .name true -}}
{{- end -}}
{{- end -}}

{{- range .Values.users -}}
{{- if eq .name "moldau-node" }}{{ fail "users: moldau-node is the login of the nodes; choose another name" }}{{ end -}}
{{- end -}}

{{- range $index, $rule := .Values.acls -}}
{{- if not (and (or .producer .consumer .operations) (or .topics .groups .transactionalIds .cluster)) -}}
{{- fail (printf "acls[%d] needs producer, consumer or operations, and topics, groups, transactionalIds or cluster" $index) -}}
{{- end -}}
{{- end -}}

{{- range .Values.topics -}}
{{- if gt (int .replicas) (int $.Values.replicas) -}}
{{- fail (printf "topics: %s has %d replicas, which is more than there are brokers" .name (int .replicas)) -}}
{{- end -}}
{{- end -}}

{{- if $external.enabled -}}
{{- if not (or $security.enabled $external.allowWithoutLogins) -}}
{{- fail "external.enabled needs security.enabled=true, or external.allowWithoutLogins=true" -}}
{{- end -}}
{{- if and (eq $external.type "LoadBalancer") (not (contains "{id}" $external.host)) (or (gt (int .Values.replicas) 1) (not $external.host)) -}}
{{- fail "external.type=LoadBalancer needs a name for each broker in external.host, such as kafka-{id}.example.com" -}}
{{- end -}}
{{- if and $security.enabled (not $external.host) -}}
{{- fail "external.host is needed with security.enabled, because the certificate must contain that name" -}}
{{- end -}}
{{- if and (ne $external.type "LoadBalancer") $external.loadBalancerSourceRanges -}}
{{- fail "external.loadBalancerSourceRanges needs external.type=LoadBalancer; a node port is open to every address" -}}
{{- end -}}
{{- end -}}

{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace (include "moldau.name" .) -}}
{{- $isSeveral := or (gt (int .spec.replicas) 1) (gt (int $.Values.replicas) 1) $.Values.controllers.replicas -}}
{{- if and $isSeveral (ne (dig "metadata" "annotations" "moldau/security" "" .) (toString $security.enabled)) -}}
{{- fail "security.enabled cannot change while the nodes run, because old and new nodes could not reach each other; run helm uninstall, which keeps the volumes, and then helm install" -}}
{{- end -}}
{{- end -}}
