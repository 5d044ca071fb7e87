{{/* The settings that are the same on all nodes. files/start.sh adds the others. */}}
{{- define "moldau.serverSettings" -}}
{{- $protocol := ternary "SASL_SSL" "PLAINTEXT" .Values.security.enabled -}}
{{- $defaults := dict -}}
{{- $fixed := dict
  "controller.listener.names" "CONTROLLER"
  "inter.broker.listener.name" "BROKER"
  "listener.security.protocol.map" (printf "CLIENT:%[1]s,BROKER:%[1]s,CONTROLLER:%[1]s,EXTERNAL:%[1]s" $protocol)
  "moldau.ready.when.in.sync" true
-}}
{{- if .Values.security.enabled -}}
{{- $password := "${dir:/etc/moldau/login:password}" -}}
{{- $login := printf `org.apache.kafka.common.security.plain.PlainLoginModule required username="moldau-node" password="%[1]s" user_moldau-node="%[1]s";` $password -}}
{{- $_ := merge $defaults (dict "sasl.enabled.mechanisms" "SCRAM-SHA-512,SCRAM-SHA-256" "ssl.allow.san.changes" true "ssl.allow.dn.changes" true) -}}
{{- $_ = merge $fixed (include "moldau.tlsSettings" . | fromYaml) (dict
  "ssl.keystore.type" "PEM"
  "ssl.keystore.key" "${dir:/etc/moldau/tls:tls.key}"
  "ssl.keystore.certificate.chain" "${dir:/etc/moldau/tls:tls.crt}"
  "sasl.mechanism.inter.broker.protocol" "PLAIN"
  "sasl.mechanism.controller.protocol" "PLAIN"
  "listener.name.broker.sasl.enabled.mechanisms" "PLAIN"
  "listener.name.broker.plain.sasl.jaas.config" $login
  "listener.name.controller.sasl.enabled.mechanisms" "PLAIN,SCRAM-SHA-512"
  "listener.name.controller.plain.sasl.jaas.config" $login
  "authorizer.class.name" "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
  "super.users" "User:moldau-node;User:admin"
) -}}
{{- end -}}
{{- with (.Values.store).url }}{{ $_ := set $fixed "moldau.remote.store" . }}{{ end -}}
{{- if (.Values.store).authoritySecret }}{{ $_ := set $fixed "moldau.remote.store.ssl.truststore.location" "/etc/moldau/store/ca.crt" }}{{ end -}}
{{- $perPod := list "node.id" "broker.id" "process.roles" "listeners" "advertised.listeners" "broker.rack" "log.dir" "log.dirs" "metadata.log.dir" "controller.quorum.voters" "controller.quorum.bootstrap.servers" "controller.quorum.auto.join.enable" "moldau.brokers" "moldau.http.listener" "moldau.http.tls.listener" "moldau.schema.registry.listener" -}}
{{- range $key, $value := .Values.settings -}}
{{- if or (hasKey $fixed $key) (has $key $perPod) -}}
{{- fail (printf "settings: the chart sets %s itself" $key) -}}
{{- end -}}
{{- if and (not $.Values.security.enabled) (regexMatch `(^|\.)(ssl|sasl)\.|^authorizer\.|^super\.users$` $key) (not (hasPrefix "moldau.remote.store." $key)) -}}
{{- fail (printf "settings: %s needs security.enabled=true; without it, all ports are open" $key) -}}
{{- end -}}
{{- $_ := set $defaults $key $value -}}
{{- end -}}
{{- include "moldau.properties" (merge $fixed $defaults) -}}
{{- end -}}

{{- define "moldau.tlsSettings" -}}
config.providers: dir
config.providers.dir.class: org.apache.kafka.common.config.provider.DirectoryConfigProvider
ssl.truststore.type: PEM
ssl.truststore.location: /etc/moldau/tls/ca.crt
{{- end -}}

{{/* For the commands in the pods. The name has the addresses of all brokers, ready or not. */}}
{{- define "moldau.clientSettings" -}}
{{- $settings := dict "bootstrap.servers" (printf "%s-brokers.%s:9091" (include "moldau.name" .) (include "moldau.domain" .)) -}}
{{- if .Values.security.enabled -}}
{{- $_ := merge $settings (include "moldau.tlsSettings" . | fromYaml) (dict
  "security.protocol" "SASL_SSL"
  "sasl.mechanism" "PLAIN"
  "sasl.jaas.config" `org.apache.kafka.common.security.plain.PlainLoginModule required username="moldau-node" password="${dir:/etc/moldau/login:password}";`
) -}}
{{- end -}}
{{- include "moldau.properties" $settings -}}
{{- end -}}

{{/* Numbers are written as JSON, because Helm would print a large one with an exponent. */}}
{{- define "moldau.properties" -}}
{{- range $key, $value := . -}}
{{ $key }}={{ kindIs "string" $value | ternary $value (toJson $value) | replace `\` `\\` | replace "\n" `\n` | replace "\r" `\r` }}
{{ end -}}
{{- end -}}

{{/* Not empty if the brokers serve the schema registry. The values of an earlier version of the chart lack the key. */}}
{{- define "moldau.servesSchemas" -}}
{{- if dig "enabled" true (.Values.schemaRegistry | default dict) }}true{{ end -}}
{{- end -}}
