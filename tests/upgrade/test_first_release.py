"""Upgrades from the first release, which has only feature level 1."""
import os
import shutil
from pathlib import Path
from unittest.mock import patch

import contents
import mirror
import refused_start
import transactions
from admin_command import Admin
from load import expect, wait_until
from rolling import feature, roll, start, stop, wait_healthy

RELEASE = "FIRST"


def wait_logged(broker, text):
    wait_until(f"node {broker.id} logs '{text}'", lambda: text in broker.read_log())


def wait_status(admin, text):
    wait_until(f"status says '{text}'", lambda: text in admin("status", code=None), pause=0.1)


def segments(broker):
    return {path: path.read_bytes() for name in ("records", "load", "__cluster_metadata")
            for path in Path(broker.dir).glob(name + "-*/*.log")}


def refuse_old_build(bench, load, admin, broker, old):
    journal = Path(broker.dir, "kvorum.journal")
    wait_until("the broker has a journal", journal.exists)
    broker.kill()
    before = segments(broker)
    start(broker, old)
    wait_logged(broker, "meta.properties has another version than 1")
    expect(broker.process.wait(30) != 0, "the release exits with status 0")
    expect(journal.exists(), "the refused build removed the journal")
    expect(before and segments(broker) == before, "the refused build changed its logs")
    start(broker, bench.binary)
    wait_healthy(bench, broker.cluster)
    load.wait_full()
    contents.verify(admin)


def test_rolling(bench, old, note):
    new = bench.binary
    cluster = bench.cluster(settings=contents.SETTINGS)
    brokers = cluster.brokers
    admin, old_admin = Admin(new, brokers), Admin(old, brokers)
    for broker in brokers:
        start(broker, old)
    wait_healthy(bench, cluster)
    contents.fill(old_admin)
    transactions.fill(old_admin)
    contents.verify(old_admin)
    load = bench.load(cluster, groups=(1, 2))
    load.start()
    note("the release stores records, a compacted topic, offsets and configs")

    # The controller goes last: it drops the ranges that the other two register.
    controller = cluster.broker(next(n["node_id"] for n in admin.json("status")["node_list"]
                                     if n["role"] == "controller"))
    others = [b for b in brokers if b is not controller]
    roll(bench, load, others, new)
    wait_status(admin, f"waits for node {controller.id}")
    refusal = admin("feature", "upgrade", "--yes", code=1)
    expect(f"node {controller.id}" in refusal, "the refusal is: %s", refusal)
    newest = feature(Admin(new, others))["supported_max"]
    refusal = Admin(new, others)("feature", "upgrade", f"kvorum.version={newest}", "--yes", code=1)
    expect("INVALID_UPDATE_VERSION" in refusal, "the refusal is: %s", refusal)
    contents.verify(admin)
    note("a mixed cluster serves and cannot be finalized")
    transactions.expect_refused(others[0])
    note("transactions are refused, with the remedy")

    roll(bench, load, [controller], new)
    wait_status(admin, "can be finalized")
    assert "would finalize" in admin("feature", "upgrade", "--dry-run", "--yes")
    admin("feature", "upgrade", code=2)  # needs --yes
    expect(feature(admin)["finalized"] < newest, "the cluster was finalized without being asked")
    contents.verify(admin)
    admin("topic", "create", "interim", "deleted")
    admin("produce", "interim", lines=["written by the new build"])
    admin("topic", "rm", "deleted", "--yes")
    note("upgraded")
    source = mirror.start_source(bench, new)
    mirror.expect_refused(admin, source)
    note("a mirror is refused until finalizing, with the remedy")
    refusal = admin("backup", "create", code=1)
    expect("kvorum.version 8" in refusal and "kvorum feature upgrade" in refusal, "the refusal is: %s", refusal)
    note("so is a backup")

    roll(bench, load, brokers, old, crash=brokers[1])
    contents.verify(old_admin)
    expect(old_admin.read("interim") == ["written by the new build"], "the new build's record is missing")
    note("rolled back")

    roll(bench, load, brokers, new, crash=brokers[2])
    wait_until("the cluster can be finalized", lambda: feature(admin)["can_finalize"])
    admin("feature", "upgrade", "--yes")
    expect(feature(admin)["finalized"] == newest, "the level is %s", feature(admin))
    expect("upgrade:" not in admin("status"), "status still reports an upgrade")
    admin("feature", "upgrade")  # nothing is left to confirm
    admin("feature", "upgrade", "kvorum.version=1", "--yes", code=1)
    contents.verify(admin)
    note("upgraded again and finalized")
    producer = transactions.start(admin)
    note("transactions commit and abort")
    mirror.copy(admin, source)
    note("a mirror copies")

    refuse_old_build(bench, load, admin, brokers[0], old)
    note("the release is refused and its logs are unchanged")
    note(load.verdict())

    expect(cluster.stop(60), "a node did not stop cleanly")
    bench.start(cluster)
    contents.verify(admin)
    transactions.finish(admin, producer)
    note("everything is there after a restart of all nodes")


def test_mixed_bootstrap(bench, old, note):
    cluster = bench.cluster()
    cluster.broker(3).binary = old
    bench.start(cluster)
    found = feature(Admin(bench.binary, cluster.brokers))
    expect((found["finalized"], found["waiting_for_node"]) == (1, 3), "the feature is %s", found)
    note("a cluster with an old founder starts at the old level")


def list_servers(broker, servers):
    """Replaces the broker's quorum setting by the addresses of these brokers, or by none."""
    config = Path(broker.config)
    lines = [line for line in config.read_text().splitlines() if not line.startswith("controller.quorum.")]
    if servers:
        addresses = ",".join(f"localhost:{b.controller_port}" for b in servers)
        lines.append(f"controller.quorum.bootstrap.servers={addresses}")
    config.write_text("\n".join(lines) + "\n")


def test_bootstrap_servers(bench, old, note):
    cluster = bench.cluster()
    first, *others = cluster.brokers
    admin = Admin(bench.binary, [first])
    for broker in cluster.brokers:
        list_servers(broker, cluster.brokers)
    start(first, old)
    wait_status(admin, "HEALTHY")
    contents.write_records(admin)
    stop(first)
    start(first, bench.binary)
    expect(first.process.wait(60) == 2, "the exit code is %s", first.process.returncode)
    wait_logged(first, "Remove the setting to serve this data")
    list_servers(first, [])
    first.start()
    wait_status(admin, "HEALTHY")
    expect(admin.read("records") == contents.RECORDS, "the records differ")
    note("the one-node cluster that the release formed with this key keeps its records")

    stop(first)
    shutil.rmtree(first.dir)
    list_servers(first, cluster.brokers)
    first.start()
    wait_status(admin, f"waits for localhost:{others[0].controller_port}")
    for broker in others:
        broker.start()
    wait_healthy(bench, cluster)
    wait_status(admin, "quorum 3/3")
    expect(feature(admin)["finalized"] == feature(admin)["supported_max"], "a new cluster has %s", feature(admin))
    note("empty nodes form one cluster, at the newest level")

    stranger = bench.cluster(nodes=1)
    bench.start(stranger)
    stop(others[0])
    list_servers(others[0], others + stranger.brokers)
    others[0].start()
    wait_status(admin, f"node 2 refuses localhost:{stranger.broker(1).controller_port}")
    wait_until("all nodes run", lambda: all(n["state"] == "running" for n in admin.json("status")["node_list"]))
    expect(not bench.healthy(cluster), "the cluster is healthy")
    note("a listed node of another cluster is reported")


def test_retention(bench, old, note):
    broker = bench.cluster(nodes=1).broker(1)
    admin = Admin(bench.binary, [broker])
    config = Path(broker.config)
    base = config.read_text()

    def expect_days(days, binary, line=""):
        config.write_text(f"{base}\n{line}\n")
        start(broker, binary)
        wait_status(admin, "HEALTHY")
        admin("topic", "create", "t", "--if-not-exists")
        found = admin.json("config", "explain", "retention.ms", "topic", "t")["value"]
        expect(int(found) == days * 86400000, "%s has retention.ms=%s instead of %d days", binary, found, days)
        stop(broker)

    expect_days(30, old, "log.retention.hours=720")
    for binary in (old, bench.binary):
        expect_days(14, binary, "log.retention.hours=336")
    note("a line in the file overrides the bootstrap value in both builds")

    with patch.dict(os.environ, KAFKA_CFG_LOG_RETENTION_HOURS="336"):
        for binary in (old, bench.binary):
            expect_days(30, binary)
        wait_logged(broker, "key=retention.ms here=1209600000 cluster=2592000000")
        note("a variable that the release ignored does not shorten the bootstrap value")
        Path(broker.dir, "kvorum.settings").touch()
        expect_days(14, bench.binary)
        note("the marker file applies it")


def test_a_refused_start_changes_nothing(bench, old):
    refused_start.start_on_finalized_directories(bench, old)
