"""Remedies that are taken from the real output and typed as they stand. See remedies.py for those that other files test."""
import os
import shutil
from pathlib import Path

import pytest
from admin_command import Admin
from load import wait_until
from remedies import advised, type_line

VALUES = [str(i) for i in range(50)]


def with_orders(cluster, *flags):
    admin = Admin(cluster.binary, cluster.brokers)
    admin("topic", "create", "orders", "-p", "1", *flags)
    admin("produce", "orders", lines=VALUES)
    return admin


def wait_status(admin, part, present=True):
    return wait_until(f"'{part}' in status: {present}", lambda: admin("status", code=None), pause=0.3,
                      accept=lambda text: text and (part in text) == present)


def fill_disk(admin, topic):
    """Returns what status says then."""
    def write():
        admin.run("perf", topic, "-n", "1000", "--rate", "0", "--size", "10000", "-q", code=None, timeout="1s")
        return admin("status", code=None)
    return wait_until("the disk is full", write, accept=lambda text: "is full" in text)


def follow(cluster, admin, command):
    """Types the command that status advises, which must end the advice."""
    type_line(cluster, advised(wait_status(admin, f"kvorum {command}"), command))
    wait_status(admin, f"kvorum {command}", present=False)


def test_offsets_with_one_replica_get_more(new_cluster):
    cluster = new_cluster(3, {"offsets.topic.replication.factor": 1})
    admin = with_orders(cluster)
    admin("group", "reset", "billing", "--topic", "orders", "--to-offset", "20", "--yes")
    follow(cluster, admin, "rebalance")
    assert admin("consume", "orders", "-G", "billing", "-e").split() == VALUES[20:]


@pytest.mark.parametrize("layout", ["separate-mtls"])
def test_a_controller_gets_its_vote(new_cluster):
    cluster = new_cluster()
    admin = with_orders(cluster)
    admin("quorum", "remove", "103", "--yes")
    follow(cluster, admin, "quorum add")
    assert admin.read("orders") == VALUES


def test_a_weak_quorum_gets_its_voters(new_cluster):
    cluster = new_cluster(3)
    admin = with_orders(cluster)
    admin("quorum", "remove", "2", "--yes")
    wait_status(admin, "2 voters and survives no failure")
    follow(cluster, admin, "quorum add")
    cluster.broker(1).kill()
    admin("topic", "create", "afterwards", "-r", "2")
    assert admin.read("orders") == VALUES


def test_a_cordon_of_a_directory_ends(bench):
    cluster = bench.cluster(1)
    [broker] = cluster.brokers
    broker.write_config(bench.settings({"log.dirs": f"{broker.dir},{broker.dir}-second"}))
    bench.start(cluster)
    admin = with_orders(cluster)
    admin("dir", "cordon", "1", broker.dir)
    follow(cluster, admin, "dir uncordon")
    assert admin.read("orders") == VALUES


@pytest.mark.parametrize("layout", ["separate-mtls"])
@pytest.mark.parametrize("brokers, corrected, minimum", [(3, {}, 2), (5, {"min.insync.replicas": 3}, 3)], ids=["default", "five"])
def test_weak_defaults_that_outlive_the_files_are_raised(bench, new_cluster, brokers, corrected, minimum):
    cluster = new_cluster(brokers, {"min.insync.replicas": 1, "log.flush.interval.messages": 10000})
    admin = with_orders(cluster, "-r", str(minimum + 1))
    assert "less durable" not in admin("status", code=None)
    assert cluster.stop(60)
    for node in cluster.nodes:
        node.write_config(corrected)
    bench.start(cluster)
    wait_status(admin, "A topic needs more replicas than the new minimum")
    for setting in f"min.insync.replicas={minimum}", "log.flush.interval.messages=1":
        follow(cluster, admin, f"config set broker all {setting}")
    admin("health", "--wait")
    cluster.broker(admin.json("topic", "describe", "orders")["topics"][0]["partitions"][0]["leader"]).kill()
    admin("produce", "orders", lines=["after"])
    assert admin.read("orders") == [*VALUES, "after"]


def test_a_record_that_is_too_large_gets_room(new_cluster):
    cluster = new_cluster(1)
    admin = with_orders(cluster, "-c", "max.message.bytes=2000")
    type_line(cluster, advised(admin("produce", "orders", lines=["x" * 5000], code=1), "config set"))
    admin("produce", "orders", lines=["x" * 5000])
    assert admin.read("orders") == [*VALUES, "x" * 5000]


@pytest.mark.smoke
def test_a_full_disk_gets_space_or_loses_only_the_named_topic(bench):
    cluster, volumes = bench.cluster_on_volumes([1], 48, nodes=1)
    bench.start(cluster)
    admin = with_orders(cluster)
    admin("topic", "create", "large", "-p", "1")
    Path(volumes[1].ballast).write_bytes(bytes(24 << 20))
    text = fill_disk(admin, "large")
    assert text.index("enlarge the volume") < text.index("delete its older records for good")
    written = admin.read("large")
    volumes[1].relieve()
    admin("health", "--wait")
    assert written and admin.read("large")[:len(written)] == written

    assert "large loses" in type_line(cluster, advised(fill_disk(admin, "large"), "config set", NAME="large", MS=1)).err
    admin("health", "--wait")
    assert admin.read("orders") == VALUES


def test_an_only_replica_moves_off_a_full_disk(bench):
    cluster, small = bench.cluster(1), bench.volume("small", 24).path
    [broker] = cluster.brokers
    broker.write_config(bench.settings({"log.dirs": f"{broker.dir},{small}"}))
    bench.start(cluster)
    admin = with_orders(cluster)
    admin("dir", "move", "1", small, "orders", "--yes")
    assert "move replicas off it" in fill_disk(admin, "orders")
    written = admin.read("orders")
    type_line(cluster, f"kvorum dir move 1 {broker.dir} orders")
    admin("health", "--wait")
    assert written[:len(VALUES)] == VALUES and admin.read("orders")[:len(written)] == written


def test_an_unclean_election_comes_after_starting_the_node_and_keeps_the_tail(new_cluster):
    cluster = new_cluster()
    admin = with_orders(cluster, "-r", "2", "-c", "min.insync.replicas=1")
    admin("group", "reset", "billing", "--topic", "orders", "--to-earliest", "--yes")
    state = admin.json("topic", "describe", "orders")["topics"][0]["partitions"][0]
    follower, leader = map(cluster.broker, sorted(state["replicas"], key=lambda node: node == state["leader"]))
    follower.kill()
    admin("produce", "orders", lines=["tail"])
    admin("group", "reset", "billing", "--topic", "orders", "--to-latest", "--yes")
    leader.kill()
    follower.start()
    wait_until("the follower runs", lambda: Admin(cluster.binary, [follower]).run("health", "--local", code=None).returncode == 0)
    text = wait_status(admin, f"Start node {leader.id}, or accept data loss")
    type_line(cluster, advised(text, "leader elect"))
    assert admin.read("orders") == VALUES
    leader.start()
    wait_status(admin, "kvorum stray ls")
    admin("stray", "restore", "orders", "--as", "saved", "--yes")
    assert admin.read("saved")[-1] == "tail"
    admin("produce", "orders", lines=["new"])
    admin("group", "reset", "billing", "--topic", "orders", "--to-offset", str(len(VALUES)), "--yes")
    assert admin("consume", "orders", "-G", "billing", "-e") == "new\n"


def test_a_replaced_directory_that_returns_is_moved_aside(new_cluster):
    cluster = new_cluster()
    admin = with_orders(cluster)
    node = cluster.broker(3)

    def start_without_directory():
        node.kill()
        os.rename(node.dir, f"{node.dir}.old")
        node.start()
        admin("health", "--wait")

    start_without_directory()
    node.kill()
    shutil.rmtree(node.dir)
    os.rename(f"{node.dir}.old", node.dir)
    node.start()
    assert "move it aside and keep it" in wait_status(admin, "already replaced")
    start_without_directory()
    assert admin.read("orders") == VALUES
