"""Nodes keep their host names and return at new addresses, while the others still resolve the old ones."""
import re
from pathlib import Path

import pytest
from admin_command import Admin
from bench import Bench
from load import poll, wait_until
from network import Network

SPARE = 3  # addresses
# A busy machine must not fence a broker.
SETTINGS = {"broker.session.timeout.ms": 20000, "offsets.topic.num.partitions": 1}


@pytest.fixture
def bench_class():
    return Bench


def name(node):
    return f"node{node.id}.test"


class Site:
    """Each node has a network namespace, and a hosts file that stays as it was when the node started."""

    def __init__(self, bench):
        self.cluster = bench.cluster(wrap=self.with_own_resolver)
        self.network = Network(len(self.cluster.nodes) + SPARE)
        bench.others.append(self.network)
        self.free = self.network.places()
        self.dns_works = True
        for node in self.cluster.nodes:
            self.place(node)
        bench.start(self.cluster)
        self.admin = Admin(bench.binary, self.cluster.brokers)
        self.admin("topic", "create", "load", "-p", "6", "-r", "3")

    def with_own_resolver(self, node):
        hosts, switch = Path(f"{node.dir}.hosts"), Path(f"{node.dir}.nsswitch")
        hosts.write_text("".join(f"{other.host} {name(other)}\n" for other in self.cluster.nodes if self.dns_works))
        switch.write_text("hosts: files\n")
        return ["unshare", "--mount", "sh", "-ec", f'mount --bind {hosts} /etc/hosts; mount --bind {switch} /etc/nsswitch.conf; exec "$@"', "-"]

    def place(self, node):
        """Only the controller listeners have names, because the clients use this machine's resolver."""
        node.host, node.enter = self.free.pop(0)
        credentials = self.cluster.credentials
        if credentials.authority:
            credentials.certificate(f"node-{node.id}").unlink()
            credentials.certificate(f"node-{node.id}", [f"DNS:{name(node)}" if node.roles == "controller" else f"IP:{node.host}"])
        node.write_config(SETTINGS | {
            "controller.quorum.voters": ",".join(f"{c.id}@{name(c)}:{c.controller_port}" for c in self.cluster.controllers),
            "advertised.listeners": ",".join(f"{listener}://{name(node) if listener == 'CONTROLLER' else node.host}:{port}"
                                             for listener, port in self.cluster.layout.listeners(node).items())})

    def move(self, node, old_address):
        assert self.cluster.stop_nodes([node], 60)
        if old_address == "silent":
            self.network.isolate(int(node.host.split(".")[-1]))
        self.place(node)
        node.start()

    def leader_epochs(self):
        with self.cluster.broker(1).connect(user="admin") as client:
            [topic] = client.request("Metadata", topics=[{"name": "load"}])["topics"]
        return {p["partition_index"]: p["leader_epoch"] for p in topic["partitions"]}


def log(node):
    return node.read_log()


@pytest.mark.parametrize("layout, old_address", [("separate-mtls", "silent"), ("separate-plaintext", "refuses")])
def test_controllers_at_new_addresses_fence_no_broker(bench, old_address, note):
    def logged(pattern):
        return sum(len(re.findall(pattern, log(controller))) for controller in site.cluster.controllers)

    site = Site(bench)
    load = bench.load(site.cluster)
    load.start()
    epochs, elections, active = site.leader_epochs(), logged("event=elected"), site.admin.controller()
    for controller in sorted(site.cluster.controllers, key=lambda c: c is active):
        site.move(controller, old_address)
        found = f"link=control host={name(controller)} address={controller.host}\n"
        poll(lambda found=found: all(found in log(broker) for broker in site.cluster.brokers), 20)
    wait_until("a new active controller", lambda: logged("event=elected") > elections)
    poll(lambda: logged("event=broker_fenced broker=[123] "), 2)
    assert not logged("event=broker_fenced broker=[123] ")
    site.admin("topic", "create", "later", "-r", "3")
    site.admin("health", "--wait")
    assert site.leader_epochs() == epochs
    note(load.verdict(at_least=6))


@pytest.mark.parametrize("old_address", ["silent", "refuses"])
def test_followers_find_a_leader_at_its_new_address(bench, old_address):
    site = Site(bench)
    moved, *others = site.cluster.brokers
    site.move(moved, old_address)
    write_to_every_replica(site, moved)
    assert all(log(node).count(f"event=peer_dead peer={moved.id} why=refused") <= 1 for node in others)  # of the former process


def test_a_node_restarts_while_no_name_resolves(bench):
    site = Site(bench)
    restarted = site.cluster.broker(1)
    write_to_every_replica(site, restarted, "before")
    restarted.kill()
    site.dns_works = False
    restarted.start()
    write_to_every_replica(site, restarted)


def write_to_every_replica(site, leader, topic="later"):
    site.admin("health", "--wait")
    site.admin("topic", "create", topic, "-p", "3", "-r", "3", "-c", "min.insync.replicas=3")
    for partition in range(3):
        site.admin("produce", topic, "-p", str(partition), lines=["one"])
    with leader.connect() as client:
        wait_until(f"node {leader.id} leads", lambda: any(
            p["leader_id"] == leader.id for p in client.request("Metadata", topics=[{"name": topic}])["topics"][0]["partitions"]))
