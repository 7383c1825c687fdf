"""A kafkajs consumer with default settings reads exactly the committed records, past empty batches and overlapping aborts."""
import contextlib
import random
import socket

import pytest
import wire
from confluent_kafka import Producer
from load import wait_until
from mirrors import admin_of
from schema_codec import Request
from test_default_consumers import SETTINGS, kafkajs

pytestmark = pytest.mark.smoke
COMPACT = ["cleanup.policy=compact", "min.cleanable.dirty.ratio=0.01"]


@pytest.fixture
def brokers(new_cluster, request):
    cluster = new_cluster(3, SETTINGS | {"transaction.state.log.num.partitions": 3, "log.cleaner.backoff.ms": 200} | getattr(request, "param", {}))
    with cluster.broker(1).connect() as leader:
        leader.create_topic("t", assignments=[[1, 2, 3]], configs={"segment.bytes": str(1 << 20)})
    return cluster


def read(cluster, logs, offsets, topic="t"):
    with kafkajs(cluster, logs, topic, *map(str, offsets), program="seek.js") as lines:
        return [line.split() for line in wait_until("the end", lines, accept=lambda found: len(found) == len(offsets), timeout=120)]


def end_in_a_new_segment(cluster):
    with cluster.broker(1).connect() as leader:
        assert leader.produce("t", 0, wire.batch([bytes((1 << 20) - 100)], key=b"end"))[0] == 0


def compact(cluster):
    admin_of(cluster)("config", "set", "topic", "t", *COMPACT, "--yes")
    wait_until("the compaction", lambda: "event=compacted tp=t-0" in cluster.broker(1).read_log())


def write_overlapping_transactions(cluster, value_bytes):
    """Returns the committed records' offsets and keys."""
    rng, committed, unfinished = random.Random(1), [], {}
    producers = [Producer({"bootstrap.servers": cluster.bootstrap(), "transactional.id": f"p{i}"}) for i in range(4)]
    for producer in producers:
        producer.init_transactions()
        producer.list_topics("t")
    for step in range(70):
        producer = producers[i := rng.randrange(len(producers))]
        if i not in unfinished:
            producer.begin_transaction()
        if i not in unfinished or rng.random() < 0.4:
            sent = unfinished.setdefault(i, [])
            producer.produce("t", bytes(value_bytes), str(step), on_delivery=lambda _, m, to=sent: to.append((m.offset(), m.key().decode())))
            producer.flush()
        elif rng.random() < 0.6:
            producer.abort_transaction()
            del unfinished[i]
        else:
            producer.commit_transaction()
            committed += unfinished.pop(i)
    for i in unfinished:
        producers[i].abort_transaction()
    return sorted(committed)


@pytest.mark.parametrize("value_bytes", [10, 40000], ids=["aborts-in-memory", "aborts-in-file-ranges"])
def test_overlapping_aborts(brokers, logs, value_bytes):
    committed = write_overlapping_transactions(brokers, value_bytes)
    end_in_a_new_segment(brokers)
    starts = range(committed[-1][0])
    expected = [[key for offset, key in committed if offset >= start] for start in starts]
    assert read(brokers, logs, starts) == expected
    compact(brokers)
    assert read(brokers, logs, starts) == expected


def write_wide_topic(cluster):
    with cluster.broker(1).connect() as leader:
        leader.create_topic("wide", assignments=[[1]] * 40)
        for partition in reversed(range(40)):  # the first ones fill the socket, and the small ones then wait in memory
            assert leader.produce("wide", partition, wire.batch([bytes(1000000 if partition < 6 else 135000)]))[0] == 0


@contextlib.contextmanager
def stalled_consumer(cluster):
    with cluster.broker(1).connect() as stalled:
        partitions = [{"partition": i, "fetch_offset": 0, "partition_max_bytes": 1 << 20} for i in range(40)]
        stalled.send_request(Request("Fetch", 4, max_bytes=50 << 20, topics=[{"topic": "wide", "partitions": partitions}]))
        assert stalled.socket.recv(1, socket.MSG_PEEK)
        yield


@pytest.mark.parametrize("brokers", [{"kvorum.memory.max.bytes": 16 << 20}], ids=["small-memory"], indirect=True)
def test_beside_a_stalled_consumer(brokers, logs):
    committed = write_overlapping_transactions(brokers, 40000)
    end_in_a_new_segment(brokers)
    write_wide_topic(brokers)
    with stalled_consumer(brokers):
        assert read(brokers, logs, [0]) == [[key for _, key in committed]]


@pytest.mark.parametrize("brokers", [{"kvorum.memory.max.bytes": 24 << 20}], ids=["large-batch"], indirect=True)
def test_a_batch_above_the_read_memory_beside_a_stalled_consumer(brokers, logs):
    with brokers.broker(1).connect() as leader:
        leader.create_topic("large", assignments=[[1]], configs={"max.message.bytes": str(4 << 20)})
        for key in (b"first", b"end"):
            assert leader.produce("large", 0, wire.batch([bytes(3 << 20)], key=key))[0] == 0
    write_wide_topic(brokers)
    assert brokers.stop()  # after a start, the first reader brings a batch into memory to check its CRC
    brokers.start()
    admin_of(brokers)("health", "--wait")
    with stalled_consumer(brokers), brokers.broker(1).connect() as leader:
        for _, producer, epoch in [leader.init_producer_id() for _ in range(700)]:  # producer ids shrink the memory for reads
            for partition in range(40):
                leader.send_produce("wide", partition, wire.batch([b""], (producer, epoch, 0)), acks=0)
        wait_until("all batches", lambda: leader.end_offset("wide", 39), accept=(0, 701).__eq__)
        assert read(brokers, logs, [0], "large") == [["first"]]


def test_segments_that_end_with_an_empty_batch(brokers, logs):
    keys = [str(i) if i % 10 == 0 else "hot" for i in range(400)]
    with brokers.broker(1).connect() as leader:
        for key in keys:
            assert leader.produce("t", 0, wire.batch([bytes(10000)], key=key.encode()))[0] == 0
    end_in_a_new_segment(brokers)
    compact(brokers)
    assert read(brokers, logs, [0]) == [[*keys[::10], "hot"]]


def test_more_empty_batches_than_fit_a_response(brokers, logs):
    admin_of(brokers)("config", "set", "topic", "t", f"segment.bytes={2 << 20}")
    with brokers.broker(1).connect() as leader:
        for _, producer, epoch in [leader.init_producer_id() for _ in range(2000)]:
            for sequence in range(10):
                leader.send_produce("t", 0, wire.batch([b""], (producer, epoch, sequence), key=b"hot"), acks=0)
        wait_until("all batches", lambda: leader.end_offset("t", 0), accept=(0, 20000).__eq__)
    end_in_a_new_segment(brokers)
    compact(brokers)
    assert read(brokers, logs, [0]) == [["hot"]]
