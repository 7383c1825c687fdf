"""Backups, and what a restore gives back."""
import re
import subprocess

import pytest
from admin_command import Admin
from applications import Transactions
from data import (
    StreamsMember,
    commit,
    committed,
    compact,
    describe,
    fill,
    records,
    values,
)
from load import wait_until
from mirrors import admin_of
from tiers import (
    COMMITTED,
    REMOTE,
    TIERED,
    BackupSteps,
    objects,
    partitions,
    wait_remote,
    wipe,
)


def numbered(count):
    return [f"value-{i}" for i in range(count)]


@pytest.fixture
def shop(new_cluster, bucket):
    """One broker with a plain topic, a tiered one and a group."""
    cluster = new_cluster(bucket)
    admin_of(cluster)("topic", "create", "orders", "-p", "1")
    admin_of(cluster)("topic", "create", "events", "-p", "1", *REMOTE)
    for topic in "orders", "events":
        fill(cluster, topic, range(100))
    commit(cluster, "billing", "orders", 40)
    wait_remote(cluster, "events")
    return cluster


def kcat(cluster, *words):
    """The sorted output lines of librdkafka's consumer, as `app`. It reads only committed records."""
    settings = cluster.credentials.librdkafka("app") | {"auto.offset.reset": "earliest", "fetch.wait.max.ms": 20}
    done = subprocess.run(["kcat", "-q", "-b", cluster.bootstrap(), *(f"-X{key}={value}" for key, value in settings.items()), *words],
                          capture_output=True, text=True, timeout=120, check=False)
    assert done.returncode == 0, done.stderr
    return sorted(done.stdout.splitlines())


def contents(cluster):
    return {topic: kcat(cluster, "-C", "-e", "-t", topic, "-f", r"%p %o %T %k %h %s\n") for topic in ("orders", "ledger")}


def security_of(admin):
    return [admin.json(noun, "ls") for noun in ("user", "acl", "quota")]


@pytest.mark.smoke
def test_a_secured_cluster_comes_back_after_all_disks_are_wiped(new_cluster, server):
    cluster = new_cluster(server, 3, "separate-mtls")
    admin = admin_of(cluster)
    admin("topic", "create", "orders", "-p", "3", "-c", "retention.ms=-1")
    admin("topic", "create", "ledger", "-p", "1", *REMOTE)
    admin("topic", "create", "prices", "-p", "1", "-c", "cleanup.policy=compact", "-c", "segment.ms=100",
          "-c", "min.cleanable.dirty.ratio=0.01")
    admin("user", "set", "shop", lines=["change-me"])
    admin("acl", "allow", "User:shop", "write", "topic:orders")
    admin("quota", "set", "user:shop", "produce=10M")
    fill(cluster, "orders", range(300), "--codec", "zstd", "-H", "origin=shop")
    fill(cluster, "prices", [0])
    compact(cluster, "prices")
    producer = Transactions(cluster, "ledger", "bookkeeper")
    for value, outcome in ("first", True), ("aborted", False):
        producer.write(value)
        producer.end(outcome)
    admin.wait_committed("ledger", ["first"])
    wait_remote(cluster, "ledger")
    first = admin.json("backup", "create")["backup"]

    # The second backup adds to the first, with a broker down that has coordinated that one.
    admin("config", "set", "topic", "ledger", "local.retention.bytes=-2", "local.retention.ms=-2")
    fill(cluster, "orders", range(300, 330))
    producer.write("last")
    producer.end(True)
    admin.wait_committed("ledger", ["first", "last"])
    read = kcat(cluster, "-G", "billing", "-c", "100", "orders")
    saved = contents(cluster)
    assert [len(lines) for lines in saved.values()] == [330, 2]
    prices, security = {r["key"]: r for r in records(cluster, "prices")}, security_of(admin)
    cluster.broker(1).kill()
    second = admin.json("backup", "create")["backup"]
    assert (second["state"], second["topics"], second["groups"]) == ("done", 3, 1)
    assert second["uploaded_bytes"] < first["data_bytes"] < second["data_bytes"]
    fill(cluster, "orders", [1000])

    wipe(cluster)
    steps = BackupSteps(cluster, "Restoring a cluster")
    plan = steps.run("--dry-run").out
    assert all(text in plan for text in (second["id"], "3 topics with 5 partitions, 1 group, 1 user, 4 ACLs, 1 quota", "tiered")), plan
    assert admin.json("topic", "ls")["topics"] == []
    assert "not authorized" in BackupSteps(cluster, "Restoring a cluster", user="app").run("--dry-run", code=5).err
    done = steps.run("--latest", timeout="90s")
    assert "Type yes" in done.err and "3 topics are restored" in done.out

    assert contents(cluster) == saved
    assert values(cluster, "ledger", *COMMITTED) == ["first", "last"]
    assert {r["key"]: r for r in records(cluster, "prices")} == prices
    assert security_of(admin) == security
    assert {c["name"]: c["value"] for c in describe(cluster, "prices")["configs"]}["cleanup.policy"] == "compact"
    assert [len(p["isr"]) for p in partitions(cluster, "orders")] == [3, 3, 3]
    read += kcat(cluster, "-G", "billing", "-e", "orders")
    assert sorted(read) == sorted(numbered(330))

    successor = Transactions(cluster, "ledger", "bookkeeper")  # as `app`, whose ACLs are those of the backup
    successor.write("new")
    successor.end(True)
    admin.wait_committed("ledger", ["first", "last", "new"])
    assert admin.json("backup", "create")["backup"]["sequence"] == 1
    assert [b["foreign"] for b in admin.json("backup", "ls")["backups"]] == [True, True, False]
    assert admin.json("backup", "verify", "--latest")["intact"]


def test_one_topic_comes_back(shop, bucket):
    admin = admin_of(shop)
    admin("backup", "create")
    fill(shop, "orders", range(100, 110))
    created, listed, verified, status, removed = BackupSteps(shop, "Making backups").run_rest()
    assert "(2 topics, 1 group, " in created.out and "is done" in created.out
    assert [line.split()[2] for line in listed.out.splitlines()] == ["STATE", "done", "done"]
    assert "is intact" in verified.out and "schedule: none" in status.out and "Type yes" in removed.err
    assert [b["sequence"] for b in admin.json("backup", "ls")["backups"]] == [2]
    assert "ago (number 2, " in admin("status")
    saved = records(shop, "orders")
    fill(shop, "orders", range(110, 120))

    steps = BackupSteps(shop, "Restoring one topic")
    assert [line.split()[0] for line in steps.run("ls").out.splitlines()] == ["backup", "TOPIC", "events", "orders"]
    assert "never overwrites" in steps.run("--groups", code=1).out
    assert "nothing was changed" in steps.run("--as", typed="no\n", code=1).err
    steps.run("--as")
    assert [r | {"topic": "orders"} for r in records(shop, "orders-old")] == saved
    assert values(shop, "orders") == numbered(120)
    admin("topic", "rm", "orders", "events", "--purge", "--yes")
    steps.run("--groups")
    assert records(shop, "orders") == saved and committed(shop, "billing") == [40]
    result = admin.json("backup", "restore", "2", "--topic", "events", "--yes")
    assert (result["status"], result["plan"]["inherited_bytes"], result["restore"]["topics"]) == ("restored", 0, 1)
    assert values(shop, "events") == numbered(100)

    assert "without a complete backup" in admin.run("backup", "rm", "2", "--dry-run").stderr
    assert list(bucket.glob("*/backup/*/*/*"))
    admin("backup", "rm", "2", "--yes")
    assert [*bucket.glob("*/backup/*/*/*"), *bucket.glob("*/catalog/*")] == []
    audited = re.findall(r"event=(\w+_backup) principal=\S+ host=\S+ (.*)", shop.broker(1).read_log())
    assert [event for event, _ in audited] == [*["create_backup"] * 2, "remove_backup", *["restore_backup"] * 3, "remove_backup"]
    assert audited[2][1] == "backup=1" and audited[3][1].endswith('-2" topic=orders as=orders-old')


def test_a_streams_group_continues_from_its_offsets(new_cluster, bucket):
    cluster = new_cluster(bucket)
    admin = admin_of(cluster)
    admin("topic", "create", "orders", "-p", "1")
    fill(cluster, "orders", range(10))
    member = StreamsMember(cluster, "totals", "orders")
    member.commit(4)
    assert admin.json("backup", "create")["backup"]["groups"] == 1
    member.commit(7)
    wipe(cluster)
    admin("backup", "restore", "--latest", "--yes")
    member = StreamsMember(cluster, "totals", "orders")
    assert committed(cluster, "totals") == [4]
    member.commit(10)
    assert committed(cluster, "totals") == [10]


def test_a_rehearsal_leaves_the_original_alone(shop, new_cluster, bucket):
    backup = admin_of(shop).json("backup", "create")["backup"]["id"]
    assert shop.stop()  # so that only the rehearsal could change its folder
    folder = bucket / backup.split("-")[0]
    before = objects(folder)

    rehearsal = new_cluster(bucket, settings={"kvorum.backup.interval.ms": 200, "kvorum.backup.keep": 1})
    admin = admin_of(rehearsal)
    restored, consumed = BackupSteps(rehearsal, "A rehearsal", {"rehearsal-1:9092": rehearsal.bootstrap()}).run_rest()
    assert "only reads" in restored.out and consumed.out.split() == numbered(100)
    fill(rehearsal, "events", range(100, 110))
    wait_remote(rehearsal, "events")
    assert values(rehearsal, "events") == numbered(110)
    assert "never removes those of other clusters" in admin("backup", "rm", backup, "--yes", code=3)
    wait_until("the schedule has replaced a backup", lambda: [b["sequence"] for b in admin.json("backup", "status")["backups"]],
               accept=lambda kept: kept and kept[0] > 1)
    admin("topic", "rm", "orders", "events", "--purge", "--yes")
    wait_until("the copy's backups are removed", lambda: [admin.run("backup", "rm", b["id"], "--yes", code=None)
                                                          for b in admin.json("backup", "status")["backups"] if b["state"] != "failed"] == [])
    wait_until("the copy has deleted its objects", lambda: all(folder in path.parents for path in bucket.glob("*/*/*/*/*")))
    assert before and objects(folder) == before

    shop.start()
    admin_of(shop).run("health", "--wait", timeout="60s")
    assert values(shop, "events") == numbered(100)
    admin_of(shop)("backup", "verify", backup)


@pytest.mark.smoke
def test_a_corrupt_object_is_named_and_never_restored(shop, bucket):
    admin = admin_of(shop)
    admin("backup", "create")
    victim = max(bucket.glob("*/backup/*/*/*"), key=lambda path: path.stat().st_size)
    intact = victim.read_bytes()
    victim.write_bytes(intact.replace(b"value-50", b"value-05"))
    assert victim.read_bytes() != intact
    [problem] = admin.json("backup", "verify", "1", code=1)["problems"]
    assert problem["topic"] == "orders" and problem["object"].endswith(victim.name)

    def restore(name, code):
        return admin.run("backup", "restore", "1", "--topic", "orders", "--as", name, "--yes", code=code)
    assert victim.name in restore("given-up", 1).stdout
    assert victim.name in admin("backup", "status")
    assert "complete partitions: 0 of 1" in admin("status") and admin.json("status")["bucket"]["restore"]["stuck"]
    assert "the restore cannot finish" in admin.run("health").stderr
    BackupSteps(shop, "If a restore stops").run_rest()
    assert [t["name"] for t in admin.json("topic", "ls")["topics"]] == ["events", "orders"]
    assert "no restore is running" in admin("backup", "restore", "--cancel", "--yes", code=3)
    assert "restoring" not in admin("status")

    admin("backup", "create", "--full")
    admin("backup", "verify", "--latest")
    restore("repaired", 1)
    victim.write_bytes(intact)
    wait_until("the restore ends", lambda: admin.json("backup", "status")["restore"]["phase"] == "done")
    assert values(shop, "repaired") == numbered(100)


def test_a_backup_outlasts_its_command_and_can_be_cancelled(shop, bucket):
    admin = admin_of(shop)
    bucket.rename(bucket.with_name("away"))
    late = admin.run("backup", "create", timeout="1s", code=6).stderr
    assert "the backup continues" in late and "kvorum backup rm 1" in late
    assert "does not exist" in admin("backup", "ls", code=1)
    wait_until("status names the obstacle", lambda: "retrying" in admin("backup", "status"))
    assert "cancel: backup" in admin.run("backup", "rm", "1", "--yes", timeout="1s", code=None).stdout
    assert "backup 1 has not succeeded (an operator cancelled it)" in admin.run("health").stderr
    bucket.with_name("away").rename(bucket)
    admin("backup", "create")
    assert "has not succeeded" not in admin("status")


def test_a_backup_from_before_a_quorum_recovery_is_restored_and_removed(new_cluster, bucket):
    cluster = new_cluster(bucket, 3)
    survivor = cluster.broker(1)
    admin = Admin(cluster.binary, [survivor])
    admin("topic", "create", "orders", "-p", "1", "-r", "1")
    fill(cluster, "orders", range(10))
    backup = admin.json("backup", "create")["backup"]["id"]
    for node in cluster.nodes:
        node.kill()
    subprocess.run([cluster.binary, "quorum", "recover", "--config", survivor.config, "--yes"], capture_output=True, timeout=120, check=True)
    survivor.start()
    [listed] = wait_until("the survivor lists the backup", lambda: admin.json("backup", "ls", code=None).get("backups"))
    assert (listed["id"], listed["foreign"], listed["before_recovery"]) == (backup, False, True)
    assert "made by this cluster" in admin("backup", "restore", "--latest", "--topic", "orders", "--as", "copy", "--yes")
    assert admin.read("copy") == numbered(10)
    assert "has no backup" in admin("backup", "rm", "1", "--yes", code=3)
    assert "before a quorum recovery" in admin("backup", "rm", backup, "--yes")
    assert objects(bucket / backup.split("-")[0]) == {}


def test_refusals(new_cluster, bucket):
    without, admin = admin_of(new_cluster(None)), admin_of(new_cluster(bucket))
    for words in ("create",), ("ls",), ("status",), ("verify", "1"), ("rm", "1"), ("restore", "--latest"):
        assert "kvorum.bucket.dir" in without("backup", *words, code=1)
    assert without.json("status")["bucket"] is None and "backup" not in without("status")
    assert "remote.log.storage.system.enable" in without("topic", "create", "events", *TIERED, code=1)

    for words in ("verify",), ("restore",), ("restore", "1", "--latest"), ("restore", "1", "--as", "b"), ("restore", "1", "--cancel"):
        admin("backup", *words, code=2)
    for verb in "ls", "verify", "rm", "restore":
        for name in "7", "../x":
            assert "kvorum backup ls" in admin.run("backup", verb, name, code=None).stderr
    for verb in "verify", "restore":
        assert "has no backup" in admin("backup", verb, "--latest", code=3)
    admin("topic", "create", "orders")
    admin("backup", "create")
    assert "not empty" in admin.run("backup", "restore", "--latest", "--yes", code=1).stdout
    assert admin.json("backup", "restore", "--latest", "--yes", code=1)["status"] == "refused"
    assert "add --yes" in admin("backup", "restore", "1", "--topic", "orders", "--as", "b", code=2)
    assert "absent" in admin("backup", "restore", "1", "--topic", "absent", code=3)
    assert "add --yes" in admin("backup", "rm", "1", code=2)
