"""A reversal keeps what only the old primary has, or refuses."""
import os

from applications import Transactions
from data import commit, committed, delete_records, ends, fill, values
from load import wait_until
from mirrors import admin_of
from pairs import mirror_of, reverse, wait_equal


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
    assert row["kept_records"] == 9 and "may have committed" in row["reason"]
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
