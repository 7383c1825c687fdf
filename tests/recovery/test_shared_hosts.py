"""Each of three hosts runs a voter and a second broker on one volume, as deploy/docs/performance.md advises for large machines."""
import os
import subprocess

import pytest
from admin_command import Admin
from brokers import kill_together
from compare import records
from load import wait_until
from traffic import Writer

PARTITIONS = 12


@pytest.mark.parametrize("layout", ["combined-plaintext"])
def test_hosts_with_two_brokers(bench):
    cluster = bench.cluster(6, places=[(f"127.0.0.{1 + i % 3}", []) for i in range(6)])
    hosts, volumes = [cluster.brokers[i::3] for i in range(3)], [bench.volume(f"host{i}", 80) for i in range(3)]
    admin, voters = Admin(bench.binary, cluster.brokers), ",".join(cluster.voters().split(",")[:3])

    def configure(has_racks):
        for brokers, volume in zip(hosts, volumes, strict=True):
            for broker in brokers:
                broker.roles, broker.dir = "broker,controller" if broker.id <= 3 else "broker", os.path.join(volume.path, f"node{broker.id}")
                broker.write_config({"controller.quorum.voters": voters, "kvorum.reserve.bytes": 2 << 20, "kvorum.trash.retention.ms": 0,
                                     "broker.rack": broker.host if has_racks else None})
        cluster.start()
        recover()
        [zones] = [check for check in admin.json("doctor", code=None)["checks"] if check["check"] == "zones"]
        return zones

    def recover():
        wait_until("six healthy brokers", lambda: bench.healthy(cluster) and sum(node["up"] for node in admin.json("status", code=None)["node_list"]) == 6)

    def write():
        for index in range(PARTITIONS):
            writer.send(("orders", index), [(None, f"order {len(writer.acknowledged)}")])
        writer.flush()

    def restart(brokers):
        write()
        for broker in brokers:
            broker.start()
        recover()
    assert "several replicas of one partition" in str(configure(False))
    cluster.stop()
    assert "survives the loss of any zone" in str(configure(True))
    admin("topic", "create", "orders", "bulk", "-p", str(PARTITIONS))
    writer = Writer(cluster, enable_idempotence=True)
    write()

    kill_together(hosts[0])
    restart(hosts[0])

    admin("node", "can-stop", "2", "5")
    admin("node", "can-stop", "2", "3", code=10)
    cluster.stop_nodes(hosts[1], 30)
    restart(hosts[1])

    command = [bench.binary, "perf", "bulk", "--rate", "0", "--size", "10000", "--duration", "60s", "--timeout", "5s", "-q", *cluster.admin_flags()]
    with subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as perf:
        wait_until("the volumes are full", lambda: "is full" in admin("status", code=None), pause=0.5)
        perf.kill()
    assert all(broker.alive() for broker in cluster.brokers)
    admin("topic", "rm", "bulk", "--yes")
    recover()
    write()
    stored = records(cluster, [("orders", index) for index in range(PARTITIONS)], "read_uncommitted")
    assert {(place, r.offset, r.value) for place, found in stored.items() for r in found} == set(writer.acknowledged)
