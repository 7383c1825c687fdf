"""Builds record batches, and parses them into everything that a client can see. aiokafka does the codecs and checksums."""
import struct

from aiokafka.record.default_records import (
    DefaultRecordBatch,
    DefaultRecordBatchBuilder,
)

CODECS = ("none", "gzip", "snappy", "lz4", "zstd")
HEADER = struct.Struct(">qiibIhiqqqhii")
LOG_APPEND_TIME, TRANSACTIONAL, CONTROL, DELETE_HORIZON = 0x08, 0x10, 0x20, 0x40


def build(records, codec="none", producer=(-1, -1, -1), transactional=False):
    """records are (timestamp, key, value, headers). producer is (id, epoch, first sequence)."""
    builder = DefaultRecordBatchBuilder(2, CODECS.index(codec), transactional, *producer, 1 << 20)
    for delta, record in enumerate(records):
        builder.append(delta, *record)
    return bytes(builder.build())


def text(data):
    return None if data is None else bytes(data).decode("latin-1")


def parse(data):
    """The complete batches, and whether an incomplete one follows them."""
    batches, at = [], 0
    while at + HEADER.size <= len(data):
        base, size, epoch, magic, _, flags, last, first_ms, max_ms, producer, producer_epoch, sequence, _ = HEADER.unpack_from(data, at)
        if at + 12 + size > len(data):
            break
        batch = DefaultRecordBatch(data[at:at + 12 + size])
        at += 12 + size
        intact = batch.validate_crc()
        # A marker's value has its coordinator's epoch, which counts the moves of earlier scripts too.
        records = [{"offset": r.offset, "timestamp": r.timestamp, "key": text(r.key), "value": None if flags & CONTROL else text(r.value),
                    "headers": [f"{name}={text(value)}" for name, value in r.headers]} for r in batch]
        batches.append({
            "base_offset": base, "last_offset": base + last, "leader_epoch": epoch, "magic": magic, "intact": intact,
            "codec": CODECS[flags & 7], "log_append_time": bool(flags & LOG_APPEND_TIME), "transactional": bool(flags & TRANSACTIONAL),
            "control": bool(flags & CONTROL), "delete_horizon": bool(flags & DELETE_HORIZON), "base_timestamp": first_ms,
            "max_timestamp": max_ms, "producer_id": producer, "producer_epoch": producer_epoch, "base_sequence": sequence,
            "records": records})
    return batches, at < len(data)
