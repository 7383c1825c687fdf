"""Drives the light client. A shape is a dict of its flags."""
import json
import select
import subprocess

import machine
from load import Failure
from topics import PATIENCE

BATCHES = {"size": 1000, "burst": 16, "window": 625}
LARGE = {"size": 1000, "burst": 980, "window": 10, "batch": 1000000}
SINGLE = {"size": 200, "burst": 1, "window": 1}
# The window holds ten seconds, so a stalled broker does not slow the schedule and hide its own latency.
PACED = {"size": 1000, "burst": 10, "window": 10000, "rate": 10000}


class Client:
    """A context that is entered once each of the client's partitions has acknowledged a record."""

    def __init__(self, topic, **flags):
        self.topic = topic
        self.writes = flags.get("mode") not in ("consume", "settle", "queue")
        flags |= {"bootstrap": topic.cluster.bootstrap(), "topic": topic.name, "partitions": topic.partitions}
        if topic.cluster.ca:
            flags["ca"] = topic.cluster.ca
        self.process = subprocess.Popen([machine.tool("client"), *(f"-{k}={v}" for k, v in flags.items())],
                                        stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0)

    def __enter__(self):
        try:
            self.report()
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_):
        with self.process:
            self.process.kill()

    def report(self):
        """Waits for the next report."""
        if not select.select([self.process.stdout], [], [], PATIENCE)[0]:
            raise Failure(f"the client reported nothing for {PATIENCE} s")
        line = self.process.stdout.readline()
        if not line:
            raise Failure(f"the client exited with status {self.process.wait()}")
        report = json.loads(line)
        if report["errors"]:
            raise Failure(f"the client counted {report['errors']} errors and {report['records']} records")
        if self.writes:
            self.topic.acknowledged += report["records"]
        return report | {"rate": report["records"] / report["seconds"]}

    def lap(self):
        self.process.stdin.write(b"\n")
        return self.report()

    def finish(self):
        self.process.stdin.close()
        return self.report()


def measure(system, topic, **flags):
    with Client(topic, **flags) as client:
        brokers, own = system.cpu_seconds(), machine.cpu_seconds(client.process.pid)
        report = client.report()
        report["cpu_us"] = (system.cpu_seconds() - brokers) * 1e6 / report["records"]
        report["client_cpu_us"] = (machine.cpu_seconds(client.process.pid) - own) * 1e6 / report["records"]
        if "group" in flags:  # the group's members are leaving
            client.process.wait(PATIENCE)
    topic.check()
    return report


def fill(topic, volume, **flags):
    with Client(topic, records=volume // 1000, **(LARGE | flags)) as client:
        client.report()
