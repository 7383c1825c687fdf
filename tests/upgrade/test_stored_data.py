"""The data of every release opens whole, when all nodes are stopped and this build starts."""
from pathlib import Path

import mirror
import pytest
import refused_start
from admin_command import Admin
from layouts import LAYOUTS, Layout
from load import expect, wait_until
from releases import FLOOR, LEVELS, PREVIOUS
from rolling import (
    CLIENT,
    feature,
    finalize,
    restart_together,
    roll,
    start,
    stop,
    wait_healthy,
    wait_stays_out,
)
from segments import corrupt
from stored_state import Access, State, Storage, disks

# Any start and stop, also of the release itself, may derive these from the segments again, and removes deleted segments.
DERIVED = (".kafka_cleanshutdown", "kvorum.state", "-checkpoint", ".snapshot", ".index", ".timeindex", ".deleted")


class SecondReleaseLayout(Layout):
    """The second release needs a controller listener on every broker, and a node's id in its certificate."""

    def certificate_names(self, node):
        return [*super().certificate_names(node), f"URI:kvorum:node:{node.id}"]

    def listeners(self, node):
        return super().listeners(node) | {"CONTROLLER": node.controller_port}


def start_one_by_mistake(bench, broker, old):
    """The node stays out, changes nothing, and can return to its release."""
    stop(broker)
    before, log_size = refused_start.fingerprint(disks(broker)), len(broker.read_log())
    start(broker, bench.binary)
    wait_stays_out(broker, log_size)
    admin = Admin(bench.binary, [broker])
    assert f"finalize it with {PREVIOUS} first, or stop all nodes" in " ".join(admin("status", code=None).split())
    stop(broker)
    after = refused_start.fingerprint(disks(broker))
    assert not [str(path) for path in before | after if before.get(path) != after.get(path) and not path.name.endswith(DERIVED)]
    start(broker, old)
    wait_healthy(bench, broker.cluster)


def repair_and_restore(bench, cluster, admin):
    """Both work on segments that the release wrote. The next check of the state shows that the restore is complete."""
    broker = cluster.brokers[0]
    stop(broker)
    batch = corrupt(broker, "records", offset=0)
    corrupted = batch.path.read_bytes()
    start(broker, bench.binary)
    wait_until("the replica is repaired", lambda: admin.run("log", "repair", "records:0", "--yes", code=None).returncode == 0)
    expect(batch.path.read_bytes() != corrupted, "the segment is still corrupt")
    admin("topic", "rm", "records", "table", "--yes")
    for topic in ("records", "table"):
        admin("topic", "restore", topic, "--yes")
    wait_healthy(bench, cluster)


@pytest.mark.layouts(["combined-plaintext", "separate-mtls"])
@pytest.mark.parametrize("release", LEVELS)
def test_stored_data(bench, release, old, note):
    level = LEVELS[release]
    if bench.layout.separate and level < Storage.level:  # the first release has no separate controllers
        bench.layout = SecondReleaseLayout(separate=True, security="mtls") if level >= Access.level else LAYOUTS["combined-plaintext"]
    state = State(bench, old, level)
    cluster, admin = state.cluster, Admin(bench.binary, state.cluster.brokers)
    first = cluster.brokers[0]
    if level < FLOOR:
        start_one_by_mistake(bench, first, old)
        note("one upgraded node stays out, and returns to the release")
    load = bench.load(cluster, groups=(1, 2), settings=CLIENT)
    load.start()
    # librdkafka 2.0.2 gives up a partition if a kill breaks TLS during its first offset lookup.
    wait_until("the group has committed in every partition", lambda: admin.json("group", "describe", "load-group-0")["groups"][0]["partitions"],
               accept=lambda found: sum((p["committed"] or 0) > 0 for p in found) == load.partitions)
    state.expect_used_disks()

    has_journal, log_size = level > 1, len(first.read_log())
    wait_until("the node has a journal", lambda: not has_journal or Path(first.dir, "kvorum.journal").exists())
    restart_together(bench, cluster, crash=True)
    assert not has_journal or "event=journal_replayed" in first.read_log()[log_size:]
    assert feature(admin)["finalized"] == FLOOR
    state.advance(admin)
    note("after a kill of all nodes, the level is at the floor and everything is there")

    finalize(admin)
    assert all(f["finalized"] == f["supported_max"] for f in admin.json("feature", "ls")["features"])
    repair_and_restore(bench, cluster, admin)
    if Storage in state.parts:
        state.parts[Storage].use_old_logs(admin)
    else:
        mirror.copy(admin, mirror.start_source(bench, old))
    if isinstance(cluster.layout, SecondReleaseLayout):  # the brokers give up their controller listeners
        cluster.layout = cluster.credentials.layout = LAYOUTS[str(cluster.layout)]
        state.configure()
    roll(bench, load, cluster.brokers, bench.binary, crash=first)
    state.advance(admin)
    expect(not admin.json("stray", "ls")["stray_logs"], "there are stray logs: %s", admin("stray", "ls"))
    note("finalized, and the release's logs are repaired, deleted, restored and moved; " + load.verdict())
    load.end()
    state.restore_backups()


@pytest.mark.parametrize("release", [pytest.param(version, marks=[pytest.mark.smoke] * (version == PREVIOUS)) for version in LEVELS])
def test_a_refused_start_changes_nothing(bench, old):
    refused_start.start_on_finalized_directories(bench, old)
