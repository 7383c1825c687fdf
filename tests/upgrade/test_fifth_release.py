"""Upgrades from release 0.7.0, whose nodes delete by the defaults of a majority."""
import time

import growth
import pytest
import refused_start
import stored_state
import test_fourth_release
import test_retention
import wire
from admin_command import Admin
from applications import Application, retry
from brokers import kill_together
from load import wait_until
from rolling import feature, finalize, start, stop, wait_healthy

RELEASE = "FIFTH"
PROMPT = {"log.retention.check.interval.ms": 100}
MONTH_MS = 30 * 86400 * 1000


@pytest.mark.parametrize("layout", ["combined-plaintext", "separate-sasl"])
def test_stored_state(bench, old, note):
    stored_state.upgrade_and_roll_back(bench, old, note, test_fourth_release.State)


@pytest.mark.parametrize("layout", ["combined-plaintext", "separate-mtls"])
def test_default_retention_goes_on(bench, old):
    test_retention.test_retention_goes_on(bench, old)


def ask(cluster, topic, api, version, **fields):
    return retry(api, lambda: Application.ask(None, Application(cluster, topic).leader(), api, version, **fields))


def write_old_record(cluster, topic):
    batch = wire.batch([b"v"], timestamp=int(time.time() * 1000) - MONTH_MS)
    return wire.produce_result(ask(cluster, topic, "Produce", 9, acks=-1, timeout_ms=10000, topic_data=[
        {"name": topic, "partition_data": [{"index": 0, "records": batch}]}]))[1]


def start_of(cluster, topic):
    return ask(cluster, topic, "ListOffsets", 1, replica_id=-1, topics=[
        {"name": topic, "partitions": [{"partition_index": 0, "timestamp": -2}]}])["topics"][0]["partitions"][0]["offset"]


def expect_kept(cluster):
    offset = write_old_record(cluster, "timed")
    wait_until("a topic's own retention applies", lambda: start_of(cluster, "timed") > offset)
    time.sleep(1)  # until the topic's leader has run a retention check
    assert start_of(cluster, "kept") == 0


def test_finalizing_names_the_node_that_retention_waits_for(bench, old):
    cluster = bench.cluster(3, PROMPT)
    for broker in cluster.brokers:
        broker.binary = old
    bench.start(cluster)
    for broker in cluster.brokers:
        stop(broker)
        start(broker, bench.binary)
        wait_healthy(bench, cluster)
    admin = Admin(bench.binary, cluster.brokers)
    wait_until("every node is known to be upgraded", lambda: feature(admin)["waiting_for_node"] is None)
    kill_together(cluster.brokers)
    for broker in cluster.brokers[:2]:
        broker.start()
    wait_until("status names the node", lambda: admin.run("status", code=None).stdout, accept=lambda text: "waits for the settings of node 3" in text)
    assert "waits for the settings of node 3" in admin.run("feature", "upgrade", "--yes").stderr
    cluster.broker(3).start()
    wait_until("the warning ends", lambda: "waits" not in admin.run("feature", "upgrade", "--yes").stderr)


def test_nodes_that_join_before_finalizing_delete_nothing(bench, old):
    cluster = bench.cluster(1, PROMPT | {"log.retention.hours": -1})
    first, voters = cluster.broker(1), cluster.voters()
    first.binary = old
    bench.start(cluster)
    admin = Admin(bench.binary, [first])
    admin("topic", "create", "kept", "-p", "1")
    admin("topic", "create", "timed", "-p", "1", "-c", "retention.ms=1000")
    write_old_record(cluster, "kept")
    stop(first)
    start(first, bench.binary)
    joining = [growth.new_node(cluster, PROMPT | {"controller.quorum.voters": voters}) for _ in range(2)]
    for binary in old, bench.binary:
        for node in joining:
            if node.alive():
                stop(node)
            start(node, binary)
            wait_until(f"node {node.id} is ready", lambda node=node: bench.healthy(cluster, node))
        wait_until("status names the difference", lambda: admin.run("status", code=None).stdout, accept=lambda text: "log.retention.ms" in text)
        expect_kept(cluster)
    assert feature(admin)["finalized"] == 10
    admin("node", "drain", "1", "--yes")
    expect_kept(cluster)
    finalize(admin)
    for node in joining:
        stop(node)
        start(node, bench.binary)
    wait_healthy(bench, cluster)
    expect_kept(cluster)


def test_clients_and_ages_name_the_old_node(bench, old):
    cluster = bench.cluster(3, {"offsets.topic.num.partitions": 3, "broker.session.timeout.ms": 30000})
    cluster.broker(3).binary = old
    bench.start(cluster)
    admin = Admin(bench.binary, cluster.brokers)
    admin("topic", "create", "t", "-p", "3")
    for partition in "012":
        admin("produce", f"t:{partition}", lines=["v"])
    for group in "abc":  # one for each coordinator
        admin("group", "reset", group, "--topic", "t", "--to-earliest", "--yes")
    leaders = [p["leader"] for p in admin.json("topic", "describe", "t")["topics"][0]["partitions"]]
    assert 3 in leaders
    for group in admin.json("group", "describe", *"abc", "--stuck-after", "1ms")["groups"]:
        assert [p["lag_ms"] is None for p in group["partitions"]] == [leader == 3 for leader in leaders]
        assert [p["stuck"] for p in group["partitions"]] == [None if 3 in (leader, group["coordinator_id"]) else True for leader in leaders]
        assert (group["lag_ms"], group["total_lag"]) == (None, 3)
    assert "because node 3 runs a release before 0.8.0" in admin.run("group", "ls").stderr

    with cluster.broker(1).connect() as on_new, cluster.broker(3).connect() as on_old:
        for client in on_new, on_old:
            client.api_versions()
        listed = admin.json("client", "ls", "client:faults", code=1)
        assert listed["warnings"] == ["node 3 runs a release before 0.8.0, so its clients are missing"]
        assert "node 3 runs a release before 0.8.0" in admin("top", "-n", "1", "--interval", "100ms")
        assert "node 3 runs a release before 0.8.0, so its connections stay open" in admin("client", "disconnect", "client:faults", "--yes", code=1)
        assert on_new.closed(30)
        on_old.api_versions()
    assert "request_rejected" not in cluster.broker(3).read_log()


def test_a_refused_start_changes_nothing(bench, old):
    refused_start.start_on_finalized_directories(bench, old)
