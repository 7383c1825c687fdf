"""The age of unread records, stuck partitions, and what must not look stuck."""
import json
import time

import pytest
from admin_command import Admin
from applications import SETTINGS, Consumer, ShareConsumer, Transactions
from confluent_kafka import Consumer as RealConsumer
from confluent_kafka import Producer, TopicPartition
from load import wait_until
from remedies import advised, type_line
from schema_client import errors

HOUR_MS = 3600_000
REJECT, RENEW = 3, 4


def partitions(admin, group, after="1ms"):
    return admin.json("group", "describe", group, "--stuck-after", after)["groups"][0]["partitions"]


def produce(cluster, topic, timestamps, partition=0, **config):
    """In one batch. Each value is the record's index."""
    producer = Producer({"bootstrap.servers": cluster.bootstrap(), "linger.ms": 60000, **cluster.credentials.librdkafka(), **config})
    producer.list_topics(topic, 60)
    for index, timestamp in enumerate(timestamps):
        producer.produce(topic, f"record {index} " * 20, partition=partition, timestamp=timestamp)
    assert producer.flush(60) == 0


@pytest.mark.parametrize("layout", ["separate-mtls"])
def test_a_stuck_consumer_and_its_record_are_found(bench):
    cluster = bench.cluster(3, SETTINGS | {"broker.session.timeout.ms": 30000})
    bench.start(cluster)
    admin = Admin(bench.binary, cluster.brokers, "app")
    admin("topic", "create", "orders", "-p", "2")
    now = int(time.time() * 1000)
    for partition in 0, 1:
        produce(cluster, "orders", [now - (10 - i) * HOUR_MS for i in range(10)], partition)
    consumer = RealConsumer({"bootstrap.servers": cluster.bootstrap(), "group.id": "Order Service", "client.id": "worker-1",
                             "enable.auto.commit": False, **cluster.credentials.librdkafka()})
    consumer.subscribe(["orders"])
    wait_until("an assignment", lambda: consumer.poll(0.1) is None and consumer.assignment())

    def commit(offset, other=10):
        consumer.commit(offsets=[TopicPartition("orders", 0, other), TopicPartition("orders", 1, offset)], asynchronous=False)
    began = time.monotonic()
    commit(7)
    idle, behind = wait_until("the ages", lambda: partitions(admin, "Order Service", "5m"), accept=lambda rows: rows[1]["lag_ms"])
    assert (idle["lag_ms"], idle["stuck"], behind["unread_offset"], behind["stuck"]) == (0, False, 7, False)
    assert behind["lag_ms"] // HOUR_MS == 3

    time.sleep(2.1)
    commit(7)  # as Java's auto-commit does for a paused partition
    listed = admin.run("group", "ls", "--stuck-after", "1s")
    assert listed.stdout.split()[-3:] == ["3", "h", "1"]
    assert 'group "Order Service": orders-1 has been stuck at offset 7 for ' in listed.stderr
    assert "Its member is worker-1 at 127.0." in listed.stderr and "partitions are stuck" not in listed.stderr
    assert "record 7 " in type_line(cluster, advised(listed.stderr, "consume"), user="app").text
    assert "3 h STUCK" in admin("group", "describe", "Order Service", "--stuck-after", "1s")
    assert 1000 <= partitions(admin, "Order Service")[1]["stuck_ms"] <= (time.monotonic() - began + 1) * 1000

    began = time.monotonic()
    commit(8)
    moved = partitions(admin, "Order Service")[1]
    assert (moved["unread_offset"], moved["lag_ms"] // HOUR_MS) == (8, 2)
    assert (moved["stuck_ms"] or 0) <= (time.monotonic() - began) * 1000 + 1

    commit(8, other=9)
    wait_until("a caution", lambda: "2 partitions are stuck" in admin.run("group", "ls", "--stuck-after", "1s").stderr)
    assert "check each before you skip any" in admin("group", "describe", "Order Service", "--stuck-after", "1s")
    consumer.close()


def test_one_command_prints_the_records_of_all_stuck_partitions(bench):
    cluster = bench.cluster(1, {"offsets.topic.num.partitions": 1})
    bench.start(cluster)
    admin = Admin(bench.binary, cluster.brokers)
    offsets = {("orders", partition): partition + 2 for partition in range(8)} | {("-refunds", 1): 0}
    with cluster.broker(1).connect() as client:
        for topic in "orders", "-refunds":
            client.create_topic(topic, assignments=[[1]] * 9)
    for topic, partition in *offsets, ("orders", 8):
        produce(cluster, topic, [int(time.time() * 1000) - HOUR_MS] * 10, partition)
    consumer = RealConsumer({"bootstrap.servers": cluster.bootstrap(), "group.id": "Order Service"})
    consumer.commit(offsets=[TopicPartition(*key, offset) for key, offset in offsets.items()], asynchronous=False)
    consumer.close()
    for command in ["ls"], ["describe", "Order Service"]:
        shown = wait_until("all are stuck", lambda words=command: admin.run("group", *words, "--stuck-after", "1ms"),
                           accept=lambda done: "Print the 9 records" in done.stdout + done.stderr)
        lines = type_line(cluster, advised(shown.stdout + shown.stderr, "consume")).text.splitlines()
        assert sorted(((r["topic"], r["partition"]), r["offset"]) for r in map(json.loads, lines)) == sorted(offsets.items())

    for expected in [0, 1, 2], [3, 4, 5]:  # a member commits only what it has printed
        assert admin("consume", "orders", "-G", "other", "--limit-per-partition", "3", "-f", "%o ").split() == list(map(str, expected)) * 9


def test_what_counts_as_unread(bench, tmp_path):
    cluster = bench.cluster(1, SETTINGS | {"kvorum.bucket.dir": tmp_path, "remote.log.storage.system.enable": "true",
                                           "log.retention.check.interval.ms": 200, "remote.log.manager.task.interval.ms": 200})
    bench.start(cluster)
    admin = Admin(bench.binary, cluster.brokers)
    admin("topic", "create", "ledger", "packed", "replay", "future", "jobs", "left", "-p", "1")
    admin("topic", "create", "retries", "-p", "1", "-c", "kvorum.delivery.delay.ms=1h")
    admin("topic", "create", "history", "-p", "1", "-c", "remote.storage.enable=true", "-c", "local.retention.bytes=0", "-c", "segment.ms=100")
    old = int(time.time() * 1000) - 5 * HOUR_MS

    def state(group, offset=None):
        """The unread offset, its age in hours, and whether it is stuck."""
        if offset is not None:
            admin("group", "reset", group, "--topic", group, "--to-offset", str(offset), "--yes")
        time.sleep(0.01)
        [row] = wait_until("a known age", lambda: partitions(admin, group), accept=lambda rows: rows[0]["lag_ms"] is not None)
        return row["unread_offset"], row["lag_ms"] // HOUR_MS, row["stuck"]
    nothing = None, 0, False

    produce(cluster, "history", [old, old + HOUR_MS])
    produce(cluster, "retries", [old])
    assert state("retries", 0) == nothing

    ledger = Transactions(cluster, "ledger", "transfers")
    ledger.write("aborted")
    assert state("ledger", 0) == nothing, "the transaction is open"
    ledger.end(commit=False)
    ledger.write("committed")
    assert state("ledger") == nothing, "one is aborted, and one is open"
    ledger.end(commit=True)
    wait_until("the record behind the aborted one and its marker", lambda: state("ledger") == (2, 0, True))
    assert state("ledger", 3) == nothing, "only a marker is left"
    assert partitions(admin, "ledger")[0]["lag"] == 1

    produce(cluster, "packed", [old, old + HOUR_MS, old + 2 * HOUR_MS], **{"compression.type": "zstd"})
    assert [state("packed", 0), state("packed", 1)] == [(0, 5, True), (1, 3, True)]
    admin("topic", "trim", "packed", "--before-offset", "2", "--yes")
    assert state("packed")[0] == 2

    assert state("replay", 0) == nothing
    time.sleep(1)
    began = time.monotonic()
    assert state("replay") == nothing
    produce(cluster, "replay", [old])
    [row] = partitions(admin, "replay")
    assert row["lag_ms"] // HOUR_MS == 5
    assert (row["stuck_ms"] or 0) <= (time.monotonic() - began) * 1000 + 1, "the record has only just arrived"

    produce(cluster, "future", [old + 5 * HOUR_MS + HOUR_MS // 2])
    state("future", 0)
    assert state("future") == (0, 0, True), "the leader has seen it wait"

    ShareConsumer(cluster, "jobs", "jobs")
    produce(cluster, "jobs", [old])
    assert state("jobs") == (0, 5, True)

    produce(cluster, "left", [old])
    assert state("left", 0) == (0, 5, True)
    Consumer(cluster, "jobs", "left").heartbeat()
    wait_until("a topic that the running group has left", lambda: [(p["topic"], p["stuck"]) for p in partitions(admin, "left")],
               accept=lambda found: found == [("jobs", None), ("left", False)])

    wait_until("the records are only in the bucket", lambda: (admin.json("topic", "describe", "history")["topics"][0]["partitions"][0]["tier"] or {}).get("local_start"))
    assert state("history", 1) == (1, 4, True)


def test_a_stopped_queue_is_stuck(new_shell):
    sh = new_shell(1, SETTINGS)
    admin = Admin(sh.binary, sh.cluster.brokers)
    admin("topic", "create", "jobs", "-p", "1")
    worker = ShareConsumer(sh.cluster, "jobs", "workers")

    def listed():
        return admin.run("group", "ls", "--stuck-after", "2s").stderr

    def ask(connection, api, epoch, ack=None, **fields):
        batches = [{"first_offset": 0, "last_offset": 0, "acknowledge_types": [ack]}] if ack else []
        worker.heartbeat()
        assert not errors(connection.request(api, 2, group_id=worker.name, member_id=worker.id, share_session_epoch=epoch, **fields, topics=[
            {"topic_id": worker.topic_id, "partitions": [{"partition_index": 0, "acknowledgement_batches": batches}]}]))
    sh.out("kvorum produce jobs", b"a\n")
    wait_until("a job that nobody takes", lambda: "jobs-0 has been stuck at offset 0" in listed())
    admin("config", "set", "group", "workers", "errors.deadletterqueue.topic.name=dlq.missing")
    with worker.leader().connect() as connection:
        ask(connection, "ShareFetch", 0, max_wait_ms=5000, min_bytes=1, max_records=1, batch_size=1)
        for epoch in 1, 2, 3:
            time.sleep(1)
            ask(connection, "ShareAcknowledge", epoch, RENEW, is_renew_ack=True)
            assert "stuck" not in listed()
        ask(connection, "ShareAcknowledge", 4, REJECT)
        wait_until("a job whose dead letter waits", lambda: "dead-letter topic" in listed())
    admin("topic", "create", "dlq.missing", "-c", "errors.deadletterqueue.group.enable=true")
    wait_until("the queue goes on", lambda: worker.start_offset() == 1)
    assert "stuck" not in listed()


def test_a_reset_is_previewed_while_the_group_runs(new_shell):
    sh = new_shell(1, SETTINGS)
    sh.out("kvorum produce orders", b"a\nb\n")
    member = Consumer(sh.cluster, "orders", "billing")
    member.commit(0)
    for flags in "", "--dry-run":
        code, out, err = sh.run(f"kvorum group reset billing --to-latest -o json {flags}")
        assert (code, 'warning: group "billing" is in use' in err) == (0, True), err
        assert [(p["from"], p["to"], p["status"]) for p in json.loads(out)["partitions"]] == [(0, 2, "planned")]
        sh.expect(f"kvorum group reset billing --to-latest --yes {flags}", code=1, err="NON_EMPTY_GROUP")
    assert sh.run("kafka-consumer-groups -b @ --reset-offsets --group billing --all-topics --to-latest --dry-run")[0] == 1
    assert member.committed() == 0


def test_a_group_sets_its_own_threshold(bench):
    cluster = bench.cluster(1, {"offsets.topic.num.partitions": 1})
    bench.start(cluster)
    admin = Admin(bench.binary, cluster.brokers)
    admin("topic", "create", "orders", "fresh", "-p", "1")
    produce(cluster, "orders", [int(time.time() * 1000) - HOUR_MS] * 3)
    own = {"service": None, "eager": "1ms", "nightly": "26h", "archive": "-1", "console-consumer-4711": None, "console-consumer-ours": None}
    for group, threshold in own.items():
        admin("group", "reset", group, "--topic", "orders", "--to-offset", "1", "--yes")
        if threshold:
            admin("config", "set", "group", group, f"kvorum.stuck.after.ms={threshold}")

    def stuck(*flags):
        return {group["group"] for group in admin.json("group", "ls", *flags)["groups"] if group["stuck_partitions"]}
    wait_until("its own threshold", stuck, accept={"eager"}.__eq__)
    assert stuck("--stuck-after", "1ms") == {"service", "eager", "console-consumer-ours"}

    # No record gets old, because retention deletes the records first.
    produce(cluster, "fresh", [int(time.time() * 1000)] * 3)
    admin("group", "reset", "overtaken", "--topic", "fresh", "--to-offset", "0", "--yes")
    time.sleep(2)
    produce(cluster, "fresh", [int(time.time() * 1000) + HOUR_MS])
    admin("topic", "trim", "fresh:0", "--before-offset", "3", "--yes")
    assert partitions(admin, "overtaken", "2s")[0]["stuck"]
