"""Everything that a release can store. Each part checks all that it has stored and then adds to it, so each build reads what the other
wrote. A new kind of stored state joins a part, or becomes one with the level that introduces it."""
import json
import subprocess
from pathlib import Path

import applications
import contents
import log_dirs
import mirror
from admin_command import Admin
from applications import Consumer, ShareConsumer, Transactions
from brokers import Cluster
from claims import free_ports
from load import expect, wait_until
from rolling import start_all

PASSWORD = "only-for-tests"
DELAYED = ("-p", "1", "-c", "kvorum.delivery.delay.ms=3600000")
TIERED = ("-c", "remote.storage.enable=true", "-c", "retention.ms=-1", "-c", "local.retention.ms=1", "-c", "segment.ms=100")
PER_ROUND, TRIMMED_PER_ROUND = 50, 10


def disks(broker):
    return [broker.dir, broker.dir + "-second"]


def with_bucket(cluster):
    Path(cluster.dir, "bucket").mkdir(exist_ok=True)
    return contents.SETTINGS | {"remote.log.manager.task.interval.ms": 200, "kvorum.mirror.sync.interval.ms": 500,
                                "log.segment.delete.delay.ms": 0, "kvorum.reserve.bytes": 1 << 20,
                                "remote.log.storage.system.enable": "true", "kvorum.bucket.dir": Path(cluster.dir, "bucket")}


def lines(rounds):
    return [f"line {i}" for i in range(rounds * PER_ROUND)]


def expected(rounds):
    """The records of each topic after that many rounds."""
    return {"history": lines(rounds), "trimmed": lines(rounds)[rounds * TRIMMED_PER_ROUND:], mirror.TOPIC: mirror.RECORDS + lines(rounds)}


def expect_records(admin, topics):
    for topic, values in topics.items():
        found = admin.read(topic)
        expect(found == values, "%s has %d records from %s instead of %d", topic, len(found), found[:1], len(values))


def schema(number):
    return {"type": "fixed", "name": "F", "size": number}


def expect_waiting(admin, values):
    def totals():
        [group] = admin.json("group", "describe", "retriers")["groups"]
        return group["total_lag"], group["total_waiting"]
    wait_until("all records wait", totals, accept=lambda found: found == (len(values), len(values)))
    assert admin.read("retry", "--include-waiting") == values


def create_retry_topic(admin):
    admin("topic", "create", "retry", *DELAYED)
    admin("group", "reset", "retriers", "--topic", "retry", "--to-offset", "0", "--yes")


class Access:
    """Transactions, a SCRAM user, an ACL, a quota, and a consumer and a share group with live members."""
    level = 4

    @staticmethod
    def settings_of(node):
        """An authorizer, and a listener on which SCRAM users log in."""
        layout = node.cluster.layout
        settings = applications.SETTINGS | ({} if layout.has_acls else contents.AUTHORIZER | {"super.users": "User:ANONYMOUS"})
        if "broker" not in node.roles:
            return settings
        node.users_port = getattr(node, "users_port", None) or free_ports(1)[0]
        return settings | {
            "listeners": f"{node.cluster.credentials.node_settings(node)['listeners']},USERS://{node.host}:{node.users_port}",
            "listener.security.protocol.map": f"CONTROLLER:{layout.protocol},{layout.protocol}:{layout.protocol},USERS:SASL_PLAINTEXT",
            "inter.broker.listener.name": layout.protocol,
            "sasl.enabled.mechanisms": "SCRAM-SHA-512"}

    def __init__(self, _bench, admin):
        self.cluster = cluster = admin.brokers[0].cluster
        admin("topic", "create", "ledger", "jobs", "alice-notes", "-p", "1", "-r", "3")
        admin("user", "set", "alice", lines=[PASSWORD])
        admin("acl", "allow", "User:alice", "write", "topic:alice-*")
        admin("quota", "set", "user:alice", "produce=3M")
        self.listings = self.list_access(admin)
        expect(all("alice" in listing for listing in self.listings), "the release lists %s", self.listings)
        self.password_file = Path(cluster.dir, "alice.password")
        self.password_file.write_text(PASSWORD)
        self.consumer, self.worker = Consumer(cluster, "jobs", "consumers"), ShareConsumer(cluster, "jobs", "workers")
        self.consumer.commit(0)
        self.producer = Transactions(cluster, "ledger", "upgrade")
        self.producer.write("open 0")
        self.rounds, self.committed = 0, []

    @staticmethod
    def list_access(admin):
        return [admin(kind, "ls") for kind in ("user", "acl", "quota")]

    def check_access(self, binary, broker):
        def produce(topic):
            return subprocess.run([binary, "produce", topic, "-b", f"{broker.host}:{broker.users_port}", "--user", "alice",
                                   "--password-file", self.password_file, "--timeout", "30s"],
                                  input="a note\n", capture_output=True, text=True, timeout=90, check=False)
        found = self.list_access(Admin(binary, [broker]))
        expect([text.split() for text in found] == [text.split() for text in self.listings], "node %d lists %s instead of %s",
               broker.id, found, self.listings)
        allowed, denied = produce("alice-notes"), produce("jobs")
        expect(allowed.returncode == 0, "alice cannot write through node %d: %s", broker.id, allowed.stderr)
        expect(denied.returncode == 5 and "jobs" in denied.stderr, "alice is not denied by node %d: %s", broker.id, denied.stderr)

    def advance(self, admin):
        self.check_access(admin.binary, self.cluster.brokers[(self.rounds - 1) % 3])  # first those that were upgraded first
        admin.wait_committed("ledger", self.committed)
        self.producer.end(commit=True)
        self.committed.append(f"open {self.rounds}")
        self.producer.write("aborted")
        self.producer.end(commit=False)
        self.producer.write(f"open {self.rounds + 1}")
        admin.wait_committed("ledger", self.committed)

        expect(self.consumer.committed() == self.rounds, "the consumer group has lost its offset")
        admin("produce", "jobs", lines=["a job"])
        self.worker.expect_next([self.rounds])
        self.rounds += 1
        self.consumer.commit(self.rounds)


class Storage:
    """A tiered topic, a trimmed one, two disks, the trash, a running mirror and backups."""
    level = 8

    @staticmethod
    def settings_of(node):
        return with_bucket(node.cluster) | {"log.dirs": ",".join(disks(node))} if "broker" in node.roles else {}

    def __init__(self, bench, admin):
        source = mirror.start_source(bench, admin.binary)
        self.source = Admin(source.binary, source.brokers)
        self.rounds, self.backups = 0, {}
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
        expect_records(admin, expected(self.rounds))
        self.bring_back(admin, f"deleted-{self.rounds}")
        self.add(admin)
        for backup in self.backups:
            admin("backup", "verify", backup)

    def use_old_logs(self, admin):
        """Restores what the release has deleted, and moves its log to the other disk."""
        first = admin.brokers[0]
        self.bring_back(admin, "forgotten")
        target = next(disk for disk in disks(first) if disk != log_dirs.directory_of(first, "trimmed", 0))
        admin("dir", "move", str(first.id), target, "trimmed:0", "--yes")

    def restore_backups(self, bench, settings):
        """Each into a new cluster."""
        for backup, rounds in self.backups.items():
            cluster = Cluster(bench.binary, 1, settings, bench.keep)
            bench.clusters.append(cluster)
            bench.start(cluster)
            admin = Admin(bench.binary, cluster.brokers)
            admin("backup", "restore", backup, "--yes")
            contents.verify(admin)
            expect_records(admin, expected(rounds))
            expect(cluster.stop(60), "the restored cluster did not stop cleanly")


class Schemas:
    """Schemas, and the waiting records of a delayed topic."""
    level = 9

    @staticmethod
    def settings_of(node):
        return {"kvorum.registry.listener": f"{node.host}:{free_ports(1)[0]}"} if "broker" in node.roles else {}

    def __init__(self, _bench, admin):
        self.file, self.rounds = Path(admin.brokers[0].cluster.dir, "schema.avsc"), 0
        create_retry_topic(admin)
        self.add(admin)

    def add(self, admin):
        self.rounds += 1
        self.file.write_text(json.dumps(schema(self.rounds)))
        admin("schema", "add", f"subject-{self.rounds}", str(self.file))
        admin("produce", "retry", lines=lines(self.rounds)[-PER_ROUND:])

    def advance(self, admin):
        for number in range(1, self.rounds + 1):
            assert json.loads(admin("schema", "get", f"subject-{number}")) == schema(number)
        expect_waiting(admin, lines(self.rounds))
        self.add(admin)


class State:
    """A cluster of a release, with contents.py and those of the parts that its level has."""

    def __init__(self, bench, old, level, kinds=(Access, Schemas, Storage)):
        self.bench, self.cluster = bench, bench.cluster()
        self.kinds = [kind for kind in kinds if kind.level <= level]
        self.configure()
        start_all(bench, self.cluster, old)
        admin = Admin(old, self.cluster.brokers)
        contents.fill(admin)
        self.parts = {kind: kind(bench, admin) for kind in self.kinds}
        self.advance(admin)

    def configure(self):
        for node in self.cluster.nodes:
            settings = self.bench.settings(contents.SETTINGS)
            for kind in self.kinds:
                settings |= kind.settings_of(node)
            node.write_config(settings)

    def advance(self, admin):
        contents.verify(admin)
        for part in self.parts.values():
            part.advance(admin)

    def expect_used_disks(self):
        assert Storage not in self.parts or all(log_dirs.replicas_in(broker, disk) for broker in self.cluster.brokers for disk in disks(broker))

    def restore_backups(self):
        """Stops the cluster."""
        self.cluster.stop(60)
        if Storage in self.parts:
            self.parts[Storage].restore_backups(self.bench, with_bucket(self.cluster))
