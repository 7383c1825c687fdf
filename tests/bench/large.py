"""What several brokers on each of three hosts cost at the same load, and how much one state thread can do."""
import os
from pathlib import Path
from typing import Any

import light
import machine
from brokers import Cluster
from contestants import COMMON, Contestant
from load import wait_until
from reads import Samples
from topics import PATIENCE, Topic, registered_brokers

HOSTS, PARTITIONS = 3, 48
LOADS = {"batches": light.BATCHES | {"clients": 4, "spread": "true", "rate": 1600, "window": 100},
         "single": light.SINGLE | {"clients": 48, "rate": 25, "window": 100}}


def written_bytes(cluster: Cluster) -> int:
    return sum(int(Path(f"/proc/{b.process.pid}/io").read_text().split("write_bytes:")[1].split()[0]) for b in cluster.brokers)


def costs(who: Contestant, sizes: Any, per_host: int) -> dict[str, float]:
    """A host is a rack, and its first broker votes."""
    cluster = who.system.cluster = Cluster(who.system.binary, HOSTS * per_host)
    cluster.ca, found = None, {}
    for broker in cluster.brokers:
        broker.roles = broker.roles if broker.id <= HOSTS else "broker"
        broker.write_config(COMMON | {"controller.quorum.voters": ",".join(cluster.voters().split(",")[:HOSTS]), "broker.rack": f"host{broker.id % HOSTS}"})
    cluster.start()
    wait_until("the brokers", lambda: all(registered_brokers(b) == len(cluster.brokers) for b in cluster.brokers), PATIENCE)
    topic = Topic(who, PARTITIONS)
    for name, load in LOADS.items():
        light.measure(who.system, topic, seconds=sizes.seconds, records=1 << 30, **load)  # the journals grow to their size
        machine.settle(sizes.bytes // 2)
        before = written_bytes(cluster)
        report = light.measure(who.system, topic, seconds=2 * sizes.seconds, records=1 << 30, **load)
        found |= {f"{name}_us": report["cpu_us"], f"{name}_written": (written_bytes(cluster) - before) / (HOSTS * report["records"] * load["size"])}
    who.system.down()
    return found


def run(who: Contestant, sizes: Any) -> Samples:
    for _ in range(sizes.rounds):
        one, two, four = (costs(who, sizes, per_host) for per_host in (1, 2, 4))
        yield one | {f"{key}_{count}": found[key] / one[key] for count, found in ((2, two), (4, four)) for key in one}


def saturated(who: Contestant, sizes: Any) -> Samples:
    """The state thread gets a fifth of a core's share, so that requests queue for it as they would on a large machine."""
    pid = who.system.cluster.broker(1).process.pid
    with Topic(who, 12) as topic:
        def request_us(**load: int) -> float:
            with light.Client(topic, seconds=sizes.seconds, records=1 << 30, **(light.SINGLE | {"clients": min(200, sizes.count)} | load)) as client:
                before = who.system.state_thread_seconds()
                return (1e6 / client.report()["records"]) * (who.system.state_thread_seconds() - before)
        for _ in range(sizes.rounds):
            os.setpriority(os.PRIO_PROCESS, pid, 0)
            calm = request_us(rate=10)
            os.setpriority(os.PRIO_PROCESS, pid, 7)
            yield {"state_us": request_us(), "calm_us": calm}
