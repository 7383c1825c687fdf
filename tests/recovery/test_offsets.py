"""A wrong checkpoint, a moved log or missing segment files on one node delete nothing, and bring nothing back."""
import re
import shutil
from pathlib import Path

import log_dirs
import pytest
from admin_command import Admin
from conftest import SMALL
from load import wait_until
from segments import corrupt, segments
from test_repair import RECORDS, fill, leader, stray_logs, value

COMPACTED = ("-c", "cleanup.policy=compact", "-c", "delete.retention.ms=100", "-c", "segment.ms=200", "-c", "min.cleanable.dirty.ratio=0")
CLEANER = {"log.cleaner.backoff.ms": 100}


def numbers(first, end):
    return [str(n) for n in range(first, end)]


def create(cluster, replicas, *configs):
    admin = Admin(cluster.binary, cluster.brokers)
    admin("topic", "create", "orders", "-p", "1", "-r", str(replicas), *configs)
    return admin


def falsify(node, name, offset):
    path = Path(node.dir, name)
    text, count = re.subn(r"(?m)^orders 0 \d+$", f"orders 0 {offset}", path.read_text())
    assert count == 1
    path.write_text(text)
    return path


def warned_of(node, path):
    return f"event=file_ignored file={path} " in node.read_log()


def make_leader(admin, node):
    def leads():
        admin.run("leader", "move", "orders:0", "--to", str(node.id), code=None)
        return leader(admin) is node
    wait_until(f"node {node.id} leads", leads, pause=0.2)


def victim(admin, topic="orders"):
    """The values of that key; a tombstone is empty."""
    return [line.removeprefix("victim=") for line in admin.read(topic, form=r"%k=%v\n") if line.startswith("victim=")]


def compact_until(admin, what, condition):
    def done():
        admin("produce", "orders", "--key", "filler", "--value", "x")
        return condition()
    wait_until(what, done, 90, 0.25)


def test_a_wrong_log_start_offset_deletes_nothing(bench, new_cluster):
    cluster = new_cluster(3)
    admin = create(cluster, 3)
    admin("produce", "orders", lines=numbers(0, 1000))
    admin("topic", "trim", "orders", "--before-offset", "100", "--yes")
    node = leader(admin)
    assert cluster.stop()
    path = falsify(node, "log-start-offset-checkpoint", 900)
    bench.start(cluster)
    for each in (node, *cluster.brokers):
        make_leader(admin, each)
        assert admin.read("orders") == numbers(100, 1000)
    assert warned_of(node, path)


@pytest.mark.parametrize("layout", ["separate-mtls"])
def test_a_wrong_high_watermark_accuses_nobody(bench, new_cluster):
    cluster = new_cluster(3)
    admin = create(cluster, 3)
    admin("produce", "orders", lines=numbers(0, 101))
    node = leader(admin)
    others = [other for other in cluster.brokers if other is not node]
    cluster.stop_nodes(others, 30)
    Admin(cluster.binary, [node])("produce", "orders", "--acks", "1", lines=["uncommitted"] * 50)
    cluster.stop_nodes([node], 30)
    for other in others:
        other.start()
    wait_until("the wait for the last leader ends", lambda: any("event=last_leader_bypassed" in n.read_log() for n in cluster.controllers), pause=0.3)
    Admin(cluster.binary, others)("produce", "orders", lines=numbers(101, 111))
    path = falsify(node, "replication-offset-checkpoint", 901)
    node.start()
    wait_until("the node rejoins", lambda: bench.healthy(cluster), pause=0.3)
    make_leader(admin, node)
    assert admin.read("orders") == numbers(0, 111)
    admin("stray", "restore", "orders", "--as", "saved", "--yes")
    assert admin.read("saved") == ["uncommitted"] * 50
    assert warned_of(node, path)


def test_a_wrong_cleaner_offset_brings_no_key_back(bench, new_cluster):
    cluster = new_cluster(1, CLEANER)
    node = cluster.broker(1)
    admin = create(cluster, 1, *COMPACTED)
    admin("produce", "orders", "--key", "victim", "--value", "value")
    compact_until(admin, "the first compaction", lambda: "event=compacted tp=orders-0" in node.read_log())
    assert cluster.stop()
    log_dirs.configure(node, [node.dir], SMALL | {"log.cleaner.enable": "false"})
    bench.start(cluster)
    admin("produce", "orders", "--key", "victim", "--tombstone")
    after = int(admin.read("orders", form=r"%o\n")[-1]) + 1
    compact_until(admin, "the tombstone's segment is closed", lambda: int(segments(node, "orders")[-1].stem) > after)
    assert cluster.stop()
    path = falsify(node, "cleaner-offset-checkpoint", after)
    log_dirs.configure(node, [node.dir], SMALL | CLEANER)
    bench.start(cluster)
    compact_until(admin, "the tombstone is purged", lambda: victim(admin) in ([], ["value"]))
    assert victim(admin) == []
    assert warned_of(node, path)


@pytest.fixture
def two_disks(bench, tmp_path):
    """A running cluster of one broker with a bucket, and a function that moves orders-0 to its other directory."""
    cluster = bench.cluster(1)
    node = cluster.broker(1)
    paths = [node.dir, node.dir + "-second"]
    log_dirs.configure(node, paths, SMALL | CLEANER | {"kvorum.bucket.dir": tmp_path})
    bench.start(cluster)

    def move(without=None):
        assert cluster.stop()
        source, target = sorted((Path(path, "orders-0") for path in paths), key=lambda log: not log.exists())
        shutil.move(source, target)
        if without:
            (target / without).unlink(missing_ok=True)
        bench.start(cluster)
    return cluster, move


def test_a_moved_log_keeps_its_start(two_disks):
    cluster, move = two_disks
    admin = create(cluster, 1)
    admin("produce", "orders", lines=numbers(0, 100))
    for start in (60, 70):
        admin("topic", "trim", "orders", "--before-offset", str(start), "--yes")
        move()
        assert admin.read("orders") == numbers(start, 100)


@pytest.mark.parametrize("without", [None, "log-offsets"])
def test_the_backup_of_a_moved_log_has_no_deleted_key(two_disks, without):
    cluster, move = two_disks
    admin = create(cluster, 1, *COMPACTED)
    admin("produce", "orders", "-K", "=", lines=["victim=value", *(f"{n}={'x' * 100}" for n in range(200))])
    admin("backup", "create")
    admin("produce", "orders", "--key", "victim", "--tombstone")
    compact_until(admin, "the tombstone is purged", lambda: not victim(admin))
    move(without)
    admin("produce", "orders", "--key", "last", "--value", "x")
    admin("backup", "create")
    admin("backup", "restore", "--latest", "--topic", "orders", "--as", "restored", "--yes")
    assert victim(admin, "restored") == []
    assert set(admin.read("restored", form=r"%k\n")) == {*numbers(0, 200), "filler", "last"}


def delete_oldest_segments(node):
    """Returns the first offset that is left."""
    found = segments(node, "orders")
    for segment in found[:3]:
        for path in segment.parent.glob(segment.stem + ".*"):
            path.unlink()
    return int(found[3].stem)


@pytest.mark.parametrize("start", [0, 25])
def test_missing_oldest_segments_are_repaired(bench, new_cluster, start):
    cluster = new_cluster(3)
    admin = fill(cluster, 3)
    admin("topic", "trim", "orders", "--before-offset", str(start), "--yes")
    node = leader(admin)
    assert cluster.stop()
    delete_oldest_segments(node)
    bench.start(cluster)
    for each in (node, *cluster.brokers):
        make_leader(admin, each)
        assert admin.read("orders") == [value(offset) for offset in range(start, RECORDS)]
    assert not stray_logs(cluster)


def test_an_only_replica_reports_its_missing_oldest_segments(bench, new_cluster):
    cluster = new_cluster(1)
    admin = fill(cluster, 1)
    assert cluster.stop()
    left = delete_oldest_segments(cluster.broker(1))
    cluster.start()
    wait_until("health names the offsets", lambda: f"offsets 0 to {left - 1} " in " ".join(admin.run("health", code=None).stdout.split()),
               pause=0.3)
    wait_until("the node is unfenced", lambda: admin.json("log", "repair", "orders:0", "--dry-run", code=None).get("complete"), pause=0.1)
    admin("log", "repair", "orders:0", "--accept-loss", "--yes")
    assert admin.read("orders") == [value(offset) for offset in range(left, RECORDS)]
    wait_until("the cluster is healthy", lambda: bench.healthy(cluster))


@pytest.mark.parametrize(("layout", "start", "others"), [
    ("separate-mtls", 0, ["log-offsets"]),
    ("combined-plaintext", 25, ["log-offsets", "../log-start-offset-checkpoint"]),
    ("combined-plaintext", 25, ["log-offsets", "../log-start-offset-checkpoint", "leader-epoch-checkpoint"])])
def test_segments_that_are_removed_with_their_record_are_repaired(bench, new_cluster, start, others):
    cluster = new_cluster(3)
    admin = fill(cluster, 3)
    admin("topic", "trim", "orders", "--before-offset", str(start), "--yes")
    node = leader(admin)
    assert cluster.stop()
    delete_oldest_segments(node)
    for name in others:
        Path(node.dir, "orders-0", name).unlink()
    bench.start(cluster)
    for each in (node, *cluster.brokers):
        make_leader(admin, each)
        # A replica that has lost both copies of its start offset shows trimmed records until it has followed a leader.
        assert admin.read("orders")[start - RECORDS:] == [value(offset) for offset in range(start, RECORDS)]
    assert "event=segments_missing" in node.read_log()


def test_an_interrupted_move_between_disks_loses_nothing(bench):
    cluster = bench.cluster(3)
    for node in cluster.brokers:
        log_dirs.configure(node, [node.dir, node.dir + "-second"], SMALL)
    bench.start(cluster)
    admin = fill(cluster, 3)
    node = leader(admin)
    assert cluster.stop()
    source, target = sorted((Path(node.dir + suffix, "orders-0") for suffix in ("", "-second")), key=lambda log: not log.exists())
    shutil.copytree(source, target)
    for path in [*sorted(source.glob("*.log"))[:2], source / "log-offsets"]:
        path.unlink()
    bench.start(cluster)
    for each in (node, *cluster.brokers):
        make_leader(admin, each)
        assert admin.read("orders") == [value(offset) for offset in range(RECORDS)]


def test_an_only_replica_without_log_offsets_serves_the_rest_until_its_segments_return(bench, new_cluster, tmp_path):
    cluster = new_cluster(1)
    admin, node = fill(cluster, 1), cluster.broker(1)
    folder = Path(node.dir, "orders-0")
    assert cluster.stop()
    oldest = [shutil.copy(path, tmp_path) for path in segments(node, "orders")[:3]]
    left = delete_oldest_segments(node)
    (folder / "log-offsets").unlink()
    bench.start(cluster)
    assert admin.read("orders") == [value(offset) for offset in range(left, RECORDS)]
    assert f"orders-0 lacks the offsets 0 to {left - 1}," in " ".join(admin("status").split())
    assert cluster.stop()
    for path in oldest:
        shutil.copy(path, folder)
    bench.start(cluster)
    assert admin.read("orders") == [value(offset) for offset in range(RECORDS)]


@pytest.mark.parametrize("layout", ["combined-plaintext"])
def test_a_replica_that_lacks_records_is_no_full_copy(bench):
    cluster, _ = bench.cluster_on_volumes([1], 160, {"kvorum.reserve.bytes": 1 << 20, "kvorum.slow.disk.wait.ms": 0})
    node = cluster.broker(1)
    bench.start(cluster)
    admin = create(cluster, 3)
    admin("produce", "orders", lines=[value(0)] * 13000)  # node 1 has no room to rewrite this segment
    wait_until("all replicas are in sync", lambda: bench.healthy(cluster), pause=0.2)
    cluster.stop_nodes([node], 30)
    corrupt(node, "orders", 1000)
    Path(node.dir, "orders-0", "suspect").write_text("0\n")  # the start reads the whole log
    node.start()
    wait_until("the repair fails", lambda: "reason=not_written" in node.read_log())
    wait_until("can-stop names the partition", lambda: admin.run("node", "can-stop", "2", code=None).stdout, pause=0.2,
               accept=lambda text: "not repaired yet: orders-0" in text)
    admin("node", "can-stop", "1", "--wait")
