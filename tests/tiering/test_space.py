"""Tiered topics on disks that fill before a segment closes."""
import os
import time

from confluent_kafka import Producer
from confluent_kafka.admin import AdminClient, NewTopic
from mirrors import admin_of
from small_disks import fill_to
from tiers import partitions

VALUE_BYTES, RECORDS, RECORDS_PER_S = 20000, 2500, 200


def test_writes_go_on_although_only_the_followers_disks_are_crowded(bench, new_cluster, bucket):
    """The followers have room for 40 MB, and get 50 MB. Retention and segments have their default limits."""
    cluster = new_cluster(bucket, 3, disk_mb=300, settings={"log.segment.bytes": 1 << 30, "log.retention.check.interval.ms": 300000,
                                                            "remote.log.manager.task.interval.ms": 30000})
    admin = admin_of(cluster)
    settings = cluster.credentials.librdkafka() | {"bootstrap.servers": cluster.bootstrap()}
    client = AdminClient(settings)
    client.create_topics([NewTopic("events", 12, replica_assignment=[[1, 2, 3]] * 12, config={"remote.storage.enable": "true"})])["events"].result()
    for volume in bench.volumes[1:]:
        fill_to(volume, 85)
    producer = Producer(settings)
    results = []
    for number in range(RECORDS):
        producer.produce("events", os.urandom(VALUE_BYTES), partition=number % 12, on_delivery=lambda error, _: results.append(error))
        time.sleep(1 / RECORDS_PER_S)
        producer.poll(0)
    producer.flush(30)
    unacknowledged = RECORDS - results.count(None)
    producer.purge()
    assert unacknowledged == 0
    assert [broker.id for broker in cluster.brokers if "event=disk_full" in broker.read_log()] == []
    found = partitions(cluster, "events")
    assert {p["log_start"] for p in found} == {0} and sum(p["high_watermark"] for p in found) == RECORDS
    assert len(admin("consume", "events", "-O", "beginning", "-e", "-f", r"%o\n").split()) == RECORDS
