{{- if and .Values.refuseManualScaling (semverCompare ">=1.30.0-0" .Capabilities.KubeVersion.Version) }}
{{- $counts := dict }}
{{- range include "moldau.sets" . | fromYaml }}
{{- $_ := set $counts (print (include "moldau.name" $) .suffix) (int .replicas) }}
{{- end }}
# Only an upgrade moves the replicas off the brokers that go away. Stopping all pods loses nothing, and stays allowed.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ include "moldau.globalName" . }}
  labels:
    {{- include "moldau.labels" . | nindent 4 }}
spec:
  matchConstraints:
    namespaceSelector:
      matchLabels: { kubernetes.io/metadata.name: {{ quote .Release.Namespace }} }
    resourceRules:
      - apiGroups: [apps]
        apiVersions: [v1]
        operations: [UPDATE]
        resources: [statefulsets, statefulsets/scale]
        resourceNames: {{ keys $counts | sortAlpha | toJson }}
  variables:
    # An upgrade changes the annotation together with the number, while this policy may still be the previous one.
    - name: released
      expression: >-
        request.kind.kind == 'Scale' ? {{ toJson $counts }}[request.name] : int(object.metadata.annotations['moldau/replicas'])
  validations:
    - expression: '!has(object.spec.replicas) || object.spec.replicas in [0, variables.released]'
      message: change the value replicas with helm upgrade, which first moves the partitions off the brokers that go away
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ include "moldau.globalName" . }}
  labels:
    {{- include "moldau.labels" . | nindent 4 }}
spec:
  policyName: {{ include "moldau.globalName" . }}
  validationActions: [Deny]
{{- end }}
