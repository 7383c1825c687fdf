"""Applications on librdkafka, what the cluster has promised them, and the check of a cluster against those promises."""
import collections
import threading
import time
from dataclasses import dataclass

from compare import PATIENCE_S, client_settings, new_consumer, records
from confluent_kafka import Consumer, KafkaError, KafkaException, TopicPartition
from load import expect, wait_until
from traffic import Writer

TIERED = ["remote.storage.enable=true", "retention.ms=-1", "local.retention.bytes=0", "segment.ms=1000"]
COMPACTED = ["cleanup.policy=compact", "segment.ms=700", "min.cleanable.dirty.ratio=0"]
DELAY_MS = 1500
TOPICS = {"events": (2, TIERED), "orders": (1, []), "ledger": (1, TIERED), "balances": (1, COMPACTED),
          "sessions": (1, [*COMPACTED, "delete.retention.ms=5000"]), "retries": (1, [f"kvorum.delivery.delay.ms={DELAY_MS}"])}
# A standby rightly halts if it is down for longer than a topic keeps its tombstones.
MIRRORED = [topic for topic in TOPICS if topic != "sessions"]
GROUP = "billing"
# The clients outlast every fault, so the result of each write is known.
PATIENT = {"topic_metadata_refresh_interval_ms": 1000, "message_timeout_ms": 600000}


def now_ms():
    return time.time_ns() // 1000000


def partitions_of(*topics):
    return [(topic, index) for topic in topics for index in range(TOPICS[topic][0])]


def create_topic(admin, topic, partitions, configs):
    admin("topic", "create", topic, "-p", str(partitions), "-r", "3", *(word for config in configs for word in ("-c", config)))


class KeyedWriter(Writer):
    def delivered(self, error, message):
        super().delivered(error, message)
        if not error:
            self.acknowledged[-1] += (message.key(),)


@dataclass
class Promises:
    """The state at one moment: how many records of each partition were acknowledged, and the group's committed offsets."""
    counts: dict
    offsets: dict


def check_log(name, history, promised, found):
    expect(len(found) >= promised, "%s has %d of %d records", name, len(found), promised)
    wrong = next(((a, b) for a, b in zip(found, [*history, None], strict=False) if a != b), None)
    expect(wrong is None, "%s has %.100r in the place of %.100r", name, *(wrong or (None, None)))


def check_table(name, history, promised, found):
    """Each key has its promised value or a later one. A deleted key has the value None."""
    unknown = set(found) - set(history)
    expect(not unknown, "%s has records that were never committed: %.200r", name, unknown)
    allowed = collections.defaultdict(lambda: {None}, {key: {value} for _, key, value in history[:promised]})
    for _, key, value in history[promised:]:
        allowed[key].add(value)
    table = {key: value for _, key, value in found}
    for key, values in allowed.items():
        expect(table.get(key) in values, "%s has %r=%r instead of one of %.200r", name, key, table.get(key), values)


class Workload:
    """An idempotent producer, a transactional one, and a member of a consumer group."""

    def __init__(self, cluster, admin, rng):
        self.rng = rng
        for topic, (partitions, configs) in TOPICS.items():
            create_topic(admin, topic, partitions, configs)
        self.plain = KeyedWriter(cluster, enable_idempotence=True, compression_type=rng.choice(["none", "lz4", "zstd"]), **PATIENT)
        self.transactional = KeyedWriter(cluster, transactional_id="bookkeeper", transaction_timeout_ms=600000, **PATIENT)
        self.member = Consumer(client_settings(cluster) | {
            "group.id": GROUP, "group.protocol": rng.choice(["classic", "consumer"]), "enable.auto.commit": False,
            "auto.offset.reset": "earliest", "check.crcs": True, "topic.metadata.refresh.interval.ms": 1000})
        self.member.subscribe(["events", "retries"])
        self.history = {partition: [] for partition in partitions_of(*TOPICS)}  # (offset, key, value), without aborted records
        self.consumed = dict.fromkeys(partitions_of("events", "retries"), 0)
        self.offsets = dict(self.consumed)
        self.rounds, self.failure = 0, None
        self.writing, self.reading = self.repeat(self.write), self.repeat(self.read)

    def repeat(self, step):
        """Returns a function that stops it."""
        stopping = threading.Event()

        def loop():
            try:
                while not stopping.wait(0.1):
                    step()
            except BaseException as error:  # noqa: BLE001 - the scenario's thread raises it
                self.failure = error
        thread = threading.Thread(target=loop, daemon=True)
        thread.start()
        return lambda timeout=None: (stopping.set(), thread.join(timeout))

    def changes(self):
        """Some keys are only overwritten, some come and go, and some are deleted for good."""
        value = f"round-{self.rounds}"
        return [(f"kept-{self.rng.randrange(10)}", value), (f"busy-{self.rng.randrange(20)}", self.rng.choice([value, None])),
                (f"once-{self.rounds}", value), (f"once-{self.rng.randint(0, self.rounds)}", None)]

    def write(self):
        for partition in partitions_of("events", "orders"):
            self.plain.send(partition, [(None, f"{self.rounds}-{self.rng.randbytes(500).hex()}") for _ in range(4)])
        self.plain.send(("retries", 0), [(None, str(now_ms()))])
        self.plain.send(("sessions", 0), self.changes())
        self.transactional.transact(partitions_of("ledger", "balances"), self.changes(), commit=self.rng.random() < 0.7)
        self.plain.flush()
        self.remember(self.plain)
        self.remember(self.transactional)
        self.rounds += 1

    def remember(self, writer):
        for partition, offset, value, key in writer.acknowledged:
            self.history[partition].append((offset, key, value))
        writer.acknowledged.clear()

    def read(self):
        for message in self.member.consume(500, 0.2):
            if message.error():
                expect(not message.error().fatal() and message.error().code() != KafkaError._BAD_MSG, "the group: %s", message.error())
                continue
            partition = message.topic(), message.partition()
            expect(self.offsets[partition] <= message.offset() <= self.consumed[partition], "the group got %s at %d, outside %d..%d",
                   partition, message.offset(), self.offsets[partition], self.consumed[partition])
            if message.topic() == "retries":
                age_ms = now_ms() - int(message.value())
                expect(age_ms >= DELAY_MS, "the group got a delayed record after %d ms", age_ms)
            self.consumed[partition] = max(self.consumed[partition], message.offset() + 1)
        positions = [p for p in self.member.position(self.member.assignment()) if p.offset > self.offsets[p.topic, p.partition]]
        try:
            done = self.member.commit(offsets=positions, asynchronous=False) if positions else []
        except KafkaException:
            return  # a commit that failed promises nothing, and finish() waits for one that succeeds
        self.offsets |= {(p.topic, p.partition): p.offset for p in done if not p.error}

    def wait(self, what, condition):
        wait_until(what, lambda: self.failure or condition(), PATIENCE_S)
        if self.failure:
            raise self.failure

    def wait_rounds(self, count):
        wanted = self.rounds + count
        self.wait("the producers go on", lambda: self.rounds >= wanted)

    def finish(self):
        self.writing()
        self.wait("the group has committed all records", lambda: all(end == len(self.history[p]) for p, end in self.offsets.items()))
        self.reading()
        self.member.close()

    def write_to(self, cluster):
        """After finish(). The application has moved to another cluster."""
        writer = KeyedWriter(cluster, enable_idempotence=True, **PATIENT)
        for partition in partitions_of("events", "orders"):
            writer.send(partition, [(None, "after the move")])
        writer.flush()
        self.remember(writer)

    def remove(self):
        self.writing(1)
        self.reading(1)
        self.plain = self.transactional = None

    def promises(self):
        return Promises({partition: len(found) for partition, found in self.history.items()}, dict(self.offsets))

    def check(self, name, cluster, promises, topics=tuple(TOPICS)):
        """After finish(). The cluster has all that was promised, and nothing that was not written."""
        with new_consumer(cluster, GROUP) as consumer:
            committed = consumer.committed([TopicPartition(*partition) for partition in promises.offsets], PATIENCE_S)
        end = max(promises.counts["retries", 0], *(p.offset for p in committed if p.topic == "retries"))
        wait_until("the delayed records are due", lambda: len(records(cluster, [("retries", 0)])["retries", 0]) >= end, PATIENCE_S)
        found = records(cluster, partitions_of(*topics))
        for partition, read in found.items():
            check = check_table if "cleanup.policy=compact" in TOPICS[partition[0]][1] else check_log
            check(f"{partition} of {name}", self.history[partition], promises.counts[partition], [(r.offset, r.key, r.value) for r in read])
        for p in committed:
            low, high = promises.offsets[p.topic, p.partition], len(found[p.topic, p.partition])
            expect(low <= max(p.offset, 0) <= high, "the group's offset in %s is %d, outside %d..%d", name, p.offset, low, high)
