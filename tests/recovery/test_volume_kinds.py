"""Free space on volumes that are huge, elastic, on XFS, out of inodes, or filled by root."""
import errno
import itertools
import os
import shutil
import time
from pathlib import Path

import pytest
from admin_command import Admin
from compare import ask
from data import describe
from load import wait_until
from traffic import Writer
from volumes import Volume, run

MB, GB = 1 << 20, 1 << 30


class ElasticVolume(Volume):
    """A tmpfs, which can report any size, as Amazon EFS does."""

    def replace(self):
        self.unmount()
        self.mount()

    def mount(self):
        run("mount", "-t", "tmpfs", "-o", f"size={self.size_mb}m,uid={os.geteuid()}", "tmpfs", self.path)
        self.mounted = True


class Site:
    """Brokers whose log directories are on one volume."""

    def __init__(self, bench, volume, nodes=1, reserve_mb=4, directories=1):
        self.bench, self.volume = bench, volume
        self.cluster = bench.cluster(nodes)
        bucket = Path(self.cluster.dir, "bucket")
        bucket.mkdir()
        for broker in self.cluster.brokers:
            paths = [f"{volume.path}/node{broker.id}-{i}" for i in range(directories)]
            broker.dir = paths[0]
            broker.write_config(bench.settings({"log.dirs": ",".join(paths), "kvorum.reserve.bytes": reserve_mb * MB,
                                                "kvorum.bucket.dir": bucket, "log.cleaner.backoff.ms": 200}))
        bench.start(self.cluster)
        self.admin = Admin(self.cluster.binary, self.cluster.brokers)

    def log(self):
        return "".join(broker.read_log() for broker in self.cluster.brokers)

    def status(self):
        status = self.admin.json("status", code=None)
        return "\n".join(status.get("problems", []) + status.get("warnings", []))

    def wait_status(self, words):
        return wait_until(f"status says '{words}'", self.status, 30, 0.2, accept=lambda text: words in text)

    def leave_free(self, free_bytes):
        """Returns when the brokers have measured the volume again."""
        with open(self.volume.ballast, "ab") as ballast:
            while (excess := shutil.disk_usage(self.volume.path).free - free_bytes) > 0:
                os.posix_fallocate(ballast.fileno(), ballast.seek(0, os.SEEK_END), min(excess, GB))  # on XFS, one large step can take too much
        time.sleep(1.5)

    def put_in_trash(self, topic, partitions=1):
        self.admin("topic", "create", topic, "-p", str(partitions))
        self.admin("produce", topic, lines=["kept"])
        self.admin("topic", "rm", topic, "--yes")
        wait_until("its logs are in the trash", lambda: self.trash_logs(topic) == partitions * len(self.cluster.brokers))

    def trash_logs(self, topic):
        return len(list(Path(self.volume.path).glob(f"*/{topic}-*-trash")))

    def create_small(self, topic, partitions):
        self.admin("topic", "create", topic, "-p", str(partitions), "-r", "1")
        self.admin("perf", topic, "-n", "100", "--size", "10000", "--rate", "0", "-q")

    def take_inodes(self):
        folder = Path(self.volume.path, "other-program")
        folder.mkdir(exist_ok=True)
        for name in itertools.count():
            try:
                (folder / str(name)).touch()
            except OSError as error:
                assert error.errno == errno.ENOSPC
                return folder


def test_a_large_volume_takes_copies_until_they_would_displace_the_trash(bench):
    site = Site(bench, bench.volume("large", 1000 << 10, "xfs", ["-l", "size=64m"]), nodes=3)
    site.put_in_trash("deleted")
    site.create_small("orders", 2)
    site.create_small("later", 1)
    site.leave_free(45 * GB)
    site.admin("topic", "alter", "orders", "-r", "3", "--yes")
    assert all(len(p["replicas"]) == 3 for p in describe(site.cluster, "orders")["partitions"])
    assert "event=copies_wait" not in site.log()
    assert site.admin.json("rebalance", "--dry-run")["moves"] == [], "balancing stays within 85 %"

    site.leave_free(10 * GB)
    assert "too little disk space" in site.admin("topic", "alter", "later", "-r", "3", "--yes", code=1)
    ask(site.cluster, "AlterPartitionReassignments", 0, timeout_ms=30000,
        topics=[{"name": "later", "partitions": [{"partition_index": 0, "replicas": [1, 2, 3]}]}])
    site.wait_status("whose last 16384 MiB are kept for live records")
    assert site.trash_logs("deleted") == 3


def test_an_elastic_volume_takes_every_kind_of_copy(bench):
    volume = ElasticVolume("elastic", 8 << 40, bench.keep, "tmpfs")
    bench.volumes.append(volume)
    site = Site(bench, volume, nodes=3, directories=2)
    site.create_small("orders", 6)
    site.admin("topic", "alter", "orders", "-r", "2", "--yes")
    site.admin("node", "drain", "3", "--yes")
    site.admin("node", "drain", "3", "--cancel", "--yes")
    site.admin("rebalance", "--yes")
    assert any(3 in p["replicas"] for p in describe(site.cluster, "orders")["partitions"])
    assert list(Path(volume.path).glob("node1-1/orders-*"))
    site.admin("dir", "move", "1", f"{volume.path}/node1-0", "orders", "--yes")
    wait_until("the other directory is empty", lambda: not list(Path(volume.path).glob("node1-1/orders-*")))
    assert all(node["storage"]["free_bytes"] > 1 << 62 for node in site.admin.json("status")["node_list"])
    site.admin("backup", "create")
    site.admin("topic", "rm", "orders", "--purge", "--yes")
    assert site.admin.json("backup", "restore", "--latest", "--topic", "orders", "--dry-run")["plan"]["free_bytes"] == (1 << 63) - 1


@pytest.mark.parametrize(("keys", "free_mb"), [(3400, 64), (10, 24)], ids=["distinct-keys", "shrinks"])
def test_compaction_on_xfs_needs_room_only_for_what_it_writes(bench, keys, free_mb):
    site = Site(bench, bench.volume("xfs", 560, "xfs"), reserve_mb=16)
    if free_mb > 60:  # above the floor for the trash
        site.put_in_trash("deleted")
    site.admin("topic", "create", "table", "-p", "1", "-c", f"segment.bytes={33 * MB}")
    writer = Writer(site.cluster)
    writer.send(("table", 0), [(str(i % keys), "v" * 10000) for i in range(3600)])
    writer.flush()
    site.leave_free(free_mb * MB)
    site.admin("config", "set", "topic", "table", "cleanup.policy=compact", "--yes")
    wait_until("a pass has ended", lambda: "event=compacted tp=table" in site.log() or "event=compaction_failed" in site.log())
    assert [event for event in ("compaction_failed", "trash_erased", "disk_full") if f"event={event} " in site.log()] == []
    assert len(set(site.admin.read("table", form=r"%k\n"))) == keys


def test_a_lack_of_inodes_is_named_and_spares_a_trash_that_cannot_end_it(bench):
    site = Site(bench, bench.volume("inodes", 100, "ext4", ["-N", "1024"]))
    site.put_in_trash("deleted")
    site.put_in_trash("unwanted")
    folder = site.take_inodes()
    site.admin.run("topic", "create", "orders", "-p", "3", code=None, timeout="2s")
    site.wait_status("is full")
    time.sleep(2)  # the trash would have given way by now
    assert site.trash_logs("deleted") == 1
    assert "retention.ms" not in site.wait_status("run out of inodes")
    site.admin("trash", "rm", "unwanted", "--yes")
    wait_until("the advice frees inodes", lambda: site.trash_logs("unwanted") == 0)
    shutil.rmtree(folder)
    wait_until("the cluster is healthy", lambda: bench.healthy(site.cluster))
    site.admin("produce", "orders", lines=["a"])
    site.admin("topic", "restore", "deleted", "--yes")
    assert site.admin.read("deleted") == ["kept"]


def test_the_trash_gives_as_many_inodes_as_are_needed(bench):
    site = Site(bench, bench.volume("inodes", 100, "ext4", ["-N", "1024"]))
    site.put_in_trash("oldest", 70)
    site.put_in_trash("newest")
    site.take_inodes()
    site.admin("topic", "create", "orders", "-p", "3")
    site.admin("produce", "orders", lines=["a"])
    wait_until("the cluster is healthy", lambda: bench.healthy(site.cluster) and site.trash_logs("oldest") == 0)
    assert site.trash_logs("newest") == 1


def test_status_blames_other_programs_if_releasing_the_reserve_frees_nothing(bench):
    site = Site(bench, bench.volume("root", 100, "ext4", ["-m", "20"]))
    site.admin("topic", "create", "orders", "-p", "1")
    site.leave_free(3 * MB // 4)
    assert "retention.ms" in site.wait_status("is full"), "while the broker has its reserve, deleting records helps"
    site.volume.fill()
    wait_until("the reserve is released", lambda: "event=reserve_released" in site.log())
    assert shutil.disk_usage(site.volume.path).free == 0
    assert "retention.ms" not in site.wait_status("Other programs have filled the volume")
    site.volume.relieve()
    wait_until("the cluster is healthy", lambda: bench.healthy(site.cluster))
    site.admin("produce", "orders", lines=["a"])
