{{/*
The voters with which the cluster began: "1", "3" or "5" brokers, or "3-controllers" or "5-controllers". Nodes with
different lists of voters could elect two leaders, so the value must never change. It is a label in the selector of the
StatefulSets, which the API server does not let anyone change, and Kubernetes copies it to the volume claims, which
outlive the release.
*/}}
{{- define "moldau.firstVoters" -}}
{{- $name := include "moldau.name" . -}}
{{- $found := lookup "apps/v1" "StatefulSet" .Release.Namespace $name -}}
{{- range $number := until 3 -}}
{{- if not $found -}}
{{- $found = lookup "v1" "PersistentVolumeClaim" $.Release.Namespace (printf "data-%s-%d" $name $number) -}}
{{- end -}}
{{- end -}}
{{- $earlier := dig "metadata" "labels" "moldau/first-voters" "" $found -}}
{{- $wanted := ternary "3" "1" (ge (int .Values.replicas) 3) -}}
{{- if .Values.controllers.replicas -}}
{{- $wanted = printf "%d-controllers" (int .Values.controllers.replicas) -}}
{{- else if .Values.firstVoters -}}
{{- $wanted = toString (int .Values.firstVoters) -}}
{{- else if has $earlier (list "1" "3" "5") -}}
{{- $wanted = $earlier -}}
{{- end -}}
{{- if and $earlier (ne $earlier $wanted) -}}
{{- fail (printf "firstVoters and controllers.replicas cannot change: the volumes belong to a cluster whose first voters are %s, not %s" $earlier $wanted) -}}
{{- end -}}
{{- $wanted -}}
{{- end -}}

{{/*
The voters of today. A cluster that began with one voter and has more brokers is "grown": its nodes have no list of
voters, so none of them can found a cluster, and the first three join the voters at run time.
*/}}
{{- define "moldau.quorum" -}}
{{- $first := include "moldau.firstVoters" . -}}
{{- $role := ternary "controller" "broker" (hasSuffix "-controllers" $first) -}}
{{- $set := get (include "moldau.sets" . | fromYaml) $role -}}
{{- $isGrown := and (eq $first "1") (gt (int $set.replicas) 1) -}}
{{- $count := ternary 3 (trimSuffix "-controllers" $first | int) $isGrown -}}
{{- if eq (int $set.replicas) 2 -}}
{{- fail "replicas=2 needs separate controllers, because two voters cannot do without either of them; use 3" -}}
{{- else if lt (int $set.replicas) $count -}}
{{- fail (printf "replicas must be at least %d, because so many brokers are voters" $count) -}}
{{- end -}}
{{- $name := include "moldau.name" . -}}
{{- $ids := list -}}
{{- $addresses := list -}}
{{- range $number := until $count -}}
{{- $id := add $set.firstNodeId $number -}}
{{- $address := printf "%s%s-%d.%s-%ss.%s:9093" $name $set.suffix $number $name $role (include "moldau.domain" $) -}}
{{- $ids = append $ids $id -}}
{{- $addresses = append $addresses (ternary $address (printf "%d@%s" $id $address) $isGrown) -}}
{{- end -}}
{{- dict "first" $first "role" $role "isGrown" $isGrown "ids" $ids "addresses" (join "," $addresses) | toYaml -}}
{{- end -}}
