"""What a test does to the Kubernetes of machines.py as its administrator."""

import contextlib
import ctypes
import secrets
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

import machines
from control_plane import Api
from images import write_archive
from load import wait_until
from machines import NODES


def set_network(file):
    if ctypes.CDLL(None, use_errno=True).setns(file.fileno(), 0) != 0:
        raise OSError(ctypes.get_errno(), "setns")


class Kubernetes(Api):
    @contextlib.contextmanager
    def network(self):
        """Moves this thread to the hub, with the threads and processes that it starts. Nothing else reaches the cluster."""
        with open("/proc/thread-self/ns/net") as former, (self.dir / "network").open() as hub:
            set_network(hub)
            try:
                yield
            finally:
                set_network(former)

    def with_file(self, path, replacement):
        """The prefix of a command that sees another file at this path."""
        return ["unshare", "--mount", "sh", "-ec", f'mount --bind {replacement} {path}; exec "$@"', "-"]

    def with_dns(self):
        return self.with_file("/etc/resolv.conf", self.dir / "resolv.conf")

    def is_ready(self):
        conditions = [c for node in self.call("GET", "api/v1/nodes")["items"] for c in node["status"]["conditions"]]
        return sum((c["type"], c["status"]) == ("Ready", "True") for c in conditions) == len(NODES)

    def ctr(self, node, *words):
        subprocess.run(["ctr", f"--address={self.dir}/{node}/containerd.sock", "--namespace=k8s.io", *words],
                       stdout=subprocess.DEVNULL, check=True)

    def kill_container(self, node, container_id):
        self.ctr(node, "tasks", "kill", "--signal=SIGKILL", container_id.removeprefix("containerd://"))

    def add_image(self, binary, name):
        with tempfile.TemporaryDirectory() as directory:
            self.import_images(write_archive(Path(directory), binary, name))

    def import_images(self, archive):
        for node in NODES:
            self.ctr(node, "images", "import", archive)

    def add_volume(self, nodes, mode="ReadWriteOnce"):
        name = f"volume-{secrets.token_hex(4)}"
        (self.dir / name).mkdir()
        self.call("POST", "api/v1/persistentvolumes", {"metadata": {"name": name}, "spec": {
            "storageClassName": "local", "capacity": {"storage": "10Gi"}, "accessModes": [mode], "local": {"path": f"{self.dir}/{name}"},
            "nodeAffinity": {"required": {"nodeSelectorTerms": [{"matchExpressions": [
                {"key": "kubernetes.io/hostname", "operator": "In", "values": nodes}]}]}}}})
        return name

    def cordon(self, node, cordoned=True):
        self.call("PATCH", f"api/v1/nodes/{node}", {"spec": {"unschedulable": cordoned}})

    def reset(self):
        self.call("DELETE", "api/v1/persistentvolumes")
        for volume in self.dir.glob("volume-*"):
            shutil.rmtree(volume)
        for node in NODES:
            self.cordon(node, False)

    def on_node(self, node):
        """Returns a command prefix that enters this node's network, from which the addresses of Services work."""
        return ["nsenter", f"--net={(self.dir / 'network').readlink().parents[1]}/root/run/netns/{node}"]

    @contextlib.contextmanager
    def unplugged(self, node):
        """Drops all of the node's packets while the context lasts."""
        link = ["nsenter", f"--net={self.dir}/network", "ip", "link", "set", node]
        subprocess.run([*link, "nomaster"], check=True)
        try:
            yield
        finally:
            subprocess.run([*link, "master", "hub"], check=True)
            wait_until(f"the return of {node}", self.is_ready, 180, 1)

    @contextlib.contextmanager
    def dns_outage(self):
        """Queries get no response."""
        iptables, rule = ["nsenter", f"--net={self.dir}/network", "iptables"], ["INPUT", "-p", "udp", "--dport", "53", "-j", "DROP"]
        subprocess.run([*iptables, "-A", *rule], check=True)
        try:
            yield
        finally:
            subprocess.run([*iptables, "-D", *rule], check=True)


@contextlib.contextmanager
def started():
    """A new Kubernetes. It has its own session, so that it can clean up after whatever ends this process."""
    with tempfile.TemporaryDirectory(prefix="kvorum-") as parent:  # short enough for the paths of sockets
        directory = Path(parent, "k")
        with subprocess.Popen([sys.executable, machines.__file__, directory], stdin=subprocess.PIPE, start_new_session=True) as process:
            def logs():
                return "".join(f"\n---- {log}\n{log.read_text()[-1500:]}" for log in directory.rglob("*.log"))

            def running():
                assert process.poll() is None, logs()
                return (directory / "started").exists()

            wait_until(logs, running, 400, 0.5)
            kubernetes = Kubernetes(directory)
            with kubernetes.network():
                wait_until(logs, lambda: running() and kubernetes.is_ready(), 300, 0.5)
            yield kubernetes
