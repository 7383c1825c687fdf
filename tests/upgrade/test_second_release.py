"""Upgrades from the second release, which has transactions, users, ACLs, quotas, three kinds of group and the journal."""
import subprocess
from pathlib import Path

import applications
import contents
import log_dirs
import mirror
import pytest
import refused_start
from admin_command import Admin
from applications import Consumer, ShareConsumer, Transactions
from brokers import free_ports
from layouts import LAYOUTS, Layout
from load import expect, wait_until
from rolling import CLIENT, finalize, roll, start, stop, wait_healthy
from segments import corrupt

RELEASE = "SECOND"
PASSWORD = "only-for-tests"


class SecondReleaseLayout(Layout):
    """The second release needs a controller listener on every broker, and a node's id in its certificate."""

    def certificate_names(self, node):
        return [*super().certificate_names(node), f"URI:kvorum:node:{node.id}"]

    def listeners(self, node):
        return super().listeners(node) | {"CONTROLLER": node.controller_port}


def configure(bench, cluster):
    """Adds an authorizer to the layout, and a listener on which SCRAM users log in."""
    common = bench.settings(contents.SETTINGS | applications.SETTINGS)
    if not cluster.layout.has_acls:
        common |= contents.AUTHORIZER | {"super.users": "User:ANONYMOUS"}
    for node in cluster.separate_controllers:
        node.write_config(common)
    for node in cluster.brokers:
        protocol = cluster.layout.protocol
        node.write_config(common | {
            "listeners": f"{cluster.credentials.node_settings(node)['listeners']},USERS://{node.host}:{node.users_port}",
            "listener.security.protocol.map": f"CONTROLLER:{protocol},{protocol}:{protocol},USERS:SASL_PLAINTEXT",
            "inter.broker.listener.name": protocol,
            "sasl.enabled.mechanisms": "SCRAM-SHA-512"})


class State:
    """What the release stores. advance() checks all of it and adds to it, so each build reads what the other wrote."""

    def __init__(self, admin, cluster):
        self.cluster = cluster
        contents.fill(admin)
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
        self.advance(admin)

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
        contents.verify(admin)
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


def upgrade_after_kill(bench, load, broker):
    """This build recovers from the journal that the release left."""
    wait_until(f"node {broker.id} has a journal", Path(broker.dir, "kvorum.journal").exists)
    before = len(broker.read_log())
    roll(bench, load, [broker], bench.binary, crash=broker)
    expect("event=journal_replayed" in broker.read_log()[before:], "node %d did not replay its journal", broker.id)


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


def story(bench, old, note):
    new = bench.binary
    cluster = bench.cluster()
    first, *others = cluster.brokers
    for broker, port in zip(cluster.brokers, free_ports(3), strict=True):
        broker.users_port = port
    configure(bench, cluster)
    for node in cluster.nodes:
        node.binary = old
    bench.start(cluster)
    admin, old_admin = Admin(new, cluster.brokers), Admin(old, cluster.brokers)
    state = State(old_admin, cluster)
    load = bench.load(cluster, groups=(1, 2), settings=CLIENT)
    load.start()
    # librdkafka 2.0.2 gives up a partition if a kill breaks TLS during its first offset lookup.
    wait_until("the group has committed in every partition", lambda: admin.json("group", "describe", "load-group-0")["groups"][0]["partitions"],
               accept=lambda found: sum((p["committed"] or 0) > 0 for p in found) == load.partitions)
    note("the release stores transactions, a user, ACLs, a quota and three kinds of group")

    upgrade_after_kill(bench, load, first)
    state.advance(admin)
    note("a killed broker replays the release's journal, and the mixed cluster serves")
    source = mirror.start_source(bench, old)
    for broker in first, others[0]:
        mirror.expect_refused(Admin(new, [broker]), source)

    roll(bench, load, others + cluster.separate_controllers, new)
    state.advance(admin)
    note("upgraded")
    mirror.expect_refused(admin, source)
    note("a mirror is refused until finalizing, with the remedy")

    # The controllers change first here, so that they are also seen with brokers of the other build.
    roll(bench, load, cluster.separate_controllers + cluster.brokers, old, crash=others[0])
    state.advance(old_admin)
    note("rolled back")

    roll(bench, load, cluster.separate_controllers + cluster.brokers, new, crash=others[1])
    finalize(admin)
    state.advance(admin)
    note("upgraded again and finalized")
    mirror.copy(admin, source)
    note("a mirror copies from a cluster of the release")

    repair_and_restore(bench, cluster, admin)
    state.advance(admin)
    note("the release's logs are repaired, deleted and restored")

    if cluster.layout.separate:
        cluster.layout = cluster.credentials.layout = LAYOUTS[str(cluster.layout)]
        configure(bench, cluster)
        roll(bench, load, cluster.brokers, new)
        state.advance(admin)
        note("the brokers give up their controller listeners, one at a time")
    note(load.verdict())


def test_combined(bench, old, note):
    story(bench, old, note)


@pytest.mark.parametrize("layout", ["separate-mtls"])
def test_separate_tls(bench, old, note):
    bench.layout = SecondReleaseLayout(separate=True, security="mtls")
    story(bench, old, note)


def test_second_directory(bench, old, note):
    """A broker with the release's data gains a directory, but only once no node can be rolled back."""
    cluster = bench.cluster(settings=contents.SETTINGS)
    for node in cluster.nodes:
        node.binary = old
    bench.start(cluster)
    admin = Admin(bench.binary, cluster.brokers)
    contents.fill(Admin(old, cluster.brokers))
    load = bench.load(cluster, settings=CLIENT)
    load.start()
    roll(bench, load, cluster.brokers, bench.binary)
    broker = cluster.brokers[0]
    first, second = broker.dir, broker.dir + "-second"

    def restart_with(*paths):
        if broker.alive():
            stop(broker)
        log_dirs.configure(broker, paths, contents.SETTINGS)
        broker.start()

    log_size = len(broker.read_log())
    restart_with(first, second)
    status = broker.process.wait(60)
    said = broker.read_log()[log_size:]
    expect(status != 0 and "need kvorum.version 8" in said and "kvorum feature upgrade" in said,
           "with two directories node %d exits with %d and says: %s", broker.id, status, said[-500:])
    broker.binary = old
    restart_with(first)
    wait_healthy(bench, cluster)
    contents.verify(admin)
    note("a second directory is refused until finalizing, with the remedy, and the release still starts on the first")

    roll(bench, load, [broker], bench.binary)
    finalize(admin)
    held = log_dirs.replicas_in(broker, first)
    restart_with(first, second)
    wait_healthy(bench, cluster)
    load.wait_full()
    expect(log_dirs.replicas_in(broker, first) == held, "the first directory has lost some of %s", held)
    admin("dir", "move", str(broker.id), second, "records:0", "--yes")
    wait_until("the release's log has moved", lambda: log_dirs.directory_of(broker, "records", 0) == second)
    wait_healthy(bench, cluster)
    contents.verify(admin)
    note("after finalizing it gains the directory, and a replica moves there; " + load.verdict())


@pytest.mark.layouts(["separate-plaintext"])
def test_unreplicated(bench, old, note):
    """Without controller listeners the release's brokers served, but could not replicate."""
    cluster = bench.cluster()
    for node in cluster.nodes:
        node.binary = old
    bench.start(cluster)
    admin = Admin(bench.binary, cluster.brokers)
    admin("topic", "create", "records", "-p", "1", "-r", "1")
    admin("produce", "records", lines=contents.RECORDS)
    for node in cluster.separate_controllers + cluster.brokers:
        node.kill()
        start(node, bench.binary)
        wait_healthy(bench, cluster)
    admin("topic", "alter", "records", "-r", "3", "--yes")
    stop(applications.Application(cluster, "records").leader())
    expect(admin.read("records") == contents.RECORDS, "the records differ")
    note("brokers without a controller listener keep their records, and replicate after the upgrade")


def test_a_refused_start_changes_nothing(bench, old):
    refused_start.start_on_finalized_directories(bench, old)
