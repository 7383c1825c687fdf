"""Layouts and addresses as users configure them for Kafka: do they form one replicating cluster, and if not, is the
cause named?"""
import contextlib
import http.client
import os
import signal
import subprocess
import time
from pathlib import Path

import pytest
import wire
from brokers import free_ports
from programs import UNSHARE
from schema_client import Client, errors
from test_status import SMALL, WAIT_S, wait_for, wait_log

UNHEALTHY = 10
UNSTABLE_OFFSET_COMMIT = 88


class Site:
    """Nodes and commands that resolve names only by a hosts file of their own."""

    def __init__(self, bench, nodes):
        self.cluster = bench.cluster(nodes, wrap=lambda _: self.enter)
        self.nodes = self.cluster.brokers
        self.hosts = Path(self.cluster.dir, "hosts")
        self.set_hosts()
        switch = Path(self.cluster.dir, "nsswitch.conf")
        switch.write_text("hosts: files\n")
        conf = Path(self.cluster.dir, "host.conf")
        conf.write_text("multi on\n")
        mounts = "".join(f"mount --bind {path} /etc/{path.name}; " for path in (self.hosts, switch, conf))
        self.enter = [*UNSHARE, "--mount", "--uts", "sh", "-ec", mounts + 'hostname nameless; exec "$@"', "-"]

    def set_hosts(self, *lines):
        self.hosts.write_text("\n".join(["127.0.0.1 localhost", *lines, ""]))

    def configure(self, node, settings):
        lines = {"node.id": node.id, "log.dirs": node.dir, **SMALL, **settings}
        Path(node.config).write_text("".join(f"{key}={value}\n" for key, value in lines.items()))

    def admin(self, at, *args, code=0, stdin=""):
        """at: a node or a bootstrap list. code None: any exit code will do."""
        bootstrap = at if isinstance(at, str) else f"{at.host}:{at.port}"
        done = subprocess.run([*self.enter, self.cluster.binary, *args, "-b", bootstrap], input=stdin, capture_output=True,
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


@pytest.fixture
def site(bench):
    return lambda nodes: Site(bench, nodes)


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


def combined(s, node, voters, extra=None):
    s.configure(node, {
        "process.roles": "broker,controller", "kvorum.bootstrap.delay.ms": 0,
        "listeners": f"PLAINTEXT://127.0.0.1:{node.port},CONTROLLER://127.0.0.1:{node.controller_port}",
        "controller.quorum.voters": ",".join(f"{v.id}@127.0.0.1:{v.controller_port}" for v in voters), **(extra or {})})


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
    own = set()
    for fd in Path(f"/proc/{node.process.pid}/fd").iterdir():
        with contextlib.suppress(FileNotFoundError):  # closed since the listing, so it was no listener
            own.add(os.readlink(fd))
    rows = [line.split() for name in ("tcp", "tcp6") for line in Path("/proc/net", name).read_text().splitlines()[1:]]
    return {int(row[1].split(":")[1], 16) for row in rows if row[3] == "0A" and f"socket:[{row[9]}]" in own}


def test_brokers_replicate_through_their_only_port(site):
    s = site(4)
    brokers = separate_controller(s, lambda b: {
        "advertised.listeners": f"PLAINTEXT://127.0.0.1:{b.port},CONTROLLER://127.0.0.1:1" if b.id == 2 else
                                f"PLAINTEXT://127.0.0.1:{b.port}"})
    s.cluster.start()
    s.wait_nodes(brokers[0], 4)
    write_to_all_replicas(s, brokers, "first")
    assert [listening_ports(b) for b in brokers] == [{b.port} for b in brokers]
    with Client(brokers[0].port) as c:
        brokers[1].kill(signal.SIGTERM)
        assert [b["broker_id"] for b in c.request("DescribeCluster")["brokers"]] == [2, 4]
    brokers[1].start()
    s.wait_nodes(brokers[0], 4)
    write_to_all_replicas(s, brokers, "second")


def test_controller_listener_on_a_broker_whose_name_does_not_resolve(site):
    s = site(3)
    brokers = separate_controller(s, lambda b: {
        "listeners": f"PLAINTEXT://127.0.0.1:{b.port},CONTROLLER://:{b.controller_port}"} if b.id == 2 else {})
    s.cluster.start()
    s.wait_nodes(brokers[0], 3)
    write_to_all_replicas(s, brokers, "t")


def test_brokers_link_despite_a_full_connection_limit(site):
    s = site(3)
    with contextlib.ExitStack() as clients:
        leader, follower = separate_controller(s, lambda b: {"max.connections": 2} if b.id == 2 else {})
        s.cluster.start()
        s.wait_nodes(follower, 3)
        with wire.Connection(follower.port) as c:
            assert c.create_topic("t", assignments=[[2, 3]])[0] == 0
        follower.kill(signal.SIGTERM)

        def is_served():
            with contextlib.suppress(wire.Closed, ConnectionError):
                return clients.enter_context(wire.Connection(leader.port)).api_versions()

        wait_for(is_served)
        wait_for(is_served)
        for _ in range(100):  # more silent ones than the broker keeps
            clients.enter_context(wire.Connection(leader.port))
        follower.start()
        s.admin(follower, "health", "--local", "--in-sync", "--wait", "--timeout", f"{WAIT_S}s")
        assert not is_served()


def http_status(broker, path):
    """A broker without a controller listener has that port free for HTTP."""
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", broker.controller_port, timeout=WAIT_S)) as c:
        c.request("GET", path)
        return c.getresponse().status


def test_follower_that_cannot_reach_its_leader(site):
    s = site(3)
    leader, follower = separate_controller(s, lambda b: {"advertised.listeners": f"PLAINTEXT://b{b.id}:{b.port}",
                                                         "kvorum.http.listener": f"127.0.0.1:{b.controller_port}"})
    s.set_hosts("127.0.0.1 b3")
    s.cluster.start()
    s.wait_nodes(leader, 3)
    with wire.Connection(leader.port) as c:
        assert c.create_topic("t", assignments=[[2, 3]])[0] == 0
    cause = "the host name does not resolve"
    wait_log(follower, f'event=peer_unreachable peer=2 link=data address=b2:{leader.port} why="{cause}"')
    s.wait_status(leader, "DEGRADED", f"node 3: it cannot replicate from node 2 (b2:{leader.port}: {cause})")
    # After a restart it is ready in the old sense, but outside the ISR.
    follower.kill(signal.SIGTERM)
    follower.start()
    s.admin(follower, "health", "--local", "--wait", "--timeout", f"{WAIT_S}s")
    assert "not back in their ISRs" in s.admin(follower, "health", "--local", "--in-sync", code=UNHEALTHY)
    s.admin(leader, "health", "--local", "--in-sync")
    wait_for(lambda: http_status(follower, "/readyz") == 200)
    assert [http_status(b, "/readyz/in-sync") for b in (leader, follower)] == [200, 503]
    s.set_hosts("127.0.0.1 b2 b3")
    s.admin(follower, "health", "--local", "--in-sync", "--wait", "--timeout", f"{WAIT_S}s")
    wait_for(lambda: http_status(follower, "/readyz/in-sync") == 200)
    s.wait_healthy(leader)
    # A partition without a leader holds no pod back.
    follower.kill(signal.SIGTERM)
    leader.kill(signal.SIGTERM)
    follower.start()
    s.admin(follower, "health", "--local", "--in-sync", "--wait", "--timeout", f"{WAIT_S}s")


def test_voter_at_a_new_port(site):
    s = site(3)
    first, _, moved = s.nodes
    for node in s.nodes:
        combined(s, node, s.nodes)
    s.cluster.start()
    s.wait_nodes(first, 3)
    moved.kill(signal.SIGTERM)
    old, [new] = moved.controller_port, free_ports(1)
    combined(s, moved, s.nodes, {"listeners": f"PLAINTEXT://127.0.0.1:{moved.port},CONTROLLER://127.0.0.1:{new}"})
    moved.start()
    mismatch = f"It listens on 127.0.0.1:{new} and advertises 127.0.0.1:{old}"
    wait_log(moved, "event=address_unreachable", mismatch)
    s.wait_status(first, "DEGRADED", "quorum 2/3, can lose 0 more", mismatch, "the controller does not reach it",
                  f"127.0.0.1:{old}: connection refused")
    moved.kill()
    moved.controller_port = new
    combined(s, moved, s.nodes)
    moved.start()
    s.wait_status(first, "HEALTHY", "quorum 3/3")


def test_one_name_for_all_controllers(site):
    s = site(3)
    port, controller_port = s.nodes[0].port, s.nodes[0].controller_port
    s.set_hosts(*(f"127.0.2.{node.id} ctl" for node in s.nodes))
    settings = {node: {"process.roles": "broker,controller", "cluster.id": "same", "listeners":
                       f"PLAINTEXT://127.0.2.{node.id}:{port},CONTROLLER://127.0.2.{node.id}:{controller_port}"}
                for node in s.nodes}
    for node in s.nodes:
        s.configure(node, {**settings[node], "controller.quorum.bootstrap.servers": f"ctl:{controller_port}"})
    s.cluster.start()
    s.wait_nodes(f"ctl:{port}", 3)
    s.wait_status(f"ctl:{port}", "quorum 1/1", "kvorum quorum add")
    # One address of the name leads to another cluster.
    stranger = next(node for node in s.nodes if "event=founding" not in node.read_log())
    stranger.kill()
    s.configure(stranger, {**settings[stranger], "node.id": 9, "log.dirs": stranger.dir + "-new"})
    stranger.start()
    wait_for(lambda: s.admin(f"ctl:{port}", "health", code=None), "2 different clusters")


def test_voters_whose_names_do_not_resolve(site):
    s = site(3)
    voters = ",".join(f"{v.id}@k{v.id}:{v.controller_port}" for v in s.nodes)
    for node in s.nodes:
        combined(s, node, s.nodes, {"controller.quorum.voters": voters})
    first, second, _ = s.nodes
    first.start()
    cause = "the host name does not resolve"
    wait_log(first, f'address=k2:{second.controller_port} why="{cause}"')
    s.wait_status(first, f"node 1 cannot connect to node 2 (k2:{second.controller_port}: {cause})")


def test_brokers_that_advertise_one_address(site):
    s = site(3)
    first = s.nodes[0]
    for node in s.nodes:
        combined(s, node, s.nodes, {"advertised.listeners": f"PLAINTEXT://127.0.0.1:{first.port}"})
    s.cluster.start()
    shown = s.wait_status(first, "DEGRADED", *(f"nodes 1 and {i} both advertise 127.0.0.1:{first.port}" for i in (2, 3)))
    assert "DOWN" not in shown, shown
    wait_log(s.nodes[2], "event=address_shared")


def test_wrong_advertised_client_address(site):
    s = site(1)
    [node] = s.nodes
    combined(s, node, s.nodes, {"advertised.listeners": f"PLAINTEXT://public:{node.port}"})
    s.set_hosts("127.0.0.55 public")
    node.start()
    warning = f"warning: node 1 advertises public:{node.port}, which "
    s.wait_status(node, "HEALTHY", warning + "refuses connections from here")
    s.set_hosts()
    s.wait_status(node, "HEALTHY", warning + "does not resolve here")
    s.set_hosts("127.0.0.1 public")
    assert "advertises" not in s.admin(node, "status")


def test_longer_list_of_voters(site):
    s = site(3)
    first = s.nodes[0]
    combined(s, first, [first])
    first.start()
    s.wait_healthy(first)
    first.kill(signal.SIGTERM)
    for node in s.nodes:
        combined(s, node, s.nodes)
    s.cluster.start()
    s.wait_status(first, "quorum 1/1", "kvorum quorum add 2 3")
    wait_log(first, "kvorum quorum add 2 3")
    s.admin(first, "quorum", "add", "2", "3", "--yes", "--timeout", f"{WAIT_S}s")
    wait_for(lambda: "quorum add" not in s.wait_status(first, "quorum 3/3"))


def test_second_broker_of_a_zookeeper_cluster(site):
    s = site(2)
    for node in s.nodes:
        s.configure(node, {"zookeeper.connect": "zk:2181", "listeners": f"PLAINTEXT://127.0.0.1:{node.port}"})
    s.cluster.start()
    s.wait_status(s.nodes[1], "HEALTHY", "runs alone", "controller.quorum.voters")
    assert "runs alone" not in s.wait_status(s.nodes[0], "HEALTHY")


def leader_of(broker, topic):
    with wire.Connection(broker.port) as c:
        return c.metadata(topic, create=False)["partitions"][0]["leader"]


def holds_beyond_the_default_interval(condition):
    until = time.monotonic() + 3
    while time.monotonic() < until:
        assert condition()
        time.sleep(0.1)


def test_coordinator_stays_while_a_consumer_waits_for_stable_offsets(site):
    s = site(3)
    for node in s.nodes:
        combined(s, node, s.nodes, {"offsets.topic.num.partitions": 1, "transaction.state.log.num.partitions": 1})
    s.cluster.start()
    s.wait_nodes(s.nodes[0], 3)

    def coordinator(key, key_type, asked):
        with Client(asked.port) as c:
            found = c.request("FindCoordinator", 3, key=key, key_type=key_type)
        return found["error_code"] == 0 and s.cluster.broker(found["node_id"])

    def call(node, api, version, **fields):
        with Client(node.port) as c:
            return c.request(api, version, **fields)

    def succeed(node, api, version, **fields):
        return wait_for(lambda: not errors(response := call(node, api, version, **fields)) and response)

    preferred = wait_for(lambda: coordinator("g", 0, s.nodes[0]))
    other = next(node for node in s.nodes if node is not preferred)
    with wire.Connection(other.port) as c:
        assert c.create_topic("t", assignments=[[preferred.id, other.id]])[0] == 0
    owner = wait_for(lambda: coordinator("x", 1, other))
    made = succeed(owner, "InitProducerId", 1, transactional_id="x", transaction_timeout_ms=600000)
    txn = {"transactional_id": "x", "group_id": "g", **{key: made[key] for key in ("producer_id", "producer_epoch")}}
    succeed(owner, "AddOffsetsToTxn", 1, **txn)
    succeed(preferred, "TxnOffsetCommit", 1, **txn,
            topics=[{"name": "t", "partitions": [{"partition_index": 0, "committed_offset": 1}]}])
    preferred.kill(signal.SIGTERM)
    stand_in = wait_for(lambda: (found := coordinator("g", 0, other)) is not preferred and found)

    def fetch_is_unstable():
        return errors(call(stand_in, "OffsetFetch", 7, group_id="g", require_stable=True,
                           topics=[{"name": "t", "partition_indexes": [0]}])) == {UNSTABLE_OFFSET_COMMIT}

    wait_for(fetch_is_unstable)
    preferred.start()
    wait_for(lambda: fetch_is_unstable() and leader_of(other, "t") == preferred.id)
    holds_beyond_the_default_interval(fetch_is_unstable)
    wait_for(lambda: leader_of(other, "__consumer_offsets") == preferred.id)


def test_interval_of_leader_moves(site):
    s = site(3)
    for node in s.nodes:
        combined(s, node, s.nodes, {"leader.imbalance.check.interval.seconds": 3600})
    preferred, other, _ = s.nodes
    s.cluster.start()
    s.wait_nodes(other, 3)
    with wire.Connection(other.port) as c:
        assert c.create_topic("t", assignments=[[preferred.id, other.id]])[0] == 0
    preferred.kill(signal.SIGTERM)
    preferred.start()
    s.wait_nodes(other, 3)
    holds_beyond_the_default_interval(lambda: leader_of(other, "t") == other.id)
