"""The audit log at any level, the types of its JSON fields, and the key that a limit's line advises."""
import json

import pytest
import wire
from admin_command import Admin
from applications import TRANSACTION, Consumer, Transactions
from confluent_kafka import KafkaError, Producer
from layouts import LAYOUTS
from load import wait_until

SETTINGS = {"kvorum.log.format": "json", "offsets.topic.num.partitions": 1, "transaction.state.log.num.partitions": 1}


def without_duplicates(pairs):
    assert len(dict(pairs)) == len(pairs), pairs
    return dict(pairs)


def lines(cluster):
    return [json.loads(line, object_pairs_hook=without_duplicates) for node in cluster.nodes
            for line in node.read_log().split("\n")[:-1] if line.startswith("{")]


def logged(cluster, event, **fields):
    """Waits for the first such line, and returns all."""
    def matching():
        found = (json.loads(line) for node in cluster.nodes for line in node.read_log().split("\n")[:-1]
                 if f'"event":"{event}"' in line)
        return [line for line in found if fields.items() <= line.items()]
    return wait_until(f"a line {event} with {fields}", matching, 30, pause=0.1)


def with_orders(cluster):
    admin = Admin(cluster.binary, cluster.brokers)
    admin("topic", "create", "orders", "-p", "1")
    admin("produce", "orders", lines=list("abcde"))
    return admin


@pytest.mark.parametrize("layout", [LAYOUTS["separate-mtls"]], ids=str)
def test_resets_and_aborts_name_who_made_them(new_cluster):
    cluster = new_cluster(3, SETTINGS)
    admin = with_orders(cluster)
    for offset in "14":
        admin("group", "reset", "billing", "--topic", "orders", "--to-offset", offset, "--yes")
    for previous, offset in (-1, 1), (1, 4):
        logged(cluster, "set_offset", principal="User:admin", group="billing", topic="orders", partition=0,
               previous_offset=previous, offset=offset)
    producer = Transactions(cluster, "orders", "payments")
    producer.write("withdrawn")
    producer.end(commit=False)
    producer.write("discarded")
    admin("txn", "abort", "payments", "--yes")
    [line] = logged(cluster, "abort_transaction")
    assert (line["component"], line["principal"], line["transactional_id"]) == ("audit", "User:admin", "payments")


def test_no_level_hides_a_change(new_cluster):
    cluster = new_cluster(1, SETTINGS | {"kvorum.log.level": "error"})
    admin = with_orders(cluster)
    admin("user", "set", "alice", lines=["only-for-tests"])
    logged(cluster, "set_credential", user="alice")
    admin("config", "set", "logger", "1", "audit=ERROR")
    producer = Transactions(cluster, "orders", "slow")
    producer.epoch = producer.to_coordinator(TRANSACTION, "InitProducerId", 2, transactional_id="slow",
                                             transaction_timeout_ms=1000)["producer_epoch"]
    producer.to_coordinator(TRANSACTION, "AddOffsetsToTxn", 3, transactional_id="slow", producer_id=producer.id,
                            producer_epoch=producer.epoch, group_id="billing")
    logged(cluster, "abort_transaction", transactional_id="slow", reason="timeout")
    admin("topic", "rm", "orders", "--yes")
    logged(cluster, "delete_topic", topic="orders")
    assert {line["component"] for line in lines(cluster) if line["level"] != "error"} == {"audit"}


@pytest.mark.parametrize("layout", [LAYOUTS["separate-plaintext"]], ids=str)
def test_an_automatic_unclean_election_is_audited(new_cluster):
    cluster = new_cluster(2, SETTINGS | {"kvorum.log.level": "error"})
    first, second = cluster.brokers
    admin = Admin(cluster.binary, [first])
    admin("topic", "create", "orders", "-p", "1", "-r", "2", "-c", "unclean.leader.election.enable=true", "-c", "min.insync.replicas=1")
    second.kill()
    admin("produce", "orders", lines=["lost"])
    first.kill()
    second.start()
    logged(cluster, "elect_unclean_leader", component="audit", tp="orders-0", leader=2)


def test_consumers_do_not_flood_the_audit_log(new_cluster):
    cluster = new_cluster(1, SETTINGS)
    with_orders(cluster)
    member = Consumer(cluster, "orders", "members")
    member.commit(3)
    with cluster.broker(1).connect() as client:
        def commit(group, offset):
            return client.request("OffsetCommit", 10, group_id=group, generation_id_or_member_epoch=-1, topics=[
                {"topic_id": member.topic_id, "partitions": [{"partition_index": 0, "committed_offset": offset}]},
            ])["topics"][0]["partitions"][0]["error_code"]
        assert commit("members", 0) != wire.NONE
        assert {commit(group, offset) for offset in range(30) for group in "ab"} == {wire.NONE}
        commit("last", 1)
    logged(cluster, "set_offset", group="last", topic="orders")
    assert [line["group"] for line in logged(cluster, "set_offset")] == [*"ab" * 10, "last"]
    assert [line["group"] for line in logged(cluster, "frequent_commits")] == ["a", "b"]


def test_each_json_key_has_one_type(new_cluster):
    cluster = new_cluster(3, SETTINGS | {"kvorum.log.level": "debug"})
    admin = with_orders(cluster)
    name = 'say "é" \\x22 node=1 node=2 node=3 ok'
    admin("topic", "create", "2027", "-p", "1")
    admin("config", "set", "topic", "orders", "compression.type=zstd")
    admin("config", "set", "broker", "1", "max.connections=1000")
    admin("config", "set", "group", name, "consumer.session.timeout.ms=50000")
    [line] = logged(cluster, "set_config", resource="Group")
    assert (line["name"], line["value"]) == (name, "50000")
    cluster.stop()
    types = {}
    for line in lines(cluster):
        for key, value in line.items():
            types.setdefault(key, set()).add(type(value))
    assert {key for key, found in types.items() if len(found) > 1 or key.endswith("_text")} == set()
    assert (types["topic"], types["name"], types["term"]) == ({str}, {str}, {int})


def test_no_setting_is_advised_for_the_largest_batch(new_cluster):
    large = 200 << 20
    cluster = new_cluster(1, SETTINGS | {"message.max.bytes": large, "socket.request.max.bytes": large, "kvorum.memory.max.bytes": 2 << 30})
    with_orders(cluster)
    producer, errors = Producer({"bootstrap.servers": cluster.bootstrap(), "message.max.bytes": large}), []
    producer.produce("orders", bytes(129 << 20), on_delivery=lambda error, _: errors.append(error and error.code()))
    producer.flush(120)
    assert errors == [KafkaError.RECORD_LIST_TOO_LARGE]
    assert [line["key"] for line in logged(cluster, "limit_reached", subject="orders")] == ["none"]
