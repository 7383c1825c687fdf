"""Tiered topics: history that exceeds the disks, and its way out of the bucket."""
import os
import random
import shutil
from pathlib import Path

import pytest
import s3
from applications import ShareConsumer, retry
from confluent_kafka import (
    OFFSET_BEGINNING,
    Consumer,
    KafkaError,
    KafkaException,
    Producer,
    TopicPartition,
)
from data import delete_records, describe, fill, records, values
from load import wait_until
from mirrors import admin_of
from segments import corrupt
from tiers import TIERED, TieringSteps, partitions, wait_remote

DISK_MB = 24
VALUE_BYTES, ROUND_VALUES = 1 << 16, 64  # 4 MiB in a round
NOISE = random.Random(1).randbytes(2 * VALUE_BYTES)
PATIENCE = 120  # seconds


def value(number):
    return b"%d:" % number + NOISE[number % VALUE_BYTES:][:VALUE_BYTES]


def stored(bucket):
    """Unlike glob, this allows folders to vanish meanwhile."""
    return [name for folder, _, names in os.walk(bucket) if "/tier/" in folder for name in names]


def restart_leader(cluster, partition):
    leader = cluster.broker(wait_until("a leader", lambda: max(0, partitions(cluster, "events")[partition]["leader"])))
    leader.kill()
    leader.start()


class History:
    """librdkafka writes both partitions of `events` in turn. Each round is one transaction of several segments."""

    def __init__(self, cluster):
        self.cluster, self.rounds = cluster, 0
        self.settings = cluster.credentials.librdkafka() | {"bootstrap.servers": cluster.bootstrap(), "reconnect.backoff.max.ms": 200,
                                                            "retry.backoff.max.ms": 200, "log_level": 0}
        self.producer = Producer(self.settings | {"transactional.id": "writer", "transaction.timeout.ms": 600000})
        self.producer.init_transactions(PATIENCE)
        self.expected = ([], [])  # of each partition: the numbers of the committed values

    def committed_bytes(self):
        return VALUE_BYTES * sum(map(len, self.expected))

    def end(self, commits):
        try:
            (self.producer.commit_transaction if commits else self.producer.abort_transaction)(PATIENCE)
        except KafkaException as e:
            if not e.args[0].retriable():
                raise
            return False
        return True

    def write(self, fault=lambda: None):
        """One round, during which the fault strikes. Every eleventh is aborted."""
        partition, commits = self.rounds % 2, self.rounds % 11 != 5
        numbers = range(self.rounds * ROUND_VALUES, (self.rounds + 1) * ROUND_VALUES)
        self.producer.begin_transaction()
        for number in numbers:
            self.producer.produce("events", value(number), partition=partition)
            if number == numbers[ROUND_VALUES // 3]:
                assert self.producer.flush(PATIENCE) == 0
            if number == numbers[2 * ROUND_VALUES // 3]:
                fault()
        assert self.producer.flush(PATIENCE) == 0
        retry("the end of the transaction", lambda: self.end(commits))
        self.expected[partition].extend(numbers if commits else ())
        self.rounds += 1

    def wait_for_room(self):
        """Deleted segments count, because they still take their space."""
        def used_bytes():
            return max(shutil.disk_usage(broker.dir).used for broker in self.cluster.brokers)
        wait_until("the disks have room", used_bytes, accept=lambda used: used < 9 << 20, pause=0.02)

    def read(self, fault):
        """Reads everything back. The fault strikes after the first record."""
        counts, ended = [0, 0], set()
        consumer = Consumer(self.settings | {"group.id": "reader", "isolation.level": "read_committed", "auto.offset.reset": "error",
                                             "enable.partition.eof": True, "enable.auto.commit": False, "check.crcs": True,
                                             "fetch.queue.backoff.ms": 10})
        try:
            consumer.assign([TopicPartition("events", partition, OFFSET_BEGINNING) for partition in (0, 1)])
            while len(ended) < 2:
                message = consumer.poll(PATIENCE)
                assert message is not None, f"nothing follows {counts} records"
                partition = message.partition()
                if message.error():
                    assert message.error().code() == KafkaError._PARTITION_EOF, message.error()
                    ended |= {partition} if counts[partition] == len(self.expected[partition]) else set()
                    continue
                if counts == [0, 0]:
                    fault()
                wanted = self.expected[partition][counts[partition]]
                is_right = message.value() == value(wanted)
                assert is_right, f"{message.value()[:10]} is in the place of {wanted}"
                counts[partition] += 1
        finally:
            consumer.close()


def test_a_topic_ten_times_a_disk_while_leaders_and_the_server_are_killed(new_cluster, server):
    cluster = new_cluster(server, 3, "separate-mtls", disk_mb=DISK_MB)
    admin = admin_of(cluster)
    admin("topic", "create", "events", "-p", "2", *TIERED, "-c", "segment.bytes=2200000")
    history = History(cluster)

    def write_until(rounds):
        while history.rounds < rounds:
            history.wait_for_room()
            history.write()

    for rounds in 12, 19:
        write_until(rounds)
        history.write(lambda: restart_leader(cluster, history.rounds % 2))
    write_until(31)
    history.wait_for_room()
    admin.run("health", "--wait", timeout="60s")
    server.kill()
    history.write()
    late = wait_until("the upload is late", lambda: partitions(cluster, "events")[1]["tier"], accept=lambda tier: tier and tier["error"])
    assert late["upload_lag_bytes"] > 0 and late["local_start"] <= late["remote_end"]
    wait_until("status shows the outage", lambda: admin("status"), pause=0.2,
               accept=lambda out: all(word in out for word in ("HEALTHY", "FAILING", "cannot use the bucket", "upload lag")))
    restart_leader(cluster, 1)
    server.start()
    while history.committed_bytes() < 10 * (DISK_MB << 20):
        write_until(history.rounds + 1)

    def outage():
        server.kill()
        restart_leader(cluster, 0)
        server.start()
    history.read(outage)
    remote_bytes = wait_until("ten disks are uploaded", lambda: describe(cluster, "events")["remote_bytes"],
                              accept=lambda size: size >= 10 * (DISK_MB << 20))
    assert sum(server.objects().values()) > remote_bytes
    assert [p["log_start"] for p in partitions(cluster, "events")] == [0, 0]


@pytest.mark.smoke
def test_turning_tiering_on_and_off(new_cluster, bucket):
    cluster = new_cluster(bucket)
    admin = admin_of(cluster)
    admin("topic", "create", "orders", "-p", "1")
    fill(cluster, "orders", range(10))
    assert describe(cluster, "orders")["remote_bytes"] is None and "REMOTE" not in admin("topic", "describe", "orders")
    TieringSteps(cluster, "Tiering a topic", {"10000000000": 0, "3600000": 1}).run_rest()
    fill(cluster, "events", range(100))
    written = records(cluster, "events")
    tiers = [p["tier"] for topic in ("events", "orders") for p in wait_remote(cluster, topic)]
    assert [tier["upload_lag_bytes"] for tier in tiers] == [0, 0, 0] and tiers[2]["remote_end"] == 10
    assert records(cluster, "events") == written
    assert values(cluster, "orders", "--from-timestamp", "1") == [f"value-{i}" for i in range(10)]

    status, topic = (result.out for result in TieringSteps(cluster, "Sizes and upload lag").run_rest())
    assert all(text in status for text in (": OK · tiered partitions: 3", "upload lag: none", "last backup: none")), status
    assert all(word in topic for word in ("  remote ", "LOCAL-START", "REMOTE-END", "REMOTE-SIZE", "UPLOAD-LAG")), topic
    assert admin.json("status")["bucket"]["remote_bytes"] == sum(tier["remote_bytes"] for tier in tiers)

    off = TieringSteps(cluster, "Turning it off")
    off.run("copy.disable")
    fill(cluster, "events", range(100, 110))
    assert len(records(cluster, "events")) == 110
    off.run("delete.on.disable")
    wait_until("the history is gone", lambda: sorted(values(cluster, "events")) == [f"value-{i}" for i in range(100, 110)])
    delete_records(cluster, "orders", 10)
    wait_until("the objects are deleted", lambda: stored(bucket), accept=lambda left: not left)


def test_local_retention_without_tiering_gets_a_warning(new_cluster, bucket):
    admin = admin_of(new_cluster(bucket))
    warned = admin.run("topic", "create", "plain", "-c", "local.retention.ms=1000").stderr
    assert 'local.retention.ms has no effect, because topic "plain" is not tiered' in warned
    assert "or use retention.bytes" in admin.run("topic", "alter", "plain", "-c", "local.retention.bytes=1000").stderr
    assert "is not tiered" in admin.run("config", "set", "topic", "plain", "local.retention.ms=2000").stderr
    for words in (["config", "set", "topic", "plain", "local.retention.ms=-2"],
                  ["config", "unset", "topic", "plain", "local.retention.bytes"],
                  ["config", "set", "topic", "plain", "remote.storage.enable=TRUE", "local.retention.ms=1000"],
                  ["topic", "create", "events", *TIERED],
                  ["topic", "alter", "events", "-c", "local.retention.ms=1000"]):
        assert admin.run(*words).stderr == ""


def test_a_deleted_topic_keeps_its_objects_in_the_trash(new_cluster, bucket):
    cluster = new_cluster(bucket)
    admin = admin_of(cluster)
    admin("topic", "create", "events", "-p", "1", *TIERED)
    fill(cluster, "events", range(10))
    wait_remote(cluster, "events")
    admin("topic", "rm", "events", "--yes")
    admin("topic", "restore", "events", "--yes")
    assert values(cluster, "events") == [f"value-{i}" for i in range(10)]
    assert stored(bucket)
    admin("topic", "rm", "events", "--purge", "--yes")
    wait_until("the objects are deleted", lambda: stored(bucket), accept=lambda left: not left)


def test_a_share_group_reads_from_an_s3_server_with_https(new_cluster, tmp_path, monkeypatch):
    with s3.Server("minio", tmp_path, https=True) as server:
        cluster = new_cluster(server, settings={"share.coordinator.state.topic.num.partitions": 1})
        admin = admin_of(cluster)
        wait_until("status names the remedy", lambda: admin("status"), accept=lambda out: "AWS_CA_BUNDLE" in out, pause=0.2)
        monkeypatch.setenv("AWS_CA_BUNDLE", str(server.authority))
        assert cluster.stop()
        cluster.start()
        admin("health", "--wait")
        admin("topic", "create", "events", "-p", "1", *TIERED)
        workers = ShareConsumer(cluster, "events", "workers")
        fill(cluster, "events", range(100))
        wait_remote(cluster, "events")
        workers.expect_next(range(100))


def test_a_broker_with_another_bucket_uploads_nothing(new_cluster, bucket, tmp_path):
    cluster = new_cluster(bucket, 3)
    admin = admin_of(cluster)
    admin("topic", "create", "events", "-p", "3", *TIERED)
    fill(cluster, "events", range(30))
    wait_remote(cluster, "events")
    broker, other = cluster.broker(3), tmp_path / "other"
    right = Path(broker.config).read_text()

    def restart(config):
        assert cluster.stop_nodes([broker], 30)
        Path(broker.config).write_text(config)
        broker.start()
    other.mkdir()
    restart(right.replace(str(bucket), str(other)))
    wait_until("status names the broker", lambda: " ".join(admin.run("status", code=None).stdout.split()), pause=0.2,
               accept=lambda out: f"{other} is not the cluster's" in out)
    admin("topic", "create", "orders", "-p", "3", *TIERED)
    fill(cluster, "orders", range(30))
    wait_until("its upload fails", lambda: [p["tier"]["error"] for p in partitions(cluster, "orders") if p["leader"] == 3 and p["tier"]],
               accept=lambda errors: errors and all(errors))
    assert not list(other.iterdir())
    restart(right)
    wait_remote(cluster, "orders")
    assert len(records(cluster, "events")) == len(records(cluster, "orders")) == 30


@pytest.mark.parametrize("noticed", [True, False], ids=["with-log-offsets", "without"])
def test_deleted_segment_files_leave_a_gap_and_the_history(new_cluster, bucket, noticed):
    cluster = new_cluster(bucket)
    admin = admin_of(cluster)
    admin("topic", "create", "events", "-p", "1", *TIERED)
    fill(cluster, "events", range(10))
    wait_remote(cluster, "events")
    away = bucket.rename(bucket.with_name("away"))
    log = Path(cluster.brokers[0].dir) / "events-0"
    fill(cluster, "events", range(10, 20))
    second = wait_until("the segment is closed", lambda: sorted(log.glob("*.log")), accept=lambda found: len(found) == 2)[1]
    fill(cluster, "events", range(20, 30))
    assert cluster.stop()
    for path in log.glob("0*"):
        if path.name < second.stem:
            path.unlink()
    if not noticed:
        (log / "log-offsets").unlink()
    away.rename(bucket)
    cluster.start()
    if noticed:
        wait_until("health reports the loss", lambda: "--accept-loss" in admin.run("health", code=None).stdout, pause=0.2)
        wait_until("the node is unfenced", lambda: admin.json("log", "repair", "events:0", "--dry-run", code=None).get("complete"), pause=0.1)
        admin("log", "repair", "events:0", "--accept-loss", "--yes")
    admin("health", "--wait")
    expected = [f"value-{i}" for i in (*range(10), *range(int(second.stem), 30))]
    assert values(cluster, "events") == expected
    wait_remote(cluster, "events")
    assert values(cluster, "events") == expected
    assert ("event=segments_missing" if noticed else "event=records_missing") in cluster.brokers[0].read_log()


def test_consumers_get_corrupt_local_records_from_the_bucket(new_cluster, bucket):
    cluster = new_cluster(bucket)
    admin = admin_of(cluster)
    admin("topic", "create", "events", "-p", "1", "-c", "remote.storage.enable=true", "-c", "segment.ms=1000")
    for first in range(0, 60, 10):
        fill(cluster, "events", range(first, first + 10))
    wait_until("the upload", lambda: (partitions(cluster, "events")[0]["tier"] or {}).get("remote_end") == 60)
    assert cluster.stop()
    # Each range is another chance for a fetch to arrive before local retention has removed it.
    damaged = [corrupt(cluster.brokers[0], "events", offset) for offset in (0, 20, 40)]
    cluster.start()
    admin("health", "--wait", code=None)
    for batch in damaged:
        assert admin("consume", "events", "-O", str(batch.first), "-n", "1") == f"value-{batch.first}\n"
    assert values(cluster, "events") == [f"value-{i}" for i in range(60)]
    assert partitions(cluster, "events")[0]["tier"]["local_start"] > damaged[-1].last
