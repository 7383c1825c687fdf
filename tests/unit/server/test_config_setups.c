/* Settings that users bring from Kafka: each does what it means, or stops the start. */
#include "tests/unit/server/setup.h"

#define OUT_MAP "listeners=OUT://:9092\nlistener.security.protocol.map="
#define BOTH "listeners=PLAINTEXT://:9092,CONTROLLER://:9093\n"
#define BOOTSTRAP "controller.quorum.bootstrap.servers="

START_TEST(environment__bitnami_names_are_read)
{
    check_env("KAFKA_CFG_NODE_ID=2|KAFKA_KRAFT_CLUSTER_ID=shop|KAFKA_ENABLE_KRAFT=yes|"
              "KAFKA_CFG_CONTROLLER_QUORUM_VOTERS=1@a:9093,2@b:9093,3@c:9093",
              "node 2;|voter 3@c:9093;|[cluster.id=shop]|!warning");
    check_env("KAFKA_CFG_NODE_ID=2|KAFKA_NODE_ID=3", "node 3;|to different values");
    check_env("KAFKA_NODE_ID=3|KAFKA_CFG_NODE_ID=2", "node 3;|to different values");
    check_env("KAFKA_CONTROLLER_PASSWORD=secret", "[controller.password=secret]|!warning");
}
END_TEST

START_TEST(environment__kubernetes_service_links_are_skipped)
{
    check_env("KAFKA_PORT=tcp://"
              "192.0.2.1:9092|KAFKA_SERVICE_HOST=192.0.2.1|KAFKA_UI_SERVICE_PORT=80|KAFKA_PORT_"
              "9092_TCP_PROTO=tcp",
              "node 1;|!warning");
}
END_TEST

START_TEST(values__are_trimmed_and_empty_variables_are_unset)
{
    check_env("KAFKA_LOG_DIRS=data |KAFKA_NUM_PARTITIONS= 3|KAFKA_COMPRESSION_TYPE=gzip\r",
              "data data;|[num.partitions=3]|[compression.type=gzip]");
    check_env("CLUSTER_ID=|KAFKA_NUM_PARTITIONS= |KAFKA_LISTENERS=",
              "node 1;|![cluster|![num.part|![listeners");
    check_env("KAFKA_LOG_CLEANUP_POLICY=", "[log.cleanup.policy=]");
    check_env("KAFKA_LOG_DIRS=", "error: log.dirs is empty");
    check_env("KAFKA_LOG_DIRS=\"/data\"", "error|Quotes are part of the value");
    check_file("log.dirs=/data # the volume", "error|A comment needs a line");
    check_file("num.partitions=\"3\"", "error|Quotes are part of the value");
    check_file("", "warning: f contains no settings");
    check_file("log.dirs=${DATA}", "error|not expanded");
    check_file("\xef\xbb\xbfnode.id=7\n", "node 7;|!warning");
    CHECK_SETUP(.args = "--set|num.partitions= 4 ", .expect = "[num.partitions=4]");
}
END_TEST

START_TEST(messages__contain_no_control_characters)
{
    check_env("KAFKA_NUM_PARTITIONS=\033[2J\n1", "error|\\x1b[2J\\x0a1");
    check_file("x\"y.key=1", "unknown key x'y.key");
}
END_TEST

START_TEST(protocols__secured_or_doubtful_listeners_are_refused)
{
    check_env("KAFKA_CFG_LISTENERS=OUT://"
              ":9092|KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP=OUT:SASL_PLAINTEXT",
              "error: listener OUT has security protocol SASL_PLAINTEXT");
    check_env("KAFKA_CFG_AUTHORIZER_CLASS_NAME=x.Y", "error|StandardAuthorizer");
    check_env("KAFKA_LISTENERS=A://:1|KAFKA_CFG_LISTENERS=SSL://:1", "error|Remove one");
    check_env("KAFKA_LISTENERS=A_B://:1|KAFKA_LISTENER_NAME_A_B_SSL_CLIENT_AUTH=required",
              "error|TLS or SASL settings");
    check_env("KAFKA_LISTENERS=A://:1|KAFKA_LISTENERS_SECURITY_PROTOCOL_MAP=A:SSL",
              "error|not safe to ignore");
    check_file(OUT_MAP "OUT : SSL", "error|TLS needs a certificate");
    check_file(OUT_MAP "OUT:PLAINTEXT,out:ssl", "error|TLS needs a certificate");
    check_file(OUT_MAP "OUTER:SSL", "error|add OUT:PLAINTEXT");
    check_file(OUT_MAP "SSL:SSL", "error|add OUT:PLAINTEXT");
    check_file(OUT_MAP "OUT=SSL", "error|is not NAME:PROTOCOL");
    check_file(OUT_MAP "OUT:PLAINTEXT,IN:TLS", "error|is not NAME:PROTOCOL");
    check_file("listeners=SASL_HOST://:9092", "error|its name suggests");
}
END_TEST

START_TEST(protocols__plaintext_needs_no_complete_map)
{
    check_file("listeners=OUT://:9092", "OUT :9092");
    check_file(OUT_MAP "OUT: PLAINTEXT", "OUT :9092");
    check_file(OUT_MAP "IN:PLAINTEXT,", "OUT :9092");
    check_file(OUT_MAP "OUT:PLAINTEXT,UNUSED:SSL", "OUT :9092");
    check_file(OUT_MAP "SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT,SASL_SSL:SASL_SSL", "OUT :9092");
}
END_TEST

START_TEST(ranges__are_kafkas)
{
    check_file("log.retention.hours=0", "error: f:1: log.retention.hours is 0|Use -1");
    check_file("log.retention.minutes=0", "error|Use -1");
    check_file("log.retention.ms=0\nlog.retention.hours=1", "error|Use -1");
    check_file("log.retention.ms=-5\nlog.retention.hours=0", "node 1;");
    check_file("log.retention.bytes=0", "warning|Use -1");
    check_file("log.roll.ms=0", "error|must be from 1");
    check_file("log.roll.jitter.ms=-1", "error|must be from 0");
    check_file("log.cleaner.dedupe.buffer.size=1", "error|must be from 1048576");
    check_file("offsets.topic.replication.factor=40000", "error|to 32767");
    check_file("compression.gzip.level=0", "error|compression.gzip.level is invalid");
    check_file("log.cleaner.min.compaction.lag.ms=2\nlog.cleaner.max.compaction.lag.ms=1",
               "error|must not be larger");
}
END_TEST

START_TEST(defaults__follow_what_is_set)
{
    check_file("broker.heartbeat.interval.ms=2000", "[broker.session.timeout.ms=9000]");
    check_file("broker.heartbeat.interval.ms=700", "!broker.session");
    check_file("broker.session.timeout.ms=500", "[broker.heartbeat.interval.ms=100]");
    check_file("socket.request.max.bytes=524288000", "[kvorum.memory.max.bytes=1342177280]");
    check_file("kvorum.memory.max.bytes=67108864", "[socket.request.max.bytes=26214400]");
    check_file("log.flush.scheduler.interval.ms=50", "[log.flush.interval.ms=50]");
    check_file("log.cleaner.threads=0", "[log.cleaner.enable=false]");
    check_file("log.message.timestamp.difference.max.ms=9", "before.max.ms=9]|after.max.ms=9]");
}
END_TEST

START_TEST(advertised__addresses)
{
    check_file("listeners=PLAINTEXT://:9092", "as pod.example:9092;");
    check_file("advertised.listeners=IN://:9094", "IN :9094 as pod.example:9094;");
    check_file("advertised.listeners=IN://${HOST}:9092", "error|not expanded");
    check_file("listeners=IN://:1\nadvertised.listeners=IN://_{HOSTNAME_COMMAND}:1",
               "error|not expanded");
    check_env("KAFKA_ADVERTISED_HOST_NAME=localhost",
              "PLAINTEXT :9092 as localhost:9092;|!warning");
    check_env("KAFKA_ADVERTISED_HOST_NAME=h|KAFKA_PORT=9094|KAFKA_ADVERTISED_PORT=1",
              ":9094 as h:1;");
    check_env("KAFKA_ADVERTISED_HOST_NAME=h|KAFKA_ADVERTISED_LISTENERS=A://a:1", "A :1 as a:1;");
    check_env("KAFKA_ADVERTISED_HOST_NAME=h:9092", "error|must be a host name");
    check_file("host.name=127.0.0.1", "PLAINTEXT 127.0.0.1:9092 as 127.0.0.1:9092;");
}
END_TEST

START_TEST(controller__implicit_listener_is_not_exposed_further)
{
    check_file("listeners=A://127.0.0.1:1\ncontroller.quorum.voters=1@127.0.0.1:2",
               "CONTROLLER 127.0.0.1:2 as");
    check_file("listeners=A://b1:1\ncontroller.quorum.voters=1@b1:2", "CONTROLLER b1:2 as");
    check_file("listeners=A://:1\ncontroller.quorum.voters=1@b1:2",
               "CONTROLLER :2 as b1:2|!warning");
    check_file("listeners=A://b1:1\ncontroller.quorum.voters=1@nat:2",
               "CONTROLLER :2 as|open on all addresses");
}
END_TEST

#define BROKER "node.id=4\nprocess.roles=broker\ncontroller.quorum.voters=1@c:9093\n"

START_TEST(broker__is_reached_through_its_inter_broker_listener)
{
    check_file(BROKER "listeners=A://b:1", "inter-broker A;|unbound CONTROLLER;|!warning");
    check_file(BROKER "listeners=A://b:1,B://b:2\ninter.broker.listener.name=b", "inter-broker B;");
    check_file(BROKER "listeners=A://b:1,PLAINTEXT://b:2", "inter-broker PLAINTEXT;");
    check_file(BROKER "listeners=A://localhost:1,B://b:2", "inter-broker B;");
    check_file(BROKER "listeners=A://b:1,CONTROLLER://:2", "inter-broker A;|!unbound");
    check_file(BROKER "listeners=A://:1\nadvertised.listeners=A://b:1,CONTROLLER://b:2",
               "unbound CONTROLLER;|CONTROLLER is ignored");
    check_file(BROKER "advertised.listeners=A://b:1\nauthorizer.class.name="
                      "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
               "unbound CONTROLLER;|!admits nodes without authentication");
}
END_TEST

START_TEST(quorum__bootstrap_servers_are_voters_without_ids)
{
    check_file(BOTH "node.id=2\n" BOOTSTRAP "a:9093, b:9093,CONTROLLER://c:9093",
               "node 2;|voter -1@a:9093; voter -1@b:9093; voter -1@c:9093;|!warning");
    check_file("node.id=4\nprocess.roles=broker\n" BOOTSTRAP "a:1,b:1",
               "observer 4;|voter -1@b:1;");
    check_file(BOTH "node.id=5\n" BOOTSTRAP "localhost:9093", "voter 5@localhost:9093;");
    check_file(BOTH "controller.quorum.voters=1@x:9093\n" BOOTSTRAP "a:1", "voter 1@x|!voter -1");
    check_file(BOTH BOOTSTRAP "a:1,b:1,c:1", "error: node.id is not set");
    check_file(BOTH "node.id=1\n" BOOTSTRAP "a:1,b:1", "error|an even number");
    check_file(BOTH "node.id=1\n" BOOTSTRAP "a:1,b:1,a:1", "error|a:1 twice");
    check_file("node.id=1\n" BOOTSTRAP "a:1,b:1,c:1", "error|Add CONTROLLER://");
    check_file(BOTH "controller.quorum.auto.join.enable=true\n" BOOTSTRAP "a:1",
               "error|kvorum quorum add");
    check_env("KAFKA_CFG_NODE_ID=0|KAFKA_INITIAL_CONTROLLERS=0@a:1:fCOJBxFzQI6BOzGUcJJ4Cg,1@b:1,2@["
              "::1]:1:FiJab6USRQepdWtHoTYOWQ",
              "node 0;|voter 0@a:1; voter 1@b:1; voter 2@::1:1;");
    check_env("KAFKA_BROKER_ID=2|KAFKA_LISTENERS=PLAINTEXT://"
              "0.0.0.0:9093|KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://b:9093|"
              "KAFKA_CONTROLLER_QUORUM_VOTERS=1@a:9093,2@b:9093,3@c:9093",
              "error|controller.quorum.voters gives this node the port 9093");
    check_env("KAFKA_CONTROLLER_QUORUM_VOTER=1@a:1,2@b:1,3@c:1", "error|not safe to ignore");
}
END_TEST

START_TEST(quorum__zookeeper_means_alone)
{
    check_env("KAFKA_BROKER_ID=2|KAFKA_ZOOKEEPER_CONNECT=zk:2181",
              "node 2;|runs alone|controller.quorum.voters");
    check_file("zookeeper.connect=zk\noffsets.topic.replication.factor=3",
               "error|would run alone|controller.quorum.voters");
    check_file("zookeeper.connect=zk\ncontroller.quorum.voters=1@a:1", "!alone");
}
END_TEST

START_TEST(refused__keys_stop_the_start_unless_harmless)
{
    check_file("create.topic.policy.class.name=x.Y", "error: f:1: create.topic|Remove");
    check_file("log.dirs=/a\nmetadata.log.dir=/ab", "data /ab;");
    check_file("log.dirs=/a, /b\nmetadata.log.dir=/b/metadata", "data /b;");
    check_file("log.dirs=/a/logs\nmetadata.log.dir=/a", "error|/a/logs is inside /a");
    check_file("log.dirs=/a/\nmetadata.log.dir=/a", "data /a/;");
    check_file("confluent.tier.enable=true", "error|tiered storage");
    check_file("confluent.tier.enable=False\ncordoned.log.dirs=", "no effect");
    check_file("max.connections.per.ip=0", "error|no client could connect");
    check_file("max.connections.per.ip.overrides=a:10,b", "error: f:1|HOST:COUNT");
    check_file(
        "log.dirs=/a\nmax.connections.per.ip=0\nmax.connections.per.ip.overrides=a:10, [::1]:0",
        "data /a;");
    check_env(CONTAINER "BROKER_ID_COMMAND=hostname", "error: BROKER_ID_COMMAND|Set node.id");
    check_env(CONTAINER "BROKER_ID_COMMAND=hostname|KAFKA_BROKER_ID=3", "node 3;");
    check_env("PORT_COMMAND=x", "!warning");
    CHECK_SETUP(.args = "f|--set|cordoned.log.dirs=", .files = "f=cordoned.log.dirs=*",
                .expect = "node 1;");
}
END_TEST

START_TEST(topics__wurstmeister_syntax)
{
    check_env("KAFKA_CREATE_TOPICS=a:3:1, b:1:3:compact,c,",
              "topic a 3 1 -; topic b 1 3 compact; topic c -1 -1 -;|!warning");
    check_env("KAFKA_CREATE_TOPICS=a:1:1:compact,delete;b:2:1|KAFKA_CREATE_TOPICS_SEPARATOR=;",
              "topic a 1 1 compact,delete; topic b 2 1 -;");
    check_env("KAFKA_CREATE_TOPICS=a:1:1:compact,delete b:2:1|KAFKA_CREATE_TOPICS_SEPARATOR= ",
              "topic a 1 1 compact,delete; topic b 2 1 -;");
    check_env("KAFKA_CREATE_TOPICS=one:1:1\nnine:9:1|KAFKA_CREATE_TOPICS_SEPARATOR=$'\\n'",
              "topic one 1 1 -; topic nine 9 1 -;");
    check_env("KAFKA_CREATE_TOPICS=a:1:1:compact,delete", "error|KAFKA_CREATE_TOPICS_SEPARATOR");
    check_env("KAFKA_CREATE_TOPICS=a:0:1", "error: KAFKA_CREATE_TOPICS|partition count");
    check_env("KAFKA_CREATE_TOPICS=a:1:x", "error|replication factor");
    check_env("KAFKA_CREATE_TOPICS=a:1:1:keep", "error|cleanup policy");
    check_env("KAFKA_CREATE_TOPICS=a: 3: 1", "error|spaces");
    check_env("KAFKA_CREATE_TOPICS=a/b:1:1", "error|a/b");
    check_env("KAFKA_CREATE_TOPICS=a|KAFKA_CREATE_TOPICS_SEPARATOR=:", "error|or a colon");
}
END_TEST

UNIT_MAIN("config_setups", environment__bitnami_names_are_read,
          environment__kubernetes_service_links_are_skipped,
          values__are_trimmed_and_empty_variables_are_unset,
          messages__contain_no_control_characters,
          protocols__secured_or_doubtful_listeners_are_refused,
          protocols__plaintext_needs_no_complete_map, ranges__are_kafkas,
          defaults__follow_what_is_set, advertised__addresses,
          controller__implicit_listener_is_not_exposed_further,
          broker__is_reached_through_its_inter_broker_listener,
          quorum__bootstrap_servers_are_voters_without_ids, quorum__zookeeper_means_alone,
          refused__keys_stop_the_start_unless_harmless, topics__wurstmeister_syntax)
