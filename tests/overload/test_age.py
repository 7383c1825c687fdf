"""An old cluster with the memory of the Helm chart's defaults is still monitored, backed up, restarted and repaired."""
import json
import os
import re
import shutil
import signal
import subprocess
import time
import urllib.request

import aging
import pytest
import wire
from claims import free_ports
from load import wait_until
from mirrors import admin_of
from schema_codec import Request
from watch import MB

MEMORY = {"kvorum.memory.max.bytes": 256 * MB, "kvorum.http.query.memory.max.bytes": 256 * MB}  # as in a container of 1 GiB
# What a week leaves on each broker.
GROUPS, PRODUCERS, COMMITS = 1500, 3000, 4000


def start(bench, nodes, settings):
    cluster = bench.cluster(nodes)
    for broker in cluster.brokers:
        [broker.http_port] = free_ports(1)
        broker.write_config(bench.settings(MEMORY | settings | {"kvorum.http.listener": f"127.0.0.1:{broker.http_port}"}))
    bench.start(cluster)
    admin_of(cluster)("topic", "create", "orders", "-p", str(aging.PARTITIONS))
    return cluster


def get(broker, path):
    with urllib.request.urlopen(f"http://127.0.0.1:{broker.http_port}{path}", timeout=60) as response:
        return response.read().decode()


def scrape(broker):
    """Returns the broker's metrics, checked by promtool. promtool's exit status 3 only means advice on style."""
    text = get(broker, "/metrics")
    done = subprocess.run(["promtool", "check", "metrics"], input=text, capture_output=True, text=True, check=False)
    assert done.returncode in (0, 3), done.stderr[-500:]
    return text


def seconds(action):
    began = time.monotonic()
    action()
    return time.monotonic() - began


def add_member(cluster, group):
    """Adds a member with an assignment, and with a session that outlasts the test."""
    [node] = aging.coordinators(cluster, [group])
    with cluster.broker(node).connect(60) as client:
        joined = client.request("JoinGroup", 2, group_id=group, session_timeout_ms=1800000, rebalance_timeout_ms=60000, member_id="",
                                protocol_type="consumer", protocols=[{"name": "range", "metadata": b""}])
        assert client.request("SyncGroup", 1, group_id=group, generation_id=joined["generation_id"], member_id=joined["member_id"],
                              assignments=[{"member_id": joined["member_id"], "assignment": b""}])["error_code"] == wire.NONE


@pytest.mark.parametrize(("groups", "partitions"), [(7000, 12), pytest.param(55000, 1, marks=pytest.mark.long)])
def test_finished_groups_do_not_cost_the_monitoring(bench, note, groups, partitions):
    cluster = start(bench, 1, {})
    broker, admin = cluster.broker(1), admin_of(cluster)
    aging.commit(cluster, "orders", ["running", "died"])
    add_member(cluster, "running")
    small = scrape(broker)
    assert 'kafka_consumergroup_lag{consumergroup="died"' in small and "kvorum_consumergroup_scrape_complete 1" in small
    aging.add_finished_groups(cluster, "orders", groups, partitions)
    with broker.connect() as client:
        response = client.request("IncrementalAlterConfigs", 0, resources=[{"resource_type": 32, "resource_name": "died", "configs": [
            {"name": "kvorum.stuck.after.ms", "config_operation": 0, "value": "1000"}]}])
        assert response["responses"][0]["error_code"] == wire.NONE
    admin("produce", "orders:0", lines=["unread"])
    text = wait_until("the dead consumer's series", lambda: scrape(broker), 120, accept=lambda text: 'stuck_seconds{consumergroup="died"' in text)
    assert len(re.findall('kafka_consumergroup_lag{consumergroup="running"', text)) == aging.PARTITIONS
    assert 'kafka_consumergroup_lag{consumergroup="report-' not in text
    assert "kvorum_consumergroup_scrape_complete 0" in text
    listing = json.loads(get(broker, "/api/v1/lag"))
    assert "running" in {group["group"] for group in listing["groups"]}
    assert listing["too_many"] == (len(listing["groups"]) < groups + 2) == (not listing["complete"])
    note(f"a scrape has {len(text) / MB:.1f} MB and takes {seconds(lambda: get(broker, '/metrics')):.1f} s; the console lists {len(listing['groups'])} groups")


@pytest.mark.parametrize("age", [1, pytest.param(10, marks=pytest.mark.long)])
def test_an_old_cluster(bench, tmp_path, note, age):
    cluster = start(bench, 3, {"kvorum.bucket.dir": tmp_path})
    admin, victim, witness = admin_of(cluster), cluster.broker(3), cluster.broker(1)
    admin("topic", "create", "events", "-p", "1", "-c", "internal.segment.bytes=16384")
    aging.add_finished_groups(cluster, "orders", 3 * GROUPS * age)
    aging.add_producers(cluster, "events", PRODUCERS * age)
    aging.add_commits(cluster, "orders", 3 * COMMITS * age)
    size = max(len(scrape(broker)) for broker in cluster.brokers)
    scrape_s = seconds(lambda: get(witness, "/metrics"))
    assert json.loads(get(witness, "/api/v1/lag"))["groups"]
    assert admin.json("status")["verdict"] == "healthy"
    admin("backup", "create")
    memory = max(broker.rss_bytes() for broker in cluster.brokers)
    assert memory < MEMORY["kvorum.memory.max.bytes"]
    moved = aging.coordinators(cluster, [f"service-{number}" for number in range(25)])[victim.id]

    def wait_healthy():
        wait_until("a healthy cluster", lambda: bench.healthy(cluster), 120)

    def serves(group):
        [node] = aging.coordinators(cluster, [group])
        if node == victim.id:
            return False
        with cluster.broker(node).connect() as client:
            return client.request("OffsetFetch", 5, group_id=group, topics=None)["error_code"] == wire.NONE
    victim.kill()
    failover_s = seconds(lambda: [wait_until("the group", lambda group=group: serves(group), pause=0.02) for group in moved])
    start_s = seconds(lambda: (victim.start(), wait_healthy()))
    victim.kill(signal.SIGTERM)
    shutil.rmtree(victim.dir)
    replacement_s = seconds(lambda: (victim.start(), wait_healthy()))
    assert len(admin.read("events")) == PRODUCERS * age
    assert len([name for name in os.listdir(f"{victim.dir}/events-0") if name.endswith(".log")]) > 10 * age
    note(f"{memory / MB:.0f} MB of memory; a scrape of {size / MB:.1f} MB in {scrape_s:.2f} s; the groups fail over in {failover_s:.2f} s; "
         f"a start after a kill takes {start_s:.1f} s, and with an empty disk {replacement_s:.1f} s")


@pytest.mark.long
@pytest.mark.parametrize(("memory_mb", "topics"), [(256, 7000), (512, 14000)])
def test_the_configs_of_as_many_topics_as_the_manual_says(bench, memory_mb, topics):
    cluster = start(bench, 1, {"kvorum.memory.max.bytes": memory_mb * MB})
    names = [f"topic-with-a-name-of-usual-length-{number}" for number in range(topics * 3 // 2)]

    def describe(some):
        return Request("DescribeConfigs", 1, include_synonyms=True,
                       resources=[{"resource_type": 2, "resource_name": name, "configuration_keys": None} for name in some])
    with cluster.broker(1).connect(300) as client:
        for first in range(0, len(names), 1000):
            client.request("CreateTopics", 2, timeout_ms=200000, topics=[
                {"name": name, "num_partitions": 1, "replication_factor": 1} for name in names[first:first + 1000]])
        client.send_request(describe(names[:topics]))
        assert len(client.receive().data) > topics * 1000
        client.send_request(describe(names))
        assert client.closed(60)
    log = cluster.broker(1).read_log()
    assert "Name fewer topics" in log and ("raise kvorum.memory.max.bytes" in log) == (memory_mb < 512)
