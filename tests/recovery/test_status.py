"""What status, health and the metrics say in a disaster, and the procedure for a hanging transaction."""
import http.client
import json
import os
import re
import shutil
import signal
import threading
from pathlib import Path

import pytest
from admin_command import Admin
from applications import Transactions
from brokers import free_ports, kill_together
from load import wait_until
from page import Procedure
from remedies import advised, type_line
from segments import corrupt

UNHEALTHY = 10


def output(admin, command):
    done = admin.run(command, code=None)
    return done.stdout + done.stderr


def wait_for_text(admin, command, *parts):
    return wait_until(f"{command} says {parts}", lambda: output(admin, command), pause=0.3,
                      accept=lambda text: all(part in text for part in parts))


def with_metrics(bench, cluster, settings=None):
    for broker, port in zip(cluster.brokers, free_ports(len(cluster.brokers)), strict=True):
        broker.http_port = port
        broker.write_config(bench.settings({"kvorum.http.listener": f"127.0.0.1:{port}", **(settings or {})}))
    bench.start(cluster)
    return cluster


def http_get(broker, path):
    connection = http.client.HTTPConnection("127.0.0.1", broker.http_port, timeout=60)
    try:
        connection.request("GET", path)
        return connection.getresponse().read().decode()
    finally:
        connection.close()


def metric(broker, name):
    found = re.search(rf"^{name} (\S+)$", http_get(broker, "/metrics?partitions=false"), re.MULTILINE)
    return found and float(found[1])


def partition(admin, topic):
    return admin.json("topic", "describe", topic)["topics"][0]["partitions"][0]


def transaction_records(admin):
    done = admin.run("topic", "describe", "__transaction_state", "-o", "json", code=None)
    return sum(p["high_watermark"] or 0 for p in json.loads(done.stdout)["topics"][0]["partitions"]) if done.stdout else 0


def lose_commit_marker(cluster, admin):
    """A committed record stays without its marker, because the only replica that had the marker is replaced as leader."""
    admin("topic", "create", "orders", "-p", "1", "-r", "2", "-c", "min.insync.replicas=1")
    producer = Transactions(cluster, "orders", "billing")
    admin("produce", "orders", lines=["before"])
    producer.write("committed")
    state = partition(admin, "orders")
    leader = cluster.broker(state["leader"])
    (follower,) = (cluster.broker(i) for i in state["replicas"] if i != leader.id)
    before = transaction_records(admin)
    follower.kill()
    producer.end(commit=True)
    # Without the delayed Complete record, the next coordinator would write the marker again.
    wait_until("Prepare and Complete are committed", lambda: transaction_records(admin) >= before + 2)
    leader.kill()
    follower.start()
    wait_until("the follower is elected", lambda: admin.run("leader", "elect", "--unclean", "orders", "--yes", code=None)
               and partition(admin, "orders")["leader"] == follower.id, pause=0.3)
    leader.start()
    admin("produce", "orders", lines=["after"])
    return producer


@pytest.mark.parametrize("layout", ["separate-mtls", pytest.param("combined-plaintext", marks=pytest.mark.long)])
def test_a_hanging_transaction_is_named_and_aborted(new_cluster):
    cluster = new_cluster()
    admin = Admin(cluster.binary, cluster.brokers)
    admin("topic", "create", "audit", "-p", "1")
    live = Transactions(cluster, "audit", "slow")
    live.write("still open")
    producer = lose_commit_marker(cluster, admin)
    # While a coordinator moves, the commands can only say that the transaction may hang.
    wait_until("the preferred leaders are back", lambda: admin.json("topic", "describe", "orders", "__transaction_state")["topics"], pause=0.3,
               accept=lambda topics: all(p["leader"] == p["replicas"][0] for t in topics for p in t["partitions"]))

    text = wait_for_text(admin, "health", "degraded", f"producer {producer.id} hangs in orders-0", "stop at offset 1",
                         "kvorum txn abort --topic orders:0")
    assert "audit" not in "".join(line for line in text.splitlines() if "hangs" in line)
    admin("health", code=UNHEALTHY)
    assert "kvorum txn abort --topic orders:0" in admin("status")
    state = partition(admin, "orders")
    assert (state["last_stable_offset"], state["high_watermark"]) == (1, 3)
    assert admin.read("orders", "--isolation", "read_committed") == ["before"]

    type_line(cluster, advised(text[:text.index("txn abort")], "consume", FILE="saved.jsonl"))
    assert [json.loads(line)["value"] for line in Path(cluster.dir, "saved.jsonl").read_text().splitlines()] == ["committed", "after"]

    steps = Procedure(cluster, "A hanging transaction", {"OFFSET": 1})
    rows = steps.run("find-hanging").out.splitlines()[1:]
    assert [row.split() for row in rows] == [["orders", "0", "1", str(producer.id), "0", "billing", "hanging"]]
    assert "committed" in steps.run("consume").out
    assert "even of those that were committed" in steps.run("abort").err
    admin.wait_committed("orders", ["before", "after"])
    assert admin.json("txn", "find-hanging")["transactions"] == []
    admin("health", "--wait")
    live.end(commit=True)
    admin.wait_committed("audit", ["still open"])


def test_metrics_tell_a_hanging_transaction_from_a_slow_one(bench):
    cluster = with_metrics(bench, bench.cluster(1))
    admin, broker = Admin(cluster.binary, cluster.brokers), cluster.broker(1)
    admin("topic", "create", "orders", "-p", "1")
    Transactions(cluster, "orders", "billing").write("open")
    wait_until("the transaction is old", lambda: metric(broker, "kvorum_oldest_transaction_seconds") >= 5, pause=0.5)
    assert (metric(broker, "kvorum_open_transactions"), metric(broker, "kvorum_hanging_transactions")) == (1, 0)
    admin("health")
    admin("topic", "rm", "__transaction_state", "--yes")
    wait_until("it hangs", lambda: metric(broker, "kvorum_hanging_transactions") == 1, pause=0.2)
    admin("health", code=UNHEALTHY)
    broker.kill()
    broker.start()
    wait_until("a new leader names it, and the cluster never looks healthy", lambda: admin.run("health", code=None),
               accept=lambda done: done.returncode == 0 or "hangs in orders-0" in done.stdout + done.stderr)
    admin("health", code=UNHEALTHY)


def test_a_command_waits_for_a_stalled_node_until_its_timeout(bench):
    cluster = with_metrics(bench, bench.cluster(1))
    admin, process = Admin(cluster.binary, cluster.brokers), cluster.broker(1).process
    process.send_signal(signal.SIGSTOP)
    assert "timed out" in admin.run("group", "ls", timeout="1500ms", code=4).stderr
    threading.Timer(2.5, process.send_signal, [signal.SIGCONT]).start()
    admin("group", "ls")


def test_a_log_that_is_corrupt_to_its_end_is_named(bench):
    """Without the epoch file, a corrupt batch between two leader epochs cannot be bounded to a range."""
    cluster = with_metrics(bench, bench.cluster(1))
    admin, broker = Admin(cluster.binary, cluster.brokers), cluster.broker(1)
    admin("topic", "create", "orders", "-p", "1")
    for value in "abc":
        admin("produce", "orders", lines=[value])
        assert cluster.stop(60)
        if value != "c":
            bench.start(cluster)
    batch = corrupt(broker, "orders", 1)
    batch.path.with_name("leader-epoch-checkpoint").unlink()
    Path(broker.dir, ".kafka_cleanshutdown").unlink()
    cluster.start()
    wait_for_text(admin, "health", "unavailable", f"orders-0 is corrupt from offset 1 on, in {batch.path}",
                  "kvorum leader elect orders:0 --unclean --dry-run")
    assert metric(broker, "kvorum_corrupt_logs") == metric(broker, "kvorum_node_problems") == 1


def test_a_lost_majority_points_to_the_recovery(new_cluster):
    cluster = new_cluster(settings={"offsets.topic.num.partitions": 50})
    admin = Admin(cluster.binary, cluster.brokers)
    admin("topic", "create", "early", "-p", "1")
    admin("produce", "early", lines=["a"])
    admin("consume", "early", "-G", "billing", "-e")
    admin("topic", "rm", "early", "--yes")
    admin("topic", "create", "orders", "-p", "3")
    wait_until("node 1 has the topic", lambda: os.path.isdir(f"{cluster.broker(1).dir}/orders-2"))
    kill_together(cluster.brokers[1:])
    for node in cluster.brokers[1:]:
        shutil.rmtree(node.dir)
    advice = "stop node 1 and run there: kvorum quorum recover --config FILE"
    text = wait_for_text(admin, "health", "unavailable", advice, "Start node 2 or node 3", "have no leader")
    assert re.search(r"have no leader: orders-\d, orders-\d, __consumer_offsets", text), text

    for node in cluster.brokers[1:]:
        node.start()
    text = wait_for_text(admin, "status", "3 of 3 nodes up", advice, "data directory has changed on nodes 2 and 3")
    assert "none can be written" in text, text
    led = re.search(r"below min.insync.replicas: orders-(\d)", text)[1]
    wait_for_text(admin, "status", "· no controller")  # until it resigns, node 1 serves readers as usual
    admin("consume", "orders", "--partition", led, "-e")
    assert "partitions with a leader: 53/53" not in text
    admin("health", code=UNHEALTHY)


@pytest.mark.parametrize("layout", ["separate-plaintext"])
def test_what_status_promises_without_controllers_is_true(new_cluster):
    cluster = new_cluster()
    admin = Admin(cluster.binary, cluster.brokers)
    admin("topic", "create", "orders", "-p", "1")
    admin("produce", "orders", lines=["a"])
    kill_together(cluster.controllers[1:])
    wait_for_text(admin, "status", "1 of 1 partitions can be read, and 1 can be written", "stop node 101 and run there")
    admin("produce", "orders", "--acks", "1", lines=["b"])
    wait_until("both records are read", lambda: admin.read("orders") == ["a", "b"])


def test_a_disk_that_fills_up_and_a_cordon_are_warnings(bench):
    cluster, disks = bench.cluster_on_volumes([1], 1024)
    with_metrics(bench, cluster)
    admin = Admin(cluster.binary, cluster.brokers)
    for topic, records in ("small", 1), ("large", 100):
        admin("topic", "create", topic, "-p", "1", "-r", "2")
        admin("produce", topic, lines=["x" * 1000] * records)
    sizes = {topic["name"]: topic["size_bytes"] for topic in admin.json("topic", "ls")["topics"]}
    assert 2000 < sizes["small"] < 3000 and 200000 < sizes["large"] < 220000
    assert admin.json("topic", "describe", "large")["topics"][0]["size_bytes"] == sizes["large"]
    assert partition(admin, "large")["size_bytes"] == sizes["large"] // 2
    assert re.search(r"^large .* \d+(\.\d)? K$", admin("topic", "ls"), re.MULTILINE)
    assert "disk of node 1" not in admin("status")

    volume = shutil.disk_usage(disks[1].path)
    with open(disks[1].ballast, "wb") as ballast:
        os.posix_fallocate(ballast.fileno(), 0, volume.free - volume.total * 13 // 100)
    admin("node", "drain", "3", "--yes")
    for command in "status", "health":
        text = wait_for_text(admin, command, "warning: the disk of node 1 is 8", "kvorum topic ls", "kvorum node drain 3 --cancel")
    assert admin("health", "--wait") == "healthy\n"
    assert re.search(r"^ +1 running .* 1\d\d(\.\d)? M 127", admin("status"), re.MULTILINE)
    assert [node["cordoned"] for node in admin.json("status")["node_list"]] == [False, False, True]
    assert [metric(broker, "kvorum_cordoned") for broker in cluster.brokers] == [0, 0, 1]

    admin(*re.search(r"kvorum (node drain .*)", text)[1].split(), "--yes")
    disks[1].relieve()
    wait_until("the warnings end", lambda: not re.search("cordoned|disk of node 1", output(admin, "health")))
    assert admin.read("large") == ["x" * 1000] * 100
