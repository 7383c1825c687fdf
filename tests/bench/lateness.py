"""Failover as an application sees it: the longest time from a record's send to its handler."""
import contextlib
import random
import time
from concurrent.futures import ThreadPoolExecutor

import composed
import operations
from libraries import Library
from load import expect, poll, wait_until
from operations import VICTIM
from topics import numbers

LIBRARIES = ("kafkajs", "nestjs", "java", "librdkafka")
PARTITIONS, RATE, MEMBERS = 6, 20, 2
# Each member gets one of these, and two idle ones on the other brokers. The victim leads the first.
BUSY = (2, 3)
# A kafkajs consumer that still uses its dead coordinator crashes within this time.
WATCH_S = 20
LIMIT_S = 180


class Group:
    def __init__(self, cluster, library, topic, members=MEMBERS):
        self.handled, self.errors = {}, []
        self.name = operations.new_group(cluster, f"{topic}-{library.name}", {topic: PARTITIONS})
        for member in map(str, range(members)):
            library.listeners[member] = self
            library.ask(member, "consumer", "default", self.name, topic)

    def on_record(self, _member, _topic, _partition, _offset, value):
        self.handled.setdefault(int(value), time.monotonic())

    def on_error(self, text):
        self.errors.append(text)


def measure(cluster, kill, bootstrap, enter=()):
    topic, sent = f"late{next(numbers)}", []
    operations.create_topics(cluster, {topic: PARTITIONS})
    with contextlib.ExitStack() as stack:
        libraries = {}
        for name in LIBRARIES:
            libraries[name] = Library(name, bootstrap, f"{cluster.dir}/{name}.log", enter=enter)
            stack.callback(libraries[name].remove)
        groups = {name: Group(cluster, library, topic) for name, library in libraries.items()}

        def send_until_handled(seconds):
            """Sends for so long, and further until every group has handled those records. Returns their numbers."""
            wanted = range(len(sent), len(sent) + int(seconds * RATE))
            def send():
                sent.append(time.monotonic())
                libraries["librdkafka"].ask("writer", "send", f"{topic}:{BUSY[len(sent) % len(BUSY)]}:{len(sent) - 1}")
                return [name for name, group in groups.items() if not all(i in group.handled for i in wanted)]
            behind = poll(send, LIMIT_S, 1 / RATE, lambda names: not names)
            expect(not behind, "%s lack records after %d s", behind, LIMIT_S)
            return wanted

        expect(not libraries["librdkafka"].ask("writer", "producer", "idempotent").result(LIMIT_S), "the producer did not start")
        wait_until("stable groups", lambda: all(len(operations.stable_members(cluster, g.name)) == MEMBERS for g in groups.values()),
                   LIMIT_S, 0.5)
        calm = send_until_handled(random.uniform(2, 7))  # the kill meets the clients' timers of 3 and 5 s at any phase
        expect(all(operations.coordinator(cluster, g.name) == VICTIM for g in groups.values()), "a coordinator has moved")
        killed = stack.enter_context(ThreadPoolExecutor()).submit(kill)  # Compose takes a while, and sending must go on
        watched = range(calm.stop, send_until_handled(WATCH_S).stop)
        killed.result(0)
        sample = {name: max(group.handled[i] - sent[i] for i in watched) for name, group in groups.items()}
        return sample | {"crashes": sum(len(group.errors) for group in groups.values())}


def processes(who, sizes):
    cluster = who.system.cluster
    operations.wait_for_preferred_leaders(cluster)  # an earlier scenario may have killed the victim
    quick = 0
    kills = sizes.kills if who.kind == "kvorum" else sizes.rounds  # Kafka needs over a minute for each
    for _ in range(kills):
        sample = measure(cluster, cluster.broker(VICTIM).kill, cluster.bootstrap())
        quick += sample["kafkajs"] < 1
        who.system.start(cluster.broker(VICTIM))
        operations.wait_for_preferred_leaders(cluster)
        yield sample
    print(f"{who.name}: kafkajs was under 1 s in {quick} of {kills} kills", flush=True)


def containers(who, sizes):
    """The clients are in Compose's network, where a killed container's name and address vanish."""
    samples = []
    with composed.project(who) as (compose, cluster):
        for _ in range(sizes.rounds):
            compose.must("start", f"kvorum-{VICTIM}")
            operations.wait_for_preferred_leaders(cluster)
            samples.append(measure(cluster, lambda: compose.must("kill", f"kvorum-{VICTIM}"), composed.BOOTSTRAP,
                                   composed.enter_network(compose)))
    yield from samples
