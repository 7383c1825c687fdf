"""The core alone: core_broker.c links none of the optional features."""
import pytest
from faults_crash import busiest
from load import wait_until


@pytest.mark.smoke
def test_core_alone(bench, note):
    cluster = bench.cluster()
    for node in cluster.nodes:
        node.binary = bench.tool("core_broker")
    bench.start(cluster)
    load = bench.load(cluster)
    load.start()
    load.start_groups(1, 2)
    leader = cluster.broker(busiest(load.wait_full()["leaders"]))
    leader.kill()
    wait_until("the survivors lead all partitions and take writes", load.cluster,
               accept=lambda state: state["steady"] and not {leader.id, -1} & set(state["leaders"]))
    note(load.verdict())
