"""A read costs the bytes that it returns, and not the batches that it skips."""
import time
from pathlib import Path

import pytest
import wire
from load import wait_until
from test_cost import SETTINGS
from test_scaling_cost import create

SEGMENTS = (("closed", 0), ("active", 9000))  # each with an offset in it


def reads_of(broker):
    """The bytes and calls of the broker so far, also those of sendfile."""
    words = Path(f"/proc/{broker.process.pid}/io").read_text().split()
    return int(words[1]), int(words[5])


def write_all(connection, topic, batches):
    for start in range(0, len(batches), 50):
        part = batches[start:start + 50]
        for partition, batch in part:
            connection.send_produce(topic, partition, batch, acks=1)
        for later in reversed(range(len(part))):
            connection.receive(later)


@pytest.fixture
def node(bench):
    bench.start(cluster := bench.cluster(1, SETTINGS))
    with cluster.broker(1).connect(300) as connection:
        yield cluster.broker(1), connection


def write_backlog(connection):
    """Returns the first timestamp. It rises by 1 ms with every tenth record."""
    assert connection.create_topic("t", 1, 1, {"segment.bytes": str(8 << 20)})[0] == wire.NONE
    wait_until("its log", lambda: not connection.end_offset("t", 0)[0])
    first_ms, large = int(time.time() * 1000), wire.batch([bytes(1_000_000)])
    stamped = [wire.batch([bytes(1000)], timestamp=first_ms + i) for i in range(1300)]
    write_all(connection, "t", [(0, stamped[i // 10]) for i in range(13000)])
    create(connection, "other", 1)
    write_all(connection, "other", [(0, large)] * 24)  # these batches push the others out of the broker's cache
    return first_ms


def test_a_catch_up(node, note):
    broker, connection = node
    write_backlog(connection)

    def fetch(offset):
        before = reads_of(broker)
        size = len(connection.fetch("t", 0, offset)[2])
        return [(now - then) / size for now, then in zip(reads_of(broker), before, strict=True)]
    for segment, offset in SEGMENTS:
        per_byte, calls = min(fetch(offset) for _ in range(5))
        note(f"{segment} segment: {per_byte:.2f} bytes per byte, {calls * 1e6:.0f} calls per MB; ")
        assert per_byte < 1.3 and calls * 1e6 < 80


def test_lookups_by_time(node, note):
    broker, connection = node
    first_ms = write_backlog(connection)

    def look_up(step):
        before = reads_of(broker)[0]
        response = connection.request("ListOffsets", 1, topics=[{"name": "t", "partitions": [{"timestamp": first_ms + step}]}])
        assert response["topics"][0]["partitions"][0]["offset"] == 10 * step
        return reads_of(broker)[0] - before
    for segment, offset in SEGMENTS:
        lookup = max(look_up(offset // 10 + step) for step in (100, 300))
        note(f"{segment} segment: {lookup} bytes per lookup; ")
        assert lookup < 64000


def test_a_delayed_topic_without_a_consumer(node, note):
    broker, connection = node
    assert connection.create_topic("t", 10, 1, {"kvorum.delivery.delay.ms": "3000"})[0] == wire.NONE
    wait_until("its logs", lambda: not connection.end_offset("t", 9)[0])
    batch = wire.batch([bytes(4000)])
    for _ in range(50):
        write_all(connection, "t", [(partition, batch) for partition in range(10)])
        time.sleep(0.04)
    before = reads_of(broker)[0]
    time.sleep(3.5)
    per_byte = (reads_of(broker)[0] - before) / (500 * len(batch))
    note(f"{per_byte:.2f}")
    assert per_byte < 2
    assert wait_until("the records", lambda: connection.fetch("t", 9, 49)[2])


def test_a_consumer_that_pauses_counts_no_waiting_record_as_lag(node):
    _, connection = node
    assert connection.create_topic("paused", 1, 1, {"kvorum.delivery.delay.ms": "1000"})[0] == wire.NONE
    wait_until("its log", lambda: not connection.end_offset("paused", 0)[0])
    batch, position, lags = wire.batch([b"x"]), 0, []
    for _ in range(20):
        for _ in range(10):
            write_all(connection, "paused", [(0, batch)])
            time.sleep(0.01)
        _, end, records = connection.fetch("paused", 0, position)
        position += len(records) // len(batch)
        lags.append(end - position)
    assert position > 0 and lags[1:] == [0] * 19
