"""A delayed topic with transactions, tiering, backups and mirrors."""
from datetime import UTC, datetime

import pytest
from admin_command import Admin
from confluent_kafka import Consumer, Producer, TopicPartition
from data import commit, describe, ends, fill, records, values
from load import wait_until
from mirrors import Mirror, admin_of
from schema_client import errors, leaves

DELAY = "kvorum.delivery.delay.ms"
HOUR = f"{DELAY}=3600000"


def numbered(count):
    return [f"value-{i}" for i in range(count)]


def expect_held(cluster, due, waiting):
    """Of the topic "retry", a consumer gets only the due records, and a group's lag tells them from the others."""
    def totals():
        [group] = admin_of(cluster).json("group", "describe", "g")["groups"]
        return group["total_lag"], group["total_waiting"]
    commit(cluster, "g", "retry", 0)
    wait_until("the lag", totals, accept=lambda found: found == (due + waiting, waiting))
    consumer = Consumer({"bootstrap.servers": cluster.bootstrap(), "group.id": "other"} | cluster.credentials.librdkafka())
    consumer.assign([TopicPartition("retry", 0, 0)])
    assert [consumer.poll(60).value().decode() for _ in range(due)] == numbered(due)
    assert consumer.poll(1) is None
    assert consumer.get_watermark_offsets(TopicPartition("retry", 0), 60) == (0, due)
    consumer.close()


@pytest.mark.parametrize("config", ["message.timestamp.type=CreateTime", "cleanup.policy=compact,delete"])
def test_conflicting_configs_are_refused(new_cluster, config):
    admin = admin_of(new_cluster(None))
    assert f"{DELAY} needs" in admin("topic", "create", "retry", "-c", HOUR, "-c", config, code=1)
    admin("topic", "create", "retry", "-c", config)
    assert f"{DELAY} needs" in admin("config", "set", "topic", "retry", HOUR, code=1)
    assert [c["value"] for c in admin.json("config", "get", "topic", "retry", DELAY)["configs"]] == ["0"]


def three_due_and_seven_waiting(cluster):
    admin_of(cluster)("topic", "create", "retry", "-p", "1")
    fill(cluster, "retry", range(3))
    admin_of(cluster)("config", "set", "topic", "retry", HOUR)
    for broker in cluster.brokers:
        wait_until("the delay", lambda b=broker: "3600000" in Admin(cluster.binary, [b])("config", "get", "topic", "retry", DELAY))
    fill(cluster, "retry", range(3, 10))


def test_the_log_ends_at_the_first_waiting_record(bench, new_cluster):
    def leader():
        return cluster.broker(describe(cluster, "retry")["partitions"][0]["leader"])

    def ask(broker, api, version, **fields):
        def attempt():
            with (broker or leader()).connect() as client:
                return client.request(api, version, **fields)
        return dict(leaves(wait_until(api, attempt, accept=lambda response: not errors(response))))

    def offset(timestamp, replica_id=-1, **fields):
        return ask(None, "ListOffsets", 9, replica_id=replica_id, **fields,
                   topics=[{"name": "retry", "partitions": [{"partition_index": 0, "timestamp": timestamp}]}])["offset"]

    def watermarks(broker, position):
        found = ask(broker, "Fetch", 12, rack_id="any", max_bytes=1 << 20, topics=[
            {"topic": "retry", "partitions": [{"partition": 0, "fetch_offset": position, "partition_max_bytes": 1 << 20}]}])
        return found["high_watermark"], found["last_stable_offset"]

    cluster = new_cluster(None, 3, "separate-mtls")
    three_due_and_seven_waiting(cluster)
    appended = records(cluster, "retry", "--include-waiting")[3]["timestamp"]
    for restart in False, True:
        if restart:
            assert cluster.stop(60)
            bench.start(cluster)
        assert [offset(-1), offset(-1, isolation_level=1), offset(-2), offset(-4), offset(0), offset(appended)] == [3, 3, 0, 0, 0, -1]
        assert 0 <= offset(-3) < 3
        assert [offset(-1, replica_id=-2), offset(appended, replica_id=-2), ends(cluster, "retry")] == [10, 3, {"retry": 10}]
        for broker in cluster.brokers:
            for position, end in (0, 3), (3, 3), (7, 7), (10, 10):
                wait_until(f"the end at {position}", lambda b=broker, p=position: watermarks(b, p), accept=(end, end).__eq__)


def test_consume_stops_at_the_due_end_and_says_what_waits(new_cluster):
    cluster = new_cluster(None)
    three_due_and_seven_waiting(cluster)
    due = datetime.fromtimestamp(records(cluster, "retry", "--include-waiting")[-1]["timestamp"] // 1000 + 3600, UTC)
    done = admin_of(cluster).run("consume", "retry", "--exit")
    assert done.stdout.splitlines() == numbered(3)
    assert f"has 7 waiting records, due by {due:%Y-%m-%dT%H:%M:%S}" in done.stderr


def test_transactions_wait_and_aborted_ones_stay_hidden(new_cluster):
    cluster = new_cluster(None, 3, "separate-mtls")
    admin = admin_of(cluster)
    admin("topic", "create", "retry", "-p", "1", "-c", HOUR)
    producer = Producer({"bootstrap.servers": cluster.bootstrap(), "transactional.id": "t"} | cluster.credentials.librdkafka())
    producer.init_transactions(60)
    for value, end in ("aborted", producer.abort_transaction), ("committed", producer.commit_transaction):
        producer.begin_transaction()
        producer.produce("retry", value)
        producer.flush(60)
        end(60)
    expect_held(cluster, 0, 4)
    assert "total lag 4 (4 waiting)" in admin("group", "describe", "g")
    admin("config", "set", "topic", "retry", f"{DELAY}=1")
    admin.wait_committed("retry", ["committed"])


def test_records_also_wait_in_the_bucket(bench, new_cluster, bucket):
    cluster = new_cluster(bucket)
    admin = admin_of(cluster)
    admin("topic", "create", "retry", "-p", "1", "-c", HOUR, "-c", "remote.storage.enable=true", "-c", "local.retention.bytes=0",
          "-c", "internal.segment.bytes=200")
    for i in range(0, 15, 5):
        fill(cluster, "retry", range(i, i + 5))
    wait_until("local retention", lambda: (describe(cluster, "retry")["partitions"][0]["tier"] or {}).get("local_start"))
    assert cluster.stop()
    bench.start(cluster)
    expect_held(cluster, 0, 15)
    admin("config", "set", "topic", "retry", f"{DELAY}=1000")
    expect_held(cluster, 15, 0)


def test_a_backup_and_a_mirror_have_the_waiting_records_and_the_delay(new_cluster, bucket):
    source = new_cluster(bucket, settings={"log.message.timestamp.type": "CreateTime"})
    admin = admin_of(source)
    admin("topic", "create", "retry", "-p", "1")
    fill(source, "retry", range(3))
    admin("config", "set", "topic", "retry", HOUR)
    fill(source, "retry", range(3, 10))
    admin("backup", "create")
    restored = new_cluster(bucket, settings={"log.message.timestamp.type": "LogAppendTime"})
    admin_of(restored)("backup", "restore", "--latest", "--yes")
    standby = new_cluster(None)
    mirror = Mirror(standby, source.bootstrap())
    mirror.create()
    mirror.wait_copied({"retry": 10})
    mirror("verify")
    mirror("promote", "--yes")
    for cluster in source, restored, standby:
        expect_held(cluster, 3, 7 if cluster is source else 8)  # a copy ends with the marker of its seal
        assert values(cluster, "retry", "--include-waiting") == numbered(10)


def test_a_lower_delay_does_not_expire_waiting_records(new_cluster):
    cluster = new_cluster(None)
    admin = admin_of(cluster)
    admin("topic", "create", "retry", "-p", "1", "-c", HOUR, "-c", "retention.ms=1")
    fill(cluster, "retry", range(3))
    for verb, entry in ("set", f"{DELAY}=0"), ("unset", DELAY):
        assert "retention.ms=7200000" in admin("config", verb, "topic", "retry", entry, code=1)
    admin("config", "set", "topic", "retry", f"{DELAY}=0", "retention.ms=7200000")
    expect_held(cluster, 3, 0)


@pytest.mark.parametrize("tiered", ["false", "true"])
def test_the_size_limit_spares_waiting_records(new_cluster, bucket, tiered):
    def log_start(topic):
        return describe(cluster, topic)["partitions"][0]["log_start"]
    cluster = new_cluster(bucket, settings={"log.retention.check.interval.ms": 200, "log.retention.bytes": 1})
    admin = admin_of(cluster)
    for topic, delay in ("retry", HOUR), ("plain", f"{DELAY}=0"):
        admin("topic", "create", topic, "-p", "1", "-c", delay, "-c", f"remote.storage.enable={tiered}", "-c", "internal.segment.bytes=200")
        for i in range(0, 15, 5):
            fill(cluster, topic, range(i, i + 5))
    wait_until("retention without a delay", lambda: log_start("plain"))
    assert log_start("retry") == 0
    admin("config", "set", "topic", "retry", f"{DELAY}=1")
    wait_until("retention of due records", lambda: log_start("retry"))
