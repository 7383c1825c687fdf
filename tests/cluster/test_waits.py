"""Requests that Kafka accepts, from a client that never repeats one, and the failover hint for kafkajs."""
import contextlib
import signal
import struct
import time

import pytest
import wire
from applications import GROUP, TRANSACTION, Application, Transactions, retry
from brokers import paused
from layouts import ALL
from load import wait_until
from schema_client import errors
from schema_codec import Request

TOPIC = "orders"
NOT_LEADER, REBALANCE_IN_PROGRESS = 6, 27
# Only the test moves leaders, also on a busy machine.
SETTINGS = {"broker.session.timeout.ms": 9000, "auto.leader.rebalance.enable": "false", "group.initial.rebalance.delay.ms": 0,
            "offsets.topic.num.partitions": 1, "transaction.state.log.num.partitions": 1}


@pytest.fixture
def cluster(new_cluster):
    made = new_cluster(3, SETTINGS)
    with made.broker(1).connect() as c:
        assert c.create_topic(TOPIC, 6, 3)[0] == wire.NONE
    return made


def coordinator_of(app, kind):
    found = retry("a coordinator", lambda: app.ask(app.any_broker(), "FindCoordinator", 3, key=app.name, key_type=kind))
    return app.cluster.broker(found["node_id"])


class Consumer(Application):
    """The only member of a classic group."""

    def __init__(self, cluster, name, partitions, protocol="RoundRobinAssigner", session_ms=120000):
        super().__init__(cluster, TOPIC, name)
        self.protocol, self.session_ms = protocol, session_ms
        self.identity = {"group_id": name, "member_id": ""}
        self.join()
        assert self.assign(partitions) == wire.NONE

    def join(self):
        joined = self.to_coordinator(GROUP, "JoinGroup", 3, group_id=self.name, member_id=self.identity["member_id"],
                                     session_timeout_ms=self.session_ms, rebalance_timeout_ms=60000, protocol_type="consumer",
                                     protocols=[{"name": self.protocol, "metadata": b""}])
        assert len(joined["members"]) == 1
        self.identity |= {"member_id": joined["member_id"], "generation_id": joined["generation_id"]}
        return joined["generation_id"]

    def assign(self, partitions):
        topic = wire.string(TOPIC) + wire.array([struct.pack(">i", p) for p in partitions])
        assignment = struct.pack(">h", 0) + wire.array([topic]) + struct.pack(">i", 0)
        with coordinator_of(self, GROUP).connect() as c:
            return c.request("SyncGroup", 3, assignments=[{"member_id": self.identity["member_id"], "assignment": assignment}],
                             **self.identity)["error_code"]


def fetch(connection, partition, version=11, max_wait_ms=100):
    connection.send_request(Request("Fetch", version, max_wait_ms=max_wait_ms, min_bytes=1, topics=[
        {"topic": TOPIC, "partitions": [{"partition": partition, "fetch_offset": 0, "partition_max_bytes": 1000}]}]))
    return connection


def end_request(producer):
    return Request("EndTxn", 1, transactional_id=producer.name, producer_id=producer.id, producer_epoch=producer.epoch, committed=True)


@pytest.mark.layouts(ALL)
def test_commit_on_a_connection_from_before_the_failover(cluster):
    producer = Transactions(cluster, TOPIC, "billing")
    producer.write("invoice")
    first = coordinator_of(producer, TRANSACTION)
    with contextlib.ExitStack() as stack:
        connections = {b: stack.enter_context(b.connect()) for b in cluster.brokers if b is not first}
        first.kill(signal.SIGTERM)
        producer.to_coordinator(TRANSACTION, "DescribeTransactions", transactional_ids=[producer.name])
        old = connections[coordinator_of(producer, TRANSACTION)]
        old.send_request(end_request(producer))
        assert not errors(old.receive_response())


@pytest.mark.layouts(["separate-mtls"])
def test_commit_waits_for_a_slow_follower(cluster):
    producer = Transactions(cluster, TOPIC, "billing")
    producer.write("invoice")
    coordinator = coordinator_of(producer, TRANSACTION)
    with coordinator.connect() as c:
        with paused([next(b for b in cluster.brokers if b is not coordinator)]):
            c.send_request(end_request(producer))
            time.sleep(3)
        assert not errors(c.receive_response())


@pytest.mark.layouts(ALL)
def test_pause_of_all_nodes_fails_nothing(cluster):
    member = Consumer(cluster, "workers", [0], session_ms=10000)
    with coordinator_of(member, GROUP).connect() as group, member.leader().connect() as reader, member.leader().connect() as writer:
        for connection in group, reader, writer:
            connection.api_versions()  # the broker has finished the handshake
        fetch(reader, 0, max_wait_ms=5000)
        with paused(cluster.nodes):
            time.sleep(20)  # over two session timeouts
            writer.send_produce(TOPIC, 0, wire.batch([b"order"]), timeout_ms=30000)
        assert not errors(reader.receive_response())
        assert not errors(writer.receive_response())
        assert not errors(group.request("Heartbeat", 3, **member.identity))


@pytest.mark.layouts(["separate-mtls"])
def test_offsets_are_readable_below_the_minimum_isr(cluster):
    member = Consumer(cluster, "workers", [0])
    coordinator = coordinator_of(member, GROUP)
    for broker in cluster.brokers:
        if broker is not coordinator:
            broker.kill()
    wait_until("one replica in sync", lambda: len(retry("a leader", member.describe)["partitions"][0]["isr_nodes"]) == 1)
    found = member.to_coordinator(GROUP, "OffsetFetch", 4, group_id=member.name, topics=[{"name": TOPIC, "partition_indexes": [0]}])
    assert found["topics"][0]["partitions"][0]["committed_offset"] == -1


def test_kafkajs_leader_rebalances_only_for_new_assignments(cluster):
    kafkajs, java = Consumer(cluster, "kafkajs", [0]), Consumer(cluster, "java", [0], protocol="range")
    assert (kafkajs.join(), kafkajs.assign([0])) == (1, wire.NONE)
    assert (kafkajs.join(), kafkajs.assign([0, 1])) == (1, REBALANCE_IN_PROGRESS)
    assert (kafkajs.join(), kafkajs.assign([0, 1])) == (2, wire.NONE)
    assert java.join() == 2


@pytest.mark.layouts(ALL)
def test_only_a_stranded_kafkajs_consumer_gets_a_hint(cluster):
    app = Application(cluster, TOPIC, "kafkajs")
    coordinator = coordinator_of(app, GROUP)
    led = {b: [p["partition_index"] for p in app.describe()["partitions"] if cluster.broker(p["leader_id"]) is b]
           for b in cluster.brokers if b is not coordinator}
    kafkajs = Consumer(cluster, "kafkajs", [own for own, _ in led.values()])
    Consumer(cluster, "java", [other for _, other in led.values()], protocol="range")

    def errors_on_a_new_connection(broker, partition, version=11):
        with broker.connect() as c:
            return errors(fetch(c, partition, version).receive_response())

    with contextlib.ExitStack() as stack:
        waiting = {b: fetch(stack.enter_context(b.connect(timeout=90)), own, max_wait_ms=60000) for b, (own, _) in led.items()}
        coordinator.kill()
        for broker, (own, other) in led.items():
            assert errors(waiting[broker].receive_response()) == {NOT_LEADER}
            assert not all(errors(fetch(waiting[broker], own).receive_response()) for _ in range(3))
            assert not errors_on_a_new_connection(broker, other)
            assert not errors_on_a_new_connection(broker, own, version=12)
            with broker.connect() as named:
                named.request("ApiVersions", 3, client_software_name="librdkafka", client_software_version="2.0.2")
                assert not errors(fetch(named, own).receive_response())
            with broker.connect() as aiokafka:
                aiokafka.request("ApiVersions", 0)
                assert not errors(fetch(aiokafka, own).receive_response())
            assert len(waiting[broker].request("Metadata", 6, topics=[{"name": TOPIC}])["brokers"]) == 2
    assert kafkajs.join() == 1
    wait_until("the hints end", lambda: not any(errors_on_a_new_connection(b, own) for b, (own, _) in led.items()))


def test_hint_is_repeated_while_the_consumer_stays_away(cluster):
    kafkajs = Consumer(cluster, "kafkajs", range(6))
    coordinator = coordinator_of(kafkajs, GROUP)
    partition = next(p for p in kafkajs.describe()["partitions"] if p["leader_id"] != coordinator.id)
    with cluster.broker(partition["leader_id"]).connect() as c:
        coordinator.kill()
        for _ in range(2):
            wait_until("a hint", lambda: errors(fetch(c, partition["partition_index"]).receive_response()) == {NOT_LEADER})


def test_no_hint_while_a_twin_is_healthy(cluster):
    stranded, twin = Consumer(cluster, "stranded", range(6)), Consumer(cluster, "twin", range(6))
    coordinator = coordinator_of(stranded, GROUP)
    partition = next(p for p in twin.describe()["partitions"] if p["leader_id"] != coordinator.id)

    def is_hinted():
        with cluster.broker(partition["leader_id"]).connect() as c:
            return errors(fetch(c, partition["partition_index"]).receive_response()) == {NOT_LEADER}

    twin.to_coordinator(GROUP, "OffsetCommit", 5, group_id=twin.name, member_id=twin.identity["member_id"], generation_id_or_member_epoch=1,
                        topics=[{"name": TOPIC, "partitions": [{"partition_index": p, "committed_offset": 0} for p in range(6)]}])
    coordinator.kill()
    wait_until("a hint", is_hinted)
    twin.join()
    wait_until("the hints end", lambda: not any(is_hinted() for _ in range(10)))
    twin.to_coordinator(GROUP, "LeaveGroup", 1, group_id=twin.name, member_id=twin.identity["member_id"])
    wait_until("a hint", is_hinted)
