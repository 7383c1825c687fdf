"""Scenarios on a healthy cluster. Each is a generator that yields one sample per round."""
import json
import re
import tempfile
import time
from dataclasses import replace

import light
import machine
from load import Failure
from topics import PATIENCE, Topic


def limit_run(volume, **flags):
    machine.settle(volume)
    with tempfile.TemporaryDirectory(prefix="kvorum-limit-") as directory:
        return json.loads(machine.output(machine.tool("limit"), directory, *(f"{k}={v}" for k, v in flags.items()),
                                         timeout=PATIENCE))


def limit_produce(sizes, partitions, shape, volume):
    """Tries each strategy briefly, then runs the best one in every round."""
    flags = {key: value for key, value in shape.items() if key != "batch"} | {"partitions": partitions}
    if "rate" not in shape:  # an idempotent producer has at most five batches in flight per partition
        flags["window"] = min(shape["window"], 5 * partitions)

    def run(strategy, share):
        return limit_run(3 * volume * share, ms=int(sizes.seconds * 1000 * share),
                         records=int(volume * share / shape["size"]), **flags, **strategy) | {"strategy": strategy}
    syncs = ["journal"] + ["fdatasync"] * (partitions <= 12) + ["syncfs"] * (partitions > 1)
    trials = [run({"sync": sync, "worker": worker}, 0.15) for sync in syncs for worker in (0, 1)]
    best = max(trials, key=lambda trial: -trial["p50_ms"] if "rate" in shape else trial["rate"])
    for _ in range(sizes.rounds):
        yield run(best["strategy"], 1)


def produce(who, sizes, partitions, shape):
    partitions = min(partitions, sizes.count)
    shape = shape | {"clients": min(shape.get("clients", 1), sizes.count)}
    volume = sizes.bytes // 8 if shape["burst"] == 1 or "rate" in shape else sizes.bytes
    if who.kind == "limit":
        yield from limit_produce(sizes, partitions, shape, volume)
        return

    def run(topic):
        machine.settle(3 * volume)
        return light.measure(who.system, topic, seconds=sizes.seconds, records=volume // shape["size"], **shape)
    # Deleting a topic after each run saves writing it out, which pays only if it is large and quick to create.
    if partitions > 12 or shape["burst"] == 1:
        with Topic(who, partitions) as topic:
            for _ in range(sizes.rounds):
                yield run(topic)
        return
    for _ in range(sizes.rounds):
        with Topic(who, partitions) as topic:
            sample = run(topic)
        yield sample


def read(who, sizes):
    if who.kind == "limit":
        for _ in range(sizes.rounds):
            yield limit_run(sizes.bytes, read=1, size=1000, records=sizes.bytes // 1000)
        return
    with Topic(who, 12) as topic:
        light.fill(topic, sizes.bytes, batch=16384, **light.BATCHES)
        for _ in range(sizes.rounds):
            machine.settle(sizes.bytes)
            yield light.measure(who.system, topic, mode="consume", records=topic.acknowledged)


def java_tool(who, topic, name, records, pattern, *arguments):
    """The groups of `pattern` in the tool's summary, and the brokers' CPU microseconds per record."""
    before = who.system.cpu_seconds()
    text = machine.output(*machine.java("org.apache.kafka.tools." + name, "-Xmx512m"), "--topic", topic.name,
                          "--bootstrap-server", topic.cluster.bootstrap(), "--num-records", records, *arguments,
                          timeout=PATIENCE)
    summary = re.search(pattern, text, re.MULTILINE)
    if not summary:
        raise Failure(f"{name} did not report {records} records: {text[-300:]}")
    return *map(float, summary.groups()), (who.system.cpu_seconds() - before) * 1e6 / records


def java(who, sizes):
    records = sizes.bytes // 2000
    for _ in range(sizes.rounds):
        with Topic(who, 12) as topic:
            light.fill(topic, 0)
            machine.settle(4000 * records)
            rate, cpu = java_tool(who, topic, "ProducerPerformance", records,
                                  rf"^{records} records sent, ([\d.]+) records/sec.*99th",
                                  "--record-size", 1000, "--throughput", -1)
            topic.acknowledged += records
            # The last column is the rate without the time to join the group.
            read_rate, read_cpu = java_tool(who, topic, "ConsumerPerformance", topic.acknowledged,
                                            rf"^\d{{4}}-.*, {topic.acknowledged}, .*, ([\d.]+)$")
        yield {"rate": rate, "cpu_us": cpu, "read_rate": read_rate, "read_cpu_us": read_cpu}


def long_produce(who, sizes, partitions, shape):
    """Measures long rounds of single records. Batches would fill tens of gigabytes, so the long rounds with batches use the cloud
    volumes."""
    longer = sizes.sustained_seconds / sizes.seconds
    return produce(who, replace(sizes, rounds=sizes.sustained_rounds, seconds=sizes.sustained_seconds,
                                bytes=int(sizes.bytes * longer)), partitions, shape)


def rehearse(who, sizes, run):
    """Repeats a scenario in short rounds until three in a row improve by under 5 %. Kafka's JVM keeps getting faster even after `warm`."""
    short = replace(sizes, rounds=1, sustained_rounds=1, sustained_seconds=min(sizes.sustained_seconds, 2 * sizes.seconds))
    start, rates, flat = time.monotonic(), [], 0
    while flat < 3 and time.monotonic() - start < sizes.warm_seconds / 2:
        [sample] = run(who, short)
        flat = 0 if sample["rate"] > 1.05 * max(rates, default=0) else flat + 1
        rates.append(sample["rate"])
    print(f"warming Kafka on this workload: {', '.join(f'{rate:,.0f}' for rate in rates)} a second", flush=True)
    return {"steady": flat >= 3, "rates": rates}


def warm(who, sizes):
    """Runs small requests, batches and reads until two passes in a row neither gain 5 % nor compile much."""
    start, passes, flat = time.monotonic(), [], 0
    while flat < 2 and time.monotonic() - start < sizes.warm_seconds:
        cpu, compiler = who.system.cpu_seconds(), who.system.compiler_seconds()
        with Topic(who, 12) as topic:
            rates = [light.measure(who.system, topic, seconds=share * sizes.seconds, records=sizes.bytes // 1000,
                                   **shape)["rate"]
                     for share, shape in ((2.5, light.SINGLE | {"clients": 24}), (0.75, light.BATCHES))]
            light.measure(who.system, topic, mode="consume", records=topic.acknowledged)
        rising = any(rate > 1.05 * max((p[i] for p in passes), default=0) for i, rate in enumerate(rates))
        # The rate also stays flat, at a fraction of its final value, while the JIT compiler takes the cores.
        compiling = (who.system.compiler_seconds() - compiler) / (who.system.cpu_seconds() - cpu)
        flat = 0 if rising or compiling > 0.1 else flat + 1
        passes.append(rates)
        print(f"warming Kafka: {rates[0]:,.0f} single and {rates[1]:,.0f} batched records/s, "
              f"{compiling:.0%} of its CPU compiles", flush=True)
    return {"seconds": time.monotonic() - start, "steady": flat >= 2, "rates": passes}
