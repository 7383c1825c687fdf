"""`log dump --verify` on copies of data directories."""
import itertools
import json
import os
import shutil
import subprocess
from pathlib import Path

import pytest
import wire
from admin_command import Admin
from applications import Transactions
from load import wait_until
from page import Procedure
from segments import batches, corrupt, flip_bit, segments

BATCHES, RECORDS = 40, 5  # the records of one batch


def fill(cluster):
    """orders-0 gets several segments."""
    admin = Admin(cluster.binary, cluster.brokers)
    admin("topic", "create", "orders", "-p", "1", "-c", "segment.bytes=1048576")
    admin("produce", "orders", lines=["first"])
    leader = cluster.broker(admin.json("topic", "describe", "orders")["topics"][0]["partitions"][0]["leader"])
    batch = wire.batch([bytes(20000)] * RECORDS)
    with leader.connect() as client:
        assert [client.produce("orders", 0, batch, timeout_ms=60000)[0] for _ in range(BATCHES)] == [0] * BATCHES
    return admin


def verify(cluster, *paths, code):
    done = subprocess.run([cluster.binary, "log", "dump", "--verify", "-o", "json", *paths], capture_output=True, text=True,
                          timeout=120, check=False)
    assert done.returncode == code, done.stdout + done.stderr
    return [json.loads(line) for line in done.stdout.splitlines()]


def ranges(lines):
    return [(Path(x["path"]).name, x.get("first_offset"), x.get("last_offset")) for x in lines if x["type"] == "problem"]


def range_of(batch):
    return batch.path.name, batch.first, batch.last


class Copy:
    def __init__(self, node, path):
        self.dir = shutil.copytree(node.dir, path, ignore=shutil.ignore_patterns("kvorum.reserve"))


@pytest.mark.parametrize("layout", ["separate-mtls"])
def test_the_procedure_checks_every_node(new_cluster):
    cluster = new_cluster()
    admin = fill(cluster)
    admin("topic", "create", "audit", "-p", "70")
    producer = Transactions(cluster, "audit", "billing")
    producer.write("aborted")
    producer.end(commit=False)
    admin("consume", "orders", "-G", "billing", "-n", "1")
    assert cluster.stop(60)
    backup = Path(cluster.dir, "backup")
    copies = {node.id: Copy(node, backup / f"node{node.id}") for node in cluster.nodes}
    steps = Procedure(cluster, "Checking a backup")
    assert "problems=0" in steps.run("--verify").out
    assert len(verify(cluster, *backup.glob("*/*/*.log"), code=0)) > 200
    verify(cluster, *backup.glob("node1/orders-0/*"), code=0)
    verify(cluster, *backup.glob("node1/*"), code=0)

    bad = corrupt(copies[2], "orders", 100)
    metadata = corrupt(copies[101], "__cluster_metadata", 3)
    out = steps.run("--verify", code=1).out
    for batch in bad, metadata:
        assert (f"path={batch.path.relative_to(cluster.dir)} position={batch.position} size={batch.size} "
                f"first_offset={batch.first} last_offset={batch.last} ") in out
    assert "problems=2" in out


def test_each_kind_of_loss_is_named_with_its_offsets(new_cluster, tmp_path):
    cluster = new_cluster(1, {"metadata.log.max.record.bytes.between.snapshots": 4096})
    admin, node = fill(cluster), cluster.broker(1)
    values = itertools.count(1 << 30)

    def change_metadata():
        admin("config", "set", "topic", "orders", f"retention.ms={next(values)}")
        return any(Path(node.dir, "__cluster_metadata-0").glob("*.checkpoint"))
    wait_until("the metadata log needs its snapshot", change_metadata, pause=0)
    assert cluster.stop(60)
    first, second, *_, last = segments(node, "orders")

    def check(name, damage):
        copy = Copy(node, tmp_path / name)
        expected = damage(copy)
        assert ranges(verify(cluster, copy.dir, code=1)) == expected, name
        shutil.rmtree(copy.dir)

    def in_copy(copy, segment):
        return Path(copy.dir, "orders-0", segment.name)

    def drop_last_batch(segment):
        def damage(copy):
            batch = list(batches(in_copy(copy, segment)))[-1]
            os.truncate(batch.path, batch.position)
            for index in ".index", ".timeindex":
                batch.path.with_suffix(index).unlink(missing_ok=True)
            return [range_of(batch)]
        return damage

    def drop_segment(copy):
        lost = list(batches(second))
        for path in Path(copy.dir, "orders-0").glob(f"{second.stem}.*"):
            path.unlink()
        return [(first.name, lost[0].first, lost[-1].last)]

    def drop_partition(copy):
        shutil.rmtree(Path(copy.dir, "orders-0"))
        return [("orders-0", None, None)]

    def drop_snapshot(copy):
        for path in Path(copy.dir, "__cluster_metadata-0").glob("*.checkpoint"):
            path.unlink()
        return [("__cluster_metadata-0", None, None)]

    # The base offset, length, leader epoch, magic byte and CRC. No index entry points to the first batch of a segment.
    for at in 2, 7, 8, 11, 13, 16, 18:
        check(f"header{at}", lambda copy, at=at: [range_of(corrupt(copy, "orders", int(second.stem), at=at))])
    check("three", lambda copy: [range_of(corrupt(copy, "orders", offset)) for offset in (10, 30, BATCHES * RECORDS)])
    check("closed", drop_last_batch(first))
    check("newest", drop_last_batch(last))
    check("segment", drop_segment)
    check("partition", drop_partition)
    check("snapshot", drop_snapshot)
    verify(cluster, tmp_path, code=3)


def test_records_that_only_the_journal_holds_are_checked(new_cluster, tmp_path):
    cluster = new_cluster(1)
    admin, node = Admin(cluster.binary, cluster.brokers), cluster.broker(1)
    admin("topic", "create", "orders", "-p", "1")

    def write_and_find():
        admin("produce", "orders", lines=["only in the journal"])
        return Path(node.dir, "kvorum.journal").exists() and b"only in the journal" in Path(node.dir, "kvorum.journal.0").read_bytes()
    wait_until("an append is in the journal", write_and_find)
    node.kill()
    copy = Copy(node, tmp_path / "copy")
    intact = verify(cluster, copy.dir, code=0)[-1]

    batch = list(batches(segments(copy, "orders")[0]))[-1]
    os.truncate(batch.path, batch.position)  # what a power loss can leave
    assert verify(cluster, copy.dir, code=0)[-1] == intact
    journal = Path(copy.dir, "kvorum.journal.0")
    flip_bit(journal, journal.read_bytes().rindex(b"only in the journal"))
    assert f"position {batch.position} of orders-0/{batch.path.name}" in verify(cluster, copy.dir, code=1)[0]["what"]


def test_a_roll_that_only_the_journal_holds_is_checked_and_finished(new_cluster):
    cluster = new_cluster(1)
    admin, node = Admin(cluster.binary, cluster.brokers), cluster.broker(1)
    admin("topic", "create", "orders", "-p", "1", "--config", f"segment.bytes={1 << 20}")
    admin("produce", "orders", lines=["first"])
    wait_until("a journal", Path(node.dir, "kvorum.journal").exists)
    admin("produce", "orders", lines=["x" * 900_000])
    admin("produce", "orders", lines=["y" * 100_000])
    admin("produce", "orders", lines=["z" * 100_000])
    old, new = segments(node, "orders")
    wait_until("the roll has ended", new.with_suffix(".snapshot").exists)
    node.kill()
    intact = old.read_bytes(), new.read_bytes()

    new.with_suffix(".snapshot").unlink()  # what a power loss can leave
    os.truncate(old, list(batches(old))[-1].position)
    old.with_suffix(".index").write_bytes(b"torn")
    os.truncate(new, 0)
    verify(cluster, node.dir, code=0)
    new.unlink()
    verify(cluster, node.dir, code=0)
    node.start()
    wait_until("recovery finishes the roll", new.with_suffix(".snapshot").exists)
    assert (old.read_bytes(), new.read_bytes()) == intact
