"""A topic that a mirror has copied and promoted, read by each client: a deleted head, a transaction's marker and the seal."""
import subprocess

from admin_command import Admin
from applications import Transactions
from brokers import Cluster
from contract import END_S, require, wait_for

WAIT_S = 90
DELETED, PLAIN = 2, 5
SEAL = PLAIN + 2  # the seal's offset, after a transaction's record and marker


def topic_of(client):
    return "sealed-" + client.name


def write(cluster, topic, partition, values):
    subprocess.run(["kcat", "-b", cluster.bootstrap(), "-P", "-t", topic, "-p", str(partition), "-X", "enable.idempotence=true"],
                   input="\n".join(values), text=True, timeout=END_S, check=True)


def fill(cluster, clients):
    """Partition 0 ends with the seal, and partition 1 has a record behind it."""
    source = Cluster(cluster.binary, 1, {"transaction.state.log.num.partitions": 1})
    old, new = Admin(cluster.binary, source.brokers), Admin(cluster.binary, cluster.brokers)
    try:
        source.start()
        wait_for(WAIT_S, lambda: old.run("health", code=None).returncode == 0, "the source is not healthy")
        for topic in map(topic_of, clients):
            old("topic", "create", topic, "-p", "2")
            write(source, topic, 0, [f"old-{offset}" for offset in range(PLAIN)])
            write(source, topic, 1, ["old-0"])
            producer = Transactions(source, topic, topic)
            producer.write(f"old-{PLAIN}")
            producer.end(commit=True)
            producer.ask(source.brokers[0], "DeleteRecords", timeout_ms=10000, topics=[
                {"name": topic, "partitions": [{"partition_index": 0, "offset": DELETED}]}])
        new("mirror", "create", "old", "--source", source.bootstrap(), "--yes")
        new.run("mirror", "promote", "old", "--yes", timeout=f"{WAIT_S}s")
        new("mirror", "rm", "old")
    finally:
        source.remove()
    for topic in map(topic_of, clients):
        write(cluster, topic, 1, ["new"])


def read(cluster, client):
    """The test of one client."""
    topic = topic_of(client)
    expected = [(0, offset, f"old-{offset}") for offset in range(DELETED, PLAIN + 1)] + [(1, 0, "old-0"), (1, 2, "new")]
    consumer = client.consume(cluster, topic, topic)

    def heard():
        return [(r.partition, r.offset, r.value) for r in consumer.heard()]
    try:
        wait_for(WAIT_S, lambda: len(heard()) >= len(expected), consumer.say_why)
        write(cluster, topic, 0, ["new"])
        expected.append((0, SEAL + 1, "new"))
        wait_for(WAIT_S, lambda: len(heard()) >= len(expected), consumer.say_why)
    finally:
        consumer.ask_to_end()
    consumer.wait_end()
    require(sorted(heard()) == sorted(expected), "it read %s", heard())
    # A record with a binary value would not be understood as one.
    with open(consumer.log + ".out", encoding="utf-8") as out:
        lines = [line for line in out if line.startswith("record")]
    require(len(lines) == len(expected), "it printed %s", lines)
    return f"{len(expected)} records, and not the seals"
