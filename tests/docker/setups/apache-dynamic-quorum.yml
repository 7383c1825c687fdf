# Apache's image with a quorum that is given by addresses only.
x-expect: {brokers: {b1: 1, b2: 2, b3: 3}}
x-broker: &broker
  image: kvorum:test-compat
  healthcheck:
    test: ./opt/kafka/bin/kafka-cluster.sh cluster-id --bootstrap-server localhost:19092 | grep c2hvcC1jbHVzdGVyLTAwMQ
    interval: 1s
    retries: 60
x-env: &env
  CLUSTER_ID: c2hvcC1jbHVzdGVyLTAwMQ
  KAFKA_PROCESS_ROLES: broker,controller
  KAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS: b1:9093,b2:9093,b3:9093
  KAFKA_LISTENERS: DOCKER://:19092,CONTROLLER://:9093,HOST://:9092
  KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: CONTROLLER:PLAINTEXT,DOCKER:PLAINTEXT,HOST:PLAINTEXT
  KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
  KAFKA_INTER_BROKER_LISTENER_NAME: DOCKER
  KAFKA_LOG_DIRS: /tmp/kraft-combined-logs
services:
  b1:
    <<: *broker
    hostname: b1
    ports: ["127.0.0.1:${KVORUM_PORT_1}:9092"]
    volumes: ["b1:/tmp/kraft-combined-logs"]
    environment:
      <<: *env
      KAFKA_NODE_ID: 1
      KAFKA_ADVERTISED_LISTENERS: DOCKER://b1:19092,HOST://localhost:${KVORUM_PORT_1}
  b2:
    <<: *broker
    hostname: b2
    ports: ["127.0.0.1:${KVORUM_PORT_2}:9092"]
    volumes: ["b2:/tmp/kraft-combined-logs"]
    environment:
      <<: *env
      KAFKA_NODE_ID: 2
      KAFKA_ADVERTISED_LISTENERS: DOCKER://b2:19092,HOST://localhost:${KVORUM_PORT_2}
  b3:
    <<: *broker
    hostname: b3
    ports: ["127.0.0.1:${KVORUM_PORT_3}:9092"]
    volumes: ["b3:/tmp/kraft-combined-logs"]
    environment:
      <<: *env
      KAFKA_NODE_ID: 3
      KAFKA_ADVERTISED_LISTENERS: DOCKER://b3:19092,HOST://localhost:${KVORUM_PORT_3}
volumes: {b1: {}, b2: {}, b3: {}}
