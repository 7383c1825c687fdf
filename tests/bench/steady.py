"""Keyed records at a fixed rate, read by a group. Each scenario is a generator that yields one sample per round."""
import contextlib
import os
import signal
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any

import cloud
import light
import machine
import regions
import sustained
import throughput
from contestants import Contestant
from topics import PATIENCE, Topic

Sample = dict[str, float]
SETTINGS = {"log.retention.check.interval.ms": 5000}


@dataclass(frozen=True)
class Workload:
    producers: int
    partitions: int
    rate: int  # records per second, of all producers
    size: int = 1000
    configs: dict[str, int] = field(default_factory=dict)
    lead_share: float = 0.2  # the load runs for this share of a round before it is measured

    def producer_rate(self, sizes: Any) -> int:
        return max(1, round(self.rate * sizes.steady_load / self.producers))


KEYED = Workload(4, 288, 3000)
MANY = Workload(50, 288, 1000)
UNROLLED = Workload(4, 48, 3000, 2000)
# The first segments expire after 25 s.
RETENTION = replace(UNROLLED, configs={"segment.bytes": 1 << 20, "retention.bytes": 2 << 20}, lead_share=0.8)
LIGHT = Workload(4, 48, 1000)
# At its start and at a stop, franz-go may request metadata at once and after 5 s. It then cannot for another 5 s.
RESTART = replace(LIGHT, lead_share=0.45)
DISTANT = Workload(1, 12, 20)  # so few that the producer's limit of five requests in flight holds none back


def measure(who: Contestant, sizes: Any, load: Workload, meanwhile: Callable[[Topic], Sample]) -> Sample:
    """The latencies while `meanwhile` runs, and what it returns."""
    with Topic(who, min(load.partitions, sizes.count), load.configs) as topic, \
            light.Client(topic, mode="steady", group=topic.name, clients=load.producers, size=load.size,
                         rate=load.producer_rate(sizes)) as client:
        time.sleep(load.lead_share * sizes.sustained_seconds)
        client.lap()
        figures = meanwhile(topic)
        report = client.finish()
        client.process.wait(PATIENCE)  # the client's group member is leaving
    return report | figures | {"tail": report["p99_ms"] / report["p50_ms"]}


def calm_round(who: Any, sizes: Any, load: Workload) -> Sample:
    records = load.producer_rate(sizes) * load.producers * sizes.sustained_seconds
    on_volumes = who.system.on_volumes()

    def wait(_: Topic) -> Sample:
        cpu, before = who.system.cpu_seconds(), cloud.written() if on_volumes else []
        time.sleep(sizes.sustained_seconds)
        figures = {"cores": (who.system.cpu_seconds() - cpu) / sizes.sustained_seconds}
        if on_volumes:  # without a final sync, which records would wait for
            writes, size = (new - old for old, new in zip(before, cloud.written(), strict=True))
            figures |= {"amplification": size / records / load.size, "writes_per_s": writes / sizes.sustained_seconds}
        return figures
    if on_volumes:
        cloud.settle()
    machine.settle(12 * records * load.size)
    return measure(who, sizes, load, wait)


def bare_round(sizes: Any, load: Workload, on_volumes: bool) -> Sample:
    rate = load.producer_rate(sizes) * load.producers
    flags = {"partitions": min(load.partitions, sizes.count), "size": load.size, "burst": 1, "rate": rate, "window": 10000,
             "sync": "journal", "worker": 1}
    records = int(rate * sizes.sustained_seconds)
    report = (sustained.limit_run(sizes, flags, **flags) if on_volumes else
              throughput.limit_run(3 * records * load.size, ms=int(sizes.sustained_seconds * 1000), records=records, **flags))
    return {"p50_ms": report["p50_ms"], "p99_ms": report["p99_ms"], "tail": report["p99_ms"] / report["p50_ms"]}


def calm(who: Contestant, sizes: Any, load: Workload, on_volumes: bool) -> Iterator[Sample]:
    for _ in range(sizes.sustained_rounds):
        yield bare_round(sizes, load, on_volumes) if who.kind == "limit" else calm_round(who, sizes, load)


def retention(who: Contestant, sizes: Any) -> Iterator[Sample]:
    for _ in range(sizes.sustained_rounds):
        unrolled, sample = calm_round(who, sizes, UNROLLED), calm_round(who, sizes, RETENTION)
        yield sample | {f"unrolled_{key}": value for key, value in unrolled.items()} | {"times": sample["p99_ms"] / unrolled["p99_ms"]}


def evict(topic: Topic) -> None:
    for directory in topic.directories():
        for path in Path(directory).glob("*.log"):
            with path.open("rb") as segment:
                os.fdatasync(segment)
                os.posix_fadvise(segment.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


def backlog(who: Contestant, sizes: Any) -> Iterator[Sample]:
    def drain(_: Topic) -> Sample:
        return {"drain_mb_s": light.measure(who.system, old, mode="consume", records=old.acknowledged)["rate"] * light.LARGE["size"] / 1e6}
    with Topic(who, 12) as old:
        light.fill(old, sizes.bytes)
        for _ in range(sizes.sustained_rounds):
            evict(old)
            yield measure(who, sizes, LIGHT, drain)


def rolling_restart(who: Any, sizes: Any) -> Iterator[Sample]:
    def is_back(topic: Topic) -> bool:
        with contextlib.suppress(OSError):  # broker 1 may not listen yet
            return bool(topic.metadata()) and topic.in_sync()
        return False

    def restart_all(topic: Topic) -> Sample:
        for broker in topic.cluster.brokers:
            broker.kill(signal.SIGTERM)
            who.system.start(broker)
            topic.wait("full ISRs", lambda: is_back(topic))
            time.sleep(RESTART.lead_share * sizes.sustained_seconds)
        return {}
    for _ in range(sizes.sustained_rounds):
        yield measure(who, sizes, RESTART, restart_all)


def distant(who: Contestant, sizes: Any) -> Iterator[Sample]:
    for _ in range(sizes.sustained_rounds):
        sample = calm_round(who, sizes, DISTANT)
        yield sample | {"round_trips": sample["p99_ms"] / regions.ROUND_TRIP_MS}
