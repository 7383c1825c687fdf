"""Mutual TLS between nodes, and handshakes under load."""
import contextlib
import os
import resource
import signal
import socket
import ssl
import struct
from concurrent.futures import ThreadPoolExecutor

import pytest
import wire
from cryptography.hazmat.primitives.asymmetric import rsa
from pki import CLIENT_ONLY, LOOPBACK, SERVER_ONLY, Authority
from secured import wait_for

# A busy test machine must not cause an election. STRICT_TIMES=1 keeps the defaults.
PATIENT = {} if os.environ.get("STRICT_TIMES") else {"controller.quorum.fetch.timeout.ms": 5000, "broker.session.timeout.ms": 6000}


def greet(cluster, node_id, identity):
    """What node 1 makes of a PeerHello from a blank node: "accepted", "refused" or "closed"."""
    levels = b"\x0a\x0ekvorum.version\x10\x01\x18\x7f"  # 1 to 127; without them, it would be refused as the first release
    hello = bytes([0x08, 1, 0x18, node_id, 0x22, 16, *range(16), 0x28, 1, 0x38, 1, 0x7A, len(levels), *levels])
    message = bytes([0x1A, len(hello)]) + hello
    port = cluster.broker(1).controller_port
    try:
        with wire.Connection(port) if identity == "plaintext" else cluster.connect(identity=identity, port=port) as connection:
            connection.send_raw(struct.pack(">ii", len(message) + 4, len(message)) + message)
            response = connection.receive_exactly(struct.unpack(">i", connection.receive_exactly(4))[0])
    except (ssl.SSLError, ConnectionError, wire.Closed):
        return "closed"
    return "refused" if b"certificate does not belong" in response else "accepted"


def lone_voter(new_cluster, settings):
    cluster = new_cluster(nodes=3, start=False, settings=settings)
    cluster.broker(1).start()
    cluster.wait_log("event=started")
    return cluster


@pytest.mark.smoke
def test_a_certificate_is_bound_to_its_node_id(new_cluster, pki):
    cluster = lone_voter(new_cluster, {})
    assert greet(cluster, 2, "plaintext") == "closed"
    assert greet(cluster, 2, None) == "closed"
    assert greet(cluster, 2, Authority(pki.dir).node(2)) == "closed"
    assert greet(cluster, 2, pki.node(2, usage=CLIENT_ONLY)) == "closed"
    assert greet(cluster, 2, pki.issue("CN=alice", LOOPBACK)) == "refused"
    assert greet(cluster, 2, pki.node(22)) == "refused"
    assert greet(cluster, 2, cluster.broker(1).identity) == "refused"
    assert greet(cluster, 2, pki.node(2, usage=SERVER_ONLY)) == "accepted"
    assert greet(cluster, 9, pki.node(9)) == "accepted"


def test_without_ids_the_voters_host_or_a_shared_certificate_counts(new_cluster, pki):
    shared = pki.issue("CN=kafka", ["localhost"])
    cluster = lone_voter(new_cluster, {"ssl.keystore.location": shared.pem})
    assert greet(cluster, 2, pki.issue("CN=kafka", ["client.test"])) == "refused"
    assert greet(cluster, 9, pki.issue("CN=two", ["127.0.0.1"])) == "refused"
    assert greet(cluster, 2, pki.issue("CN=two", ["127.0.0.1"])) == "accepted"
    assert greet(cluster, 9, shared) == "accepted"


def test_listed_names_replace_the_host(new_cluster, pki):
    cluster = lone_voter(new_cluster, {"kvorum.peer.certificate.names": "2@two,*@any.test"})
    assert greet(cluster, 3, pki.issue("CN=two", LOOPBACK)) == "refused"
    assert greet(cluster, 2, pki.issue("CN=two", LOOPBACK)) == "accepted"
    assert greet(cluster, 9, pki.issue("CN=nine", ["any.test"])) == "accepted"


@pytest.mark.parametrize("foreign", [False, True])
def test_the_node_that_is_dialled_is_verified_too(new_cluster, pki, foreign):
    cluster = lone_voter(new_cluster, {})
    wrong = Authority(pki.dir, "CN=Other CA").node(2) if foreign else pki.issue("CN=alice")
    cluster.configure(cluster.broker(2), {"ssl.keystore.location": wrong.pem})
    cluster.broker(2).start()
    reason = "TLS failed" if foreign else "the certificate does not belong to node 2"
    wait_for(lambda: f"node 1 with node 2 fails: {reason}" in str(cluster.status()), "the reason in status")


def partition(cluster, node):
    with cluster.connect(node) as connection:
        return connection.metadata("t", create=False)["partitions"].get(0, {"leader": -1, "isr": []})


def at_leader(cluster, request):
    """Repeats the request until its error code, the first item of the result, is 0."""
    def attempt():
        with contextlib.suppress(OSError, wire.Closed):
            leader = partition(cluster, next(b.id for b in cluster.brokers if b.alive()))["leader"]
            with cluster.connect(max(leader, 1)) as connection:
                result = request(connection)
                return result[0] == 0 and result
        return None
    return wait_for(attempt, "the leader")


def test_a_plaintext_cluster_rolls_to_tls_and_survives_a_kill(new_cluster):
    cluster = new_cluster(nodes=3, peers="PLAINTEXT")
    with cluster.connect() as connection:
        assert connection.create_topic("t", assignments=[[1, 2, 3]], timeout_ms=50000)[0] == 0
    values = []

    def write():
        values.append(os.urandom(20000))
        at_leader(cluster, lambda c: c.produce("t", 0, wire.batch(values[-1:])))
    cluster.peers = "SSL"
    for mode in ("accept", "connect", "require"):
        assert "without authentication" in str(cluster.status()["warnings"])
        for b in cluster.brokers:
            b.kill(signal.SIGTERM)
            write()
            cluster.configure(b, {"kvorum.peer.tls.mode": mode})
            b.start()
            cluster.wait_running(b.id)
            wait_for(lambda b=b: len(partition(cluster, b.id)["isr"]) == 3, "a full ISR")
    assert "without authentication" not in str(cluster.status()["warnings"])
    assert greet(cluster, 9, "plaintext") == "closed"
    cluster.broker(wait_for(lambda: max(partition(cluster, 1)["leader"], 0), "a leader")).kill()
    write()
    records = at_leader(cluster, lambda c: c.fetch("t", 0, 0))[2]
    assert all(value in records for value in values)


def test_bootstrap_servers_are_discovered_over_tls(new_cluster, pki):
    cluster = new_cluster(nodes=3, start=False)
    servers = ",".join(f"{b.host}:{b.controller_port}" for b in cluster.brokers)
    for b in cluster.brokers:
        b.identity = pki.issue(f"CN=kafka-{b.id}", LOOPBACK)
        cluster.configure(b, {"controller.quorum.voters": "", "controller.quorum.bootstrap.servers": servers})
    cluster.start()
    wait_for(lambda: sum(node["up"] and node["voter"] for node in cluster.status().get("node_list", [])) == 3, "three voters")
    cluster.wait_running()


def client_hello(pki):
    outgoing = ssl.MemoryBIO()
    with contextlib.suppress(ssl.SSLWantReadError):
        pki.context().wrap_bio(ssl.MemoryBIO(), outgoing, server_hostname="localhost").do_handshake()
    return outgoing.read()


def stall(stack, pki, port, sources):
    """Yields connections that send nothing, part of a ClientHello, all of it, or part of the largest one allowed."""
    hello = client_hello(pki)
    starts = [b"", hello[:50], hello, b"\x16\x03\x01\x40\x00\x01\x02\x00\x00" + bytes(16380)]
    for i, source in enumerate(sources):
        connection = stack.enter_context(socket.create_connection(("127.0.0.1", port), 60, (source, 0)))
        with contextlib.suppress(ConnectionError):
            connection.sendall(starts[i % 4])
        yield connection


@pytest.mark.alone
def test_2000_stalled_handshakes_cause_no_election_and_fit_the_memory_limit(new_cluster, pki):
    resource.setrlimit(resource.RLIMIT_NOFILE, (min(65536, (hard := resource.getrlimit(resource.RLIMIT_NOFILE)[1])), hard))
    limit = 64 << 20
    cluster = new_cluster(nodes=3, settings={"kvorum.memory.max.bytes": limit, "kvorum.ssl.handshake.timeout.ms": 3000, **PATIENT})
    before = cluster.status()["node_list"][0]
    controller = cluster.broker(before["leader_id"])
    sources = [f"127.0.0.{2 + i // 100}" for i in range(2000)]
    with contextlib.ExitStack() as stack:
        client = stack.enter_context(cluster.connect(controller.id))
        stalled = list(stall(stack, pki, controller.controller_port, sources[:200]))
        for connection in stall(stack, pki, controller.port, sources):
            stalled.append(connection)
            if len(stalled) % 100 == 0:  # the request also keeps the listen backlog from overflowing
                assert client.api_versions()[0] == 0
        assert client.create_topic("t", timeout_ms=50000)[0] == 0
        for connection in stalled:
            with contextlib.suppress(ConnectionResetError):
                while connection.recv(65536):
                    pass
    with open(f"/proc/{controller.process.pid}/status") as status:
        peak = next(int(line.split()[1]) << 10 for line in status if line.startswith("VmHWM"))
    print(f"peak memory: {peak >> 20} MiB")
    assert peak < limit
    assert [node["term"] for node in cluster.status()["node_list"]] == [before["term"]] * 3
    assert partition(cluster, controller.id)["leader"] > 0


def test_one_address_cannot_lock_out_others(new_cluster, pki):
    cluster = new_cluster(settings={"kvorum.memory.max.bytes": 16 << 20, "kvorum.ssl.handshakes.per.ip.max": 100,
                                    "kvorum.ssl.handshake.timeout.ms": 600000})
    context = pki.context()

    def request(_):
        with contextlib.suppress(ssl.SSLError, ConnectionError, wire.Closed), cluster.connect(context=context) as connection:
            return connection.api_versions()[0] == 0
        return False
    with contextlib.ExitStack() as stack, ThreadPoolExecutor(20) as pool:
        list(stall(stack, pki, cluster.broker(1).port, ["127.0.0.2"] * 150))
        cluster.wait_log("too many unfinished handshakes")
        wait_for(lambda: all(pool.map(request, range(40))), "more clients at once than there are slots")
        assert cluster.stop(60)


def test_a_long_queue_of_handshakes_expires_nobody_and_skips_those_who_left(new_cluster, pki):
    """A large key makes each handshake slow. The clients that leave connect first, so they are the last to be admitted."""
    store = pki.node(1, key=rsa.generate_private_key(65537, 4096)).pem
    cluster = new_cluster(settings={"ssl.keystore.location": store, "kvorum.ssl.handshake.timeout.ms": 300, "num.network.threads": 1})
    broker, hello = cluster.broker(1), client_hello(pki)

    def is_answered(connection):
        with contextlib.suppress(ConnectionResetError):
            return connection.recv(1) != b""
        return False
    with contextlib.ExitStack() as stack:
        broker.process.send_signal(signal.SIGSTOP)
        stack.callback(broker.process.send_signal, signal.SIGCONT)
        connections = [stack.enter_context(socket.create_connection((broker.host, broker.port), 120, (f"127.0.0.{2 + i % 4}", 0))) for i in range(400)]
        leaving, staying = connections[:100], connections[100:]
        for connection in connections:
            connection.sendall(hello)
        for connection in leaving:
            connection.shutdown(socket.SHUT_WR)
        broker.process.send_signal(signal.SIGCONT)
        assert all(map(is_answered, staying))
        assert sum(map(is_answered, leaving)) < len(leaving) / 2
