"""Whether work follows what changed, and not the size of the log or of the cluster."""
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import light
import machine
import wire
from brokers import Cluster
from contestants import Contestant
from load import Failure, wait_until
from topics import PATIENCE, Topic, registered_brokers

Samples = Iterator[dict[str, float]]


def cycle_ms(who: Contestant, seconds: float) -> float:
    """The state thread's CPU time to create a topic, write to it and delete it."""
    cycles, cpu, end = 0, who.system.state_thread_seconds(), time.monotonic() + seconds
    with who.system.cluster.broker(1).connect(PATIENCE) as connection:
        while time.monotonic() < end:
            name = f"cycle{time.monotonic_ns()}"
            if error := (connection.create_topic(name, 3, 1)[0] or connection.produce(name, 0, wire.batch([b"x"]))[0]
                         or connection.delete_topic(name)):
                raise Failure(f"{name}: error {error}")
            cycles += 1
    return 1000 * (who.system.state_thread_seconds() - cpu) / cycles


def topic_cycles(who: Contestant, sizes: Any) -> Samples:
    empty = cycle_ms(who, sizes.seconds)
    with Topic(who, sizes.count) as topic:
        light.fill(topic, 0)
        time.sleep(2 * sizes.seconds)  # until the new logs' first checkpoints are written
        full = cycle_ms(who, sizes.seconds)
        start = time.monotonic()
    yield {"times": full / empty, "empty_ms": empty, "full_ms": full, "delete_seconds": time.monotonic() - start}


def state_thread_read_bytes(pid: int) -> int:
    return int(Path(f"/proc/{pid}/task/{pid}/io").read_text().split()[1])


def catch_up_reads(who: Contestant, sizes: Any, kilobytes: int) -> Samples:
    """This measurement needs network threads, because the kernel also counts what sendfile reads."""
    pid = who.system.cluster.broker(1).process.pid
    with Topic(who, 12) as topic:
        light.fill(topic, sizes.bytes, **light.BATCHES | {"burst": kilobytes, "batch": 1024 * kilobytes + 128})
        size = topic.disk_bytes()
        for _ in range(sizes.rounds):
            read, cpu = state_thread_read_bytes(pid), who.system.state_thread_seconds()
            light.measure(who.system, topic, mode="consume", records=topic.acknowledged)
            yield {"read_per_byte": (state_thread_read_bytes(pid) - read) / size,
                   "state_cpu_s": (who.system.state_thread_seconds() - cpu) * 1e9 / size}


def wide_failover(who: Contestant, sizes: Any) -> Samples:
    """Brokers 1 to 3 are the voters. All timeouts have their defaults."""
    count = min(30, sizes.count // 6)
    cluster = who.system.cluster = Cluster(who.system.binary, count)
    cluster.ca = None
    for broker in cluster.brokers:
        broker.roles = broker.roles if broker.id <= 3 else "broker"
        broker.write_config({"controller.quorum.voters": ",".join(cluster.voters().split(",")[:3])})
    cluster.start()
    wait_until("the brokers", lambda: all(registered_brokers(b) == count for b in cluster.brokers), PATIENCE)
    topic = Topic(who, sizes.count)
    topic.wait("its replicas", lambda: topic.end_offsets() and topic.in_sync())
    machine.settle(0)
    time.sleep(2 * sizes.seconds)
    start = time.monotonic()
    cluster.broker(count).kill()
    wait_until("the new leaders", topic.end_offsets, PATIENCE)
    seconds = time.monotonic() - start
    who.system.down()
    yield {"seconds": seconds}
