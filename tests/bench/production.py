"""The shape of production: TLS, zstd batches of about 16 KB and three consumer groups, with the CPU of each thread."""
import re
import time
from collections.abc import Iterator
from typing import Any

import light
import machine
import tls
from contestants import ONE_NODE, Contestant, Kvorum
from topics import Topic

THREADS = {"num.network.threads": 4, "num.io.threads": 4}
SETTINGS = tls.SETTINGS | THREADS
SINGLE_SETTINGS = SETTINGS | ONE_NODE
SHAPE = {"mode": "fanout", "groups": 3, "clients": 4, "size": 1000, "burst": 68, "window": 24, "batch": 69000}
ONE_BATCH = SHAPE | {"clients": 12, "window": 1}
SINGLE_RECORDS = light.SINGLE | {"clients": 99}
RATIO = 4  # of compression, roughly


def aes_seconds_per_gb():
    text = machine.output("sh", "-c", "openssl speed -seconds 1 -bytes 16384 -evp aes-128-gcm 2>&1")
    return 1e6 / float(re.search(r"([\d.]+)k$", text)[1])


def measure(who, sizes):
    pids = [b.process.pid for b in who.system.cluster.brokers]
    machine.settle(len(pids) * sizes.bytes)
    with Topic(who, 12) as topic:
        with light.Client(topic, seconds=2 * sizes.seconds, records=RATIO * sizes.bytes // 1000, **SHAPE) as client:
            cpu, before = who.system.cpu_seconds(), [machine.thread_seconds(pid) for pid in pids]
            report = client.report()
            cpu = who.system.cpu_seconds() - cpu
            used = [{tid: seconds - old.get(tid, 0) for tid, seconds in machine.thread_seconds(pid).items()}
                    for pid, old in zip(pids, before, strict=True)]
        gb = topic.disk_bytes() / 1e9  # of all replicas
    sample = {"mb_s": 1000 * gb / len(pids) / report["seconds"], "cpu_s": cpu / gb,
              "ratio": report["records"] * len(pids) / 1e6 / gb}
    if who.kind == "kvorum":
        state = sum(threads.pop(pid) for pid, threads in zip(pids, used, strict=True))
        other = sum(max(threads.values()) for threads in used)
        aes = aes_seconds_per_gb()
        sample |= {"state_share": state / cpu, "state_cpu_s": state / gb, "state_aes": state / gb / aes,
                   "busiest_aes": max(state, other) / gb / aes, "other_share": other / cpu, "ceiling_mb_s": 1000 * gb / max(state, other)}
    return sample


def warm(who, sizes):
    """Runs this load until two passes in a row neither save 5 % of the CPU nor compile much."""
    start, best, flat = time.monotonic(), float("inf"), 0
    while flat < 2 and time.monotonic() - start < sizes.warm_seconds:
        cpu, compiler = who.system.cpu_seconds(), who.system.compiler_seconds()
        cost = measure(who, sizes)["cpu_s"]
        compiling = (who.system.compiler_seconds() - compiler) / (who.system.cpu_seconds() - cpu)
        flat = 0 if cost < 0.95 * best or compiling > 0.1 else flat + 1
        best = min(best, cost)
        print(f"warming Kafka: {cost:.1f} CPU s/GB, {compiling:.0%} of its CPU compiles", flush=True)
    return {"seconds": time.monotonic() - start, "steady": flat >= 2}


def run(who, sizes):
    for _ in range(sizes.rounds):
        yield measure(who, sizes)


def thread_cost(who: Contestant, sizes: Any, shape: dict[str, Any]) -> Iterator[dict[str, float]]:
    """The CPU per record of a cluster with threads, against one without."""
    def cost(contestant: Contestant, topic: Topic) -> tuple[float, float]:
        machine.settle(sizes.bytes)
        with light.Client(topic, seconds=sizes.seconds, records=sizes.bytes // 1000, **shape) as client:
            cpu, state = contestant.system.cpu_seconds(), contestant.system.state_thread_seconds()
            requests = client.report()["records"] / shape["burst"]
            return ((contestant.system.cpu_seconds() - cpu) * 1e6 / requests,
                    (contestant.system.state_thread_seconds() - state) * 3e6 / requests)
    plain = Contestant(who.name, who.kind, Kvorum(who.system.binary), who.topic_configs)
    try:
        plain.system.up(tls.SETTINGS | dict.fromkeys(THREADS, 0))
        for _ in range(sizes.rounds):
            with Topic(who, 12) as topic, Topic(plain, 12) as other:
                (cpu_us, state_us), (plain_us, _) = cost(who, topic), cost(plain, other)
            yield {"times": cpu_us / plain_us, "cpu_us": cpu_us, "state_us": state_us, "plain_cpu_us": plain_us}
    finally:
        plain.system.down()
