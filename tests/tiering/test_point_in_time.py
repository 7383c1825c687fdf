"""A restore to a point in time may repeat work but skips none, and names what it leaves out."""
import json
import time

import pytest
from data import commit, committed, describe, fill, values
from load import wait_until
from mirrors import admin_of
from tiers import REMOTE, partitions, wipe


def moment():
    """A millisecond between what has happened and what follows."""
    chosen = int(time.time() * 1000) + 20
    wait_until("it has passed", lambda: time.time() * 1000 > chosen + 20)
    return str(chosen)


def moment_and_backup(cluster, order):
    before = moment()
    backup = admin_of(cluster).json("backup", "create")["backup"]["id"]
    return before if order == "time-first" else moment(), backup


def restore(cluster, *words, code=0):
    """Returns the plan's warnings."""
    wipe(cluster)
    result = admin_of(cluster).json("backup", "restore", "--latest", "--yes", *words, code=code)
    return " ".join(finding["text"] for finding in result["plan"]["findings"])


def create(cluster, topic, count):
    admin_of(cluster)("topic", "create", topic, "-p", "1")
    fill(cluster, topic, range(count))


ORDERS = pytest.mark.parametrize("order", ["time-first", "backup-first"])


@ORDERS
def test_a_group_skips_no_input(new_cluster, bucket, order):
    cluster = new_cluster(bucket, *((3, "separate-mtls") if order == "backup-first" else ()))
    admin = admin_of(cluster)
    create(cluster, "inputs", 1000)
    create(cluster, "results", 400)
    admin("topic", "trim", "inputs", "--before-offset", "5", "--yes")
    for group in "app", "removed":
        commit(cluster, group, "inputs", 400)
    until, _ = moment_and_backup(cluster, order)
    fill(cluster, "results", range(400, 1000))
    commit(cluster, "app", "inputs", 1000)
    admin("group", "rm", "removed", "--yes")
    admin("backup", "create")
    warnings = restore(cluster, "--until", until)
    assert committed(cluster, "app") == committed(cluster, "removed") == [400 if order == "backup-first" else 5]
    assert len(values(cluster, "results")) == 400 and "repeat" in warnings


@ORDERS
def test_records_that_were_deleted_later_return_or_are_named(new_cluster, bucket, order):
    cluster = new_cluster(bucket)
    admin = admin_of(cluster)
    topics = "deleted", "emptied", "recreated", "trimmed"
    for topic in topics:
        create(cluster, topic, 1000)
    commit(cluster, "app", "recreated", 7)
    until, first = moment_and_backup(cluster, order)
    admin("topic", "trim", "emptied", "--before-offset", "end", "--yes")
    admin("topic", "trim", "trimmed", "--before-offset", "300", "--yes")
    admin("topic", "rm", "deleted", "recreated", "--purge", "--yes")
    create(cluster, "recreated", 3)
    admin("backup", "create")
    warnings = restore(cluster, "--until", until)
    assert [len(values(cluster, topic)) for topic in topics[1:]] == [1000, 1000, 1000 if order == "time-first" else 700]
    assert len(values(cluster, "deleted")) == 1000
    if order == "backup-first":
        assert all(f"Topic {topic}: " in warnings for topic in topics) and committed(cluster, "app") == [7]
        assert "up to 300 of its oldest" in warnings and f"Backup {first} has them" in warnings


@ORDERS
def test_one_timestamp_is_ahead(new_cluster, bucket, order):
    cluster = new_cluster(bucket)
    create(cluster, "orders", 10)
    admin_of(cluster)("produce", "orders", "--input", "jsonl", "--keep-timestamp",
                      lines=[json.dumps({"value": "ahead", "timestamp": int(moment()) + 1800_000})])
    fill(cluster, "orders", range(989))
    until, _ = moment_and_backup(cluster, order)
    if order == "backup-first":
        restore(cluster, "--until", until)
        assert len(values(cluster, "orders")) == 1000
    else:
        assert "about 989 or more records" in restore(cluster, "--until", until, code=1)
        assert "orders-0 ends at offset 10" in admin_of(cluster)("backup", "status")


def test_a_roll_forward_restores_newer_topics(new_cluster, bucket):
    cluster = new_cluster(bucket)
    admin = admin_of(cluster)

    def tier(topic, count):
        admin("topic", "create", topic, "-p", "3", *REMOTE, "-c", "max.message.bytes=54321")
        fill(cluster, topic, range(count), "-p", "1")
        wait_until("the upload", lambda: (partitions(cluster, topic)[1]["tier"] or {}).get("local_start") == count)
    tier("deleted", 1)
    admin("topic", "rm", "deleted", "--yes")
    create(cluster, "recreated", 10)
    moment_and_backup(cluster, "time-first")
    admin("topic", "rm", "recreated", "--yes")
    tier("recreated", 20)
    tier("newer", 30)
    warnings = restore(cluster, "--roll-forward")
    names = sorted(topic["name"] for topic in admin.json("topic", "ls")["topics"])
    assert [(name.split("-")[0], len(values(cluster, name))) for name in names] == [("newer", 30), ("recovered", 20), ("recreated", 10)]
    assert all(f"Topic {name}: " in warnings for name in ("deleted", *names[:2]))
    newer = describe(cluster, "newer")
    assert len(newer["partitions"]) == 3 and "54321" in [config["value"] for config in newer["configs"]]
    admin("backup", "restore", "--latest", "--roll-forward", "--topic", names[1], "--as", "renamed", "--yes")
    assert len(values(cluster, "renamed")) == 20
    admin("backup", "restore", "--latest", "--roll-forward", "--topic", "absent", "--yes", code=3)


def test_records_that_no_backup_has_are_named(new_cluster, bucket):
    cluster = new_cluster(bucket)
    admin = admin_of(cluster)
    admin("backup", "create")
    create(cluster, "orders", 100)
    until = moment()
    admin("topic", "trim", "orders", "--before-offset", "end", "--yes")
    admin("backup", "create")
    assert "Topic orders: up to 100 records are left out" in restore(cluster, "--until", until)


def test_keys_that_compaction_removed_are_named_with_their_restore(new_cluster, bucket):
    cluster = new_cluster(bucket)
    admin = admin_of(cluster)
    admin("topic", "create", "table", "-p", "1", "-c", "cleanup.policy=compact", "-c", "segment.ms=100", "-c", "min.cleanable.dirty.ratio=0.01")
    fill(cluster, "table", range(1000))
    until, baseline = moment_and_backup(cluster, "backup-first")
    fill(cluster, "table", range(900))
    wait_until("it is compacted", lambda: fill(cluster, "table", [5000]) or len(values(cluster, "table")) < 1100)
    admin("backup", "create")
    command = f"kvorum backup restore {baseline} --topic table --as table-baseline"
    assert command in restore(cluster, "--until", until, code=1)
    admin(*command.split()[1:], "--yes")
    assert len(values(cluster, "table")) == 100 and len(values(cluster, "table-baseline")) == 1000
