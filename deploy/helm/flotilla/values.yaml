# The number of brokers, at least 3. Lowering it first moves the data off the last brokers.
replicaCount: 3
# Rejects a scale-down that bypasses the chart's hook, such as `kubectl scale`.
# Creates a ValidatingAdmissionPolicy, which needs cluster-wide permissions.
scaleGuard: false
# Updates the brokers even if a restart would stop partitions, or the image is too old for the data.
forceUpdate: false

image:
  repository: flotilla
  # Defaults to the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
  pullSecrets: []

# The name of the StatefulSet and its service. It cannot change after the installation.
fullnameOverride: ""
clusterDomain: cluster.local
# A free cluster IP for each broker. Its name then keeps that address when its pod is replaced,
# so nobody waits for a DNS cache. Needs CoreDNS, and permission to create an EndpointSlice.
brokerAddresses: []

# Keys of server.properties. A change restarts the brokers one at a time.
# The values appear in the pod's spec, so pass passwords from Secrets with extraEnv.
config:
  default.replication.factor: 3
  min.insync.replicas: 2
  topic.delete.grace.ms: 3600000

# Each broker's volume. Kubernetes does not allow these values to change later.
storage:
  size: 20Gi
  className: ""

# TLS for clients, and mutual TLS between brokers. Needs both Secrets, or cert-manager.
tls:
  enabled: false
  # Secrets with tls.crt, tls.key and ca.crt: for clients, and for the peer port.
  secretName: ""
  peerSecretName: ""
  certManager:
    # Issues each certificate for which no Secret is named above.
    enabled: false
    # The issuer of the certificate that clients see. Defaults to a CA for this release.
    issuerRef: {}

# SCRAM authentication and ACLs. Needs TLS.
auth:
  enabled: false
  # A Secret whose key `password` is the password of the super user `admin`.
  adminSecretName: ""

# Sections of the file for `flotilla apply`. Removing an entry deletes nothing, unless
# apply.prune lists its section.
# Quote names that YAML reads as numbers or booleans, such as "0123" and "no".
topics: []
groups: []
acls: []
# Each role has a name and members, such as [shop, "Group:Finance"]. Groups come from OAuth
# tokens: set sasl.oauthbearer.groups.claim.name in config.
roles: []
quotas: []
# Each user has a name, a secretName, and optionally a secretKey (default: password).
users: []

# How the job applies the sections above.
apply:
  # Deletes what the values do not list, in the whole cluster: acls, roles (their members), users,
  # quotas, groups (their settings), and settings (of the listed entries). Never topics or `admin`.
  prune: []
  # The sections in which the job makes changes that need confirmation, such as a shorter retention.
  confirm: [roles]
  # If false, the job fails when a role in `roles` keeps a member that is not listed there.
  allowOtherMembers: false

zones:
  # Requires an even spread over zones, and sets broker.rack to each broker's zone.
  # Consumers that set client.rack then fetch from a replica in their own zone.
  # Creates a ClusterRole that can read nodes. If false, the spread is only preferred.
  enabled: false
  label: topology.kubernetes.io/zone

# The whole cluster at one address, for clients outside Kubernetes.
gateway:
  enabled: false
  # The address that clients connect to. Defaults to localhost:9094, for `kubectl port-forward`.
  # A LoadBalancer needs the host, and a NodePort both.
  host: ""
  port: 0
  service:
    type: ClusterIP
    annotations: {}

# The console and the REST API, on port 8082.
console:
  enabled: false
  # Host names that browsers use, besides localhost and the service's.
  hosts: []
  service:
    type: ClusterIP
    annotations: {}

# The schema registry, on port 8081.
registry:
  enabled: false
  # Host names that clients use, besides localhost and the service's.
  hosts: []
  service:
    type: ClusterIP
    annotations: {}

# Only brokers can reach the peer port. The lists hold NetworkPolicy peers for the other
# ports, and an empty list allows every source. `gateway`, `console` and `registry` default
# to `clients`.
networkPolicy:
  enabled: true
  clients: []
  gateway: []
  console: []
  registry: []
  metrics: []

# Resources for the Prometheus Operator.
monitoring:
  serviceMonitor: false
  alerts: false
  interval: 30s
  # The labels by which your Prometheus selects these resources.
  labels: {}

tier:
  # s3://BUCKET/PREFIX, for the topics with remote.storage.enable=true.
  url: ""

# How the brokers and the backup job reach their buckets.
s3:
  # Defaults to Amazon S3.
  endpoint: ""
  region: ""
  # static, web-identity, container or instance.
  credentials: static
  # For static credentials: a Secret with AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY.
  secretName: ""
  # A Secret with ca.crt, if the endpoint has a private CA.
  caSecretName: ""
  # If the bucket's policy requires it: AES256, aws:kms or aws:kms:dsse, and the KMS key.
  sse: ""
  kmsKeyId: ""
  # For web identity, such as eks.amazonaws.com/role-arn.
  serviceAccountAnnotations: {}

backup:
  enabled: false
  schedule: "0 2 * * *"
  # The number of snapshots to keep.
  keep: 14
  # An existing PersistentVolumeClaim, and this cluster's directory in it.
  claimName: ""
  directory: flotilla
  # s3://BUCKET/PREFIX, instead of a claim.
  url: ""
  # Snapshots refer to tiered records instead of copying them.
  tier: false

# A broker sizes itself to its memory limit.
resources:
  requests: {cpu: 500m, memory: 512Mi}
  limits: {memory: 2Gi}

# For the pods of hooks and backups.
jobs:
  resources:
    requests: {cpu: 50m, memory: 64Mi}
    limits: {memory: 512Mi}
  podAnnotations: {}

# For all pods. Any runAsUser works. On OpenShift, which assigns fsGroup, that key is omitted.
podSecurityContext:
  runAsNonRoot: true
  fsGroup: 1000
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
nodeSelector: {}
tolerations: []

# For the brokers' pods. By default, brokers prefer different nodes.
affinity: {}
priorityClassName: ""
podLabels: {}
podAnnotations: {}
# For example, the client secret of the console's single sign-on:
#   - name: FLOTILLA_CONSOLE_OIDC_CLIENT_SECRET
#     valueFrom: {secretKeyRef: {name: flotilla-oidc, key: client-secret}}
extraEnv: []
extraVolumes: []
extraVolumeMounts: []
