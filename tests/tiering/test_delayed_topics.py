"""A delayed topic with transactions, tiering, backups and mirrors."""
import pytest
from confluent_kafka import Consumer, Producer, TopicPartition
from data import commit, describe, fill, values
from load import wait_until
from mirrors import Mirror, admin_of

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
    consumer.close()


@pytest.mark.parametrize("config", ["message.timestamp.type=CreateTime", "cleanup.policy=compact,delete"])
def test_conflicting_configs_are_refused(new_cluster, config):
    admin = admin_of(new_cluster(None))
    assert f"{DELAY} needs" in admin("topic", "create", "retry", "-c", HOUR, "-c", config, code=1)
    admin("topic", "create", "retry", "-c", config)
    assert f"{DELAY} needs" in admin("config", "set", "topic", "retry", HOUR, code=1)
    assert [c["value"] for c in admin.json("config", "get", "topic", "retry", DELAY)["configs"]] == ["0"]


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
