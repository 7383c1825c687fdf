"""ACLs and broker settings in groups that use the consumer protocol."""
import acl_cases as cases
import pytest
from acl_table import ERRORS, PASSWORD, create_topic, settings, succeed
from schema_client import Client

pytestmark = pytest.mark.xdist_group(__name__)


@pytest.fixture(scope="module")
def port(new_module_cluster):
    cluster = new_module_cluster(nodes=1, protocol="SASL_PLAINTEXT", settings=settings(["app"]) | {
        "group.consumer.assignors": "com.example.Custom,org.apache.kafka.coordinator.group.assignor.RangeAssignor",
        "group.consumer.max.size": 1})
    with Client(cluster.broker(1).port, "admin", PASSWORD) as admin:
        succeed(admin, "FindCoordinator", cases.find("any", 0))
    return cluster.broker(1).port


def test_a_pattern_matches_only_topics_that_the_member_may_describe(port):
    with Client(port, "admin", PASSWORD) as admin, Client(port, "app", PASSWORD) as app:
        succeed(admin, "CreateAcls", {"creations": [cases.acl("app", "Read on Group"), cases.acl("app", "Read on Topic")]})
        ours = create_topic(admin, "our-topic")
        create_topic(admin, "hidden")
        response = succeed(app, "ConsumerGroupHeartbeat", cases.join_consumer_group("our-group") | {"subscribed_topic_regex": ".*"})
    assert response["assignment"]["topic_partitions"] == [{"topic_id": ours["topic_id"], "partitions": [0]}]


def test_settings_choose_the_assignor_and_limit_the_size(port):
    join = cases.join_consumer_group("small")
    with Client(port, "admin", PASSWORD) as admin:
        succeed(admin, "ConsumerGroupHeartbeat", join)
        for change, error, setting in (({"member_id": "second"}, "GROUP_MAX_SIZE_REACHED", "group.consumer.max.size"),
                                       ({"server_assignor": "uniform"}, "UNSUPPORTED_ASSIGNOR", "group.consumer.assignors")):
            response = admin.request("ConsumerGroupHeartbeat", **join | change)
            assert ERRORS[response["error_code"]] == error
            assert setting in response["error_message"]
        assert admin.request("ConsumerGroupDescribe", group_ids=["small"])["groups"][0]["assignor_name"] == "range"
