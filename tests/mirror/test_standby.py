"""Failing over and reversing a pair of clusters."""
import json
import shutil
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from applications import Transactions
from data import (
    StreamsMember,
    commit,
    committed,
    compact,
    delete_records,
    describe,
    ends,
    fill,
    records,
    values,
)
from load import wait_until
from mirrors import admin_of
from pairs import COMMITTED, mirror_of, page, reverse, wait_equal


def refuses_writes(cluster, topic="orders"):
    return "POLICY_VIOLATION" in admin_of(cluster).run("produce", topic, lines=["forgotten"], code=None).stderr


def numbered(*ranges):
    return [f"value-{i}" for numbers in ranges for i in numbers]


def configs(cluster, topic):
    return {c["name"]: c["value"] for c in describe(cluster, topic)["configs"]}


def start_pair(source, target, *topics):
    """Each topic has the records 0 to 9 on both sides. Returns the mirror and its reverse."""
    admin_of(source)("topic", "create", *topics, "-p", "1", "--if-not-exists")
    for topic in topics:
        fill(source, topic, range(10))
    mirror = mirror_of(source, target)
    mirror.create()
    mirror.wait_copied(ends(source, *topics))
    return mirror, mirror_of(target, source)


@pytest.mark.smoke
def test_a_standby_takes_over_and_hands_back(source, target, bench):
    primary, standby, back = admin_of(source), mirror_of(source, target), mirror_of(target, source)
    primary("topic", "create", "orders", "-p", "1")
    fill(source, "orders", range(10))
    commit(source, "billing", "orders", 4)
    setup = page("Create the standby", source, target)
    setup.run("create")
    wait_until("the group is copied", lambda: committed(target, "billing") == [4])
    setup.run("verify")
    Transactions(source, "orders", "shop").write("unfinished")
    standby.wait_copied({"orders": 11})

    standby("pause")
    primary("produce", "orders", lines=["x" * 100000] * 50)
    standby("alter", "--throttle", "1K")
    standby("resume")
    standby.wait("the copy is behind", lambda s: (s["lag_records"] or 0) > 0)
    source.brokers[0].kill()
    status = standby.wait("the source is missed", lambda s: s["state"] == "retrying" and s["lag_ms"] >= 1000)
    lag = status["min_lag_records"]
    standby("alter", "--throttle", "0")
    assert "mirror standby is retrying" in standby.admin.run("health").stderr
    waited = standby.admin.run("mirror", "promote", "standby", "--yes", "-o", "json", timeout="3s", code=6)
    assert waited.stderr.count("kvorum mirror failover") == 1
    assert "kvorum mirror failover" in standby.admin.run("mirror", "reverse", "standby", timeout="2s", code=None).stderr
    assert f"last known: lag {lag} records" in standby("failover", "--dry-run")
    assert "add --yes" in standby("failover", code=2)
    assert f"not copied: {lag} records" in page("Fail over", source, target).run("failover").out
    assert standby.status()["state"] == "failed_over"

    fill(target, "orders", [10])
    kept = values(target, "orders", *COMMITTED)
    assert [v for v in kept if v[0] != "x"] == numbered(range(11))
    assert len(kept) == 61 - lag
    commit(target, "billing", "orders", 9)

    bench.start(source)
    steps = page("Reverse the pair", source, target)
    assert "truncate" in steps.run("--dry-run").out
    assert not refuses_writes(source) and not back.status()
    assert "group billing" in steps.run("reverse").out
    assert refuses_writes(source)
    back.wait_copied(ends(target, "orders"))
    assert committed(source, "billing") == [9]
    steps.run("verify")
    assert records(source, "orders", *COMMITTED) == records(target, "orders", *COMMITTED)
    assert back.status()["copied_bytes"] < 1000 + (50 - lag) * 100100  # from the open transaction on
    assert standby.status()["state"] == "reversed"
    assert "is reversed" in standby("reverse")

    steps.run("topic restore")
    assert values(source, "orders-diverged", *COMMITTED) == ["x" * 100000] * 50 + ["forgotten"]
    steps.run("reverse")
    assert refuses_writes(target)
    successor = Transactions(source, "orders", "shop")
    successor.write("new")
    successor.end(True)
    commit(source, "billing", "orders", 10)
    standby.admin.wait_committed("orders", [*kept, "new"])
    wait_until("the group is copied again", lambda: committed(target, "billing") == [10])


def test_a_secured_pair_keeps_its_configs_and_a_stopped_replica_follows(new_cluster):
    source, target = new_cluster(3, None, "separate-mtls"), new_cluster(1, None, "combined-mtls")
    primary = admin_of(source)
    primary("topic", "create", "orders", "-p", "3")
    primary("topic", "create", "strict", "-p", "1", "-c", "min.insync.replicas=3")
    mirror, back = start_pair(source, target, "orders", "strict")
    mirror("failover", "--yes")
    fill(source, "orders", range(100, 105), "-p", "1")
    fill(target, "orders", range(10, 40))
    assert "--source-config" in mirror.admin.run("mirror", "reverse", "standby", code=5).stderr
    mirror.admin("acl", "deny", "User:mirror", "read", "topic:orders")
    login = ("--source-config", source.credentials.command_flags()[1])
    assert "Grant Read" in mirror("reverse", "--yes", *login, code=1)
    mirror.admin("acl", "rm", "User:mirror", "--yes")
    mirror_of(target, source)

    stopped = source.broker(describe(source, "orders")["partitions"][1]["leader"])
    stopped.kill()
    with ThreadPoolExecutor(1) as pool:
        reversal = pool.submit(reverse, mirror, source)  # the reversal waits until `strict` can be copied
        back.wait("the logs are truncated", lambda s: s["state"] != "reversing")
        stopped.start()
        assert reversal.result() == {"orders": ("truncate", 5), "strict": ("keep", 0)}
    primary.run("health", "--wait", timeout="60s")
    wait_equal(back, target, "orders", "strict")
    assert reverse(back, target) == {"orders": ("keep", 0), "strict": ("keep", 0)}
    assert configs(source, "strict")["min.insync.replicas"] == "3"
    primary("topic", "restore", "orders-diverged", "--yes")
    assert [(r["partition"], r["value"]) for r in records(source, "orders-diverged")] == [(1, v) for v in numbered(range(100, 105))]
    assert not [path for broker in source.brokers for path in Path(broker.dir).glob("*-stray")]
    assert records(source, "orders") == records(target, "orders")


def test_topics_without_a_usable_history_are_replaced(source, target):
    primary = admin_of(source)
    primary("topic", "create", "prices", "-p", "1", "-c", "cleanup.policy=compact", "-c", "segment.ms=100",
            "-c", "min.cleanable.dirty.ratio=0.01", "-c", "flush.messages=1000")
    primary("topic", "create", "uncompacted", "-p", "1", "-c", "cleanup.policy=compact")
    topics = ("again", "expired", "gone", "grown", "prices", "trimmed", "uncompacted")
    mirror, back = start_pair(source, target, *topics)
    mirror("failover", "--yes")
    primary("topic", "rm", "again", "gone", "--yes")
    primary("topic", "create", "again", "own", "-p", "1")
    primary("topic", "alter", "grown", "-p", "2", "--yes")
    for topic in "again", "trimmed", "uncompacted":
        fill(source, topic, range(5))
    delete_records(source, "trimmed", 12)
    compact(source, "prices")
    for topic in topics:
        fill(target, topic, range(10, 20))
    delete_records(target, "expired", 15)
    commit(source, "mixed", "own", 0)
    commit(source, "mixed", "prices", 0)

    plan = json.loads(mirror.admin("mirror", "reverse", "standby", "--dry-run", "-o", "json"))
    assert [(item["kind"], item["name"]) for item in plan["left_out"]] == [("topic", "own"), ("group", "mixed")]
    actions = {name: action for name, (action, _) in reverse(mirror, source).items()}
    assert actions == dict.fromkeys(topics, "replace") | {"gone": "create", "uncompacted": "truncate"}
    wait_equal(back, target, *topics)
    for topic in topics:
        assert records(source, topic) == records(target, topic)
    assert configs(source, "prices")["flush.messages"] == "1000"
    assert not refuses_writes(source, "own") and committed(source, "mixed")
    primary("topic", "restore", "trimmed", "--as", "rest", "--yes")
    assert values(source, "rest") == numbered(range(2, 5))


def test_a_planned_switch_waits_and_can_be_given_up(source, target):
    mirror, back = start_pair(source, target, "orders")
    producer = Transactions(source, "orders", "shop")
    producer.write("open")
    member = StreamsMember(source, "app", "orders")
    member.commit(3)

    def times_out(reason):
        wait_until(reason, lambda: mirror.admin.run("mirror", "reverse", "standby", "--yes", timeout="3s", code=None),
                   accept=lambda done: done.returncode == 6 and reason in done.stderr)
    times_out("open transaction")
    assert refuses_writes(source) and refuses_writes(target)
    assert "kvorum mirror reverse standby" in back.admin.run("health").stderr
    for verb in ("resume",), ("reverse", "--yes"):
        assert "unfinished" in back(*verb, code=1)
    page("An unfinished reversal", source, target).run_rest()
    fill(source, "orders", [10])

    times_out("open transaction")
    producer.end(True)
    times_out("group app has members")
    fill(target, "orders", [11])
    member.leave()
    assert reverse(mirror, source) == {"orders": ("keep", 0)}
    back.admin.wait_committed("orders", [*numbered(range(10)), "open", *numbered([10, 11])])
    wait_until("the group is copied back", lambda: committed(source, "app") == [3])

    # The mirror that was reversed must never undo a later switch.
    back("failover", "--yes")
    fill(source, "orders", [12])
    assert "failed_over" in mirror("reverse", "--yes", code=1)
    back("rm")
    assert "reversed before" in mirror("reverse", "--yes", code=1)
    assert values(source, "orders")[-1] == "value-12"


def test_the_command_and_a_broker_crash_after_each_step(source, target, bench):
    topics = [f"topic-{i}" for i in range(6)]
    mirror, back = start_pair(source, target, *topics)
    mirror("failover", "--topics", "topic-[0-2]", "--yes")
    for topic in topics:
        fill(source, topic, [100])
    for cluster, event in ((source, "mirror_created"), (source, "mirror_topic_fenced"), (target, "mirror_promoting"),
                           (target, "mirror_promoted"), (source, "mirror_topic_reversed"), (source, "mirror_reversed")):
        with subprocess.Popen([target.binary, "mirror", "reverse", "standby", "--yes", "--force", *target.admin_flags()]) as command:
            deadline = time.monotonic() + 90
            while f"event={event} " not in cluster.brokers[0].read_log() and command.poll() is None and time.monotonic() < deadline:
                time.sleep(0.001)
            command.kill()
        cluster.brokers[0].kill()
        bench.start(cluster)
    reverse(mirror, source, "--force")
    wait_equal(back, target, *topics)
    for topic in topics[:3]:
        back.admin("topic", "restore", f"{topic}-diverged", "--yes")
        assert (values(source, topic), values(source, f"{topic}-diverged")) == (numbered(range(10)), numbered([100]))
    for topic in topics[3:]:
        assert values(source, topic) == values(target, topic) == numbered(range(10), [100])


def test_a_primary_that_was_restored_is_not_joined_to_another_history(source, target, bench, tmp_path):
    broker = source.brokers[0]
    mirror, back = start_pair(source, target, "orders")
    source.stop()
    shutil.copytree(broker.dir, tmp_path / "saved")
    bench.start(source)
    fill(source, "orders", range(10, 20))
    mirror.wait_copied({"orders": 20})
    mirror("failover", "--yes")
    source.stop()
    shutil.rmtree(broker.dir)
    shutil.copytree(tmp_path / "saved", broker.dir)
    bench.start(source)  # in the same leader epoch as before
    fill(source, "orders", range(30, 40))
    assert "its state is halted" in mirror("reverse", "--yes", code=1)
    back("recopy", "orders", "--yes")
    wait_equal(back, target, "orders")
    assert values(source, "orders") == numbered(range(20))


def test_the_primary_keeps_what_its_standby_left_out(source, target):
    admin_of(source)("topic", "create", "orders", "idle", "private", "-p", "1")
    for topic in "orders", "idle":
        fill(source, topic, range(10))
    mirror, back = mirror_of(source, target), mirror_of(target, source)
    mirror.create("--start", "latest", "--exclude-topics", "private")
    mirror.wait_copied({"orders": 10, "idle": 10})
    fill(source, "orders", [10])
    assert reverse(mirror, source) == {"orders": ("keep", 0), "idle": ("keep", 0)}
    fill(target, "orders", [11])
    wait_equal(back, target, "orders", "idle")
    assert not refuses_writes(source, "private")
    assert reverse(back, target) == {"orders": ("keep", 0), "idle": ("keep", 0)}
    wait_equal(mirror, source, "orders", "idle")
    assert (values(source, "orders"), values(source, "idle")) == (numbered(range(12)), numbered(range(10)))


@pytest.mark.parametrize("standby", ["local", "tiered"])
def test_a_tiered_primary_stays_tiered(new_cluster, tmp_path, standby):
    tiering = {"remote.log.storage.system.enable": "true", "kvorum.bucket.dir": tmp_path,
               "remote.log.manager.task.interval.ms": 50, "log.retention.check.interval.ms": 50}
    source, target = new_cluster(1, tiering), new_cluster(1, tiering if standby == "tiered" else None)
    topics = ("history", "uploaded")
    wanted = {"remote.storage.enable": "true", "local.retention.bytes": "0"}

    def wait_remote(cluster, topic):
        wait_until(f"{topic} is only in the bucket", lambda: describe(cluster, topic)["partitions"][0],
                   accept=lambda p: p["tier"] and p["tier"]["local_start"] == p["high_watermark"])
    admin_of(source)("topic", "create", *topics, "-p", "1", *(f"--config={key}={value}" for key, value in wanted.items()))
    mirror, back = start_pair(source, target, *topics)
    mirror("failover", "--yes")
    fill(source, "uploaded", [100])
    for topic in topics:
        wait_remote(source, topic)
        fill(target, topic, [10])
        if standby == "tiered":
            wait_remote(target, topic)
    assert reverse(mirror, source) == {"history": ("keep", 0), "uploaded": ("replace", 11)}
    assert reverse(back, target) == dict.fromkeys(topics, ("keep", 0))
    for topic in topics:
        assert wanted.items() <= configs(source, topic).items()
        wait_remote(source, topic)
        assert values(source, topic) == numbered(range(11))
