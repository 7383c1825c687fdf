"""Restarts onto another build, one node at a time or all together."""

from brokers import kill_together
from load import expect, wait_until

CLIENT = {"reconnect.backoff.max.ms": 300, "topic.metadata.refresh.interval.ms": 500}


def stop(broker):
    broker.process.terminate()
    expect(broker.process.wait(60) == 0, "node %d exits with %s after SIGTERM", broker.id, broker.process.returncode)


def start(broker, binary):
    broker.binary = binary
    broker.start()


def wait_healthy(bench, cluster):
    wait_until("the cluster is healthy", lambda: bench.healthy(cluster), 120, 0.2)


def wait_running(node, log_size):
    """A separate controller has no client listener, so health may not have noticed its restart yet."""
    if "broker" not in node.roles:
        wait_until(f"node {node.id} runs", lambda: "to=running" in node.read_log()[log_size:])


def roll(bench, load, brokers, binary, crash=None):
    for broker in brokers:
        if broker is crash:
            broker.kill()
        else:
            stop(broker)
        log_size = len(broker.read_log())
        start(broker, binary)
        wait_running(broker, log_size)
        wait_healthy(bench, broker.cluster)
        load.wait_full()


def start_all(bench, cluster, binary):
    for node in cluster.nodes:
        node.binary = binary
    bench.start(cluster)


def restart_together(bench, cluster, crash=False):
    """The upgrade from below the floor."""
    if crash:
        kill_together([node for node in cluster.nodes if node.alive()])
    else:
        expect(cluster.stop(60), "the release did not stop cleanly")
    for node in cluster.nodes:
        start(node, bench.binary)
    wait_healthy(bench, cluster)


def wait_stays_out(node, log_size=0):
    wait_until(f"node {node.id} says why it stays out", lambda: "event=below_floor" in node.read_log()[log_size:])


def feature(admin):
    return next(f for f in admin.json("feature", "ls")["features"] if f["name"] == "kvorum.version")


def finalize(admin):
    wait_until("every node is known to be upgraded", lambda: feature(admin)["waiting_for_node"] is None)
    admin("feature", "upgrade", "--yes")
    wait_until("the newest level is finalized", lambda: (found := feature(admin))["finalized"] == found["supported_max"])
