"""What status and health say when the network fails between the command and the nodes, or between the nodes."""
import contextlib
import json
import os
import socket
import subprocess
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from bench import Bench
from load import wait_until
from network import Network

UNHEALTHY, NO_NODE = 10, 4
HOST_PORT = 9092


@pytest.fixture
def bench_class():
    return Bench


class Site:
    """The usual Compose layout: each broker has a listener for the network, and one on port 9092 that it advertises at a
    port of the host."""

    def __init__(self, bench):
        self.network = Network(3)
        bench.others.append(self.network)
        self.cluster = bench.cluster(places=self.network.places())
        self.brokers = self.cluster.brokers
        for b in self.brokers:
            own = f"PLAINTEXT://{b.host}:{b.port}"
            b.write_config(bench.settings({
                "listeners": f"{own},CONTROLLER://{b.host}:{b.controller_port},HOST://:{HOST_PORT}",
                "advertised.listeners": f"{own},HOST://localhost:{HOST_PORT - 1 + b.id}", "inter.broker.listener.name": "PLAINTEXT",
                "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,HOST:PLAINTEXT"}))
        bench.start(self.cluster)
        self.run("topic", "create", "t", "-p", "3", "-r", "3")
        self.wait_healthy()

    def run(self, *words, code=0, enter=(), bootstrap=None, stdin="", **variables):
        """With an empty bootstrap, the command gets no address. code None: any exit code will do."""
        bootstrap = self.cluster.bootstrap() if bootstrap is None else bootstrap
        env = os.environ | {"KVORUM_BOOTSTRAP": bootstrap, "XDG_CONFIG_HOME": self.cluster.dir} | variables
        done = subprocess.run([*enter, self.cluster.binary, *words], env=env, input=stdin, capture_output=True, text=True,
                              timeout=90, check=False)
        assert code in (None, done.returncode), f"{words}: exit {done.returncode}\n{done.stdout}{done.stderr}"
        return done.stdout + done.stderr

    def status(self, **options):
        return json.loads(self.run("status", "-o", "json", **options))

    def wait_healthy(self):
        self.run("health", "--wait", "--timeout", "60s")

    def wait_status(self, *parts, **options):
        """A busy machine may disturb the cluster for a moment."""
        return wait_until(f"a status with {parts}", lambda: self.run("status", code=None, **options), pause=0.3,
                          accept=lambda text: all(part in text for part in parts))


@pytest.fixture
def site(bench):
    return Site(bench)


def test_inside_a_container(site):
    first = site.brokers[0]
    text = site.wait_status("● HEALTHY  3 of 3 nodes up", "node 2 ", "not reachable from here at localhost:9093 (refused)",
                            f"kvorum status -b {first.host}:{first.port}", enter=first.enter, bootstrap=f"localhost:{HOST_PORT}")
    assert "quorum recover" not in text and "DOWN" not in text, text
    site.run("health", enter=first.enter, bootstrap=f"localhost:{HOST_PORT}", code=UNHEALTHY)

    inside = {"enter": first.enter, "bootstrap": ""}
    site.run("health", "--wait", "--timeout", "60s", **inside)
    site.wait_status("● HEALTHY", f"uses the one at {first.host}:{first.port}", **inside)
    for partition in "012":
        site.run("produce", "t", "--partition", partition, stdin="one\n", KAFKA_LISTENERS=f"HOST://:{HOST_PORT}", **inside)


def test_only_the_command_misses_the_controller(site):
    controller = site.status()["controller_id"]
    site.network.rules(controller, [f"-A INPUT -s {site.network.gateway} -j DROP"])
    text = site.wait_status("● HEALTHY  3 of 3 nodes up", f"controller: node {controller}", "metadata changes: OK", "under-replicated: 0",
                            f"node {controller} is the controller and leads 1 partition, but is not reachable from here", "timed out")
    assert "being elected" not in text, text
    report = json.loads(site.run("health", "-o", "json", code=UNHEALTHY))
    assert not report["healthy"] and any("not reachable from here" in reason for reason in report["reasons"]), report
    assert f"leader: node {controller} " in site.run("quorum", "status")
    site.network.heal()

    # Machines that fail refuse nothing.
    site.network.isolate(controller)
    site.wait_status("● DEGRADED  2 of 3 nodes up", f"Start node {controller}")
    site.network.isolate(controller % 3 + 1)
    report = json.loads(site.run("health", "-o", "json", code=UNHEALTHY))
    assert (report["verdict"], report["nodes_up"]) == ("unavailable", 1), report


def test_health_passes_at_two_percent_loss(site):
    chance = "-m statistic --mode random --probability 0.02 -j DROP"
    for b in site.brokers:
        site.network.rules(b.id, [f"-A INPUT ! -i lo {chance}", f"-A OUTPUT -d {site.network.gateway} {chance}"])
    with ThreadPoolExecutor(8) as pool:
        results = list(pool.map(lambda _: site.run("health", code=None).splitlines(), range(200)))
    assert [lines for lines in results if lines[0] != "healthy"] == []
    site.network.heal()


@contextlib.contextmanager
def name_server(site, delay_s):
    """Gives every name the address of broker 1, after the delay. Yields the prefix of a command that uses it."""
    def respond(query, client):
        time.sleep(delay_s)
        question = query[12:query.index(b"\0", 12) + 5]
        is_a = question[-4:-2] == b"\0\1"
        record = b"\xc0\x0c\0\1\0\1\0\0\0\0\0\4" + socket.inet_aton(site.brokers[0].host)
        with contextlib.suppress(OSError):
            server.sendto(query[:2] + b"\x81\x80\0\1\0" + bytes([is_a, 0, 0, 0, 0]) + question + record * is_a, client)

    def serve():
        while (received := server.recvfrom(512))[0]:
            threading.Thread(target=respond, args=received, daemon=True).start()

    resolver = Path(site.cluster.dir, "resolv.conf")
    resolver.write_text(f"nameserver {site.network.gateway}\n")
    with socket.socket(type=socket.SOCK_DGRAM) as server:
        server.bind((site.network.gateway, 53))
        thread = threading.Thread(target=serve)
        thread.start()
        try:
            yield [*site.brokers[1].enter, "unshare", "--mount", "sh", "-ec", f'mount --bind {resolver} /etc/resolv.conf; exec "$@"', "-"]
        finally:
            server.sendto(b"", server.getsockname())
            thread.join()


def test_a_slow_name_server(site):
    address = f"broker.test.:{site.brokers[0].port}"
    with name_server(site, 1.2) as enter:
        assert "3 of 3 nodes up" in site.run("status", enter=enter, bootstrap=address)
        site.run("topic", "ls", enter=enter, bootstrap=address)
    with name_server(site, 60) as enter:
        assert "name lookup timed out" in site.run("health", "--timeout", "4s", enter=enter, bootstrap=address, code=NO_NODE)


def test_links_that_carry_no_data(site):
    controller = site.status()["controller_id"]
    leader, follower = (b for b in site.brokers if b.id != controller)
    partitions = json.loads(site.run("topic", "describe", "t", "-o", "json"))["topics"][0]["partitions"]
    [index] = [p["partition"] for p in partitions if p["leader"] == leader.id]
    site.network.rules(follower.id, [f"-A INPUT -s {leader.host} -m length --length 1400:65535 -j DROP"])
    site.run("produce", "t", "--partition", str(index), stdin="x" * 2000 + "\n")
    site.wait_status("DEGRADED", f"node {follower.id} cannot catch up: the link from node {leader.id} connects, but carries no data")
    site.network.heal()
    site.wait_healthy()

    # Without a controller, the ISRs stay full, and only the leaders know that they refuse writes.
    for b in site.brokers:
        site.network.rules(b.id, [f"-A INPUT -p tcp --dport {b.controller_port} -j DROP"])
    text = site.wait_status("UNAVAILABLE", "partitions that refuse writes: 3", "writes with acks=all fail in", "The link from their leader")
    assert "quorum recover" not in text, text
