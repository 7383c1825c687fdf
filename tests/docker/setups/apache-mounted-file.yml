# Apache's mounted file on the small image. The environment overrides the file's node id, and the image's
# health check has to find a port that only the file names.
x-expect: {brokers: {kafka: 7}, port: 7092}
services:
  kafka:
    image: kvorum:test
    user: "1000"
    volumes: ["./server.properties:/mnt/shared/config/server.properties:ro", "kafka:/data"]
    environment: {KAFKA_NODE_ID: 7}
volumes: {kafka: {}}
