"""The broker's own settings for compression and fetch sessions reach the request path."""
import gzip
import struct

import wire
from load import expect

HEAD_BYTES = 61
GZIP_FLAGS_AT, GZIP_SLOWEST = 8, 2  # a gzip stream says whether it was made at level 9


def gzipped(batch):
    tail = struct.pack(">h", 1) + batch[23:HEAD_BYTES] + gzip.compress(batch[HEAD_BYTES:])
    return struct.pack(">qiibI", 0, 9 + len(tail), -1, 2, wire.crc32c(tail)) + tail


def opens_session(connection):
    partitions = wire.array([wire.string("t") + wire.array([struct.pack(">iqqi", 0, 0, -1, 1)])])
    response = connection.call(wire.FETCH, 7, struct.pack(">iiiibii", -1, 0, 0, 1, 0, 0, 0) + partitions + wire.array([]))
    response.bytes(6)
    return response.take(">i") != 0


def test_broker_defaults(bench):
    cluster = bench.cluster(1, {"compression.type": "gzip", "compression.gzip.level": 9,
                                "max.decompressed.message.bytes": 1000, "max.incremental.fetch.session.cache.slots": 2})
    bench.start(cluster)
    batch = wire.batch([b"value " * 50000])
    with cluster.broker(1).connect() as c:
        c.create_topic("t", 1, 1)
        expect(c.produce("t", 0, batch) == (wire.NONE, 0), "the batch was refused")
        stored = c.fetch("t", 0, 0)[2][HEAD_BYTES:]
        expect(gzip.decompress(stored) == batch[HEAD_BYTES:], "recompression changed the records")
        expect(stored[GZIP_FLAGS_AT] == GZIP_SLOWEST, "compression.gzip.level had no effect")
        expect(c.produce("t", 0, gzipped(batch))[0] == wire.INVALID_RECORD, "max.decompressed.message.bytes had no effect")
        expect([opens_session(c) for _ in range(3)] == [True, True, False], "the cache does not have two slots")
