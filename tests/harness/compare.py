"""Reads two clusters with librdkafka and with bare Fetch requests. It shares no code with `kvorum mirror verify`."""
import contextlib
import struct
import time
from typing import Any, NamedTuple

import wire
from applications import RetryError, checked, retry
from brokers import Cluster
from confluent_kafka import (
    OFFSET_BEGINNING,
    Consumer,
    KafkaError,
    Message,
    TopicPartition,
)

PATIENCE_S = 120
CHECK_DIGIT, CONTROL, CODEC = 0x7000, 0x20, 0x07  # in a batch's attributes
SEAL_PRODUCER_ID = 2**63 - 1
NOT_COPIED = ("flush.", "min.insync.replicas", "unclean.", "remote.", "local.retention.", "leader.replication.", "follower.replication.")
Partition = tuple[str, int]


class Record(NamedTuple):
    offset: int
    timestamp: tuple[int, int]  # the timestamp's type and value
    key: bytes | None
    value: bytes | None
    headers: list[tuple[str, bytes | None]] | None


class Batch(NamedTuple):
    """All but the leader epoch, the check digit and the CRC that covers it."""
    base_offset: int
    attributes: int
    producer_id: int
    rest: bytes


def client_settings(cluster: Cluster) -> dict[str, Any]:
    return {"bootstrap.servers": ",".join(f"{b.host}:{b.port}" for b in cluster.brokers if b.alive()),
            "reconnect.backoff.max.ms": 500, "log_level": 2, **cluster.credentials.librdkafka()}


def ask(cluster: Cluster, api: str, version: int, **fields: object) -> dict[str, Any]:
    def attempt() -> dict[str, Any]:
        with next(b for b in cluster.brokers if b.alive()).connect() as client:
            return dict(checked(api, client.request(api, version, **fields)))
    return dict(retry(api, attempt))


def leaders(cluster: Cluster) -> dict[Partition, int]:
    return {(t["name"], p["partition_index"]): p["leader_id"] for t in ask(cluster, "Metadata", 12, topics=None)["topics"]
            for p in t["partitions"] if not t["is_internal"]}


def ask_leader(cluster: Cluster, partition: Partition, api: str, version: int, **fields: object) -> dict[str, Any]:
    def attempt() -> dict[str, Any]:
        if (leader := leaders(cluster).get(partition, -1)) < 0:
            raise RetryError("no leader")
        with cluster.broker(leader).connect() as client:
            client.client_id = "kvorum-mirror-test"  # other consumers get no empty batches
            return dict(checked(api, client.request(api, version, **fields)))
    return dict(retry(f"{api} for {partition}", attempt))


def bounds(cluster: Cluster, partition: Partition) -> tuple[int, int]:
    """The log start offset and the high watermark."""
    start, end = (ask_leader(cluster, partition, "ListOffsets", 1, replica_id=-1, topics=[
        {"name": partition[0], "partitions": [{"partition_index": partition[1], "timestamp": which}]}
    ])["topics"][0]["partitions"][0]["offset"] for which in (-2, -1))
    return start, end


def batches(cluster: Cluster, partition: Partition) -> list[Batch]:
    """Returns the batches that begin at or above the log start offset, except a copy's fillers and its seal."""
    start, end = bounds(cluster, partition)
    found, offset = [], start
    while offset < end:
        data = wire.fetch_result(ask_leader(cluster, partition, "Fetch", 4, max_bytes=8 << 20, topics=[
            {"topic": partition[0], "partitions": [{"partition": partition[1], "fetch_offset": offset, "partition_max_bytes": 8 << 20}]}]))[2]
        at = 0
        while at + wire.BATCH_HEADER_BYTES <= len(data):
            base, size, attributes, delta, producer, count = struct.unpack_from(">qi9xhi16xq6xi", data, at)
            if at + 12 + size > len(data):
                break
            if base >= start and producer != SEAL_PRODUCER_ID and (count > 0 or producer >= 0):
                found.append(Batch(base, attributes & ~CHECK_DIGIT, producer, data[at + 23:at + 12 + size]))
            at, offset = at + 12 + size, base + delta + 1
    return found


def record_of(message: Message) -> Record:
    return Record(message.offset(), message.timestamp(), message.key(), message.value(), message.headers())


def drain(consumer: Consumer, partitions: list[Partition]) -> dict[Partition, list[Message]]:
    """Reads to the end of each partition, and tolerates no error."""
    found: dict[Partition, list[Message]] = {partition: [] for partition in partitions}
    left, until = set(partitions), time.monotonic() + PATIENCE_S
    while left:
        assert time.monotonic() < until, f"the end of {left} was not reached"
        if (message := consumer.poll(0.2)) is None:
            continue
        if message.error():
            assert message.error().code() == KafkaError._PARTITION_EOF, message.error()
            left.discard((message.topic(), message.partition()))
        else:
            found[message.topic(), message.partition()].append(message)
    return found


def new_consumer(cluster: Cluster, group: str = "reader", isolation: str = "read_committed") -> contextlib.closing[Consumer]:
    return contextlib.closing(Consumer(client_settings(cluster) | {
        "group.id": group, "isolation.level": isolation, "enable.auto.commit": False, "auto.offset.reset": "error",
        "enable.partition.eof": True, "check.crcs": True, "fetch.wait.max.ms": 20}))


def records(cluster: Cluster, partitions: list[Partition], isolation: str = "read_committed") -> dict[Partition, list[Record]]:
    with new_consumer(cluster, isolation=isolation) as consumer:
        consumer.assign([TopicPartition(*partition, OFFSET_BEGINNING) for partition in partitions])
        return {partition: list(map(record_of, messages)) for partition, messages in drain(consumer, partitions).items()}


def configs(cluster: Cluster, topic: str) -> dict[str, object]:
    """The effective values that a copy shares with its source."""
    [result] = ask(cluster, "DescribeConfigs", 2, resources=[{"resource_type": 2, "resource_name": topic, "configuration_keys": None}])["results"]
    return {c["name"]: float(c["value"]) if c["name"].endswith("ratio") else c["value"]
            for c in result["configs"] if not c["name"].startswith(NOT_COPIED)}


def assert_same(what: object, source: list[Any], copy: list[Any]) -> None:
    """Shows only the first difference, because a record may have megabytes."""
    difference = next(((a, b) for a, b in zip([*source, None], [*copy, None], strict=False) if a != b), None)
    assert difference is None, f"{what}: the source has {difference[0]!r:.300}, and the copy {difference[1]!r:.300}"
