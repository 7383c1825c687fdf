"""With I/O threads, validation keeps the memory bound, and treats ordinary batches as it does without them."""
import gzip
import random
import select
import struct
from contextlib import ExitStack
from pathlib import Path

import wire
from load import wait_until
from test_fetch_isolation import create

MIB = 1 << 20
THREADS = {"num.network.threads": 8, "num.io.threads": 16}


def gzip_batch(value):
    body = bytes(3) + wire.varint(-1) + wire.varint(len(value)) + value + bytes(1)
    tail = wire.batch([b""], attributes=1)[21:61] + gzip.compress(wire.varint(len(body)) + body, 1)
    return struct.pack(">qiibI", 0, 9 + len(tail), -1, 2, wire.crc32c(tail)) + tail


def send_to_each(stack, broker, topic, partitions, records):
    clients = [stack.enter_context(broker.connect(300)) for _ in range(partitions)]
    for p, c in enumerate(clients):
        c.send_produce(topic, p, records, timeout_ms=300000)
    return clients


def test_recompression_keeps_the_memory_bound(new_cluster, note):
    """Each of these encoders takes over 10 MB."""
    broker = new_cluster(1, THREADS | {"kvorum.memory.max.bytes": 64 * MIB}).broker(1)
    with ExitStack() as stack:
        create(stack.enter_context(broker.connect(120)), "t", 16, {"compression.type": "zstd", "compression.zstd.level": "12"})
        for c in send_to_each(stack, broker, "t", 16, wire.batch([random.randbytes(450000).hex().encode()])):
            assert c.receive_produce() == (wire.NONE, 0)
    peak = int(Path(f"/proc/{broker.process.pid}/status").read_text().split("VmHWM:")[1].split()[0]) << 10
    note(f"peak: {peak // MIB} MiB")
    assert peak < (64 + 48) * MIB


def test_a_compressible_batch_passes_large_ones(new_cluster):
    """The compressible batch has 5 KB that expand to 300 KB, and the large batches take turns on one thread."""
    broker = new_cluster(1, THREADS).broker(1)
    with ExitStack() as stack:
        c = stack.enter_context(broker.connect(300))
        create(c, "large", 100)
        create(c, "small", 1)
        records = gzip_batch(random.randbytes(4200) + bytes(300000))
        large = send_to_each(stack, broker, "large", 100, gzip_batch(bytes(60 * MIB)))
        assert select.select([each.socket for each in large], [], [], 300)[0]
        assert c.produce("small", 0, records, timeout_ms=300000) == (wire.NONE, 0)
        ends = c.request("ListOffsets", 1, replica_id=-1, topics=[
            {"name": "large", "partitions": [{"partition_index": p, "timestamp": -1} for p in range(100)]}])
        assert sum(p["offset"] for p in ends["topics"][0]["partitions"]) < 80


def test_unacknowledged_batches_outlast_their_connections(new_cluster):
    broker = new_cluster(1, THREADS).broker(1)
    records = gzip_batch(random.randbytes(8000) + bytes(300000))
    with broker.connect(120) as c:
        create(c, "t", 1)
        for _ in range(20):
            with broker.connect(120) as producer:
                for _ in range(3):
                    producer.send_produce("t", 0, records, acks=0)
        wait_until("all are in the log", lambda: c.end_offset("t", 0), accept=lambda end: end == (wire.NONE, 60))


def test_small_requests_pass_a_backlog_of_batches(new_cluster):
    """The request memory holds 115 of these batches, and they are recompressed slowly."""
    cluster = new_cluster(1, THREADS | {"kvorum.memory.max.bytes": 16 * MIB, "socket.request.max.bytes": 4 * MIB,
                                        "kvorum.connections.memory.max.bytes": 16 * MIB})
    records = gzip_batch(bytes(random.choices(b"ab", k=250000)))
    with ExitStack() as stack:
        c = stack.enter_context(cluster.broker(1).connect(300))
        create(c, "slow", 1, {"compression.type": "zstd", "compression.zstd.level": "19"})
        for producer in [stack.enter_context(cluster.broker(1).connect(300)) for _ in range(300)]:
            producer.send_produce("slow", 0, records, timeout_ms=300000)
        wait_until("the limit", lambda: "request_memory" in cluster.broker(1).read_log())
        error, end = c.end_offset("slow", 0)
        assert error == wire.NONE and end < 150
