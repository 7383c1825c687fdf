"""What the admin command advises and asks before the history of a tiered topic is deleted."""
import time

from confluent_kafka import Producer
from data import fill, records
from load import wait_until
from mirrors import admin_of
from remedies import type_line
from tiers import TIERED, wait_remote


def test_a_disk_that_fills_while_the_bucket_fails_needs_only_the_bucket(new_cluster, server):
    cluster = new_cluster(server, disk_mb=24)
    admin = admin_of(cluster)
    admin("topic", "create", "events", "-p", "1", *TIERED)
    fill(cluster, "events", range(100))
    [partition] = wait_remote(cluster, "events")
    history = records(cluster, "events")
    server.kill()
    text = wait_until("a full disk", lambda: admin.run("perf", "events", "-n", "2500", "--rate", "0", "--size", "10000", "-q", code=None,
                                                       timeout="1s") and admin("status", code=None),
                      accept=lambda text: "is full" in text and "FAILING" in text)
    assert "retention.ms" not in text and "is full. The bucket fails" in text, text
    local = records(cluster, "events", "-O", str(partition["high_watermark"]))
    assert "may free no disk space" in type_line(cluster, "kvorum config set topic events retention.bytes=1M", typed="no\n", code=1).err

    server.start()
    admin.run("health", "--wait", timeout="90s")
    fill(cluster, "events", [100])
    kept = records(cluster, "events")
    is_complete = kept[:len(history + local)] == history + local
    assert local and is_complete and kept[-1]["value"] == "value-100"


def test_the_records_in_the_bucket_are_counted(new_cluster, bucket):
    cluster = new_cluster(bucket)
    admin = admin_of(cluster)
    admin("topic", "create", "events", "-p", "1", *TIERED)
    producer = Producer({"bootstrap.servers": cluster.bootstrap()})
    for hours in range(100, 0, -1):
        producer.produce("events", b"old", timestamp=int(time.time() - hours * 3600) * 1000)
    assert producer.flush(60) == 0
    wait_remote(cluster, "events")
    admin("config", "set", "topic", "events", "remote.log.copy.disable=true", "local.retention.bytes=-2")
    fill(cluster, "events", range(10))
    off = "kvorum config set topic events remote.storage.enable=false remote.log.delete.on.disable=true"
    assert "up to 100 of 110 records" in type_line(cluster, off, typed="no\n", code=1).err
    assert "up to 70 of 110 records" in admin("config", "set", "topic", "events", "retention.ms=30.5h", "--dry-run")
    assert len(records(cluster, "events")) == 110
    type_line(cluster, off)
    assert len(records(cluster, "events")) == 10
