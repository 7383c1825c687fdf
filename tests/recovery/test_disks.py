"""An operator rearranges a broker's disks as deploy/docs/directories.md says, and makes the likely mistakes."""
import os
import shutil
import subprocess
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import disk
import pytest
import wire
from admin_command import Admin
from load import wait_until
from log_dirs import describe, replicas_in
from page import PAGE, Procedure

SETTINGS = {"kvorum.reserve.bytes": 0, "log.segment.bytes": 1 << 20}
METADATA = "__cluster_metadata-0"
THROTTLE = "replica.alter.log.dirs.io.max.bytes.per.second"


class Manual(Procedure):
    page = PAGE.with_name("directories.md")


class Disks:
    """Broker 1 has the directories a and b, and the only replicas of t: 0 and 2 in a, 1 and 3 in b."""

    def __init__(self, bench, nodes=1):
        self.bench = bench
        self.cluster = bench.cluster(nodes, SETTINGS)
        self.node = self.cluster.broker(1)
        self.a, self.b, self.c = (Path(self.node.dir + name) for name in ("", "b", "c"))
        self.configure(self.a, self.b)
        bench.start(self.cluster)
        self.admin = Admin(self.cluster.binary, self.cluster.brokers)
        self.values = {}
        self.create("t")
        assert (self.b / "t-1").is_dir()

    def configure(self, *paths, metadata=None):
        self.node.write_config(self.bench.settings(SETTINGS) | {"log.dirs": ",".join(map(str, paths))} |
                               ({"metadata.log.dir": metadata} if metadata else {}))

    def create(self, topic):
        with self.node.connect(user="admin") as client:
            assert client.create_topic(topic, assignments=[[1]] * 4)[0] == wire.NONE
        self.write(topic)

    def write(self, topic="t", partitions=range(4), count=5, size=1):
        known = self.values.setdefault(topic, [])
        for index in partitions:
            lines = [str(len(known) + i).rjust(size, "0") for i in range(count)]
            self.admin("produce", topic, "-p", str(index), lines=lines)
            known += lines

    def stop(self):
        self.node.process.terminate()
        assert self.node.process.wait(60) == 0

    def start(self, *paths, metadata=None):
        self.configure(*paths, metadata=metadata)
        self.node.start()

    def follow(self, heading, names=None):
        examples = {"/mnt/disk1/kvorum": self.a, "/mnt/disk2/kvorum": self.b, "server.properties": "node1.properties",
                    "--timeout 1h": "--timeout 30s"}
        return Manual(self.cluster, heading, examples | (names or {}))

    def check(self):
        wait_until("the cluster is healthy", lambda: self.bench.healthy(self.cluster) or not self.node.alive(), pause=0.2)
        assert self.node.alive()
        for topic, values in self.values.items():
            assert sorted(self.admin.read(topic)) == sorted(values)
        assert not list(Path(self.cluster.dir).glob("node1*/*-stray"))

    def refusal(self, *paths, metadata=None):
        """The last line of a start that must change nothing."""
        def files():
            return {path: path.stat().st_mtime_ns for path in Path(self.cluster.dir).glob("node1*/**/*")}
        before = files()
        self.start(*paths, metadata=metadata)
        assert self.node.process.wait(30) == 2
        assert files() == before
        return self.node.read_log().splitlines()[-1]

    def futures(self):
        return [p for result in describe(self.node).values() for topic in result["topics"] for p in topic["partitions"] if p["is_future_key"]]


def move(pattern, source, target):
    found = list(source.glob(pattern))
    assert found
    for path in found:
        path.rename(target / path.name)


@pytest.mark.parametrize(("layout", "nodes"), [("combined-plaintext", 1), ("separate-mtls", 3)])
def test_merged_disks_keep_their_records_and_the_trash(bench, nodes):
    d = Disks(bench, nodes)
    d.create("deleted")
    d.admin("topic", "rm", "deleted", "--yes")
    wait_until("the logs are in the trash", lambda: len(list(d.b.glob("*-trash"))) == 2)
    d.stop()
    d.configure(d.a)
    d.follow("Merging disks").run_rest()
    assert [found["path"] for found in d.admin.json("dir", "ls", "1")["directories"]] == [str(d.a)]
    d.admin("topic", "restore", "deleted", "--yes")
    d.write()
    d.node.kill()
    d.node.start()
    d.check()


def test_a_topic_is_restored_from_a_trash_that_was_moved(bench):
    d = Disks(bench)
    d.admin("topic", "rm", "t", "--yes")
    wait_until("the logs are in the trash", lambda: len(list(d.b.glob("*-trash"))) == 2)
    d.stop()
    move("*-trash", d.b, d.a)
    d.start(d.a, d.b)
    d.admin("health", "--wait")
    d.admin("topic", "restore", "t", "--yes")
    d.check()


def test_a_merge_after_a_crash_is_refused_and_its_advice_saves_the_journal(bench):
    d = Disks(bench)
    d.write()
    d.node.kill()
    move("t-*", d.b, d.a)
    for paths in [d.a], [d.a, d.b]:
        assert f"t-1 was taken from {d.b} without a clean shutdown" in d.refusal(*paths)
    move("t-[13]", d.a, d.b)
    d.start(d.a, d.b)
    d.check()
    d.stop()
    move("t-*", d.b, d.a)
    d.start(d.a)
    d.check()


@pytest.mark.parametrize("fault", ["stale", "incomplete"])
def test_a_bad_copy_is_neither_served_nor_renamed(bench, fault):
    d = Disks(bench)
    d.write(partitions=[1], count=30, size=50000)
    d.stop()
    shutil.copytree(d.b / "t-1", d.c)
    if fault == "stale":
        d.start(d.a, d.b)
        d.write()
        d.stop()
    else:
        min(d.c.glob("*.log")).unlink()
    d.c.rename(d.a / "t-1")
    d.start(d.a)
    wait_until("health names the copy and the remedy", lambda: " ".join(d.admin.json("status", code=None).get("problems", [])), 30, 0.2,
               accept=lambda text: str(d.a / "t-1") in text and "move them back" in text)
    assert d.admin.json("topic", "describe", "t", code=None)["topics"][0]["partitions"][1]["isr"] == []
    d.stop()
    shutil.rmtree(d.a / "t-1")
    d.start(d.a, d.b)
    d.check()


@pytest.mark.parametrize("nodes", [1, 3])
def test_the_metadata_log_moves_and_the_first_disk_is_emptied(bench, nodes):
    d = Disks(bench, nodes)
    d.stop()
    d.configure(d.a, d.b, metadata=d.b)
    d.follow("Moving the metadata log").run_rest()
    d.write()
    d.node.kill()
    (d.b / METADATA / "origin").unlink()
    d.node.start()
    d.check()

    d.stop()
    assert f"metadata.log.dir={d.b}" in d.refusal(d.a, d.b)
    d.c.mkdir()
    move(METADATA, d.b, d.c)
    move("t-*", d.a, d.b)
    shutil.rmtree(d.a)
    d.start(d.b, metadata=d.c)
    d.check()
    assert (d.c / "kvorum.settings").exists()
    assert not any("voter_lost_its_directory" in node.read_log() for node in d.cluster.nodes)


def test_the_quorum_is_recovered_from_a_metadata_log_that_was_moved(bench):
    d = Disks(bench, 3)
    d.stop()
    move(METADATA, d.a, d.b)
    d.start(d.a, d.b, metadata=d.b)
    d.check()
    d.cluster.stop()
    subprocess.run([d.cluster.binary, "quorum", "recover", "--config", d.node.config, "--yes"], check=True, timeout=60)
    d.node.start()
    wait_until("an election", lambda: d.admin.run("leader", "elect", "--unclean", "t", "--yes", code=None).returncode == 0)
    assert sorted(d.admin.read("t")) == sorted(d.values["t"])


def test_a_merge_that_also_takes_the_files_beside_the_logs_loses_nothing(bench):
    d = Disks(bench)
    d.stop()
    move("[!.]*", d.b, d.a)
    d.start(d.a)
    d.check()


def test_a_stale_or_missing_metadata_log_is_refused(bench):
    d = Disks(bench)
    d.stop()
    shutil.copytree(d.a / METADATA, d.c / "old")
    d.start(d.a, d.b)
    d.write()
    d.stop()
    move(METADATA, d.a, d.c)
    assert "no other node has a copy" in d.refusal(d.a, d.b, metadata=d.b)
    (d.c / "old").rename(d.b / METADATA)
    assert "may be a stale copy" in d.refusal(d.a, d.b, metadata=d.b)
    shutil.rmtree(d.b / METADATA)
    move(METADATA, d.c, d.b)
    assert f"set metadata.log.dir={d.b}" in d.refusal(d.a, d.b)
    move("t-*", d.a, d.b)
    d.start(d.b)
    d.check()


@pytest.mark.parametrize("remedy", ["put back", "recover"])
def test_a_metadata_log_that_lost_its_tail_on_the_way_is_not_believed(bench, remedy):
    d = Disks(bench)
    [segment] = (d.a / METADATA).glob("*.log")
    earlier = segment.read_bytes()
    d.create("late")
    d.stop()
    whole = segment.read_bytes()
    segment.write_bytes(earlier)
    move(METADATA, d.a, d.b)
    d.start(d.a, d.b, metadata=d.b)
    wait_until("it notices the loss", lambda: "metadata_unusable" in d.node.read_log())
    d.stop()
    if remedy == "put back":
        (d.b / METADATA / segment.name).write_bytes(whole)
        d.node.start()
        d.check()
        return
    subprocess.run([d.cluster.binary, "quorum", "recover", "--config", d.node.config, "--yes"], check=True, timeout=60)
    d.node.start()
    wait_until("an election", lambda: not d.node.alive() or d.admin.run("leader", "elect", "--unclean", "t", "--yes", code=None).returncode == 0)
    assert sorted(d.admin.read("t")) == sorted(d.values["t"])


def test_a_metadata_log_that_was_deleted_is_fetched_into_the_new_directory(bench):
    d = Disks(bench, 3)
    d.stop()
    shutil.rmtree(d.a / METADATA)
    d.start(d.a, d.b, metadata=d.b)
    d.check()
    wait_until("it votes again", lambda: any("voter_admitted node=1" in node.read_log() for node in d.cluster.nodes))
    d.cluster.broker(2).kill()
    d.admin("topic", "create", "after", "-r", "1")


@pytest.mark.parametrize("layout", ["separate-mtls"])
def test_a_cordoned_disk_is_emptied_under_load_without_spare_replicas(bench):
    d = Disks(bench, 2)
    d.admin("topic", "create", "load", "-p", "4", "-r", "2", "-c", "min.insync.replicas=2")
    load = bench.load(d.cluster, partitions=4)
    load.start()
    steps = d.follow("Removing a disk", {"cordon 2": "cordon 1"})
    steps.run("cordon")
    wait_until("the cordon", lambda: describe(d.node)[str(d.b)]["is_cordoned"])
    assert "Done." in steps.run("rebalance").text
    assert not replicas_in(d.node, str(d.b))
    wait_until("the old logs are deleted", lambda: not any(path.is_dir() for path in d.b.iterdir()))
    d.stop()
    d.start(d.a)
    d.check()
    load.verdict()


def test_status_names_the_cordon_of_a_disk_that_is_almost_full(bench):
    d = Disks(bench)
    d.stop()
    volume = bench.volume("small", 128)
    usage = shutil.disk_usage(volume.path)
    with open(volume.ballast, "wb") as ballast:
        os.posix_fallocate(ballast.fileno(), 0, usage.free - usage.total * 12 // 100)
    small = Path(volume.path, "data")
    small.mkdir()
    d.start(d.a, d.b, small)
    d.check()
    d.admin("dir", "cordon", "1", str(small))
    wait_until("status warns of the space and of the cordon", lambda: str(d.admin.json("status")["warnings"]), pause=0.2,
               accept=lambda text: f"{small} of node 1 is 88 % full" in text and f"{small} of node 1 is cordoned" in text)


def test_rebalance_fails_if_a_cordoned_disk_keeps_replicas(bench):
    d = Disks(bench)
    d.stop()
    small = Path(bench.volume("small", 16).path)
    d.start(d.a, d.b, small)
    d.write(partitions=[1], count=200, size=100000)
    for path in d.a, d.b:
        d.admin("dir", "cordon", "1", str(path))
    text = d.admin("rebalance", "--yes", code=1)
    assert "still have 1 replica." in text and "Done" not in text
    d.check()


@pytest.mark.parametrize("cordoned", ["a", "b"])
def test_rebalance_fails_if_the_cordoned_disk_or_the_only_other_one_is_offline(bench, cordoned):
    d = Disks(bench)
    d.admin("dir", "cordon", "1", str(getattr(d, cordoned)))
    d.stop()
    d.b.rename(d.c)
    d.node.start()
    wait_until("it serves", lambda: d.admin.run("produce", "t", "-p", "0", lines=["x"], code=None).returncode == 0)
    assert "still have 2 replicas." in d.admin("rebalance", "--yes", code=1)


def test_rebalance_says_what_stays_on_cordoned_disks(bench):
    d = Disks(bench)
    d.admin("dir", "cordon", "1", str(d.a))
    assert "The trash, stray logs and the metadata log stay" in d.admin.run("rebalance", "--yes").stderr
    assert "kvorum node drain 1" in d.admin("dir", "cordon", "1", str(d.b))
    assert "kvorum node drain 1" in d.admin.run("rebalance", "--yes").stderr


def test_rebalance_weighs_bytes(bench):
    d = Disks(bench)
    d.write(partitions=[0, 2], count=50, size=100000)
    d.admin("rebalance", "--yes")
    held = {index for _, index in replicas_in(d.node, str(d.b))}
    assert len(held & {0, 2}) == 1 and len(held) == 2
    assert d.admin("rebalance") == "Nothing to change.\n"
    d.check()


def test_a_move_is_throttled_cancelled_and_outlasts_a_crash(bench):
    d = Disks(bench)
    d.write(partitions=[1], count=30, size=100000)
    d.admin("config", "set", "broker", "1", f"{THROTTLE}=10000")
    with d.node.connect() as client:
        response = client.request("AlterReplicaLogDirs", dirs=[{"path": str(d.a), "topics": [{"name": "t", "partitions": [1]}]}])
    assert response["results"][0]["partitions"][0]["error_code"] == wire.NONE
    wait_until("the copy grows", lambda: any(p["partition_size"] > 0 and p["offset_lag"] > 0 for p in d.futures()))
    d.admin("rebalance", "--cancel", "--yes")
    wait_until("the copy is removed", lambda: not d.futures() and not list(d.a.glob("t-1*")))

    with ThreadPoolExecutor(1) as pool:
        moved = pool.submit(d.follow("Moving replicas", {"move 2": "move 1", "orders:0,3": "t:1"}).run_rest)
        wait_until("the copy has begun", d.futures)
        d.write()
        d.node.kill()
        d.node.start()
        d.admin("health", "--wait")
        d.admin("config", "unset", "broker", "1", THROTTLE)
        moved.result()
    assert [path.name for path in d.a.glob("t-1*")] == ["t-1"]
    d.check()


@pytest.mark.parametrize(("layout", "apart"), [("combined-plaintext", True), ("combined-plaintext", False), ("separate-mtls", True)])
def test_a_node_whose_metadata_disk_hangs_hands_over_and_refuses_writes(bench, apart):
    """In the combined layout, that node is the active controller."""
    cluster = bench.cluster(3, SETTINGS)
    shims = {b.id: disk.Shim(bench.tool("../chaos/libshim.so"), f"{b.dir}.rules") for b in cluster.brokers}
    cluster.wrap = lambda node: shims[node.id].wrap() if node.id in shims else []
    for b in cluster.brokers:
        b.write_config(bench.settings(SETTINGS) | {"metadata.log.dir": f"{b.dir}hung", "log.dirs": b.dir if apart else f"{b.dir}hung,{b.dir}"})
    bench.start(cluster)
    victim = cluster.broker(1) if cluster.layout.separate else Admin(cluster.binary, cluster.brokers).controller()
    others = [b for b in cluster.brokers if b is not victim]
    admin = Admin(cluster.binary, others)
    with victim.connect(user="admin") as client:
        assert client.create_topic("t", assignments=[[victim.id] + [b.id for b in others]] * 2)[0] == wire.NONE

    def write(acks):
        with victim.connect() as client:
            return client.produce("t", 1, wire.batch([b"v"]), acks=acks)[0]

    def partitions():
        with others[0].connect() as client:
            return client.request("Metadata", 7, topics=[{"name": "t"}], allow_auto_topic_creation=False)["topics"][0]["partitions"]
    wait_until("it leads", lambda: write(-1) == wire.NONE)
    shims[victim.id].arm(disk.SYNC, disk.STALL, "hung/", times=disk.ALWAYS, stall_ms=100000)
    wait_until("others lead", lambda: all(p["leader_id"] >= 0 and victim.id not in p["isr_nodes"] for p in partitions()), 20, 0.1)
    wait_until("it sends producers away", lambda: write(1) == wire.NOT_LEADER_OR_FOLLOWER, 15, 0.1)
    assert victim.alive()
    admin("produce", "t", "-p", "1", lines=["after"])
    assert admin.read("t")[-1] == "after"
    victim.kill()
