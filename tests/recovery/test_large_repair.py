"""The preferred leader loses most or all of a large segment, and another replica has it."""
import hashlib
import os
import re
from pathlib import Path

import pytest
import wire
from data import describe
from load import wait_until
from mirrors import admin_of

MIB = 1 << 20


def digest(path):
    with path.open("rb") as file:
        return hashlib.file_digest(file, "sha256").digest()


@pytest.mark.parametrize(("size", "kept"), [pytest.param(96 * MIB, 0, id="segment-lost"), pytest.param(96 * MIB, 8 * MIB, id="segment-cut"),
                                            pytest.param(1024 * MIB, 0, id="segment-of-1-gib", marks=pytest.mark.long)])
def test_a_repair_writes_the_segment_once_while_another_replica_leads(bench, new_cluster, note, size, kept):
    def partition():
        return describe(cluster, "orders")["partitions"][0]

    def is_repaired():
        """Meanwhile, a consumer reads the lost offsets from the other replica."""
        with intact.connect(timeout=60) as client:
            assert client.fetch("orders", 0, lost_offset)[0] == wire.NONE
        return "event=repaired" in damaged.read_log() and bench.healthy(cluster)

    cluster = new_cluster(3, {"broker.session.timeout.ms": 30000})
    admin = admin_of(cluster)
    admin("topic", "create", "orders", "-p", "1", "-r", "2", "-c", f"segment.bytes={size}", "-c", "min.insync.replicas=1")
    damaged, intact = map(cluster.broker, partition()["replicas"])
    batch = wire.batch([os.urandom(MIB // 2)])
    with damaged.connect(timeout=60) as client:
        for _ in range(size // len(batch) + 2):
            assert client.produce("orders", 0, batch, timeout_ms=50000)[0] == wire.NONE
    wait_until("both replicas are in sync", lambda: len(partition()["isr"]) == 2)
    assert cluster.stop_nodes([damaged], 60)
    segment = min(Path(damaged.dir, "orders-0").glob("*.log"))
    original, lost_offset = digest(segment), size // len(batch) - 1
    if kept:
        os.truncate(segment, kept)
    else:
        segment.unlink()
    damaged.start()
    wait_until("the repair", is_repaired, timeout=300, pause=0.2)
    written = int(re.search(r"^write_bytes: (\d+)", Path(f"/proc/{damaged.process.pid}/io").read_text(), re.MULTILINE)[1])
    note(f"repairing {size // MIB} MiB wrote {written // MIB} MiB")
    assert written < (2.5 if kept else 1.5) * size
    assert damaged.read_log().count("event=repaired") == 1
    assert digest(segment) == original
    wait_until("the spool is removed", lambda: not list(segment.parent.glob("*.log.tmp")))
