"""Breaks down the bytes written to the first cloud volume by their kind, from the kernel's trace of block requests. Needs root."""
import bisect
import collections
import contextlib
import os
import re
import tempfile
from collections.abc import Iterator
from pathlib import Path

import cloud
import machine
import sustained

SECTOR = 512
KINDS = {"segments": "in segments", "journal": "in the journal", "file_system_log": "in the file system's log",
         "metadata": "of the file system's metadata", "others": "in other files"}
REQUEST = re.compile(r"block_bio_queue: \S+ F?W(\w*) (\d+) \+ (\d+) .*\[(.*)\]$", re.MULTILINE)


@contextlib.contextmanager
def traced(volume: cloud.Volume) -> Iterator[Path]:
    """Yields the file that has the volume's requests so far."""
    with tempfile.TemporaryDirectory() as top, contextlib.ExitStack() as stack:
        machine.output("mount", "-t", "tracefs", "nodev", top)
        stack.callback(machine.output, "umount", top)
        instance = Path(top, "instances", f"kvorum-{os.getpid()}")
        instance.mkdir()
        stack.callback(instance.rmdir)
        device = os.stat(volume.device).st_rdev
        (instance / "buffer_size_kb").write_text("32768")
        (instance / "events/block/block_bio_queue/filter").write_text(f"dev == {os.major(device) << 20 | os.minor(device)}")
        (instance / "events/block/block_bio_queue/enable").write_text("1")
        yield instance / "trace"


def extents(top: Path, pattern: str, kind: str) -> list[tuple[int, int, str]]:
    """The first and last sector of each extent of the matching files."""
    table = machine.output("filefrag", "-e", f"-b{SECTOR}", *top.rglob(pattern))
    return [(int(first), int(last), kind) for first, last in re.findall(r"^ *\d+: *\d+\.\. *\d+: *(\d+)\.\. *(\d+):", table, re.MULTILINE)]


class Meter(sustained.Meter):
    """Also gives the bytes of each of KINDS per byte stored."""

    def __init__(self, used: list[cloud.Volume] | None = None) -> None:
        self.volume, self.stack = cloud.volumes()[0], contextlib.ExitStack()
        self.trace = self.stack.enter_context(traced(self.volume))
        super().__init__(used)

    def finish(self, stored: int) -> dict[str, float]:
        with self.stack:
            report: dict[str, float] = super().finish(stored)
            requests = REQUEST.findall(self.trace.read_text())
        known = sorted(extents(self.volume.path, "kvorum.journal.[0-9]*", "journal") + extents(self.volume.path, "*.log", "segments"))
        sizes = collections.Counter[str]()
        for flags, sector, count, thread in requests:
            _, last, kind = known[max(bisect.bisect_right(known, int(sector), key=lambda extent: extent[0]) - 1, 0)]
            if thread.startswith("jbd2"):
                kind = "file_system_log"
            elif "M" in flags:
                kind = "metadata"
            elif not known[0][0] <= int(sector) <= last:
                kind = "others"
            sizes[kind] += int(count) * SECTOR
        return report | {kind: sizes[kind] / stored for kind in KINDS}
