"""Samples what the nodes use, and judges whether that levels off."""
import contextlib
import json
import os
import re
import statistics
import time
from pathlib import Path

# A resource may grow by a tenth, plus this much. The metadata log and the journal change by whole files, whose sizes are built in.
STORED = {"disk_kb": 1024, "metadata_log_kb": 16 << 10, "journal_kb": 8 << 10, "files": 20}
SLACK = {"memory_kb": 256, "descriptors": 10, "threads": 0} | STORED


def kind_of(parent, name):
    if name.startswith("kvorum.journal"):
        return "journal_kb"
    return "metadata_log_kb" if parent.endswith("__cluster_metadata-0") and name.endswith(".log") else "disk_kb"


def stored(directory):
    """Without the space that is reserved beyond the end of a file."""
    used = dict.fromkeys(STORED, 0)
    for parent, _, names in os.walk(directory):
        for name in names:
            with contextlib.suppress(FileNotFoundError):
                used[kind_of(parent, name)] += os.path.getsize(os.path.join(parent, name)) >> 10
                used["files"] += 1
    return used


def held(pid):
    """Nothing, if the process has ended."""
    with contextlib.suppress(OSError, KeyError):
        status = dict(re.findall(r"(\w+):\s+(\d+)", Path(f"/proc/{pid}/status").read_text()))
        return {"pid": pid, "memory_kb": int(status["RssAnon"]) + int(status["VmSwap"]), "threads": int(status["Threads"]),
                "descriptors": len(os.listdir(f"/proc/{pid}/fd"))}
    return {}


class Usage:
    def __init__(self, cluster, bucket, path):
        self.cluster, self.bucket, self.path = cluster, bucket, Path(path)
        self.began, self.rows = time.monotonic(), []
        self.path.write_text("")

    def seconds(self):
        return round(time.monotonic() - self.began)

    def sample(self):
        users = {f"node {n.id}": stored(n.dir) | held(n.process.pid) for n in self.cluster.nodes} | {"bucket": stored(self.bucket)}
        rows = [{"s": self.seconds(), "of": name} | values for name, values in users.items()]
        self.rows += rows
        with self.path.open("a") as file:
            file.writelines(json.dumps(row) + "\n" for row in rows)

    def trend(self, name, resource, start_s, end_s):
        """The median in each quarter of that time."""
        return [statistics.median_low(row[resource] for row in self.rows if row["of"] == name and resource in row
                                      and 4 * (row["s"] - start_s) // (end_s - start_s) == quarter) for quarter in range(4)]


def levels_off(resource, trend):
    return trend[3] <= 1.1 * max(trend[:2]) + SLACK[resource]
