"""The bench of one test on real processes: its clusters, volumes and loads, all removed when it ends."""
import os
import re
import shutil
import signal
import subprocess

import volumes
from admin_command import Admin
from brokers import CRASHES, Cluster
from layouts import DEFAULT
from load import PARTITIONS, Load, wait_until

ANY = 1  # in a filter of ACLs
IDLE_ROLE = re.compile(r"tp=__consumer_offsets-\d+ .*(end=0|state=follower)")  # fifty at each change


class Bench:
    """What one test uses; everything is stopped and removed when it ends."""

    def __init__(self, binary, judge, keep=False, layout=DEFAULT):
        self.layout = layout
        self.binary = binary
        self.judge = judge
        self.keep = keep
        self.defaults = {}  # settings of every node
        self.nodes_may_fail = True  # whether a node may exit with an error; it may never crash
        self.figures = {}  # for the JSON report
        self.logs_kept = None  # a directory
        self.groups = None  # (groups, members of each) that every load has
        self.others = []  # what else is to be removed at the end: remove()
        self.clusters = []
        self.loads = []
        self.volumes = []

    def cluster(self, nodes=3, settings=None, wrap=None, places=None):
        cluster = Cluster(self.binary, nodes, self.settings(settings), self.keep, wrap, places, self.layout)
        self.clusters.append(cluster)
        return cluster

    def settings(self, more):
        return {"num.partitions": PARTITIONS, **self.defaults, **(more or {})}

    def healthy(self, cluster, only=None):
        flags = ["--local", *cluster.admin_flags([only])] if only else cluster.admin_flags()
        done = subprocess.run([self.binary, "health", "--quiet", *flags], timeout=30,
                              stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        return done.returncode == 0

    def start(self, cluster):
        cluster.start()
        wait_until("the cluster is healthy", lambda: self.healthy(cluster))
        for broker in cluster.brokers:
            if broker not in cluster.controllers:  # the cluster does not miss one that has never registered
                wait_until(f"node {broker.id} is ready", lambda b=broker: self.healthy(cluster, b))
        if cluster.layout.has_acls:
            grant_app(cluster)

    def tool(self, name):
        """A program built beside the judge."""
        return os.path.join(os.path.dirname(self.judge), name)

    def volume(self, name, size_mb, file_system="ext4", mkfs_options=()):
        volume = volumes.Volume(name, size_mb, self.keep, file_system, mkfs_options)
        self.volumes.append(volume)
        return volume

    def cluster_on_volumes(self, nodes_on_volumes, size_mb, settings=None, nodes=3, file_system="ext4", **options):
        """A cluster some of whose nodes have a small disk of their own; {node: volume}."""
        cluster = self.cluster(nodes, settings, **options)
        disks = {}
        for node in nodes_on_volumes:
            disks[node] = self.volume("node%d" % node, size_mb, file_system)
            broker = cluster.broker(node)
            broker.dir = disks[node].path  # the root of the volume, lost+found beside the logs
            broker.write_config(self.settings(settings))
        return cluster, disks

    def load(self, cluster, **options):
        settings = cluster.credentials.librdkafka() | options.pop("settings", {})
        load = Load(self.judge, options.pop("bootstrap", cluster.bootstrap()), settings=settings, **{"groups": self.groups, **options})
        self.loads.append(load)
        return load

    def keep_logs(self, cluster, folder=""):
        """The whole logs of a test that failed, where they are wanted."""
        if self.logs_kept:
            place = os.path.join(self.logs_kept, folder)
            os.makedirs(place, exist_ok=True)
            for b in cluster.nodes:
                if os.path.exists(b.log):
                    shutil.copy(b.log, place)
            for number, load in enumerate(self.loads):
                with open(os.path.join(place, "client%d.log" % number), "w") as f:
                    f.write("\n".join(load.errors) + "\n")

    def crashed(self):
        """The nodes that have ended in a way that no test asks for."""
        ends = [(node.id, node.process.poll()) for cluster in self.clusters for node in cluster.nodes if node.process]
        return ["node %d ended with %d" % (node, status) for node, status in ends
                if status and (-status in CRASHES if self.nodes_may_fail else status != -signal.SIGKILL)]

    def retire(self):
        """Put away what was used so far, to go on with a new cluster."""
        assert not self.crashed(), self.crashed()
        self.close(False)
        self.loads, self.clusters, self.volumes, self.others = [], [], [], []

    def close(self, failed):
        for load in self.loads:
            load.end()
            if failed and load.errors:
                print("---- the client: " + "\n".join(load.errors[-10:]))
        for cluster in self.clusters:
            if failed:
                self.keep_logs(cluster)
                show_logs(cluster)
            cluster.remove()
        for volume in self.volumes:
            volume.remove()
        for other in self.others:
            other.remove()


def grant_app(cluster):
    """Gives the user `app` access to all data, and waits until every broker enforces that."""
    resources = ["topic:*", "group:*", "transactional-id:*"]
    Admin(cluster.binary, cluster.brokers)("acl", "allow", "User:app", "all", *resources)
    for broker in cluster.brokers:
        with broker.connect(user="admin") as client:
            wait_until(f"node {broker.id} has the ACLs", lambda c=client: len(resources) <= len(c.request(
                "DescribeAcls", resource_type_filter=ANY, resource_name_filter=None, pattern_type_filter=ANY,
                principal_filter="User:app", host_filter=None, operation=ANY, permission_type=ANY)["resources"]))


def show_logs(cluster):
    for broker in cluster.nodes:
        if os.path.exists(broker.log):
            with open(broker.log, errors="replace") as f:
                lines = [line for line in f if not IDLE_ROLE.search(line)]
            status = broker.process.poll() if broker.process is not None else None
            print("---- node %d %s; the end of its log" % (broker.id, "runs" if status is None else "ended with %s" % status))
            print("".join(lines[-15:]), end="")
