"""Divides the bytes that the first cloud volume takes by kind, from the kernel's trace of block requests. It needs root."""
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
KINDS = {"segments": "in segments", "journal": "in journal entries", "growth": "of zeros for new journal files",
         "file_system_log": "in the file system's log", "metadata": "of the file system's metadata", "others": "in other files"}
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


def extents(files: list[Path], kind: str) -> list[tuple[int, int, str]]:
    """The first and last sector of each."""
    table = machine.output("filefrag", "-e", f"-b{SECTOR}", *files) if files else ""
    return [(int(first), int(last), kind) for first, last in re.findall(r"^ *\d+: *\d+\.\. *\d+: *(\d+)\.\. *(\d+):", table, re.MULTILINE)]


class Meter(sustained.Meter):
    """Also gives the bytes of each of KINDS per byte stored."""

    def __init__(self, used: list[cloud.Volume] | None = None) -> None:
        self.volume, self.stack = cloud.volumes()[0], contextlib.ExitStack()
        self.trace, self.journal_bytes = self.stack.enter_context(traced(self.volume)), self.journal_size()
        super().__init__(used)

    def journal(self) -> list[Path]:
        return list(self.volume.path.glob("**/kvorum.journal.[0-9]*"))

    def journal_size(self) -> int:
        return sum(path.stat().st_size for path in self.journal())

    def finish(self, stored: int) -> dict[str, float]:
        with self.stack:
            report: dict[str, float] = super().finish(stored)
            requests = REQUEST.findall(self.trace.read_text())
        known = sorted(extents(self.journal(), "journal") + extents(list(self.volume.path.glob("**/*.log")), "segments"))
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
        sizes["growth"] = self.journal_size() - self.journal_bytes
        sizes["journal"] -= sizes["growth"]
        return report | {kind: sizes[kind] / stored for kind in KINDS}
