"""What applications write to a source: every kind of record and batch that a mirror must keep."""
import itertools
import random
import threading
from collections.abc import Iterable
from typing import Any

import wire
from applications import checked, retry
from brokers import Cluster
from compare import (
    PATIENCE_S,
    Partition,
    ask,
    ask_leader,
    client_settings,
    leaders,
    records,
)
from confluent_kafka import KafkaError, KafkaException, Message, Producer
from load import wait_until

CODECS = ("none", "gzip", "snappy", "lz4", "zstd")
TOPICS: dict[str, tuple[int, dict[str, str]]] = {
    "orders": (3, {}), "ledger": (2, {"retention.ms": "-1"}), "trimmed": (2, {}), "large": (1, {}), "empty": (1, {}), "ids": (2, {}),
    "stamped": (1, {"message.timestamp.type": "LogAppendTime", "compression.type": "snappy"}),
    "prices": (1, {"cleanup.policy": "compact", "segment.ms": "100", "min.cleanable.dirty.ratio": "0"})}
ID_BLOCK = 1000  # both kinds of cluster give a broker this many producer ids at a time
IDS_OF_BLOCK = 5


def create_topics(cluster: Cluster, topics: dict[str, tuple[int, dict[str, str]]]) -> None:
    ask(cluster, "CreateTopics", 4, timeout_ms=60000, topics=[
        {"name": name, "num_partitions": count, "replication_factor": -1, "configs": [{"name": k, "value": v} for k, v in configs.items()]}
        for name, (count, configs) in topics.items()])
    wait_until("the topics exist", lambda: {topic for topic, _ in leaders(cluster)} >= topics.keys())


def persist(call: Any) -> None:
    """Calls one of a producer's transaction methods until it has no retriable error."""
    for attempts_left in range(5, -1, -1):
        try:
            call(PATIENCE_S)
            return
        except KafkaException as error:
            if not error.args[0].retriable() or not attempts_left:
                raise


class Writer:
    """A librdkafka producer that remembers where each record was acknowledged."""

    def __init__(self, cluster: Cluster, **settings: object) -> None:
        self.producer = Producer(client_settings(cluster) | {"acks": "all", "message.max.bytes": 3000000, "socket.nagle.disable": True} |
                                 {key.replace("_", "."): value for key, value in settings.items()})
        self.acknowledged: list[tuple[Partition, int, bytes | None]] = []
        self.errors: list[KafkaError] = []
        if "transactional_id" in settings:
            persist(self.producer.init_transactions)

    def delivered(self, error: KafkaError | None, message: Message) -> None:
        if error:
            self.errors.append(error)
        else:
            self.acknowledged.append(((message.topic(), message.partition()), message.offset(), message.value()))

    def send(self, partition: Partition, pairs: Iterable[tuple[str | None, str | None]], **fields: Any) -> None:
        for key, value in pairs:
            self.producer.produce(partition[0], value, key, partition=partition[1], on_delivery=self.delivered, **fields)

    def flush(self) -> None:
        assert self.producer.flush(PATIENCE_S) == 0
        assert not self.errors

    def transact(self, partitions: Iterable[Partition], pairs: list[tuple[str | None, str | None]], commit: bool) -> None:
        """An aborted record is forgotten. A commit becomes an abort if a lost broker requires that."""
        before = len(self.acknowledged)
        self.producer.begin_transaction()
        for partition in partitions:
            self.send(partition, pairs)
        assert self.producer.flush(PATIENCE_S) == 0
        try:
            if commit:
                persist(self.producer.commit_transaction)
                return
        except KafkaException as error:
            if not error.args[0].txn_requires_abort():
                raise
        persist(self.producer.abort_transaction)
        del self.acknowledged[before:]


def use_first_producer_ids(cluster: Cluster) -> None:
    """Writes to `ids` with the first ids of three blocks, which a new cluster of three brokers gives out too.

    Without the seal, a new producer's first batch would be a duplicate in partition 0, and fenced in partition 1."""
    with cluster.brokers[0].connect() as client:
        def next_id() -> int:
            response = retry("InitProducerId", lambda: checked("InitProducerId", client.request("InitProducerId", 0, transactional_id=None)))
            return int(response["producer_id"])
        taken = [next_id() for _ in range(2 * ID_BLOCK + IDS_OF_BLOCK)]
    for producer_id, (index, epoch) in itertools.product([i for i in taken if i % ID_BLOCK < IDS_OF_BLOCK], enumerate((0, 3))):
        ask_leader(cluster, ("ids", index), "Produce", 3, transactional_id=None, acks=-1, timeout_ms=30000, topic_data=[
            {"name": "ids", "partition_data": [{"index": index, "records": wire.batch([b"old"], (producer_id, epoch, 0))}]}])


def compact(cluster: Cluster, plain: Writer, transactional: Writer) -> None:
    """Returns when the cleaner has removed all that it ever will, so that both sides keep the same records."""
    prices, numbers = ("prices", 0), itertools.count()
    for turn in range(4):
        pairs: list[tuple[str | None, str | None]] = [(f"key-{i}", f"price-{turn}") for i in range(turn, 20, turn + 1)]
        plain.send(prices, [*pairs, (f"once-{turn}", "kept")])
        plain.flush()
        transactional.transact([prices], pairs[::2], commit=turn % 2 == 0)
    plain.send(prices, [("key-0", None)])

    def is_clean() -> bool:
        plain.send(prices, [(f"roll-{next(numbers)}", "closes a segment")])
        plain.flush()
        keys = [record.key for record in records(cluster, [prices], "read_uncommitted")[prices]]
        return len(keys) == len(set(keys))
    wait_until("prices is compacted", is_clean, PATIENCE_S, 0.3)


def delete_head(cluster: Cluster, plain: Writer) -> None:
    """Partition 0 then starts inside a compressed batch, and partition 1 is empty at offset 50."""
    for index, offset in enumerate((23, 50)):
        plain.send(("trimmed", index), [(None, f"trimmed-{i}" * 10) for i in range(50)])
        plain.flush()
        ask_leader(cluster, ("trimmed", index), "DeleteRecords", 1, timeout_ms=30000, topics=[
            {"name": "trimmed", "partitions": [{"partition_index": index, "offset": offset}]}])


class Traffic(threading.Thread):
    """Writes a history. Between start() and finish() it keeps writing, with plain, idempotent and transactional producers."""

    def __init__(self, cluster: Cluster) -> None:
        super().__init__(daemon=True)
        self.cluster = cluster
        create_topics(cluster, TOPICS)
        use_first_producer_ids(cluster)
        self.writers = [Writer(cluster, compression_type=codec, enable_idempotence=i % 2 == 0) for i, codec in enumerate(CODECS)]
        self.bookkeeper = Writer(cluster, transactional_id="bookkeeper", compression_type="lz4", transaction_timeout_ms=300000)
        self.partitions = [("orders", 0), ("orders", 1), ("orders", 2), ("stamped", 0)]
        self.rounds, self.stopping = 0, threading.Event()
        self.failure: BaseException | None = None
        for _ in range(3):
            self.write_round()
        self.writers[0].send(("large", 0), [(None, random.Random(1).randbytes(1200000).hex())])
        delete_head(cluster, self.writers[1])
        compact(cluster, self.writers[4], self.bookkeeper)

    def write_backlog(self) -> None:
        """15 MB, so that a throttled mirror is still behind when brokers are killed."""
        create_topics(self.cluster, {"backlog": (3, {})})
        writer = Writer(self.cluster, enable_idempotence=True, batch_size=50000)
        for index in range(3):
            writer.send(("backlog", index), [(None, f"{i:10}" * 1000) for i in range(500)])
        writer.flush()

    def write_round(self) -> None:
        pairs: list[tuple[str | None, str | None]] = [(f"key-{i}", f"round-{self.rounds}-{i} " * 20) for i in range(3)]
        for writer, partition in itertools.product(self.writers, list(self.partitions)):
            writer.send(partition, [*pairs, (None, ""), ("", None)], headers=[("trace", b"\0\xff"), ("trace", None), ("größe", b"")])
        self.writers[0].send(("prices", 0), [(f"round-{self.rounds}", "new")])
        for writer in self.writers:
            writer.flush()
        self.bookkeeper.transact([("ledger", 0), ("ledger", 1), ("orders", 0)], pairs, commit=self.rounds % 3 != 1)
        self.rounds += 1

    def run(self) -> None:
        try:
            while not self.stopping.wait(0.2):
                self.write_round()
        except BaseException as error:  # noqa: BLE001 - the test's thread raises it
            self.failure = error

    def wait_rounds(self, count: int) -> None:
        wanted = self.rounds + count
        wait_until("the source takes writes", lambda: self.failure or self.rounds >= wanted, PATIENCE_S)
        if self.failure:
            raise self.failure

    def finish(self) -> None:
        self.stopping.set()
        self.join()
        self.wait_rounds(0)
