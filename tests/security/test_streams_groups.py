"""The internal topics of streams groups, which the brokers create with the rights of a member."""
from collections.abc import Iterator

import acl_cases as cases
import pytest
from acl_table import ERRORS, PASSWORD, create_topic, settings, succeed
from schema_client import Client
from secured import wait_for

pytestmark = pytest.mark.xdist_group(__name__)

MISSING_INTERNAL_TOPICS = 3


@pytest.fixture(scope="module")
def admin(new_module_cluster) -> Iterator[Client]:
    cluster = new_module_cluster(nodes=1, protocol="SASL_PLAINTEXT", settings=settings(["app"]) | {
        "group.streams.initial.rebalance.delay.ms": 0, "group.streams.max.size": 1})
    with Client(cluster.broker(1).port, "admin", PASSWORD) as client:
        client.port = cluster.broker(1).port
        succeed(client, "FindCoordinator", cases.find("any", 0))
        create_topic(client, "our-input")
        yield client


def join(group: str, **changelog: object) -> dict:
    request = cases.join_streams_group(group, {"name": "our-input"})
    request["topology"]["subtopologies"][0]["state_changelog_topics"] = [{"name": f"{group}-changelog"} | changelog]
    return request


def missing(client: Client, request: dict) -> str:
    statuses = succeed(client, "StreamsGroupHeartbeat", request)["status"]
    return "".join(status["status_detail"] for status in statuses if status["status_code"] == MISSING_INTERNAL_TOPICS)


def test_internal_topics_need_the_members_right_to_create(admin):
    request = join("our-app", topic_configs=[{"key": "cleanup.policy", "value": "compact"}])
    succeed(admin, "CreateAcls", {"creations": [cases.acl("app", "Read on Group"), cases.acl("app", "Read on Topic")]})
    with Client(admin.port, "app", PASSWORD) as app:
        assert "our-app-changelog cannot be created: the client needs Create" in missing(app, request)
        assert "our-app-changelog" not in [topic["name"] for topic in admin.request("Metadata", topics=None)["topics"]]
        succeed(admin, "CreateAcls", {"creations": [cases.acl("app", "Create on Topic")]})
        wait_for(lambda: not missing(app, request), "the changelog topic")
        assert succeed(app, "StreamsGroupHeartbeat", request)["active_tasks"] == [{"subtopology_id": "0", "partitions": [0]}]
    configs = succeed(admin, "DescribeConfigs", {"resources": [
        {"resource_type": 2, "resource_name": "our-app-changelog", "configuration_keys": None}]})["results"][0]["configs"]
    assert {config["name"]: config["value"] for config in configs}["cleanup.policy"] == "compact"


def test_the_controllers_refusal_reaches_the_member(admin):
    wait_for(lambda: "wide-changelog cannot be created" in missing(admin, join("wide", replication_factor=5)), "the reason")


@pytest.mark.parametrize("name", ["__consumer_offsets", "a/b", "our-input\0"])
def test_a_topology_needs_ordinary_topic_names(admin, name):
    response = admin.request("StreamsGroupHeartbeat", **cases.join_streams_group("bad", {"name": name}))
    assert ERRORS[response["error_code"]] == "STREAMS_INVALID_TOPOLOGY"


def test_a_setting_limits_the_size(admin):
    succeed(admin, "StreamsGroupHeartbeat", join("small"))
    response = admin.request("StreamsGroupHeartbeat", **join("small") | {"member_id": "second"})
    assert ERRORS[response["error_code"]] == "GROUP_MAX_SIZE_REACHED"
    assert "group.streams.max.size" in response["error_message"]
