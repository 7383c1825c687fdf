# The manual is deploy/docs/kubernetes.md. Every Secret named here must exist in the release's namespace.

# The compat image (deploy/README.md), because the hooks need its shell.
image: kvorum:compat
imagePullPolicy: IfNotPresent
imagePullSecrets: [] # names of Secrets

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

storage:
  volumes: 1 # per broker; each is a directory of log.dirs
  size: 10Gi # of each volume
  className: "" # empty for the default StorageClass

racks:
  # Spread the pods over zones, and set broker.rack to the pod's label topology.kubernetes.io/zone.
  enabled: false
  # Kubernetes 1.35 and later copy that label from the node. Set this if something does so in an older cluster.
  podsHaveZoneLabel: false

tls:
  # TLS for clients and the console, and mutual TLS between nodes. Fixed at installation.
  enabled: false
  secret: "" # with tls.crt, tls.key and ca.crt

auth:
  # SCRAM logins and ACLs. Needs TLS. Fixed at installation.
  enabled: false
  adminSecret: "" # its key "password" is that of the super user "admin"
  users: []
  # - name: shop
  #   secret: shop-password # with the key "password"
  #   acls:
  #     - {operations: [read, write], resources: ["topic:orders"]}
  #     - {operations: [read], resources: ["group:shop-*"]}

external:
  # One Service per broker for clients outside Kubernetes.
  enabled: false
  type: LoadBalancer # or NodePort
  # Brokers advertise POD.DOMAIN. With NodePort and no TLS it may be empty: they then advertise their node's address.
  domain: ""
  firstNodePort: 30094 # of broker 0; the others follow
  sourceRanges: [] # the networks that a LoadBalancer admits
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
  claim: "" # an existing PersistentVolumeClaim with ReadWriteMany

tiering:
  enabled: false # lets topics set remote.storage.enable; needs the bucket

# Every pod serves the console and /metrics on port 8080.
console:
  # Let the console create and delete topics, edit configs, produce records and reset offsets.
  # Without auth.enabled, everyone who reaches the port may do so.
  changes: false

metrics:
  annotations: false # prometheus.io/scrape and its companions
  podMonitor: # for the Prometheus Operator
    enabled: false
    interval: 30s
    labels: {}
    secret: "" # with auth: "username" and "password" of a user who may describe the cluster

updates:
  # Refuse "helm upgrade" unless the cluster is healthy. Turn it off for an upgrade that repairs the cluster.
  requireHealthy: true
  # How long a new pod waits before its node starts. Set it to the time for which your DNS caches a pod's address.
  startDelaySeconds: 30
  # How long a pod delays its stop while the quorum or min.insync.replicas depends on it.
  stopWaitSeconds: 300

# Settings of all nodes (deploy/docs/configuration.md), such as "num.partitions: 6".
config: {}
# Settings whose values are secret, such as "ssl.key.password: {secret: NAME, key: KEY}".
secretConfig: {}
# Secrets to mount at /etc/kvorum/secrets/NAME, such as a keytab or the settings of a mirror.
extraSecrets: []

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
