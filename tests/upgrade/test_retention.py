"""Retention keeps deleting, and only expired records, during a rolling upgrade from release 0.6.0 and its rollback."""
import time

import pytest
import wire
from admin_command import Admin
from applications import Application, retry
from load import wait_until
from rolling import finalize, roll
from segments import segments

RELEASE = "FOURTH"
RETENTION_MS = 3000
SETTINGS = {"log.retention.ms": RETENTION_MS, "log.roll.ms": 200, "log.retention.check.interval.ms": 200, "log.segment.delete.delay.ms": 0}


class Expiring(Application):
    """Records expire five times a second, also while a node restarts."""

    def __init__(self, cluster):
        super().__init__(cluster, "events")
        self.timestamps = {}

    def write(self):
        now = int(time.time() * 1000)
        data = [{"name": self.topic, "partition_data": [{"index": 0, "records": wire.batch([b"event"], timestamp=now)}]}]
        response = retry("a record", lambda: self.ask(self.leader(), "Produce", 9, acks=-1, timeout_ms=30000, topic_data=data))
        self.timestamps[wire.produce_result(response)[1]] = now

    def starts(self):
        self.write()
        found = [int(segments(broker, self.topic)[0].stem) for broker in self.cluster.brokers]
        expired = time.time() * 1000 - RETENTION_MS
        assert all(timestamp <= expired for offset, timestamp in self.timestamps.items() if offset < max(found)), found
        return found

    def wait_full(self):
        """What roll() asks of a load after each restart."""
        before = max(self.starts())
        wait_until("every replica deletes another segment", self.starts, pause=0.1, accept=lambda starts: min(starts) > before)


@pytest.mark.parametrize("layout", ["combined-plaintext", "separate-mtls"])
def test_retention_goes_on(bench, old):
    cluster = bench.cluster(settings=SETTINGS)
    nodes = cluster.separate_controllers + cluster.brokers
    for node in nodes:
        node.binary = old
    bench.start(cluster)
    admin = Admin(bench.binary, cluster.brokers)
    admin("topic", "create", "events", "-p", "1")
    load = Expiring(cluster)
    load.wait_full()
    for binary, crash in zip((bench.binary, old, bench.binary), cluster.brokers, strict=True):
        roll(bench, load, nodes, binary, crash=crash)
    finalize(admin)
    roll(bench, load, cluster.brokers[:1], bench.binary)
