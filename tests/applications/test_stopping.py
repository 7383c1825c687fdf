"""A broker of the cluster that `kvorum init` writes finishes the logins that are under way when it stops."""
import collections
import itertools
import os
import random
import signal
import ssl
import threading
import time

import operations
import pytest
import scram
import wire
from generated import GeneratedCluster
from libraries import Library
from load import wait_until
from programs import kvorum
from schema_client import Client
from schema_codec import Request

CONSUMERS = 20
PARTITIONS = 6
MECHANISM = "SCRAM-SHA-512"


def form(bench, new_hosts, settings=None):
    cluster = GeneratedCluster(bench.binary, new_hosts(3), settings)
    bench.clusters.append(cluster)
    cluster.form()
    return cluster


def test_a_stop_finishes_logins_and_waits_only_briefly_for_a_stalled_one(bench, new_hosts):
    cluster = form(bench, new_hosts)
    node, password = cluster.broker(1), cluster.credentials.password("app")
    context = ssl.create_default_context(cafile=cluster.prod / "ca.pem")
    exchanging, greeted, stalled, late = (Client(node.port, host=node.host, tls=context) for _ in range(4))
    for client in exchanging, stalled:
        assert client.request("SaslHandshake", mechanism=MECHANISM)["error_code"] == wire.NONE
    assert greeted.request("ApiVersions", 1)["error_code"] == wire.NONE
    node.process.send_signal(signal.SIGTERM)
    wait_until("the stop", lambda: "event=stopping" in node.read_log(), pause=0.01)
    late.send_request(Request("SaslHandshake", 1, mechanism=MECHANISM))
    assert greeted.request("SaslHandshake", mechanism=MECHANISM)["error_code"] == wire.NONE
    for client in exchanging, greeted:
        scram.log_in(client.authenticate, MECHANISM, "app", password)
    with Client(node.port, host=node.host, tls=context) as status:
        status.client_id = "kvorum-cli"
        assert status.request("SaslHandshake", mechanism=MECHANISM)["error_code"] == wire.NONE
    login = cluster.credentials.command_flags()
    assert "not safe to stop" in kvorum("node", "can-stop", "2", *login).stdout
    assert late.closed(30)
    assert node.process.wait(30) == 0
    assert "event=login_failed" not in node.read_log()  # the broker has not waited for the stalled login's own timeout


class Readers:
    """Collects the values and errors of consumers that each have their own group."""

    def __init__(self):
        self.values, self.errors = collections.defaultdict(set), []

    def on_record(self, client, _topic, _partition, _offset, value):
        self.values[client].add(value)

    def on_error(self, text):
        self.errors.append(text)


@pytest.mark.long
@pytest.mark.timeout(3600)
@pytest.mark.parametrize("delay_s", [None, 2], ids=["default-delay", "2-s"])
def test_rolling_restarts_end_no_kafkajs_consumer(bench, new_hosts, note, delay_s):
    cluster = form(bench, new_hosts, delay_s and {"leader.imbalance.check.interval.seconds": delay_s})
    operations.create_topics(cluster, {"orders": PARTITIONS})
    kafkajs = Library("kafkajs", cluster.bootstrap(), f"{cluster.dir}/kafkajs.log", generated=cluster.client_folder())
    bench.others.append(kafkajs)
    readers, acknowledged, stop = Readers(), set(), threading.Event()
    names = [f"c{number}" for number in range(CONSUMERS)]
    kafkajs.listeners |= dict.fromkeys(names, readers)
    for name in names:
        operations.ask(cluster, "OffsetCommit", 7, operations.coordinator(cluster, name), group_id=name, topics=[
            {"name": "orders", "partitions": [{"partition_index": p, "committed_offset": 0} for p in range(PARTITIONS)]}])
    started = [kafkajs.ask("p", "producer", "default"), *(kafkajs.ask(name, "consumer", "default", name, "orders") for name in names)]
    assert {each.result(120) for each in started} == {None}

    def write():
        for number in itertools.takewhile(lambda _: not stop.wait(0.2), itertools.count()):
            if kafkajs.ask("p", "send", f"orders:{number % PARTITIONS}:{number}").result(120) is None:
                acknowledged.add(str(number))
    writer = threading.Thread(target=write, daemon=True)
    writer.start()
    restarts = int(os.environ.get("RESTARTS", "100"))
    for node in itertools.islice(itertools.cycle(cluster.brokers), restarts):
        node.kill(signal.SIGTERM)
        assert node.process.returncode == 0
        node.start()
        cluster.type("health", "--wait", "--timeout", "120s", "--profile", "prod")
        time.sleep(random.choice([0, 0, random.uniform(1.5, 3)]))  # with the short delay, leaders return just before the next stop
        assert not [error for error in readers.errors if "SASL" in error]
    written = len(acknowledged)
    wait_until("more writes", lambda: len(acknowledged) > written + PARTITIONS, 120)
    stop.set()
    writer.join()
    wait_until(lambda: f"every consumer to read every record: {readers.errors[-5:]}",
               lambda: all(acknowledged <= readers.values[name] for name in names), 180)
    note(f"{restarts} restarts: all {CONSUMERS} consumers read all {len(acknowledged)} records, and restarted themselves {len(readers.errors)} times")
