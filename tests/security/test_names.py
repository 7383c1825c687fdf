"""A name that continues after a NUL byte is another name, in ACL checks and in lookups alike."""
from collections.abc import Iterator

import acl_cases as cases
import pytest
from acl_table import ERRORS, PASSWORD, create_topic, settings, succeed
from schema_client import Client, errors, leaves

pytestmark = pytest.mark.xdist_group(__name__)

SECRET = {"name": "secret", "topic_id": bytes(16)}
DISGUISED = {"name": "secret\0", "topic_id": bytes(16)}
UNKNOWN = {"UNKNOWN_TOPIC_OR_PARTITION"}


def names(response: dict) -> set[str]:
    return {ERRORS[code] for code in errors(response)}


def values(response: dict, field: str) -> list:
    return [value for name, value in leaves(response) if name == field]


@pytest.fixture(scope="module")
def port(new_module_cluster) -> int:
    """The user app may do everything, except with the topic, group and transactional id "secret"."""
    cluster = new_module_cluster(nodes=1, protocol="SASL_PLAINTEXT", settings=settings(["app"]))
    acls = [cases.acl("app", f"All on {resource}", name, cases.LITERAL, permission)
            for resource in ("Topic", "Group", "TransactionalId") for name, permission in (("*", cases.ALLOW), ("secret", cases.DENY))]
    with Client(cluster.broker(1).port, "admin", PASSWORD) as admin:
        succeed(admin, "CreateAcls", {"creations": acls})
        for kind in (0, 1):
            succeed(admin, "FindCoordinator", cases.find("any", kind))
        topics = create_topic(admin, "secret"), create_topic(admin, "open")
        for group in ("group", "secret"):
            succeed(admin, "OffsetCommit", cases.commit(group, *topics, offset=7))
    return cluster.broker(1).port


@pytest.fixture
def admin(port: int) -> Iterator[Client]:
    with Client(port, "admin", PASSWORD) as client:
        yield client


@pytest.fixture
def app(port: int) -> Iterator[Client]:
    with Client(port, "app", PASSWORD) as client:
        yield client


def committed(client: Client, group: str, topic: dict) -> list[int]:
    return values(client.request("OffsetFetch", 7, **cases.fetch_offsets(group, topic)), "committed_offset")


def start_producer(client: Client, name: str) -> dict:
    started = succeed(client, "InitProducerId", {"transactional_id": name, "transaction_timeout_ms": 60000})
    return {"transactional_id": name, "producer_id": started["producer_id"], "producer_epoch": started["producer_epoch"]}


def test_offsets_of_a_denied_topic_cannot_be_read(app: Client) -> None:
    assert committed(app, "group", DISGUISED) == [-1]


def test_offsets_of_a_denied_topic_cannot_be_changed(app: Client, admin: Client) -> None:
    assert names(app.request("OffsetCommit", 8, **cases.commit("group", DISGUISED, offset=99))) == UNKNOWN
    assert names(app.request("OffsetDelete", group_id="group", topics=cases.partitions(DISGUISED))) == UNKNOWN
    producer = start_producer(app, "offsets")
    succeed(app, "AddOffsetsToTxn", dict(producer, group_id="group"))
    assert names(app.request("TxnOffsetCommit", 3, **producer, **cases.commit("group", DISGUISED, offset=99))) == UNKNOWN
    assert committed(admin, "group", SECRET) == [7]


@pytest.mark.parametrize("api, join", [("ShareGroupHeartbeat", cases.join_share_group), ("ConsumerGroupHeartbeat", cases.join_consumer_group)])
def test_a_denied_topic_is_not_assigned(app: Client, admin: Client, api: str, join) -> None:
    response = succeed(app, api, join(api, DISGUISED, {"name": "open"}))
    assert values(response["assignment"], "topic_id") == values(admin.request("Metadata", topics=[{"name": "open"}]), "topic_id")


@pytest.mark.parametrize("name", ["secret\0", "open\0"])
def test_partitions_are_found_by_the_whole_name(app: Client, name: str) -> None:
    topic = {"name": name, "topic_id": bytes(16)}
    fetched = app.request("Fetch", 12, **cases.fetch(topic))
    assert (names(fetched), values(fetched, "topic")) == (UNKNOWN, [name])
    assert names(app.request("Produce", 9, **cases.produce(topic))) == UNKNOWN
    assert names(app.request("ListOffsets", replica_id=-1, topics=cases.partitions(topic, timestamp=-1))) == UNKNOWN
    assert names(app.request("DeleteRecords", topics=cases.partitions(topic, offset=1))) == UNKNOWN
    assert names(app.request("DeleteTopics", **cases.delete(name))) == UNKNOWN
    assert names(app.request("AddPartitionsToTxn", 3, **cases.add_partitions(start_producer(app, "partitions"), topic))) == UNKNOWN
    assert names(app.request("AlterShareGroupOffsets", **cases.share_offsets("queue", topic, partitions=[{}]))) == UNKNOWN


def test_groups_and_transactional_ids_are_found_by_the_whole_name(app: Client, admin: Client) -> None:
    topic = {"name": "open", "topic_id": bytes(16)}
    assert committed(app, "secret\0", topic) == [-1]
    succeed(app, "OffsetCommit", cases.commit("secret\0", topic, offset=99), 8)
    assert (committed(app, "secret\0", topic), committed(admin, "secret", topic)) == ([99], [7])
    assert start_producer(admin, "secret")["producer_id"] != start_producer(app, "secret\0")["producer_id"]


@pytest.mark.parametrize("kind, name, key, value", [
    (2, "secret\0", "retention.ms", "1"), (2, "open", "retention.ms\0", "1"), (2, "open", "retention.ms", "1\0"),
    (32, "secret\0", "consumer.session.timeout.ms", "50000"), (8, "1", "root\0", "INFO"), (8, "1", "root", "INFO\0")])
def test_config_names_and_values_are_not_truncated(app: Client, admin: Client, kind: int, name: str, key: str, value: str) -> None:
    client = admin if kind == 8 else app
    assert errors(client.request("IncrementalAlterConfigs", **cases.set_config(kind, name, key, value)))
