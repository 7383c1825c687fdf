"""The CPU time of reads on one node. The client sends bare requests, because its own speed does not matter."""
import os
import statistics
import struct
import subprocess
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import light
import machine
import wire
from contestants import Contestant
from load import expect
from topics import Topic

Samples = Iterator[dict[str, float]]
SMALL, BATCHED = [bytes(200)], [bytes(1000)] * 16  # the values of a batch
SEGMENTS = {"segment.bytes": 32 << 20}  # a backlog lies mostly in closed segments
KAFKA_REHEARSALS = 4


def cpu_seconds(who: Contestant) -> float:
    """Without Kafka's JIT compiler."""
    return who.system.cpu_seconds() - (who.system.compiler_seconds() if who.kind == "kafka" else 0)


def rounds(who: Contestant, sizes: Any, measure: Callable[[], dict[str, float]], rehearsals: int = KAFKA_REHEARSALS) -> Samples:
    for _ in range(rehearsals if who.kind == "kafka" and sizes.rounds > 1 else 1):
        measure()
    for _ in range(sizes.rounds):
        yield measure()


def read_bytes(who: Contestant) -> int:
    return sum(broker.read_bytes() for broker in who.system.cluster.brokers)


def fetch_body(topic: str, offsets: list[tuple[int, int]], wait_ms: int) -> bytes:
    """Version 11 without a session, for these partitions and offsets."""
    partitions = wire.array([struct.pack(">iiqqi", index, -1, offset, -1, 1 << 20) for index, offset in offsets])
    return struct.pack(">iiiibiii", -1, wait_ms, 1, 50 << 20, 0, 0, -1, 1) + wire.string(topic) + partitions + wire.array([]) + wire.string("")


def idle_partitions(who: Contestant, sizes: Any) -> Samples:
    """One partition gets single records. Each request begins with another partition, as librdkafka's do."""
    with Topic(who, min(1200, sizes.count)) as topic, topic.connect() as producer:
        topic.wait("its leaders", topic.end_offsets)

        def record_us(count: int, records: int) -> float:
            with topic.connect() as consumer:
                before = cpu_seconds(who)
                for turn in range(records):
                    offsets = [(index % count, 0 if index % count else topic.acknowledged) for index in range(turn, turn + count)]
                    consumer.send(wire.FETCH, 11, fetch_body(topic.name, offsets, 10000))
                    value = b"record %d." % topic.acknowledged
                    expect(producer.produce(topic.name, 0, wire.batch([value]), acks=1)[0] == wire.NONE, "the write failed")
                    topic.acknowledged += 1
                    expect(consumer.receive().data.count(value) == 1, "the fetch lacks the record")
                return (cpu_seconds(who) - before) * 1e6 / records

        def measure() -> dict[str, float]:
            narrow, wide = record_us(12, int(500 * sizes.seconds)), record_us(topic.partitions, int(150 * sizes.seconds))
            return {"times": wide / narrow, "cpu_us": wide, "narrow_us": narrow}
        yield from rounds(who, sizes, measure)


def read_all(connection: wire.Connection, topic: str, end: int) -> int:
    """Returns the bytes of its batches."""
    offset = total = 0
    while offset < end:
        data = connection.call(wire.FETCH, 11, fetch_body(topic, [(0, offset)], 0)).data
        at = first = 4 + 14 + 2 + len(topic) + 4 + 42  # the headers of the response, its topic and its partition
        while at + 27 <= len(data) and at + 12 + (head := struct.unpack_from(">qi11xi", data, at))[1] <= len(data):
            offset, at = head[0] + head[2] + 1, at + 12 + head[1]
        expect(at > first, "no records at offset %d", offset)
        total += at - first
    return total


def evict(topic: Topic) -> None:
    for directory in topic.directories():
        for path in Path(directory).glob("*.log"):
            with path.open("rb") as file:
                os.fsync(file.fileno())
                os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


def fill(topic: Topic, values: list[bytes], size: int) -> None:
    """Pipelines one request for each batch, which no client library would do for small ones."""
    batch, pipelined = wire.batch(values), 200
    topic.wait("its leader", topic.end_offsets)
    body = struct.pack(">hhii", -1, 1, 60000, 1) + wire.string(topic.name) + struct.pack(">iii", 1, 0, len(batch)) + batch
    with topic.connect() as connection:
        for _ in range(0, size, pipelined * len(batch)):
            connection.send_raw(wire.frame(wire.PRODUCE, 3, body, 0) * pipelined)
            connection.receive_exactly(pipelined * (44 + len(topic.name)))  # Topic.check finds a failed write
            topic.acknowledged += pipelined * len(values)


def catch_up(who: Contestant, sizes: Any, values: list[bytes]) -> Samples:
    size = sizes.bytes // (5 if len(values) == 1 else 2)
    with Topic(who, 1, SEGMENTS) as topic:
        fill(topic, values, size)
        with topic.connect() as connection:
            def one_pass() -> tuple[float, float, float]:
                cpu, state, read = cpu_seconds(who), who.system.state_thread_seconds(), read_bytes(who)
                total = read_all(connection, topic.name, topic.acknowledged)
                cpu = cpu_seconds(who) - cpu
                return cpu * 1e12 / total, (who.system.state_thread_seconds() - state) / cpu, (read_bytes(who) - read) / total

            def measure() -> dict[str, float]:
                evict(topic)
                machine.settle(2 * size)
                cold_us, cold_share, _ = one_pass()
                cpu_us, share, per_byte = map(statistics.fmean, zip(*(one_pass() for _ in range(2)), strict=True))
                return {"cpu_us": cpu_us, "cold_us": cold_us, "read_per_byte": per_byte} | (
                    {"state_share": share, "cold_state_share": cold_share} if who.kind != "kafka" else {})
            yield from rounds(who, sizes, measure)


def by_time(who: Contestant, sizes: Any) -> Samples:
    with Topic(who, min(40, sizes.count)) as topic, topic.connect() as connection:
        topic.wait("its leaders", topic.end_offsets)
        first_ms = time.time() * 1000
        light.fill(topic, sizes.bytes // 6, burst=4, batch=4096 + 512, window=200)
        span_ms, requests = time.time() * 1000 - first_ms, int(100 * sizes.seconds)

        def measure() -> dict[str, float]:
            cpu, read = cpu_seconds(who), read_bytes(who)
            for turn in range(requests):
                entries = [struct.pack(">iq", index, int(first_ms + span_ms * (0.3 + 0.5 * turn / requests))) for index in range(topic.partitions)]
                response = connection.call(wire.LIST_OFFSETS, 1, struct.pack(">ii", -1, 1) + wire.string(topic.name) + wire.array(entries))
                expect(all(offset >= 0 for *_, offset in struct.iter_unpack(">ihqq", response.data[-22 * len(entries):])), "a lookup failed")
            lookups = requests * topic.partitions
            return {"cpu_us": (cpu_seconds(who) - cpu) * 1e6 / lookups, "kilobytes": (read_bytes(who) - read) / 1000 / lookups}
        yield from rounds(who, sizes, measure)


def unread_delay(who: Contestant, sizes: Any) -> Samples:
    """2,000 records of 4 KB a second become due on 100 partitions, without a consumer."""
    seconds = 2 * sizes.seconds
    for _ in range(sizes.rounds):
        topic = Topic(who, min(100, sizes.count), {"kvorum.delivery.delay.ms": int(1000 * (seconds + 1))})
        light.fill(topic, int(2000 * seconds) * 1000, size=4000, burst=1, window=2000, rate=2000, batch=16384)
        read = read_bytes(who)
        time.sleep(seconds + 2)
        yield {"per_byte": (read_bytes(who) - read) / topic.disk_bytes()}
        topic.check()
        topic.delete()


def json_lines(who: Contestant, sizes: Any) -> Samples:
    """The CPU time of the commands themselves."""
    machine.tool("kcat")
    with Topic(who, 1) as topic:
        with light.Client(topic, records=sizes.bytes // 1000, size=250, burst=500, window=10, batch=200_000) as client:
            client.report()

        def record_us(*command: str) -> float:
            with subprocess.Popen([*command, "-b", topic.cluster.bootstrap()], stdout=subprocess.PIPE) as process:
                lines = sum(chunk.count(b"\n") for chunk in iter(lambda: process.stdout.read(1 << 20), b""))
                usage = os.wait4(process.pid, 0)[2]
            expect(lines == topic.acknowledged, "%s printed %d of %d records", command[0], lines, topic.acknowledged)
            return (usage.ru_utime + usage.ru_stime) * 1e6 / lines
        for _ in range(sizes.rounds):
            ours = record_us(who.system.binary, "consume", topic.name, "-e", "-o", "jsonl")
            yield {"times": record_us("kcat", "-C", "-t", topic.name, "-e", "-q", "-J") / ours, "cpu_us": ours}
