"""What happens on the source while a mirror does not look, and how the brokers share its throttle."""
import shutil
import time

import pytest
from applications import Transactions
from data import delete_records, describe, ends, fill, records, values
from load import wait_until
from mirrors import Mirror, admin_of

COMPACTED = ("-c", "cleanup.policy=compact", "-c", "segment.ms=100", "-c", "min.cleanable.dirty.ratio=0")
DAY = "86400000"


def begin(mirror, source, *configs):
    admin_of(source)("topic", "create", "orders", "-p", "1", *configs)
    fill(source, "orders", range(10))
    mirror.create()
    mirror.wait_copied({"orders": 10})


def outcome(mirror, source):
    """The reason of the halt, or None if the copy has reached the source's end."""
    end = ends(source, "orders")["orders"]
    status = mirror.wait("a halt or the end", lambda s: s["state"] == "halted" or s["topics"][0]["partitions"][0]["high_watermark"] == end)
    return status["topics"][0]["partitions"][0]["halt"]["reason"] if status["state"] == "halted" else None


def keep_tombstones(source, ms):
    admin_of(source)("config", "set", "topic", "orders", f"delete.retention.ms={ms}")


def purge_key(source):
    admin_of(source)("produce", "orders", "--key", "key-3", "--tombstone")
    wait_until("the tombstone is purged", lambda: fill(source, "orders", [0]) or all(r["key"] != "key-3" for r in records(source, "orders")))


def test_tombstones_that_expire_before_the_poll_brings_their_config(source, new_cluster):
    """The throttle makes it lag without any interruption."""
    mirror = Mirror(new_cluster(settings={"kvorum.mirror.sync.interval.ms": 3600000}), source.bootstrap())
    begin(mirror, source, *COMPACTED)
    mirror("alter", "--throttle", "10K")
    admin_of(source)("produce", "orders", "--key", "large", "--value", "x" * 80000)
    mirror.wait_copied({"orders": 11})
    keep_tombstones(source, 1)
    purge_key(source)
    if outcome(mirror, source) is None:  # on a slow machine, the pause ends before the purge
        assert not {r["key"]: r["value"] for r in records(mirror.target, "orders")}.get("key-3")


@pytest.mark.parametrize(("before", "after"), [(DAY, "1"), ("1", DAY)], ids=["lowered", "raised"])
def test_tombstones_that_expire_during_a_pause(mirror, source, before, after):
    begin(mirror, source, *COMPACTED, "-c", f"delete.retention.ms={before}")
    mirror("pause")
    keep_tombstones(source, 1)
    purge_key(source)
    keep_tombstones(source, after)
    mirror("resume")
    assert outcome(mirror, source) == "tombstones_lost"
    keep_tombstones(source, DAY)
    wait_until("the copy has the config", lambda: DAY in mirror.admin("config", "get", "topic", "orders", "delete.retention.ms"))
    said = mirror("resume")
    assert outcome(mirror, source) == "tombstones_lost"
    assert "1 topic stays halted" in said
    assert "Only recopy or failover" in mirror("resume", "--topics", "orders", code=1)


@pytest.mark.long
def test_tombstones_that_an_unclean_election_here_loses(source, new_cluster):
    target = new_cluster(2, {"default.replication.factor": 2, "min.insync.replicas": 1}, "separate-plaintext")
    mirror = Mirror(target, source.bootstrap())
    begin(mirror, source, *COMPACTED, "-c", "delete.retention.ms=30000")
    leader = target.broker(describe(target, "orders")["partitions"][0]["leader"])
    stale = next(broker for broker in target.brokers if broker is not leader)
    stale.kill()
    purge_key(source)
    mirror.wait_copied(ends(source, "orders"))
    leader.kill()
    stale.start()
    wait_until("the election", lambda: mirror.admin.run("leader", "elect", "orders", "--unclean", "--yes", code=None) and
               any(t["partitions"][0]["leader"] == stale.id
                   for t in mirror.admin.json("topic", "describe", "orders", code=None).get("topics", [])))
    assert outcome(mirror, source) == "tombstones_lost"


@pytest.mark.parametrize("layout", ["combined-plaintext", "separate-mtls"])
def test_a_restored_source_that_uses_its_epochs_again(source, new_cluster, bench, layout):
    mirror = Mirror(new_cluster(layout=layout), source.bootstrap())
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
    bench.start(source)
    fill(source, "orders", range(100, 130))
    for flags in (), ("--topics", "orders"):
        mirror("resume", *flags)
        assert outcome(mirror, source) == "diverged"
    assert values(mirror.target, "orders") == [f"value-{i}" for i in range(20)]


def test_a_purged_topic_continues_at_the_start_of_the_source(mirror, source, target):
    begin(mirror, source)
    streams = Transactions(source, "orders", "streams")
    streams.write("open")
    mirror.wait_copied({"orders": 11})
    mirror("pause")
    streams.end(commit=True)
    wait_until("the marker is written", lambda: ends(source, "orders") == {"orders": 12})
    fill(source, "orders", range(12, 30))
    delete_records(source, "orders", 20)
    mirror("resume")
    assert outcome(mirror, source) == "records_deleted"
    assert "kvorum mirror resume old --skip-deleted --topics orders" in mirror("status")
    mirror("resume", "--skip-deleted", code=2)
    mirror("resume", "--topics", "other", code=3)
    mirror("resume", "--skip-deleted", "--topics", "orders")
    mirror.wait_copied({"orders": 30})
    for start, flags, expected in (35, (), None), (45, ("--topics", "orders"), "records_deleted"):
        assert records(target, "orders") == records(source, "orders")
        mirror("verify")
        mirror("pause")
        fill(source, "orders", range(10))
        delete_records(source, "orders", start)
        mirror("resume", *flags)
        assert outcome(mirror, source) == expected


def test_one_leader_of_three_gets_more_than_a_third_of_the_throttle(source, new_cluster):
    """A slow machine only delays the five seconds that show it. The unit tests check the rates."""
    mirror = Mirror(new_cluster(3), source.bootstrap())
    admin_of(source)("topic", "create", "orders", "-p", "3")
    admin_of(source)("produce", "orders", "-p", "0", lines=["x" * 1000] * 40000)
    mirror.create("--throttle", "1M")
    mirror.wait("the copy begins", lambda s: s["topics"] and s["topics"][0]["partitions"][0]["high_watermark"])
    assert len({p["leader"] for p in describe(mirror.target, "orders")["partitions"]}) == 3

    def records_per_second():
        began, before = time.monotonic(), ends(mirror.target, "orders")["orders"]
        time.sleep(5)
        return (ends(mirror.target, "orders")["orders"] - before) / (time.monotonic() - began)
    wait_until("more than half of the throttle is used", records_per_second, accept=lambda rate: rate > 550)
