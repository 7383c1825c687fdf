"""Compaction keeps the headers of a producer's last batches for the replicas. Consumers do not get them."""
import struct
from pathlib import Path

import pytest
import segments
import wire
from load import wait_until
from mirrors import admin_of
from test_kafkajs_fetch import brokers, compact, end_in_a_new_segment  # noqa: F401 - a fixture

pytestmark = pytest.mark.smoke
UPDATES = 8


def record_counts(records):
    """By base offset."""
    found, at = {}, 0
    while at < len(records):
        base, size = struct.unpack_from(">qi", records, at)
        [found[base]] = struct.unpack_from(">i", records, at + wire.BATCH_HEADER_BYTES - 4)
        at += 12 + size
    return found


def read_all(broker, version, max_bytes):
    """Every response must bring the consumer forward."""
    found, offset = {}, 0
    with broker.connect() as c:
        while True:
            _, end, records = wire.fetch_result(c.request("Fetch", version, max_bytes=max_bytes, topics=[
                {"topic": "t", "partitions": [{"partition": 0, "fetch_offset": offset, "partition_max_bytes": max_bytes}]}]))
            if offset == end:
                return found
            found |= record_counts(records)
            assert max(found) >= offset
            offset = max(found) + 1


def write_and_compact(cluster, value_bytes):
    """Three producers update a key each. Returns them, and the offsets that keep their records."""
    with cluster.broker(1).connect() as leader:
        producers = [leader.init_producer_id()[1:] for _ in range(3)]
        for producer in producers:
            for sequence in range(UPDATES):
                value = bytes(value_bytes if sequence == UPDATES - 1 else 1)
                assert leader.produce("t", 0, wire.batch([value], (*producer, sequence), key=b"%d" % producer[0]))[0] == 0
    end_in_a_new_segment(cluster)
    compact(cluster)
    return producers, [UPDATES - 1, 2 * UPDATES - 1, 3 * UPDATES - 1, 3 * UPDATES]


def stored_empty_batches(broker):
    return sum(batch.size == wire.BATCH_HEADER_BYTES for path in segments.segments(broker, "t") for batch in segments.batches(path))


@pytest.mark.parametrize("value_bytes", [100, 200000], ids=["empties-in-memory", "empties-in-file-ranges"])
def test_a_consumer_gets_no_empty_batches(brokers, value_bytes):  # noqa: F811
    _, live = write_and_compact(brokers, value_bytes)
    assert stored_empty_batches(brokers.broker(1)) == 3 * (UPDATES - 1)
    for version in (4, 11, 12):
        for max_bytes in (1, 200, 1 << 20):
            assert read_all(brokers.broker(1), version, max_bytes) == dict.fromkeys(live, 1), (version, max_bytes)


def test_a_replica_that_is_added_later_recognizes_retries(brokers):  # noqa: F811
    admin, added = admin_of(brokers), brokers.broker(3)

    def assign(*replicas):
        def is_done():
            [partition] = c.request("Metadata", 6, topics=[{"name": "t"}])["topics"][0]["partitions"]
            return sorted(partition["isr_nodes"]) == sorted(partition["replica_nodes"]) == sorted(replicas)
        with brokers.broker(1).connect() as c:
            c.request("AlterPartitionReassignments", 0, topics=[{"name": "t", "partitions": [{"partition_index": 0, "replicas": replicas}]}])
            wait_until("the reassignment", is_done)

    admin("config", "set", "topic", "t", "min.insync.replicas=1", "--yes")
    assign(1, 2)
    wait_until("the removal", lambda: not Path(added.dir, "t-0").exists())
    producers, live = write_and_compact(brokers, 100)
    assign(3)
    with added.connect() as leader:
        retry = wire.batch([b"\0"], (*producers[0], 3), key=b"%d" % producers[0][0])
        assert wait_until("the new leader", lambda: leader.produce("t", 0, retry), accept=lambda found: found[0] == 0) == (0, 3)
    assert read_all(added, 12, 1 << 20) == dict.fromkeys(live, 1)
