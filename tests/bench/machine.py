"""The machine under the benchmark: its tools, its page cache, and what processes use of it."""
import contextlib
import functools
import mmap
import os
import platform
import re
import subprocess
import tempfile
import time
from pathlib import Path

HERE = Path(__file__).parent


def output(*command, timeout=None):
    return subprocess.check_output([str(word) for word in command], text=True, timeout=timeout).strip()


@functools.cache
def tool(name):
    return output(HERE / "setup", name)


def java(main, *options):
    return ["java", *options, "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn", "-cp", tool("kafka") + "/*", main]


def describe():
    model = re.search(r"model name\s*: (.*)", Path("/proc/cpuinfo").read_text())
    memory = os.sysconf("SC_PHYS_PAGES") * mmap.PAGESIZE / 2**30
    filesystem = output("df", "--output=fstype", tempfile.gettempdir()).split()[-1]
    return (f"{len(os.sched_getaffinity(0))} cores ({model[1] if model else platform.machine()}), {memory:.0f} GiB, "
            f"{filesystem}, Linux {platform.release().split('-')[0]}")


def settle(size):
    """Write out what earlier runs left dirty, then touch and free `size` bytes for the page cache to reuse.

    A hypervisor takes idle pages back, and the first touch of such a page costs more than a broker's work on it.
    """
    output("sync", "--file-system", tempfile.gettempdir())
    pages = max(1, min(int(size) // mmap.PAGESIZE, os.sysconf("SC_PHYS_PAGES") // 4))
    with mmap.mmap(-1, pages * mmap.PAGESIZE, flags=mmap.MAP_PRIVATE) as memory:
        if os.path.exists("/sys/kernel/mm/transparent_hugepage"):
            memory.madvise(mmap.MADV_HUGEPAGE)
        memory[::mmap.PAGESIZE] = bytes(pages)


def cpu_seconds(pid):
    return time.clock_gettime(~pid << 3 | 2)  # the clock that clock_getcpuclockid(3) returns


def main_thread_seconds(pid):
    return int(Path(f"/proc/{pid}/task/{pid}/schedstat").read_text().split()[0]) / 1e9


def thread_seconds(pid):
    """The CPU time of each thread, by its id."""
    found = {}
    for path in Path(f"/proc/{pid}/task").iterdir():
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):  # the thread has ended
            found[int(path.name)] = int((path / "schedstat").read_text().split()[0]) / 1e9
    return found


def compiler_seconds(pid):
    """The CPU time of a JVM's JIT compiler threads."""
    ticks = 0
    for path in Path(f"/proc/{pid}/task").iterdir():
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):  # the thread has ended
            name, _, fields = (path / "stat").read_text().rpartition(")")
            if "CompilerThre" in name:
                ticks += sum(map(int, fields.split()[11:13]))
    return ticks / os.sysconf("SC_CLK_TCK")


def peak_rss_mb(pid):
    return int(re.search(r"VmHWM:\s*(\d+)", Path(f"/proc/{pid}/status").read_text())[1]) * 1024 / 1e6
