"""Ordinary consumers hold up neither another client nor their own partitions, and status names the client that fills a budget."""
import struct
import time
from contextlib import ExitStack
from pathlib import Path

import crowd
import pytest
import wire
from admin_command import Admin
from load import wait_until
from schema_codec import Request

PARTITIONS = 1000
SAMPLES = 300
WINDOWS = 5


def create(c, topic, partitions, configs=None):
    assert c.create_topic(topic, partitions, 1, configs, timeout_ms=120000)[0] == wire.NONE
    for p in range(partitions):
        wait_until(f"{topic}-{p} is led", lambda p=p: c.end_offset(topic, p)[0] == wire.NONE, 120)


def fetch_fields(topic, offsets, size=1 << 20):
    return {"topic": topic, "partitions": [{"partition": p, "fetch_offset": o, "partition_max_bytes": size} for p, o in enumerate(offsets)]}


def send_as(c, client_id, request):
    c.sent, c.number = request, 1
    c.send_raw(crowd.frame(request.key, request.version, request.body, client_id))


def named(bench, cluster, limit):
    """The client that status names for the limit, or None."""
    status = Admin(bench.binary, cluster.brokers).json("status", code=None)
    client = next((hit.get("client") for node in status["node_list"] for hit in node["limits"] if hit["name"] == limit), None)
    assert client is None or any(client in line for line in status["warnings"] + status["problems"])
    return client


class Innocent:
    """A producer, and a consumer that waits for each of its records."""

    def __init__(self, stack, broker):
        self.producer, self.consumer = (stack.enter_context(broker.connect(120)) for _ in range(2))
        self.offset = 0
        create(self.producer, "innocent", 1)
        self.calm_ms = self.p99_ms()

    def p99_ms(self):
        times = []
        while len(times) < SAMPLES and sum(times) < 8:
            self.consumer.send_request(wire.fetch_request("innocent", 0, self.offset, 60000))
            time.sleep(0.005)
            began = time.monotonic()
            assert self.producer.produce("innocent", 0, wire.batch([b"x"]), timeout_ms=60000) == (wire.NONE, self.offset)
            assert list(wire.values(wire.fetch_result(self.consumer.receive_response())[2])) == [(self.offset, b"x")]
            times.append(time.monotonic() - began)
            self.offset += 1
        times += [max(times)] * (SAMPLES - len(times))  # the writes that a stall has prevented
        return sorted(times)[SAMPLES * 99 // 100] * 1000

    def check(self):
        """Other processes can spoil a window, but a broker that holds the client up spoils all of them."""
        seen = []
        while not seen or seen[-1] > max(3 * self.calm_ms, 100):
            assert len(seen) < WINDOWS, f"the p99 was {self.calm_ms:.0f} ms, and now is {seen}"
            seen.append(round(self.p99_ms()))
        return f"the other client's p99: {self.calm_ms:.0f} ms when calm, then {seen} ms"


@pytest.mark.alone
def test_waiting_consumers(bench, new_cluster, note):
    """100 idle consumers without sessions wait for 1,000 partitions each."""
    cluster = new_cluster(1, {"kvorum.memory.max.bytes": 256 << 20})
    broker = cluster.broker(1)
    with ExitStack() as stack:
        c = stack.enter_context(broker.connect(120))
        create(c, "idle", PARTITIONS)
        innocent = Innocent(stack, broker)
        idle = crowd.Crowd(bench.tool("../overload/crowd"), broker, 100, [crowd.fetch("idle", range(PARTITIONS), wait_ms=10000)])
        bench.others.append(idle)
        wait_until("all have connected", lambda: idle.figures()["open"] == 100)
        began = time.monotonic()
        note(innocent.check())
        assert 'client_id="crowd"' in wait_until("the limit", lambda: named(bench, cluster, "waiting_fetch_memory"))
        assert named(bench, cluster, "response_memory") is None
        seen = idle.figures()
        assert seen["closed"] == 0 and seen["answers"] < 100 * (1 + time.monotonic() - began), "consumers without room must not spin"
        # One more such consumer has no room to wait, and still gets its records.
        assert c.produce("idle", PARTITIONS - 1, wire.batch([b"last"]))[0] == wire.NONE
        (topic,) = c.request("Fetch", 11, max_wait_ms=10000, min_bytes=1, topics=[fetch_fields("idle", [0] * PARTITIONS)])["responses"]
        assert [list(wire.values(p["records"])) for p in topic["partitions"]] == [[]] * (PARTITIONS - 1) + [[(0, b"last")]]


@pytest.mark.alone
def test_slow_tiered_consumer(bench, new_cluster, tmp_path, note):
    """A consumer of a local backlog and a tiered topic takes longer for a response than the cache keeps idle records."""
    cluster = new_cluster(1, {"remote.log.storage.system.enable": "true", "kvorum.bucket.dir": tmp_path,
                              "log.retention.check.interval.ms": 50, "remote.log.manager.task.interval.ms": 50})
    with ExitStack() as stack:
        c = stack.enter_context(cluster.broker(1).connect(120))
        create(c, "local", 1)
        create(c, "cold", 3, {"remote.storage.enable": "true", "retention.ms": "-1", "local.retention.bytes": "0", "segment.bytes": "1048576"})
        records = wire.batch([bytes(100000)])
        for topic, p in [("local", 0), ("cold", 0), ("cold", 1), ("cold", 2)] * 12:
            assert c.produce(topic, p, records)[0] == wire.NONE
        earliest_local = [{"name": "cold", "partitions": [{"partition_index": p, "timestamp": -4} for p in range(3)]}]
        wait_until("the first records are only in the bucket", lambda: all(
            p["offset"] > 0 for p in c.request("ListOffsets", replica_id=-1, topics=earliest_local)["topics"][0]["partitions"]), 120)
        innocent = Innocent(stack, cluster.broker(1))

        def poll(local_offset):
            topics = [fetch_fields("local", [local_offset], 150000), fetch_fields("cold", [0] * 3)]
            response = c.request("Fetch", 12, max_wait_ms=500, min_bytes=1, topics=topics)
            return [bool(p["records"]) for t in response["responses"] for p in t["partitions"]]
        assert poll(0)[0]
        returns = time.monotonic() + 18
        note(innocent.check())
        time.sleep(max(0, returns - time.monotonic()))
        assert poll(1) == [True] * 4


@pytest.mark.layouts(["combined-plaintext", "separate-mtls"])
def test_hoarded_sessions(bench, new_cluster):
    """One application has all fetch sessions, and waits in them."""
    cluster = new_cluster(1, {"max.incremental.fetch.session.cache.slots": 6})
    opening = Request("Fetch", 12, session_epoch=0, topics=[fetch_fields("t", [0])])
    with ExitStack() as stack:
        c, *hoarders = (stack.enter_context(cluster.broker(1).connect(60)) for _ in range(7))
        create(c, "t", 1)

        def open_session(connection, client_id):
            send_as(connection, client_id, opening)
            return connection.receive_response()["session_id"]
        ids = [open_session(h, f"hoarder-{k}") for k, h in enumerate(hoarders)]
        for h, session in zip(hoarders, ids, strict=True):
            h.send_request(Request("Fetch", 12, session_id=session, session_epoch=1, min_bytes=1, max_wait_ms=600000))
        assert all(ids) and open_session(c, "hoarder-6") == 0
        assert open_session(c, "other") != 0
        assert 'client_id="hoarder-' in named(bench, cluster, "fetch_sessions")
        assert c.produce("t", 0, wire.batch([b"x"]))[0] == wire.NONE
        for h in hoarders:
            h.receive_response()
        errors = [h.request("Fetch", 12, session_id=session, session_epoch=2)["error_code"] for h, session in zip(hoarders, ids, strict=True)]
        assert errors.count(wire.NONE) == 5


def test_hoarded_request_memory(bench, new_cluster):
    """One application announces large requests and sends none."""
    cluster = new_cluster(1, {"kvorum.memory.max.bytes": 16 << 20, "socket.request.max.bytes": 4 << 20})
    with ExitStack() as stack:
        for _ in range(8):
            c = stack.enter_context(cluster.broker(1).connect())
            send_as(c, 'bulk\n"', Request("ApiVersions", 0))
            c.receive_response()
            c.send_raw(struct.pack(">i", 4 << 20))
        client = wait_until("the limit", lambda: named(bench, cluster, "request_memory"))
        assert client == r'client_id="bulk\x0a\x22" principal="User:ANONYMOUS" host=127.0.0.1'


def test_unread_responses(bench, new_cluster, note):
    """Clients that ask without reading get a few responses each, instead of all that fit into the kernel's buffers."""
    count = 100
    cluster = new_cluster(1, {"kvorum.memory.max.bytes": 128 << 20})
    with cluster.broker(1).connect(120) as c:
        create(c, "many", 400)
    never = crowd.Crowd(bench.tool("../overload/crowd"), cluster.broker(1), count, [crowd.metadata()], window=1000, read=0, receive_buffer=8192)
    bench.others.append(never)
    totals = [0]

    def settled():
        """The bytes in the send buffers of the broker's sockets."""
        rows = [line.split() for name in ("tcp", "tcp6") for path in Path("/proc/net").glob(name) for line in path.read_text().splitlines()[1:]]
        queues = [int(row[4].split(":")[0], 16) for row in rows if row[1].endswith(f":{cluster.broker(1).port:04X}")]
        totals.append(sum(queues))
        assert totals[-1] < count * (512 << 10)
        return sum(map(bool, queues)) >= count and len(set(totals[-4:])) == 1
    wait_until("the broker stops responding to them", settled, 120, 0.5)
    note(f"{totals[-1] // count} unsent bytes in each socket")
    assert "limit=response_memory" not in cluster.broker(1).read_log()
