"""Each kind of halt that a Kvorum source can cause, and its remedy."""
import re
import shlex
import shutil

import pytest
from applications import Transactions
from data import delete_records, ends, fill, records, values
from load import wait_until
from manual import steps
from mirrors import admin_of

COMPACTED = ("-c", "cleanup.policy=compact", "-c", "segment.ms=100", "-c", "min.cleanable.dirty.ratio=0.01", "-c", "delete.retention.ms=1")


@pytest.fixture
def page(source, target):
    return steps("When a partition halts", target, source)


def begin(mirror, source, *configs):
    admin_of(source)("topic", "create", "orders", "-p", "1", *configs)
    fill(source, "orders", range(10))
    mirror.create()
    mirror.wait_copied({"orders": 10})


def halt(mirror, reason):
    """Waits for it, checks that the operator is told, and returns the commands of its remedy by their verbs."""
    status = mirror.wait("a halt", lambda s: s["state"] == "halted")
    found = status["topics"][0]["partitions"][0]["halt"]
    assert found["reason"] == reason, found
    assert f"(orders-0: {reason}). For the remedy, see: kvorum mirror status old" in mirror.admin.run("health").stderr
    assert "has halted" in mirror("promote", "--yes", code=1)
    text = mirror("status")
    assert found["message"] in text
    commands = [shlex.split(line) for line in re.findall(r"^  To .*?: kvorum (.*)", text, re.MULTILINE)]
    deletes = [command[1] in ("recopy", "rm") for command in commands]
    assert deletes == sorted(deletes), "the remedies that keep the copy come first"
    return {command[1]: command for command in commands}


def expect_copy(mirror, source):
    mirror.wait_copied(ends(source, "orders"))
    assert records(mirror.target, "orders") == records(source, "orders")
    assert mirror.status()["halted_partitions"] == 0


@pytest.mark.smoke
def test_records_that_the_source_deleted_too_early(mirror, source, target, page):
    begin(mirror, source)
    mirror("pause")
    assert "mirror old is paused" in mirror.admin.run("health").stderr
    fill(source, "orders", range(10, 30))
    delete_records(source, "orders", 20)
    page.run("resume")
    assert set(halt(mirror, "records_deleted")) == {"recopy", "failover", "resume"}
    mirror("recopy", "orders", code=2)
    mirror("recopy", "missing", "--yes", code=3)
    assert len(records(target, "orders")) == 10
    assert "moves to the trash" in page.run("recopy").out
    expect_copy(mirror, source)
    assert records(target, "orders")[0]["offset"] == 20
    assert "orders" in mirror.admin("trash", "ls")


def test_tombstones_that_may_be_lost(mirror, source):
    begin(mirror, source, *COMPACTED)
    mirror("pause")
    fill(source, "orders", [10, 10])
    wait_until("offset 10 is compacted away",
               lambda: fill(source, "orders", [10]) or all(r["offset"] != 10 for r in records(source, "orders")))
    mirror("resume")
    remedy = halt(mirror, "tombstones_lost")
    admin_of(source)("config", "set", "topic", "orders", "delete.retention.ms=86400000")
    mirror.admin(*remedy["recopy"], "--yes")
    mirror.wait_copied(ends(source, "orders"))
    mirror("verify")


@pytest.mark.parametrize(("written", "reasons"), [(0, {"truncated", "diverged"}), (30, {"diverged"})])
def test_a_source_that_lost_records(mirror, source, target, page, bench, written, reasons):
    begin(mirror, source)
    [broker] = source.brokers
    source.stop()
    shutil.copytree(broker.dir, f"{broker.dir}.backup")
    bench.start(source)
    fill(source, "orders", range(10, 20))
    mirror.wait_copied({"orders": 20})
    mirror("pause")
    source.stop()
    shutil.rmtree(broker.dir)
    shutil.move(f"{broker.dir}.backup", broker.dir)
    for _ in range(2):  # so that its leader epoch passes that of the lost records
        source.stop()
        bench.start(source)
    fill(source, "orders", range(100, 100 + written))
    assert "orders-0 differs at offset 10" in mirror("verify", "--dry-run", code=1)
    mirror("resume")
    reason = mirror.wait("a halt", lambda s: s["state"] == "halted")["topics"][0]["partitions"][0]["halt"]["reason"]
    assert reason in reasons
    assert halt(mirror, reason)["failover"] == ["mirror", "failover", "old", "--topics", "orders"]
    page.run("failover")
    fill(target, "orders", [20])
    assert values(target, "orders") == [f"value-{i}" for i in range(21)]


def test_a_topic_that_was_created_again(mirror, source):
    begin(mirror, source)
    mirror("pause")
    admin_of(source)("topic", "rm", "orders", "--yes")
    admin_of(source)("topic", "create", "orders", "-p", "1")
    fill(source, "orders", range(100, 130))
    mirror("resume")
    mirror.admin(*halt(mirror, "recreated")["recopy"], "--yes")
    expect_copy(mirror, source)


def test_a_topic_that_was_deleted_by_mistake(mirror, source, target):
    begin(mirror, source)
    Transactions(source, "orders", "shop").write("unfinished")
    mirror.wait_copied({"orders": 11})
    admin_of(source)("topic", "rm", "orders", "--yes")
    remedy = halt(mirror, "deleted")  # health has passed, although the copy's transaction is old and has no coordinator here
    assert set(remedy) == {"resume", "rm", "failover"}
    assert "may be its only copy" in mirror("recopy", "orders", "--dry-run")
    assert len(records(target, "orders")) == 11
    admin_of(source)("topic", "restore", "orders", "--yes")
    fill(source, "orders", range(10, 20))
    mirror.admin(*remedy["resume"])
    expect_copy(mirror, source)


def test_another_cluster_at_the_address(mirror, source, bench):
    begin(mirror, source)
    [broker] = source.brokers
    source.stop()
    shutil.move(broker.dir, f"{broker.dir}.first")
    bench.start(source)
    fill(source, "orders", range(100, 130))
    remedy = halt(mirror, "cluster_changed")
    source.stop()
    shutil.rmtree(broker.dir)
    shutil.move(f"{broker.dir}.first", broker.dir)
    bench.start(source)
    fill(source, "orders", range(10, 20))
    mirror.admin(*remedy["resume"])
    expect_copy(mirror, source)
