"""A rolling upgrade and its rollback with tiered topics, several disks, the trash, mirrors and backups."""
from pathlib import Path

import contents
import log_dirs
import mirror
from admin_command import Admin
from brokers import Cluster
from load import expect, wait_until
from rolling import CLIENT, finalize, roll, wait_healthy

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
    def settings_of(_broker):
        return {}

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


def upgrade_and_roll_back(bench, old, note, state_type=State):
    new = bench.binary
    cluster = bench.cluster(settings=SETTINGS)
    first, *others = cluster.brokers
    settings = with_bucket(cluster)
    for broker in cluster.brokers:
        log_dirs.configure(broker, disks(broker), settings | state_type.settings_of(broker))
    for node in cluster.nodes:
        node.binary = old
    bench.start(cluster)
    admin, old_admin = Admin(new, cluster.brokers), Admin(old, cluster.brokers)
    state = state_type(old_admin, mirror.start_source(bench, old))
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
