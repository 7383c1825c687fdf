"""A short tour of the product on each layout: write, kill, a transaction, each kind of group, and a move."""
import os

import applications
import pytest
import wire
from admin_command import Admin
from applications import Consumer, ShareConsumer, Transactions, retry
from layouts import LAYOUTS
from load import expect, wait_until
from schema_client import Client, errors

CLIENT = {"reconnect.backoff.max.ms": 300, "topic.metadata.refresh.interval.ms": 500}
SMOKE = ("combined-plaintext", "separate-mtls")
JOBS = [f"job {number}" for number in range(5)]


def kill_under_load(bench, cluster, admin, load, victims):
    """At most one of the victims is a broker."""
    dead = {node.id for node in victims}
    leaders = load.wait_full()["leaders"]
    led = [str(partition) for partition, leader in enumerate(leaders) if leader in dead]
    if led:
        load.ask(f"watch {leaders[int(led[0])]} {','.join(led)}", "watching")
    for node in victims:
        node.kill()
    if led:
        load.hear("recovered", 60)  # another broker has acknowledged a record of each
    wait_until("a running node is the controller", lambda: admin.controller().id not in dead)
    expect(not bench.healthy(cluster), "the cluster is healthy without the nodes %s", dead)
    for node in victims:
        node.start()
    wait_until("the cluster is healthy again", lambda: bench.healthy(cluster))
    load.wait_full()


def kill_controller_and_leader(bench, cluster, admin, load):
    controller = admin.controller()
    leader = cluster.broker(next(node for node in load.wait_full()["leaders"] if node != controller.id))
    # Two of three combined nodes would take the quorum with them.
    for victims in [[controller, leader]] if cluster.layout.separate else [[leader], [controller]]:
        kill_under_load(bench, cluster, admin, load, victims)
    return f"controller {controller.id} and leader {leader.id} were killed, and writing went on"


def move(cluster, admin):
    admin("topic", "create", "moved", "-p", "1", "-r", "1")
    admin("produce", "moved", lines=JOBS)
    topic = applications.Application(cluster, "moved")
    source = retry("moved has a leader", topic.leader)
    targets = [b.id for b in cluster.brokers if b is not source]
    with source.connect(60, "admin") as client:
        response = client.request("AlterPartitionReassignments", timeout_ms=30000, topics=[
            {"name": "moved", "partitions": [{"partition_index": 0, "replicas": targets}]}])
    expect(not errors(response), "AlterPartitionReassignments: %s", response)
    wait_until("the source has deleted its replica", lambda: not os.path.exists(os.path.join(source.dir, "moved-0")))
    retry("the move ends", lambda: sorted(topic.describe()["partitions"][0]["isr_nodes"]) == targets)
    expect(admin.read("moved") == JOBS, "the moved records differ")
    return f"a partition moved from broker {source.id} to {targets}"


def refuse_outsiders(cluster):
    for broker in cluster.brokers:
        try:
            with Client(broker.port, host=broker.host) as client:
                response = client.request("Metadata", topics=[{"name": "load"}])
        except (wire.Closed, ConnectionError):
            response = None
        expect(response is None, "broker %d serves a client without credentials: %s", broker.id, response)
        if cluster.layout.has_acls:
            with broker.connect(user="stranger") as client:
                found = errors(client.request("Metadata", topics=[{"name": "load"}]))
            expect(found == {wire.TOPIC_AUTHORIZATION_FAILED}, "a user without ACLs gets the errors %s", found)
    return "clients without credentials or ACLs are refused"


@pytest.mark.parametrize("layout", [pytest.param(name, marks=[pytest.mark.smoke] * (name in SMOKE)) for name in LAYOUTS])
def test_tour(bench, note):
    cluster = bench.cluster(settings=applications.SETTINGS)
    bench.start(cluster)
    admin = Admin(bench.binary, cluster.brokers)
    load = bench.load(cluster, groups=(1, 2), settings=CLIENT)
    load.start()
    note("librdkafka writes with acks=all, and reads in a classic group")

    admin("topic", "create", "ledger", "jobs", "-p", "1", "-r", "3")
    producer = Transactions(cluster, "ledger", "tour")
    producer.write("aborted")
    producer.end(commit=False)
    producer.write("open during the kills")
    consumer, worker = Consumer(cluster, "jobs", "consumers"), ShareConsumer(cluster, "jobs", "workers")
    admin("produce", "jobs", lines=JOBS)
    consumer.commit(5)
    worker.expect_next(range(5))
    note(kill_controller_and_leader(bench, cluster, admin, load))

    admin.wait_committed("ledger", [])
    producer.end(commit=True)
    admin.wait_committed("ledger", ["open during the kills"])
    note("a transaction that was open during the kills commits, and an aborted one stays hidden")

    admin("produce", "jobs", lines=JOBS)
    expect(consumer.committed() == 5, "the consumer group has lost its offset")
    consumer.commit(10)
    expect(consumer.committed() == 10, "the consumer group's offset did not advance")
    worker.expect_next(range(5, 10))
    note("the members of a consumer group and of a share group continue where they were")

    note(move(cluster, admin))
    if cluster.layout.security != "plaintext":
        note(refuse_outsiders(cluster))
    verdict = load.verdict(at_least=30)
    expect(cluster.stop(60), "a node did not stop cleanly")
    note(verdict)
