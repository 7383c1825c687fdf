# Three brokers with TLS, SCRAM and ACLs for clients, and mutual TLS between nodes.
# Start it with deploy/secure-cluster, which creates the secrets. See deploy/docs/security.md.
x-env: &env
  KAFKA_CONTROLLER_QUORUM_VOTERS: 1@kvorum-1:9093,2@kvorum-2:9093,3@kvorum-3:9093
  KAFKA_LISTENERS: INTERNAL://:9092,EXTERNAL://:19092,CONTROLLER://:9093
  KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: INTERNAL:SASL_SSL,EXTERNAL:SASL_SSL,CONTROLLER:SSL
  KAFKA_SSL_KEYSTORE_LOCATION: /secrets/node/keystore.pem
  KAFKA_SSL_TRUSTSTORE_LOCATION: /secrets/shared/ca.pem
  KAFKA_SASL_ENABLED_MECHANISMS: SCRAM-SHA-512,SCRAM-SHA-256
  KAFKA_KVORUM_INITIAL_USER: admin
  KAFKA_KVORUM_INITIAL_PASSWORD_FILE: /secrets/shared/admin.password
  KAFKA_AUTHORIZER_CLASS_NAME: org.apache.kafka.metadata.authorizer.StandardAuthorizer
  KAFKA_SUPER_USERS: User:admin
  KAFKA_KVORUM_HTTP_LISTENER: https://0.0.0.0:8080
  KAFKA_KVORUM_HTTP_CHANGES_ENABLE: ${KVORUM_CONSOLE_CHANGES:-} # "true" lets the console make changes
  KAFKA_AUTO_CREATE_TOPICS_ENABLE: ${KVORUM_AUTO_CREATE_TOPICS:-}
  KAFKA_DEFAULT_REPLICATION_FACTOR: 3
  KAFKA_MIN_INSYNC_REPLICAS: 2
  KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR: 3
x-shared: &shared "${KVORUM_SECRETS:?run deploy/secure-cluster}/shared:/secrets/shared:ro,z"
x-image: &image
  image: ${KVORUM_IMAGE:-kvorum:latest}
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
x-broker: &broker
  <<: *image
  restart: unless-stopped
  stop_grace_period: 30s
services:
  kvorum-1:
    <<: *broker
    build: {context: .., dockerfile: deploy/Dockerfile, args: [DEBIAN_MIRROR, DEBIAN_SECURITY_MIRROR, PIP_INDEX_URL, CONDA_CHANNEL_ALIAS]}
    hostname: kvorum-1
    ports: ["${KVORUM_BIND:-127.0.0.1}:${KVORUM_PORT_1:-19092}:19092", "127.0.0.1:${KVORUM_HTTP_PORT_1:-19081}:8080"]
    volumes: ["kvorum-1:/var/lib/kvorum", "${KVORUM_SECRETS}/node-1:/secrets/node:ro,z", *shared]
    environment:
      <<: *env
      KAFKA_NODE_ID: 1
      KAFKA_ADVERTISED_LISTENERS: INTERNAL://kvorum-1:9092,EXTERNAL://${KVORUM_HOST:-localhost}:${KVORUM_PORT_1:-19092}
      KAFKA_KVORUM_HTTP_ADVERTISED_URLS: https://localhost:${KVORUM_HTTP_PORT_1:-19081}
  kvorum-2:
    <<: *broker
    pull_policy: never
    hostname: kvorum-2
    ports: ["${KVORUM_BIND:-127.0.0.1}:${KVORUM_PORT_2:-29092}:19092", "127.0.0.1:${KVORUM_HTTP_PORT_2:-19082}:8080"]
    volumes: ["kvorum-2:/var/lib/kvorum", "${KVORUM_SECRETS}/node-2:/secrets/node:ro,z", *shared]
    environment:
      <<: *env
      KAFKA_NODE_ID: 2
      KAFKA_ADVERTISED_LISTENERS: INTERNAL://kvorum-2:9092,EXTERNAL://${KVORUM_HOST:-localhost}:${KVORUM_PORT_2:-29092}
      KAFKA_KVORUM_HTTP_ADVERTISED_URLS: https://localhost:${KVORUM_HTTP_PORT_2:-19082}
  kvorum-3:
    <<: *broker
    pull_policy: never
    hostname: kvorum-3
    ports: ["${KVORUM_BIND:-127.0.0.1}:${KVORUM_PORT_3:-39092}:19092", "127.0.0.1:${KVORUM_HTTP_PORT_3:-19083}:8080"]
    volumes: ["kvorum-3:/var/lib/kvorum", "${KVORUM_SECRETS}/node-3:/secrets/node:ro,z", *shared]
    environment:
      <<: *env
      KAFKA_NODE_ID: 3
      KAFKA_ADVERTISED_LISTENERS: INTERNAL://kvorum-3:9092,EXTERNAL://${KVORUM_HOST:-localhost}:${KVORUM_PORT_3:-39092}
      KAFKA_KVORUM_HTTP_ADVERTISED_URLS: https://localhost:${KVORUM_HTTP_PORT_3:-19083}
  cli:                               # the admin command: deploy/secure-cluster run --rm cli status
    <<: *image
    pull_policy: never
    profiles: ["cli"]
    healthcheck: {disable: true}
    volumes: [*shared]
    environment: &admin
      KVORUM_BOOTSTRAP: kvorum-1:9092,kvorum-2:9092,kvorum-3:9092
      KVORUM_TLS_CA: /secrets/shared/ca.pem
      KVORUM_USER: admin
      KVORUM_PASSWORD_FILE: /secrets/shared/admin.password
  monitoring-user:                   # these three: deploy/secure-cluster --profile monitoring up -d
    <<: *image
    pull_policy: never
    profiles: ["monitoring"]
    restart: on-failure              # until the cluster has formed
    healthcheck: {disable: true}
    volumes: [*shared, &metrics "${KVORUM_SECRETS}/metrics:/secrets/metrics:ro,z"]
    environment: *admin
    command: apply /secrets/metrics/access.yaml --yes --timeout 30s
  prometheus:
    image: ${KVORUM_PROMETHEUS_IMAGE:-prom/prometheus:v3.5.0}
    profiles: ["monitoring"]
    depends_on: [monitoring-user]
    ports: ["127.0.0.1:${KVORUM_PROMETHEUS_PORT:-19090}:9090"]
    volumes: [*metrics]
    command: ["--config.file=/secrets/metrics/monitoring/prometheus.yml", "--storage.tsdb.path=/prometheus"]
  grafana:
    extends: {file: docker-compose.yml, service: grafana}
    profiles: ["monitoring"]
volumes: {kvorum-1: {}, kvorum-2: {}, kvorum-3: {}}
