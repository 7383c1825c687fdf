"""Scenarios in which each broker has a cloud volume of its own. Each is a generator that yields one sample per round."""
import contextlib
import json
import os
import subprocess
import tempfile
import time

import cloud
import light
import machine
from disturbances import compared
from load import wait_until
from topics import PATIENCE, Topic

SLOW_MB_S = 1
REACTION = 5  # seconds that a cluster gets to leave a slow disk behind


class Meter:
    """What the volumes took from its creation until finish(), which includes a final sync."""

    def __init__(self, used=None):
        self.used = used
        self.start, self.before = time.monotonic(), cloud.written(used)

    def finish(self, stored):
        cloud.sync(self.used)
        seconds = time.monotonic() - self.start
        writes, size = (after - before for before, after in zip(self.before, cloud.written(self.used), strict=True))
        return {"disk_rate": stored / seconds / light.BATCHES["size"], "bandwidth": stored / seconds / 1e6 / cloud.MB_S,
                "amplification": size / stored, "writes_per_mb": writes * 1e6 / stored}


def record_count(sizes, shape):
    """A contestant that acknowledges from the page cache must not get further ahead than the volume writes in a round."""
    return int(sizes.sustained_seconds * cloud.MB_S * 1e6 / shape["size"])


def limit_run(sizes, shape, **flags):
    cloud.settle()
    with contextlib.ExitStack() as stack:
        top = stack.enter_context(tempfile.TemporaryDirectory(prefix="kvorum-limit-"))
        for number, volume in enumerate(cloud.volumes()):
            os.symlink(stack.enter_context(tempfile.TemporaryDirectory(dir=volume.path)), f"{top}/{number}")
        flags |= {"volumes": 1, "ms": int(sizes.sustained_seconds * 1000), "records": record_count(sizes, shape)}
        with subprocess.Popen([machine.tool("limit"), top, *(f"{k}={v}" for k, v in flags.items())], stdout=subprocess.PIPE, bufsize=0) as process:
            process.stdout.readline()  # the tool prints a line when its files are ready
            meter = Meter()
            report = json.loads(process.communicate(timeout=PATIENCE)[0])
        return report | meter.finish(report["records"] * shape["size"])


def limit_produce(sizes, partitions, shape):
    """At a fixed rate, the journal gives the lowest latency. Otherwise writing once gives the most bandwidth."""
    flags = {key: value for key, value in shape.items() if key != "batch"} | {"partitions": partitions, "worker": 1}
    if "rate" in shape:
        flags["sync"] = "journal"
    else:
        flags |= {"sync": "fdatasync" if partitions == 1 else "syncfs", "window": min(shape["window"], 5 * partitions)}
    for _ in range(sizes.sustained_rounds):
        yield limit_run(sizes, shape, **flags)


def produce(who, sizes, partitions, shape, new_meter=Meter):
    partitions = min(partitions, sizes.count)
    if who.kind == "limit":
        yield from limit_produce(sizes, partitions, shape)
        return
    for _ in range(sizes.sustained_rounds):
        yield produce_once(who, sizes, partitions, shape, new_meter=new_meter)


def produce_once(who, sizes, partitions, shape, used=None, new_meter=Meter):
    records = record_count(sizes, shape) * len(used or cloud.volumes()) // len(cloud.volumes())
    with Topic(who, partitions) as topic:
        light.fill(topic, 0)
        cloud.settle(used)
        with light.Client(topic, seconds=sizes.sustained_seconds, records=records, **shape) as client:
            meter, cpu, state_cpu = new_meter(used), who.system.cpu_seconds(), who.system.state_thread_seconds()
            report = client.report()
            stored = report["records"] * shape["size"]
            report |= meter.finish(stored)
            report["cpu_us"] = (who.system.cpu_seconds() - cpu) * 1e6 / report["records"]
            if who.kind == "kvorum":
                report["state_cpu_s"] = (who.system.state_thread_seconds() - state_cpu) * 1e9 / stored
    return report


def awaited_writes(who, sizes):
    """A client that waits for each write leaves the volume almost idle, so short rounds suffice."""
    with Topic(who, 1) as topic:
        for _ in range(sizes.rounds):
            cloud.settle()
            yield light.measure(who.system, topic, seconds=2 * sizes.seconds, records=sizes.bytes // 1000, **light.SINGLE)


def has_slowed(volume):
    """Whether a direct write of 256 KiB takes as long as the slow bandwidth predicts."""
    start = time.monotonic()
    machine.output("dd", "if=/dev/zero", f"of={volume.path}/probe", "bs=256K", "count=1", "oflag=direct", "conv=notrunc", "status=none")
    return time.monotonic() - start > 0.15 / SLOW_MB_S


def slow_volume(who, sizes):
    """One round, since the cluster remembers the slow disk. Broker 3 leads a third of the partitions."""
    volume = cloud.volumes()[2]

    def lap(client, seconds):
        client.lap()
        time.sleep(seconds)
        return client.lap()
    with Topic(who, 12) as topic:
        cloud.settle()
        with light.Client(topic, clients=24, records=20_000_000, **light.SINGLE) as client:
            time.sleep(sizes.sustained_seconds / 10)
            calm = lap(client, sizes.sustained_seconds / 3)["rate"]
            volume.set_rate(SLOW_MB_S)
            try:
                wait_until("the slow volume", lambda: has_slowed(volume), 6 * cloud.RATE_DELAY, 0.5)
                onset = lap(client, REACTION)
                report = compared(lap(client, sizes.sustained_seconds / 2), calm)
                client.finish()
            finally:
                cloud.set_rates(cloud.MB_S)
    yield report | {"max_ms": max(onset.get("max_ms", 0), report.get("max_ms", 0))}
