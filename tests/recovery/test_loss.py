"""Corrupt records of which no replica has a good copy: only they are lost, and only when the operator says so."""
import subprocess
from pathlib import Path

import pytest
from admin_command import Admin
from applications import Consumer, Transactions
from load import wait_until
from page import Procedure
from segments import batches, corrupt, segments
from test_status import http_get, with_metrics

SECTION = "Corrupt records without a good copy"


def value(offset):
    return f"{offset:06}".ljust(1000, ".")


def run_kcat(node, *words, lines=()):
    flags = [word for name, setting in node.cluster.credentials.librdkafka("app").items() for word in ("-X", f"{name}={setting}")]
    return subprocess.run(["kcat", "-b", f"{node.host}:{node.port}", *flags, "-t", "orders", "-p", "0", *words],
                          input="".join(line + "\n" for line in lines), capture_output=True, text=True, timeout=120, check=False)


def fill(cluster, replicas, records):
    """The topic `orders`, in batches of 15 KB."""
    admin = Admin(cluster.binary, cluster.brokers)
    admin("topic", "create", "orders", "-p", "1", "-r", str(replicas), "-c", "segment.bytes=4194304")
    run_kcat(cluster.broker(1), "-P", "-X", "enable.idempotence=true", "-X", "batch.num.messages=15", "-X", "linger.ms=200",
             lines=map(value, range(records))).check_returncode()
    return admin


def wait_for_recovery_point(node, offset):
    path = Path(node.dir, "recovery-point-offset-checkpoint")
    wait_until("the recovery point is saved", lambda: path.exists() and f"orders 0 {offset}\n" in path.read_text())


def restart(cluster, admin):
    cluster.start()
    wait_until("the partition has a leader", lambda: admin.run("consume", "orders", "-O", "end", "-e", code=None).returncode == 0)


def kcat(node, start="beginning"):
    """librdkafka's result, with (offset, value) of each record as its stdout."""
    done = run_kcat(node, "-C", "-o", str(start), "-e", "-X", "fetch.wait.max.ms=20", "-f", r"%o %s\n")
    done.stdout = [(int(offset), text) for offset, text in (line.split(" ") for line in done.stdout.splitlines())]
    return done


def records_at(offsets):
    return [(offset, value(offset)) for offset in offsets]


@pytest.mark.parametrize("offset", [490, 5500], ids=["closed-segment", "active-segment"])
@pytest.mark.smoke
def test_one_flipped_bit_in_the_only_copy_costs_one_batch(bench, offset):
    cluster = with_metrics(bench, bench.cluster(1), {"offsets.topic.replication.factor": 1})
    node = cluster.broker(1)
    admin = fill(cluster, 1, 6000)
    assert cluster.stop()
    bad = corrupt(node, "orders", offset)
    original = bad.path.read_bytes()
    restart(cluster, admin)
    steps = Procedure(cluster, SECTION, {"495": bad.last + 1})

    for end, stop in ((6000, None), (6001, cluster.stop), (6002, node.kill)):
        if stop:
            wait_for_recovery_point(node, end)
            stop()
            restart(cluster, admin)
        read = kcat(node)
        assert read.returncode != 0
        assert "Broker: Invalid message" in read.stderr
        assert read.stdout == records_at(range(bad.first))
        admin("produce", "orders", lines=[value(end)])
        assert kcat(node, bad.last + 1).stdout == records_at(range(bad.last + 1, end + 1))
        health = " ".join(steps.run("kvorum health", code=10).text.split())
        assert f"offsets {bad.first} to {bad.last} in {bad.path}" in health
        assert "kvorum log repair orders:0 --accept-loss" in health

    for done in (admin.run("consume", "orders", "-e", code=1), admin.run("consume", "orders", "-G", "readers", code=1),
                 subprocess.run(["kafka-console-consumer", "--bootstrap-server", cluster.bootstrap(), "--topic", "orders", "--from-beginning"],
                                executable=cluster.binary, capture_output=True, text=True, timeout=120, check=False)):
        assert done.returncode == 1
        assert done.stdout.splitlines() == [value(o) for o in range(bad.first)]
        assert f"orders-0: the batch at offset {bad.first} " in done.stderr
        assert "kvorum log repair orders:0" in done.stderr
    assert [p["committed"] for p in admin.json("group", "describe", "readers")["groups"][0]["partitions"]] == [bad.first]
    page = http_get(node, f"/api/v1/records?topic=orders&partition=0&offset={bad.first}")
    assert f"the batch at offset {bad.first} is corrupt" in page
    assert "kvorum log repair orders:0" in page
    assert "even with --dry-run" in " ".join(admin("log", "repair", "--help").split())

    assert steps.run("kvorum consume").out.splitlines()[0] == value(bad.last + 1)
    plan = steps.run("--dry-run").out
    assert f"{bad.first}-{bad.last} no good copy {bad.path}" in " ".join(plan.split())
    assert "add --accept-loss" in admin("log", "repair", "orders:0", code=1)
    steps.run("--accept-loss", code=1, typed="no\n")
    assert steps.run("--dry-run").out == plan
    assert f"Gave up offsets {bad.first} to {bad.last}." in steps.run("--accept-loss").out
    assert "-stray" in steps.run("kvorum stray ls").out
    (kept,) = Path(node.dir).glob(f"*-stray/{bad.path.name}")
    assert kept.read_bytes() == original

    for stop in (None, node.kill):
        if stop:
            stop()
            restart(cluster, admin)
        assert kcat(node).stdout == records_at(o for o in range(6003) if o not in bad.offsets)
    assert admin.read("orders") == [value(o) for o in range(6003) if o not in bad.offsets]
    assert admin.json("log", "repair", "orders:0", "--accept-loss")["intact"]
    admin("health")


@pytest.mark.parametrize("layout", ["separate-mtls"])
def test_only_offsets_that_no_replica_has_are_given_up(new_cluster):
    cluster = new_cluster(3)
    admin = fill(cluster, 3, 300)
    assert cluster.stop_nodes([cluster.broker(3)], 30)  # as the last leader, it would be waited for
    assert cluster.stop_nodes(cluster.brokers, 30)
    # Only the batch with offset 100 is corrupt everywhere. Its neighbours survive on one replica each.
    lost, *_ = [corrupt(node, "orders", 100) for node in cluster.brokers]
    for node, offsets in zip(cluster.brokers, ((85, 115), (85, 250), (115, 250))):
        for offset in offsets:
            corrupt(node, "orders", offset)
    running = cluster.brokers[:2]
    for node in running:
        node.start()
    some = Admin(cluster.binary, running)
    wait_until("two replicas respond", lambda: sum(replica["found"] is not None for replica in some.json(
        "log", "repair", "orders:0", "--dry-run", code=None).get("replicas", [])) == 2, pause=0.3)
    assert "Start its broker" in some("log", "repair", "orders:0", "--accept-loss", "--yes", code=1)
    assert not list(Path(cluster.dir).glob("*/*-stray"))

    cluster.broker(3).start()
    wait_until("all replicas respond", lambda: admin.json("log", "repair", "orders:0", "--dry-run", code=None).get("complete"), pause=0.3)
    denied = Procedure(cluster, SECTION, user="app").run("--accept-loss", code=5)
    assert "not authorized" in denied.err
    admin("log", "repair", "orders:1", code=3)
    admin("log", "repair", "orders", code=2)
    admin("log", "repair", "orders:0", "--from", "9", code=3)
    admin("log", "repair", "orders:0", "--accept-loss", code=2)

    result = admin.json("log", "repair", "orders:0", "--accept-loss", "--yes")
    assert result["without_copy"] == [{"first_offset": lost.first, "last_offset": lost.last}]
    assert len(result["accepted"]) == 1
    assert result["intact"]
    assert kcat(cluster.broker(1)).stdout == records_at(o for o in range(300) if o not in lost.offsets)
    assert cluster.stop()
    assert len({b"".join(path.read_bytes() for path in segments(node, "orders")) for node in cluster.brokers}) == 1


def test_batches_behind_a_lost_one_are_repaired_from_each_replica_that_has_them(new_cluster):
    cluster = new_cluster(3)
    admin = fill(cluster, 3, 300)
    assert cluster.stop()
    # Of five batches in a row, node 2 has only the second and node 3 only the last two. No replica has the first and the third.
    row = list(batches(segments(cluster.broker(1), "orders")[0]))[5:10]
    for node, indexes in zip(cluster.brokers, ((0, 1, 2, 3, 4), (0, 2, 3, 4), (0, 1, 2))):
        for index in indexes:
            corrupt(node, "orders", row[index].first)
    lost = [{"first_offset": batch.first, "last_offset": batch.last} for batch in (row[0], row[2])]

    def remaining():
        plan = wait_until("all replicas respond", lambda: (plan := admin.json("log", "repair", "orders:0", "--dry-run", code=None)).get(
            "complete") and plan, pause=0.3)
        return [[{key: span[key] for key in lost[0]} for span in replica["remaining"]] for replica in plan["replicas"]]

    restart(cluster, admin)
    assert remaining() == [lost] * 3
    assert kcat(cluster.broker(1), row[1].first).stdout == records_at(row[1].offsets)
    assert kcat(cluster.broker(1), row[3].first).stdout == records_at(range(row[3].first, 300))
    for node in cluster.brokers:
        node.kill()
    restart(cluster, admin)
    assert remaining() == [lost] * 3

    result = admin.json("log", "repair", "orders:0", "--accept-loss", "--yes")
    assert result["without_copy"] == lost
    assert result["intact"]
    assert kcat(cluster.broker(1)).stdout == records_at(o for o in range(300) if o not in (*row[0].offsets, *row[2].offsets))
    assert cluster.stop()
    assert len({b"".join(path.read_bytes() for path in segments(node, "orders")) for node in cluster.brokers}) == 1


def test_a_replica_with_only_a_corrupt_header_restores_the_batch_for_all(new_cluster):
    cluster = new_cluster(3)
    admin = fill(cluster, 3, 300)
    assert cluster.stop()
    # Each replica is the only one that can restore one of the batches, so it does not matter which one leads.
    offsets = (50, 150, 250)
    for node, restorable in zip(cluster.brokers, offsets):
        for offset in offsets:
            if offset != restorable:
                corrupt(node, "orders", offset)
        corrupt(node, "orders", restorable, at=16)  # the magic byte, which no CRC covers
    cluster.start()
    wait_until("all replicas respond", lambda: admin.json("log", "repair", "orders:0", "--dry-run", code=None).get("complete"), pause=0.3)

    result = admin.json("log", "repair", "orders:0", "--accept-loss", "--yes")
    assert [(loss["node_id"], loss["restored"]) for loss in result["accepted"]] == [(1, True), (2, True), (3, True)]
    assert result["intact"]
    assert kcat(cluster.broker(1)).stdout == records_at(range(300))


def test_a_lost_transaction_marker_is_rebuilt_or_decided(new_cluster):
    cluster = new_cluster(1, {"transaction.state.log.replication.factor": 1, "transaction.state.log.min.isr": 1})
    node = cluster.broker(1)
    admin = Admin(cluster.binary, cluster.brokers)
    admin("topic", "create", "orders", "-p", "1", "-r", "1")
    producer = Transactions(cluster, "orders", "writer")
    for name, commit in (("aborted", False), ("first", True), ("undone", False), ("second", True)):
        producer.write(name)
        producer.end(commit)
    admin.wait_committed("orders", ["first", "second"])

    # After a crash the broker replays the log across the corrupt marker, so it cannot know the outcome.
    wait_for_recovery_point(node, 8)
    assert cluster.stop()
    Path(node.dir, ".kafka_cleanshutdown").unlink()
    corrupt(node, "orders", 1)
    restart(cluster, admin)
    (txn,) = admin.json("log", "repair", "orders:0", "--dry-run")["planned"][0]["transactions"]
    assert (txn["first_offset"], txn["outcome"]) == (0, "unknown")
    assert "--txn" in admin("log", "repair", "orders:0", "--accept-loss", "--yes", code=1)
    Procedure(cluster, SECTION, {"PRODUCER": txn["producer_id"]}).run("--txn")
    admin.wait_committed("orders", ["first", "second"])

    assert cluster.stop()
    corrupt(node, "orders", 3)
    restart(cluster, admin)
    (loss,) = admin.json("log", "repair", "orders:0", "--accept-loss", "--yes")["accepted"]
    assert [t["outcome"] for t in loss["transactions"]] == ["commit"]
    admin.wait_committed("orders", ["first", "second"])


@pytest.mark.long
def test_from_uses_a_copy_that_was_compacted_differently(new_cluster):
    cluster = new_cluster(3, {"log.cleaner.backoff.ms": 200})
    admin = Admin(cluster.binary, cluster.brokers)
    admin("topic", "create", "orders", "-p", "1", "-r", "3", "-c", "cleanup.policy=compact", "-c", "delete.retention.ms=100",
          "-c", "segment.ms=200", "-c", "min.cleanable.dirty.ratio=0.01")
    for line in ("a:1", "b:2", "c:3", "deleted:4", "deleted:"):
        run_kcat(cluster.broker(1), "-P", "-K:", "-Z", lines=[line]).check_returncode()

    def purged():
        run_kcat(cluster.broker(1), "-P", "-K:", lines=["filler:5"]).check_returncode()
        paths = [Path(node.dir, "kvorum.purged-offset-checkpoint") for node in cluster.brokers]
        return all(path.exists() and "orders 0 5\n" in path.read_text() for path in paths)
    wait_until("every replica has purged the tombstone", purged, 120, 0.3)
    assert cluster.stop()
    for node, offset in zip(cluster.brokers, range(3)):
        corrupt(node, "orders", offset)
    restart(cluster, admin)
    wait_until("the command advises --from", lambda: "--from NODE" in admin.run("log", "repair", "orders:0", code=None).stderr, pause=0.3)
    assert not admin.json("log", "repair", "orders:0", "--accept-loss", "--yes", code=1)["accepted"]
    admin("log", "repair", "orders:0", "--from", "1", code=2)
    result = admin.json("log", "repair", "orders:0", "--from", "1", "--yes", code=None)
    assert [replica["remaining"] for replica in result["replicas"] if replica["node_id"] != 1] == [[], []]
    wait_until("all replicas are intact", lambda: admin.json("log", "repair", "orders:0", "--from", "2", "--yes", code=None).get("intact"),
               pause=0.3)
    assert admin.read("orders")[:3] == ["1", "2", "3"]


@pytest.mark.long
def test_a_group_coordinator_loads_after_an_accepted_loss(new_cluster):
    cluster = new_cluster(1, {"offsets.topic.num.partitions": 1, "offsets.topic.replication.factor": 1})
    node = cluster.broker(1)
    admin = fill(cluster, 1, 30)
    consumer = Consumer(cluster, "orders", "readers")
    for offset in (10, 20):
        consumer.commit(offset)
    assert cluster.stop()
    first_commit = list(batches(segments(node, "__consumer_offsets")[-1]))[-2]
    corrupt(node, "__consumer_offsets", first_commit.first)
    restart(cluster, admin)
    wait_until("health names the range", lambda: "__consumer_offsets:0 --accept-loss" in admin.run("health", code=None).stdout, pause=0.3)
    admin("log", "repair", "__consumer_offsets:0", "--accept-loss", "--yes")
    assert consumer.committed() == 20
