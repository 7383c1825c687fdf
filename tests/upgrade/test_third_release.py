"""Upgrades from release 0.5.0, which has tiered topics, several disks, the trash, mirrors and backups."""
import shutil
import time
from pathlib import Path

import contents
import log_dirs
import mirror
import pytest
from admin_command import Admin
from brokers import Cluster
from load import expect, wait_until
from rolling import CLIENT, finalize, roll, start, stop, wait_healthy

RELEASE = "THIRD"
SETTINGS = contents.SETTINGS | {"remote.log.manager.task.interval.ms": 200, "kvorum.mirror.sync.interval.ms": 500,
                                "log.segment.delete.delay.ms": 0, "kvorum.reserve.bytes": 1 << 20}
TIERED = ("-c", "remote.storage.enable=true", "-c", "retention.ms=-1", "-c", "local.retention.ms=1", "-c", "segment.ms=100")
PER_ROUND, TRIMMED_PER_ROUND = 50, 10


def disks(broker):
    return [broker.dir, broker.dir + "-second"]


def with_bucket(cluster):
    Path(cluster.dir, "bucket").mkdir()
    return SETTINGS | {"remote.log.storage.system.enable": "true", "kvorum.bucket.dir": Path(cluster.dir, "bucket")}


def lines(rounds):
    return [f"line {i}" for i in range(rounds * PER_ROUND)]


def expected(rounds):
    """The records of each topic after that many rounds."""
    return {"history": lines(rounds), "trimmed": lines(rounds)[rounds * TRIMMED_PER_ROUND:], mirror.TOPIC: mirror.RECORDS + lines(rounds)}


def expect_records(admin, topics):
    for topic, values in topics.items():
        found = admin.read(topic)
        expect(found == values, "%s has %d records from %s instead of %d", topic, len(found), found[:1], len(values))


class State:
    """What the release stores. advance() checks all of it and adds to it, so each build reads what the other wrote."""

    def __init__(self, admin, source):
        self.source = Admin(source.binary, source.brokers)
        self.rounds, self.backups = 0, {}
        contents.fill(admin)
        admin("topic", "create", "history", "-p", "1", *TIERED)
        admin("topic", "create", "trimmed", "-p", "1")
        admin("mirror", "create", "old", "--source", source.bootstrap(), "--yes")
        self.discard(admin, "forgotten")
        self.add(admin)

    @staticmethod
    def discard(admin, topic):
        admin("topic", "create", topic, "-p", "1")
        admin("produce", topic, lines=lines(1))
        admin("topic", "trim", topic, "--before-offset", str(TRIMMED_PER_ROUND), "--yes")
        admin("topic", "rm", topic, "--yes")

    @staticmethod
    def bring_back(admin, topic):
        admin("topic", "restore", topic, "--yes")
        expect_records(admin, {topic: expected(1)["trimmed"]})

    def add(self, admin):
        def partition(topic):
            return next((p for t in admin.json("topic", "describe", topic, code=None).get("topics", []) for p in t.get("partitions", [])), {})
        self.rounds += 1
        for writer, topic in (admin, "history"), (admin, "trimmed"), (self.source, mirror.TOPIC):
            writer("produce", topic, lines=lines(self.rounds)[-PER_ROUND:])
        admin("topic", "trim", "trimmed", "--before-offset", str(self.rounds * TRIMMED_PER_ROUND), "--yes")
        self.discard(admin, f"deleted-{self.rounds}")
        wait_until("the history is only in the bucket", lambda: partition("history").get("tier"), pause=0.2,
                   accept=lambda tier: tier and tier["local_start"] == self.rounds * PER_ROUND)
        wait_until("the mirror has copied", lambda: partition(mirror.TOPIC).get("high_watermark"), pause=0.2,
                   accept=lambda end: end == len(expected(self.rounds)[mirror.TOPIC]))
        self.backups[admin.json("backup", "create")["backup"]["id"]] = self.rounds

    def advance(self, admin):
        contents.verify(admin)
        expect_records(admin, expected(self.rounds))
        self.bring_back(admin, f"deleted-{self.rounds}")
        self.add(admin)
        for backup in self.backups:
            admin("backup", "verify", backup)


def restore(bench, settings, backup, rounds):
    cluster = Cluster(bench.binary, 1, settings, bench.keep)
    bench.clusters.append(cluster)
    bench.start(cluster)
    admin = Admin(bench.binary, cluster.brokers)
    admin("backup", "restore", backup, "--yes")
    contents.verify(admin)
    expect_records(admin, expected(rounds))
    expect(cluster.stop(60), "the restored cluster did not stop cleanly")


@pytest.mark.parametrize("layout", [pytest.param("combined-plaintext", marks=pytest.mark.smoke), "separate-mtls"])
def test_storage(bench, old, note):
    new = bench.binary
    cluster = bench.cluster(settings=SETTINGS)
    first, *others = cluster.brokers
    settings = with_bucket(cluster)
    for broker in cluster.brokers:
        log_dirs.configure(broker, disks(broker), settings)
    for node in cluster.nodes:
        node.binary = old
    bench.start(cluster)
    admin, old_admin = Admin(new, cluster.brokers), Admin(old, cluster.brokers)
    state = State(old_admin, mirror.start_source(bench, old))
    state.advance(old_admin)
    load = bench.load(cluster, settings=CLIENT)
    load.start()
    expect(all(log_dirs.replicas_in(broker, disk) for broker in cluster.brokers for disk in disks(broker)), "a disk is empty")
    note("the release stores a tiered topic, logs on two disks, the trash, a mirror and two backups")

    roll(bench, load, [first], new, crash=first)
    state.advance(admin)
    note("the mixed cluster uploads, copies, restores from the trash and backs up")
    roll(bench, load, others + cluster.separate_controllers, new)
    state.advance(admin)
    note("upgraded")
    roll(bench, load, cluster.separate_controllers + cluster.brokers, old, crash=others[0])
    state.advance(old_admin)
    note("rolled back")
    roll(bench, load, cluster.separate_controllers + cluster.brokers, new, crash=others[1])
    finalize(admin)
    state.advance(admin)
    note("upgraded again and finalized")

    state.bring_back(admin, "forgotten")
    target = next(disk for disk in disks(first) if disk != log_dirs.directory_of(first, "trimmed", 0))
    admin("dir", "move", str(first.id), target, "trimmed:0", "--yes")
    roll(bench, load, cluster.brokers, new, crash=first)
    admin("leader", "move", "trimmed:0", "--to", str(first.id))
    state.advance(old_admin)
    wait_healthy(bench, cluster)
    expect(not admin.json("stray", "ls")["stray_logs"], "there are stray logs: %s", admin("stray", "ls"))
    note("the release's trash is restored, its log moves to the other disk, and its admin command works; " + load.verdict())

    load.end()
    cluster.stop(60)
    for backup, rounds in state.backups.items():
        restore(bench, settings, backup, rounds)
    note(f"each of the {len(state.backups)} backups restores into a new cluster")


def test_offline_copy(bench, old, note):
    """The release's folder has no marker, so only its contents show that it is newer than the cluster."""
    cluster = bench.cluster(1)
    [broker], admin, settings = cluster.brokers, Admin(bench.binary, cluster.brokers), with_bucket(cluster)

    def objects():
        return {path: path.read_bytes() for path in settings["kvorum.bucket.dir"].rglob("[!.]*") if path.is_file()}

    def back_up(rounds):
        start(broker, old)
        wait_healthy(bench, cluster)
        admin("topic", "create", "orders", "-p", "1", "--if-not-exists")
        admin("produce", "orders", lines=lines(rounds)[-PER_ROUND:])
        backup = admin.json("backup", "create")["backup"]["id"]
        stop(broker)
        return backup
    broker.write_config(settings)
    back_up(1)
    copy = shutil.copytree(broker.dir, broker.dir + "-copy")
    newer = back_up(2)
    shutil.rmtree(broker.dir)
    Path(copy).rename(broker.dir)
    before = objects()
    start(broker, bench.binary)
    wait_until("status reports the folder", lambda: " ".join(admin.run("status", code=None).stdout.split()), pause=0.2,
               accept=lambda text: "this cluster is older than its folder" in text)
    admin("backup", "create", code=1)
    finalize(admin)
    expect(objects() == before, "the bucket has changed")
    admin("backup", "new-folder", "--yes")
    admin("backup", "create")
    admin("backup", "restore", newer, "--topic", "orders", "--as", "newer", "--yes")
    expect_records(admin, {"orders": lines(1), "newer": lines(2)})
    note("an offline copy of the release leaves its newer backup alone, and restores it")


def test_rollback_after_a_kill_meets_no_savepoint_and_removes_spill_files(bench, old):
    cluster = bench.cluster(1)
    broker, admin, values = cluster.broker(1), Admin(bench.binary, cluster.brokers), ["x" * 1000] * 200
    folder = Path(broker.dir, "orders-0")

    def restart(binary):
        broker.kill()
        start(broker, binary)
        wait_healthy(bench, cluster)
    start(broker, old)
    wait_healthy(bench, cluster)
    admin("topic", "create", "orders", "-p", "1")
    restart(bench.binary)
    admin("produce", "orders", lines=values)
    time.sleep(3)  # an idle log would be saved by now
    for suffix in "index", "timeindex":  # as a kill during a compaction leaves them
        (folder / f"{0:020}.{suffix}.cleaned").write_bytes(b"spilled")
    restart(old)
    assert not [*folder.glob("savepoint"), *folder.glob("*.cleaned")]
    expect_records(admin, {"orders": values})
    restart(bench.binary)
    finalize(admin)
    wait_until("a savepoint", (folder / "savepoint").exists, 90)
