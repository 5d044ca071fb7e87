apiVersion: v1
kind: ServiceAccount
metadata:
  {{- include "moldau.metadata" (list . "") | nindent 2 }}
  {{- with (.Values.serviceAccount).annotations }}
  annotations: {{ toJson . }}
  {{- end }}
automountServiceAccountToken: false
{{- if .Values.readNodeZone }}
---
# Only the container that reads the zone gets a token of the account.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ include "moldau.globalName" . }}
  labels:
    {{- include "moldau.labels" . | nindent 4 }}
rules:
  - { apiGroups: [''], resources: [nodes], verbs: [get] }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ include "moldau.globalName" . }}
  labels:
    {{- include "moldau.labels" . | nindent 4 }}
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {{ include "moldau.globalName" . }} }
subjects:
  - { kind: ServiceAccount, name: {{ include "moldau.name" . }}, namespace: {{ quote .Release.Namespace }} }
{{- end }}
{{- if (.Values.jobs).awaitRollout }}
{{- $name := include "moldau.name" . }}
{{- $sets := list }}
{{- $pods := list }}
{{- range $set := include "moldau.sets" . | fromYaml }}
{{- $sets = append $sets (print $name $set.suffix) }}
{{- range until (int $set.replicas) }}
{{- $pods = append $pods (printf "%s%s-%d" $name $set.suffix .) }}
{{- end }}
{{- end }}
---
# For files/rollout.mjs.
apiVersion: v1
kind: ServiceAccount
metadata:
  {{- include "moldau.metadata" (list . "-apply") | nindent 2 }}
automountServiceAccountToken: false
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  {{- include "moldau.metadata" (list . "-apply") | nindent 2 }}
rules:
  - { apiGroups: [apps], resources: [statefulsets], resourceNames: {{ toJson $sets }}, verbs: [get] }
  - { apiGroups: [''], resources: [pods], resourceNames: {{ toJson $pods }}, verbs: [get, delete] }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  {{- include "moldau.metadata" (list . "-apply") | nindent 2 }}
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}-apply }
subjects:
  - { kind: ServiceAccount, name: {{ $name }}-apply, namespace: {{ quote .Release.Namespace }} }
{{- end }}
