# Settings that are computed by shell commands, and the data directory given as log.dir.
x-expect: {brokers: {kafka: 12}, port: 9094}
services:
  kafka:
    image: kvorum:test-compat
    hostname: kafka-12
    volumes: ["kafka:/data"]
    environment:
      BROKER_ID_COMMAND: hostname | awk -F- '{print $$2}'
      HOSTNAME_COMMAND: hostname -i
      KAFKA_LISTENERS: INSIDE://:9094
      KAFKA_ADVERTISED_LISTENERS: INSIDE://_{HOSTNAME_COMMAND}:9094
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: INSIDE:PLAINTEXT
      KAFKA_LOG_DIR: /data
volumes: {kafka: {}}
