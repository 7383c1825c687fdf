# Confluent's image: its user and data path, a start command that formats, and a job that uses the tools.
x-expect:
  brokers: {b1: 1, b2: 2, b3: 3}
  topics: {invoices: 2}
  job: "Created topic invoices.\npaid\nbilling\n"
x-broker: &broker
  image: kvorum:test-compat
  user: appuser
  command:
    - bash
    - -ec
    - |
      sed -i /ZOOKEEPER/d /etc/confluent/docker/configure
      kafka-storage format --ignore-formatted -t "$$(kafka-storage random-uuid)" -c /etc/kafka/kafka.properties
      /etc/confluent/docker/run
  healthcheck:
    test: [CMD, kafka-broker-api-versions, --bootstrap-server, "localhost:29092"]
    interval: 1s
    retries: 60
x-env: &env
  CLUSTER_ID: YmlsbGluZy1jbHVzdGVyMQ
  KAFKA_PROCESS_ROLES: broker,controller
  KAFKA_CONTROLLER_QUORUM_VOTERS: 1@b1:29093,2@b2:29093,3@b3:29093
  KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,PLAINTEXT_HOST:PLAINTEXT
  KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
  KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS: 0
  KAFKA_TRANSACTION_STATE_LOG_MIN_ISR: 2
  KAFKA_JMX_PORT: 9101
  KAFKA_HEAP_OPTS: -Xmx512m
services:
  b1:
    <<: *broker
    hostname: b1
    ports: ["127.0.0.1:${KVORUM_PORT_1}:9092"]
    volumes: ["b1:/var/lib/kafka/data"]
    environment:
      <<: *env
      KAFKA_NODE_ID: 1
      KAFKA_LISTENERS: PLAINTEXT://0.0.0.0:29092,CONTROLLER://b1:29093,PLAINTEXT_HOST://0.0.0.0:9092
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://b1:29092,PLAINTEXT_HOST://localhost:${KVORUM_PORT_1}
  b2:
    <<: *broker
    hostname: b2
    ports: ["127.0.0.1:${KVORUM_PORT_2}:9092"]
    volumes: ["b2:/var/lib/kafka/data"]
    environment:
      <<: *env
      KAFKA_NODE_ID: 2
      KAFKA_LISTENERS: PLAINTEXT://0.0.0.0:29092,CONTROLLER://b2:29093,PLAINTEXT_HOST://0.0.0.0:9092
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://b2:29092,PLAINTEXT_HOST://localhost:${KVORUM_PORT_2}
  b3:
    <<: *broker
    hostname: b3
    ports: ["127.0.0.1:${KVORUM_PORT_3}:9092"]
    volumes: ["b3:/var/lib/kafka/data"]
    environment:
      <<: *env
      KAFKA_NODE_ID: 3
      KAFKA_LISTENERS: PLAINTEXT://0.0.0.0:29092,CONTROLLER://b3:29093,PLAINTEXT_HOST://0.0.0.0:9092
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://b3:29092,PLAINTEXT_HOST://localhost:${KVORUM_PORT_3}
  job:
    image: kvorum:test-compat
    profiles: [job]
    depends_on:
      b1: {condition: service_healthy}
    entrypoint: [/bin/sh, -ec]
    command:
      - |
        cub kafka-ready -b b1:29092 3 60
        if cub kafka-ready -b b1:29092 4 0; then echo "found a fourth broker"; fi
        kafka-topics --bootstrap-server b1:29092 --create --topic invoices --partitions 2 --replication-factor 3
        echo paid | kafka-console-producer --bootstrap-server b2:29092 --topic invoices
        kafka-console-consumer --bootstrap-server b3:29092 --topic invoices --group billing --from-beginning --max-messages 1
        kafka-consumer-groups --bootstrap-server b1:29092 --list
volumes: {b1: {}, b2: {}, b3: {}}
