"""A compacted source's gaps on the disks of three brokers."""
import subprocess
from pathlib import Path

import pytest
from data import fill, records
from load import wait_until
from mirrors import Mirror, admin_of


def lacks_gaps(data_dir: str) -> bool:
    return "gaps_below: 0\n" in Path(data_dir, "prices-0", "partition.metadata").read_text()


@pytest.mark.smoke
def test_gaps_reach_every_replica_and_are_no_corruption(source, new_cluster, bench):
    target = new_cluster(3)
    mirror = Mirror(target, source.bootstrap())
    admin_of(source)("topic", "create", "prices", "-p", "1", "-c", "cleanup.policy=compact", "-c", "segment.ms=100",
                     "-c", "min.cleanable.dirty.ratio=0.01")

    def has_gap() -> bool:
        """Compaction keeps an empty batch of each idempotent producer, so these are not."""
        for number in 0, 1, 1, 1:
            fill(source, "prices", [number], "--acks", "1")
        with source.brokers[0].connect() as client:
            first_batch = client.fetch("prices", 0, 0)[2]
        return int.from_bytes(first_batch[:8], "big") > 0
    wait_until("whole batches are compacted away", has_gap)
    admin_of(source)("topic", "alter", "prices", "-c", "cleanup.policy=delete")  # so that the copy is not compacted
    mirror.create()
    mirror.wait_copied({"prices": records(source, "prices")[-1]["offset"] + 1})
    copied = records(target, "prices")
    assert all(record in copied for record in records(source, "prices"))  # a last compaction may have ended since
    mirror("promote", "--yes")
    wait_until("the copy is healthy", lambda: bench.healthy(target))
    for broker in target.brokers:
        broker.kill()
    for broker in target.brokers:
        assert not lacks_gaps(broker.dir)
        subprocess.run([mirror.admin.binary, "log", "dump", "--verify", Path(broker.dir, "prices-0")], check=True)
    for broker in target.brokers:
        broker.start()
    wait_until("the copy is healthy again", lambda: bench.healthy(target))
    assert records(target, "prices") == copied
