"""Requests as real clients send them, and details of Kafka's responses on which programs rely. Three nodes with SASL and ACLs."""
import re
import struct
from collections.abc import Iterator

import acl_cases as cases
import pytest
import wire
from acl_table import ERRORS, PASSWORD, create_topic, settings, succeed
from programs import kvorum
from schema_client import APIS, Client, errors, leaves
from secured import SecuredCluster, wait_for

pytestmark = pytest.mark.xdist_group(__name__)

DEBUGGING_REPLICA = -2
THROTTLES = {"leader.replication.throttled.rate", "follower.replication.throttled.rate", "replica.alter.log.dirs.io.max.bytes.per.second"}


class PaddingClient(Client):
    """Ends every request with spare bytes, also those of its login."""

    def send(self, key: int, version: int, body: bytes) -> None:
        super().send(key, version, body + b"\0abc")


def names(response: dict) -> set[str]:
    return {ERRORS[code] for code in errors(response)}


def values(response: dict, field: str) -> list:
    return [value for name, value in leaves(response) if name == field]


def connect(cluster: SecuredCluster, node: int) -> Client:
    return Client(cluster.broker(node).port, "admin", PASSWORD)


def create_on(admin: Client, name: str, brokers: list[int]) -> dict:
    request = {"name": name, "num_partitions": -1, "replication_factor": -1, "assignments": [{"broker_ids": brokers}]}
    return {"name": name, "topic_id": succeed(admin, "CreateTopics", {"topics": [request]})["topics"][0]["topic_id"]}


def broker_configs(admin: Client) -> dict[str, dict]:
    response = admin.request("DescribeConfigs", include_synonyms=True, resources=[
        {"resource_type": 4, "resource_name": "1", "configuration_keys": None}])
    return {config["name"]: config for config in response["results"][0]["configs"]}


@pytest.fixture(scope="module")
def cluster(new_module_cluster) -> SecuredCluster:
    return new_module_cluster(nodes=3, protocol="SASL_PLAINTEXT", settings=settings([]) | {
        "super.users": "User:admin;User:ANONYMOUS", "broker.session.timeout.ms": 60000})


@pytest.fixture
def admin(cluster: SecuredCluster) -> Iterator[Client]:
    with connect(cluster, 1) as client:
        yield client


@pytest.fixture
def coordinator(cluster: SecuredCluster, admin: Client) -> Iterator[Client]:
    """Of all groups."""
    with connect(cluster, succeed(admin, "FindCoordinator", cases.find("any", 0), 3)["node_id"]) as client:
        yield client


def test_nobody_is_the_coordinator_before_the_internal_topic_exists(admin: Client) -> None:
    """The first test of this file, because the others create the topic."""
    for version in (1, 7, 9):
        response = admin.request("OffsetFetch", version, **cases.fetch_offsets("group", {"name": "any"}))
        assert [ERRORS[code] for code in values(response, "error_code")] == ["NOT_COORDINATOR"]


@pytest.mark.parametrize("node", [1, 2, 3])  # two of them forward to the controller
def test_spare_bytes_after_any_request_are_ignored(cluster: SecuredCluster, node: int) -> None:
    with PaddingClient(cluster.broker(node).port, "admin", PASSWORD) as client:
        for api in sorted(APIS.keys() - {"SaslHandshake", "SaslAuthenticate"}):
            client.request(api, **{"acks": 1} if api == "Produce" else {})
        deletion = client.request("AlterUserScramCredentials", deletions=[{"name": "u", "mechanism": 1}])
        assert names(deletion) == {"RESOURCE_NOT_FOUND"}


def test_metadata_finds_a_topic_by_its_id_whatever_the_name(admin: Client) -> None:
    orders = create_topic(admin, "orders")
    create_topic(admin, "other")
    for name in (None, "", "other", "never-created"):
        response = admin.request("Metadata", **cases.metadata(dict(orders, name=name), create=True))
        assert (names(response), values(response, "name")) == (set(), ["orders"])
    response = admin.request("Metadata", **cases.metadata(dict(cases.MISSING, name="")))
    assert (names(response), values(response, "name")) == ({"UNKNOWN_TOPIC_ID"}, [None])


def test_programs_can_recognize_a_current_kafka(admin: Client) -> None:
    response = admin.request("ApiVersions", 4, client_software_name="test", client_software_version="1")
    assert {38, 39, 40, 41} <= set(values(response, "api_key"))
    assert {"name": "metadata.version", "min_version_level": 30, "max_version_level": 30} in response["finalized_features"]
    assert broker_configs(admin)["inter.broker.protocol.version"]["value"] == "4.3-IV0"


@pytest.mark.parametrize("verb", ["Create", "Renew", "Expire", "Describe"])
def test_delegation_tokens_are_disabled(cluster: SecuredCluster, admin: Client, verb: str) -> None:
    assert names(admin.request(f"{verb}DelegationToken")) == {"DELEGATION_TOKEN_AUTH_DISABLED"}
    with Client(cluster.broker(1).open_port) as anonymous:
        assert names(anonymous.request(f"{verb}DelegationToken")) == {"DELEGATION_TOKEN_REQUEST_NOT_ALLOWED"}


@pytest.mark.parametrize("feature, level", [("metadata.version", 30), ("eligible.leader.replicas.version", 1)])
def test_a_fixed_feature_keeps_its_level(admin: Client, feature: str, level: int) -> None:
    def update(to: int) -> set[str]:
        return names(admin.request("UpdateFeatures", feature_updates=[{"feature": feature, "max_version_level": to, "upgrade_type": 2}]))
    assert [update(0), update(level), update(level + 1)] == [{"INVALID_UPDATE_VERSION"}, set(), {"INVALID_UPDATE_VERSION"}]


def test_a_placeholder_scram_credential_is_stored(admin: Client) -> None:
    credential = {"name": "placeholder", "mechanism": 2, "iterations": 4096, "salt": b"salt", "salted_password": b"short"}
    assert not errors(admin.request("AlterUserScramCredentials", upsertions=[credential]))
    assert values(admin.request("DescribeUserScramCredentials", users=[{"name": "placeholder"}]), "iterations") == [4096]


def test_throttles_are_described_only_while_they_are_set(cluster: SecuredCluster, admin: Client) -> None:
    key = "leader.replication.throttled.rate"
    succeed(admin, "IncrementalAlterConfigs", cases.set_config(4, "1", key, "1000"))
    assert broker_configs(admin).keys() & THROTTLES == {key}
    succeed(admin, "IncrementalAlterConfigs", {"resources": [
        {"resource_type": 4, "resource_name": "1", "configs": [{"name": key, "config_operation": 1}]}]})
    assert not broker_configs(admin).keys() & THROTTLES
    assert str(2**63 - 1) in kvorum("config", "get", "broker", 1, key, "-b", f"127.0.0.1:{cluster.broker(1).open_port}").stdout


def test_broker_configs_are_described_as_by_kafka(admin: Client) -> None:
    configs = broker_configs(admin)
    assert configs["super.users"]["is_sensitive"] and set(values(configs["super.users"], "value")) == {None}
    assert configs["broker.id"]["value"] == "1"
    dedupe = configs["log.cleaner.dedupe.buffer.size"]
    share = int(configs["kvorum.memory.max.bytes"]["value"]) // 100 * 3
    assert (dedupe["value"], dedupe["config_source"]) == (str(min(128 << 20, share)), 5)  # the default, capped at its share


def test_members_are_described_with_a_slash_before_their_address(cluster: SecuredCluster, coordinator: Client) -> None:
    join = {"group_id": "classic", "session_timeout_ms": 60000, "protocol_type": "other", "protocols": [{"name": "p"}]}
    succeed(coordinator, "JoinGroup", join, 3)
    succeed(coordinator, "ConsumerGroupHeartbeat", cases.join_consumer_group("consumer", {"name": "any"}))
    succeed(coordinator, "ShareGroupHeartbeat", cases.join_share_group("share", {"name": "any"}))
    for group, api, field in (("classic", "DescribeGroups", "groups"), ("consumer", "ConsumerGroupDescribe", "group_ids"),
                              ("share", "ShareGroupDescribe", "group_ids")):
        assert values(coordinator.request(api, **{field: [group]}), "client_host") == ["/127.0.0.1"]
        shown = kvorum("group", "describe", group, "-o", "json", "-b", f"127.0.0.1:{cluster.broker(1).open_port}").stdout
        assert '"127.0.0.1"' in shown and "/127.0.0.1" not in shown


def test_a_classic_member_needs_no_subscription_to_get_its_id(coordinator: Client) -> None:
    succeed(coordinator, "ConsumerGroupHeartbeat", cases.join_consumer_group("mixed", {"name": "any"}))
    join = {"group_id": "mixed", "session_timeout_ms": 60000, "protocol_type": "consumer"}
    first = coordinator.request("JoinGroup", **join, protocols=[{"name": "range"}])
    assert names(first) == {"MEMBER_ID_REQUIRED"}
    subscription = struct.pack(">hi", 0, 1) + wire.string("any") + struct.pack(">i", -1)
    joined = succeed(coordinator, "JoinGroup", join | {"member_id": first["member_id"], "protocols": [{"name": "range", "metadata": subscription}]})
    assert not errors(coordinator.request("SyncGroup", 4, group_id="mixed", member_id=first["member_id"], generation_id=joined["generation_id"]))


@pytest.mark.parametrize("pattern", ["(?<n>op)en", r"o\p{L}{1,30}n"])
def test_patterns_of_re2j_are_accepted(admin: Client, coordinator: Client, pattern: str) -> None:
    topic = succeed(admin, "Metadata", cases.metadata({"name": "open"}, create=True))["topics"][0]
    join = cases.join_consumer_group(pattern) | {"subscribed_topic_regex": pattern}
    assert not errors(coordinator.request("ConsumerGroupHeartbeat", **join))
    wait_for(lambda: topic["topic_id"] in values(coordinator.request("ConsumerGroupHeartbeat", **join), "topic_id"), "the assignment")


def test_share_groups_count_as_in_kafka(coordinator: Client) -> None:
    assert succeed(coordinator, "ShareGroupHeartbeat", cases.join_share_group("queue", {"name": "any"}))["member_epoch"] == 2
    session = {"group_id": "queue", "member_id": "AAAAAAAAAAAAAAAAAAAAAg"}
    assert succeed(coordinator, "ShareFetch", session)["acquisition_lock_timeout_ms"] == 30000
    refused = coordinator.request("ShareAcknowledge", **session, share_session_epoch=5)
    assert (names(refused), refused["acquisition_lock_timeout_ms"]) == ({"INVALID_SHARE_SESSION_EPOCH"}, 0)


def test_messages_have_the_phrases_that_scripts_match(admin: Client) -> None:
    topic = create_topic(admin, "twice")
    for api, request, phrase in (
            ("CreateTopics", cases.create("twice"), "Topic 'twice' already exists."),
            ("CreateTopics", cases.create("__cluster_metadata"), "Creation of internal topic __cluster_metadata is prohibited."),
            ("CreatePartitions", {"topics": [{"name": topic["name"], "count": 1, "assignments": None}], **cases.TIMEOUT}, "Topic already has 1 partition(s)."),
            ("CreateTopics", {"topics": [{"name": "wide", "num_partitions": 1, "replication_factor": 4}]}, "only 3 broker(s) are registered"),
            ("IncrementalAlterConfigs", cases.set_config(2, "twice", "nope", "1"), "Unknown topic config name: nope"),
            ("IncrementalAlterConfigs", cases.set_config(2, "twice", "retention.ms", "x"), "Invalid value x for configuration retention.ms")):
        assert phrase in str(admin.request(api, **request))


def test_the_log_names_a_client_that_is_too_old(cluster: SecuredCluster) -> None:
    with connect(cluster, 2) as client, pytest.raises(wire.Closed):
        client.call(APIS["OffsetCommit"].api["key"], 1, b"")
    cluster.wait_log("api=8 version=1", 2)
    assert re.search(r'OffsetCommit needs version 2 to \d+; upgrade the client.* client_id="faults"', cluster.log(2))


def test_tools_read_a_follower_with_the_debugging_replica_id(cluster: SecuredCluster, admin: Client) -> None:
    topic = create_on(admin, "replicated", [1, 2])
    succeed(admin, "Produce", cases.produce(topic))
    latest = {"topics": cases.partitions(topic, timestamp=-1)}
    with connect(cluster, 2) as follower, connect(cluster, 3) as bystander:
        assert values(follower.request("ListOffsets", replica_id=DEBUGGING_REPLICA, **latest), "offset") == [1]
        assert names(follower.request("ListOffsets", replica_id=-1, **latest)) == {"NOT_LEADER_OR_FOLLOWER"}
        assert names(bystander.request("ListOffsets", replica_id=DEBUGGING_REPLICA, **latest)) == {"NOT_LEADER_OR_FOLLOWER"}
        wait_for(lambda: any(values(follower.request("Fetch", 10, replica_id=DEBUGGING_REPLICA, **cases.fetch(topic)), "records")), "records")
        assert names(follower.request("Fetch", 10, **cases.fetch(topic))) == {"NOT_LEADER_OR_FOLLOWER"}


@pytest.fixture(scope="module")
def node_3_stopped(cluster: SecuredCluster) -> None:
    """For the last tests of this file."""
    with connect(cluster, 1) as admin:
        create_on(admin, "degraded", [1, 3])
        create_on(admin, "offline", [3])
        cluster.stop_nodes([cluster.broker(3)], 60)
        wait_for(lambda: values(admin.request("Metadata", topics=[{"name": "offline"}]), "offline_replicas") == [3], "the fencing")


@pytest.mark.usefixtures("node_3_stopped")
def test_metadata_version_0_leaves_out_a_stopped_replica(admin: Client) -> None:
    old, new = (admin.request("Metadata", version, topics=[{"name": "degraded"}]) for version in (0, 1))
    assert (names(old), values(old, "replica_nodes")) == ({"REPLICA_NOT_AVAILABLE"}, [1])
    assert (names(new), values(new, "replica_nodes")) == (set(), [1, 3])


@pytest.mark.usefixtures("node_3_stopped")
def test_an_offline_partition_names_its_last_leader(admin: Client) -> None:
    def last_leaders(topic: str) -> list[int]:
        return values(admin.request("DescribeTopicPartitions", topics=[{"name": topic}]), "last_known_elr")
    assert (last_leaders("offline"), last_leaders("degraded")) == ([3], [])
