"""Brokers as local processes for scripts: start, kill, restart, stop; everything on loopback and free ports."""
import contextlib
import os
import shutil
import signal
import subprocess
import tempfile
import time
from pathlib import Path

from claims import free_ports
from layouts import DEFAULT, Credentials

CONTROLLER_IDS = (101, 102, 103)  # of separate controllers
CRASHES = (signal.SIGABRT, signal.SIGBUS, signal.SIGFPE, signal.SIGILL, signal.SIGSEGV)
LOG_WAIT_S = 60
started = []  # the processes of all nodes, also of removed clusters


def kill_together(nodes):
    """Between two plain kills, the remaining majority may fence the first node and move its leaders. Stopped nodes commit nothing."""
    for node in nodes:
        node.process.send_signal(signal.SIGSTOP)
    for node in nodes:
        os.waitid(os.P_PID, node.process.pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT)
    for node in nodes:
        node.kill()


@contextlib.contextmanager
def paused(nodes):
    """Pauses the nodes. They resume one by one, so that the first finds no new message from the others."""
    for node in nodes:
        node.process.send_signal(signal.SIGSTOP)
    try:
        yield
    finally:
        for node in nodes:
            node.process.send_signal(signal.SIGCONT)
            time.sleep(0.1)


def writes_log(pid: int) -> bool:
    """Whether the process's log thread is runnable or waits for the disk. That thread sleeps once it has written every line."""
    for stat in Path(f"/proc/{pid}/task").glob("*/stat"):
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):  # the thread has ended
            if stat.read_text().split()[1:3] in (["(kv-log)", "R"], ["(kv-log)", "D"]):
                return True
    return False


class Broker:
    """A node of any role."""

    def __init__(self, cluster, node_id, place, port, controller_port, roles="broker,controller"):
        self.roles = roles
        self.cluster = cluster
        self.host, self.enter = place
        self.id = node_id
        self.port = port
        self.controller_port = controller_port
        self.dir = os.path.join(cluster.dir, f"node{node_id}")
        self.log = os.path.join(cluster.dir, f"node{node_id}.log")
        self.config = os.path.join(cluster.dir, f"node{node_id}.properties")
        self.process = None
        self.binary = cluster.binary

    def write_config(self, extra):
        settings = {
            "node.id": self.id,
            "process.roles": self.roles,
            **self.cluster.credentials.node_settings(self),
            "controller.quorum.voters": self.cluster.voters(),
            "log.dirs": self.dir,
            "leader.imbalance.check.interval.seconds": 2,  # more moves in a short test; None gives the default
            "group.initial.rebalance.delay.ms": 100,  # likewise for shorter tests
        }
        settings.update(extra)
        with open(self.config, "w") as f:
            f.writelines(f"{key}={value}\n" for key, value in settings.items() if value is not None)

    def start(self):
        status = self.process and self.process.poll()
        assert -(status or 0) not in CRASHES, f"node {self.id} has crashed with {status}"
        with open(self.log, "ab") as log:
            self.process = subprocess.Popen(
                self.enter + self.cluster.wrap(self) + [self.binary, "server", "--config", self.config],
                stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        started.append(self.process)

    def connect(self, timeout=15, user="app"):
        """A schema_client.Client that is logged in as the layout requires."""
        # The import is late because it parses every schema, which most scripts do not need.
        from schema_client import Client
        return Client(self.port, host=self.host, timeout=timeout, **self.cluster.credentials.codec(user))

    def alive(self):
        return self.process is not None and self.process.poll() is None

    def kill(self, sig=signal.SIGKILL):
        if self.alive():
            self.process.send_signal(sig)
        self.process.wait()

    def read_log(self, errors: str = "strict") -> str:
        """Returns the log of all of the node's runs. A separate thread writes the log, so a response can arrive before its line; this
        method waits for that thread."""
        deadline = time.monotonic() + LOG_WAIT_S
        while self.alive() and writes_log(self.process.pid):
            assert time.monotonic() < deadline, f"node {self.id} has not finished writing its log in {LOG_WAIT_S} s"
            time.sleep(0.001)
        return Path(self.log).read_text(errors=errors)

    def read_bytes(self):
        """What the process has read from files, also from the page cache, and with read() from sockets."""
        with open(f"/proc/{self.process.pid}/io") as io:
            return int(io.readline().removeprefix("rchar:"))

    def rss_bytes(self):
        with open(f"/proc/{self.process.pid}/status") as f:
            for line in f:
                if line.startswith("VmRSS:"):
                    return int(line.split()[1]) * 1024
        return 0


class Cluster:
    """Brokers 1 to `nodes`, in one of the layouts of layouts.py. In a combined layout they are also the controllers.

    places gives for each broker, and then for each separate controller, its address and a command that enters the network where it lives."""

    def __init__(self, binary, nodes=3, settings=None, keep=False, wrap=None, places=None, layout=DEFAULT):
        self.binary = binary
        self.keep = keep
        self.dir = tempfile.mkdtemp(prefix="kvorum-")
        self.wrap = wrap or (lambda broker: [])
        self.layout = layout
        self.credentials = Credentials(layout, self.dir)
        places = iter(places or ())

        def node(node_id, roles):
            return Broker(self, node_id, next(places, None) or (layout.host(node_id), []), *free_ports(2), roles)
        self.brokers = [node(i + 1, "broker" if layout.separate else "broker,controller") for i in range(nodes)]
        self.separate_controllers = [node(i, "controller") for i in CONTROLLER_IDS if layout.separate]
        for b in self.nodes:
            b.write_config(settings or {})

    @property
    def controllers(self):
        return self.separate_controllers or self.brokers

    @property
    def nodes(self):
        return self.brokers + self.separate_controllers

    def voters(self):
        return ",".join(f"{b.id}@{b.host}:{b.controller_port}" for b in self.controllers)

    def bootstrap(self):
        return ",".join(f"{b.host}:{b.port}" for b in self.brokers)

    def admin_flags(self, brokers=None, user="admin"):
        """What the admin command needs to reach these brokers, or all."""
        bootstrap = ",".join(f"{b.host}:{b.port}" for b in brokers) if brokers else self.bootstrap()
        return ["-b", bootstrap, *self.credentials.command_flags(user)]

    def broker(self, node_id):
        """Also finds a separate controller."""
        return next(b for b in self.nodes if b.id == node_id)

    def start(self):
        """Starts the brokers, and the separate controllers that do not run."""
        for b in [c for c in self.separate_controllers if not c.alive()] + self.brokers:
            b.start()

    def stop(self, timeout=15):
        """A controlled stop; what does not end in time is killed. Returns whether all ended with status 0."""
        # Brokers need the controllers to hand over their leaderships.
        return all([self.stop_nodes(self.brokers, timeout), self.stop_nodes(self.separate_controllers, timeout)])

    @staticmethod
    def stop_nodes(nodes, timeout):
        alive = [b for b in nodes if b.alive()]
        for b in alive:
            b.process.terminate()
        until = time.monotonic() + timeout
        clean = True
        for b in alive:
            try:
                clean = b.process.wait(max(0.1, until - time.monotonic())) == 0 and clean
            except subprocess.TimeoutExpired:
                b.process.kill()
                b.process.wait()
                clean = False
        return clean

    def remove(self):
        for b in self.nodes:
            if b.alive():
                b.process.kill()
                b.process.wait()
        if self.keep:
            print(f"kept: {self.dir}")
        else:
            shutil.rmtree(self.dir, ignore_errors=True)
