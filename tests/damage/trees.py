"""Copies of a folder in memory, and the names of all files that appear in one."""
import ctypes
import os
import select
import shutil
import struct
import threading
from pathlib import Path
from typing import NamedTuple

IN_MOVED_TO, IN_CREATE, IN_Q_OVERFLOW, IN_ISDIR = 0x80, 0x100, 0x4000, 0x40000000
EVENT = struct.Struct("iIII")
SPARSE_FROM = 1 << 20


class File(NamedTuple):
    data: bytes
    zeros: int = 0  # after the data; most of a journal is zeros


def read_file(path):
    data = path.read_bytes()
    if len(data) < SPARSE_FROM or not data.endswith(bytes(len(data) - SPARSE_FROM)):
        return File(data)
    used = data[:SPARSE_FROM].rstrip(b"\0")
    return File(used, len(data) - len(used))


def read(root, pattern="*"):
    """A tree: {relative path: File}"""
    return {str(path.relative_to(root)): read_file(path) for path in sorted(root.rglob(pattern)) if path.is_file()}


def write(root, tree):
    for name, file in tree.items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        with open(root / name, "wb") as f:
            f.write(file.data)
            f.truncate(len(file.data) + file.zeros)


def remove(path):
    if path.is_dir():
        shutil.rmtree(path)
    else:
        path.unlink(missing_ok=True)


def below(tree, path):
    """The file, or all files in the folder."""
    return {name: file for name, file in tree.items() if f"{name}/".startswith(f"{path}/")}


class Watcher:
    """Uses inotify, so it also sees short-lived files, unless they are gone within a moment of their folder's creation."""

    def __init__(self, root):
        self.root, self.folders, self.names, self.overflowed = root, {}, set(), False
        self.libc = ctypes.CDLL(None)
        self.fd = self.libc.inotify_init1(os.O_CLOEXEC)
        assert self.fd >= 0, "no inotify instance is left"
        self.stopping = threading.Event()
        self._add(root)
        self.thread = threading.Thread(target=self._run, daemon=True)
        self.thread.start()

    def _add(self, folder):
        self.folders[self.libc.inotify_add_watch(self.fd, os.fsencode(folder), IN_CREATE | IN_MOVED_TO)] = folder
        _, folders, files = next(os.walk(folder), (None, [], []))
        self.names.update(f"{folder}/{name}" for name in files)
        for name in folders:
            self._add(f"{folder}/{name}")

    def _take(self, events):
        at = 0
        while at < len(events):
            watch, mask, _, size = EVENT.unpack_from(events, at)
            at += EVENT.size + size
            self.overflowed |= bool(mask & IN_Q_OVERFLOW)
            if size:
                path = self.folders[watch] + "/" + os.fsdecode(events[at - size:at].rstrip(b"\0"))
                (self._add if mask & IN_ISDIR else self.names.add)(path)

    def _run(self):
        while (ready := select.select([self.fd], [], [], 0.1)[0]) or not self.stopping.is_set():
            if ready:
                self._take(os.read(self.fd, 1 << 16))

    def finish(self):
        """The relative paths of all files that were there at some time."""
        assert self.thread.is_alive()
        self.stopping.set()
        self.thread.join()
        os.close(self.fd)
        assert not self.overflowed
        return {str(Path(name).relative_to(self.root)) for name in self.names}
