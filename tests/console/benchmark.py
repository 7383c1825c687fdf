"""A search through a whole topic against `kvorum consume` to /dev/null, on three brokers, from the page cache.
The exit status is 1 if a search takes more than twice as long, or more memory than deploy/docs/console.md states."""
import argparse
import contextlib
import json
import random
import re
import statistics
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path

from programs import KVORUM
from served import ServedCluster

RECORD_BYTES = 1000
BLOCK_RECORDS = 10_000  # one of them matches
NEEDLE = "refund-4711"
RATIO_MAX = 2
QUERY_BYTES_MAX = 32 << 20
BROKER_BYTES_MAX = 256 << 20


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


def search(cluster: ServedCluster, blocks: int, start: str) -> None:
    """With the page's defaults: anywhere in the record, in any case, and 50 matches at most in a response."""
    params = {"topic": "orders", "text": NEEDLE.upper(), "match": "ignore-case", "from": start}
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


def main() -> int:
    parser = argparse.ArgumentParser(prog="tests/console/benchmark", description=__doc__)
    parser.add_argument("--megabytes", type=int, default=1000, help="of record values (default: 1000)")
    parser.add_argument("--compression", default="none")
    parser.add_argument("--rounds", type=int, default=3)
    args = parser.parse_args()
    blocks = max(1, args.megabytes * 10**6 // (BLOCK_RECORDS * RECORD_BYTES))
    with ServedCluster(settings={"kvorum.memory.max.bytes": BROKER_BYTES_MAX, "broker.session.timeout.ms": 30000}).running() as cluster:
        fill(cluster, blocks, args.compression)
        runs = {"kvorum consume": partial(consume, cluster, blocks),
                **{f"search, {start} first": partial(search, cluster, blocks, start) for start in ("oldest", "newest")}}
        peaks = {name: memory(cluster, run) for name, run in runs.items()}
        seconds: dict[str, list[float]] = {name: [] for name in runs}
        for _ in range(args.rounds):
            for name, run in runs.items():
                began = time.monotonic()
                run()
                seconds[name].append(time.monotonic() - began)
    ok = True
    print(f"{'':22}{'median s':>9}{'ratio':>7}{'query MiB':>11}{'broker MiB':>12}  rounds")
    for name, (query, broker) in peaks.items():
        median = statistics.median(seconds[name])
        ratio = median / statistics.median(seconds["kvorum consume"])
        print(f"{name:22}{median:9.2f}{ratio:7.2f}{query / 2**20:11.1f}{broker / 2**20:12.1f} ", *(f"{s:.2f}" for s in seconds[name]))
        ok &= ratio <= RATIO_MAX and query <= QUERY_BYTES_MAX and broker <= BROKER_BYTES_MAX and (query > 0) == ("search" in name)
    return 0 if ok else 1


if __name__ == "__main__":
    sys.exit(main())
