"""Replicas with corrupt records repair themselves from each other."""
import re
import subprocess
from pathlib import Path

import pytest
import wire
from admin_command import Admin
from load import wait_until
from page import Procedure
from segments import corrupt, segments

RECORDS = 600
REPAIRED = re.compile(r"event=repaired tp=orders-0 from=(\d+) to=(\d+) source=\d+ bytes=(\d+)")


def value(offset):
    return f"{offset:06}".ljust(6000, ".")


def fill(cluster, replicas):
    """The topic `orders`, in several batches and segments."""
    admin = Admin(cluster.binary, cluster.brokers)
    admin("topic", "create", "orders", "-p", "1", "-r", str(replicas), "-c", "segment.bytes=1048576")
    for first in range(0, RECORDS, RECORDS // 12):
        admin("produce", "orders", lines=[value(offset) for offset in range(first, first + RECORDS // 12)])
    return admin


def repairs(node):
    """(first offset, end offset, bytes) of each repair that the node has logged."""
    return [tuple(map(int, found)) for found in REPAIRED.findall(node.read_log(errors="replace"))]


def stray_logs(cluster):
    return [path for node in cluster.brokers for path in Path(node.dir).glob("*-stray")]


def leader(admin):
    node_id = wait_until("a leader", lambda: max(0, admin.json("topic", "describe", "orders")["topics"][0]["partitions"][0]["leader"]))
    return admin.brokers[0].cluster.broker(node_id)


@pytest.mark.parametrize("layout", ["separate-mtls"])
@pytest.mark.smoke
def test_a_flipped_bit_in_each_replica_needs_no_operator(bench, new_cluster):
    cluster = new_cluster(3, {"kvorum.scrub.interval.ms": 2000})
    admin = fill(cluster, 3)
    assert cluster.stop()
    # The last byte of the records, the length field and the leader epoch, which the checksum does not cover.
    bad = [corrupt(node, "orders", offset, at=at) for node, offset, at in zip(cluster.brokers, (60, 260, 410), (None, 10, 15))]
    cluster.start()
    wait_until("the cluster runs", lambda: admin.run("topic", "describe", "orders", code=None).returncode == 0)

    assert admin.read("orders") == [value(offset) for offset in range(RECORDS)]
    for node, batch in zip(cluster.brokers, bad):
        assert wait_until(f"node {node.id} has repaired its replica", lambda n=node: repairs(n)) == [
            (batch.first, batch.last + 1, batch.size)]
    assert not stray_logs(cluster)
    assert cluster.stop()
    for node in cluster.brokers:
        subprocess.run([cluster.binary, "log", "dump", "--verify", *segments(node, "orders")], check=True, stdout=subprocess.DEVNULL)


def test_the_repair_waits_for_the_replica_with_the_good_copy(bench, new_cluster):
    cluster = new_cluster(3, {"kvorum.scrub.interval.ms": 2000})
    admin = fill(cluster, 3)
    assert cluster.stop_nodes([cluster.broker(3)], 30)  # as the last leader, it would be waited for
    assert cluster.stop()
    running = cluster.brokers[:2]
    bad, _ = [corrupt(node, "orders", 60) for node in running]
    for node in running:
        node.start()
    admin = Admin(cluster.binary, running)
    steps = Procedure(cluster, "Corrupt records")
    wait_until("health names the missing replica", lambda: "does not respond" in steps.run("kvorum health", code=None).text, pause=0.2)
    text = " ".join(steps.run("kvorum health", code=None).text.split())
    assert f"orders-0 is corrupt at offsets {bad.first} to {bad.last} in " in text
    assert bad.path.name in text

    admin("produce", "orders", lines=["while corrupt"])
    with leader(admin).connect() as client:
        error, _, records = client.fetch("orders", 0, bad.first)
        assert (error, len(records)) == (wire.NOT_LEADER_OR_FOLLOWER, 0)  # what this old version gets for KAFKA_STORAGE_ERROR
        assert next(wire.values(client.fetch("orders", 0, bad.last + 1)[2]))[0] == bad.last + 1

    with subprocess.Popen([cluster.binary, "consume", "orders", "-O", str(bad.first), "-n", "1", "--timeout", "30s",
                           *cluster.admin_flags(running)], stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as reader:
        try:
            assert re.search(r"waiting for orders-0: .*KAFKA_STORAGE_ERROR.*kvorum health", reader.stderr.readline())
            steps.run("kvorum server")
            assert reader.communicate(timeout=120)[0] == value(bad.first) + "\n"
        finally:
            reader.kill()
    wait_until("the cluster is healthy", lambda: steps.run("kvorum health", code=None).code == 0, pause=0.2)
    assert admin.read("orders") == [value(offset) for offset in range(RECORDS)] + ["while corrupt"]
    assert not stray_logs(cluster)


def bytes_received(node):
    """On all open TCP connections of the process, by the kernel's count."""
    sockets = subprocess.run(["ss", "-tinpHO"], capture_output=True, text=True, check=True).stdout.splitlines()
    counts = [re.search(r"bytes_received:(\d+)", line) for line in sockets if f"pid={node.process.pid}," in line]
    return sum(int(count[1]) for count in counts if count)


@pytest.mark.long
def test_repairing_one_batch_of_2_gb_transfers_under_1_percent(bench, new_cluster):
    cluster = new_cluster(3, {"kvorum.scrub.interval.ms": 2000})
    admin = Admin(cluster.binary, cluster.brokers)
    admin("topic", "create", "orders", "-p", "1", "-r", "3")
    subprocess.run([cluster.binary, "perf", "orders", "-n", "21000", "--size", "100000", "--rate", "0", "-q", *cluster.admin_flags()],
                   check=True, timeout=280, stdout=subprocess.DEVNULL)
    wait_until("all replicas are in sync", lambda: bench.healthy(cluster), 120)
    victim = cluster.broker(3)
    assert cluster.stop_nodes([victim], 60)
    size = sum(path.stat().st_size for path in segments(victim, "orders"))
    assert size >= 2_000_000_000
    bad = corrupt(victim, "orders", 1000)
    victim.start()

    assert wait_until("the repair", lambda: repairs(victim), 200, 0.5) == [(bad.first, bad.last + 1, bad.size)]
    received = bytes_received(victim)
    print(f"partition: {size} bytes; batch: {bad.size} bytes; received since the start: {received} bytes")
    assert bad.size <= received < size // 100
    assert not stray_logs(cluster)
