"""Data that only one release or a few wrote in that form."""
import contextlib
import json
import os
import shutil
import signal
import time
from pathlib import Path
from unittest.mock import patch

import contents
import growth
import log_dirs
import mirror
import pytest
import wire
from admin_command import Admin
from applications import Application, retry
from brokers import kill_together
from data import commit, committed, fill
from load import expect, wait_until
from mirrors import Mirror
from registries import Registry, body_of
from rolling import (
    feature,
    finalize,
    restart_together,
    start,
    start_all,
    stop,
    wait_healthy,
    wait_stays_out,
)
from segments import segments
from stored_state import PER_ROUND, disks, expect_records, lines, with_bucket

PROMPT = {"log.retention.check.interval.ms": 100}
MONTH_MS = 30 * 86400 * 1000


def wait_logged(broker, text):
    wait_until(f"node {broker.id} logs '{text}'", lambda: text in broker.read_log())


def wait_status(admin, text):
    wait_until(f"status says '{text}'", lambda: text in admin("status", code=None), pause=0.1)


def list_servers(broker, servers):
    """Replaces the broker's quorum setting by the addresses of these brokers, or by none."""
    config = Path(broker.config)
    lines = [line for line in config.read_text().splitlines() if not line.startswith("controller.quorum.")]
    if servers:
        addresses = ",".join(f"localhost:{b.controller_port}" for b in servers)
        lines.append(f"controller.quorum.bootstrap.servers={addresses}")
    config.write_text("\n".join(lines) + "\n")


@pytest.mark.parametrize("release", ["0.1.0-first", "0.6.0"])
def test_the_old_log_gives_the_same_metadata_as_the_old_snapshot(bench, release, old):
    """The first release forgot deleted topics, and 0.6.0 the source's id of a deleted copy."""
    def newest_snapshots():
        paths = [max(Path(broker.dir).glob("__cluster_metadata-0/*.checkpoint"), default=None) for broker in cluster.brokers]
        with contextlib.suppress(FileNotFoundError):
            return all(paths) and len({path.name for path in paths}) == 1 and {path.read_bytes() for path in paths}

    snapshots = bench.settings({"metadata.log.max.record.bytes.between.snapshots": 1})
    cluster = bench.cluster()
    cluster.broker(1).write_config(snapshots)
    start_all(bench, cluster, old)
    admin = Admin(old, cluster.brokers)
    if release == "0.6.0":
        admin("mirror", "create", "old", "--source", mirror.start_source(bench, old).bootstrap(), "--yes")
        wait_until("the copy exists", lambda: mirror.TOPIC in admin("topic", "ls"))
    else:
        admin("topic", "create", mirror.TOPIC)
    admin("topic", "rm", mirror.TOPIC, "--yes")
    admin("topic", "create", "later")
    assert cluster.stop(60)
    assert [any(Path(broker.dir).glob("__cluster_metadata-0/*.checkpoint")) for broker in cluster.brokers] == [True, False, False]
    for broker in cluster.brokers:
        broker.write_config(snapshots)
    restart_together(bench, cluster)
    assert len(wait_until("all nodes have a snapshot of one index", newest_snapshots, pause=0.1)) == 1


@pytest.mark.parametrize("release", ["0.1.0-first"])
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


@pytest.mark.parametrize("release", ["0.1.0-first"])
def test_the_retention_of_the_bootstrap_stays(bench, old, note):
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
    expect_days(14, old, "log.retention.hours=336")
    with patch.dict(os.environ, KAFKA_CFG_LOG_RETENTION_HOURS="336"):
        expect_days(30, old)
    expect_days(14, bench.binary, "log.retention.hours=336")
    note("a line in the file overrides the bootstrap value in both builds")

    with patch.dict(os.environ, KAFKA_CFG_LOG_RETENTION_HOURS="336"):
        expect_days(30, bench.binary)
        wait_logged(broker, "key=retention.ms here=1209600000 cluster=2592000000")
        note("a variable that the release ignored does not shorten the bootstrap value")
        Path(broker.dir, "kvorum.settings").touch()
        expect_days(14, bench.binary)
        note("the marker file applies it")


@pytest.mark.parametrize("release", ["0.1.0-second"])
def test_the_upgrade_can_add_a_directory(bench, old):
    cluster = bench.cluster(settings=contents.SETTINGS)
    start_all(bench, cluster, old)
    admin, broker = Admin(bench.binary, cluster.brokers), cluster.brokers[0]
    contents.fill(Admin(old, cluster.brokers))
    first, second = disks(broker)
    log_dirs.configure(broker, [first, second], contents.SETTINGS)
    restart_together(bench, cluster)
    assert not log_dirs.replicas_in(broker, second)
    admin("dir", "move", str(broker.id), second, "records:0", "--yes")
    wait_until("the release's log has moved", lambda: log_dirs.directory_of(broker, "records", 0) == second)
    wait_healthy(bench, cluster)
    contents.verify(admin)


@pytest.mark.parametrize("release", ["0.1.0-second"])
@pytest.mark.layouts(["separate-plaintext"])
def test_unreplicated(bench, old, note):
    """Without controller listeners the release's brokers served, but could not replicate."""
    cluster = bench.cluster()
    start_all(bench, cluster, old)
    admin = Admin(bench.binary, cluster.brokers)
    admin("topic", "create", "records", "-p", "1", "-r", "1")
    admin("produce", "records", lines=contents.RECORDS)
    restart_together(bench, cluster, crash=True)
    admin("topic", "alter", "records", "-r", "3", "--yes")
    stop(Application(cluster, "records").leader())
    expect(admin.read("records") == contents.RECORDS, "the records differ")
    note("brokers without a controller listener keep their records, and replicate after the upgrade")


@pytest.mark.parametrize("release", ["0.5.0"])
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
        backup = Admin(old, [broker]).json("backup", "create")["backup"]["id"]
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


@pytest.mark.parametrize("release", ["0.5.0"])
def test_a_mistaken_start_leaves_no_savepoint(bench, old):
    """The release would neither keep it up to date nor remove it."""
    cluster = bench.cluster()
    start_all(bench, cluster, old)
    broker, admin, values = cluster.broker(1), Admin(bench.binary, cluster.brokers), ["x" * 1000] * 200
    savepoint = Path(broker.dir, "orders-0", "savepoint")
    admin("topic", "create", "orders", "-p", "1")
    admin("produce", "orders", lines=values)
    broker.kill()
    start(broker, bench.binary)
    wait_stays_out(broker)
    time.sleep(3)  # an idle log would be saved by now
    broker.kill()
    assert not savepoint.exists()
    start(broker, old)
    wait_healthy(bench, cluster)
    restart_together(bench, cluster, crash=True)
    expect_records(admin, {"orders": values})
    wait_until("a savepoint", savepoint.exists, 90)


def lost_replicas(admin):
    return [text for text in admin.json("status", code=None)["warnings"] if "lost replicas" in text]


@pytest.mark.parametrize("release", ["0.5.0"])
@pytest.mark.layouts(["separate-mtls"])
def test_lost_replicas(bench, old, note):
    cluster = bench.cluster(4)
    *staying, retired = cluster.brokers
    start_all(bench, cluster, old)
    admin = Admin(old, staying)
    shapes = {"even": ("1", "2"), "intended": ("1", "2"), "uneven": ("4", "3")}
    for topic, (partitions, replicas) in shapes.items():
        admin("topic", "create", topic, "-p", partitions, "-r", replicas)
        admin("produce", topic, lines=lines(1))
    admin("topic", "rm", *shapes, "--yes")
    retired.kill(signal.SIGTERM)
    admin("node", "remove", str(retired.id), "--yes")
    for topic in shapes:
        admin("topic", "restore", topic, "--yes")
    admin("health", "--wait")
    note("the release has restored topics with too few replicas")

    cluster.brokers.remove(retired)
    restart_together(bench, cluster)
    admin = Admin(bench.binary, staying)
    admin("health", "--wait")
    admin("config", "set", "topic", "intended", "min.insync.replicas=1")
    for topic in "even", "uneven":
        remedy = f"topic alter {topic} -r 3"
        wait_until(f"status advises {remedy}", lambda remedy=remedy: [text for text in lost_replicas(admin) if text.endswith(remedy)], pause=0.2)
        admin(*remedy.split(), "--yes")
        expect(sorted(admin.read(topic)) == sorted(lines(1)), "%s has lost records", topic)
    wait_until("the warning is gone", lambda: not lost_replicas(admin), pause=0.2)
    note("status names them, and its remedy adds the replicas")


@pytest.mark.parametrize("release", ["0.5.0"])
def test_the_topic_stays_with_its_registry(bench, old):
    cluster = bench.cluster(1)
    [broker] = cluster.brokers
    admin = Admin(bench.binary, [broker])
    written = []

    def register():
        place = {"subject": "orders-value", "version": len(written) + 1}
        written.append(json.dumps(place | {"id": place["version"], "schema": json.dumps({"type": "fixed", "name": "F", "size": 70 + len(written)})}))
        admin("produce", "_schemas", "--key", json.dumps({"keytype": "SCHEMA", **place, "magic": 1}), "--value", written[-1])

    start(broker, old)
    wait_healthy(bench, cluster)
    admin("topic", "create", "_schemas", "-p", "1", "-c", "cleanup.policy=compact")
    register()
    assert "needs kvorum.version" in admin("schema", "ls", code=1)
    stop(broker)
    start(broker, bench.binary)
    wait_healthy(bench, cluster)
    register()
    finalize(admin)
    assert json.loads(admin("schema", "get", "orders-value"))["size"] == 71
    register()
    assert json.loads(admin("schema", "get", "orders-value"))["size"] == 72
    assert admin.read("_schemas") == written


@pytest.mark.parametrize("release", ["0.6.0"])
def test_protobuf_messages_after_a_map_keep_their_ids_and_types(bench, old, tmp_path):
    """0.6.0 stored Java's explicit map entry as map<>, but went on counting it as a position."""
    def event(name, tags):
        return f'syntax = "proto3"; message {name} {{ {tags} message Paid {{ int32 paid = 1; }} message Refunded {{ int32 refunded = 1; }} }}'

    def look_up(tags, query=""):
        return registry.ok("POST", f"/subjects/events-value{query}", body_of(event("Event", tags), "PROTOBUF"))["id"]

    def observe():
        served = registry.ok("GET", "/schemas/ids/1?format=serialized")
        served.pop("guid", None)  # since 0.8.0
        return ([look_up(entry), look_up(entry, "?normalize=true"), look_up(source)],
                [json.loads(line) for line in registry.admin.read("events", "--decode")], served)

    def expect_new_rule():
        assert registry.error("POST", "/subjects/later", body_of(event("Later", entry), "PROTOBUF")) == 40403

    bucket = {"kvorum.bucket.dir": tmp_path}
    source = "map<string, string> tags = 1;"
    entry = "repeated TagsEntry tags = 1; message TagsEntry { option map_entry = true; string key = 1; string value = 2; }"
    registry = Registry(bench, 1, bucket)
    admin, broker = registry.admin, registry.cluster.broker(1)
    start(broker, old)
    wait_healthy(bench, registry.cluster)
    assert registry.register("events-value", event("Event", entry), "PROTOBUF") == 1
    admin("topic", "create", "events", "-p", "1")
    Admin(old, [broker])("produce", "events", "--schema", "events-value:1:Event.Paid", lines=['{"paid": 990}'])
    before = observe()
    assert before[:2] == ([1, 1, 1], [{"paid": 990}])
    old_backup = Admin(old, [broker]).json("backup", "create")["backup"]["id"]
    stop(broker)
    start(broker, bench.binary)
    wait_healthy(bench, registry.cluster)
    assert observe() == before
    finalize(admin)
    assert observe() == before
    assert "Event.Paid" in admin.run("schema", "verify", code=10).stdout

    assert registry.register("events-value", event("Event", entry), "PROTOBUF") == 2
    assert observe() == ([2, 1, 1], *before[1:])
    registry.register("later", event("Later", source), "PROTOBUF")
    expect_new_rule()

    after, new_backup = observe(), admin.json("backup", "create")["backup"]["id"]
    primary, registry = registry, Registry(bench, 1).start()
    mirror = Mirror(registry.cluster, primary.cluster.bootstrap())
    mirror.create()
    mirror.wait("both topics are copied", lambda status: len(status["topics"]) == 2 and status["lag_records"] == 0)
    mirror("promote", "--yes")
    assert observe() == after
    expect_new_rule()
    for backup, expected in (old_backup, before), (new_backup, after):
        registry = Registry(bench, 1, bucket).start()
        registry.admin("backup", "restore", backup, "--yes")
        assert observe() == expected
        registry.register("later", event("Later", source), "PROTOBUF")
        expect_new_rule()
        assert observe() == expected


def ask(cluster, topic, api, version, **fields):
    return retry(api, lambda: Application.ask(None, Application(cluster, topic).leader(), api, version, **fields))


def write_old_record(cluster, topic):
    batch = wire.batch([b"v"], timestamp=int(time.time() * 1000) - MONTH_MS)
    return wire.produce_result(ask(cluster, topic, "Produce", 9, acks=-1, timeout_ms=10000, topic_data=[
        {"name": topic, "partition_data": [{"index": 0, "records": batch}]}]))[1]


def start_of(cluster, topic):
    return ask(cluster, topic, "ListOffsets", 1, replica_id=-1, topics=[
        {"name": topic, "partitions": [{"partition_index": 0, "timestamp": -2}]}])["topics"][0]["partitions"][0]["offset"]


def expect_kept(cluster):
    offset = write_old_record(cluster, "timed")
    wait_until("a topic's own retention applies", lambda: start_of(cluster, "timed") > offset)
    time.sleep(1)  # until the topic's leader has run a retention check
    assert start_of(cluster, "kept") == 0


@pytest.mark.parametrize("release", ["0.7.0"])
def test_status_names_the_node_that_retention_waits_for(bench, old):
    cluster = bench.cluster(3, PROMPT)
    start_all(bench, cluster, old)
    admin = Admin(bench.binary, cluster.brokers)
    kill_together(cluster.brokers)
    for broker in cluster.brokers[:2]:
        start(broker, bench.binary)
    wait_until("status names the node", lambda: admin.run("status", code=None).stdout, accept=lambda text: "waits for the settings of node 3" in text)
    start(cluster.broker(3), bench.binary)
    wait_healthy(bench, cluster)
    wait_until("the warning ends", lambda: "waits for the settings" not in admin("status", code=None))


@pytest.mark.parametrize("release", ["0.7.0"])
def test_nodes_that_join_with_a_shorter_retention_delete_nothing(bench, old):
    cluster = bench.cluster(1, PROMPT | {"log.retention.hours": -1})
    first, voters = cluster.broker(1), cluster.voters()
    start_all(bench, cluster, old)
    admin = Admin(bench.binary, [first])
    admin("topic", "create", "kept", "-p", "1")
    admin("topic", "create", "timed", "-p", "1", "-c", "retention.ms=1000")
    write_old_record(cluster, "kept")
    stop(first)
    start(first, bench.binary)
    for node in [growth.new_node(cluster, PROMPT | {"controller.quorum.voters": voters}) for _ in range(2)]:
        start(node, bench.binary)
        wait_until(f"node {node.id} is ready", lambda node=node: bench.healthy(cluster, node))
    wait_until("status names the difference", lambda: admin.run("status", code=None).stdout, accept=lambda text: "log.retention.ms" in text)
    expect_kept(cluster)
    admin("node", "drain", "1", "--yes")
    expect_kept(cluster)


@pytest.mark.parametrize("release", ["0.8.0"])
def test_the_upgrade_keeps_what_one_file_kept(bench, old):
    def restart(broker, binary, settings=None):
        stop(broker)
        if settings is not None:
            broker.write_config(bench.settings(PROMPT | settings))
        start(broker, binary)
        wait_healthy(bench, cluster)

    def retention_at(broker):
        with broker.connect() as client:
            return client.request("DescribeConfigs", 2, resources=[
                {"resource_type": 2, "resource_name": "kept", "configuration_keys": ["retention.ms"]}])["results"][0]["configs"][0]["value"]

    def expect_kept_everywhere():
        expect_kept(cluster)
        assert [int(segments(broker, "kept")[0].stem) for broker in cluster.brokers] == [0, 0, 0]

    cluster = bench.cluster(3, PROMPT)
    start_all(bench, cluster, old)
    admin = Admin(bench.binary, cluster.brokers)
    admin("topic", "create", "kept", "-p", "1")
    admin("topic", "create", "timed", "-p", "1", "-c", "retention.ms=1000")
    last = cluster.brokers[-1]
    restart(last, old, {"log.retention.hours": -1})
    wait_until("all brokers know its file", lambda: all(retention_at(broker) == "-1" for broker in cluster.brokers))
    write_old_record(cluster, "kept")
    restart_together(bench, cluster)
    expect_kept_everywhere()
    finalize(admin)
    expect_kept_everywhere()
    assert "node 1: it keeps more than its file says" in admin("status", code=None)
    restart(last, bench.binary, {})
    wait_until("the corrected file ends the hold", lambda: start_of(cluster, "kept") > 0)


@pytest.mark.parametrize("release", ["0.9.0"])
def test_a_restore_raises_an_offset_in_the_backup_of_the_release(bench, old):
    cluster = bench.cluster(1)
    [broker], admin = cluster.brokers, Admin(bench.binary, cluster.brokers)
    broker.write_config(bench.settings(with_bucket(cluster) | {"offsets.topic.replication.factor": 1}))
    broker.binary = old
    bench.start(cluster)
    admin("topic", "create", "orders", "-p", "1")
    fill(cluster, "orders", range(100))
    commit(cluster, "billing", "orders", 30)
    admin("topic", "trim", "orders", "--before-offset", "70", "--yes")
    Admin(old, [broker])("backup", "create")
    stop(broker)
    start(broker, bench.binary)
    wait_healthy(bench, cluster)
    admin("topic", "rm", "orders", "--purge", "--yes")
    admin("backup", "restore", "1", "--topic", "orders", "--groups", "--yes")
    assert committed(cluster, "billing") == [70]
