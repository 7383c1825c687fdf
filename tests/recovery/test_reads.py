"""How much a compaction and a start after a kill read. tests/bench/storage.py measures the same at full size."""
from pathlib import Path

import pytest
import wire
from admin_command import Admin
from load import wait_until
from segments import batches, corrupt, segments


def has_logged(node, text):
    return text in node.read_log(errors="replace")


def test_compaction_of_many_keys_reads_the_log_a_few_times(new_cluster, note):
    keys = 200_000  # six times what the map holds
    cluster = new_cluster(1, {"log.cleaner.dedupe.buffer.size": 1 << 20, "log.cleaner.backoff.ms": 100, "kvorum.scrub.interval.ms": 0})
    node, admin = cluster.broker(1), Admin(cluster.binary, cluster.brokers)
    admin("topic", "create", "orders", "-p", "1", "-r", "1", "-c", "segment.bytes=4194304")
    for turn in range(2):
        admin("produce", "orders", "-K", ":", lines=[f"key-{i}:{turn * keys + i:030}" for i in range(keys)])
    *closed, active = segments(node, "orders")
    size, before = sum(path.stat().st_size for path in closed), node.read_bytes()
    admin("topic", "alter", "orders", "-c", "cleanup.policy=compact", "--yes")
    wait_until("the compaction", lambda: has_logged(node, "event=compacted tp=orders-0"), 300)
    ratio = (node.read_bytes() - before) / size
    note(f"{ratio:.2f} bytes read per byte")
    assert ratio < 3
    assert [int(value) for value in admin.read("orders")] == list(range(int(active.stem) - keys, 2 * keys))
    assert not list(active.parent.glob("*.cleaned"))


def fill(cluster, partitions, count):
    """With batches that are too large for the journal, which a start reads too."""
    batch = wire.batch([bytes(140_000)])
    with cluster.broker(1).connect(60) as client:
        assert client.create_topic("orders", assignments=[[b.id for b in cluster.brokers]] * partitions)[0] == wire.NONE
        for partition in list(range(partitions)) * count:
            wait_until("an append", lambda p=partition: client.produce("orders", p, batch, timeout_ms=50000)[0] == wire.NONE, 60)


def is_saved(node, partition):
    """A savepoint holds the header of its last batch."""
    *_, last = batches(segments(node, "orders", partition)[-1])
    savepoint = last.path.with_name("savepoint")
    with open(last.path, "rb") as segment:
        segment.seek(last.position)
        return savepoint.exists() and segment.read(61) in savepoint.read_bytes()


@pytest.mark.parametrize(("partitions", "count"), [(1, 200), (20, 4)])
def test_a_start_after_a_kill_reads_little(new_cluster, note, partitions, count):
    cluster = new_cluster(1, {"kvorum.scrub.interval.ms": 0})
    node = cluster.broker(1)
    fill(cluster, partitions, count)
    wait_until("the savepoints", lambda: all(is_saved(node, p) for p in range(partitions)), 120)
    node.kill()
    node.start()
    admin = Admin(cluster.binary, cluster.brokers)
    admin.run("health", "--wait", timeout="120s")
    share = node.read_bytes() / sum(path.stat().st_size for p in range(partitions) for path in segments(node, "orders", p))
    note(f"{share:.2%} read")
    assert share < 0.1
    assert len(admin.read("orders")) == partitions * count


def test_records_and_producers_survive_a_kill_after_a_move_a_trim_and_the_trash(bench):
    cluster = bench.cluster(1)
    node, admin = cluster.broker(1), Admin(cluster.binary, cluster.brokers)
    disks = [Path(node.dir) / name for name in "ab"]
    node.write_config(bench.settings({"log.dirs": ",".join(map(str, disks))}))
    bench.start(cluster)
    admin("topic", "create", "orders", "-p", "1", "-r", "1")
    values = [str(i) * 70_000 for i in range(4)]

    def send(batch, offset):
        with node.connect(60) as client:
            wait_until(f"the batch is at {offset}", lambda: client.produce("orders", 0, batch)[:2] == (wire.NONE, offset), 60)

    def append_and_kill(offset, start, *commands):
        batch = wire.batch([values[offset].encode()], producer=(7, 0, offset))
        send(batch, offset)
        wait_until("the savepoint", lambda: any(batch[17:61] in p.read_bytes() for p in Path(node.dir).glob("*/orders-0/savepoint")), 120)
        for command in commands:
            admin(*command, "--yes")
        node.kill()
        node.start()
        admin.run("health", "--wait", timeout="120s")
        send(batch, offset)
        assert admin.read("orders") == values[start:offset + 1]

    append_and_kill(0, 0)
    other = next(disk for disk in disks if not (disk / "orders-0").exists())
    append_and_kill(1, 0, ("dir", "move", "1", str(other), "orders:0"))
    append_and_kill(2, 1, ("topic", "trim", "orders", "--before-offset", "1"))
    append_and_kill(3, 1, ("topic", "rm", "orders"), ("topic", "restore", "orders"))


@pytest.mark.parametrize("layout", ["separate-mtls"])
def test_the_scrub_repairs_what_the_start_has_skipped(bench, new_cluster):
    cluster = new_cluster(3, {"kvorum.scrub.interval.ms": 2000})
    node = cluster.broker(3)
    fill(cluster, 1, 8)
    wait_until("the savepoint", lambda: segments(node, "orders")[0].stat().st_size > 8 * 140_000 and is_saved(node, 0), 120)
    node.kill()
    intact = segments(node, "orders")[0].read_bytes()
    bad = corrupt(node, "orders", 3)
    node.start()
    wait_until("the repair", lambda: has_logged(node, "event=repaired tp=orders-0 from=3 to=4 "), 120)
    assert bad.path.read_bytes() == intact
