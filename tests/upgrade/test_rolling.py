"""Rolling upgrades from the previous release, finalized, and their rollback."""
import time

import pytest
import wire
from admin_command import Admin
from applications import Application, retry
from load import expect, wait_until
from mirrors import Mirror
from releases import FLOOR
from rolling import CLIENT, feature, finalize, roll, start_all, wait_healthy
from segments import segments
from stored_state import (
    Access,
    Schemas,
    State,
    Storage,
    create_retry_topic,
    expect_waiting,
    lines,
)

RETENTION_MS = 3000
EXPIRING = {"log.retention.ms": RETENTION_MS, "log.roll.ms": 200, "log.retention.check.interval.ms": 200, "log.segment.delete.delay.ms": 0}


def upgrade_and_roll_back(bench, old, note, kinds):
    state, new = State(bench, old, FLOOR, kinds), bench.binary
    cluster = state.cluster
    first, *others = cluster.brokers
    admin, old_admin = Admin(new, cluster.brokers), Admin(old, cluster.brokers)
    load = bench.load(cluster, settings=CLIENT)
    load.start()
    state.expect_used_disks()

    roll(bench, load, [first], new, crash=first)
    state.advance(admin)
    assert "upgrade and start node" in Admin(new, [first])("feature", "upgrade", "--yes", code=1)
    note("the mixed cluster serves, and cannot be finalized")
    roll(bench, load, others + cluster.separate_controllers, new)
    state.advance(admin)
    wait_until("status offers the level", lambda: "can be finalized" in admin("status", code=None), pause=0.1)
    assert "would finalize" in admin("feature", "upgrade", "--dry-run", "--yes")
    admin("feature", "upgrade", code=2)  # needs --yes
    assert feature(admin)["finalized"] == FLOOR
    note("upgraded")
    # The controllers change first here, so that they are also seen with brokers of the other build.
    roll(bench, load, cluster.separate_controllers + cluster.brokers, old, crash=others[0])
    state.advance(old_admin)
    note("rolled back")
    roll(bench, load, cluster.separate_controllers + cluster.brokers, new, crash=others[1])
    finalize(admin)
    admin("feature", "upgrade")  # nothing is left to confirm
    admin("feature", "upgrade", f"kvorum.version={FLOOR}", "--yes", code=1)
    state.advance(admin)
    note("upgraded again and finalized")

    if Storage in kinds:
        state.parts[Storage].use_old_logs(admin)
        roll(bench, load, cluster.brokers, new, crash=first)
        admin("leader", "move", "trimmed:0", "--to", str(first.id))
    state.advance(old_admin)
    wait_healthy(bench, cluster)
    assert "upgrade:" not in admin("status")
    expect(not admin.json("stray", "ls")["stray_logs"], "there are stray logs: %s", admin("stray", "ls"))
    note("the release's admin command works; " + load.verdict())
    load.end()
    state.restore_backups()


@pytest.mark.parametrize("layout", [pytest.param("combined-plaintext", marks=pytest.mark.smoke), "separate-sasl"])
def test_storage_and_schemas(bench, old, note):
    upgrade_and_roll_back(bench, old, note, (Schemas, Storage))


@pytest.mark.parametrize("layout", ["combined-plaintext", "separate-mtls"])
def test_access_and_groups(bench, old, note):
    upgrade_and_roll_back(bench, old, note, (Access,))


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


@pytest.mark.parametrize("layout", [pytest.param("combined-plaintext", marks=pytest.mark.smoke), "separate-mtls"])
def test_retention_goes_on(bench, old):
    cluster = bench.cluster(settings=EXPIRING)
    nodes = cluster.separate_controllers + cluster.brokers
    start_all(bench, cluster, old)
    admin = Admin(bench.binary, cluster.brokers)
    admin("topic", "create", "events", "-p", "1")
    load = Expiring(cluster)
    load.wait_full()
    for binary, crash in zip((bench.binary, old, bench.binary), cluster.brokers, strict=True):
        roll(bench, load, nodes, binary, crash=crash)
    finalize(admin)
    roll(bench, load, cluster.brokers[:1], bench.binary)


def test_its_mirror_and_admin_command_see_waiting_records(bench, new_cluster, old):
    source, standby = new_cluster(1), bench.cluster(1)
    admin, values = Admin(old, source.brokers), lines(1)
    create_retry_topic(admin)
    admin("produce", "retry", lines=values)
    expect_waiting(admin, values)
    standby.broker(1).binary = old
    bench.start(standby)
    mirror = Mirror(standby, source.bootstrap())
    mirror.create()
    mirror.wait_copied({"retry": len(values)})
    mirror("verify")
    mirror("promote", "--yes")
    assert Admin(old, standby.brokers).read("retry", "--include-waiting") == values
