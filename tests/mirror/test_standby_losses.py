"""A reversal keeps what only the old primary has, or refuses."""
import os

import pytest
from applications import Transactions
from data import (
    commit,
    committed,
    delete_records,
    describe,
    ends,
    fill,
    records,
    values,
)
from load import wait_until
from mirrors import admin_of
from pairs import COMMITTED, mirror_of, reverse, wait_equal


def copy_of(source, target, *topics, flags=()):
    admin_of(source)("topic", "create", *topics, "-p", "1")
    for topic in topics:
        fill(source, topic, range(10))
    mirror = mirror_of(source, target)
    mirror.create(*flags)
    mirror.wait_copied(ends(source, *topics))
    return mirror


def test_history_from_before_the_start_is_not_left_to_expire(source, target):
    primary, mirror = admin_of(source), copy_of(source, target, "orders", flags=("--start", "latest"))
    mirror("failover", "--yes")
    primary("topic", "alter", "orders", "-p", "2", "--yes")
    assert "its 10 records from before the mirror's start" in mirror("reverse", "--yes", "--force", code=1)
    primary("topic", "rm", "orders", "--yes")
    primary("topic", "restore", "orders", "--as", "orders-history", "--yes")
    assert reverse(mirror, source) == {"orders": ("create", 0)}
    assert len(values(source, "orders-history")) == 10


def test_topics_and_groups_that_changed_during_the_outage(source, target):
    primary, mirror = admin_of(source), copy_of(source, target, "orders", "recreated", "deleted")
    producer = Transactions(source, "orders", "shop")
    producer.write("paid")
    mirror.wait_copied({"orders": 11})
    mirror("failover", "--yes")
    producer.end(True)
    fill(source, "orders", range(5))
    mirror.admin("topic", "rm", "recreated", "deleted", "--yes")
    mirror.admin("topic", "create", "recreated", "-p", "1")
    delete_records(target, "orders", 2)
    commit(target, "billing", "orders", 5)
    for group, topic, offset in ("billing", "orders", 15), ("billing", "deleted", 5), ("late", "orders", 7), ("ahead", "orders", 15):
        commit(source, group, topic, offset)

    assert "its own topic recreated" in mirror("reverse", "--yes", code=1)
    primary("topic", "rm", "recreated", "--yes")
    assert "group billing has read diverged records of orders" in mirror("reverse", "--yes", code=1)
    primary("topic", "rm", "deleted", "--yes")
    (row,) = mirror.admin.json("mirror", "reverse", "standby", "--dry-run")["topics"]
    assert row["kept_records"] == 8 and "may have committed" in row["reason"]
    reverse(mirror, source)
    wait_equal(mirror_of(target, source), target, "orders", "recreated")
    wait_until("the group is copied back", lambda: committed(source, "billing") == [5])
    assert (committed(source, "late"), committed(source, "ahead")) == ([7], [])


def test_a_disabled_trash_is_found_before_anything_changes(new_cluster, target):
    source = new_cluster(1, {"kvorum.trash.retention.ms": 0})
    mirror = copy_of(source, target, "orders")
    mirror("failover", "--yes")
    admin_of(source)("topic", "alter", "orders", "-p", "2", "--yes")
    assert "has no trash" in mirror("reverse", "--yes", code=1)
    assert not mirror_of(target, source).status()


def test_diverged_records_survive_a_shortage_of_space(bench, target):
    source, volumes = bench.cluster_on_volumes([1], 96, {"kvorum.reserve.bytes": 4 << 20}, nodes=1)
    bench.start(source)
    primary, mirror = admin_of(source), copy_of(source, target, "orders", "grown")

    def leave_free(megabytes):
        stat = os.statvfs(volumes[1].path)
        with open(volumes[1].ballast, "ab") as ballast:
            os.posix_fallocate(ballast.fileno(), ballast.tell(), stat.f_bavail * stat.f_frsize - (megabytes << 20))
    mirror("failover", "--yes")
    fill(source, "orders", [100])
    primary("topic", "alter", "grown", "-p", "2", "--yes")
    mirror.admin("produce", "grown", lines=["x" * 100000] * 100)
    leave_free(15)
    wait_until("the plan is refused", lambda: "lacks the space" in mirror("reverse", "--dry-run", code=None))
    for admin in primary, mirror.admin:
        admin("topic", "rm", "grown", "--yes")
    leave_free(5)
    assert reverse(mirror, source) == {"orders": ("truncate", 1)}
    wait_until("the tail is a stray log", lambda: "orders-diverged" in primary("stray", "ls"))
    primary("stray", "restore", "orders-diverged", "--as", "saved", "--yes")
    assert values(source, "saved") == ["value-100"]


def test_the_command_waits_for_the_groups_that_it_deleted(source, target):
    mirror = copy_of(source, target, "orders")
    commit(source, "billing", "orders", 4)
    mirror("failover", "--yes")
    commit(target, "billing", "orders", 9)
    producer = Transactions(target, "orders", "shop")
    producer.write("holds the offsets back")

    def is_held():
        return "open transaction" in mirror.admin.run("mirror", "reverse", "standby", "--yes", timeout="3s", code=6).stderr
    for run in "first", "repeated":
        wait_until(f"the {run} command waits", is_held)
    producer.end(True)
    reverse(mirror, source)
    assert committed(source, "billing") == [9]
    assert "Write to the new primary" in admin_of(source)("produce", "orders", lines=["forgotten"], code=1)


def test_a_transaction_whose_commit_marker_was_not_copied_is_saved(source, target):
    primary, mirror = admin_of(source), copy_of(source, target, "orders")
    early, paid, cancelled = (Transactions(source, "orders", name) for name in ("early", "paid", "cancelled"))
    for producer in early, paid, cancelled:
        producer.write(producer.name)
    early.end(True)
    mirror.wait_copied({"orders": 14})
    mirror("failover", "--yes")
    paid.end(True)
    cancelled.end(False)
    wait_until("the markers are written", lambda: ends(source, "orders") == {"orders": 16})
    commit(source, "audit", "orders", 14)
    plan = reverse(mirror, source)
    primary("topic", "restore", "orders-diverged", "--yes")
    assert values(source, "orders-diverged", *COMMITTED) == ["paid"]
    assert plan == {"orders": ("truncate", 5)}
    wait_equal(mirror_of(target, source), target, "orders")
    assert values(source, "orders", *COMMITTED)[10:] == ["early"]
    assert committed(source, "audit") == [14]


def test_an_outage_outlasts_the_tombstones(source, target):
    for topic, retention in ("brief", 1), ("lasting", 86400000):
        admin_of(source)("topic", "create", topic, "-p", "1", "-c", "cleanup.policy=compact", "-c", "segment.ms=100",
                         "-c", "min.cleanable.dirty.ratio=0.01", "-c", f"delete.retention.ms={retention}")
        fill(source, topic, range(100, 110))
    topics, mirror = ("brief", "lasting"), mirror_of(source, target)
    mirror.create()
    mirror.wait_copied(ends(source, *topics))
    mirror("failover", "--yes")

    def is_compacted(topic):
        fill(target, topic, [1])
        return records(target, topic)[10]["offset"] > 11
    for topic in topics:
        wait_until(f"{topic} is compacted", lambda topic=topic: is_compacted(topic))
    mirror.admin("topic", "alter", "brief", "-c", "delete.retention.ms=86400000", "--yes")  # too late
    assert reverse(mirror, source) == {"brief": ("replace", 10), "lasting": ("keep", 0)}
    wait_equal(mirror_of(target, source), target, *topics)


@pytest.mark.long
def test_a_group_that_the_new_mirror_cannot_see_fails_the_command(new_cluster):
    source, target = new_cluster(), new_cluster(1, None, "combined-mtls")
    mirror = copy_of(source, target, "orders")
    mirror_of(target, source)
    mirror("failover", "--yes")
    commit(target, "billing", "orders", 9)
    mirror.admin("acl", "deny", "User:mirror", "describe", "group:billing", "cluster")
    assert "does not copy group billing" in mirror("reverse", "--yes", "--source-config", os.devnull, code=1)


def test_a_fence_stops_retention_in_the_bucket(new_cluster, target, tmp_path):
    def partition(topic):
        return describe(source, topic)["partitions"][0]

    def wait_uploaded(topic):
        primary("config", "set", "topic", topic, "remote.storage.enable=true", "local.retention.bytes=0", "--yes")
        wait_until(f"{topic} is in the bucket", lambda: (partition(topic)["tier"] or {}).get("local_start") == 10)

    source = new_cluster(1, {"remote.log.storage.system.enable": "true", "kvorum.bucket.dir": tmp_path,
                             "remote.log.manager.task.interval.ms": 50, "log.retention.check.interval.ms": 50})
    primary, mirror = admin_of(source), copy_of(source, target, "orders", "history", flags=("--topics", "orders|history"))
    primary("topic", "create", "unfenced", "-p", "1")
    fill(source, "unfenced", range(10))
    for topic in "history", "unfenced":
        wait_uploaded(topic)
    Transactions(source, "orders", "shop").write("holds the reversal back")
    wait_until("the fence", lambda: "open transaction" in mirror.admin.run("mirror", "reverse", "standby", "--yes", timeout="3s", code=None).stderr)
    for topic in "history", "unfenced":
        primary("config", "set", "topic", topic, "retention.ms=1", "--yes")
    wait_until("retention without a fence", lambda: partition("unfenced")["log_start"] == 10)
    assert partition("history")["log_start"] == 0
