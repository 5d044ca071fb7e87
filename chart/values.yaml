# docs/reference/helm-chart.md explains these values, and values.schema.json checks them.

# The number of brokers. Without separate controllers: 1, or 3 and more.
replicas: 3

# The number of brokers that are also quorum voters: 1, 3 or 5. It is fixed at the first install. Empty: 3, or 1 for a single broker.
# Set it only if the chart is rendered without access to the cluster, as by `helm template` or Argo CD.
firstVoters: null

controllers:
  # 3 or 5 for dedicated controller pods. It is fixed at the first install.
  replicas: 0
  volumeSize: 2Gi
  resources:
    requests: { cpu: 100m, memory: 512Mi }
    limits: { memory: 512Mi }

image:
  repository: moldau
  # Empty: the version of the chart.
  tag: ""
  pullPolicy: IfNotPresent
  pullSecrets: []

# Half of the memory limit is the heap. The broker derives its caches and its limits on clients from both.
# The smallest supported limit is 512Mi.
resources:
  requests: { cpu: 250m, memory: 1Gi }
  limits: { memory: 1Gi }

# One volume for each pod. Kubernetes does not let an upgrade change these two values.
volume:
  size: 10Gi
  # Empty: the default class of the cluster.
  storageClass: ""

# Settings of all nodes, by Kafka's names. A change restarts the pods one at a time.
settings: {}
#  log.retention.hours: 24

# Topics, users and ACLs are applied after each install and upgrade.
topics: []
#  - name: orders
#    partitions: 6
#    settings: { retention.ms: 7d }

users: []
#  - name: shop
#    passwordSecret: ''  # a Secret with the key `password`; empty: the chart generates one

acls: []
#  - { user: shop, producer: true, topics: [orders] }
#  - { user: shop, consumer: true, topics: [orders], groups: [billing] }

security:
  # TLS on every port, SCRAM authentication, and ACLs.
  enabled: false
  # A Secret with tls.crt, tls.key and ca.crt. Empty: the chart creates a certificate authority (CA) and a certificate.
  tlsSecret: ""
  # An issuer of cert-manager, such as { name: own-authority, kind: ClusterIssuer }, instead of tlsSecret.
  issuerRef: {}
  # A Secret with one key for each user, including moldau-node and admin. Empty: the chart generates the passwords.
  passwordSecret: ""
  # `helm template` prints the generated Secrets instead of a job that creates them. Never apply a second such rendering.
  generateOffline: false

# Access from outside of Kubernetes, through one Service for each broker and one bootstrap Service.
external:
  enabled: false
  # NodePort or LoadBalancer.
  type: NodePort
  # The name under which clients reach a broker; {id} stands for its number. Empty with NodePort: the node's address.
  host: ""
  # The name of the bootstrap Service, if clients use one. The certificate includes it.
  bootstrapHost: ""
  # With NodePort: the bootstrap port. Broker 0 has the next one, and so on.
  nodePort: 31090
  # For each Service. {host} stands for its name, and {id} for the broker's number or `bootstrap`.
  annotations: {}
  loadBalancerSourceRanges: []
  # Without security.enabled, everyone who reaches these ports can read and delete everything.
  allowWithoutLogins: false

# Lets only the release's own pods reach the ports between nodes, and everyone the other ports. Kubernetes adds policies
# together, so enable this one only if no other policy restricts the clients.
networkPolicy:
  enabled: false

# The schema registry, at port 8081 of the Service for clients. It uses the same authentication and TLS as the clients.
schemaRegistry:
  enabled: true

# The object store for tiered topics and for the backup of the cluster.
store:
  # Such as s3://BUCKET/PREFIX?region=eu-west-1, or file:///DIRECTORY on a volume that all brokers share. Empty: none.
  url: ""
  # A Secret with the keys AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY. Empty: the identity of the service account.
  credentialsSecret: ""
  # A Secret with ca.crt, if the certificate of the S3 server is not from a public CA.
  authoritySecret: ""

serviceAccount:
  # For web identity, such as eks.amazonaws.com/role-arn.
  annotations: {}

# Both need the Prometheus Operator.
serviceMonitor:
  enabled: false
  interval: 30s
  labels: {}
prometheusRule:
  enabled: false
  labels: {}

# preferred: pods use different nodes and zones where possible. required: a pod waits rather than share a node.
spread: preferred

# These two create objects outside of the namespace. Disable them if you lack the permission to do so.
# Reads the zone of a pod's node for broker.rack, with a ClusterRole that may get nodes.
readNodeZone: true
# Rejects `kubectl scale`, which would not move the replicas first, with a ValidatingAdmissionPolicy (Kubernetes 1.30).
refuseManualScaling: true

# The rate limit for moving replicas before a scale-down, in bytes per second per broker, or 'off'.
drainThrottle: 50MB

# A terminating pod waits up to this long, less one minute, until its partitions can stay available without it.
terminationGracePeriodSeconds: 600

# A further pause before the next pod is replaced, for clients that cache addresses for longer than the cluster's DNS.
minReadySeconds: 0

# The jobs that run before and after an install, an upgrade or a rollback.
jobs:
  # Starts a node with the new image and settings in a job, before any pod is changed.
  trySettings: true
  # Helm waits until all pods are replaced, and fails if one keeps crashing. This creates a Role for the release's pods.
  awaitRollout: false
  # Values for cpu and ephemeral-storage that are missing here are those of the brokers.
  resources:
    requests: { cpu: 50m, memory: 128Mi }
    limits: { memory: 512Mi }
  # For the Job objects.
  annotations: {}
  # These override single entries of the values of the same name below, such as sidecar.istio.io/inject: "false".
  podAnnotations: {}
  podLabels: {}
  # Empty: nodeSelector, tolerations and nodeAffinity below.
  nodeSelector: {}
  tolerations: []
  affinity: {}

fullnameOverride: ""
clusterDomain: cluster.local
podAnnotations: {}
podLabels: {}
nodeSelector: {}
tolerations: []
nodeAffinity: {}
priorityClassName: ""
# On OpenShift, which chooses the user itself, set runAsUser, runAsGroup and fsGroup to null.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 1000
  runAsGroup: 1000
  fsGroup: 1000
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: { type: RuntimeDefault }
# For the container of each node, for example for the files and secrets that `settings` refers to.
extraEnv: []
extraVolumes: []
extraVolumeMounts: []
