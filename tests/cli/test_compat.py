"""The Kafka front ends against three brokers. Expected layouts are those of Apache Kafka 4.4's tools."""
import json
import re
import select
import signal

import pytest
from load import poll
from shell import WAIT_S

TOPICS = "kafka-topics.sh --bootstrap-server @"
PRODUCER = "kafka-console-producer --broker-list @"
CONSUMER = "kafka-console-consumer.sh --bootstrap-server @"
GROUPS = "kafka-consumer-groups --bootstrap-server @"
VERSIONS = "kafka-broker-api-versions --bootstrap-server=@"
CLUSTER_ID = "kafka-cluster cluster-id -b @"
TOPIC_ERROR = "Error while executing topic command : "


def next_line(pipe):
    assert select.select([pipe], [], [], WAIT_S)[0], "no output"
    return pipe.readline().decode()


def eventually(sh, line, pattern):
    """Another broker may answer, and it may not have applied the last change yet."""
    out = poll(lambda: sh.out(line), WAIT_S, accept=lambda text: re.fullmatch(pattern, text))
    sh.check(line, re.fullmatch(pattern, out), out)


@pytest.fixture
def sh(new_shell):
    return new_shell(3, start=False)


def test_bad_command_lines(sh):
    """No broker runs yet, so these errors come before any request."""
    for line, message in [
        ("kafka-topics --list", "--bootstrap-server is required"),
        ("kafka-topics --list --zookeeper @", "Use --bootstrap-server"),
        (f"{TOPICS} --list --create", "exactly one of"),
        (f"{TOPICS} --delete", "--topic is required"),
        (f"{TOPICS} --de", "ambiguous"),
        (f"{TOPICS} --create --topic --if-not-exists", "--topic needs a value"),
        (f"{TOPICS} --create --topic a --topic b", "only once"),
        (f"{TOPICS} --create --topic a --partitions 0", "not a number from 1"),
        (f"{TOPICS} --create --topic a --config x", "not KEY=VALUE"),
        (f"{TOPICS} --create --topic a --replica-assignment 1", "--replica-assignment is not supported"),
        (f"{TOPICS} --alter --topic a --replication-factor 2", "cannot be used with --alter"),
        (f"{TOPICS} --list --command-config missing", "cannot read missing"),
        (f"{PRODUCER} --topic a --property parse.keys=true", 'Did you mean "parse.key"'),
        (f"{PRODUCER} --topic a --producer-property security.protocol=TLS", "set security.protocol to"),
        (f"{PRODUCER} --topic a --producer-property transactional.id=x", "not supported"),
        (f"{CONSUMER} --topic a --formatter my.Formatter", "not supported"),
        (f"{PRODUCER} --topic a --producer-property batch.size=big", "Use batch.size=N"),
        (f"{CONSUMER} --topic a --offset 1", "--partition is required"),
        (f"{GROUPS} --delete", "--group or --all-groups"),
        (f"{GROUPS} --delete --group g --topic a", "cannot be used with --delete"),
        (f"{GROUPS} --reset-offsets --group g --to-latest --execute", "--topic or --all-topics"),
    ]:
        sh.expect(line, code=1, err=message)


def test_security_settings(sh):
    for setting in ("security.protocol = SASL_SSL", "ssl.key.password=secret", "sasl.jaas.config=a \\\n secret"):
        sh.write("secure", f"# client\n{setting}\n".encode())
        got = [sh.run(f"{line} secure") for line in (
            f"{TOPICS} --list --command-config", f"{GROUPS} --list --command-config", f"{VERSIONS} --command-config",
            f"{CLUSTER_ID} --config", f"{PRODUCER} --topic a --producer.config",
            f"{CONSUMER} --topic a --consumer.config")]
        refused = all(c == 1 and re.search("needs a user name|set security.protocol", e) and "secret" not in e for c, _, e in got)
        sh.check(f"every tool refuses the incomplete {setting!r}", refused, got)


def cluster_start(sh):
    sh.write("short", b"\xef\xbb\xbfdefault.api.timeout.ms=300\r\nsecurity.protocol=plaintext\r\n")
    for line in (VERSIONS, f"{TOPICS} --list --command-config short", f"{CONSUMER} --topic a --timeout-ms 100"):
        sh.expect(line, code=1, err="cannot reach any node")
    waiting = sh.start(f"{TOPICS} --list")
    assert "waiting" in next_line(waiting.stderr)
    sh.cluster.start()
    sh.equal("kafka-topics waits for the cluster", sh.finish(waiting)[:2], (0, "\n"))
    sh.out("kvorum health --wait --timeout 60s")
    cluster_id = json.loads(sh.out("kvorum status -o json"))["cluster_id"]
    sh.expect(f"{CLUSTER_ID} || exit 1", f"Cluster ID: {cluster_id}\n", err="has no effect")
    eventually(sh, "kafka-cluster.sh list-endpoints -b @", r"ID .*\n(\d +127.0.0.1 \d+ +null +unfenced +broker +\n){3}")
    eventually(sh, VERSIONS, r"(127.0.0.1:\d+ \(id: \d rack: null isFenced: false\) -> \(\n"
               r"\tProduce\(0\): 0 to (\d+) \[usable: \2\],\n(\t.*,\n)+\t.*\]\n\)\n){3}")


def topics(sh):
    sh.expect(f"{TOPICS} -create --topic=t1 --partition 2 --replication-factor 3 --config retention.ms=9000000",
              "Created topic t1.\n")
    sh.expect(f"{TOPICS} --create --topic t1", f"{TOPIC_ERROR}Topic 't1' already exists.\n", 1)
    sh.expect(f"{TOPICS} --create --topic t1 --if-not-exists")
    sh.expect(f"{TOPICS} --create --topic t9 --replication-factor 4", code=1, err="INVALID_REPLICATION_FACTOR")
    sh.expect(f"{TOPICS} --alter --topic t1 --partitions 3")
    eventually(sh, f"{TOPICS} --describe --topic t1",
               r"Topic: t1\tTopicId: \S{22}\tPartitionCount: 3\tReplicationFactor: 3\t"
               r"Configs: \S*retention.ms=9000000\S*\n"
               r"(\tTopic: t1\tPartition: \d\tLeader: \d\tReplicas: \d,\d,\d\tIsr: \d,\d,\d\t"
               r"Elr: \tLastKnownElr: \n){3}")
    sh.expect(f"{TOPICS} --describe --unavailable-partitions")
    sh.expect(f"{TOPICS} --delete --topic t", f"{TOPIC_ERROR}Topic 't' does not exist as expected\n", 1)
    sh.expect(f"{TOPICS} --delete --topic t --if-exists")
    for pattern in ("(?P<name>t1)", "(?U)t1", "*", "[t"):
        sh.expect(f"{TOPICS} --delete --topic '{pattern}'", code=1, err="not a supported regular expression")
    # More topics than one admin command takes.
    for prefix in "xy":
        sh.out("kvorum topic create -p 1 -r 1 --timeout 60s " + " ".join(f"{prefix}-{i}" for i in range(33)))
    for broker in sh.cluster.brokers:
        sh.out(f"kvorum topic describe y-32 -b {broker.host}:{broker.port}")
    sh.expect(rf"{TOPICS} --list --topic 't1, x[\-_]3\d'", "t1\nx-30\nx-31\nx-32\n")
    sh.expect(rf"{TOPICS} --list --topic '\D1+?'", "t1\n")
    sh.expect(f"{TOPICS} --delete --topic '(.*|.*|.*){{40}}[!?]'", code=1, err="too many steps")
    sh.expect(f"{TOPICS} --delete --topic '(?!t1).*'")
    eventually(sh, f"{TOPICS} --list", "t1\n")


def records(sh):
    sh.out(f"{TOPICS} --create --topic r --partitions 1")
    keys = "--property parse.key=true --property key.separator=:"
    sh.expect(f"{PRODUCER} --topic r {keys} --property parse.headers=true --reader-property null.marker=N",
              code=1, err="line 4 has no key.separator", stdin=b"h:1,i:N\tk:v\r\nN\tN:w\nN\tk:N\nN\tplain\nN\tx:y\n")
    sh.expect(f"{PRODUCER} --compression-codec --topic r {keys} --property ignore.error=true", stdin=b"plain\n")
    stored = sh.records("r")
    sh.equal("the producer's records", [(r["key"], r["value"]) for r in stored],
             [("k", "v"), (None, "w"), ("k", None), (None, "plain")])
    fields = " ".join(f"--property print.{f}=true" for f in ("key", "offset", "headers", "partition", "timestamp"))
    sh.expect(f"{CONSUMER} --topic r --from-beginning --max-messages 2 {fields}",
              f"CreateTime:{stored[0]['timestamp']}\tPartition:0\tOffset:0\th:1,i:null\tk\tv\n"
              f"CreateTime:{stored[1]['timestamp']}\tPartition:0\tOffset:1\tNO_HEADERS\tnull\tw\n",
              err="Processed a total of 2 messages")
    sh.expect(f"{CONSUMER} --topic r --partition 0 --offset 2 --max-messages 2", "null\nplain\n")
    sh.expect(f"{CONSUMER} --new-consumer --whitelist 'r|t1' --from-beginning --max-messages 1", "v\n")
    sh.expect(f"{CONSUMER} --topic r --timeout-ms 2000", err="Processed a total of 0 messages")
    early = sh.start(f"{CONSUMER} --topic late --from-beginning --max-messages 1 "
                     "--consumer-property allow.auto.create.topics=false")
    assert "does not exist yet" in next_line(early.stderr)
    sh.out(f"{PRODUCER} --topic late", b"hello\n")
    sh.equal("the consumer waits for its topic", sh.finish(early)[:2], (0, "hello\n"))


def groups(sh):
    sh.expect(f"{CONSUMER} --topic r --group g --from-beginning --max-messages 3", "v\nw\nnull\n")
    plan = "\nGROUP           TOPIC           PARTITION  NEW-OFFSET\n"
    row = "g               r               0          "
    sh.expect(f"{GROUPS} --reset-offsets --group g --topic r:0 --to-earliest", f"{plan}{row}0\n", err="--execute")
    sh.expect(f"{GROUPS} --describe --all-groups",
              "\nGROUP           TOPIC           PARTITION  CURRENT-OFFSET  LOG-END-OFFSET  LAG             "
              "CONSUMER-ID     HOST            CLIENT-ID\n"
              f"{row}3               4               1               -               -               -\n",
              err="no active members")
    sh.expect(f"{GROUPS} --reset-offsets --group g --all-topics --shift-by -2 --execute", f"{plan}{row}1\n")
    sh.write("member", b"group.id=g\nclient.id=from-file\n")
    member = sh.start(f"{CONSUMER} --topic r --consumer.config member --consumer-property client.id=me")
    sh.equal("a member resumes at the reset offset", next_line(member.stdout), "w\n")
    eventually(sh, f"{GROUPS} --describe --group g --members --verbose", r"\nGROUP .*\ng +me-\S+ \S+ +me +1 +- +r:0 .*\n")
    eventually(sh, f"{GROUPS} --describe --state --group g", r"\nGROUP .*\ng +127.0.0.1:\d+  \(\d\) +range +Stable +1\n")
    sh.expect(f"{GROUPS} --list --state stable", f"{'GROUP':26}{'STATE':20}\n{'g':26}{'Stable':20}\n")
    sh.expect(f"{GROUPS} --list --state empty", f"{'GROUP':26}{'STATE':20}\n")
    sh.expect(f"{GROUPS} --delete --group g", code=1, err="NON_EMPTY_GROUP")
    sh.expect(f"{GROUPS} --reset-offsets --group g --all-topics --to-latest --execute", plan, 1, "NON_EMPTY_GROUP")
    member.send_signal(signal.SIGINT)
    sh.equal("Ctrl-C ends the consumer", sh.finish(member)[0], 130)
    sh.expect(f"{GROUPS} --delete --group g", "Deletion of requested consumer groups ('g') was successful.\n")
    sh.expect(f"{GROUPS} --delete --group g", err="does not exist")
    sh.expect(f"{GROUPS} --describe --group g", "\nError: Consumer group 'g' does not exist.\n")
    sh.out(f"{GROUPS} --reset-offsets --group 'a\x1b[2J\nb' --topic r --to-offset 1 --execute")
    sh.expect(f"{GROUPS} --list", "a\\x1b[2J\\x0ab\n")


def broker_down(sh):
    sh.cluster.broker(3).kill()
    eventually(sh, f"{TOPICS} --describe --topic t1 --under-replicated-partitions", r"(\t.*Isr: [12],[12]\t.*\n){3}")
    sh.equal("the health check passes while another broker is down", sh.run(VERSIONS)[0], 0)
    sh.expect(f"{TOPICS} --delete --topic '.*'")
    eventually(sh, f"{TOPICS} --list", "__consumer_offsets\n")
    eventually(sh, f"{TOPICS} --list --exclude-internal", "\n")


def test_from_the_start_to_a_dead_broker(sh):
    for step in cluster_start, topics, records, groups, broker_down:
        step(sh)


def test_tuning(new_shell):
    sh = new_shell(1, start=False)
    sh.cluster.start()
    sh.write("tuned", b"buffer.memory=4294967296\nsend.buffer.bytes=-1\nretries=3\nmax.poll.records=10\n")
    sh.expect(f"{PRODUCER} --topic t --batch-size 1 --producer.config tuned", stdin=b"v\n")
    sh.expect(f"{CONSUMER} --topic t --from-beginning --max-messages 1 --consumer.config tuned", "v\n")
