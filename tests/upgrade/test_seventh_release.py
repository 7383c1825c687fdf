"""Upgrades from release 0.9.0."""
import fleets
import pytest
import refused_start
import stored_state
import test_fourth_release
import test_retention
from registries import Registry, body_of
from rolling import start, stop, wait_healthy

RELEASE = "SEVENTH"


@pytest.mark.parametrize("layout", [pytest.param("combined-plaintext", marks=pytest.mark.smoke), "separate-sasl"])
def test_stored_state(bench, old, note):
    stored_state.upgrade_and_roll_back(bench, old, note, test_fourth_release.State)


@pytest.mark.parametrize("layout", [pytest.param("combined-plaintext", marks=pytest.mark.smoke), "separate-mtls"])
def test_default_retention_goes_on(bench, old):
    test_retention.test_retention_goes_on(bench, old)


def test_the_registry_works_with_a_leader_of_the_release(bench, old):
    """That leader ignores the fields that select a page."""
    def source(version):
        return body_of(fleets.event(version).source(), "PROTOBUF")

    registry = Registry(bench, 3, {"auto.leader.rebalance.enable": "false"})
    for broker in registry.cluster.brokers:
        start(broker, old)
    wait_healthy(bench, registry.cluster)
    for version in range(1, 5):
        registry.ok("POST", "/subjects/events/versions", source(version))
    leader = registry.leader()
    upgraded = registry.cluster.broker(leader.id % 3 + 1)
    stop(upgraded)
    start(upgraded, bench.binary)
    wait_healthy(bench, registry.cluster)
    node = {"node": upgraded.id}
    respelled = source(2) | {"schema": source(2)["schema"].replace("  ", "")}
    registry.ok("PUT", "/config/events", {"compatibility": "BACKWARD_TRANSITIVE"}, **node)
    assert [registry.ok("POST", "/subjects/events", respelled, **node)["version"] for _ in range(2)] == [2, 2]
    assert registry.error("POST", "/subjects/events/versions", body_of('syntax = "proto3"; message Event { int32 a = 1001; }', "PROTOBUF"), **node) == 409
    assert registry.ok("POST", "/subjects/events/versions", source(5), **node)["version"] == 5
    assert [found["version"] for found in registry.ok("GET", "/schemas?offset=2&limit=2", **node)] == [3, 4]
    registry.ok("DELETE", "/subjects/events/versions/2", node=leader.id)
    assert registry.error("POST", "/subjects/events", respelled, **node) == 40403
    assert "checked the 5 versions" in registry.admin("schema", "verify") and registry.leader() is leader


@pytest.mark.smoke
def test_a_refused_start_changes_nothing(bench, old):
    refused_start.start_on_finalized_directories(bench, old)
