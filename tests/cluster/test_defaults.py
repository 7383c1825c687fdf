"""Topic defaults follow the brokers' settings after a restart; placement and epochs of new topics."""
import collections
import json
import subprocess

import pytest
import wire
from layouts import ALL
from load import Failure, wait_until


def expect(what, got, wanted):
    if got != wanted:
        raise Failure(f"{what}: {got}, expected {wanted}")


def create(broker, **options):
    with broker.connect() as connection:
        expect("CreateTopics", connection.create_topic("t", **options)[0], wire.NONE)


def describe(broker):
    with broker.connect() as connection:
        return connection.metadata("t", create=False)


def restart(bench, cluster, settings):
    cluster.stop()
    for broker in cluster.nodes:
        broker.write_config(settings)
    bench.start(cluster)


def test_default_removed(bench):
    def retention():
        command = [bench.binary, "config", "explain", "retention.ms", "topic", "t", "-o", "json"]
        return json.loads(subprocess.check_output([*command, *cluster.admin_flags()], timeout=30))["value"]

    cluster = bench.cluster(1, {"log.retention.ms": 3000})
    bench.start(cluster)
    create(cluster.broker(1))
    expect("retention.ms", retention(), "3000")
    restart(bench, cluster, {})
    expect("retention.ms without the setting", retention(), "604800000")


def test_default_unclean(bench):
    cluster = bench.cluster(3)
    first, stale, leader = cluster.brokers
    bench.start(cluster)
    restart(bench, cluster, {"unclean.leader.election.enable": "true"})
    create(first, assignments=[[leader.id, stale.id]])
    stale.kill()
    wait_until("the follower has left the ISR", lambda: describe(first)["partitions"][0]["isr"] == [leader.id])
    leader.kill()
    stale.start()
    wait_until("the stale replica leads", lambda: describe(first)["partitions"][0]["leader"] == stale.id)
    expect("a warning at the start", "event=unclean_election_enabled" in first.read_log(), True)


@pytest.mark.layouts(ALL)
def test_failover_spread(bench):
    def leaders():
        return collections.Counter(p["leader"] for p in describe(cluster.broker(1))["partitions"].values())

    cluster = bench.cluster(3)
    bench.start(cluster)
    create(cluster.broker(1), partitions=12, factor=3)
    cluster.broker(3).kill()
    wait_until("the survivors lead", lambda: set(leaders()) == {1, 2})
    expect("leaders", dict(leaders()), {1: 6, 2: 6})


def test_recreated_epochs(bench):
    cluster = bench.cluster(1)
    broker = cluster.broker(1)
    bench.start(cluster)
    create(broker, partitions=1)
    restart(bench, cluster, {})
    epoch = describe(broker)["epochs"][0]
    with broker.connect() as connection:
        connection.delete_topic("t")
        create(broker, partitions=1)
        expect("leader epoch", describe(broker)["epochs"][0], epoch + 1)
        expect("Produce", connection.produce("t", 0, wire.batch([b"first"])), (wire.NONE, 0))
