"""One client adds far more producer ids, transactional ids or connections than fit. Memory stays bounded, and others are served."""
import itertools
import json
import resource
import socket
import ssl
import struct
import subprocess
import time
from collections.abc import Callable, Iterable
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, suppress

import pytest
import wire
from bench import Bench
from brokers import Broker
from load import expect, wait_until
from watch import BASE, MB, proc_kb

OTHER_ADDRESS = "127.0.0.9"
COORDINATOR_ERRORS = (wire.COORDINATOR_LOAD_IN_PROGRESS, wire.COORDINATOR_NOT_AVAILABLE, wire.NOT_COORDINATOR)
PARTITIONS = 24
WINDOW = 32  # requests in flight
STALL_SECONDS = 120


class OtherClient(wire.Connection):
    """A connection from another address than the flood's."""

    def __init__(self, broker: Broker, tls: ssl.SSLContext | None = None) -> None:
        self.socket = socket.create_connection((broker.host, broker.port), 60, (OTHER_ADDRESS, 0))
        if tls:
            self.socket = tls.wrap_socket(self.socket, server_hostname=broker.host)
        self.number = 0


class Flood:
    """A cluster with a memory limit."""

    def __init__(self, bench: Bench, limit_mb: int, nodes: int = 3, settings: dict | None = None, wrap: Callable | None = None) -> None:
        self.bench, self.limit = bench, limit_mb * MB
        self.cluster = bench.cluster(nodes, {"kvorum.memory.max.bytes": self.limit, **(settings or {})}, wrap)
        bench.start(self.cluster)
        bench.figures["limit_mb"] = limit_mb

    def check_peak(self, name: str, extra: int = 0) -> str:
        peaks = [proc_kb(b.process.pid, "VmHWM:") >> 10 for b in self.cluster.brokers if b.alive()]
        self.bench.figures[name] = peaks
        expect(max(peaks) * MB <= self.limit + BASE + extra, "%s is %s with a limit of %d MB", name, peaks, self.limit // MB)
        return f"peak {'/'.join(map(str, peaks))} of {self.limit // MB} MB"

    def node_states(self) -> list[dict]:
        done = subprocess.run([self.bench.binary, "status", *self.cluster.admin_flags(), "-o", "json"],
                              capture_output=True, timeout=60, check=False)
        return [n for n in json.loads(done.stdout or "{}").get("node_list", []) if n["up"]]

    def limits_hit(self) -> set[str]:
        return {limit["name"] for n in self.node_states() for limit in n["limits"]}

    def clients_named(self, name: str) -> str:
        return " ".join(limit.get("client") or "" for n in self.node_states() for limit in n["limits"] if limit["name"] == name)


# ---- producer ids ----

def write_everywhere(c: wire.Connection, work: list[tuple[int, list[int]]]) -> list[tuple[int, list[int]]]:
    """Each producer id writes a record to its partitions. Returns what was refused."""
    for producer, partitions in work:
        records = wire.batch([b"x"], (producer, 0, 0))
        items = [struct.pack(">ii", p, len(records)) + records for p in partitions]
        c.send(wire.PRODUCE, 3, wire.string(None) + struct.pack(">hi", -1, 60000) + wire.array([wire.string("flood") + wire.array(items)]))
    refused = []
    for producer, partitions in work:
        response = c.receive_exactly(struct.unpack(">i", c.receive_exactly(4))[0])
        results = struct.iter_unpack(">ihqq", response[-4 - 22 * len(partitions):-4])
        errors = {partition: error for partition, error, _, _ in results if error}
        expect(set(errors.values()) <= {wire.NOT_ENOUGH_REPLICAS}, "the flood gets the errors %s", errors)
        refused += [(producer, list(errors))] if errors else []
    return refused


@pytest.mark.smoke
def test_producer_ids(bench: Bench, long: bool, note: Callable) -> None:
    count, nodes, limit_mb, idle_ms = (100000, 1, 256, 20000) if long else (2000, 3, 16, 2000)
    flood = Flood(bench, limit_mb, nodes, {"kvorum.producer.id.min.idle.ms": idle_ms})
    leader = flood.cluster.broker(1)
    with wire.Connection(leader.port, 90) as c, OtherClient(leader) as other:
        error, message = c.create_topic("flood", assignments=[[b.id for b in flood.cluster.brokers]] * PARTITIONS)
        expect(error == wire.NONE, "CreateTopics: %d %s", error, message)
        wait_until("the topic is led", lambda: all(c.end_offset("flood", p)[0] == wire.NONE for p in range(PARTITIONS)), 60)
        others = itertools.count(1 << 40)

        def check_other() -> None:
            records = wire.batch([b"y"], (next(others), 0, 0))
            first = other.produce("flood", 0, records, timeout_ms=60000)
            expect(first[0] == wire.NONE, "a new producer of another client gets error %d", first[0])
            expect(other.produce("flood", 0, records, timeout_ms=60000) == first, "its retry is not recognized")
        waits = 0
        for first in range(0, count, WINDOW):
            work = [((1 << 32) + i, list(range(PARTITIONS))) for i in range(first, min(first + WINDOW, count))]
            deadline = time.monotonic() + STALL_SECONDS
            while work := write_everywhere(c, work):
                expect(time.monotonic() < deadline, "the flood is refused for good after %d ids", first)
                if waits % 20 == 0:
                    check_other()
                waits += 1
                time.sleep(0.2)
        check_other()
        written = sum(c.end_offset("flood", p)[1] for p in range(PARTITIONS))
    expect(written == count * PARTITIONS + next(others) - (1 << 40), "the topic has %d records", written)
    during = flood.check_peak("peak_mb")

    def within_share() -> bool:
        counters = [n["counters"] for n in flood.node_states()]
        return len(counters) == nodes and all(c.get("producer_ids_evicted", 0) > 0 and
                                          c["producer_memory_bytes"] <= c["producer_memory_limit_bytes"] for c in counters)
    wait_until("every replica has evicted ids", within_share, 60, 0.3)
    if "producer_memory" in flood.limits_hit():
        expect("client_id=" in flood.clients_named("producer_memory"), "status does not name the client")
    expect("recent_producers" not in flood.limits_hit(), "ids were evicted before the minimum idle time")
    flood.cluster.brokers[-1].kill()
    flood.cluster.brokers[-1].start()
    wait_until("the restarted broker has evicted what it replayed", within_share, 120, 0.3)
    note(f"{count} ids in {PARTITIONS} partitions, {waits} waits; {during}; with a restart {flood.check_peak('restart_mb')}")


def test_a_new_replica_admits_producers_like_the_old_one(bench: Bench) -> None:
    """The old leader evicts at once, which stands for days at a low rate. The new one replays all ids within its minimum idle time."""
    cluster = bench.cluster(3)
    cluster.broker(1).write_config(bench.settings({"kvorum.producer.id.min.idle.ms": 0}))
    bench.start(cluster)
    with cluster.broker(1).connect(90) as old, cluster.broker(2).connect(90) as new:
        assert old.create_topic("flood", assignments=[[1]], configs={"flush.messages": "1000000"})[0] == wire.NONE
        wait_until("the topic is led", lambda: old.end_offset("flood", 0)[0] == wire.NONE)
        ids = itertools.count()
        for _ in range(0, 90000, WINDOW):
            work = [(next(ids), [0]) for _ in range(WINDOW)]
            while work := write_everywhere(old, work):
                time.sleep(0.2)
        retried = wire.batch([b"y"], (next(ids), 0, 0))
        first = old.produce("flood", 0, retried)
        old.request("AlterPartitionReassignments", 0, timeout_ms=60000, topics=[{"name": "flood", "partitions": [{"partition_index": 0, "replicas": [2]}]}])
        wait_until("the new replica leads", lambda: new.end_offset("flood", 0)[0] == wire.NONE, 120)
        assert not [refused for _ in range(400) for refused in write_everywhere(new, [(next(ids), [0])])]
        assert new.produce("flood", 0, retried) == first


# ---- transactional ids ----

class Coordinators:
    """Sends InitProducerId for many ids at once, over a pool of connections to each broker."""

    def __init__(self, flood: Flood, shards: int, stack: ExitStack) -> None:
        self.cluster, self.shards, self.nodes = flood.cluster, shards, {}
        self.pools = {b.id: [stack.enter_context(wire.Connection(b.port, 60)) for _ in range(WINDOW)] for b in self.cluster.brokers}

    def shard_of(self, name: str) -> int:
        code = 0
        for byte in name.encode():
            code = (code * 31 + byte) & 0xFFFFFFFF
        return abs(code - (code >> 31 << 32)) % self.shards

    def node_of(self, name: str) -> int:
        shard = self.shard_of(name)

        def found() -> bool:
            response = self.pools[1][0].call(wire.FIND_COORDINATOR, 1, wire.string(name) + b"\1")
            _, error, _, node = response.take(">i"), response.take(">h"), response.string(), response.take(">i")
            self.nodes[shard] = node
            return error == wire.NONE and self.cluster.broker(node).alive()
        if shard not in self.nodes:
            wait_until(f"{name} has a coordinator", found, 60)
        return self.nodes[shard]

    def init_some(self, names: list[str]) -> list[str]:
        """Returns those that must be retried."""
        connections = [self.pools[self.node_of(name)][i] for i, name in enumerate(names)]
        for name, c in zip(names, connections):
            c.send(wire.INIT_PRODUCER_ID, 0, wire.string(name) + struct.pack(">i", 60000))
        errors = {name: struct.unpack(">ih", c.receive().bytes(6))[1] for name, c in zip(names, connections)}
        expect(set(errors.values()) <= {wire.NONE, *COORDINATOR_ERRORS}, "InitProducerId fails: %s", errors)
        failed = [name for name, error in errors.items() if error]
        for name in failed:
            self.nodes.pop(self.shard_of(name), None)
        return failed

    def init_all(self, numbers: Iterable[int]) -> None:
        names = (f"checkpointed-stream-processor-sink-{number:010d}" for number in numbers)
        while work := list(itertools.islice(names, WINDOW)):
            deadline = time.monotonic() + STALL_SECONDS
            while work := self.init_some(work):
                expect(time.monotonic() < deadline, "%s is refused for good", work[0])
                time.sleep(0.1)

    def init_as_other(self, name: str) -> int:
        """The producer id. It stays the same for as long as the transactional id exists."""
        result = []

        def accepted() -> bool:
            self.nodes.clear()
            with OtherClient(self.cluster.broker(self.node_of(name))) as other:
                result[:] = other.init_producer_id(name)
            return result[0] == wire.NONE
        wait_until(f"{name} is accepted", accepted, 30)
        return result[1]


def test_transactional_ids(bench: Bench, long: bool, note: Callable) -> None:
    limit_mb, shards, fitting, excess, idle_ms = (256, 50, 100000, 50000, 10000) if long else (16, 6, 6000, 4000, 500)
    flood = Flood(bench, limit_mb, settings={"kvorum.transactional.id.min.idle.ms": idle_ms, "transaction.state.log.num.partitions": shards})
    with ExitStack() as stack:
        coordinators = Coordinators(flood, shards, stack)
        billing = coordinators.init_as_other("billing")
        coordinators.init_all(range(fitting))
        flood.cluster.broker(3).kill()
        coordinators.nodes.clear()
        coordinators.init_all(range(fitting, fitting + 200))
        expect(not flood.limits_hit() & {"transaction_memory", "transactional_ids"}, "the ids of three brokers do not fit on two")
        coordinators.init_all(range(fitting + 200, fitting + excess))
        expect("transactional_ids" in flood.limits_hit(), "no id was evicted")
        coordinators.init_as_other("shipping")
        expect(coordinators.init_as_other("billing") == billing, "the idle id of another client was evicted")
    note(f"{fitting} ids on three brokers and {excess} more on two; {flood.check_peak('peak_mb')}")


# ---- connections ----

def lock_out(flood: Flood, count: int) -> int:
    """Opens connections from one address until it is refused, and then some from another. Returns how many the first got."""
    broker = flood.cluster.broker(1)
    tls = flood.cluster.credentials.codec().get("tls")
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    with ExitStack() as stack, ThreadPoolExecutor(8) as pool:
        def is_served(_: int) -> bool:
            with suppress(wire.Closed, ConnectionError, ssl.SSLError):
                c = stack.enter_context(wire.Connection(broker.port, 60, broker.host, tls))
                c.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)  # or each waits for a delayed ACK
                c.call(wire.API_VERSIONS, 0, b"")
                c.call(wire.API_VERSIONS, 0, b"")
                return True
            return False
        accepted = sum(pool.map(is_served, range(count)))
        expect(accepted < count, "all %d connections were accepted", count)
        for _ in range(10):
            expect(stack.enter_context(OtherClient(broker, tls)).api_versions()[0] == wire.NONE, "another address is not served")
    return accepted


@pytest.mark.layouts(["combined-mtls"])
@pytest.mark.smoke
def test_tls_connections(bench: Bench, long: bool, note: Callable) -> None:
    count, limit_mb = (5000, 64) if long else (90, 2)
    flood = Flood(bench, 64, nodes=1, settings=None if long else {"kvorum.connections.memory.max.bytes": limit_mb * MB})
    accepted = lock_out(flood, count)
    expect(accepted >= limit_mb * MB // (30 << 10), "only %d connections were accepted", accepted)
    expect(flood.clients_named("connection_memory") == 'host="127.0.0.1"', "status does not name the limit and the address")
    note(f"{accepted} of {count} accepted; {flood.check_peak('peak_mb')}")


@pytest.mark.smoke
def test_hoarded_descriptors(bench: Bench, note: Callable) -> None:
    flood = Flood(bench, 16, nodes=1, wrap=lambda _: ["prlimit", "--nofile=512"])
    note(f"{lock_out(flood, 300)} of 300 accepted")
