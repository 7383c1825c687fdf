"""A deleted topic loses copies or brokers before it is restored."""
import json
import os
import shutil
import signal

import pytest
from admin_command import Admin
from load import wait_until
from test_trash import (
    FAILED,
    directories,
    fill,
    records,
    wait_directories,
    wait_healthy,
)


def partitions(admin, topic):
    return admin.json("topic", "describe", topic)["topics"][0]["partitions"]


def retire(admin, broker):
    """Returns the warnings of both commands."""
    drained = admin.run("node", "drain", str(broker.id), "--yes")
    broker.kill(signal.SIGTERM)
    return drained.stderr, admin.run("node", "remove", str(broker.id), "--yes").stderr


@pytest.mark.parametrize("layout", ["separate-mtls"])
def test_the_replication_factor_returns_after_a_broker_was_retired(new_cluster):
    cluster = new_cluster(4)
    admin = Admin(cluster.binary, cluster.brokers[:3])
    admin("topic", "create", "orders", "-p", "4", "-r", "3")
    admin("topic", "create", "wide", "-p", "1", "-r", "4")
    for topic in "orders", "wide":
        fill(admin, topic)
    before = records(admin, "orders")
    wait_healthy(admin)
    admin("topic", "rm", "orders", "wide", "--yes")
    warnings = retire(admin, cluster.broker(4))

    admin("topic", "restore", "orders", "--yes")
    wait_healthy(admin)
    assert [sorted(p["isr"]) for p in partitions(admin, "orders")] == [[1, 2, 3]] * 4
    assert "2" in admin("config", "get", "topic", "orders", "min.insync.replicas").split()
    assert records(admin, "orders") == before
    assert directories(cluster, "*-stray") == []
    for text in warnings:
        assert '"orders" loses copies of 3 partition' in text and "no other running broker" not in text

    assert "fewer replicas" in admin("topic", "restore", "wide", "--yes", code=FAILED)
    result = admin.json("topic", "restore", "wide", "--yes", "--accept-loss")
    assert (result["status"], result["plan"]["losses"]) == ("incomplete", ["replicas"])
    assert len(records(admin, "wide")) == 300


@pytest.mark.parametrize("layout", ["separate-mtls"])
def test_the_last_copies_leave_with_a_broker(new_cluster):
    cluster = new_cluster(2)
    admin = Admin(cluster.binary, cluster.brokers)
    admin("topic", "create", "single", "-p", "1", "-r", "1")
    admin("topic", "create", "spread", "saved", "-p", "2", "-r", "1")
    for topic in "single", "spread", "saved":
        fill(admin, topic)
    leaving = cluster.broker(partitions(admin, "single")[0]["leader"])
    admin = Admin(cluster.binary, [b for b in cluster.brokers if b is not leaving])
    admin("topic", "rm", "single", "spread", "saved", "--yes")
    plan = admin.run("node", "remove", str(leaving.id), "--dry-run", "-o", "json")
    saved = admin.json("trash", "ls", "saved")["topics"][0]["topic_id"]
    admin("topic", "restore", saved, "--yes")
    retire(admin, leaving)

    for flags in [], ["--accept-loss"]:
        assert "no broker has a copy" in admin("topic", "restore", "single", "--yes", *flags, code=FAILED)
    assert {t["topic"]: t["last_copies"] for t in json.loads(plan.stdout)["deleted_topics"]} == {"single": 1, "spread": 1, "saved": 1}
    assert f"kvorum topic restore {saved}" in plan.stderr and len(records(admin, "saved")) == 300
    assert "none: no copy is left" in admin("topic", "restore", "spread", "--dry-run")
    assert admin.json("topic", "restore", "spread", "--yes", code=FAILED)["status"] == "refused"
    assert "what was left of" in admin("topic", "restore", "spread", "--yes", "--accept-loss")
    assert 0 < len(records(admin, "spread")) < 300

    leaving.start()  # as the refusal advises
    admin.run("health", "--wait")
    wait_until("the copy is back", lambda: admin.json("trash", "ls", "single")["topics"][0]["complete_partitions"])
    admin("topic", "restore", "single", "--a", "back", "--yes")
    assert len(records(admin, "back")) == 300


@pytest.mark.parametrize("damage", ["erased", "emptied", "segment deleted"])
def test_a_log_is_lost_in_the_trash(new_cluster, damage):
    cluster = new_cluster(1)
    admin = Admin(cluster.binary, cluster.brokers)
    admin("topic", "create", "orders", "-p", "1")
    fill(admin, "orders")
    admin("topic", "rm", "orders", "--yes")
    wait_directories(cluster, "*-trash", 1)
    assert cluster.stop()
    [segment] = directories(cluster, "*-trash/*.log")
    if damage == "erased":
        shutil.rmtree(segment.parent)
    elif damage == "emptied":
        os.truncate(segment, 0)
    else:
        segment.unlink()
    cluster.start()
    wait_healthy(admin)
    done = admin.run("topic", "restore", "orders", "--yes", code=FAILED)
    assert 'restored "' not in done.stdout
    assert any(text in done.stderr for text in ("no broker has a copy", "instead of 300", "0 to 299")), done.stderr


def test_a_log_disappears_after_the_broker_has_listed_it(new_cluster):
    cluster = new_cluster(1)
    admin = Admin(cluster.binary, cluster.brokers)
    admin("topic", "create", "orders", "unused", "-p", "1")
    admin("produce", "orders", lines=["lost"])
    wait_directories(cluster, "unused-0/*.log", 1)
    admin("topic", "rm", "orders", "unused", "--yes")
    wait_directories(cluster, "*-trash", 2)
    assert cluster.stop()
    cluster.start()
    wait_healthy(admin)
    shutil.rmtree(*directories(cluster, "orders-*-trash"))
    assert "orders-0 is empty" in admin("topic", "restore", "orders", "--yes", code=FAILED)
    assert admin.json("topic", "restore", "unused", "--yes")["status"] == "restored"
