"""Planned restarts and moves of leaders. Each scenario is a generator that yields one sample per round."""
import contextlib
import itertools
import random
import signal
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import light
import operations
import regions
import wire
from lateness import Group
from libraries import Library
from load import expect, wait_until
from topics import PATIENCE, Topic, numbers

Sample = dict[str, float]
ACKS_1 = {"sarama": {}, "aiokafka": {}, "librdkafka": {"acks": "1"}}  # for each library, the settings that it needs for acks=1
PARTITIONS = 6
STOPS_PER_ROUND = 3
REPLICAS, BUSY = 3000, 300


def leader_of(cluster: Any, node: int, topic: str, partition: int) -> int:
    with cluster.broker(node).connect() as connection:
        return connection.metadata(topic, create=False)["partitions"][partition]["leader"]


class Writer:
    """Sends one record at a time. After an error the writer tries the next broker at once, so its times include no client's backoff."""

    def __init__(self, cluster: Any, topic: str, partitions: int, acks: int, pause_s: float) -> None:
        self.cluster, self.topic, self.acks, self.pause_s = cluster, topic, acks, pause_s
        self.leaders = [leader_of(cluster, 1, topic, partition) for partition in range(partitions)]
        self.connections: dict[int, Any] = {}
        self.times: list[tuple[float, float]] = []  # by a record's number: when it was sent and acknowledged
        self.stopped = threading.Event()
        self.pool = ThreadPoolExecutor(1)
        self.done = self.pool.submit(self.write)

    def attempt(self, partition: int, value: bytes) -> bool:
        node = self.leaders[partition]
        try:
            if node not in self.connections:
                self.connections[node] = self.cluster.broker(node).connect()
            if self.connections[node].produce(self.topic, partition, wire.batch([value]), acks=self.acks)[0] == wire.NONE:
                return True
        except (OSError, wire.Closed):
            self.connections.pop(node, None)
        self.leaders[partition] = node % len(self.cluster.brokers) + 1
        return False

    def write(self) -> None:
        while not self.stopped.wait(self.pause_s):
            sent, number = time.monotonic(), len(self.times)
            while not self.attempt(number % len(self.leaders), b"%d" % number) and not self.stopped.wait(0.001):
                pass
            self.times.append((sent, time.monotonic()))

    def longest_wait_s(self, since: float) -> float:
        wait_until("the writer", lambda: self.done.done() or (self.times and self.times[-1][0] > since + 1), PATIENCE)
        return max(acknowledged - sent for sent, acknowledged in self.times if acknowledged > since)

    def close(self) -> None:
        self.stopped.set()
        self.pool.shutdown()
        self.done.result()


def restart(who: Any, node: int) -> None:
    broker = who.system.cluster.broker(node)
    broker.kill(signal.SIGTERM)
    who.system.start(broker)
    operations.wait_for_preferred_leaders(who.system.cluster)


def move_delay(who: Any, sizes: Any) -> Iterator[Sample]:
    """The longest wait of a write while broker 3 stops, and while it gets its partition back."""
    cluster, topic = who.system.cluster, f"moved{next(numbers)}"
    broker = cluster.broker(3)
    operations.wait_for_preferred_leaders(cluster)
    with cluster.broker(1).connect() as connection:
        expect(connection.create_topic(topic, assignments=[[3, 1, 2]])[0] == wire.NONE, "the topic was not created")
    wait_until("the leader", lambda: leader_of(cluster, 1, topic, 0) == broker.id)
    with contextlib.ExitStack() as stack:
        writers = {name: stack.enter_context(contextlib.closing(Writer(cluster, topic, 1, acks, 0.01)))
                   for name, acks in (("1", 1), ("all", -1))}

        def round_trips(event: str, since: float) -> Sample:
            return {f"{event}_{name}": writer.longest_wait_s(since) * 1000 / regions.ROUND_TRIP_MS for name, writer in writers.items()}
        for _ in range(sizes.kills):
            time.sleep(1)
            since = time.monotonic()
            broker.kill(signal.SIGTERM)
            sample = round_trips("stop", since)
            who.system.start(broker)
            since = time.monotonic()
            operations.wait_for_preferred_leaders(cluster)
            time.sleep(1)
            yield sample | round_trips("return", since)


def stored_values(cluster: Any, topic: str) -> set[int]:
    found = set()
    for partition in range(PARTITIONS):
        with cluster.broker(leader_of(cluster, 1, topic, partition)).connect() as connection:
            offset, end = 0, connection.end_offset(topic, partition)[1]
            while offset < end:
                for at, value in wire.values(connection.fetch(topic, partition, offset)[2]):
                    found.add(int(value))
                    offset = at + 1
    return found


def lost_records(who: Any, sizes: Any) -> Iterator[Sample]:
    """Yields one sample for all rolling restarts together, because the clients keep running through them."""
    cluster = who.system.cluster
    topics = {name: f"{name}{next(numbers)}" for name in ACKS_1}
    operations.wait_for_preferred_leaders(cluster)
    operations.create_topics(cluster, dict.fromkeys(topics.values(), PARTITIONS))
    sends: dict[str, list[Any]] = {name: [] for name in ACKS_1}
    with contextlib.ExitStack() as stack:
        libraries = {}
        for name, settings in ACKS_1.items():
            libraries[name] = Library(name, cluster.bootstrap(), f"{cluster.dir}/{name}.log", settings=settings)
            stack.callback(libraries[name].remove)
            expect(not libraries[name].ask("writer", "producer", "default", topics[name]).result(PATIENCE), "%s did not start", name)
        restarts = stack.enter_context(ThreadPoolExecutor(1)).submit(
            lambda: [restart(who, node) for _ in range(sizes.kills) for node in operations.NODES])
        for number in itertools.takewhile(lambda _: not restarts.done(), itertools.count()):
            for name, library in libraries.items():
                sends[name].append(library.ask("writer", "send", f"{topics[name]}:{number % PARTITIONS}:{number}"))
            time.sleep(0.01)
        restarts.result()
        acknowledged = {name: {number for number, send in enumerate(sent) if not send.result(PATIENCE)} for name, sent in sends.items()}
    time.sleep(1)  # until the high watermarks have passed the last records
    yield ({name: len(numbers_ - stored_values(cluster, topics[name])) for name, numbers_ in acknowledged.items()} |
           {"acknowledged": sum(map(len, acknowledged.values()))})


def kafkajs_stops(who: Any, sizes: Any) -> Iterator[Sample]:
    """Yields one sample. Broker 3 coordinates the group, and the other two restart in turn."""
    cluster, topic = who.system.cluster, f"stops{next(numbers)}"
    operations.wait_for_preferred_leaders(cluster)
    operations.create_topics(cluster, {topic: PARTITIONS})
    library = Library("kafkajs", cluster.bootstrap(), f"{cluster.dir}/kafkajs.log")
    with contextlib.ExitStack() as stack:
        stack.callback(library.remove)
        group = Group(cluster, library, topic, members=1)
        writer = stack.enter_context(contextlib.closing(Writer(cluster, topic, PARTITIONS, -1, 0.015)))
        wait_until("the consumer", lambda: len(group.handled) > 10 * PARTITIONS, PATIENCE)
        late_s = []
        for stop in range(STOPS_PER_ROUND * sizes.kills):
            time.sleep(random.uniform(0, 2))  # so that the stop can meet the client's timers at any phase
            first = len(writer.times)
            restart(who, stop % 2 + 1)
            time.sleep(1)
            sent = range(first, len(writer.times))
            wait_until("the records", lambda sent=sent: all(number in group.handled for number in sent), PATIENCE)
            late_s.append(max(group.handled[number] - writer.times[number][0] for number in sent))
    yield {"max_s": max(late_s), "late": sum(seconds > 1 for seconds in late_s), "stops": len(late_s)}


def many_replicas(who: Any, sizes: Any) -> Iterator[Sample]:
    """A rolling restart. The next broker stops when all replicas are in sync again."""
    count = min(REPLICAS, sizes.count)

    def is_back(topic: Topic) -> bool:
        with contextlib.suppress(OSError, wire.Closed):  # broker 1 may not listen yet
            return bool(topic.metadata()) and topic.in_sync()
        return False
    with Topic(who, count * BUSY // REPLICAS) as busy, Topic(who, count - busy.partitions) as quiet:
        light.fill(quiet, 0)
        for _ in range(sizes.sustained_rounds):
            with light.Client(busy, records=10**9, rate=1000, size=1000, burst=1, window=10000) as client:
                time.sleep(sizes.sustained_seconds / 6)
                began, stops_s = time.monotonic(), []
                for broker in busy.cluster.brokers:
                    stopping = time.monotonic()
                    broker.kill(signal.SIGTERM)
                    stops_s.append(time.monotonic() - stopping)
                    print(f"broker {broker.id} stopped in {stops_s[-1]:.1f} s", flush=True)
                    who.system.start(broker)
                    quiet.wait("full ISRs", lambda: is_back(busy) and is_back(quiet))
                sample = {"stop_s": max(stops_s), "seconds": time.monotonic() - began}
                client.finish()
            yield sample
