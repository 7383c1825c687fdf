"""Adding nodes to a running cluster, and following the admin commands that move partitions."""
import json
import queue
import subprocess
import threading

from admin_command import Admin
from brokers import Broker, free_ports
from load import Failure, expect

PATIENCE = 120


def new_node(cluster, settings):
    """A node with the next id that is configured to join through the earlier ones. The caller starts it."""
    node = Broker(cluster, len(cluster.brokers) + 1, ("127.0.0.1", []), *free_ports(2))
    settings = {"controller.quorum.voters": cluster.voters()} | settings
    if settings.get("process.roles") == "controller":
        settings["listeners"] = f"CONTROLLER://{node.host}:{node.controller_port}"
    node.write_config(settings)
    cluster.brokers.append(node)
    return node


def admin(cluster, line, code=0):
    """The JSON result of an admin command. With code=None, any exit code is accepted."""
    return Admin(cluster.binary, cluster.brokers).json(*line.split(), code=code)


def partitions(cluster, topic):
    return admin(cluster, f"topic describe {topic}")["topics"][0]["partitions"]


def is_healthy(cluster, nodes):
    """All nodes run and have applied the same metadata, so it does not matter which one is asked next."""
    status = admin(cluster, "status", None)
    return (status.get("verdict") == "healthy" and status["nodes"] == nodes and
            len({n["applied_index"] for n in status["node_list"] if n["responded"]}) == 1)


def throttles(cluster, topic, nodes):
    """The names of the throttle configs that are set."""
    configs = [config for resource in [f"topic {topic}"] + [f"broker {node}" for node in nodes]
               for config in admin(cluster, f"config get {resource}")["configs"]]
    return [c["name"] for c in configs if "throttled" in c["name"] and c["source"].startswith("DYNAMIC")]


class Command:
    """An admin command in the background. As a context, it is killed at the end."""

    def __init__(self, cluster, line):
        self.line = line
        self.events = queue.Queue()
        self.process = subprocess.Popen(
            [cluster.binary, *line.split(), "--yes", *cluster.admin_flags(), "-o", "jsonl", "--timeout", "30s"],
            stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
        threading.Thread(target=self.read, daemon=True).start()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.process.wait()

    def read(self):
        for line in self.process.stdout:
            self.events.put(json.loads(line))
        self.events.put(None)

    def until(self, status, condition=lambda _: True):
        """The next event with this status that meets the condition."""
        timer, last = threading.Timer(PATIENCE, self.process.kill), None
        timer.start()
        try:
            for last in iter(self.events.get, None):
                if last["status"] == status and condition(last):
                    return last
        finally:
            timer.cancel()
        raise Failure(f"kvorum {self.line}: exit code {self.process.wait()} while waiting for '{status}', "
                      f"after {last!r:.300}: {self.process.stderr.read()}")

    def until_copying(self):
        return self.until("running", lambda e: 0 < e["bytes_done"] < e["bytes_total"] and e["done"] < e["total"])

    def finish(self, status="done", code=0):
        result = self.until(status)
        expect(self.process.wait(PATIENCE) == code, "kvorum %s: exit code %d", self.line, self.process.returncode)
        return result
