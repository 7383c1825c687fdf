# Bitnami's variables, user and volume.
x-expect: {brokers: {b1: 0, b2: 1, b3: 2}}
x-broker: &broker
  image: kvorum:test-compat
  user: "1001"
  command: /opt/bitnami/scripts/kafka/entrypoint.sh /opt/bitnami/scripts/kafka/run.sh
  healthcheck:
    test: kafka-topics.sh --list --bootstrap-server localhost:9092
    interval: 1s
    retries: 60
x-env: &env
  ALLOW_PLAINTEXT_LISTENER: "yes"
  KAFKA_ENABLE_KRAFT: "yes"
  KAFKA_KRAFT_CLUSTER_ID: Yml0bmFtaS1jbHVzdGVyMQ
  KAFKA_CFG_PROCESS_ROLES: controller,broker
  KAFKA_CFG_CONTROLLER_QUORUM_VOTERS: 0@b1:9093,1@b2:9093,2@b3:9093
  KAFKA_CFG_LISTENERS: PLAINTEXT://:9092,CONTROLLER://:9093,EXTERNAL://:9094
  KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP: CONTROLLER:PLAINTEXT,EXTERNAL:PLAINTEXT,PLAINTEXT:PLAINTEXT
  KAFKA_CFG_CONTROLLER_LISTENER_NAMES: CONTROLLER
services:
  b1:
    <<: *broker
    hostname: b1
    ports: ["127.0.0.1:${KVORUM_PORT_1}:9094"]
    volumes: ["b1:/bitnami/kafka"]
    environment:
      <<: *env
      KAFKA_CFG_NODE_ID: 0
      KAFKA_CFG_ADVERTISED_LISTENERS: PLAINTEXT://:9092,EXTERNAL://localhost:${KVORUM_PORT_1}
  b2:
    <<: *broker
    hostname: b2
    ports: ["127.0.0.1:${KVORUM_PORT_2}:9094"]
    volumes: ["b2:/bitnami/kafka"]
    environment:
      <<: *env
      KAFKA_CFG_NODE_ID: 1
      KAFKA_CFG_ADVERTISED_LISTENERS: PLAINTEXT://:9092,EXTERNAL://localhost:${KVORUM_PORT_2}
  b3:
    <<: *broker
    hostname: b3
    ports: ["127.0.0.1:${KVORUM_PORT_3}:9094"]
    volumes: ["b3:/bitnami/kafka"]
    environment:
      <<: *env
      KAFKA_CFG_NODE_ID: 2
      KAFKA_CFG_ADVERTISED_LISTENERS: PLAINTEXT://:9092,EXTERNAL://localhost:${KVORUM_PORT_3}
volumes: {b1: {}, b2: {}, b3: {}}
