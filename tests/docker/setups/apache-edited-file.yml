# A start script that edits the image's sample file, as many StatefulSets do.
x-expect: {brokers: {b1: 1, b2: 2, b3: 3}}
x-broker: &broker
  image: kvorum:test-compat
  working_dir: /opt/kafka
  command:
    - sh
    - -c
    - |
      sed -i -e "s+^node.id=.*+node.id=$${HOSTNAME#b}+" \
        -e "s+^controller.quorum.voters=.*+controller.quorum.voters=1@b1:9093,2@b2:9093,3@b3:9093+" \
        -e "s+^advertised.listeners=.*+advertised.listeners=PLAINTEXT://$$HOSTNAME:9092+" \
        -e "s+/tmp/kraft-combined-logs+/data/kafka+" config/kraft/server.properties
      exec kafka-server-start.sh /opt/kafka/config/kraft/server.properties
services:
  b1: {<<: *broker, hostname: b1, volumes: ["b1:/data"]}
  b2: {<<: *broker, hostname: b2, volumes: ["b2:/data"]}
  b3: {<<: *broker, hostname: b3, volumes: ["b3:/data"]}
volumes: {b1: {}, b2: {}, b3: {}}
