{{- $name := include "moldau.name" . -}}
{{- $quorum := include "moldau.quorum" . | fromYaml -}}
{{- $isSecure := .Values.security.enabled -}}
{{- $scheme := ternary "HTTPS" "HTTP" $isSecure -}}
{{- $files := include "moldau.files" (list . "start.sh" "api.mjs" "zone.mjs") | fromYaml -}}
{{- range $role, $set := include "moldau.sets" . | fromYaml }}
{{- $selector := merge (include "moldau.selector" $ | fromYaml) (dict "app.kubernetes.io/component" $role) }}
{{- $fixedLabels := merge (dict "moldau/first-voters" $quorum.first) $selector }}
{{- $readsZone := and $.Values.readNodeZone (eq $role "broker") }}
{{- $store := eq $role "broker" | ternary ($.Values.store | default dict) dict }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "moldau.metadata" (list $ $set.suffix) | nindent 2 }}
    moldau/first-voters: {{ quote $quorum.first }}
  annotations:
    moldau/replicas: {{ $set.replicas | int | quote }}
    moldau/security: {{ quote $isSecure }}
spec:
  replicas: {{ int $set.replicas }}
  serviceName: {{ $name }}-{{ $role }}s
  # No node is ready before a majority of the voters runs, so pods must not wait for each other.
  podManagementPolicy: Parallel
  updateStrategy: { type: RollingUpdate }
  {{- with $.Values.minReadySeconds }}
  minReadySeconds: {{ int . }}
  {{- end }}
  persistentVolumeClaimRetentionPolicy: { whenDeleted: Retain, whenScaled: Retain }
  selector:
    matchLabels: {{ toJson $fixedLabels }}
  template:
    metadata:
      labels: {{ merge (include "moldau.labels" $ | fromYaml) $fixedLabels $.Values.podLabels | toJson }}
      annotations:
        {{- toYaml $files | nindent 8 }}
        {{- with ($.Values.serviceAccount).annotations }}
        {{- /* A pod gets its web identity when it is created. */}}
        moldau/account-checksum: {{ toJson . | sha256sum | quote }}
        {{- end }}
        {{- with $.Values.podAnnotations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    spec:
      serviceAccountName: {{ $name }}
      terminationGracePeriodSeconds: {{ int $.Values.terminationGracePeriodSeconds }}
      {{- include "moldau.pod" (list $ dict) | nindent 6 }}
      affinity:
        {{- with $.Values.nodeAffinity }}
        nodeAffinity: {{ toJson . }}
        {{- end }}
        podAntiAffinity:
          {{- $term := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" (dict "matchLabels" $selector) }}
          {{- if eq $.Values.spread "required" }}
          requiredDuringSchedulingIgnoredDuringExecution: [{{ toJson $term }}]
          {{- else }}
          preferredDuringSchedulingIgnoredDuringExecution: [{ weight: 100, podAffinityTerm: {{ toJson $term }} }]
          {{- end }}
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          # Otherwise no pod could run on nodes that have no zone.
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {{ toJson $selector }}
      {{- if $readsZone }}
      initContainers:
        - name: zone
          {{- include "moldau.container" $ | nindent 10 }}
          # This reserves nothing more, because the two containers never run at the same time.
          resources: {{ toJson $set.resources }}
          command: [node, /etc/moldau/config/zone.mjs]
          env:
            - name: NODE_NAME
              valueFrom: { fieldRef: { fieldPath: spec.nodeName } }
            - name: ZONE
              valueFrom: { fieldRef: { fieldPath: "metadata.labels['topology.kubernetes.io/zone']" } }
            - { name: NODE_EXTRA_CA_CERTS, value: /etc/moldau/api/ca.crt }
          volumeMounts:
            {{- include "moldau.mounts" false | nindent 12 }}
            - { name: api, mountPath: /etc/moldau/api, readOnly: true }
      {{- end }}
      containers:
        - name: moldau
          {{- include "moldau.container" $ | nindent 10 }}
          command: [bash, /etc/moldau/config/start.sh]
          env:
            {{- include "moldau.nodeVariables" (list $ $role) | nindent 12 }}
            {{- if dig "limits" "memory" "" ($set.resources | default dict) }}
            - name: MEMORY_LIMIT_MIB
              valueFrom: { resourceFieldRef: { resource: limits.memory, divisor: 1Mi } }
            {{- end }}
            {{- if $quorum.isGrown }}
            - { name: KAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS, value: {{ quote $quorum.addresses }} }
            - { name: KAFKA_CONTROLLER_QUORUM_AUTO_JOIN_ENABLE, value: 'true' }
            {{- else }}
            - { name: KAFKA_CONTROLLER_QUORUM_VOTERS, value: {{ quote $quorum.addresses }} }
            {{- end }}
            {{- with $store.credentialsSecret }}
            {{- range $key := list "AWS_ACCESS_KEY_ID" "AWS_SECRET_ACCESS_KEY" }}
            - name: {{ $key }}
              valueFrom: { secretKeyRef: { name: {{ quote $store.credentialsSecret }}, key: {{ $key }} } }
            {{- end }}
            {{- end }}
            {{- with $.Values.extraEnv }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          ports:
            {{- if eq $role "broker" }}
            - { name: broker, containerPort: 9091 }
            - { name: client, containerPort: 9092 }
            {{- if include "moldau.servesSchemas" $ }}
            - { name: schemas, containerPort: 8081 }
            {{- end }}
            {{- if $.Values.external.enabled }}
            - { name: external, containerPort: 9094 }
            {{- end }}
            {{- end }}
            {{- if eq $role $quorum.role }}
            - { name: controller, containerPort: 9093 }
            {{- end }}
            - { name: http, containerPort: 8080 }
          resources: {{ toJson $set.resources }}
          # /livez answers while a node recovers its logs or waits for others, so neither gets it killed.
          startupProbe:
            httpGet: { path: /livez, port: http, scheme: {{ $scheme }} }
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 150
          livenessProbe:
            httpGet: { path: /livez, port: http, scheme: {{ $scheme }} }
            periodSeconds: 10
            timeoutSeconds: 10
            failureThreshold: 6
          readinessProbe:
            httpGet: { path: /readyz, port: http, scheme: {{ $scheme }} }
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 5
          # A rolling update waits for the pods that it has replaced, but not for one with a lower number that is down.
          lifecycle:
            preStop:
              exec:
                command:
                  - sh
                  - -c
                  - >-
                    moldau cluster can-stop $((FIRST_NODE_ID + ${POD_NAME##*-}))
                    --wait {{ sub $.Values.terminationGracePeriodSeconds 60 }}s --config /etc/moldau/config/client.properties
          volumeMounts:
            - { name: data, mountPath: /data }
            {{- include "moldau.mounts" $isSecure | nindent 12 }}
            {{- if $store.authoritySecret }}
            - { name: store, mountPath: /etc/moldau/store, readOnly: true }
            {{- end }}
            {{- with $.Values.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
      volumes:
        {{- include "moldau.volumes" (list $ false) | nindent 8 }}
        {{- include "moldau.filesVolume" $files | nindent 8 }}
        {{- if $readsZone }}
        {{- include "moldau.apiVolume" $ | nindent 8 }}
        {{- end }}
        {{- with $store.authoritySecret }}
        - name: store
          secret: { secretName: {{ quote . }}, items: [{ key: ca.crt, path: ca.crt }] }
        {{- end }}
        {{- with $.Values.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        {{- with $.Values.volume.storageClass }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: { storage: {{ quote $set.volumeSize }} }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  {{- include "moldau.metadata" (list $ $set.suffix) | nindent 2 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{ toJson $selector }}
{{- end }}
