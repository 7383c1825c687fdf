"""Upgrades from release 0.9.0."""
import itertools
from concurrent.futures import ThreadPoolExecutor

import pytest
import refused_start
import stored_state
import test_fourth_release
import test_retention
from data import commit, committed, fill, records
from load import wait_until
from mirrors import admin_of
from proto_files import ProtoFile
from registries import Registry, body_of, record
from rolling import finalize, start, stop, wait_healthy

RELEASE = "SEVENTH"


@pytest.mark.parametrize("layout", [pytest.param("combined-plaintext", marks=pytest.mark.smoke), "separate-sasl"])
def test_stored_state(bench, old, note):
    stored_state.upgrade_and_roll_back(bench, old, note, test_fourth_release.State)


@pytest.mark.parametrize("layout", [pytest.param("combined-plaintext", marks=pytest.mark.smoke), "separate-mtls"])
def test_default_retention_goes_on(bench, old):
    test_retention.test_retention_goes_on(bench, old)


def mixed_registry(bench, old):
    """Returns a registry on brokers of both releases, and the options of a request to an upgraded broker. A broker of the old release has
    the only replica of _schemas."""
    registry = Registry(bench, 3)
    for broker in registry.cluster.brokers:
        start(broker, old)
    wait_healthy(bench, registry.cluster)
    registry.admin("topic", "create", "_schemas", "-p", "1", "-r", "1", "-c", "cleanup.policy=compact")
    upgraded = registry.cluster.broker(registry.leader().id % 3 + 1)
    stop(upgraded)
    start(upgraded, bench.binary)
    wait_healthy(bench, registry.cluster)
    return registry, {"node": upgraded.id}


def test_the_registry_works_with_a_leader_of_the_release(bench, old):
    """A leader of the old release ignores the fields that select a page and its dependencies."""
    def source(version):
        return body_of(ProtoFile("Event", range(version, version + 250), (money,)).source(), "PROTOBUF",
                       references=[{"name": money.path, "subject": "money", "version": 1 + version % 2}])

    registry, node = mixed_registry(bench, old)
    leader, money = registry.leader(), ProtoFile("Money", range(1))
    for file in money, ProtoFile("Money", range(2)):
        registry.register("money", file.source(), "PROTOBUF")
    for version in range(1, 5):
        registry.ok("POST", "/subjects/events/versions", source(version), node=leader.id)
    respelled = source(2) | {"schema": source(2)["schema"].replace("  ", "")}
    registry.ok("PUT", "/config/events", {"compatibility": "BACKWARD_TRANSITIVE"}, **node)
    assert [registry.ok("POST", "/subjects/events", respelled, **node)["version"] for _ in range(2)] == [2, 2]
    assert registry.error("POST", "/subjects/events/versions", body_of('syntax = "proto3"; message Event { int32 a = 1001; }', "PROTOBUF"), **node) == 409
    assert registry.ok("POST", "/subjects/events/versions", source(5), **node)["version"] == 5
    assert [found["version"] for found in registry.ok("GET", "/schemas?offset=2&limit=2", **node)] == [3, 4]
    registry.ok("DELETE", "/subjects/events/versions/2", node=leader.id)
    assert registry.error("POST", "/subjects/events", respelled, **node) == 40403
    assert "checked the 7 versions" in registry.admin("schema", "verify")


def test_a_deleted_schema_stays_deleted_with_a_leader_of_the_release(bench, old):
    """After a compaction and a restart, a leader of the old release reports the subject's last change before the deletion."""
    registry, node = mixed_registry(bench, old)
    leader, levels = registry.leader(), itertools.cycle(["NONE", "FULL"])
    for schema in record("a"), record("a", "b"):
        registry.register("orders", schema)
    assert registry.ok("POST", "/subjects/orders", body_of(record("a")), **node)["version"] == 1
    for query in "", "?permanent=true":
        registry.ok("DELETE", "/subjects/orders/versions/1" + query)
    registry.admin("config", "set", "topic", "_schemas", "segment.ms=100", "min.cleanable.dirty.ratio=0", "delete.retention.ms=0", "--yes")

    def is_compacted():
        registry.ok("PUT", "/config/other", {"compatibility": next(levels)})
        return not any('"version":1' in found["key"] for found in records(registry.cluster, "_schemas"))
    wait_until("the tombstone is gone", is_compacted, pause=0.2)
    stop(leader)
    start(leader, old)
    wait_healthy(bench, registry.cluster)
    assert registry.error("POST", "/subjects/orders", body_of(record("a")), **node) == 40403


def test_backups_name_deletions_only_after_finalizing(bench, old):
    """A restore raises a group's offset even if the old release has made the backup."""
    def backup_with_deletion(topic):
        admin("topic", "create", topic, "-p", "1")
        admin("produce", topic, lines=["x" * 100000] * 60)
        with ThreadPoolExecutor() as pool:
            creation = pool.submit(admin.json, "backup", "create")
            wait_until("the backup uploads", lambda: (admin.json("backup", "status")["progress"] or {}).get("uploaded_bytes"))
            admin("topic", "trim", topic, "--before-offset", "end", "--yes")
        report = admin.json("backup", "ls", creation.result()["backup"]["id"])
        assert [t["data_bytes"] for t in report["topics"] if t["name"] == topic] == [0]
        return [deletion["topic"] for deletion in report["deletions"]]

    cluster = bench.cluster(1)
    [broker], admin = cluster.brokers, admin_of(cluster)
    broker.write_config(bench.settings(stored_state.with_bucket(cluster) | {
        "log.segment.bytes": 1 << 20, "log.retention.check.interval.ms": 50, "remote.log.manager.copy.max.bytes.per.second": 300000,
        "offsets.topic.replication.factor": 1}))
    broker.binary = old
    bench.start(cluster)
    admin("topic", "create", "orders", "-p", "1")
    fill(cluster, "orders", range(100))
    commit(cluster, "billing", "orders", 30)
    admin("topic", "trim", "orders", "--before-offset", "70", "--yes")
    admin("backup", "create")
    stop(broker)
    start(broker, bench.binary)
    wait_healthy(bench, cluster)
    admin("topic", "rm", "orders", "--purge", "--yes")
    admin("backup", "restore", "1", "--topic", "orders", "--groups", "--yes")
    assert committed(cluster, "billing") == [70]
    assert backup_with_deletion("before") == [] and "has no records" not in admin("status")
    finalize(admin)
    assert backup_with_deletion("after") == ["after"] and "has no records" in admin("status")


@pytest.mark.smoke
def test_a_refused_start_changes_nothing(bench, old):
    refused_start.start_on_finalized_directories(bench, old)
