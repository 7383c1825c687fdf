# Apache's image with a controller-only node, which has neither a client listener nor the brokers' settings.
x-expect: {brokers: {broker: 2}}
x-env: &env
  KAFKA_CONTROLLER_QUORUM_VOTERS: 1@controller:9093
  KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
  KAFKA_INTER_BROKER_LISTENER_NAME: DOCKER
services:
  controller:
    image: kvorum:test-compat
    volumes: ["controller:/var/lib/kafka/data"]
    healthcheck: {test: [CMD, kvorum, health, --local], interval: 1s, retries: 60}
    environment:
      <<: *env
      KAFKA_NODE_ID: 1
      KAFKA_PROCESS_ROLES: controller
      KAFKA_LISTENERS: CONTROLLER://:9093
  broker:
    image: kvorum:test-compat
    depends_on: {controller: {condition: service_healthy}}
    ports: ["127.0.0.1:${KVORUM_PORT_1}:9092"]
    volumes: ["broker:/var/lib/kafka/data"]
    environment:
      <<: *env
      KAFKA_NODE_ID: 2
      KAFKA_PROCESS_ROLES: broker
      KAFKA_LISTENERS: DOCKER://:19092,HOST://:9092
      KAFKA_ADVERTISED_LISTENERS: DOCKER://broker:19092,HOST://localhost:${KVORUM_PORT_1}
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: CONTROLLER:PLAINTEXT,DOCKER:PLAINTEXT,HOST:PLAINTEXT
volumes: {controller: {}, broker: {}}
