"""Counts what three brokers do for a fixed series of Produce requests, and compares it with ceilings.json.

Requests go one at a time, so the counts do not depend on how many happen to share a sync. Timers add work
on a slow machine, so the lowest count of several passes is taken.
"""
import argparse
import contextlib
import json
import re
import struct
import subprocess
import sys
from collections import Counter
from pathlib import Path

import wire
from brokers import Cluster
from load import Failure, wait_until

CEILINGS = Path(__file__).with_name("ceilings.json")
MARGIN = 1.5
PASSES, REQUESTS, PARTITIONS = 3, 20, 12
# name: (partitions per request, records per batch, bytes per record)
INPUTS = {"one record": (1, 1, 200), "16 KB batch": (1, 16, 1000), "12 partitions": (PARTITIONS, 1, 1000)}
SYNCS = ("fsync", "fdatasync", "syncfs", "sync")


class Producer:
    """Idempotent, acks=all, to a topic whose partitions broker 1 leads."""

    def __init__(self, cluster):
        self.cluster = cluster
        self.offsets = [0] * PARTITIONS
        wait_until("the topic", self.create)
        self.connection = wire.Connection(cluster.broker(1).port, 60)
        wait_until("the leader", lambda: not any(self.connection.end_offset("cost", p)[0] for p in range(PARTITIONS)))
        self.id = wait_until("a producer ID", lambda: not (r := self.connection.init_producer_id())[0] and r[1:])
        self.send([self.request(PARTITIONS, 1, 1)])
        partitions = self.connection.metadata("cost", create=False)["partitions"]
        if any(len(p["isr"]) != 3 for p in partitions.values()):
            raise Failure(f"not all replicas are in sync: {partitions}")

    def create(self):
        with contextlib.suppress(OSError, wire.Closed), wire.Connection(self.cluster.broker(1).port) as connection:
            if connection.call(wire.METADATA, 1, wire.array([])).take(">i") == 3:
                error, _ = connection.create_topic("cost", assignments=[[1, 2, 3]] * PARTITIONS)
                return error in (wire.NONE, wire.TOPIC_ALREADY_EXISTS)
        return False

    def request(self, partitions, records, size):
        """The body, and the (partition, error, offset) that the response must list."""
        entries, expected = [], []
        for p in range(partitions):
            batch = wire.batch([b"x" * size] * records, (*self.id, self.offsets[p]))
            entries.append(struct.pack(">ii", p, len(batch)) + batch)
            expected.append((p, wire.NONE, self.offsets[p]))
            self.offsets[p] += records
        return struct.pack(">hhii", -1, -1, 60000, 1) + wire.string("cost") + wire.array(entries), expected

    def send(self, requests):
        for body, expected in requests:
            response = self.connection.call(wire.PRODUCE, 3, body).data
            found = sorted(struct.iter_unpack(">ihq8x", response[-4 - 22 * len(expected):-4]))
            if found != expected:
                raise Failure(f"Produce returned {found}, expected {expected}")


def count(binary, wrap, take):
    """For each input, what take(cluster) returned after each pass: the counts since its previous call."""
    cluster = Cluster(binary, settings={"broker.session.timeout.ms": 60000, "offsets.topic.num.partitions": 1}, wrap=wrap)
    counts = {name: [] for name in INPUTS}
    try:
        cluster.start()
        producer = Producer(cluster)
        passes = [(name, [producer.request(*shape) for _ in range(REQUESTS)])
                  for _ in range(PASSES) for name, shape in INPUTS.items()]
        take(cluster)
        for name, requests in passes:
            producer.send(requests)
            counts[name].append(take(cluster))
    finally:
        cluster.remove()
    return counts


def system_calls(binary):
    positions = Counter()

    def take(cluster):
        calls = Counter()
        for broker in cluster.brokers:
            text = Path(broker.dir + ".trace").read_text()[positions[broker.id]:]
            positions[broker.id] += len(text)
            calls.update(re.findall(r"^\d+ +(\w+)\(", text, re.MULTILINE))
        del calls["clock_gettime"]  # a system call only on machines whose clock the vDSO cannot read
        return calls
    # With -D the broker is the child, so that killing it ends strace too.
    return count(binary, lambda broker: ["strace", "-Dfqq", "-e", "raw=all", "-o", broker.dir + ".trace"], take)


def instructions(binary):
    def wrap(broker):
        return ["valgrind", "-q", "--tool=callgrind", f"--callgrind-out-file={broker.dir}.out",
                f"--vgdb-prefix={broker.dir}.vgdb"] if broker.id == 1 else []

    def take(cluster):
        subprocess.run(["vgdb", f"--vgdb-prefix={cluster.broker(1).dir}.vgdb", "dump"], check=True,
                       capture_output=True, timeout=60)
        dump = max(Path(cluster.dir).glob("*.out.*"), key=lambda path: int(path.suffix[1:]))
        return int(re.search(r"^totals: (\d+)", dump.read_text(), re.MULTILINE)[1])
    return count(binary, wrap, take)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--binary", required=True)
    parser.add_argument("--reset", action="store_true", help=f"set each ceiling to {MARGIN} times the count")
    args = parser.parse_args()
    calls, executed, figures = system_calls(args.binary), instructions(args.binary), {}
    for name, (partitions, records, _) in INPUTS.items():
        fewest = min(calls[name], key=Counter.total)
        print(f"{name}:", ", ".join(f"{n / REQUESTS:g} {call}" for call, n in fewest.most_common(10)))
        figures[f"{name}: leader's instructions per record"] = min(executed[name]) / (REQUESTS * partitions * records)
        figures[f"{name}: system calls per request"] = fewest.total() / REQUESTS
        figures[f"{name}: syncs per request"] = min(sum(c[s] for s in SYNCS) for c in calls[name]) / REQUESTS
    if args.reset:
        CEILINGS.write_text(json.dumps({k: round(v * MARGIN, 1) for k, v in figures.items()}, indent=2) + "\n")
    ceilings = json.loads(CEILINGS.read_text())
    checks = [(0 < value <= ceilings[name], f"{name}: {value:.1f}, ceiling {ceilings[name]}")
              for name, value in figures.items()]
    whole = sum(c["syncfs"] + c["sync"] for passes in calls.values() for c in passes)
    checks.append((whole == 0, f"syncs of a whole file system while producing: {whole}, ceiling 0"))
    for passed, text in checks:
        print("ok  " if passed else "FAIL", text)
    if not all(passed for passed, _ in checks[:-1]):
        print("If the new cost is intended, run tests/cost/run --reset and commit ceilings.json.")
    failed = sum(not passed for passed, _ in checks)
    print(f"{len(checks) - failed} passed, {failed} failed")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
