"""The brokers' CPU time for everyday work, at one size and at ten times it."""
import contextlib
import functools
import os
import subprocess
import tempfile
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

import light
import machine
import wire
from contestants import Contestant
from handled import Handled
from libraries import Library
from load import expect, wait_until
from reads import Samples, cpu_seconds, rounds
from topics import PATIENCE, Topic, numbers

# Does so many units of work, and returns the CPU seconds for each.
Work = Callable[[Contestant, int], float]


def at_two_sizes(who: Contestant, sizes: Any, work: Work, units: int) -> Samples:
    """`units` is the larger size."""
    units = max(10, units * sizes.bytes // 500_000_000)
    yield from rounds(who, sizes, lambda: {"small_us": 1e6 * work(who, units // 10), "cpu_us": 1e6 * work(who, units)}, 1)


def library(name: str, who: Contestant, records: int) -> float:
    """A producer sends each record by itself, 50 at a time, and a group reads them. The connections and the join are not counted."""
    with Topic(who, 12) as topic, contextlib.ExitStack() as stack:
        program, group = Library(name, topic.cluster.bootstrap(), os.devnull), f"group{next(numbers)}"
        stack.callback(program.remove)
        handled = program.listeners["c"] = Handled()

        def send(count: int) -> None:
            results = [program.ask("p", "send", f"{topic.name}:{i % 12}:{i}") for i in range(count)]
            expect(not any(result.result(PATIENCE) for result in results), "a write failed")
            topic.acknowledged += count
        topic.wait("its leaders", topic.end_offsets)
        expect(not any(program.ask(*words).result(PATIENCE) for words in (("p", "producer", "default"), ("c", "consumer", "new", group, topic.name))), "no start")
        wait_until("the consumer reads all partitions", lambda: send(12) or len({partition for partition, _ in list(handled.times)}) == 12, PATIENCE, 0.3)
        time.sleep(1)
        before, read = cpu_seconds(who), len(handled.times)
        for done in range(0, records, 50):
            send(min(50, records - done))
        wait_until("the records", lambda: len(handled.times) >= read + records, PATIENCE)
        return (cpu_seconds(who) - before) / records


@functools.cache
def streams_class_path() -> str:
    return machine.output(machine.HERE.parent / "ecosystem/setup", machine.HERE.parents[1] / "deploy/examples/streams")


def streams(who: Contestant, sizes: Any) -> Samples:
    """The word count example, which is exactly-once and has a repartition topic and a changelog. A unit is a line of two words."""
    with who.system.cluster.broker(1).connect(PATIENCE) as connection, tempfile.TemporaryDirectory() as state:
        for name in "lines", "word-counts":
            expect(connection.create_topic(name, 1, 1)[0] == wire.NONE, "cannot create %s", name)
        command = ["java", "-Xmx512m", "-Dorg.slf4j.simpleLogger.defaultLogLevel=error", "-cp", streams_class_path(), "WordCount",
                   f"bootstrap.servers={who.system.cluster.bootstrap()}", f"state.dir={state}"]

        def work(_: Contestant, lines: int) -> float:
            before, end = cpu_seconds(who), connection.end_offset("word-counts", 0)[1]
            batch = wire.batch([b"common%d rare%d" % (i % 7, i) for i in range(min(lines, 100))])
            for _line in range(0, lines, 100):
                expect(connection.produce("lines", 0, batch)[0] == wire.NONE, "a write failed")
                time.sleep(0.01)
            wait_until("the counts", lambda: connection.end_offset("word-counts", 0)[1] >= end + 2 * lines, PATIENCE, 0.1)
            return (cpu_seconds(who) - before) / lines
        with subprocess.Popen(command, stdin=subprocess.DEVNULL) as application:
            try:
                wait_until("the topics", lambda: not any(connection.end_offset(name, 0)[0] for name in ("lines", "word-counts")), PATIENCE)
                work(who, 100)
                yield from at_two_sizes(who, sizes, work, 50_000)
            finally:
                application.kill()


def new_replica(who: Contestant, megabytes: int) -> float:
    """A reassignment adds it, so that Kafka's JVMs stay warm."""
    with Topic(who, 4, {"min.insync.replicas": 1}, [1]) as topic:
        light.fill(topic, megabytes * 10**6, batch=16384, **light.BATCHES)
        machine.settle(megabytes * 10**6)
        before = cpu_seconds(who)
        with topic.connect() as connection:
            response = connection.request("AlterPartitionReassignments", 0, timeout_ms=60000, topics=[
                {"name": topic.name, "partitions": [{"partition_index": p, "replicas": [1, 2]} for p in range(topic.partitions)]}])
        expect(response["error_code"] == wire.NONE, "%s", response)
        topic.wait("the copy", lambda: all(len(p["isr"]) == 2 for p in topic.metadata().values()))
        return (cpu_seconds(who) - before) / megabytes


def members(who: Contestant, count: int) -> float:
    """The members join with the consumer protocol, until each owns five partitions."""
    with Topic(who, 5 * count) as topic:
        light.fill(topic, 0)
        with light.Client(topic, mode="settle", group=f"group{next(numbers)}", clients=count) as client:
            before = cpu_seconds(who)
            client.report()
            used = cpu_seconds(who) - before
            client.process.wait(PATIENCE)
        return used / count


def compaction(who: Contestant, megabytes: int) -> float:
    """Each key was written twice, in zstd batches. The unit is a megabyte before compression."""
    with Topic(who, 1, {"segment.bytes": 1 << 20, "min.cleanable.dirty.ratio": 0.01}) as topic:
        records = megabytes * 4000
        with light.Client(topic, records=records, keys=records // 2 + 7, size=250, burst=200, window=10, batch=100_000, codec="zstd") as client:
            client.report()
        [directory] = topic.directories()
        active, checkpoint = max(int(path.stem) for path in Path(directory).glob("*.log")), Path(directory).with_name("cleaner-offset-checkpoint")
        before = cpu_seconds(who)
        topic.alter("cleanup.policy", "compact")
        wait_until("the compaction", lambda: not active or (checkpoint.exists() and f"\n{topic.name} 0 {active}\n" in checkpoint.read_text()), PATIENCE)
        return (cpu_seconds(who) - before) / megabytes
