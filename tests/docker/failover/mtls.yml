# Three controllers and three brokers with mutual TLS on every listener, a certificate per node, and ACLs.
x-node: &node
  image: kvorum:test-compat
x-env: &env
  CLUSTER_ID: c2hvcC1jbHVzdGVyLTAwMQ
  KAFKA_CONTROLLER_QUORUM_VOTERS: 1@controller-1:9093,2@controller-2:9093,3@controller-3:9093
  KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
  KAFKA_INTER_BROKER_LISTENER_NAME: INTERNAL
  KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: CONTROLLER:SSL,INTERNAL:SSL,EXTERNAL:SSL
  KAFKA_LOG_DIRS: /var/lib/kafka/data
  KAFKA_MIN_INSYNC_REPLICAS: 2
  KAFKA_SSL_KEYSTORE_TYPE: PEM
  KAFKA_SSL_TRUSTSTORE_TYPE: PEM
  KAFKA_SSL_TRUSTSTORE_LOCATION: /etc/kafka/secrets/authority.pem
  KAFKA_SSL_CLIENT_AUTH: required
  KAFKA_AUTHORIZER_CLASS_NAME: org.apache.kafka.metadata.authorizer.StandardAuthorizer
  KAFKA_SUPER_USERS: User:CN=admin;User:CN=controller-1;User:CN=controller-2;User:CN=controller-3;User:CN=broker-1;User:CN=broker-2;User:CN=broker-3
x-controller: &controller
  <<: *env
  KAFKA_PROCESS_ROLES: controller
  KAFKA_LISTENERS: CONTROLLER://:9093
x-broker: &broker
  <<: *env
  KAFKA_PROCESS_ROLES: broker
  KAFKA_LISTENERS: INTERNAL://:19092,EXTERNAL://:9092
services:
  controller-1:
    <<: *node
    hostname: controller-1
    volumes: ["controller-1:/var/lib/kafka/data", "${SECRETS}:/etc/kafka/secrets:ro"]
    environment:
      <<: *controller
      KAFKA_NODE_ID: 1
      KAFKA_SSL_KEYSTORE_LOCATION: /etc/kafka/secrets/controller-1.pem.store
  controller-2:
    <<: *node
    hostname: controller-2
    volumes: ["controller-2:/var/lib/kafka/data", "${SECRETS}:/etc/kafka/secrets:ro"]
    environment:
      <<: *controller
      KAFKA_NODE_ID: 2
      KAFKA_SSL_KEYSTORE_LOCATION: /etc/kafka/secrets/controller-2.pem.store
  controller-3:
    <<: *node
    hostname: controller-3
    volumes: ["controller-3:/var/lib/kafka/data", "${SECRETS}:/etc/kafka/secrets:ro"]
    environment:
      <<: *controller
      KAFKA_NODE_ID: 3
      KAFKA_SSL_KEYSTORE_LOCATION: /etc/kafka/secrets/controller-3.pem.store
  broker-1:
    <<: *node
    hostname: broker-1
    depends_on: [controller-1, controller-2, controller-3]
    ports: ["127.0.0.1:${KVORUM_PORT_1}:9092"]
    volumes: ["broker-1:/var/lib/kafka/data", "${SECRETS}:/etc/kafka/secrets:ro"]
    environment:
      <<: *broker
      KAFKA_NODE_ID: 4
      KAFKA_ADVERTISED_LISTENERS: INTERNAL://broker-1:19092,EXTERNAL://localhost:${KVORUM_PORT_1}
      KAFKA_SSL_KEYSTORE_LOCATION: /etc/kafka/secrets/broker-1.pem.store
  broker-2:
    <<: *node
    hostname: broker-2
    depends_on: [controller-1, controller-2, controller-3]
    ports: ["127.0.0.1:${KVORUM_PORT_2}:9092"]
    volumes: ["broker-2:/var/lib/kafka/data", "${SECRETS}:/etc/kafka/secrets:ro"]
    environment:
      <<: *broker
      KAFKA_NODE_ID: 5
      KAFKA_ADVERTISED_LISTENERS: INTERNAL://broker-2:19092,EXTERNAL://localhost:${KVORUM_PORT_2}
      KAFKA_SSL_KEYSTORE_LOCATION: /etc/kafka/secrets/broker-2.pem.store
  broker-3:
    <<: *node
    hostname: broker-3
    depends_on: [controller-1, controller-2, controller-3]
    ports: ["127.0.0.1:${KVORUM_PORT_3}:9092"]
    volumes: ["broker-3:/var/lib/kafka/data", "${SECRETS}:/etc/kafka/secrets:ro"]
    environment:
      <<: *broker
      KAFKA_NODE_ID: 6
      KAFKA_ADVERTISED_LISTENERS: INTERNAL://broker-3:19092,EXTERNAL://localhost:${KVORUM_PORT_3}
      KAFKA_SSL_KEYSTORE_LOCATION: /etc/kafka/secrets/broker-3.pem.store
volumes: {controller-1: {}, controller-2: {}, controller-3: {}, broker-1: {}, broker-2: {}, broker-3: {}}
