"""Consumers that want more than the response memory holds, and take their time, get everything and stop nobody."""
import select
import socket
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack

import pytest
import wire
from load import wait_until
from schema_codec import Request
from test_fetch_isolation import create, fetch_fields
from watch import BASE, MB, proc_kb

PARTITIONS, BATCHES, VALUE = 24, 6, bytes(100000)  # 14 MB
LIMIT = 256 * MB
PAUSE_SECONDS = 3  # longer than any other client may leave its responses unread
TIERED = {"remote.storage.enable": "true", "retention.ms": "-1", "local.retention.bytes": "0", "segment.ms": "1000"}
SHARE_GROUPS = {"group.share.record.lock.duration.ms": 600000, "group.share.max.record.lock.duration.ms": 600000,
                "offsets.topic.num.partitions": 1, "share.coordinator.state.topic.num.partitions": 1,
                "offsets.topic.replication.factor": 1, "share.coordinator.state.topic.replication.factor": 1,
                "share.coordinator.state.topic.min.isr": 1, "broker.session.timeout.ms": 60000}


class Consumer:
    def __init__(self, connection):
        self.connection, self.offsets = connection, [0] * PARTITIONS
        connection.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 128 << 10)

    def ask(self, min_bytes=1):
        self.connection.send_request(Request("Fetch", 12, max_wait_ms=60000, min_bytes=min_bytes, topics=[fetch_fields("t", self.offsets)]))

    def take(self):
        response = self.connection.receive_response()
        assert response["error_code"] == wire.NONE
        for p in (p for t in response["responses"] for p in t["partitions"]):
            assert p["error_code"] == wire.NONE
            for record in wire.values(p["records"] or b""):
                assert record == (self.offsets[p["partition_index"]], VALUE)
                self.offsets[p["partition_index"]] += 1

    def finish(self):
        self.take()
        while min(self.offsets) < BATCHES:
            self.ask()
            self.take()


class ShareConsumer(Consumer):
    """The only member of its group."""

    def __init__(self, connection, group):
        super().__init__(connection)
        self.group, self.epoch = group, 0
        self.partitions = [{"partition_index": p} for p in range(PARTITIONS)]
        self.topic_id = connection.request("Metadata", 12, topics=[{"name": "t"}])["topics"][0]["topic_id"]
        connection.find_coordinator(group)
        wait_until("the group starts at the beginning", self.rewind, 120)

    def rewind(self):
        response = self.connection.request("AlterShareGroupOffsets", group_id=self.group, topics=[{"topic_name": "t", "partitions": self.partitions}])
        return not response["error_code"] and not any(p["error_code"] for t in response["responses"] for p in t["partitions"])

    def ask(self, min_bytes=1):
        self.connection.send_request(Request("ShareFetch", 1, group_id=self.group, member_id="A" * 21 + "Q", share_session_epoch=self.epoch,
                                             max_wait_ms=60000, min_bytes=min_bytes, max_records=500, batch_size=500,
                                             topics=[{"topic_id": self.topic_id, "partitions": self.partitions}]))
        self.epoch += 1


def fill(c):
    records = wire.batch([VALUE])
    for p in list(range(PARTITIONS)) * BATCHES:
        assert c.produce("t", p, records, timeout_ms=60000)[0] == wire.NONE


def is_only_in_the_bucket(c, partitions=PARTITIONS, batches=BATCHES):
    topics = [{"name": "t", "partitions": [{"partition_index": p, "timestamp": -4} for p in range(partitions)]}]
    return all(p["offset"] == batches for p in c.request("ListOffsets", replica_id=-1, topics=topics)["topics"][0]["partitions"])


@pytest.mark.smoke
@pytest.mark.layouts(["combined-plaintext", "separate-mtls", "separate-plaintext"])
@pytest.mark.parametrize("kind", ["local", "tiered", "share"])
def test_paused_consumers(new_cluster, tmp_path, long, kind):
    count = 200 if long else 12
    cluster = new_cluster(1, {"kvorum.memory.max.bytes": LIMIT, "remote.log.storage.system.enable": "true", "kvorum.bucket.dir": tmp_path,
                              "log.retention.check.interval.ms": 50, "remote.log.manager.task.interval.ms": 50} | SHARE_GROUPS)
    broker = cluster.broker(1)
    with ExitStack() as stack:
        c, *connections = (stack.enter_context(broker.connect(120)) for _ in range(count + 1))
        create(c, "t", PARTITIONS, TIERED if kind == "tiered" else None)
        create(c, "other", 1)
        consumers = [ShareConsumer(own, f"g{i}") if kind == "share" else Consumer(own) for i, own in enumerate(connections)]
        if kind == "tiered":
            fill(c)
            wait_until("the topic has left the disk", lambda: is_only_in_the_bucket(c), 120)
            first = Consumer(c)
            first.ask()
            first.finish()  # now the cache has it
        for consumer in consumers:  # the last batch wakes all of them
            consumer.ask(1 if kind == "tiered" else PARTITIONS * BATCHES * len(VALUE))
        if kind != "tiered":
            fill(c)
        time.sleep(PAUSE_SECONDS)
        assert c.produce("other", 0, wire.batch([b"x"]), timeout_ms=60000) == (wire.NONE, 0)
        assert list(wire.values(c.fetch("other", 0, 0)[2])) == [(0, b"x")]
        with ThreadPoolExecutor(count) as pool:
            list(pool.map(Consumer.finish, consumers))
    assert "readers_closed" not in broker.read_log()
    assert proc_kb(broker.process.pid, "VmHWM:") << 10 < LIMIT + BASE


@pytest.mark.smoke
@pytest.mark.layouts(["combined-plaintext"])
def test_stalled_share_consumers_leave_room_for_the_next(new_cluster):
    """The first batches of the stalled consumers alone exceed the response memory."""
    broker = new_cluster(1, {"kvorum.memory.max.bytes": LIMIT} | SHARE_GROUPS).broker(1)
    with ExitStack() as stack:
        c, *connections = (stack.enter_context(broker.connect(120)) for _ in range(81))
        create(c, "t", PARTITIONS)
        records = wire.batch([VALUE] * BATCHES)
        for p in range(PARTITIONS):
            assert c.produce("t", p, records, timeout_ms=60000)[0] == wire.NONE
        for i, own in enumerate(connections):
            consumer = ShareConsumer(own, f"g{i}")
            consumer.ask()
            assert select.select([own.socket], [], [], 120)[0]
        consumer.finish()
    assert "readers_closed" not in broker.read_log()


@pytest.mark.smoke
@pytest.mark.layouts(["separate-mtls", "combined-plaintext"])
def test_stalled_tiered_consumers_give_way_to_one_that_reads(new_cluster, tmp_path):
    """The batches of the stalled consumers exceed the response memory. The simulator checks how soon they give way (P54)."""
    broker = new_cluster(1, {"kvorum.memory.max.bytes": LIMIT, "remote.log.storage.system.enable": "true", "kvorum.bucket.dir": tmp_path,
                             "log.retention.check.interval.ms": 50, "remote.log.manager.task.interval.ms": 50}).broker(1)
    with ExitStack() as stack:
        c, *connections = (stack.enter_context(broker.connect(120)) for _ in range(97))
        create(c, "t", PARTITIONS, TIERED)
        records = wire.batch([VALUE] * BATCHES)
        for p in range(PARTITIONS):
            assert c.produce("t", p, records, timeout_ms=60000)[0] == wire.NONE
        wait_until("the topic has left the disk", lambda: is_only_in_the_bucket(c), 120)
        for stalled in [], connections:  # the first round fills the cache
            for own in stalled:
                Consumer(own).ask()
            began = time.monotonic()
            for own in stalled:
                assert select.select([own.socket], [], [], 120)[0]
            healthy = Consumer(c)
            healthy.ask()
            healthy.finish()
            print(f"behind {len(stalled)} stalled consumers: {time.monotonic() - began:.1f} s")
    assert "readers_closed" in broker.read_log()
    assert proc_kb(broker.process.pid, "VmHWM:") << 10 < LIMIT + BASE


@pytest.mark.smoke
def test_tiered_consumers_pay_only_for_what_they_have_not_read(new_cluster, tmp_path):
    """Two whole batches would leave no room for a third consumer, until one of theirs is disconnected."""
    broker = new_cluster(1, {"kvorum.memory.max.bytes": 64 * MB, "remote.log.storage.system.enable": "true", "kvorum.bucket.dir": tmp_path,
                             "log.retention.check.interval.ms": 50, "remote.log.manager.task.interval.ms": 50}).broker(1)
    with ExitStack() as stack:
        c, *slow = (stack.enter_context(broker.connect(120)) for _ in range(3))
        create(c, "t", 1, TIERED | {"max.message.bytes": str(5 * MB)})
        assert c.produce("t", 0, wire.batch([bytes(4 * MB)]), timeout_ms=60000)[0] == wire.NONE
        wait_until("the topic has left the disk", lambda: is_only_in_the_bucket(c, 1, 1), 120)
        fetch = Request("Fetch", 12, max_wait_ms=60000, min_bytes=1, topics=[fetch_fields("t", [0])])
        for own in slow:
            Consumer(own).connection.send_request(fetch)
            rest = int.from_bytes(own.receive_exactly(4), "big") - len(own.receive_exactly(5 * MB // 2))
        c.send_request(fetch)
        assert len(c.receive_response()["responses"][0]["partitions"][0]["records"]) > 4 * MB
        for own in slow:
            own.receive_exactly(rest)
    assert "readers_closed" not in broker.read_log()
