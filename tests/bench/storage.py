"""What a compaction and a start after a kill read. One round each, on an only replica on broker 3."""
import time
from pathlib import Path

import light
import machine
from disturbances import under_load
from load import wait_until
from segments import segments
from topics import PATIENCE, Topic

SETTINGS = {"log.cleaner.backoff.ms": 50, "kvorum.scrub.interval.ms": 0}
ALONE = {"min.insync.replicas": 1}
IDLE_SECONDS = 5


def scaled(count, sizes):
    """--tiny makes it 400 times smaller."""
    return count * sizes.restart_bytes // 10**10


def compaction(who, sizes, keys):
    broker, keys = who.system.cluster.broker(3), max(scaled(keys, sizes), 50_000)
    with Topic(who, 12) as other, Topic(who, 1, ALONE | {"segment.bytes": max(scaled(16 << 20, sizes), 1 << 20)}, [3]) as topic:
        with light.Client(topic, records=2 * keys, keys=keys, size=30, burst=1000, window=50, batch=100_000) as client:
            client.report()
        *closed, active = segments(broker, topic.name)
        size, checkpoint = sum(path.stat().st_size for path in closed), Path(broker.dir, "cleaner-offset-checkpoint")

        def compact():
            topic.alter("cleanup.policy", "compact")
            wait_until("the compaction", lambda: checkpoint.exists() and f"\n{topic.name} 0 {int(active.stem)}\n" in checkpoint.read_text(),
                       4 * PATIENCE)

        def beside(work):
            before = broker.read_bytes()
            return under_load(other, work, rate=20) | {"read": broker.read_bytes() - before}
        machine.settle(sizes.bytes)
        calm = beside(lambda: time.sleep(2 * sizes.seconds))
        busy = beside(compact)
    yield busy | {"read_per_byte": busy["read"] / size, "calm_p99_ms": calm["p99_ms"], "p99_times": busy["p99_ms"] / calm["p99_ms"]}


def crash_start(who, sizes, partitions):
    broker, sample = who.system.cluster.broker(3), {}
    small = light.BATCHES | {"batch": 16384}
    for name, pause, shape in (("idle_percent", IDLE_SECONDS, {}), ("busy_percent", 0, {}),
                               ("journaled_percent", IDLE_SECONDS, small), ("journaled_busy_percent", 0, small)):
        with Topic(who, min(partitions, sizes.count), ALONE, [3]) as topic:
            light.fill(topic, max(scaled(10**9, sizes), 24_000_000), **shape)
            time.sleep(min(pause, 3 * sizes.seconds))
            broker.kill()
            who.system.start(broker)
            topic.check()
            sample[name] = 100 * broker.read_bytes() / topic.disk_bytes()
    yield sample
