"""Counts what three brokers do for a fixed series of Produce requests, and compares it with ceilings.json.

Requests go one at a time, so the counts do not depend on how many happen to share a sync. Heartbeats are rare here.
The other timers only add work, so the lowest count of several passes is taken.
"""
import contextlib
import json
import re
import struct
import subprocess
import time
from collections import Counter
from pathlib import Path

import disk
import pytest
import wire
from load import Failure, poll, wait_until
from programs import BUILD, UNSHARE

CEILINGS = Path(__file__).with_name("ceilings.json")
MARGIN = 1.5
PASSES, REQUESTS, PARTITIONS = 7, 20, 12
# name: (partitions per request, records per batch, bytes per record)
INPUTS = {"one record": (1, 1, 200), "16 KB batch": (1, 16, 1000), "12 partitions": (PARTITIONS, 1, 1000)}
NEW_PARTITIONS = 2048
# These ceilings separate two mechanisms, so --reset leaves them alone.
BYTES_PER_BYTE_MAX = 1.1  # the journal makes it 2
CREATION_SYNCS_MAX = 0.1  # per replica; syncing each file makes it 2 or more
SYNCS = ("fsync", "fdatasync", "syncfs", "sync")
# Heartbeats would add work for each second that a busy machine needs.
SETTINGS = {"broker.session.timeout.ms": 60000, "broker.heartbeat.interval.ms": 10000, "controller.quorum.fetch.timeout.ms": 10000,
            "offsets.topic.num.partitions": 1, "kvorum.slow.disk.wait.ms": 0}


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


def start(bench, wrap):
    cluster = bench.cluster(3, SETTINGS, wrap)
    cluster.start()
    return cluster, Producer(cluster)


def count(bench, wrap, take):
    """For each input, what take(cluster) returned after each pass: the counts since its previous call."""
    counts = {name: [] for name in INPUTS}
    cluster, producer = start(bench, wrap)
    passes = [(name, [producer.request(*shape) for _ in range(REQUESTS)]) for _ in range(PASSES) for name, shape in INPUTS.items()]
    take(cluster)
    for name, requests in passes:
        producer.send(requests)
        counts[name].append(take(cluster))
    return counts


@pytest.fixture
def compare(pytestconfig, note):
    def with_ceilings(figures):
        ceilings = json.loads(CEILINGS.read_text())
        if pytestconfig.option.reset:
            ceilings |= {name: round(value * MARGIN, 1) for name, value in figures.items()}
            CEILINGS.write_text(json.dumps(ceilings, indent=2) + "\n")
        for name, value in figures.items():
            note(f"{name}: {value:.1f}, ceiling {ceilings[name]}")
        outside = {name: value for name, value in figures.items() if not 0 < value <= ceilings[name]}
        assert not outside, "If the new cost is intended, run tests/cost/run --reset and commit ceilings.json."
    return with_ceilings


def traced(broker):
    """With -D the broker is the child, so that killing it ends strace too."""
    return ["strace", "-Dfqq", "-e", "raw=all", "-o", broker.dir + ".trace"]


def trace_reader():
    """A function that counts a cluster's system calls since its previous call."""
    positions = Counter()

    def take(cluster):
        calls = Counter()
        for broker in cluster.brokers:
            text = Path(broker.dir + ".trace").read_text()[positions[broker.id]:]
            positions[broker.id] += len(text)
            calls.update(re.findall(r"^\d+ +(\w+)\(", text, re.MULTILINE))
        del calls["clock_gettime"]  # a system call only on machines whose clock the vDSO cannot read
        return calls
    return take


def test_syncs_per_new_replica(bench, tmp_path, note):
    """A broker avoids syncfs while the machine has much to write, so these brokers see an idle machine's meminfo."""
    meminfo = tmp_path / "meminfo"
    meminfo.write_text(re.sub(r"(Dirty|Writeback): +\d+", r"\1: 0", Path("/proc/meminfo").read_text()))
    idle = [*UNSHARE, "--mount", "sh", "-ec", 'mount --bind "$0" /proc/meminfo; exec "$@"', meminfo]

    def wrap(broker):
        return [*idle, *traced(broker), "--seccomp-bpf", "-e", "trace=" + ",".join(SYNCS)]

    def segments():
        return sum(len(list(Path(broker.dir).glob("wide-*/*.log"))) for broker in cluster.brokers)
    take = trace_reader()
    cluster, producer = start(bench, wrap)
    time.sleep(1.5)  # a broker creates fewer logs at once for a second after an append
    take(cluster)
    error, message = producer.connection.create_topic("wide", NEW_PARTITIONS, 3, timeout_ms=60000)
    if error:
        raise Failure(f"CreateTopics: error {error}: {message}")
    wait_until("all new logs", lambda: segments() == 3 * NEW_PARTITIONS, 180, 0.5)
    wait_until("an open log", lambda: any(not producer.connection.end_offset("wide", p)[0] for p in range(3)), 180)
    syncs = take(cluster).total() / (3 * NEW_PARTITIONS)
    note(f"{syncs:.3f}, ceiling {CREATION_SYNCS_MAX}")
    assert 0 < syncs <= CREATION_SYNCS_MAX


def test_bytes_written_per_byte(bench, tmp_path, note):
    """What the brokers' write threads write per byte that they store, once the journal limits the rate."""
    def written():
        threads = [t for b in cluster.brokers for t in Path(f"/proc/{b.process.pid}/task").iterdir()
                   if (t / "comm").read_text() == "kv-data\n"]
        return sum(int(re.search(r"wchar: (\d+)", (t / "io").read_text())[1]) for t in threads)

    def measure():
        before = written()
        for _ in range(10):
            response = producer.connection.call(wire.PRODUCE, 3, body).data
            if any(error for _, error, _ in struct.iter_unpack(">ihq8x", response[-4 - 22 * PARTITIONS:-4])):
                raise Failure("a Produce request failed")
        return (written() - before) / (3 * 10 * PARTITIONS * len(batch))
    batch = wire.batch([b"x" * 1000] * 48)
    entries = [struct.pack(">ii", p, len(batch)) + batch for p in range(PARTITIONS)]
    body = struct.pack(">hhii", -1, -1, 60000, 1) + wire.string("cost") + wire.array(entries)
    shim = disk.Shim(str(BUILD / "tests/chaos/libshim.so"), str(tmp_path / "rules"))
    cluster, producer = start(bench, lambda _: shim.wrap())
    producer.send([producer.request(1, 1, 1) for _ in range(REQUESTS)])
    shim.arm(disk.SYNC, disk.STALL, "kvorum.journal.", times=disk.ALWAYS, stall_ms=100)
    ratio = poll(measure, 60, 0, lambda ratio: ratio <= BYTES_PER_BYTE_MAX)
    note(f"{ratio:.2f}, ceiling {BYTES_PER_BYTE_MAX}")
    assert 1 <= ratio <= BYTES_PER_BYTE_MAX


@pytest.mark.smoke
def test_instructions(bench, compare):
    def wrap(broker):
        return ["valgrind", "-q", "--tool=callgrind", f"--callgrind-out-file={broker.dir}.out",
                f"--vgdb-prefix={broker.dir}.vgdb"] if broker.id == 1 else []

    def take(cluster):
        subprocess.run(["vgdb", f"--vgdb-prefix={cluster.broker(1).dir}.vgdb", "dump"], check=True,
                       capture_output=True, timeout=60)
        dump = max(Path(cluster.dir).glob("*.out.*"), key=lambda path: int(path.suffix[1:]))
        return int(re.search(r"^totals: (\d+)", dump.read_text(), re.MULTILINE)[1])
    executed = count(bench, wrap, take)
    compare({f"{name}: leader's instructions per record": min(executed[name]) / (REQUESTS * partitions * records)
             for name, (partitions, records, _) in INPUTS.items()})


@pytest.mark.smoke
def test_system_calls(bench, compare):
    calls, figures = count(bench, traced, trace_reader()), {}
    for name, passes in calls.items():
        fewest = min(passes, key=Counter.total)
        print(f"{name}:", [c.total() / REQUESTS for c in passes], ", ".join(f"{n / REQUESTS:g} {call}" for call, n in fewest.most_common(10)))
        figures[f"{name}: system calls per request"] = fewest.total() / REQUESTS
        figures[f"{name}: syncs per request"] = min(sum(c[s] for s in SYNCS) for c in passes) / REQUESTS
    figures["one record: wake-ups by the disk per request"] = min(c["write"] for c in calls["one record"]) / REQUESTS
    compare(figures)
    assert not any(c["syncfs"] + c["sync"] for passes in calls.values() for c in passes), "a whole file system was synced"
