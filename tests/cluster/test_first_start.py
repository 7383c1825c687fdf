"""What a new installation meets: health checks before any broker runs, many missing topics, and a wrong clock."""
import re
import subprocess
import time

import pytest
import wire
from load import wait_until
from mirrors import admin_of
from schema_client import errors

INVALID_TIMESTAMP = 32


@pytest.mark.parametrize("layout", ["separate-plaintext", "separate-mtls"])
def test_kafka_cluster_checks_the_controllers_before_the_brokers_start(bench):
    def tool(*words, code=0):
        done = subprocess.run(["kafka-cluster.sh", *words, *cluster.credentials.command_flags()], executable=bench.binary,
                              capture_output=True, text=True, timeout=120, check=False)
        assert done.returncode == code, done.stderr
        return done.stderr if code else done.stdout
    cluster = bench.cluster(1)
    for node in cluster.controllers:
        node.start()
    for node in cluster.controllers:
        address = f"{node.host}:{node.controller_port}"
        rows = [line.split() for line in tool("list-endpoints", "--bootstrap-controller", address).splitlines()]
        assert rows[0] == ["ID", "HOST", "PORT", "RACK", "ENDPOINT_TYPE"]
        assert sorted(rows[1:]) == [[str(c.id), c.host, str(c.controller_port), "null", "controller"] for c in cluster.controllers]
    cluster.brokers[0].start()
    assert tool("cluster-id", "--bootstrap", cluster.bootstrap()) == tool("cluster-id", "-C", address)
    assert "MISMATCHED_ENDPOINT_TYPE" in tool("cluster-id", "-C", cluster.bootstrap(), code=1)
    assert "not both" in tool("cluster-id", "-C", address, "-b", cluster.bootstrap(), code=1)


@pytest.mark.alone  # the broker waits for at most 20 s
def test_metadata_lists_all_the_topics_that_it_creates(new_cluster):
    with new_cluster(1, {"num.partitions": 1}).broker(1).connect(timeout=90) as client:
        response = client.request("Metadata", 6, topics=[{"name": f"t{i}"} for i in range(700)], allow_auto_topic_creation=True)
    assert not errors(response)
    assert len(response["topics"]) == 700


@pytest.mark.parametrize(("hours", "key"), [(8, "after"), (-8, "before")])
def test_a_refused_timestamp_is_logged_with_its_difference(new_cluster, hours, key):
    cluster = new_cluster(1)
    admin_of(cluster)("topic", "create", "orders", "-p", "1", "-c", "message.timestamp.before.max.ms=3600000")
    with cluster.broker(1).connect() as client:
        assert client.produce("orders", 0, wire.batch([b"x"], timestamp=int(time.time() + hours * 3600) * 1000))[0] == INVALID_TIMESTAMP
    pattern = rf"event=timestamp_refused tp=orders-0 ahead_of_broker_ms=(\S+) key=message.timestamp.{key}.max.ms"
    found = wait_until("the warning", lambda: re.search(pattern, cluster.broker(1).read_log()))
    assert round(int(found[1]) / 3600000) == hours
