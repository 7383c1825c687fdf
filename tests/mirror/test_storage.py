"""Copies that are tiered, and copies with corrupt records."""
import tempfile
from contextlib import suppress

import pytest
import segments
import wire
from compare import configs
from data import delete_records, fill, records
from load import wait_until
from mirrors import Mirror, admin_of

TIERED = ("-c", "remote.storage.enable=true", "-c", "retention.ms=-1", "-c", "local.retention.bytes=0")


def tiering(folder):
    return {"remote.log.storage.system.enable": "true", "kvorum.bucket.dir": tempfile.mkdtemp(dir=folder),
            "remote.log.manager.task.interval.ms": 100}


@pytest.fixture
def new_tiered(new_cluster, tmp_path):
    """Each cluster has its own bucket."""
    return lambda nodes=1, layout="combined-plaintext": new_cluster(nodes, tiering(tmp_path), layout)


def partition(cluster):
    topics = admin_of(cluster).json("topic", "describe", "orders", code=None).get("topics")
    return topics[0]["partitions"][0] if topics else {}


def wait_remote(cluster, end):
    wait_until(f"{end} records are only in the bucket", lambda: partition(cluster), pause=0.2,
               accept=lambda p: bool(p.get("tier")) and p["tier"]["local_start"] >= end)


def start_mirror(source, target, *configs):
    admin_of(source)("topic", "create", "orders", "--partitions", "1", *configs)
    for first in (0, 100, 200):
        fill(source, "orders", range(first, first + 100))
    mirror = Mirror(target, source.bootstrap())
    mirror.create()
    mirror.wait_copied({"orders": 300})
    return mirror


def test_a_copy_is_tiered_like_its_source(new_tiered):
    source, target = new_tiered(), new_tiered(3, "separate-mtls")
    mirror = start_mirror(source, target, *TIERED)
    assert partition(target)["tier"]
    wait_remote(source, 300)
    wait_remote(target, 300)
    leader = target.broker(partition(target)["leader"])
    leader.kill()  # the next leader has no record on its disk
    leader.start()
    fill(source, "orders", range(300, 400))
    wait_remote(target, 400)
    mirror("verify")
    delete_records(source, "orders", 150)
    wait_until("the copy follows the log start", lambda: partition(target).get("log_start") == 150, pause=0.2)
    mirror("promote", "--yes")
    fill(target, "orders", range(400, 410))
    wait_remote(target, 410)
    found = records(target, "orders")
    assert len(found) == 260 and found[:250] == records(source, "orders")


@pytest.mark.parametrize(("nodes", "layout"), [(1, "combined-plaintext"), pytest.param(3, "separate-mtls", marks=pytest.mark.long)])
def test_the_history_is_larger_than_the_disk(bench, new_cluster, new_tiered, tmp_path, nodes, layout):
    """Only the last broker has a small disk. Of three, it follows the others in some partitions."""
    # A follower still stores two fetches of 4 MiB for each partition whose leader has paused.
    # They must fit into the 11 % that copies leave free.
    disk_mb, batches = (64, 300) if nodes == 1 else (256, 1200)

    def settings(node):
        if node.id == nodes:
            node.dir = bench.volume("standby", disk_mb).path
        return bucket
    bucket = tiering(tmp_path) | {"kvorum.reserve.bytes": 1 << 20}
    source, target = new_tiered(), new_cluster(nodes, settings, layout)
    admin_of(source)("topic", "create", "orders", "-c", "remote.storage.enable=true", "-c", "local.retention.ms=3600000")
    batch = wire.batch([b"x" * 500_000])
    with source.broker(1).connect() as client:
        for i in range(batches):
            wait_until("a batch is written", lambda i=i: client.produce("orders", i % nodes, batch)[0] == 0)
    mirror = Mirror(target, source.bootstrap())
    mirror.create("--force")  # the source's local part does not fit either
    mirror.wait_copied({"orders": batches})
    mirror("verify")
    assert "event=copies_wait" in target.broker(nodes).read_log()
    assert "event=disk_full" not in target.broker(nodes).read_log()


def test_a_lost_object_is_copied_again(new_tiered, tmp_path):
    target = new_tiered()
    [bucket] = tmp_path.glob("tmp*")
    source = new_tiered()
    mirror = start_mirror(source, target, *TIERED)
    wait_remote(target, 300)
    min(bucket.rglob("*.object")).unlink()

    def advice():
        with target.broker(1).connect() as client:
            client.fetch("orders", 0, 0)
        return "kvorum mirror recopy old orders" in admin_of(target)("health", code=None)
    wait_until("health advises recopy", advice, pause=0.2)
    mirror("recopy", "orders", "--yes")
    wait_remote(target, 300)
    assert records(target, "orders") == records(source, "orders")
    admin_of(target)("trash", "rm", "orders", "--yes")
    admin_of(target)("health", "--wait")


def test_only_the_copy_is_tiered_until_the_source_compacts(source, new_tiered):
    target = new_tiered()
    mirror = start_mirror(source, target)
    admin_of(target)("config", "set", "topic", "orders", "remote.storage.enable=true", "local.retention.bytes=0")
    wait_remote(target, 300)
    mirror("verify")
    admin_of(source)("config", "set", "topic", "orders", "cleanup.policy=compact")
    mirror.wait("it advises recopy", lambda status: "kvorum mirror recopy old orders" in str(status))
    assert configs(target, "orders")["retention.ms"] == "-1"
    mirror("recopy", "orders", "--yes")
    mirror.wait_copied({"orders": 300})
    assert not partition(target)["tier"]
    assert configs(target, "orders") == configs(source, "orders")


def test_corrupt_records_are_fetched_from_the_source(source, new_cluster):
    target = new_cluster(3, {"default.replication.factor": 3})
    mirror = start_mirror(source, target)
    target.stop()
    source.stop()
    for node in target.nodes:
        segments.corrupt(node, "orders", 150)
    target.start()

    def advice():
        for node in target.nodes:
            with suppress(OSError), node.connect() as client:
                client.fetch("orders", 0, 150)
        return admin_of(target)("health", code=None)
    text = wait_until("health has the cause", advice, pause=0.2, accept=lambda text: "No other replica has" in text)
    assert "kvorum mirror recopy old orders" in text and "--accept-loss" not in text
    source.start()
    wait_until("it is repaired", advice, pause=0.2, accept=lambda text: text.startswith("healthy"))
    fill(source, "orders", range(300, 310))
    mirror.wait_copied({"orders": 310})
    assert records(target, "orders") == records(source, "orders")
    mirror("verify")
