"""Hundreds of kafkajs producers reconnect to a restarted broker that has a CPU limit. It needs root."""
import contextlib
import os
import signal
import subprocess
import threading
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import machine
import operations
from contestants import Contestant
from generated import GeneratedCluster
from libraries import command
from load import expect, poll
from network import Network, run

CLIENTS, ADDRESSES, WATCH_S = 600, 20, 120
CGROUPS = Path("/sys/fs/cgroup")


@contextlib.contextmanager
def cpu_limit(percent: float) -> Iterator[list[str]]:
    """Yields a command prefix that runs its arguments within this percentage of one core."""
    unified = (CGROUPS / "cgroup.controllers").exists()
    group = (CGROUPS if unified else CGROUPS / "cpu") / f"kvorum-bench-{os.getpid()}-{time.monotonic_ns()}"
    group.mkdir()
    try:
        (group / ("cpu.max" if unified else "cpu.cfs_quota_us")).write_text(str(round(percent * 1000)))
        yield ["sh", "-c", f'echo $$ >{group}/cgroup.procs && exec "$@"', "-"]
    finally:
        group.rmdir()


class Producers:
    def __init__(self, cluster: GeneratedCluster, addresses: list[str]):
        folder, variables = cluster.client_folder()
        node, program = command("kafkajs")
        self.written: set[str] = set()
        with open(f"{cluster.dir}/producers.log", "w") as log:
            self.process = subprocess.Popen([node, machine.HERE / "reconnect.js", str(CLIENTS), *addresses], cwd=folder, stdout=subprocess.PIPE,
                                            stderr=log, text=True, env=os.environ | variables | {"NODE_PATH": f"{Path(program).parent}/node_modules"})
        threading.Thread(target=self.read, daemon=True).start()

    def read(self) -> None:
        for line in self.process.stdout or ():
            self.written.add(line)

    def watch(self) -> list[int]:
        """Returns, for each second from now, how many producers have written, until all have."""
        self.written, counts = set(), [0]
        while counts[-1] < CLIENTS and len(counts) <= WATCH_S:
            time.sleep(1)
            counts.append(len(self.written))
        return counts


def measure(binary: str, percent: float) -> dict[str, float]:
    with contextlib.ExitStack() as stack:
        limited = stack.enter_context(cpu_limit(percent))
        stack.callback((network := Network(3)).remove)
        addresses = [f"{network.subnet}.{100 + number}" for number in range(ADDRESSES)]
        for address in addresses:
            run(["ip", "addr", "add", f"{address}/24", "dev", f"{network.tag}c"])
        cluster = GeneratedCluster(binary, network.places(), keep=bool(os.environ.get("KEEP")), command=machine.tool("kvorum"))
        stack.callback(cluster.remove)
        cluster.form()
        operations.create_topics(cluster, {"orders": 3})
        producers, broker = Producers(cluster, addresses), cluster.broker(3)
        stack.callback(producers.process.kill)
        expect(poll(lambda: len(producers.written) == CLIENTS, 300, 1), "the producers did not start")
        broker.kill(signal.SIGTERM)
        expect(producers.watch()[-1] == CLIENTS, "the producers did not find the new leader")
        cluster.wrap = lambda _: limited
        broker.start()
        operations.wait_for_preferred_leaders(cluster, ask=[1])
        counts = producers.watch()
        print("clients that have written, every 5 s:", counts[::5], flush=True)
        return {"seconds": len(counts) - 1, "missing": CLIENTS - counts[-1], "disk_slow": broker.read_log().count("event=disk_slow")}


def run_with(who: Contestant, sizes: Any, percent: float) -> Iterator[dict[str, float]]:
    for _ in range(sizes.rounds):
        yield measure(who.system.binary, percent)
