# Brokers that only ZooKeeper would have joined. Neither can know of the other.
services:
  b1:
    image: kvorum:test
    environment: {KAFKA_BROKER_ID: 1, KAFKA_ZOOKEEPER_CONNECT: "zk:2181", KAFKA_ADVERTISED_LISTENERS: "PLAINTEXT://b1:9092"}
  b2:
    image: kvorum:test
    environment: {KAFKA_BROKER_ID: 2, KAFKA_ZOOKEEPER_CONNECT: "zk:2181", KAFKA_ADVERTISED_LISTENERS: "PLAINTEXT://b2:9092"}
