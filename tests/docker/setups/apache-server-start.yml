# Kafka's own start script with a file and overrides.
x-expect: {brokers: {kafka: 5}}
services:
  kafka:
    image: kvorum:test-compat
    command: >
      /opt/kafka/bin/kafka-server-start.sh /config/server.properties
      --override node.id=5 --override advertised.listeners=PLAINTEXT://localhost:${KVORUM_PORT_1}
    ports: ["127.0.0.1:${KVORUM_PORT_1}:7092"]
    volumes: ["./server.properties:/config/server.properties:ro", "kafka:/data"]
volumes: {kafka: {}}
