"""When records reach the bucket, leave the disks and leave the bucket, also with old and future timestamps."""
import struct
import time

import pytest
import wire
from data import delete_records, fill, values
from load import wait_until
from mirrors import admin_of
from tiers import partitions

HOUR_MS = 3600 * 1000


def create(cluster, topic, *configs):
    admin_of(cluster)("topic", "create", topic, "-p", "1", *(word for config in configs for word in ("-c", config)))


def produce(cluster, topic, value, ahead_ms=0, key=None, leader=None):
    batch = bytearray(wire.batch([value], key=key))
    struct.pack_into(">qq", batch, 27, *[int(time.time() * 1000) + ahead_ms] * 2)
    struct.pack_into(">I", batch, 17, wire.crc32c(batch[21:]))
    with wire.Connection((leader or cluster.brokers[0]).port) as connection:
        wait_until("the record is accepted", lambda: connection.produce(topic, 0, bytes(batch))[0] == 0)


def holds(bucket, text):
    """A sweep may delete an object meanwhile, which then counts as present."""
    try:
        return any(text in path.read_bytes() for path in bucket.rglob("*.object"))
    except FileNotFoundError:
        return True


@pytest.mark.parametrize(("configs", "age_hours", "step_hours"), [
    (["local.retention.ms=3600000"], 2, 0), (["retention.ms=-1"], 8 * 24, 0), (["retention.ms=-1", "segment.ms=3600000"], 100, 2),
    (["retention.ms=3600000"], 2, 0)], ids=["local-retention", "segment-age", "rising", "expired"])
def test_a_backfill_makes_no_tiny_objects(new_cluster, bucket, configs, age_hours, step_hours):
    cluster = new_cluster(bucket, settings={"log.retention.check.interval.ms": 500})
    create(cluster, "events", "remote.storage.enable=true", *configs)
    for i in range(30):
        produce(cluster, "events", b"old", (i * step_hours - age_hours) * HOUR_MS)
        time.sleep(0.05)  # the producer's pace
    assert not list(bucket.glob("*/tier"))
    admin_of(cluster)("config", "set", "topic", "events", "retention.ms=-1", "segment.ms=500")
    produce(cluster, "events", b"old", -age_hours * HOUR_MS)
    wait_until("the quiet segment is uploaded", lambda: partitions(cluster, "events")[0]["tier"]["remote_end"] == 31)


@pytest.mark.parametrize("configs", [[], ["remote.copy.lag.ms=200"]], ids=["at-once", "with-copy-lag"])
def test_a_future_timestamp_keeps_no_segment_on_the_disk(new_cluster, bucket, configs):
    cluster = new_cluster(bucket)
    create(cluster, "events", "remote.storage.enable=true", "local.retention.ms=500", *configs)
    produce(cluster, "events", b"early", 50 * 60 * 1000)
    admin_of(cluster)("produce", "events", lines=["x" * 10000] * 250)
    wait_until("the disk is empty", lambda: partitions(cluster, "events")[0]["tier"], pause=0.2, timeout=30,
               accept=lambda tier: tier["local_start"] == 251)
    assert len(values(cluster, "events")) == 251


@pytest.mark.parametrize("origin", ["trash", "backup"])
def test_restored_records_outlast_their_retention(new_cluster, bucket, origin):
    """The records have the default retention of seven days. Those of `witness` show when retention has passed that age."""
    cluster = new_cluster(bucket, 3)
    admin = admin_of(cluster)

    def write_old(topic, left_ms):
        admin("topic", "create", topic, "-p", "1", "-r", "3")
        produce(cluster, topic, b"old", left_ms - 168 * HOUR_MS, leader=cluster.broker(partitions(cluster, topic)[0]["leader"]))

    def wait_empty(topic):
        wait_until(f"retention empties {topic}", lambda: partitions(cluster, topic)[0]["log_start"] == 1, pause=0.2)

    write_old("orders", 6000)
    write_old("witness", 6000)
    admin("backup", "create")
    admin("topic", "rm", "orders", "--yes")
    wait_empty("witness")
    restore = ("topic", "restore", "orders") if origin == "trash" else ("backup", "restore", "--latest", "--topic", "orders")
    plan = admin.json(*restore, "--dry-run")["plan"]
    text = admin(*restore, "--yes")
    write_old("later", 1000)
    wait_empty("later")
    assert values(cluster, "orders") == ["old"]
    resumes_ms = (plan if origin == "trash" else plan["topics"][0])["retention_resumes_ms"]
    assert abs(resumes_ms - time.time() * 1000 - 24 * HOUR_MS) < HOUR_MS / 10
    assert "pauses for 24 h" in text and "until 20" in text, text
    admin("config", "set", "topic", "orders", "retention.ms=6d", "--yes")
    wait_empty("orders")


def replace_backup(cluster, topic):
    """Makes backup 2, removes backup 1, and checks a restore. Returns backup 2."""
    admin = admin_of(cluster)
    backup = admin.json("backup", "create")["backup"]
    admin("backup", "rm", "1", "--yes")
    admin("backup", "restore", "2", "--topic", topic, "--as", "again", "--yes")
    assert values(cluster, "again") == values(cluster, topic)
    return backup


def test_a_compacted_value_leaves_with_the_last_backup_from_before(new_cluster, bucket):
    cluster = new_cluster(bucket)
    admin = admin_of(cluster)
    create(cluster, "users", "cleanup.policy=compact", "segment.ms=60000", "min.cleanable.dirty.ratio=0", "min.compaction.lag.ms=86400000")
    produce(cluster, "users", b"a-secret", -2 * HOUR_MS, b"alice")
    produce(cluster, "users", b"x" * 10000, -2 * HOUR_MS, b"bob")
    produce(cluster, "users", b"erased", -2 * HOUR_MS, b"alice")
    fill(cluster, "users", [0])
    admin("backup", "create")
    assert holds(bucket, b"a-secret")
    admin("config", "set", "topic", "users", "min.compaction.lag.ms=0")
    wait_until("the value is compacted", lambda: "a-secret" not in values(cluster, "users"), pause=0.2)
    replace_backup(cluster, "users")
    assert not holds(bucket, b"a-secret")
    admin("topic", "rm", "again", "--yes")
    assert admin.json("backup", "create")["backup"]["uploaded_bytes"] == 0


def test_a_deleted_record_leaves_with_the_last_backup_from_before(new_cluster, bucket):
    cluster = new_cluster(bucket)
    create(cluster, "orders")
    produce(cluster, "orders", b"a-secret")
    admin_of(cluster)("produce", "orders", lines=["x" * 10000] * 250)
    admin_of(cluster)("backup", "create")
    assert holds(bucket, b"a-secret")
    delete_records(cluster, "orders", 1)
    assert replace_backup(cluster, "orders")["uploaded_bytes"] <= 1 << 20
    assert not holds(bucket, b"a-secret")
