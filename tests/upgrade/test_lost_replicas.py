"""Release 0.5.0 restores deleted topics without the replicas of a retired broker."""
import signal

import pytest
from admin_command import Admin
from load import expect, wait_until

RELEASE = "THIRD"
RECORDS = [f"line {i}" for i in range(10, 50)]


def warnings(admin):
    return [text for text in admin.json("status", code=None)["warnings"] if "lost replicas" in text]


@pytest.mark.layouts(["separate-mtls"])
def test_lost_replicas(bench, old, note):
    cluster = bench.cluster(4)
    *staying, retired = cluster.brokers
    for node in cluster.nodes:
        node.binary = old
    bench.start(cluster)
    admin = Admin(old, staying)
    shapes = {"even": ("1", "2"), "intended": ("1", "2"), "uneven": ("4", "3")}
    for topic, (partitions, replicas) in shapes.items():
        admin("topic", "create", topic, "-p", partitions, "-r", replicas)
        admin("produce", topic, lines=RECORDS)
    admin("topic", "rm", *shapes, "--yes")
    retired.kill(signal.SIGTERM)
    admin("node", "remove", str(retired.id), "--yes")
    for topic in shapes:
        admin("topic", "restore", topic, "--yes")
    admin("health", "--wait")
    note("the release has restored topics with too few replicas")

    cluster.brokers.remove(retired)
    expect(cluster.stop(60), "the release did not stop cleanly")
    for node in cluster.nodes:
        node.binary = bench.binary
    cluster.start()
    admin = Admin(bench.binary, staying)
    admin("health", "--wait")
    admin("config", "set", "topic", "intended", "min.insync.replicas=1")
    for topic in "even", "uneven":
        remedy = f"topic alter {topic} -r 3"
        wait_until(f"status advises {remedy}", lambda remedy=remedy: [text for text in warnings(admin) if text.endswith(remedy)], pause=0.2)
        admin(*remedy.split(), "--yes")
        expect(sorted(admin.read(topic)) == RECORDS, "%s has lost records", topic)
    wait_until("the warning is gone", lambda: not warnings(admin), pause=0.2)
    note("status names them, and its remedy adds the replicas")
