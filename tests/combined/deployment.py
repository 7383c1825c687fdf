"""A primary cluster whose brokers have two disks and a registry, its bucket and its standby, and the faults that they suffer."""
import contextlib
import shutil
from pathlib import Path

import s3
from admin_command import Admin
from brokers import CONTROLLER_IDS, Broker, Cluster, free_ports
from load import expect
from mirrors import Mirror, secrets_dir
from registries import Registry

NEW_BROKER = 4
# Short intervals, so that uploads, compactions and sweeps overlap with each step.
QUICK = {"offsets.topic.num.partitions": 3, "transaction.state.log.num.partitions": 3, "group.initial.rebalance.delay.ms": 0,
         "kvorum.reserve.bytes": 1 << 20, "kvorum.bootstrap.delay.ms": 0, "log.cleaner.backoff.ms": 200, "log.segment.bytes": 1 << 20,
         "log.retention.check.interval.ms": 200, "log.segment.delete.delay.ms": 0, "remote.log.manager.task.interval.ms": 200,
         "kvorum.mirror.sync.interval.ms": 500, "auto.create.topics.enable": "false"}


class Directory:
    """A bucket on a mount that can go away. It has the interface of s3.Server."""

    def __init__(self, parent):
        self.path, self.away = Path(parent, "bucket"), Path(parent, "unmounted")
        self.away.mkdir()

    def settings(self):
        return {"kvorum.bucket.dir": self.path}

    def start(self):
        self.away.rename(self.path)

    def kill(self):
        self.path.rename(self.away)


def disks(node):
    return [node.dir, node.dir + "-second"] if "broker" in node.roles else [node.dir]


class Deployment:
    def __init__(self, bench, on_s3):
        self.bench = bench
        self.registry = Registry(bench)
        self.cluster = self.registry.cluster
        self.admin = Admin(bench.binary, self.cluster.brokers)
        self.bucket = s3.Server("minio", self.cluster.dir) if on_s3 else Directory(self.cluster.dir)
        bench.others.append(self)
        self.bucket.start()
        self.with_bucket = QUICK | {"remote.log.storage.system.enable": "true"} | self.bucket.settings()
        self.standby = self.single_node(QUICK)
        self.configure()
        bench.start(self.cluster)
        self.mirror = Mirror(self.standby, self.cluster.bootstrap())
        secrets_dir(self.standby).mkdir()
        self.mirror.write_secrets(self.cluster.credentials.java("admin"))
        self.standby.brokers[0].write_config(QUICK | {"kvorum.mirror.config.dir": secrets_dir(self.standby)})
        bench.start(self.standby)

    def remove(self):
        if isinstance(self.bucket, s3.Server):
            self.bucket.kill()

    def single_node(self, settings):
        cluster = Cluster(self.bench.binary, 1, settings, self.bench.keep)
        self.bench.clusters.append(cluster)
        return cluster

    def configure(self, *joining):
        names = ["admin", *(f"node-{i}" for i in (*range(1, NEW_BROKER + 1), *CONTROLLER_IDS))]
        access = {"super.users": ";".join(f"User:{name}" for name in names)} if self.cluster.layout.has_acls else {}
        for node in *self.cluster.nodes, *joining:
            own = access | {"log.dirs": ",".join(disks(node))}
            if "broker" in node.roles:
                self.registry.configure(node, self.with_bucket | own)
            else:
                node.write_config(QUICK | own)

    def add_broker(self):
        place = (self.cluster.layout.host(NEW_BROKER), [])
        node = Broker(self.cluster, NEW_BROKER, place, *free_ports(2), self.cluster.brokers[0].roles)
        node.registry_port, node.login_port = free_ports(2)
        self.configure(node)
        self.cluster.brokers.append(node)
        node.start()
        return node

    def expect_running(self):
        for node in self.cluster.nodes + self.standby.nodes:
            expect(node.alive(), "node %d ended by itself with %s", node.id, node.process.returncode)

    def wait_healthy(self):
        done = self.admin.run("health", "--wait", timeout="100s", code=None)
        self.expect_running()
        expect(done.returncode == 0, "the cluster is not healthy: %s", done.stdout + done.stderr)

    @contextlib.contextmanager
    def killed(self, nodes, wiped=False):
        self.expect_running()
        for node in nodes:
            node.process.kill()
        for node in nodes:
            node.kill()
            for disk in disks(node) if wiped else []:
                shutil.rmtree(disk)
        yield
        for node in nodes:
            node.start()

    @contextlib.contextmanager
    def bucket_outage(self):
        self.bucket.kill()
        yield
        self.bucket.start()
