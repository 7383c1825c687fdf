"""Rows of differences.toml that neither the comparison nor another suite shows, and DeleteRecords without a timeout."""
import pytest
import wire
from batches import TRANSACTIONAL
from load import wait_until
from programs import check_config
from schema_client import errors

BROKER = 4


@pytest.fixture
def client(new_cluster):
    with new_cluster(1).broker(1).connect(60) as connection:
        assert connection.create_topic("t", 1, 1, timeout_ms=60000)[0] == 0
        for _ in range(20):
            assert connection.produce("t", 0, wire.batch([b"v"]), timeout_ms=60000)[0] == 0
        yield connection


def delete_records(client, offset, timeout_ms):
    response = client.request("DeleteRecords", timeout_ms=timeout_ms, topics=[{"name": "t", "partitions": [{"offset": offset}]}])
    (partition,) = response["topics"][0]["partitions"]
    return partition["error_code"], partition["low_watermark"]


def test_a_single_replica_deletes_records_without_a_timeout(client):
    assert [delete_records(client, offset, 0) for offset in range(1, 21)] == [(0, offset) for offset in range(1, 21)]


def test_no_records_are_deleted_below_the_minimum_isr(new_cluster):
    cluster = new_cluster(3)
    with cluster.broker(1).connect(60) as client:
        assert client.create_topic("t", assignments=[[1, 2]], configs={"min.insync.replicas": "2"}, timeout_ms=60000)[0] == 0
        wait_until("a record is written", lambda: client.produce("t", 0, wire.batch([b"v"]))[0] == 0)
        cluster.broker(2).kill()
        wait_until("only the leader is in sync", lambda: client.metadata("t")["partitions"][0]["isr"] == [1])
        wait_until("the leader refuses", lambda: delete_records(client, 1, 1000)[0] == wire.NOT_ENOUGH_REPLICAS)
        assert client.fetch("t", 0, 0)[0] != wire.OFFSET_OUT_OF_RANGE


def test_the_last_stable_offset_is_in_the_log(client):
    wait_until("the id has a coordinator", lambda: not errors(client.request("FindCoordinator", 3, key="x", key_type=1)))
    _, producer, epoch = wait_until("the producer starts", lambda: client.init_producer_id("x", 900000), accept=lambda r: r[0] == 0)
    batch = wire.batch([b"v"] * 3, (producer, epoch, 0), attributes=TRANSACTIONAL)
    assert not errors(client.request("Produce", 12, transactional_id="x", acks=-1, timeout_ms=60000,
                                     topic_data=[{"name": "t", "partition_data": [{"records": batch}]}]))
    assert delete_records(client, 22, 60000) == (0, 22)
    response = client.request("ListOffsets", replica_id=-1, isolation_level=1, topics=[{"name": "t", "partitions": [{"timestamp": -1}]}])
    assert response["topics"][0]["partitions"][0]["offset"] == 22


def test_a_search_by_time_ignores_deleted_records(client):
    assert client.produce("t", 0, wire.batch([b"v"], timestamp=2000), timeout_ms=60000)[0] == 0
    assert delete_records(client, 20, 60000) == (0, 20)
    response = client.request("ListOffsets", replica_id=-1, topics=[{"name": "t", "partitions": [{"timestamp": 1000}]}])
    assert response["topics"][0]["partitions"][0]["offset"] == 20


def test_metric_reporters_are_ignored():
    done = check_config({"metric.reporters": "com.example.Reporter"})
    assert done.returncode == 0
    assert "metric.reporters" in done.stdout + done.stderr


def test_missing_features_are_not_advertised(client):
    topology_description_update, two_phase_commit = 93, 6
    newest = {key: high for key, _, high in client.api_versions()[1]}
    assert topology_description_update not in newest
    assert newest[wire.INIT_PRODUCER_ID] < two_phase_commit


def test_defaults_differ(client):
    kafka = {"broker.session.timeout.ms": 9000, "controller.quorum.fetch.timeout.ms": 2000, "leader.imbalance.check.interval.seconds": 300,
             "group.consumer.assignment.interval.ms": 1000, "broker.heartbeat.interval.ms": 2000,
             "producer.id.expiration.check.interval.ms": 600000, "share.coordinator.state.topic.segment.bytes": 104857600,
             "sasl.server.max.receive.size": 524288}
    (result,) = client.request("DescribeConfigs", resources=[{"resource_type": BROKER, "resource_name": "1", "configuration_keys": None}])["results"]
    ours = {config["name"]: config["value"] for config in result["configs"]}
    assert all(int(ours[key]) < value for key, value in kafka.items())
    assert all(ours[key] is not None for key in ("log.retention.ms", "log.roll.ms", "log.roll.jitter.ms", "log.flush.interval.ms"))


def test_a_partition_is_named_twice_in_an_election(client):
    response = client.request("ElectLeaders", topic_partitions=[{"topic": "t", "partitions": [0, 0]}])
    first, second = response["replica_election_results"][0]["partition_result"]
    assert first == second


def test_a_fetch_with_a_missing_partition_does_not_wait(client):
    response = client.request("Fetch", 12, max_wait_ms=3600000, min_bytes=1 << 30, topics=[
        {"topic": "t", "partitions": [{"partition": index, "partition_max_bytes": 1 << 20} for index in (0, 99)]}])
    assert [p["error_code"] for p in response["responses"][0]["partitions"]] == [0, wire.UNKNOWN_TOPIC_OR_PARTITION]


def test_a_fetch_as_a_replica_closes_the_connection(client):
    with pytest.raises(wire.Closed):
        client.request("Fetch", 12, replica_id=2, topics=[{"topic": "t", "partitions": [{}]}])


def test_a_share_fetch_without_a_byte_budget_gets_one_batch(client):
    topic_id = client.request("Metadata", topics=[{"name": "t"}])["topics"][0]["topic_id"]
    wait_until("the group has a coordinator", lambda: client.find_coordinator("g")[0] == 0)
    wait_until("the group starts at offset 0", lambda: not errors(client.request(
        "AlterShareGroupOffsets", group_id="g", topics=[{"topic_name": "t", "partitions": [{"start_offset": 0}]}])))

    def fetch():
        response = client.request("ShareFetch", group_id="g", member_id="A" * 21 + "Q", max_wait_ms=1000, min_bytes=1, max_bytes=0,
                                  max_records=500, batch_size=500, topics=[{"topic_id": topic_id, "partitions": [{}]}])
        return [value for topic in response["responses"] for partition in topic["partitions"] for value in wire.values(partition["records"])]
    assert len(wait_until("records arrive", fetch)) == 1
