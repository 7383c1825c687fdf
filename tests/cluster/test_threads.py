"""Network threads carry the bytes of clients and of replication, and the node reports the load of each pool."""
import json
import os
import subprocess
from pathlib import Path

import pytest
import wire
from load import wait_until

VALUE_BYTES, RECORDS = 16000, 300


def threads(broker, name):
    return [task for task in Path(f"/proc/{broker.process.pid}/task").iterdir() if (task / "comm").read_text().strip() == name]


def responds(broker):
    try:
        with broker.connect(2) as c:
            return c.request("ApiVersions", 0)["error_code"] == wire.NONE
    except TimeoutError:
        return False


def socket_bytes(broker, name):
    """What the threads of this name have read. Records are served from the tail cache, so little of it is from files."""
    return sum(int((task / "io").read_text().split()[1]) for task in threads(broker, name))


@pytest.mark.layouts(["combined-plaintext", "separate-mtls"])
def test_network_threads_read_the_records(bench, new_cluster):
    cluster = new_cluster(3, {"num.network.threads": 2, "num.io.threads": 4})

    def kvorum(*words, text=""):
        return subprocess.check_output([bench.binary, *words, "--timeout", "100s", *cluster.admin_flags()], input=text, text=True, timeout=120)

    kvorum("topic", "create", "bulk", "-p", "3")
    kvorum("produce", "bulk", text=("x" * VALUE_BYTES + "\n") * RECORDS)
    nodes = {node["node_id"]: node for node in json.loads(kvorum("status", "-o", "json"))["node_list"]}
    for broker in cluster.brokers:
        wait_until("all records on network threads", lambda b=broker: socket_bytes(b, "kv-net") > VALUE_BYTES * RECORDS, timeout=30)
        pools = {pool["pool"]: pool for pool in nodes[broker.id]["threads"]}
        assert (pools["state"]["count"], pools["network"]["count"]) == (1, 2)
        assert pools["state"]["busy_ms"] > 0 and pools["network"]["busy_ms"] > 0


@pytest.mark.layouts(["combined-plaintext"])
def test_new_connections_avoid_a_blocked_thread(new_cluster):
    broker = new_cluster(1, {"num.network.threads": 1}).broker(1)
    (thread,) = threads(broker, "kv-net")
    tracer = subprocess.Popen(["strace", "-qq", "-p", thread.name, "-o", os.devnull, "-e", "trace=sendmsg", "-e", "inject=sendmsg:delay_enter=600s"])
    try:
        wait_until("the tracer", lambda: "TracerPid:\t0" not in (thread / "status").read_text())
        assert not responds(broker)
        wait_until("a response beside the blocked thread", lambda: responds(broker))
        wait_until("the warning", lambda: "event=network_thread_blocked" in broker.read_log())
    finally:
        tracer.kill()
        tracer.wait()


def test_a_dynamic_thread_count_gets_a_warning(bench, new_cluster):
    command = [bench.binary, "config", "set", "broker", "1", "num.io.threads=4", "message.max.bytes=2000000", "--timeout", "100s"]
    done = subprocess.run([*command, *new_cluster(1).admin_flags()], capture_output=True, text=True, check=True, timeout=120)
    assert done.stderr == "kvorum: warning: in Kvorum, num.io.threads has no effect as a dynamic config\n"
