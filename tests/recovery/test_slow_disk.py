"""One broker's syncs become slow under load."""
import os

import disk
import pytest
from admin_command import Admin
from load import wait_until


@pytest.mark.parametrize("layout", ["separate-mtls", pytest.param("combined-plaintext", marks=pytest.mark.long)])
def test_a_slow_disk_is_left_behind_named_and_taken_back(bench):
    cluster = bench.cluster(3, {"kvorum.slow.disk.recovery.ms": 2000})
    slow = cluster.broker(3)
    shim = disk.Shim(bench.tool("../chaos/libshim.so"), os.path.join(cluster.dir, "rules"))
    cluster.wrap = lambda node: shim.wrap() if node is slow else []
    bench.start(cluster)
    admin = Admin(cluster.binary, cluster.brokers)
    load = bench.load(cluster)
    load.start()
    assert slow.id in load.wait_full()["leaders"]

    shim.arm(disk.SYNC, disk.STALL, "", times=disk.ALWAYS, stall_ms=400)
    wait_until("status names the disk", lambda: admin.run("status", code=None).stdout, pause=0.3,
               accept=lambda text: f"The disk of {slow.dir} is slow" in " ".join(text.split()) and "DEGRADED" in text)
    wait_until("the slow broker leads nothing and is in no ISR", lambda: admin.json("topic", "describe", "load"),
               accept=lambda found: all(sorted(p["isr"]) == [1, 2] for p in found["topics"][0]["partitions"]))

    shim.disarm()
    wait_until("the cluster is healthy", lambda: bench.healthy(cluster))
    wait_until("the broker leads again", lambda: slow.id in load.wait_full()["leaders"])
    load.verdict()
