"""Migrations from Apache Kafka, judged by librdkafka and by the batches' bytes."""
import contextlib

import apache
import compare
import pytest
from admin_command import Admin
from compare import (
    ask,
    assert_same,
    batches,
    bounds,
    configs,
    drain,
    leaders,
    new_consumer,
    record_of,
    records,
)
from confluent_kafka import OFFSET_BEGINNING, TopicPartition
from load import wait_until
from manual import secrets, steps
from mirrors import Mirror
from traffic import CODECS, IDS_OF_BLOCK, TOPICS, Traffic, Writer, create_topics

ORDERS = [("orders", index) for index in range(3)]
IDS = [("ids", index) for index in range(2)]
LOG_APPEND_TIME = 2
SHARE_START = 7


def wait_copied(mirror, source):
    """Until the copy has what the source has now."""
    ends = {partition: bounds(source, partition)[1] for partition in leaders(source)}

    def copied(status):
        found = {(t["name"], p["partition"]): p["high_watermark"] or 0 for t in status["topics"] for p in t["partitions"]}
        assert status["halted_partitions"] == 0, status
        return all(found.get(partition, -1) >= end for partition, end in ends.items())
    mirror.wait(f"the copy reaches {ends}", copied)


def grow(source, traffic):
    create_topics(source, {"later": (1, {})})
    ask(source, "CreatePartitions", 1, timeout_ms=60000, topics=[{"name": "ledger", "count": 3, "assignments": None}])
    ask(source, "IncrementalAlterConfigs", 0, resources=[
        {"resource_type": 2, "resource_name": "orders", "configs": [{"name": "retention.bytes", "value": "5000000000"}]}])
    wait_until("the source has the new partition", lambda: ("ledger", 2) in leaders(source))
    for writer in traffic.writers:
        writer.producer.list_topics("ledger", compare.PATIENCE_S)
    traffic.partitions += [("later", 0), ("ledger", 2)]
    traffic.wait_rounds(2)


def commit_halfway(source):
    """Returns what the group has read. Its offsets carry the source's leader epochs."""
    with new_consumer(source, "billing") as consumer:
        consumer.assign([TopicPartition(*partition, OFFSET_BEGINNING) for partition in ORDERS])
        read = {partition: messages[:len(messages) * 3 // 4] for partition, messages in drain(consumer, ORDERS).items()}
        for messages in read.values():
            consumer.commit(message=messages[-1], asynchronous=False)
    return {partition: list(map(record_of, messages)) for partition, messages in read.items()}


def start_share_group(source):
    apache.ask_coordinator(source, "workers", "AlterShareGroupOffsets", 0, {"group_id": "workers", "topics": [
        {"topic_name": "orders", "partitions": [{"partition_index": 0, "start_offset": SHARE_START}]}]})


def share_start(cluster):
    response = apache.ask_coordinator(cluster, "workers", "DescribeShareGroupOffsets", 0, {"groups": [
        {"group_id": "workers", "topics": [{"topic_name": "orders", "partitions": [0]}]}]})
    return response["groups"][0]["topics"][0]["partitions"][0]["start_offset"]


def check_copy(source, target):
    """Returns the source's committed records."""
    partitions = sorted(leaders(source))
    assert sorted(leaders(target)) == partitions
    for partition in partitions:
        (start, end), (copy_start, copy_end) = bounds(source, partition), bounds(target, partition)
        assert copy_start == start, partition
        assert copy_end in (end, end + 1), partition  # the seal
        if partition[0] != "prices":  # each side's cleaner rewrites its batches
            assert_same(partition, batches(source, partition), batches(target, partition))
    seen = {}
    for isolation in "read_uncommitted", "read_committed":
        seen[isolation], copy = (records(cluster, partitions, isolation) for cluster in (source, target))
        for partition in partitions:
            assert_same((partition, isolation), seen[isolation][partition], copy[partition])
    for topic in {topic for topic, _ in partitions}:
        theirs, ours = configs(source, topic), configs(target, topic)
        assert {key: theirs[key] for key in theirs.keys() & ours.keys()} == {key: ours[key] for key in theirs.keys() & ours.keys()}, topic
    check_coverage(source, target, seen["read_uncommitted"], seen["read_committed"])
    return seen["read_committed"]


def check_coverage(source, target, written, committed):
    """The comparison has seen what it is meant to."""
    assert {batch.attributes & compare.CODEC for batch in batches(target, ORDERS[1])} == set(range(len(CODECS)))
    assert 0 < len(committed["ledger", 0]) < len(written["ledger", 0])
    assert {record.timestamp[0] for record in committed["stamped", 0]} == {LOG_APPEND_TIME}
    assert committed["prices", 0][-1].offset > len(committed["prices", 0]) + 20
    assert (committed["trimmed", 0][0].offset, bounds(source, ("trimmed", 1))) == (23, (50, 50))
    assert len(committed["large", 0][0].value) > 2000000
    assert committed["later", 0] and committed["ledger", 2]
    assert configs(target, "orders").items() >= {"retention.ms": "3600000000", "retention.bytes": "5000000000",
                                                 "max.message.bytes": "3000000", "delete.retention.ms": "123456789"}.items()


def check_group_continues(target, read, committed):
    with new_consumer(target, "billing") as consumer:
        consumer.subscribe(["orders"])
        for partition, messages in drain(consumer, ORDERS).items():
            assert messages
            assert_same(partition, committed[partition], read[partition] + list(map(record_of, messages)))


def check_new_producers(target):
    """Each has the id of a copied batch, with the same sequence number."""
    copied = {partition: batches(target, partition) for partition in IDS}
    writers = [Writer(target, transactional_id="bookkeeper"), Writer(target, enable_idempotence=True)]
    writers[0].transact(IDS, [(None, "transactional")], commit=True)
    writers[0].transact(IDS, [(None, "aborted")], commit=False)
    for partition in IDS:
        writers[1].send(partition, [(None, "idempotent")])
    writers[1].flush()
    wanted = [b"old"] * 3 * IDS_OF_BLOCK + [b"transactional", b"idempotent"]
    found = wait_until("the new records are readable", lambda: records(target, IDS),
                       accept=lambda found: all([record.value for record in found[partition]] == wanted for partition in IDS))
    for partition in IDS:
        new_ids = {batch.producer_id for batch in batches(target, partition)[len(copied[partition]):]}
        assert len(new_ids) == 2
        assert new_ids <= {batch.producer_id for batch in copied[partition]}
        assert [(partition, record.offset, record.value) for record in found[partition][-2:]] == [
            ack for writer in writers for ack in writer.acknowledged if ack[0] == partition]


def switch(mirror, source, traffic, has_share_groups):
    traffic.finish()
    read = commit_halfway(source)
    if has_share_groups:
        start_share_group(source)
    mirror("promote", "--yes")
    committed = check_copy(source, mirror.target)
    assert "The copy equals the source" in mirror("verify")
    stored = {(partition, record.offset, record.value) for partition in committed for record in committed[partition]}
    assert stored >= {ack for writer in (*traffic.writers, traffic.bookkeeper) for ack in writer.acknowledged
                      if ack[0][0] not in ("prices", "trimmed")}
    check_group_continues(mirror.target, read, committed)
    assert not has_share_groups or share_start(mirror.target) == SHARE_START
    check_new_producers(mirror.target)


def kill_leader(cluster, partition):
    broker = cluster.broker(wait_until(f"{partition} has a leader", lambda: max(0, leaders(cluster)[partition])))
    broker.kill()
    return broker


@pytest.fixture
def cleanup():
    with contextlib.ExitStack() as stack:
        yield stack


def test_a_secured_kafka_with_only_the_rights_of_the_manual(bench, new_cluster, cleanup):
    source = apache.new_kafka(bench, "4.4", 1)
    address = apache.secure(source)
    source.start()
    target = new_cluster(3, {"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users": "User:ANONYMOUS"})
    apache.wait_in_sync(source)
    traffic, mirror, admin = Traffic(source), Mirror(target, address), Admin(target.binary, source.brokers)
    cleanup.callback(traffic.stopping.set)
    admin("user", "set", "mirror", lines=["change-me"])
    admin("acl", "allow", "User:shop", "write", "topic:orders")
    mirror.write_secrets(secrets(source, address))
    refused = wait_until("the user can log in", lambda: mirror.create("--acls", "--dry-run", code=None), accept=lambda text: "to copy:" in text)
    assert "Grant Describe on the cluster" in refused
    assert "could not be checked" not in refused
    steps("A secured source", target, source).run_rest()

    plan = wait_until("the check sees the rights", lambda: mirror.admin.json(
        "mirror", "create", "old", "--source", address, "--acls", "--dry-run", code=None), accept=lambda plan: plan.get("acls") == 7)
    assert {t["name"] for t in plan["topics"] if not t["skipped"] and t["size_bytes"] is not None} == TOPICS.keys(), plan
    assert (plan["missing_users"], [f["kind"] for f in plan["findings"]]) == (["mirror"], ["users"]), plan
    mirror.create("--acls")
    traffic.start()
    wait_copied(mirror, source)
    killed = kill_leader(target, ORDERS[0])
    grow(source, traffic)
    killed.start()
    wait_copied(mirror, source)
    switch(mirror, source, traffic, has_share_groups=True)
    mirror.admin("acl", "check", "User:shop", "write", "topic:orders")
    assert not any("change-me" in broker.read_log() for broker in target.brokers)


@pytest.mark.long
@pytest.mark.parametrize("version", ["4.4", "3.9"])
def test_brokers_are_killed_on_both_sides(bench, new_cluster, cleanup, version):
    source = apache.new_kafka(bench, version, 3)
    source.start()
    apache.wait_in_sync(source)
    traffic, target = Traffic(source), new_cluster(3, layout="separate-plaintext")
    cleanup.callback(traffic.stopping.set)
    mirror = Mirror(target, source.bootstrap())
    traffic.write_backlog()
    traffic.start()
    mirror.create("--throttle", "2M")

    def progress():
        traffic.wait_rounds(3)
        wait_copied(mirror, source)
    mirror.wait("the backlog is being copied", lambda s: any(t["name"] == "backlog" and t["size_bytes"] and t["lag_records"] for t in s["topics"]))
    killed = kill_leader(source, ("backlog", 0))
    for broker in target.brokers:  # the first, which polls the source, dies together with the source's leader
        broker.kill()
        progress()
        broker.start()
        wait_until("the target is healthy", lambda: bench.healthy(target))
    killed.start()
    apache.wait_in_sync(source)
    grow(source, traffic)
    mirror.admin.controller().kill()
    kill_leader(source, ORDERS[0])  # the leader stays down, so that the switch is made without it
    progress()
    switch(mirror, source, traffic, has_share_groups=version != "3.9")
