"""A sync covers what the broker says that it covers, and only a failure of its own disk stops it."""
import os
import resource
import shutil
from pathlib import Path

import wire
from load import wait_until
from mirrors import admin_of
from test_volumes import SMALL, start_with_quirk

PARTITIONS = 300  # enough that the logs are synced together


def create(client, topic, partitions=PARTITIONS):
    assert client.create_topic(topic, partitions, 1, timeout_ms=60000)[0] == wire.NONE
    wait_until("the leaders", lambda: all(client.end_offset(topic, p)[0] == wire.NONE for p in range(partitions)))


def write(client, topic, partitions=PARTITIONS):
    for partition in range(partitions):
        assert client.produce(topic, partition, wire.batch([b"%d" % partition]), timeout_ms=60000)[0] == wire.NONE


def open_files(broker):
    return [target for link in Path(f"/proc/{broker.process.pid}/fd").iterdir() if (target := os.path.realpath(link)).startswith(broker.dir)]


def test_a_clean_stop_syncs_a_partition_that_is_linked_to_another_volume(bench):
    cluster, _ = bench.cluster_on_volumes([1], 300, SMALL, nodes=1)
    broker, second = cluster.broker(1), bench.volume("second", 64)
    bench.start(cluster)
    with broker.connect(60) as client:
        create(client, "orders")
    assert cluster.stop(60)
    link = Path(broker.dir, "orders-150")
    link.symlink_to(shutil.move(link, second.path))
    with second.frozen():  # freezing the file system makes the move durable
        pass
    bench.start(cluster)
    with broker.connect(60) as client:
        write(client, "orders")
    assert cluster.stop(60)
    second.cut_power()
    second.unmount()
    second.mount()
    bench.start(cluster)
    assert admin_of(cluster).read("orders:150") == ["150"]


def test_the_write_error_of_another_program_stops_nothing(bench):
    cluster = start_with_quirk(bench, "foreign-error")
    with cluster.broker(1).connect(60) as client:
        create(client, "orders")
        write(client, "orders")
    assert cluster.stop(60)
    assert cluster.broker(1).process.returncode == 0


def test_a_lack_of_descriptors_is_no_failed_disk(bench):
    cluster = bench.cluster(1, SMALL)
    bench.start(cluster)
    broker = cluster.broker(1)
    with broker.connect(60) as client:
        create(client, "orders", 100)
        write(client, "orders", 100)
        used = {int(name) for name in os.listdir(f"/proc/{broker.process.pid}/fd")}
        first_free = min(set(range(len(used) + 1)) - used)
        resource.prlimit(broker.process.pid, resource.RLIMIT_NOFILE, (first_free, resource.getrlimit(resource.RLIMIT_NOFILE)[1]))
        create(client, "later", 20)
        write(client, "later", 20)
        write(client, "orders", 100)
    assert "disk_failed" not in broker.read_log()


def test_the_bucket_has_its_share_of_the_descriptors(bench, tmp_path):
    cluster = bench.cluster(1, SMALL | {"kvorum.bucket.dir": tmp_path}, wrap=lambda _: ["prlimit", "--nofile=1024:1024"])
    bench.start(cluster)
    with cluster.broker(1).connect(60) as client:
        create(client, "orders", 520)
        write(client, "orders", 520)
        assert 200 < len(open_files(cluster.broker(1))) <= 512 - 192 + 8  # jobs and locks have a few descriptors of their own
