"""What status, health and the log say about wrong setups, limits and stray logs."""
import contextlib
import json
import os
import re
import ssl
import struct
import subprocess
import time
from pathlib import Path
from types import SimpleNamespace

import pytest
import wire
from admin_command import Admin, without_space_warning
from bench import show_logs
from brokers import Cluster
from claims import free_ports
from load import wait_until
from programs import KVORUM

WAIT_S = 40
SMALL = {"kvorum.reserve.bytes": 0, "offsets.topic.num.partitions": 3}
OFFSET_COMMIT, JOIN_GROUP, DESCRIBE_LOG_DIRS, STRAY_LOGS = 8, 11, 35, 32001
COORDINATOR_NOT_AVAILABLE = 15


def address(broker):
    return f"{broker.host}:{broker.port}"


def admin(brokers, *args, code=0):
    """code None: any exit code will do."""
    done = subprocess.run([KVORUM, *args, "-b", ",".join(map(address, brokers))], stdin=subprocess.DEVNULL,
                          capture_output=True, text=True, timeout=90, check=False)
    assert code in (None, done.returncode), f"{args}: exit {done.returncode}\n{done.stdout}{done.stderr}"
    return done.stdout + done.stderr


def status(brokers):
    return without_space_warning(json.loads(admin(brokers, "status", "-o", "json")))


def wait_for(probe, *parts):
    """Wait until the text from probe has all parts, or, without parts, until probe returns true."""
    def has_parts(found):
        return found and all(part in found for part in parts)
    return wait_until(f"text with {parts}", probe, WAIT_S, accept=has_parts)


def wait_status(brokers, *parts):
    return wait_for(lambda: admin(brokers, "status", code=None), *parts)


def wait_log(broker, *parts):
    return wait_for(broker.read_log, *parts)


def wait_healthy(brokers):
    admin(brokers, "health", "--wait", "--timeout", f"{WAIT_S}s")


@contextlib.contextmanager
def running(nodes, settings=lambda broker: {}, healthy=True, wrap=None):
    cluster = Cluster(KVORUM, nodes, wrap=wrap)
    try:
        for broker in cluster.brokers:
            broker.write_config(SMALL | settings(broker))
        cluster.start()
        if healthy:
            wait_healthy(cluster.brokers)
        yield cluster.brokers
    except Exception:
        show_logs(cluster)
        raise
    finally:
        cluster.remove()


def write(broker, topic, value):
    with wire.Connection(broker.port) as c:
        wait_for(lambda: c.produce(topic, 0, wire.batch([value]))[0] == wire.NONE)


def test_a_listener_that_other_brokers_lack():
    [port] = free_ports(1)

    def settings(broker):
        usual = broker.cluster.credentials.node_settings(broker)["listeners"]
        return {"listeners": f"{usual},HOST://127.0.0.1:{port}", "inter.broker.listener.name": "PLAINTEXT",
                "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,HOST:PLAINTEXT"} if broker.id == 1 else {}
    with running(3, settings) as brokers:
        for asked in brokers, [SimpleNamespace(host="127.0.0.1", port=port)]:
            wait_status(asked, "listener HOST is missing on nodes 2, 3")
        assert len([text for text in status(brokers)["warnings"] if "is missing on" in text]) == 1


def commit(c, group, partitions, metadata=""):
    """Commit partitions of topic t. Returns the set of error codes."""
    offsets = [struct.pack(">iq", i, 7) + wire.string(metadata) for i in range(partitions)]
    r = c.call(OFFSET_COMMIT, 2, wire.string(group) + struct.pack(">ihq", -1, 0, -1)
               + wire.array([wire.string("t") + wire.array(offsets)]))
    return set(r.array(lambda: (r.string(), r.array(lambda: (r.take(">i"), r.take(">h"))[1])))[0][1])


def join(c, session_ms, group="members"):
    body = wire.string(group) + struct.pack(">ih", session_ms, 0) + wire.string("test")
    return c.call(JOIN_GROUP, 0, body + wire.array([wire.string("p") + bytes(4)])).take(">h")


def start_groups(c, partitions):
    assert c.create_topic("t", partitions)[0] == wire.NONE
    wait_for(lambda: c.find_coordinator("a")[0] == wire.NONE)
    wait_for(lambda: all(commit(c, group, 1) == {wire.NONE} for group in "abc"))  # one group per shard


def expect_limit(broker, name, key):
    log = wait_log(broker, f"event=limit_reached limit={name} ")
    lines = [line for line in log.splitlines() if f" limit={name} " in line]
    assert len(lines) == 1 and f" key={key or 'none'} " in lines[0], lines
    wait_status([broker], f"hit the limit {name} ", key or "fixed")
    assert (name, key) in [(x["name"], x["key"]) for x in status([broker])["node_list"][0]["limits"]]


def test_separate_clusters():
    for shared in ({}, {"cluster.id": "shop"}, {"cluster.id": "shop", "node.id": 1}):
        def alone(b, shared=shared):
            return shared | {"controller.quorum.voters": f"{shared.get('node.id', b.id)}@{b.host}:{b.controller_port}"}
        with running(3, alone, healthy=False) as brokers:
            for b in brokers:
                wait_healthy([b])
            for text in (admin(brokers, "health", code=10), admin(brokers, "status")):
                assert "3 different clusters" in text and "HEALTHY" not in text, text
                assert all(address(b) in text for b in brokers), text
            assert [x["kind"] for x in status(brokers)["conflicts"]] == ["other_cluster"] * 2
            admin(brokers, "stray", "rm", "--yes", code=1)


def test_one_broker_at_two_addresses():
    with running(1) as (b,):
        subprocess.run([KVORUM, "health", "-q", "-b", f"{address(b)},localhost:{b.port}"], check=True)


def test_different_configured_ids():
    ids = ["red", "green", "blue"]
    with running(3, lambda b: {"cluster.id": ids[b.id - 1]}, healthy=False) as brokers:
        text = wait_status(brokers, *(f'"{ids[b.id - 1]}" (node {b.id} at {address(b)})' for b in brokers))
        assert "Start node" not in text and "DOWN" not in text, text
        assert "Start node" not in wait_status(brokers[:1], "node 1 has red", "node 2 has green", "node 3 has blue")
        assert "CLUSTER_ID" in admin(brokers, "health", code=10)


def test_duplicate_node_id():
    with running(3, lambda b: {"node.id": min(b.id, 2)}, healthy=False) as brokers:
        text = wait_status(brokers, f"node id 2 is used by several brokers: {address(brokers[1])} and {address(brokers[2])}")
        assert "Start node" not in text, text
        admin(brokers, "health", code=10)


def test_offsets_with_one_replica():
    with running(3, lambda _: {"offsets.topic.replication.factor": 1}) as brokers:
        wait_log(brokers[0], "event=offsets_not_replicated")
        wait_status(brokers, "warning: offsets.topic.replication.factor=1")
        with wire.Connection(brokers[0].port) as c:
            wait_for(lambda: c.find_coordinator("g")[0] == wire.NONE)
        wait_status(brokers, "warning: __consumer_offsets has one replica")
        brokers[2].kill()
        assert "--unclean" not in wait_status(brokers, "in-sync replicas were on node 3")


def test_default_factor_above_the_brokers():
    with running(1, lambda _: {"default.replication.factor": 3}) as (b,), wire.Connection(b.port) as c:
        assert c.metadata("fresh")["error"] != wire.NONE
        wait_log(b, "event=auto_create_refused topic=fresh error=INVALID_REPLICATION_FACTOR key=default.replication.factor")
        wait_status([b], "warning: default.replication.factor=3")


def test_foreign_protocols():
    hello = ssl.MemoryBIO()
    with contextlib.suppress(ssl.SSLWantReadError):
        ssl.create_default_context().wrap_bio(ssl.MemoryBIO(), hello, server_hostname="localhost").do_handshake()
    # Under this limit, the start of a TLS handshake is also a valid size.
    large = {"socket.request.max.bytes": 500 << 20, "kvorum.memory.max.bytes": 2 << 30}
    for name, start in (("TLS", hello.read()), ("HTTP", b"GET / HTTP/1.1\r\n\r\n")):
        with running(1, lambda _: large) as (b,):
            for port in (b.port, b.controller_port):
                with wire.Connection(port) as c:
                    c.send_raw(start)
                    assert c.closed(WAIT_S)
            wait_log(b, f"the client speaks {name}", f"the other side speaks {name}")
            assert status([b])["warnings"] == []


def test_many_offsets():
    with running(1, lambda _: {"kvorum.memory.max.bytes": 100 << 20}) as (b,), wire.Connection(b.port) as c:
        start_groups(c, 200)
        groups = 0
        while (errors := commit(c, f"group-{groups}", 200)) == {wire.NONE}:
            groups += 1
            assert groups < 5000, "the share of memory is no bound"
        assert errors == {COORDINATOR_NOT_AVAILABLE} and groups * 200 >= 400000, (errors, groups)
        assert "kvorum.memory.max.bytes" in admin([b], "health", code=10)
        admin([b], "health", "--local")
        expect_limit(b, "group_memory", "kvorum.memory.max.bytes")
        assert commit(c, "group-0", 200) == {wire.NONE}


def test_small_groups():
    """As many fit as in the first release, which undercharged groups of one member the most."""
    settings = {"kvorum.memory.max.bytes": 16 << 20, "socket.request.max.bytes": 4 << 20,
                "group.initial.rebalance.delay.ms": 0}
    with running(1, lambda _: settings) as (b,), wire.Connection(b.port) as c:
        start_groups(c, 1)
        for i in range(1124):
            assert join(c, 600000, str(i)) == wire.NONE, f"only {i} groups fit"


def test_different_retention():
    settings = {1: {"log.retention.ms": -1, "log.cleanup.policy": "compact"}, 2: {"log.retention.hours": -1}, 3: {}}
    with running(3, lambda b: settings[b.id]) as brokers:
        wait_status(brokers[:1], "log.retention.ms differs between brokers (node 1: -1, node 2: -1, node 3: 604800000)",
                    "log.cleanup.policy differs between brokers (node 1: compact, node 2: delete, node 3: delete)")
        wait_until("each setting has one warning, and one for each node that it holds back", lambda: len(status(brokers)["warnings"]) == 2 + 1 + 3)


def test_request_limits():
    settings = {"socket.request.max.bytes": 3000000, "group.max.size": 1, "message.max.bytes": 1000}
    with running(1, lambda _: settings) as (b,), wire.Connection(b.port) as c:
        start_groups(c, 1)
        write(b, "t", b"small")
        assert join(c, 60000) == wire.NONE
        for _ in range(3):
            assert wire.NONE not in (join(c, 60000), join(c, 1), join(c, 1 << 30), *commit(c, "a", 1, "x" * 5000),
                                     c.create_topic("wide", 10001)[0], c.produce("t", 0, wire.batch([bytes(2000)]))[0])
            with wire.Connection(b.port) as other:
                other.send_raw(struct.pack(">i", 3000001))
                assert other.closed(WAIT_S)
        expect_limit(b, "request_size", "socket.request.max.bytes")
        expect_limit(b, "group_members", "group.max.size")
        expect_limit(b, "group_session_min", "group.min.session.timeout.ms")
        expect_limit(b, "group_session_max", "group.max.session.timeout.ms")
        expect_limit(b, "offset_metadata", "offset.metadata.max.bytes")
        expect_limit(b, "partitions", None)
        expect_limit(b, "batch_size", "max.message.bytes")
        admin([b], "health")  # one client's mistakes do not make a cluster unhealthy


def test_memory_limits():
    settings = {"kvorum.memory.max.bytes": 16 << 20, "socket.request.max.bytes": 4 << 20}
    with running(1, lambda _: settings) as (b,), contextlib.ExitStack() as stack:
        with wire.Connection(b.port) as c:
            c.send(DESCRIBE_LOG_DIRS, 1, wire.array([wire.string("t") + wire.array([])] * 200000))
            assert c.closed(WAIT_S)
        expect_limit(b, "single_request_memory", "kvorum.memory.max.bytes")
        for _ in range(3):
            stack.enter_context(wire.Connection(b.port)).send_raw(struct.pack(">i", 4 << 20))
        expect_limit(b, "request_memory", "kvorum.memory.max.bytes")


def test_connection_limits():
    for name, key, options in (("connections", "max.connections", {"settings": lambda _: {"max.connections": 20}}),
                               ("descriptors", "RLIMIT_NOFILE", {"wrap": lambda _: ["prlimit", "--nofile=256"]})):
        with running(1, **options) as (b,):
            with contextlib.ExitStack() as stack:
                connections = [stack.enter_context(wire.Connection(b.port)) for _ in range(150)]
                assert connections[-1].closed(WAIT_S)
            expect_limit(b, name, key)
            assert key in admin([b], "health", code=10)


def make_stray(broker, name, size):
    path = Path(broker.dir, name)
    path.mkdir()
    (path / f"{0:020}.log").write_bytes(bytes(size))
    return path


def test_stray_logs():
    with running(3) as brokers:
        b = brokers[2]
        for topic in ("gone", "kept"):
            admin(brokers, "topic", "create", topic, "-p", "1", "-r", "3")
            with wire.Connection(b.port) as c:
                leader = wait_for(lambda c=c, topic=topic: c.metadata(topic)["partitions"])[0]["leader"]
            write(brokers[leader - 1], topic, bytes(5000))
        b.kill()
        admin(brokers[:2], "topic", "rm", "gone", "--purge", "--yes")
        assert "node 3 is down" in admin(brokers, "stray", "ls", code=1)
        b.start()
        wait_healthy(brokers)
        wait_status(brokers, "node 3 keeps 1 stray log (")
        (real,) = Path(b.dir).glob("gone-0.*-stray")
        size = sum(f.stat().st_size for f in real.iterdir())
        foreign = [make_stray(b, name, 10) for name in ("my-stray", f"kafka-0.{'ab' * 16}-stray")]
        assert json.loads(admin(brokers, "stray", "ls", "-o", "json"))["stray_logs"] == [
            {"node_id": 3, "log_dir": b.dir, "name": real.name, "size_bytes": size}]
        assert status(brokers)["node_list"][2]["storage"]["stray_bytes"] == size > 5000

        assert "--yes" in admin(brokers, "stray", "rm", code=2)
        admin(brokers, "stray", "rm", "gone", "kept", "--yes", code=3)
        admin(brokers[:1], "stray", "rm", "--local", "--yes")
        with wire.Connection(b.port) as c:
            names = [b"kept-0", b".", b"", f"kept-0/../{real.name}".encode(), *(f.name.encode() for f in foreign)]
            c.call(STRAY_LOGS, 0, b"".join(bytes([10, len(name)]) + name for name in names))
        assert real.exists()

        mixed = make_stray(b, f"mixed-0.{1:032x}-stray", 10)
        (mixed / "notes.txt").write_text("mine")
        removed = json.loads(admin(brokers, "stray", "rm", "gone", "--yes", "-o", "json"))["stray_logs"]
        assert [x["removed"] for x in removed] == [True] and not real.exists()
        assert "did not create" in admin(brokers, "stray", "rm", "--yes", code=1)
        assert os.listdir(mixed) == ["notes.txt"]
        assert all(any(path.glob("*.log")) for path in (*foreign, Path(b.dir, "kept-0")))


def test_describe_log_dirs():
    def describe(c, topics):
        items = [wire.string(name) + wire.array([struct.pack(">i", i) for i in indexes]) for name, indexes in topics or []]
        r = c.call(DESCRIBE_LOG_DIRS, 1, struct.pack(">i", -1) if topics is None else wire.array(items))
        r.take(">i")
        return r.array(lambda: (r.take(">h"), r.string(), r.array(lambda: (r.string(), r.array(
            lambda: (r.take(">i"), r.take(">q"), r.take(">q"), r.take(">b")))))))

    with running(1, lambda b: {"log.dirs": os.path.relpath(b.dir)}) as (b,), wire.Connection(b.port) as c:
        assert c.create_topic("t", 2)[0] == wire.NONE
        write(b, "t", b"value")
        path = os.path.realpath(b.dir)
        first = (0, len(wire.batch([b"value"])), 0, 0)
        wait_for(lambda: describe(c, None) == [(0, path, [("t", [first, (1, 0, 0, 0)])])])
        assert describe(c, [("t", [0, 0, -1, 2]), ("t", [0]), ("none", [0])]) == [(0, path, [("t", [first])])]
        assert describe(c, []) == describe(c, [("t", [])]) == [(0, path, [])]


@pytest.mark.parametrize("layout", ["separate-plaintext"])
def test_a_broker_is_down_only_since_it_last_replicated(new_cluster):
    cluster = new_cluster()
    kvorum = Admin(cluster.binary, cluster.brokers[:2])
    kvorum("topic", "create", "orders", "--partitions", "3", "--replication-factor", "3")
    time.sleep(2)  # the connections become older than the last record
    before_write = time.monotonic()
    kvorum("produce", "orders", lines=["one"])
    cluster.broker(3).kill()
    (node,) = [n for n in kvorum.json("status", code=None)["node_list"] if n["node_id"] == 3]
    assert node["seen_age_ms"] <= (time.monotonic() - before_write) * 1000


def test_dead_nodes_are_not_in_sync_without_a_quorum():
    with running(3) as brokers:
        admin(brokers[:1], "topic", "create", "t", "-p", "2", "--replication-factor", "3")
        for broker in brokers[1:]:
            broker.kill()
        rows = wait_until("two dead nodes", lambda: re.findall(r"DOWN .* (\d+)/2 ", admin(brokers[:1], "status", code=None)), WAIT_S,
                          accept=lambda found: len(found) == 2)
        assert rows == ["0", "0"]
