"""Deleted topics and stray logs come back."""
import os
import shutil
from pathlib import Path

import pytest
from admin_command import Admin
from applications import SETTINGS, ShareConsumer, Transactions
from load import wait_until
from page import Procedure
from segments import corrupt

FAILED, USAGE, NOT_FOUND, UNAUTHORIZED = 1, 2, 3, 5
PLACED = r"%p %o %k %v\n"


def fill(admin, topic, first=0, count=300):
    admin("produce", topic, "-K", ":", lines=[f"k{i}:v{i}" for i in range(first, first + count)])


def records(admin, topic):
    return sorted(admin.read(topic, form=PLACED))


def group_reads(admin, topic):
    return sorted(admin("consume", topic, "-G", "billing", "-O", "beginning", "-e").split())


def values(first, count):
    return sorted(f"v{i}" for i in range(first, first + count))


def directories(cluster, pattern):
    return [path for b in cluster.brokers for path in Path(b.dir).glob(pattern)]


def wait_directories(cluster, pattern, count):
    wait_until(lambda: f"{count} of {pattern}; there are {directories(cluster, pattern)}",
               lambda: len(directories(cluster, pattern)) == count)


def wait_healthy(admin):
    wait_until("the cluster is healthy", lambda: admin.run("health", code=None).returncode == 0, pause=0.2)


def wait_down(admin, broker):
    wait_until(f"node {broker.id} has left the ISRs", pause=0.2, probe=lambda: all(
        broker.id not in p["isr"] for t in admin.json("topic", "describe", "--internal", code=None)["topics"] for p in t["partitions"]))


@pytest.mark.parametrize("layout", ["separate-mtls"])
@pytest.mark.smoke
def test_a_deleted_topic_returns_after_a_restart_of_all_nodes(new_cluster):
    cluster = new_cluster()
    admin = Admin(cluster.binary, cluster.brokers)
    admin("topic", "create", "orders", "-p", "3", "-r", "3", "-c", "max.message.bytes=12345")
    fill(admin, "orders")
    assert group_reads(admin, "orders") == values(0, 300)
    fill(admin, "orders", 300, 50)
    before = records(admin, "orders")

    question = admin("topic", "rm", "orders", code=USAGE)
    assert "3 partitions" in question and "on all replicas" in question and "group billing" in question, question
    assert "kvorum topic restore" in question
    assert "All groups lose" in admin("topic", "rm", "__consumer_offsets", code=USAGE)
    admin("topic", "rm", "orders", "--yes")
    wait_directories(cluster, "orders-*-trash", 9)
    assert "orders" not in admin("group", "describe", "billing")
    for node in cluster.nodes:
        node.kill()
    cluster.start()
    wait_healthy(admin)
    assert "kvorum trash ls" in admin("status")

    admin("acl", "allow", "User:stranger", "describe,create", "topic:orders")
    stranger = Procedure(cluster, "A deleted topic", user="stranger")
    assert "Delete" in stranger.run("topic restore", code=UNAUTHORIZED).text
    stranger.execute("kvorum trash rm orders --yes", "", "30s")
    steps = Procedure(cluster, "A deleted topic")
    assert "orders" in steps.run("trash ls").out
    assert "3 of 3" in steps.run("topic restore", flags="--dry-run").out
    steps.run("topic restore", typed="no\n", code=FAILED)
    assert admin.json("topic", "ls")["topics"] == []
    assert "restored" in steps.run("topic restore").out
    steps.run_rest()
    assert admin.json("topic", "restore", "orders", "--yes")["status"] == "restored"  # the command can be repeated

    wait_healthy(admin)
    assert records(admin, "orders") == before
    assert "12345" in admin("config", "get", "topic", "orders", "max.message.bytes")
    fill(admin, "orders", 350, 10)
    assert group_reads(admin, "orders") == values(300, 60)
    assert admin.json("trash", "ls")["topics"] == []
    assert directories(cluster, "*-trash") + directories(cluster, "*-stray") == []


def test_a_new_topic_has_taken_the_name_and_a_broker_is_down(new_cluster):
    cluster = new_cluster()
    admin = Admin(cluster.binary, cluster.brokers[:2])
    admin("topic", "create", "orders", "-p", "2", "-r", "3")
    fill(admin, "orders", count=20)
    assert group_reads(admin, "orders") == values(0, 20)
    fill(admin, "orders", 20, 5)
    before = records(admin, "orders")
    cluster.broker(3).kill()
    wait_down(admin, cluster.broker(3))
    admin("topic", "rm", "orders", "--yes")
    admin("topic", "create", "orders", "-p", "2", "-r", "3")
    fill(admin, "orders", 100, 40)
    assert group_reads(admin, "orders") == values(100, 40)

    assert "--as NAME" in admin("topic", "restore", "orders", "--yes", code=FAILED)
    admin("topic", "restore", "orders", "--as", "old", "--yes")
    assert records(admin, "old") == before
    assert group_reads(admin, "old") == values(20, 5)
    assert group_reads(admin, "orders") == []

    cluster.broker(3).start()  # broker 3's logs still have the old name
    wait_healthy(admin)
    assert len(directories(cluster, "old-?")) == len(directories(cluster, "orders-?")) == 6
    assert directories(cluster, "*-trash") + directories(cluster, "*-stray") == []
    assert records(admin, "old") == before and len(records(admin, "orders")) == 40


def test_a_name_that_several_deleted_topics_have_is_refused(new_cluster):
    cluster = new_cluster(1)
    admin = Admin(cluster.binary, cluster.brokers)
    admin("topic", "create", "orders", "-p", "2")
    fill(admin, "orders", count=20)
    before = records(admin, "orders")
    admin("topic", "rm", "orders", "--yes")
    admin("topic", "create", "orders", "-p", "1")
    advice = admin("topic", "restore", "orders", "--yes", code=FAILED).split("then run: kvorum ")[1].split()
    admin("topic", "rm", "orders", "--yes")
    old, new = (t["topic_id"] for t in admin.json("trash", "ls")["topics"])
    assert advice == ["topic", "restore", old]

    for flags, rest in (["--yes"], ""), (["--dry-run"], ""), (["--as", "other", "--yes"], " --as other"):
        lines = admin("topic", "restore", "orders", *flags, code=FAILED).splitlines()
        assert "2 deleted topics have this name" in lines[0]
        assert f"kvorum topic restore {old}{rest} " in lines[1] and "2 partitions" in lines[1]
        assert f"kvorum topic restore {new}{rest} " in lines[2] and "1 partition," in lines[2]
    assert admin.json("topic", "ls")["topics"] == []
    admin(*advice, "--yes")
    assert records(admin, "orders") == before


def test_transactions_and_share_groups_continue(new_cluster):
    cluster = new_cluster(3, SETTINGS)
    admin = Admin(cluster.binary, cluster.brokers)
    admin("topic", "create", "orders", "-p", "1", "-r", "3")
    queue = ShareConsumer(cluster, "orders", "workers")
    admin("produce", "orders", lines=["plain"])
    queue.expect_next([0])
    producer = Transactions(cluster, "orders", "billing")
    producer.write("committed")
    producer.end(commit=True)
    producer.write("aborted")
    admin("topic", "rm", "orders", "--yes")
    wait_directories(cluster, "orders-*-trash", 3)
    producer.end(commit=False)
    wait_until("the abort is complete", lambda: "CompleteAbort" in admin("txn", "describe", "billing"))
    admin("topic", "restore", "orders", "--yes")
    producer.write("later")  # this transaction's marker must not commit the aborted record too
    producer.end(commit=True)
    admin.wait_committed("orders", ["plain", "committed", "later"])
    assert queue.start_offset() == 1


def test_purging_and_expiry_erase_the_files(new_cluster):
    cluster = new_cluster()
    admin = Admin(cluster.binary, cluster.brokers)
    admin("topic", "create", "a", "b", "c", "d", "-p", "1", "-r", "3")
    wait_directories(cluster, "?-0", 12)
    assert "cannot be undone" in admin("topic", "rm", "a", "--purge", "--dry-run")
    admin("topic", "rm", "a", "--purge", "--yes")
    admin("topic", "rm", "b", "c", "--yes")
    assert [t["topic"] for t in admin.json("trash", "ls")["topics"]] == ["b", "c"]
    admin("trash", "rm", "--yes", code=USAGE)
    assert admin.json("trash", "rm", "b", "--dry-run")["topics"][0]["status"] == "planned"
    admin("trash", "rm", "b", "--yes")
    admin("config", "set", "broker", "all", "kvorum.trash.retention.ms=500")
    admin("topic", "rm", "d", "--yes")
    wait_directories(cluster, "[abd]-0*", 0)
    assert len(directories(cluster, "c-0.*-trash")) == 3
    for topic in "abd":
        admin("topic", "restore", topic, "--yes", code=NOT_FOUND)


def test_stray_logs_become_a_topic(new_cluster):
    cluster = new_cluster()
    admin = Admin(cluster.binary, cluster.brokers)
    admin("topic", "create", "orders", "-p", "2", "-r", "3", "-c", "retention.ms=86400000")
    fill(admin, "orders")
    before = records(admin, "orders")
    cluster.broker(3).kill()
    wait_down(admin, cluster.broker(3))
    admin("topic", "rm", "orders", "--purge", "--yes")
    admin("topic", "create", "orders", "-p", "1", "-r", "3")
    cluster.broker(3).start()
    wait_directories(cluster, "orders-*-stray", 2)
    wait_healthy(admin)
    spare = directories(cluster, "orders-0.*-stray")[0]
    shutil.copytree(spare, Path(cluster.broker(1).dir, f"other-0.{1:032x}-stray"))

    assert "--as NAME" in admin("stray", "restore", "orders", "--yes", code=FAILED)
    admin("stray", "restore", "nothing", "--yes", code=NOT_FOUND)
    steps = Procedure(cluster, "Stray logs")
    assert spare.name in steps.run("stray ls").out
    assert spare.name in steps.run("stray restore", flags="--dry-run").out
    assert spare.exists()
    steps.run("stray restore")
    steps.run("stray restore")  # the command can be repeated
    assert len(steps.run("consume").out.splitlines()) == 300
    wait_healthy(admin)
    assert records(admin, "orders-recovered") == before
    assert len(directories(cluster, "orders-recovered-?")) == 6
    assert "-1" in admin("config", "get", "topic", "orders-recovered", "retention.ms")
    steps.run("stray rm")
    assert directories(cluster, "*-stray") == []


def test_a_corrupt_stray_log_keeps_the_records_behind_the_corruption(new_cluster):
    cluster = new_cluster(1)
    admin = Admin(cluster.binary, cluster.brokers)
    broker = cluster.broker(1)
    admin("topic", "create", "orders", "-p", "1")
    for value in "abc":
        admin("produce", "orders", lines=[value])
    cluster.stop()
    corrupt(broker, "orders", offset=1)
    Path(broker.dir, "orders-0").rename(Path(broker.dir, f"orders-0.{1:032x}-stray"))  # as an older release leaves it
    cluster.start()
    wait_until("the restore", lambda: "saved:0 --accept-loss" in admin.run(
        "stray", "restore", "orders", "--as", "saved", "--yes", code=None).stderr)
    assert admin("consume", "saved", "-O", "0", "-n", "1").split() == ["a"]
    assert admin("consume", "saved", "-O", "2", "-n", "1").split() == ["c"]


def test_the_trash_gives_way_before_a_write_fails(bench):
    cluster, volumes = bench.cluster_on_volumes([1], 96, {"kvorum.reserve.bytes": 4 << 20}, nodes=1)
    bench.start(cluster)
    admin = Admin(cluster.binary, cluster.brokers)
    megabyte = ["x" * 1000] * 1000
    admin("topic", "create", "oldest", "newest", "orders", "-p", "1")
    admin("produce", "oldest", lines=megabyte * 25)
    admin("produce", "newest", lines=megabyte)
    for topic in ("oldest", "newest"):
        admin("topic", "rm", topic, "--yes")
    wait_directories(cluster, "*-trash", 2)

    def free_bytes():
        stat = os.statvfs(volumes[1].path)
        return stat.f_bavail * stat.f_frsize
    with open(volumes[1].ballast, "wb") as ballast:
        os.posix_fallocate(ballast.fileno(), 0, free_bytes() - (5 << 20))
    wait_directories(cluster, "oldest-*", 0)
    admin("produce", "orders", lines=megabyte * 5)
    assert "trash_erased topic=oldest" in cluster.broker(1).read_log()
    assert [t["complete_partitions"] for t in admin.json("trash", "ls")["topics"]] == [0, 1]
    assert "no copy is left" in admin("topic", "restore", "oldest", "--dry-run")
    admin("topic", "restore", "newest", "--yes")
    assert len(admin.read("newest")) == 1000


@pytest.mark.long
def test_thousands_of_deleted_topics_stay_within_the_limit(new_cluster):
    cluster = new_cluster(1)
    admin = Admin(cluster.binary, cluster.brokers)
    for first in range(0, 2500, 50):
        names = [f"t{i}" for i in range(first, first + 50)]
        admin("topic", "create", *names, "-p", "1")
        admin("produce", names[-1], lines=["kept"])
        admin("topic", "rm", *names, "--yes")
    assert [t["topic"] for t in admin.json("trash", "ls")["topics"]] == [f"t{i}" for i in range(1500, 2500)]
    wait_until("the dropped topics' logs are gone", lambda: all(int(d.name[1:].split("-")[0]) >= 1500
                                                                for d in directories(cluster, "t[0-9]*")))
    cluster.stop()
    cluster.start()
    wait_healthy(admin)
    admin("topic", "restore", "t1549", "--yes")
    assert admin.read("t1549") == ["kept"]
