"""What a standby does with its source's groups, and what it says about those that it leaves behind."""
import time

import pytest
from applications import GROUP, Application, Consumer, ShareConsumer, Transactions
from data import commit, committed, delete_records, describe, fill, values
from load import wait_until
from mirrors import Mirror, admin_of
from remedies import advised


def after_a_poll(mirror, source):
    """Each poll reads the topics before the groups, so the third new topic shows that one has run from start to end."""
    for _ in range(3):
        name = f"probe-{time.monotonic_ns()}"
        admin_of(source)("topic", "create", name, "-p", "1")
        mirror.wait("a poll", lambda status, name=name: name in [t["name"] for t in status["topics"]])


def wait_offset(target, group, offset):
    wait_until(f"{group} is at {offset}", lambda: committed(target, group) == [offset])


def group_ids(cluster):
    return {line.split()[0] for line in admin_of(cluster)("group", "ls", "--no-headers").splitlines()}


def begin(mirror, source, *configs):
    admin_of(source)("topic", "create", "in", "out", "-p", "1", *configs)
    fill(source, "in", range(30))
    fill(source, "out", range(10))
    commit(source, "app", "in", 10)
    mirror.create()
    mirror.wait_copied({"in": 30, "out": 10})
    wait_offset(mirror.target, "app", 10)


@pytest.mark.layouts(["combined-plaintext", "separate-mtls"])
def test_a_failover_skips_no_input(layout, new_cluster):
    target = new_cluster(3, layout=layout)
    source = new_cluster()
    mirror = Mirror(target, source.bootstrap())
    begin(mirror, source)
    mirror("alter", "--throttle", "1K")
    admin_of(source)("produce", "out", lines=["x" * 500000] * 20)
    commit(source, "app", "in", 30)
    commit(source, "new", "in", 30)
    after_a_poll(mirror, source)
    assert committed(target, "app") == [10]
    wait_offset(target, "new", 0)    # without an offset, it could start at the end
    wait_until("status says why", lambda: "group offsets wait for out: partition 0 is behind" in mirror("status"))
    source.brokers[0].kill()
    mirror("failover", "--yes")
    assert committed(target, "app")[0] <= len(values(target, "out")) < 30


def test_offsets_and_purges_wait_for_a_transaction(mirror, source, target):
    begin(mirror, source, "--config", "retention.ms=-1")
    producer = Transactions(source, "out", "app-1")
    producer.write("result")
    commit(source, "app", "in", 30)
    delete_records(source, "in", 30)    # as Kafka Streams does to a repartition topic
    after_a_poll(mirror, source)
    assert (committed(target, "app"), len(values(target, "in"))) == ([10], 30)
    mirror.wait("the reason", lambda status: "open transaction" in status["offsets_wait_for"]["reason"])
    producer.end(True)
    wait_offset(target, "app", 30)
    wait_until("the copy is purged", lambda: describe(target, "in")["partitions"][0]["log_start"] == 30)
    mirror.wait("nothing waits", lambda status: status["offsets_wait_for"] is None)


def test_offsets_wait_for_a_halted_partition(mirror, source, target):
    begin(mirror, source)
    mirror("pause")
    mirror.wait("it is paused", lambda status: status["state"] == "paused")
    fill(source, "out", range(10, 30))
    delete_records(source, "out", 15)
    commit(source, "app", "in", 30)
    mirror("resume")
    after_a_poll(mirror, source)
    assert committed(target, "app") == [10]
    wait_until("status says why", lambda: "group offsets wait for out: partition 0 has halted" in mirror("status"))
    mirror("recopy", "out", "--yes")
    wait_offset(target, "app", 30)


def test_a_forced_promotion_skips_no_input(mirror, source, target):
    begin(mirror, source)
    mirror("pause")
    mirror.wait("it is paused", lambda status: status["state"] == "paused")
    fill(source, "out", range(10, 30))
    delete_records(source, "out", 15)
    commit(source, "app", "in", 30)
    mirror("resume")
    mirror.wait("a halt", lambda status: status["state"] == "halted")
    done = mirror.admin.run("mirror", "promote", mirror.name, "--yes", "--force")
    assert committed(target, "app") == [len(values(target, "out"))] == [10]
    assert "all groups keep the last offsets for which the copy was complete" in done.stderr


def test_verify_names_offsets_that_the_source_deleted(new_cluster, source):
    target = new_cluster(3, layout="separate-mtls")
    mirror = Mirror(target, source.bootstrap())
    begin(mirror, source)
    commit(source, "app", "out", 3)
    commit(source, "gone", "in", 5)
    Application(source, "in", "queue").to_coordinator(GROUP, "AlterShareGroupOffsets", group_id="queue", topics=[
        {"topic_name": "in", "partitions": [{"partition_index": 0, "start_offset": 1}]}])
    wait_until("all is copied", lambda: mirror.admin.run("mirror", "verify", mirror.name, code=None).returncode == 0)
    mirror("pause")    # so that verify does not wait
    admin_of(source)("group", "rm", "gone", "--yes")
    assert "not compared: group gone, which the source does not list" in mirror("verify")
    for group, offset in ("app", 10), ("queue", 1):
        admin_of(source)("group", "rm-offsets", group, "in", "--yes")
        shown = mirror("verify", code=1)
        assert f"{group}: its offset of in-0 is none on the source, and {offset} here" in shown
        assert "gone" not in mirror("verify", "--topics", "out")
        mirror.admin(*advised(shown, "group rm-offsets", GROUP=group, TOPIC="in").split()[1:], "--yes")
    mirror.admin("group", "rm", "gone", "--yes")
    mirror("resume")
    commit(source, "app", "out", 4)
    wait_offset(target, "app", 4)
    assert "gone" not in mirror("verify")


@pytest.mark.long
def test_a_dropped_group_expires(new_cluster, source):
    target = new_cluster(settings={"offsets.retention.minutes": 1, "offsets.retention.check.interval.ms": 500})
    begin(Mirror(target, source.bootstrap()), source)
    commit(source, "gone", "in", 5)
    wait_offset(target, "gone", 5)
    fill(target, "own", [1])
    for cluster, group, topic in (target, "prepared", "own"), (source, "queue", "in"), (source, "old-queue", "in"):
        Application(cluster, topic, group).to_coordinator(GROUP, "AlterShareGroupOffsets", group_id=group, topics=[
            {"topic_name": topic, "partitions": [{"partition_index": 0, "start_offset": 1}]}])
    wait_until("the share group is copied", lambda: "old-queue" in group_ids(target))
    admin_of(source)("group", "rm", "gone", "old-queue", "--yes")
    wait_until("the group expires", lambda: not committed(target, "gone"), 100, 2)
    wait_until("the share group expires", lambda: "old-queue" not in group_ids(target), 100, 2)
    assert group_ids(target) >= {"prepared", "queue"}
    assert committed(target, "app") == [10]


def test_a_skipped_group_raises_a_warning(mirror, source, target):
    begin(mirror, source)
    Consumer(target, "in", "app")
    mirror.wait("the group is skipped", lambda status: status["skipped_groups"])
    assert "mirror old skips 1 group" in mirror.admin.run("health").stderr


def test_the_check_names_what_it_leaves_behind(mirror, source, target):
    for cluster, topic in (source, "in"), (target, "own"):
        fill(cluster, topic, range(3))
        commit(cluster, "billing", topic, 1)
    commit(source, "audit", "in", 1)
    admin_of(source)("config", "set", "group", "audit", "consumer.session.timeout.ms=50000")
    with source.brokers[0].connect() as client:
        client.request("AlterClientQuotas", entries=[{"entity": [{"entity_type": "user", "entity_name": "etl"}],
                                                      "ops": [{"key": "producer_byte_rate", "value": 1e6}]}])
    shown = mirror.create("--dry-run")
    assert "group billing: it has had members or commits here" in shown
    assert "group audit: its configs are not copied" in shown
    assert "quota user=etl: it is not copied" in shown
    assert "audit" not in mirror.admin("group", "ls")
    mirror.admin(*advised(shown, "group rm").split()[1:], "billing", "--yes")
    mirror.admin(*advised(shown, "quota set").split()[1:], "user:etl", "produce=1M")
    assert "etl" in mirror.admin("quota", "ls")
    mirror.create()
    wait_until("the group is copied", lambda: committed(target, "billing") == committed(source, "billing"))


def test_a_share_group_that_would_repeat_records_is_named(mirror, source):
    admin_of(source)("topic", "create", "jobs", "-p", "1")
    worker = ShareConsumer(source, "jobs", "workers")
    fill(source, "jobs", range(12))
    member = {"group_id": "workers", "member_id": worker.id}
    with source.brokers[0].connect() as client:
        wait_until("the records are acquired", lambda: any(p["acquired_records"] for t in client.request(
            "ShareFetch", 1, **member, share_session_epoch=0, max_wait_ms=500, max_bytes=1 << 20, max_records=100, batch_size=100,
            topics=[{"topic_id": worker.topic_id, "partitions": [{"partition_index": 0}]}])["responses"] for p in t["partitions"]))
        client.request("ShareAcknowledge", 1, **member, share_session_epoch=-1, topics=[{"topic_id": worker.topic_id, "partitions": [
            {"partition_index": 0, "acknowledgement_batches": [{"first_offset": 2, "last_offset": 11, "acknowledge_types": [1]}]}]}])
        client.request("ShareGroupHeartbeat", **member, member_epoch=-1)
    mirror.create()
    mirror.wait_copied({"jobs": 12})
    assert "share group workers: up to 10 acknowledged records" in mirror("promote", "--yes")
