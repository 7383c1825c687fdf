"""One topic's downloads crawl at 16 bytes per second. Other cold reads, uploads and backups go on."""
import time

import pytest
import wire
from data import describe
from load import expect, wait_until
from mirrors import admin_of
from slow_bucket import SlowBucket

SETTINGS = {"remote.log.storage.system.enable": "true", "remote.log.manager.task.interval.ms": 1000, "kvorum.tier.cache.bytes": 2 << 20}
TIERED = ("-c", "remote.storage.enable=true", "-c", "local.retention.bytes=0")
BATCH = wire.batch([b"x" * 100_000])
INNOCENT_PARTITIONS = 30  # more than the cache holds, so each read in turn needs a download
READS = 120
ROUNDS = 3  # a pause of the machine may spoil one


@pytest.fixture
def bucket():
    with SlowBucket() as server:
        yield server


def tier(cluster, topic, partitions):
    admin_of(cluster)("topic", "create", topic, "--partitions", str(partitions), *TIERED)
    with cluster.broker(1).connect() as client:
        for p in range(partitions):
            wait_until("a batch is written", lambda p=p: client.produce(topic, p, BATCH)[0] == 0)
    wait_until(f"{topic} is only in the bucket", lambda: describe(cluster, topic)["partitions"], pause=0.3,
               accept=lambda found: all(p["tier"] and p["tier"]["local_start"] == 1 for p in found))


def read_cold(client, topic, partition):
    """The seconds until the records arrive."""
    start = time.monotonic()
    while True:
        client.send_request(wire.fetch_request(topic, partition, 0, max_wait_ms=500))
        if wire.fetch_result(client.receive_response())[2]:
            return time.monotonic() - start
        expect(time.monotonic() < start + 20, f"a cold read of {topic}-{partition} hangs")


def innocent_p99(client):
    return sorted(read_cold(client, "innocent", i % INNOCENT_PARTITIONS) for i in range(READS))[READS * 99 // 100]


def ask_all(client, partitions):
    client.request("Fetch", 4, max_bytes=50 << 20, topics=[{"topic": "slow", "partitions": [
        {"partition": p, "fetch_offset": 0, "partition_max_bytes": 1 << 20} for p in range(partitions)]}])


@pytest.mark.alone
@pytest.mark.parametrize("part", ["records", "manifests"])
def test_crawling_downloads(bucket, new_cluster, note, part):
    partitions = 40  # more than there are threads, and more than fit into the cache
    cluster = new_cluster(1, SETTINGS | bucket.settings() | {"kvorum.bucket.timeout.ms": 600_000})
    tier(cluster, "slow", partitions)
    slow = {key for key in bucket.objects.copy() if key.endswith(".object" if part == "records" else ".manifest")}
    tier(cluster, "innocent", INNOCENT_PARTITIONS)
    with cluster.broker(1).connect() as client:
        calm = innocent_p99(client)
        bucket.crawls = lambda key, first: key in slow and first == 0
        ask_all(client, partitions)
        wait_until("downloads crawl", lambda: bucket.crawled >= 4)
        for _ in range(ROUNDS):
            ask_all(client, partitions)
            loaded = innocent_p99(client)
            note(f"p99 of another topic's cold reads: {calm * 1000:.0f} ms calm, {loaded * 1000:.0f} ms beside {bucket.crawled} crawling downloads")
            if loaded <= max(3 * calm, 0.1):
                break
        else:
            pytest.fail("other cold reads are delayed")
        tier(cluster, "uploaded", 1)
        admin_of(cluster)("backup", "ls")
        bucket.healed.set()
        for p in range(partitions):
            read_cold(client, "slow", p)


def test_crawling_timeout(bucket, new_cluster):
    cluster = new_cluster(1, SETTINGS | bucket.settings() | {"kvorum.bucket.timeout.ms": 1000})
    tier(cluster, "slow", 4)
    bucket.crawls = lambda key, first: key.endswith(".object") and first == 0
    with cluster.broker(1).connect() as client:
        def status():
            ask_all(client, 4)
            return admin_of(cluster)("status", code=None)
        wait_until("status names the partition", status, 45, 0.5, accept=lambda text: "Consumers of slow-" in text and "8 kB/s" in text)
        bucket.crawls = lambda key, first: False  # downloads in progress still crawl
        for p in range(4):
            read_cold(client, "slow", p)
