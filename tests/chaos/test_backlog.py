"""A follower returns, and has much to copy over a slow link."""
import signal
import time
from pathlib import Path

import network
import pytest
import wire
from load import wait_until

pytestmark = pytest.mark.layouts(["combined-plaintext", "separate-mtls"])
TOPIC = "orders"
LINK_BYTES_PER_S = 2_000_000
BATCH_BYTES = 50_000
BATCH = wire.batch([b"x" * BATCH_BYTES])


def slow_down_broker_2(stage):
    network.run(["tc", "-n", stage.network.hub, "qdisc", "add", "dev", "node2", "root",
                 "tbf", "rate", f"{8 * LINK_BYTES_PER_S}bit", "burst", "64kb", "latency", "50ms"])


class Behind:
    """A partition whose preferred leader, broker 2, is down, so that broker 1 leads alone."""

    def __init__(self, bench, backlog_s, round_trip_ms=0):
        self.stage = bench.stage(network_cuts=True, start=False, round_trip_ms=round_trip_ms)
        self.cluster, self.offsets = self.stage.cluster, []
        bench.start(self.cluster)
        self.witness = self.cluster.broker(3).connect(60)
        assert self.witness.create_topic(TOPIC, assignments=[[2, 1]], configs={"min.insync.replicas": "2"})[0] == wire.NONE
        wait_until("a full ISR", lambda: len(self.partition()["isr"]) == 2)
        self.cluster.broker(2).kill(signal.SIGTERM)
        self.clients = {1: self.cluster.broker(1).connect(60)}
        wait_until("broker 1 leads", lambda: self.partition()["leader"] == 1)
        while len(self.offsets) < backlog_s * LINK_BYTES_PER_S // BATCH_BYTES:
            self.write()
        slow_down_broker_2(self.stage)

    def partition(self):
        return self.witness.metadata(TOPIC)["partitions"][0]

    def write(self):
        leader = self.partition()["leader"]
        self.clients[leader] = self.clients.get(leader) or self.cluster.broker(leader).connect(60)
        error, offset = self.clients[leader].produce(TOPIC, 0, BATCH, acks=1, timeout_ms=30000)
        assert error in (wire.NONE, wire.NOT_LEADER_OR_FOLLOWER)
        self.offsets += [offset] * (error == wire.NONE)
        return error == wire.NONE

    def expect_no_loss(self):
        """Checks that no offset was acknowledged twice. A leader that lacked acknowledged records would give their offsets to the next
        records."""
        wait_until("a write at the new leader", self.write)
        assert self.offsets == sorted(set(self.offsets))

    def write_until(self, what, condition, share_of_link):
        """Writes until the condition holds, and returns how long that took."""
        began, before = time.monotonic(), len(self.offsets)
        while not condition():
            assert time.monotonic() < began + 90, f"waited in vain for {what}"
            due = began + (len(self.offsets) - before) * BATCH_BYTES / (share_of_link * LINK_BYTES_PER_S)
            time.sleep(max(0, due - time.monotonic()))
            self.write()
        return time.monotonic() - began


def test_the_return_of_the_leader_loses_no_record(bench, note):
    behind = Behind(bench, 8)
    behind.cluster.broker(2).start()
    seconds = behind.write_until("the return", lambda: behind.partition()["leader"] == 2, 0.1)
    behind.expect_no_loss()
    note(f"it led again after {seconds:.1f} s")


def test_a_stop_as_soon_as_health_passes_loses_no_record(bench):
    behind = Behind(bench, 8)
    behind.cluster.broker(2).start()
    wait_until("health passes", lambda: bench.healthy(behind.cluster), 90)
    behind.cluster.broker(1).kill(signal.SIGTERM)
    wait_until("broker 2 leads", lambda: behind.partition()["leader"] == 2)
    behind.expect_no_loss()


def test_it_joins_under_continuous_writes_with_long_round_trips(bench, note):
    behind = Behind(bench, 0.5, round_trip_ms=200)
    behind.cluster.broker(2).start()
    note(f"it joined after {behind.write_until('a full ISR', lambda: len(behind.partition()['isr']) == 2, 1):.1f} s")


def test_it_joins_on_a_saturated_link(bench, note):
    behind = Behind(bench, 3)
    behind.cluster.broker(2).start()
    note(f"it joined after {behind.write_until('a full ISR', lambda: len(behind.partition()['isr']) == 2, 1):.1f} s")


def test_writes_do_not_wait_for_a_follower_that_is_far_behind(bench, note):
    """Brokers 1 and 3 stay in sync. The producer fills 40 % of the link, so each round of the copy takes 40 % of the one before.
    A second topic's writes keep the follower's reads small. Otherwise it would count as stuck, and nobody would wait for it."""
    stage = bench.stage(network_cuts=True, start=False)
    bench.start(stage.cluster)
    client, trickle = (stage.cluster.broker(1).connect(60) for _ in range(2))

    def in_sync():
        return len(client.metadata(TOPIC)["partitions"][0]["isr"]) == 3

    def write():
        sent = time.monotonic()
        assert client.produce(TOPIC, 0, BATCH, acks=-1, timeout_ms=60000)[0] == wire.NONE
        return time.monotonic() - sent
    for topic in (TOPIC, "trickle"):
        assert client.create_topic(topic, assignments=[[1, 2, 3]])[0] == wire.NONE
    wait_until("a full ISR", in_sync)
    stage.cluster.broker(2).kill(signal.SIGTERM)
    for _ in range(14 * LINK_BYTES_PER_S // BATCH_BYTES):
        write()
    slow_down_broker_2(stage)
    stage.cluster.broker(2).start()
    began, took = time.monotonic(), []
    while not in_sync():
        assert time.monotonic() < began + 120, "the copy does not end"
        time.sleep(max(0, began + len(took) * BATCH_BYTES / (0.4 * LINK_BYTES_PER_S) - time.monotonic()))
        took.append(write())
        trickle.send_produce("trickle", 0, wire.batch([b"x"]), acks=-1)
    note(f"it joined after {time.monotonic() - began:.1f} s, and the slowest write took {max(took):.1f} s")
    assert max(took) < 3.5  # the second round alone takes 5.6 s


def received_bytes(broker):
    lines = Path(f"/proc/{broker.process.pid}/net/dev").read_text().splitlines()[2:]
    return sum(int(line.split()[1]) for line in lines)


def test_live_writes_wait_for_little_of_another_topics_backlog(bench, note):
    partitions, batches = 16, 40
    stage = bench.stage(network_cuts=True, start=False)
    cluster = stage.cluster
    bench.start(cluster)
    client = cluster.broker(1).connect(60)

    def in_sync(topic):
        return all(len(p["isr"]) == 2 for p in client.metadata(topic)["partitions"].values())
    for topic, count in ((TOPIC, partitions), ("live", 1)):
        assert client.create_topic(topic, assignments=[[1, 2]] * count, configs={"min.insync.replicas": "1"})[0] == wire.NONE
        wait_until("a full ISR", lambda topic=topic: in_sync(topic))
    cluster.broker(2).kill(signal.SIGTERM)
    for number in range(partitions * batches):
        assert client.produce(TOPIC, number % partitions, BATCH, acks=1, timeout_ms=30000)[0] == wire.NONE
    slow_down_broker_2(stage)
    cluster.broker(2).start()
    wait_until("the live topic's ISR", lambda: in_sync("live"), 60)
    began, passed, took = time.monotonic(), [], []
    while not in_sync(TOPIC):
        assert time.monotonic() < began + 120, "the copy does not end"
        before, sent = received_bytes(cluster.broker(2)), time.monotonic()
        assert client.produce("live", 0, wire.batch([b"x"]), acks=-1, timeout_ms=60000)[0] == wire.NONE
        passed.append(received_bytes(cluster.broker(2)) - before)
        took.append(time.monotonic() - sent)
        time.sleep(0.005)
    note(f"{len(took)} writes in {time.monotonic() - began:.1f} s; the first took {took[0]:.2f} s, and the others up to {max(took[1:], default=0):.2f} s")
    assert len(passed) > 20  # the first write waits for what was on the link before
    assert max(passed[1:]) < LINK_BYTES_PER_S
