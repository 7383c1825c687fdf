"""Layouts and addresses as users configure them for Kafka: do they form one replicating cluster, and if not, is the
cause named? Usage: test_topology.py BUILD_DIRECTORY [SCENARIO...]. Prints a line per scenario."""
import contextlib
import os
import subprocess
import sys
import traceback
from pathlib import Path

import wire
from brokers import Cluster
from test_status import BINARY, SMALL, WAIT_S, wait_for


class Site:
    """Nodes and commands that resolve names only by a hosts file of their own."""

    def __init__(self, nodes):
        self.cluster = Cluster(BINARY, nodes, wrap=lambda _: self.enter)
        self.nodes = self.cluster.brokers
        self.hosts = Path(self.cluster.dir, "hosts")
        self.set_hosts()
        switch = Path(self.cluster.dir, "nsswitch.conf")
        switch.write_text("hosts: files\n")
        conf = Path(self.cluster.dir, "host.conf")
        conf.write_text("multi on\n")
        mounts = "".join(f"mount --bind {path} /etc/{path.name}; " for path in (self.hosts, switch, conf))
        self.enter = ["unshare", "--mount", "--uts", "sh", "-ec", mounts + 'hostname nameless; exec "$@"', "-"]

    def set_hosts(self, *lines):
        self.hosts.write_text("\n".join(["127.0.0.1 localhost", *lines, ""]))

    def configure(self, node, settings):
        lines = {"node.id": node.id, "log.dirs": node.dir, **SMALL, **settings}
        Path(node.config).write_text("".join(f"{key}={value}\n" for key, value in lines.items()))

    def admin(self, at, *args, code=0, stdin=""):
        """at: a node or a bootstrap list. code None: any exit code will do."""
        bootstrap = at if isinstance(at, str) else f"{at.host}:{at.port}"
        done = subprocess.run([*self.enter, BINARY, *args, "-b", bootstrap], input=stdin, capture_output=True,
                              text=True, timeout=90, check=False)
        assert code in (None, done.returncode), f"{args}: exit {done.returncode}\n{done.stdout}{done.stderr}"
        return done.stdout + done.stderr

    def wait_healthy(self, at):
        self.admin(at, "health", "--wait", "--timeout", f"{WAIT_S}s")

    def wait_status(self, at, *parts):
        return wait_for(lambda: self.admin(at, "status", code=None), *parts)

    def wait_nodes(self, at, count):
        wait_for(lambda: self.admin(at, "health", "-o", "json", code=None).replace(" ", ""), f'"nodes_up":{count}',
                 '"healthy":true')


@contextlib.contextmanager
def site(nodes):
    made = Site(nodes)
    try:
        yield made
    finally:
        made.cluster.remove()


def separate_controller(s, broker_settings):
    """Node 1 is the controller. Returns the brokers, not yet started."""
    controller, *brokers = s.nodes
    quorum = {"controller.quorum.voters": f"1@127.0.0.1:{controller.controller_port}",
              "controller.listener.names": "CONTROLLER", "kvorum.bootstrap.delay.ms": 0}
    s.configure(controller, {**quorum, "process.roles": "controller",
                             "listeners": f"CONTROLLER://127.0.0.1:{controller.controller_port}"})
    for b in brokers:
        s.configure(b, {**quorum, "process.roles": "broker", "listeners": f"PLAINTEXT://127.0.0.1:{b.port}",
                        **broker_settings(b)})
    return brokers


def write_to_all_replicas(s, brokers, topic):
    """Each broker leads a partition that needs every replica for a write."""
    ids = [b.id for b in brokers]
    with wire.Connection(brokers[0].port) as c:
        assignments = [ids[i:] + ids[:i] for i in range(len(ids))]
        assert c.create_topic(topic, configs={"min.insync.replicas": str(len(ids))}, assignments=assignments)[0] == 0
    s.wait_healthy(brokers[0])
    for partition in range(len(ids)):
        s.admin(brokers[0], "produce", topic, "-p", str(partition), "--timeout", "20s", stdin="x\n")


def listening_ports(node):
    own = {os.readlink(fd) for fd in Path(f"/proc/{node.process.pid}/fd").iterdir()}
    rows = [line.split() for name in ("tcp", "tcp6") for line in Path("/proc/net", name).read_text().splitlines()[1:]]
    return {int(row[1].split(":")[1], 16) for row in rows if row[3] == "0A" and f"socket:[{row[9]}]" in own}


def brokers_replicate_through_their_only_port():
    with site(4) as s:
        brokers = separate_controller(s, lambda b: {
            "advertised.listeners": f"PLAINTEXT://127.0.0.1:{b.port},CONTROLLER://127.0.0.1:1" if b.id == 2 else
                                    f"PLAINTEXT://127.0.0.1:{b.port}"})
        s.cluster.start()
        s.wait_nodes(brokers[0], 4)
        write_to_all_replicas(s, brokers, "first")
        assert [listening_ports(b) for b in brokers] == [{b.port} for b in brokers]
        brokers[1].kill()
        brokers[1].start()
        s.wait_nodes(brokers[0], 4)
        write_to_all_replicas(s, brokers, "second")


def controller_listener_on_a_broker_whose_name_does_not_resolve():
    with site(3) as s:
        brokers = separate_controller(s, lambda b: {
            "listeners": f"PLAINTEXT://127.0.0.1:{b.port},CONTROLLER://:{b.controller_port}"} if b.id == 2 else {})
        s.cluster.start()
        s.wait_nodes(brokers[0], 3)
        write_to_all_replicas(s, brokers, "t")


SCENARIOS = [brokers_replicate_through_their_only_port, controller_listener_on_a_broker_whose_name_does_not_resolve]


def main():
    failed = 0
    by_name = {scenario.__name__: scenario for scenario in SCENARIOS}
    for scenario in [by_name[name] for name in sys.argv[2:]] or SCENARIOS:
        try:
            scenario()
            print("ok", scenario.__name__, flush=True)
        except (AssertionError, LookupError, OSError, RuntimeError, ValueError, subprocess.SubprocessError, wire.Closed):
            traceback.print_exc(file=sys.stdout)
            print("FAIL", scenario.__name__, flush=True)
            failed += 1
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
