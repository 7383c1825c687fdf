"""Scenarios with background work or a lost broker. Each is a generator that yields one sample per round."""
import contextlib
import os
import signal
import subprocess
import time

import light
import machine
import regions
from load import Failure
from throughput import limit_run
from topics import Topic

LINK_MB_S, LINK_BACKLOG_BYTES = 10, 360_000_000
BUSY_BACKLOG_BYTES = 140_000_000  # what BUSY writes in 35 s
BUSY = light.PACED | {"rate": 400 * LINK_MB_S, "window": 400_000}  # 40 % of the link; the window holds 100 s
LIVE = light.SINGLE | {"rate": 200, "window": 20_000}  # the window holds 100 s, so a stall does not slow the schedule


def under_load(topic, work, prepare=None, **flags):
    """What 24 clients with one record in flight each achieve while work() runs. prepare() is not measured."""
    with light.Client(topic, clients=24, records=20_000_000, **light.SINGLE, **flags) as client:
        if prepare:
            prepare()
            client.lap()
        work()
        report = client.lap()
        report["max_ms"] = max(report.get("max_ms", 0), client.finish().get("max_ms", 0))
    return report


def calm_rate(topic, sizes):
    machine.settle(sizes.bytes)
    return under_load(topic, lambda: time.sleep(sizes.seconds / 2))["rate"]


def compared(report, reference):
    if not reference:
        raise Failure("no record was acknowledged in the reference run")
    return report | {"reference_rate": reference, "share": report["rate"] / reference}


@contextlib.contextmanager
def running_dd(directory, size):
    """Overwrites one file again and again, so the space is bounded."""
    path = os.path.join(directory, "dd")
    loop = 'while dd if=/dev/zero of="$0" bs=1M count="$1" conv=notrunc status=none; do :; done'
    with subprocess.Popen(["sh", "-c", loop, path, str(size >> 20)], start_new_session=True) as process:
        try:
            yield
            if process.poll() is not None:
                raise Failure("dd failed")
        finally:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)
    os.unlink(path)


def beside_dd(who, sizes):
    def run(topic):
        machine.settle(sizes.bytes)
        with running_dd(topic.cluster.dir, 8 * sizes.bytes):
            return under_load(topic, lambda: time.sleep(sizes.seconds))
    with Topic(who, 1) as single, Topic(who, 12) as topic:
        for _ in range(sizes.rounds):
            yield compared(run(topic), run(single)["rate"])


def create_idle(who, sizes):
    for _ in range(sizes.rounds):
        if who.kind == "limit":
            yield limit_run(sizes.bytes, create=1, partitions=sizes.count, size=1000)
            continue
        machine.settle(sizes.bytes)
        start = time.monotonic()
        with Topic(who, sizes.count) as topic:
            light.fill(topic, 0)
            seconds = time.monotonic() - start
        yield {"seconds": seconds}


def create_and_delete(who, sizes):
    if who.kind == "limit":
        for _ in range(sizes.rounds):
            yield limit_run(sizes.bytes, create=1, partitions=sizes.count, size=1000)
        return
    created = []

    def create():
        created.append(Topic(who, sizes.count))
        light.fill(created[-1], 0)
    with Topic(who, 12) as topic:
        # One round of the release takes about a minute.
        for _ in range(1 if who.kind == "release" else sizes.rounds):
            calm = calm_rate(topic, sizes)
            creation = compared(under_load(topic, create), calm)
            created[-1].check()
            deletion = compared(under_load(topic, created[-1].delete), calm)
            yield creation | {"delete_" + key: value for key, value in deletion.items()}


def cleanup(who, sizes, key, value):
    """From a change of the topic's configuration until three quarters of its bytes are gone."""
    size = sizes.bytes // 2

    def run(topic):
        with Topic(who, 1, {"segment.bytes": max(1 << 20, size // 64)}) as old:
            light.fill(old, size, keys=size // 20000)
            calm, before = calm_rate(topic, sizes), old.disk_bytes()

            def shrink():
                old.alter(key, value)
                old.wait("cleanup", lambda: old.disk_bytes() < before / 4)
            return compared(under_load(topic, shrink), calm)
    with Topic(who, 12) as topic:
        for _ in range(sizes.rounds):
            yield run(topic)


def catch_up(who, sizes):
    broker = who.system.cluster.broker(3)

    def run():
        # Broker 3 leads nothing, so the leaders are the same in both measurements.
        with Topic(who, 12, replicas=[1, 2, 3]) as topic, Topic(who, 4, replicas=[1, 2, 3]) as missed:
            light.fill(missed, 0)
            calm = calm_rate(topic, sizes)
            broker.kill(signal.SIGTERM)
            light.fill(missed, sizes.bytes)
            machine.settle(sizes.bytes)
            before = missed.disk_bytes()

            def start():
                who.system.start(broker)
                missed.wait("the first copied bytes", lambda: missed.disk_bytes() > before)
            return compared(under_load(topic, lambda: missed.wait("catch-up", missed.in_sync), start), calm)
    for _ in range(sizes.rounds):
        yield run()


def catch_up_on_a_link(who, sizes):
    """The live topic needs almost no copy, so the returning broker is soon in its ISR, and its producer then waits for that broker."""
    broker = who.system.cluster.broker(3)
    for _ in range(sizes.rounds):
        with Topic(who, 1, replicas=[1, 2, 3]) as live, Topic(who, 12, replicas=[1, 2, 3]) as missed:
            light.fill(missed, 0)
            calm = light.measure(who.system, live, seconds=sizes.seconds, records=1_000_000, **LIVE)
            broker.kill(signal.SIGTERM)
            light.fill(missed, min(sizes.bytes, LINK_BACKLOG_BYTES), batch=16384, **light.BATCHES)
            machine.settle(sizes.bytes)
            with regions.limited(regions.network_of(0), broker.id, LINK_MB_S), light.Client(live, records=1_000_000, **LIVE) as client:
                who.system.start(broker)
                began = time.monotonic()
                live.wait("a full ISR", live.in_sync)
                time.sleep(2)
                first = client.lap()
                missed.wait("catch-up", missed.in_sync)
                copy_s = time.monotonic() - began
                time.sleep(0.1)  # the copy may have ended in the first lap, and the last one needs a record
                report = client.finish()
        yield report | {"first_ms": first.get("max_ms", 0), "calm_ms": calm["p50_ms"], "copy_s": copy_s} | catch_up_while_written(who, sizes)


def catch_up_while_written(who, sizes):
    """The other two brokers stay in sync, so no write needs the returning one until it has joined the ISR."""
    broker = who.system.cluster.broker(3)
    with Topic(who, 1, replicas=[1, 2, 3]) as busy:
        light.fill(busy, 0)
        broker.kill(signal.SIGTERM)
        light.fill(busy, min(sizes.bytes, BUSY_BACKLOG_BYTES), batch=16384, **light.BATCHES)
        machine.settle(sizes.bytes)
        with regions.limited(regions.network_of(0), broker.id, LINK_MB_S), light.Client(busy, records=2_000_000, **BUSY) as client:
            who.system.start(broker)
            began = time.monotonic()
            busy.wait("catch-up", busy.in_sync)
            join_s = time.monotonic() - began
            time.sleep(2)
            return {"own_max_ms": client.finish()["max_ms"], "join_s": join_s}


def failover(who, sizes):
    broker = who.system.cluster.broker(3)

    def run():
        with Topic(who, 1, replicas=[3, 1, 2]) as topic:
            with light.Client(topic, records=1_000_000, rate=200, **light.SINGLE) as client:
                if topic.metadata()[0]["leader"] != broker.id:
                    raise Failure("broker 3 is not the leader")
                broker.kill()
                topic.wait("a new leader", lambda: topic.metadata()[0]["leader"] in (1, 2))
                time.sleep(0.1)
                report = client.finish()
            who.system.start(broker)
            topic.wait("catch-up", topic.in_sync)
        return report
    for _ in range(sizes.rounds):
        yield run()


def restart(who, sizes):
    """One round. Broker 3 has the only replica, so the end offsets show when it serves all of the log again."""
    broker, sample = who.system.cluster.broker(3), {}
    with Topic(who, 1, {"min.insync.replicas": 1}, replicas=[3]) as topic:
        light.fill(topic, sizes.restart_bytes)
        for name, how in (("killed_s", signal.SIGKILL), ("stopped_s", signal.SIGTERM)):
            broker.kill(how)
            machine.settle(sizes.bytes)
            start = time.monotonic()
            who.system.start(broker)
            topic.check()
            sample[name] = time.monotonic() - start
    yield sample
