# One broker in wurstmeister's style. The ZooKeeper service is left out: the broker never contacts it.
x-expect:
  brokers: {kafka: 1}
  topics: {jobs: 3, state: 1}
services:
  kafka:
    image: kvorum:test-compat
    command: [start-kafka.sh]
    ports: ["127.0.0.1:${KVORUM_PORT_1}:9092"]
    volumes: ["kafka:/kafka"]
    environment:
      KAFKA_ZOOKEEPER_CONNECT: zookeeper:2181
      KAFKA_ADVERTISED_HOST_NAME: localhost
      KAFKA_ADVERTISED_PORT: ${KVORUM_PORT_1}
      KAFKA_CREATE_TOPICS: jobs:3:1,state:1:1:compact
    healthcheck: {test: nc -z localhost 9092, interval: 1s, retries: 60}
volumes: {kafka: {}}
