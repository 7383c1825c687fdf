# The manual is deploy/docs/kubernetes.md. Every Secret named here is in the release's namespace.

# The compat image (deploy/README.md), because the hooks need its shell. Its tag is VERSION-compat, with the chart's appVersion.
imageRepository: kvorum
image: "" # a full name, which overrides both. Never reuse its tag: upgrades and rollbacks rely on a change of the name.
imagePullPolicy: IfNotPresent
imagePullSecrets: [] # names of Secrets

# The name of the StatefulSet and the prefix of all other names, instead of RELEASE-kvorum. Fixed at installation.
fullnameOverride: ""

# The number of brokers. A pod's ordinal is its node id.
replicas: 3
# The size of the metadata quorum, an odd number. The first brokers vote, unless the controllers are separate.
voters: 3

controllers:
  # Run the voters as pods of their own, with node ids from 9000. Fixed at installation.
  separate: false
  resources: {cpu: 100m, memory: 512Mi}
  storage: {size: 5Gi, className: ""}

# Of each broker. The memory is both request and limit, and a quarter of it becomes kvorum.memory.max.bytes.
resources:
  cpu: 500m
  memory: 1Gi
  limits: {} # such as {cpu: 2}; also for the hooks, and for controllers without their own

storage:
  volumes: 1 # per broker; each is a directory of log.dirs
  size: 10Gi # of each volume
  className: "" # empty for the default StorageClass

racks:
  # Spread the pods over zones, and set broker.rack to the pod's label topology.kubernetes.io/zone.
  enabled: false
  # Kubernetes 1.35 and later copy that label from the node. Set this if something does so in an older cluster.
  podsHaveZoneLabel: false
  # Without zones, set broker.rack to the name of the pod's Kubernetes node, so that several brokers can share one.
  byHost: false

tls:
  # TLS for clients and the console, and mutual TLS between nodes. Fixed at installation.
  enabled: false
  secret: "" # with tls.crt, tls.key and ca.crt; if empty, the chart generates them
  caBundle: "" # a ConfigMap whose ca.crt is trusted instead of the Secret's. It can hold the old and the new CA.

auth:
  # SCRAM logins and ACLs. Needs TLS. Fixed at installation.
  enabled: false
  adminSecret: "" # a Secret whose key "password" has the password of the super user "admin"
  superUsers: [] # the names of further super users, or Role:NAME
  users: []
  # - name: shop
  #   secret: shop-password # with the key "password"
  #   acls:
  #     - {operations: [read, write], resources: ["topic:orders"]}
  #     - {operations: [read], resources: ["group:shop-*"]}

# Topics, users, quotas and ACLs for "kvorum apply" (deploy/docs/apply.md), as values or as the file's text.
apply: null
# apply:
#   topics:
#     - {name: orders, partitions: 12, config: {retention.ms: 7d}}
#   users:
#     - {name: billing, password-file: /etc/kvorum/secrets/billing/password} # a Secret in extraSecrets
#   acls:
#     - {principals: ["User:billing"], operations: [read], resources: ["topic:orders"]}
applyPrune: false # also remove the ACLs that apply does not list from its topics and resources
applyAcceptLoss: "" # a code that lets this content delete records and users. With true, Helm prints the code and stops.

external:
  # One Service per broker for clients outside Kubernetes.
  enabled: false
  type: LoadBalancer # or NodePort
  # Brokers advertise POD.DOMAIN. With NodePort and no TLS it may be empty: they then advertise their node's address.
  domain: ""
  firstNodePort: 30094 # of broker 0; the others follow
  sourceRanges: [] # the networks that a LoadBalancer admits
  # Local shows the client's address to ACLs and the audit log. A node port then works only on its broker's node.
  externalTrafficPolicy: ""
  annotations: {}
  allowUnauthenticated: false

# The cluster's bucket, for backups and tiered topics: an S3 bucket or a shared volume.
bucket:
  s3:
    name: ""
    region: ""
    endpoint: "" # for a server other than Amazon's
    prefix: ""
    secret: "" # with AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY
    roleArn: "" # instead, a role that the brokers assume with a token of their service account
  claim: "" # an existing PersistentVolumeClaim with ReadWriteMany

# The account of the nodes. It needs no rights in Kubernetes.
serviceAccount:
  create: false
  name: "" # if empty, the StatefulSet's name for a created account, else the namespace's default account
  annotations: {}

tiering:
  enabled: false # lets topics set remote.storage.enable; needs the bucket

# Every pod serves the console and /metrics on port 8080.
console:
  # Let the console change topics, groups, configs, users, ACLs and quotas, and produce records.
  # Without auth.enabled, everyone who reaches the port may do so.
  changes: false
  ingress:
    enabled: false
    host: ""
    className: ""
    tlsSecret: "" # the certificate for the host. Without TLS, browsers send passwords in the clear.
    annotations: {}
    allowUnauthenticated: false

schemaRegistry:
  enabled: false # every broker serves it on port 8081, with the console's TLS and logins

# Limits who may connect to the nodes. Each list has NetworkPolicy peers, and an empty one means the pods of this namespace.
networkPolicy:
  enabled: false
  clients: [] # Kafka's protocol and the schema registry
  console: [] # the console and /metrics. Without auth.enabled, the console then shows no records
  # - namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: monitoring}}

metrics:
  annotations: false # prometheus.io/scrape and its companions
  podMonitor: # for the Prometheus Operator
    enabled: false
    interval: 30s
    labels: {}
    secret: "" # with auth: "username" and "password" of a user who may describe the cluster

# What is checked before a release changes anything.
checks:
  secrets: true # the Secrets and ConfigMaps exist. Turn this off if the same release creates one that the nodes use.
  settings: true # a Job loads the settings and certificates, and lists the bucket
  cluster: true # a Job refuses to remove nodes that are in use, and applies updates.requireHealthy
  timeoutSeconds: 280 # of each Job, including the pull of its image

updates:
  # Refuse "helm upgrade" unless the cluster is healthy. Turn it off for an upgrade that repairs the cluster.
  requireHealthy: true
  # The time for which DNS caches a pod's address. A new pod replicates at once, but gets ready and takes back its
  # leaderships only after this time.
  startDelaySeconds: 30
  # How long a pod delays its stop while the quorum or min.insync.replicas depends on it.
  stopWaitSeconds: 300

# Settings of all nodes (deploy/docs/configuration.md), such as "num.partitions: 6".
config: {}
# Settings whose values are secret, such as "ssl.key.password: {secret: NAME, key: KEY}".
secretConfig: {}
# Secrets to mount at /etc/kvorum/secrets/NAME, such as a keytab or the settings of a mirror.
extraSecrets: []

# For nodes and hooks, in Kubernetes' own format.
extraEnv: [] # such as {name: AWS_CA_BUNDLE, value: /etc/kvorum/secrets/s3-ca/ca.crt}
extraVolumes: []
extraVolumeMounts: []
# For nodes only. A container without a securityContext gets that of the node.
sidecars: []
initContainers: []
# Further objects of the release, such as a Certificate or an ExternalSecret.
extraObjects: []

scheduling:
  onePodPerNode: false # true never puts two brokers, or two controllers, on one node; false only avoids it
  nodeSelector: {}
  tolerations: []
  nodeAffinity: {}
  priorityClassName: ""

# The user and group of all pods. null leaves them to the platform, as OpenShift requires.
runAsUser: 10001
podLabels: {}
podAnnotations: {}
clusterDomain: cluster.local
