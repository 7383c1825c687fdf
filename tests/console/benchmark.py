"""A search through a whole topic against `kvorum consume` to /dev/null, on three brokers, from the page cache.
The exit status is 1 if a search takes more than twice as long, or more memory than deploy/docs/console.md states.
Then the same search through small records with Long keys and windowed ones, which start like a schema id, against text keys.
With schemas in the registry, it may take 1.5 times as long."""
import argparse
import contextlib
import json
import random
import re
import statistics
import struct
import subprocess
import sys
import time
from collections.abc import Callable, Iterator, Mapping
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path

from brokers import free_ports
from programs import KVORUM
from served import ServedCluster

RECORD_BYTES = 1000
BLOCK_RECORDS = 10_000  # one of them matches
NEEDLE = "refund-4711"
RATIO_MAX = 2
QUERY_BYTES_MAX = 32 << 20
BROKER_BYTES_MAX = 256 << 20
KEYS_RATIO_MAX = 1.5
KEYS_VALUE_BYTES = 100
SCHEMAS = 200
KEYS: dict[str, Callable[[int], bytes]] = {
    "text": lambda number: str(number).encode(),
    "long": lambda number: struct.pack(">q", number),
    "windowed": lambda number: struct.pack(">qq", number, 1700000000000)}


def block() -> bytes:
    rng = random.Random(1)

    def record(status: str) -> str:
        items = [{"sku": f"A-{rng.randrange(10**6)}", "count": rng.randrange(9), "Note": rng.randbytes(8).hex()} for _ in range(14)]
        return json.dumps({"id": rng.randrange(10**9), "status": status, "items": items}).ljust(RECORD_BYTES) + "\n"
    return "".join(record("paid" if i else NEEDLE) for i in range(BLOCK_RECORDS)).encode()


def fill(cluster: ServedCluster, blocks: int, codec: str) -> None:
    cluster.admin("topic", "create", "orders", "-p", 6, "-r", 1)
    data = block()
    with subprocess.Popen([KVORUM, "produce", "orders", "-b", cluster.bootstrap(), "--codec", codec], stdin=subprocess.PIPE) as producer:
        assert producer.stdin
        for _ in range(blocks):
            producer.stdin.write(data)
    assert producer.returncode == 0


def consume(cluster: ServedCluster, blocks: int) -> None:
    subprocess.run([KVORUM, "consume", "orders", "-b", cluster.bootstrap(), "--count", str(blocks * BLOCK_RECORDS)],
                   stdout=subprocess.DEVNULL, check=True)


def search(cluster: ServedCluster, blocks: int, start: str, topic: str = "orders") -> None:
    """With the page's defaults: anywhere in the record, in any case, and 50 matches at most in a response."""
    params = {"topic": topic, "text": NEEDLE.upper(), "match": "ignore-case", "from": start}
    matches = offsets = 0
    while params.get("partition", True):
        result = cluster.api("search", **params)
        matches += len(result["records"])
        offsets += result["searched_offsets"]
        params["partition"] = result["next"]
    assert (matches, offsets) == (blocks, blocks * BLOCK_RECORDS)


def peak_bytes(pid: object) -> int:
    found = re.search(r"VmHWM:\s+(\d+)", Path(f"/proc/{pid}/status").read_text())
    return int(found[1]) * 1024 if found else 0


def query_peaks(broker_pid: int) -> Iterator[int]:
    """A new child shares the broker's memory until it has executed the query program and taken its name."""
    for children in Path(f"/proc/{broker_pid}/task").glob("*/children"):
        for pid in children.read_text().split():
            with contextlib.suppress(OSError):
                if Path(f"/proc/{pid}/comm").read_text() == "kvorum-query\n":
                    yield peak_bytes(pid)


def memory(cluster: ServedCluster, run: Callable[[], None]) -> tuple[int, int]:
    """The peak RSS of the largest query process and of the largest broker. Sampling costs time, so this run is not timed."""
    pids, query = [b.process.pid for b in cluster.brokers], 0
    for pid in pids:
        Path(f"/proc/{pid}/clear_refs").write_text("5")
    with ThreadPoolExecutor() as pool:
        running = pool.submit(run)
        while not running.done():
            query = max([query, *query_peaks(pids[0])])
            time.sleep(0.005)
        running.result()
    return query, max(map(peak_bytes, pids))


def timed(runs: Mapping[str, Callable[[], None]], rounds: int) -> dict[str, list[float]]:
    seconds: dict[str, list[float]] = {name: [] for name in runs}
    for _ in range(rounds):
        for name, run in runs.items():
            began = time.monotonic()
            run()
            seconds[name].append(time.monotonic() - began)
    return seconds


def against_consume(args: argparse.Namespace) -> bool:
    blocks = max(1, args.megabytes * 10**6 // (BLOCK_RECORDS * RECORD_BYTES))
    with ServedCluster(settings={"kvorum.memory.max.bytes": BROKER_BYTES_MAX, "broker.session.timeout.ms": 30000}).running() as cluster:
        fill(cluster, blocks, args.compression)
        runs = {"kvorum consume": partial(consume, cluster, blocks),
                **{f"search, {start} first": partial(search, cluster, blocks, start) for start in ("oldest", "newest")}}
        peaks = {name: memory(cluster, run) for name, run in runs.items()}
        seconds = timed(runs, args.rounds)
    ok = True
    print(f"{'':22}{'median s':>9}{'ratio':>7}{'query MiB':>11}{'broker MiB':>12}  rounds")
    for name, (query, broker) in peaks.items():
        median = statistics.median(seconds[name])
        ratio = median / statistics.median(seconds["kvorum consume"])
        print(f"{name:22}{median:9.2f}{ratio:7.2f}{query / 2**20:11.1f}{broker / 2**20:12.1f} ", *(f"{s:.2f}" for s in seconds[name]))
        ok &= ratio <= RATIO_MAX and query <= QUERY_BYTES_MAX and broker <= BROKER_BYTES_MAX and (query > 0) == ("search" in name)
    return ok


def fill_keyed(cluster: ServedCluster, kind: str, blocks: int) -> None:
    """Half of the keys are numbers with 9 digits, whose first bytes look like the id of a registered schema. The others have 12 digits."""
    rng, producer = random.Random(1), cluster.producer({"linger.ms": 50})
    cluster.admin("topic", "create", kind, "-p", 6, "-r", 1)
    for _ in range(blocks):
        for i in range(BLOCK_RECORDS):
            number = rng.randrange(10**8, 10**9) if i % 2 else rng.randrange(10**11, 10**12)
            producer.produce(kind, json.dumps({"status": "paid" if i else NEEDLE}).ljust(KEYS_VALUE_BYTES), KEYS[kind](number), partition=i % 6)
        assert producer.flush(90) == 0


def against_text_keys(args: argparse.Namespace) -> bool:
    blocks = max(1, args.keyed_records // BLOCK_RECORDS)
    settings = {"kvorum.registry.listener": f"127.0.0.1:{free_ports(1)[0]}"}
    with ServedCluster(1, settings).running() as cluster:
        for i in range(SCHEMAS):
            cluster.admin("schema", "add", f"other{i}-value", "-", "--type", "avro",
                          input=json.dumps({"type": "record", "name": f"R{i}", "fields": [{"name": "id", "type": "long"}]}))
        for kind in KEYS:
            fill_keyed(cluster, kind, blocks)
        seconds = timed({kind: partial(search, cluster, blocks, "oldest", kind) for kind in KEYS}, args.rounds)
    ratios = {kind: statistics.median(seconds[kind]) / statistics.median(seconds["text"]) for kind in KEYS}
    print(f"{'':22}{'median s':>9}{'ratio':>7}  rounds")
    for kind, ratio in ratios.items():
        print(f"{f'search, {kind} keys':22}{statistics.median(seconds[kind]):9.2f}{ratio:7.2f} ", *(f"{s:.2f}" for s in seconds[kind]))
    return max(ratios.values()) <= KEYS_RATIO_MAX


def main() -> int:
    parts = {"consume": against_consume, "keys": against_text_keys}
    parser = argparse.ArgumentParser(prog="tests/console/benchmark", description=__doc__)
    parser.add_argument("--only", choices=parts, help="run one of the two comparisons")
    parser.add_argument("--megabytes", type=int, default=1000, help="of record values (default: 1000)")
    parser.add_argument("--keyed-records", type=int, default=2_000_000, help="for each kind of key (default: 2000000)")
    parser.add_argument("--compression", default="none")
    parser.add_argument("--rounds", type=int, default=3)
    args = parser.parse_args()
    results = [part(args) for name, part in parts.items() if args.only in (None, name)]
    return 0 if all(results) else 1


if __name__ == "__main__":
    sys.exit(main())
