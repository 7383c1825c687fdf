"""Lists and measures a node's segment files, finds the batches in them, and corrupts those."""
import contextlib
import struct
from dataclasses import dataclass
from pathlib import Path

HEADER = struct.Struct(">qiibIhi")  # base offset, length, leader epoch, magic, CRC, attributes, last offset delta
LENGTH_END = 12


@dataclass(frozen=True)
class Batch:
    path: Path
    position: int
    size: int
    first: int
    last: int

    @property
    def offsets(self):
        return range(self.first, self.last + 1)


def segments(node, topic, partition=0):
    return sorted(Path(node.dir, f"{topic}-{partition}").glob("*.log"))


def segment_bytes(directory: str | Path, partitions: str) -> int:
    """The size of the segments in the folders that match `partitions`. The broker may be running."""
    while True:
        with contextlib.suppress(FileNotFoundError):  # the broker has just removed a segment, so the listing is out of date
            return sum(path.stat().st_size for path in Path(directory).glob(f"{partitions}/*.log"))


def batches(path):
    """Up to the first header that is not one, such as preallocated space."""
    with open(path, "rb") as f:
        position = 0
        while len(header := f.read(HEADER.size)) == HEADER.size:
            base, length, _, magic, _, _, delta = HEADER.unpack(header)
            if magic != 2 or length <= 0:
                return
            yield Batch(Path(path), position, LENGTH_END + length, base, base + delta)
            position = f.seek(position + LENGTH_END + length)


def flip_bit(path, position, bit=0):
    with open(path, "r+b") as f:
        f.seek(position)
        (byte,) = f.read(1)
        f.seek(position)
        f.write(bytes([byte ^ (1 << bit)]))


def corrupt(node, topic, offset, partition=0, at=None):
    """Flips a bit in the batch that holds the offset, and returns that Batch. `at` is a position in it; by default its last byte.

    A running broker may serve the batch from its memory, and one that was killed may restore it from its journal."""
    batch = next(b for path in segments(node, topic, partition) for b in batches(path) if offset in b.offsets)
    flip_bit(batch.path, batch.position + (batch.size - 1 if at is None else at))
    return batch
