"""Work follows what changed, and not the number of other partitions or the size of a log."""
import re
import subprocess
from pathlib import Path

import wire
from load import wait_until
from test_cost import SETTINGS, trace_reader, traced

WIDE = 1000


def create(connection, name, partitions):
    wait_until("the topic", lambda: connection.create_topic(name, partitions, 1, timeout_ms=240000)[0] == wire.NONE, 240)
    wait_until("its last log", lambda: not connection.end_offset(name, partitions - 1)[0], 240)


def test_instructions_of_a_short_lived_topic(bench, note):
    def wrap(broker):
        # The results of disk threads commit the metadata, and create and delete the logs. Ticks would hide a difference.
        return ["valgrind", "-q", "--tool=callgrind", "--instr-atstart=no", f"--callgrind-out-file={broker.dir}.out",
                f"--vgdb-prefix={broker.dir}.vgdb", "--toggle-collect=srv_complete_durable", "--toggle-collect=srv_complete_job"]

    def tell(*words):
        subprocess.run(["vgdb", f"--vgdb-prefix={cluster.broker(1).dir}.vgdb", *words], check=True, capture_output=True, timeout=120)

    def cycle(name):
        create(connection, name, 3)
        assert connection.delete_topic(name, 240000) == wire.NONE
        wait_until("the deletion", lambda: not any(Path(cluster.broker(1).dir).glob(f"{name}-*")), 240)
        tell("dump")
        dump = max(Path(cluster.dir).glob("*.out.*"), key=lambda path: int(path.suffix[1:]))
        return int(re.search(r"^totals: (\d+)", dump.read_text(), re.MULTILINE)[1])
    cluster = bench.cluster(1, SETTINGS | {"kvorum.trash.retention.ms": 0}, wrap)
    bench.start(cluster)
    connection = cluster.broker(1).connect(300)
    tell("instrumentation", "on")
    empty = min(cycle(f"a{i}") for i in range(3))
    create(connection, "wide", WIDE)
    full = min(cycle(f"b{i}") for i in range(5))
    note(f"{empty} instructions on an empty broker, {full} beside {WIDE} partitions")
    assert 0 < full <= 1.3 * empty


def test_syncs_per_deleted_partition(bench, note):
    count = 320
    cluster = bench.cluster(1, SETTINGS | {"kvorum.trash.retention.ms": 0}, lambda b: [*traced(b), "--seccomp-bpf", "-e", "trace=fsync"])
    bench.start(cluster)
    connection, take = cluster.broker(1).connect(300), trace_reader()
    create(connection, "wide", count)
    take(cluster)
    assert connection.delete_topic("wide", 240000) == wire.NONE
    wait_until("the deletion", lambda: not any(Path(cluster.broker(1).dir).glob("wide-*")), 240)
    syncs = take(cluster).total() / count
    note(f"{syncs:.2f}")
    assert 0 < syncs < 0.8


def test_bytes_that_the_state_thread_reads_in_a_catch_up(bench, note):
    def read_bytes():
        return int(Path(f"/proc/{broker.process.pid}/task/{broker.process.pid}/io").read_text().split()[1])

    def fetch():
        before = read_bytes()
        response = connection.request("Fetch", 12, topics=[{"topic": "t", "partitions": [{"partition_max_bytes": 1 << 20}]}])
        return (read_bytes() - before) / len(response["responses"][0]["partitions"][0]["records"])
    cluster = bench.cluster(1, SETTINGS | {"num.network.threads": 1})  # the kernel also counts what sendfile reads
    bench.start(cluster)
    broker = cluster.broker(1)
    connection, batch = broker.connect(300), wire.batch([bytes(8000)])
    create(connection, "t", 1)
    for offset in range(140):
        assert connection.produce("t", 0, batch) == (wire.NONE, offset)
    large = wire.batch([bytes(1_000_000)])
    for _ in range(24):  # large batches push the earlier ones out of the broker's cache
        assert connection.produce("t", 0, large)[0] == wire.NONE
    ratio = min(fetch() for _ in range(3))
    note(f"{ratio:.3f}")
    assert ratio < 0.05
