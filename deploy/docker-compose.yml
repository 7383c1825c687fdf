# Three brokers in containers, built from this source (docker-compose 1.29 works too):
#   docker compose -f deploy/docker-compose.yml up -d --build
#   docker compose -f deploy/docker-compose.yml run --rm cli status
# From this machine they are at localhost:19092, localhost:29092 and localhost:39092 (KVORUM_PORT_1, _2, _3),
# from containers of the same network at kvorum-1:9092, kvorum-2:9092 and kvorum-3:9092.
# Their web consoles are at http://localhost:19081, :19082 and :19083 (KVORUM_HTTP_PORT_1, _2, _3).
# The Kafka ports have no login, so they are published only on 127.0.0.1 (KVORUM_BIND) and ::1 (KVORUM_BIND_2).
# On a host without ::1, set KVORUM_BIND_2=127.0.0.2.
x-env: &env
  CLUSTER_ID: MkU3OEVBNTcwNTJENDM2Qk
  KAFKA_CONTROLLER_QUORUM_VOTERS: 1@kvorum-1:9093,2@kvorum-2:9093,3@kvorum-3:9093
  KAFKA_LISTENERS: INTERNAL://:9092,EXTERNAL://:19092,CONTROLLER://:9093
  KAFKA_DEFAULT_REPLICATION_FACTOR: 3
  KAFKA_MIN_INSYNC_REPLICAS: 2
  KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR: 3
  KAFKA_LEADER_IMBALANCE_CHECK_INTERVAL_SECONDS: 2 # a restarted node soon leads again; omit this in production
  KAFKA_KVORUM_HTTP_LISTENER: 0.0.0.0:8080
  KAFKA_KVORUM_HTTP_CHANGES_ENABLE: ${KVORUM_CONSOLE_CHANGES:-} # "true" lets the console make changes
  # These are empty, and so unset, without --env-file deploy/s3.env.
  KAFKA_RSM_CONFIG_STORAGE_S3_BUCKET_NAME: ${KVORUM_S3_BUCKET:-}
  KAFKA_RSM_CONFIG_STORAGE_S3_ENDPOINT_URL: ${KVORUM_S3_URL:-}
  KAFKA_REMOTE_LOG_STORAGE_SYSTEM_ENABLE: ${KVORUM_TIERING:-}
  AWS_ACCESS_KEY_ID: ${KVORUM_S3_ACCESS_KEY:-}
  AWS_SECRET_ACCESS_KEY: ${KVORUM_S3_SECRET_KEY:-}
x-image: &image
  image: ${KVORUM_IMAGE:-kvorum:latest}
  read_only: true
x-broker: &broker
  <<: *image
  restart: "no"                      # a killed node stays dead until you start it
  stop_grace_period: 30s
  healthcheck: {test: ["CMD", "kvorum", "health", "--local", "--quiet"], interval: 2s, timeout: 2s, retries: 15, start_period: 10s}
services:
  kvorum-1:
    <<: *broker
    # Only this broker builds the shared image: Compose v2 would run three builds of one tag at once.
    build: &build
      context: ..
      dockerfile: deploy/Dockerfile
      args: [DEBIAN_MIRROR, DEBIAN_SECURITY_MIRROR, PIP_INDEX_URL, CONDA_CHANNEL_ALIAS] # from your environment, if set
    hostname: kvorum-1
    ports:
      - "${KVORUM_BIND:-127.0.0.1}:${KVORUM_PORT_1:-19092}:19092"
      - "${KVORUM_BIND_2:-[::1]}:${KVORUM_PORT_1:-19092}:19092"
      - "127.0.0.1:${KVORUM_HTTP_PORT_1:-19081}:8080"
    volumes: ["kvorum-1:/var/lib/kvorum"]
    environment:
      <<: *env
      KAFKA_NODE_ID: 1
      KAFKA_ADVERTISED_LISTENERS: "INTERNAL://kvorum-1:9092,EXTERNAL://localhost:${KVORUM_PORT_1:-19092}"
      KAFKA_KVORUM_HTTP_ADVERTISED_URLS: "http://localhost:${KVORUM_HTTP_PORT_1:-19081}"
  kvorum-2:
    <<: *broker
    pull_policy: never
    hostname: kvorum-2
    ports:
      - "${KVORUM_BIND:-127.0.0.1}:${KVORUM_PORT_2:-29092}:19092"
      - "${KVORUM_BIND_2:-[::1]}:${KVORUM_PORT_2:-29092}:19092"
      - "127.0.0.1:${KVORUM_HTTP_PORT_2:-19082}:8080"
    volumes: ["kvorum-2:/var/lib/kvorum"]
    environment:
      <<: *env
      KAFKA_NODE_ID: 2
      KAFKA_ADVERTISED_LISTENERS: "INTERNAL://kvorum-2:9092,EXTERNAL://localhost:${KVORUM_PORT_2:-29092}"
      KAFKA_KVORUM_HTTP_ADVERTISED_URLS: "http://localhost:${KVORUM_HTTP_PORT_2:-19082}"
  kvorum-3:
    <<: *broker
    pull_policy: never
    hostname: kvorum-3
    ports:
      - "${KVORUM_BIND:-127.0.0.1}:${KVORUM_PORT_3:-39092}:19092"
      - "${KVORUM_BIND_2:-[::1]}:${KVORUM_PORT_3:-39092}:19092"
      - "127.0.0.1:${KVORUM_HTTP_PORT_3:-19083}:8080"
    volumes: ["kvorum-3:/var/lib/kvorum"]
    environment:
      <<: *env
      KAFKA_NODE_ID: 3
      KAFKA_ADVERTISED_LISTENERS: "INTERNAL://kvorum-3:9092,EXTERNAL://localhost:${KVORUM_PORT_3:-39092}"
      KAFKA_KVORUM_HTTP_ADVERTISED_URLS: "http://localhost:${KVORUM_HTTP_PORT_3:-19083}"
  cli:                               # the admin command: docker compose run --rm cli status
    <<: *image
    build: *build
    profiles: ["cli"]
    healthcheck: {disable: true}
    environment: {KVORUM_BOOTSTRAP: "kvorum-1:9092,kvorum-2:9092,kvorum-3:9092"}
  traffic:                           # load for the console to show: docker compose --profile traffic up -d
    <<: *image
    pull_policy: never
    profiles: ["traffic"]
    restart: on-failure              # the topic cannot be created until all three brokers have registered
    depends_on: [kvorum-1, kvorum-2, kvorum-3]
    healthcheck: {disable: true}
    environment: {KVORUM_BOOTSTRAP: "kvorum-1:9092,kvorum-2:9092,kvorum-3:9092"}
    command: >-
      perf kvorum-traffic --rate ${KVORUM_TRAFFIC_RATE:-500} --size 200 --consume --interval 10s --timeout 30s
      --partitions 6 --replication-factor 3 --config retention.ms=600000 --config segment.ms=60000
  prometheus:                        # with Grafana: docker compose --profile monitoring up -d
    image: prom/prometheus:v3.5.0
    profiles: ["monitoring"]
    ports: ["127.0.0.1:${KVORUM_PROMETHEUS_PORT:-19090}:9090"]
    volumes: ["./monitoring:/etc/prometheus:ro"]
  grafana:
    image: grafana/grafana:12.1.0
    profiles: ["monitoring"]
    ports: ["127.0.0.1:${KVORUM_GRAFANA_PORT:-19030}:3000"]
    volumes: ["./monitoring/grafana:/etc/grafana/provisioning:ro"]
    environment:                     # anonymous viewers, and no admin account with a default password
      GF_AUTH_ANONYMOUS_ENABLED: "true"
      GF_SECURITY_DISABLE_INITIAL_ADMIN_CREATION: "true"
      GF_DASHBOARDS_DEFAULT_HOME_DASHBOARD_PATH: /etc/grafana/provisioning/dashboards/kvorum.json
  s3:                                # a bucket: docker compose --env-file deploy/s3.env --profile s3 up -d
    image: chrislusf/seaweedfs:4.18
    profiles: ["s3"]
    volumes: ["s3:/data"]
    environment:
      AWS_ACCESS_KEY_ID: ${KVORUM_S3_ACCESS_KEY:-}
      AWS_SECRET_ACCESS_KEY: ${KVORUM_S3_SECRET_KEY:-}
      BUCKET: ${KVORUM_S3_BUCKET:-}
    entrypoint: ["sh", "-c"]
    command:                         # only the S3 port is open to other containers
      - |
        (until echo s3.bucket.list | weed shell -master=127.0.0.1:9333 | grep -qw "$$BUCKET"; do
          sleep 1; echo "s3.bucket.create -name $$BUCKET" | weed shell -master=127.0.0.1:9333
        done) &
        exec weed server -dir=/data -ip=127.0.0.1 -master.telemetry=false -master.volumeSizeLimitMB=1024 -volume.max=0 \
          -volume.preStopSeconds=0 -s3 -s3.ip.bind=0.0.0.0 -s3.port.iceberg=0
volumes: {kvorum-1: {}, kvorum-2: {}, kvorum-3: {}, s3: {}}
