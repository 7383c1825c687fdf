"""Brokers with two disks each. One disk fails, freezes, fills up, is added or is missing, and the other goes on."""
import os
import signal
import subprocess
from pathlib import Path

import pytest
import wire
from admin_command import Admin
from faults_disk import count_starts
from load import expect, wait_until
from log_dirs import configure, describe, directory_of, replicas_in
from page import PAGE, Procedure

PARTITIONS = 12  # each broker leads two on each disk
VOLUME_MB = 128
SETTINGS = {"num.partitions": PARTITIONS, "kvorum.reserve.bytes": 4 << 20, "log.segment.bytes": 4 << 20,
            "kvorum.slow.disk.recovery.ms": 1000,  # a frozen disk also counts as slow
            "broker.session.timeout.ms": 6000}  # so that a busy machine moves no leader
CLIENT = {"reconnect.backoff.max.ms": 300, "topic.metadata.refresh.interval.ms": 500}
LOG_DIR_NOT_FOUND = 57


class DirectoriesProcedure(Procedure):
    page = PAGE.with_name("directories.md")


class Stage:
    """Three brokers under load. The fault hits the second disk of the victim, whose first one also has the metadata."""

    def __init__(self, bench, listed=2):
        self.bench = bench
        self.cluster = cluster = bench.cluster(settings=SETTINGS)
        self.disks = {b.id: [bench.volume(f"node{b.id}-{n}", VOLUME_MB) for n in (1, 2)] for b in cluster.brokers}
        self.victim, self.witness = cluster.brokers[:2]
        self.disk = self.disks[self.victim.id][1]
        self.good, self.bad = (disk.path for disk in self.disks[self.victim.id])
        for broker in cluster.brokers:
            self.configure(broker, listed if broker is self.victim else 2)
        bench.start(cluster)
        self.admin = Admin(bench.binary, cluster.brokers)
        self.admin("topic", "create", "load", "-p", str(PARTITIONS), "-r", "3")
        self.load = bench.load(cluster, partitions=PARTITIONS, settings=CLIENT)
        self.load.start()

    def configure(self, broker, count):
        configure(broker, [disk.path for disk in self.disks[broker.id][:count]], SETTINGS)

    def metadata(self, topic):
        """{index: partition of the Metadata response}, from a broker without faults."""
        with self.witness.connect() as client:
            (found,) = client.request("Metadata", 7, topics=[{"name": topic}], allow_auto_topic_creation=False)["topics"]
        return {p["partition_index"]: p for p in found["partitions"]}

    def create(self, topic, assignments):
        with self.witness.connect() as client:
            error, message = client.create_topic(topic, assignments=assignments)
        expect(error == wire.NONE, "CreateTopics: %d %s", error, message)
        wait_until(f"node {self.victim.id} has opened {topic}",
                   lambda: all(directory_of(self.victim, topic, i) for i in range(len(assignments))), 20)

    def write(self, topic, index, value=b"probe"):
        """To the victim, with acks=all. Returns the error."""
        with self.victim.connect() as client:
            return client.produce(topic, index, wire.batch([value]), timeout_ms=10000)[0]

    def stop_victim(self):
        self.victim.process.terminate()
        status = self.victim.process.wait(60)
        expect(status == 0, "node %d exits with %d after SIGTERM", self.victim.id, status)

    def wait_healthy(self):
        wait_until("the cluster is healthy", lambda: self.bench.healthy(self.cluster), 60, 0.2)
        self.load.wait_full()


class Isolation:
    """What a fault of the victim's second disk must change, and what it must not."""

    def __init__(self, stage):
        self.stage, self.node = stage, stage.victim.id
        stage.create("probe", [[b.id for b in stage.cluster.brokers]] * 2)
        self.good, self.bad = (replicas_in(stage.victim, path, ("load", "probe")) for path in (stage.good, stage.bad))
        self.before = self.partitions(self.good)
        for replicas in self.good, self.bad:
            led = {topic for (topic, _), p in self.partitions(replicas).items() if p["leader_id"] == self.node}
            expect(led == {"load", "probe"}, "of %s, node %d leads only partitions of %s", replicas, self.node, led)
        self.probe = {name: next(i for topic, i in replicas if topic == "probe")
                      for name, replicas in (("good", self.good), ("bad", self.bad))}
        wait_until("probe takes records", lambda: stage.write("probe", self.probe["good"]) == wire.NONE, 20)

    def partitions(self, replicas):
        topics = {topic: self.stage.metadata(topic) for topic in ("load", "probe")}
        return {(topic, index): topics[topic][index] for topic, index in replicas}

    def write_good(self):
        error = self.stage.write("probe", self.probe["good"])
        expect(error == wire.NONE, "a write to the healthy disk gets error %d", error)

    def wait_handed_over(self, leaves_isr=True):
        """Meanwhile the healthy disk takes every write."""
        def done():
            self.write_good()
            return all(p["leader_id"] not in (-1, self.node) and not (leaves_isr and self.node in p["isr_nodes"])
                       for (topic, _), p in self.partitions(self.bad).items() if topic == "load")
        wait_until("other replicas take over from the disk", done, 30, 0.1)
        wait_until("all partitions are written", lambda: self.stage.load.cluster()["steady"], 30, 0.1)
        self.write_good()
        self.expect_unchanged()

    def expect_unchanged(self):
        for name, now in self.partitions(self.good).items():
            was = self.before[name]
            expect((now["leader_id"], now["leader_epoch"]) == (was["leader_id"], was["leader_epoch"]) and self.node in now["isr_nodes"],
                   "%s-%d on the healthy disk went from %s to %s", *name, was, now)
        expect(self.stage.victim.alive() and count_starts(self.stage.victim) == 1, "node %d has ended", self.node)

    def summary(self):
        return f"{len(self.bad)} replicas were affected, and {len(self.good)} on the other disk kept their leaders"


@pytest.mark.layouts(["separate-mtls"])
@pytest.mark.smoke
def test_dir_fails(bench, note):
    stage = Stage(bench)
    isolation, victim = Isolation(stage), stage.victim
    stage.disk.cut_power()
    isolation.wait_handed_over()
    error = stage.write("probe", isolation.probe["bad"])
    expect(error in (wire.KAFKA_STORAGE_ERROR, wire.NOT_LEADER_OR_FOLLOWER), "a write to the failed disk gets error %d", error)
    errors = {path: found["error_code"] for path, found in describe(victim).items()}
    expect(errors == {stage.good: wire.NONE, stage.bad: wire.KAFKA_STORAGE_ERROR}, "DescribeLogDirs gives %s", errors)
    for name, p in isolation.partitions(isolation.good | isolation.bad).items():
        expect(p["offline_replicas"] == [victim.id] * (name in isolation.bad), "Metadata lists for %s-%d: %s", *name, p)
    report = stage.admin.run("status", code=None)
    expect(stage.bad in report.stdout and not bench.healthy(stage.cluster), "status does not name the disk: %s", report.stdout)
    note("a disk fails: " + isolation.summary())

    replace_disk(stage)
    stage.wait_healthy()
    found = replicas_in(victim, stage.bad, ("load", "probe"))
    expect(found == isolation.bad, "the new disk has %s instead of %s", found, isolation.bad)
    note("it is replaced as the manual says; " + stage.load.verdict())


def replace_disk(stage):
    victim = stage.victim
    stage.stop_victim()
    stage.disk.replace()
    DirectoriesProcedure(stage.cluster, "Replacing a disk", {
        "/mnt/disk2/kvorum": stage.bad, "server.properties": Path(victim.config).name, "1h": "90s"}).run_rest()


@pytest.mark.parametrize("layout", ["separate-mtls"])
def test_new_disk_fails_before_registration(bench, note):
    stage = Stage(bench)
    victim, log = stage.victim, Path(stage.victim.log)
    lost = replicas_in(victim, stage.bad, ("load",))
    stage.stop_victim()
    stage.disk.replace()
    subprocess.run([bench.binary, "dir", "replace", stage.bad], check=True)
    earlier = len(log.read_text())

    def wait_logged(event):
        wait_until(event, lambda: f"event={event} " in log.read_text()[earlier:], 60, 0.1)
    for controller in stage.cluster.controllers:
        controller.kill(signal.SIGTERM)
    victim.start()
    wait_logged("directory_formatted")
    stage.disk.cut_power()
    wait_logged("directory_failed")
    for controller in stage.cluster.controllers:
        controller.start()
    wait_until("the good disk is in sync", lambda: any(victim.id in p["isr_nodes"] for p in stage.metadata("load").values()), 60, 0.2)

    stage.stop_victim()
    stage.disk.unmount()
    stage.disk.mount()
    victim.start()
    stage.wait_healthy()
    found = replicas_in(victim, stage.bad, ("load",))
    expect(lost and found == lost, "the new disk has %s instead of %s", found, lost)
    note(stage.load.verdict())


def test_dir_freezes(bench, note):
    stage = Stage(bench)
    isolation, victim = Isolation(stage), stage.victim
    with stage.disk.frozen():
        isolation.wait_handed_over()
        expect(stage.good in describe(victim), "DescribeLogDirs leaves out the healthy disk")
    stage.load.wait_full()
    isolation.expect_unchanged()
    note("a disk freezes and thaws: " + isolation.summary())

    # The kernel keeps the process until its calls on the frozen disk return.
    with stage.disk.frozen():
        wait_until("the frozen replicas leave the ISR", lambda: all(
            victim.id not in p["isr_nodes"] for (topic, _), p in isolation.partitions(isolation.bad).items() if topic == "load"), 30, 0.1)
        victim.process.terminate()
        wait_until("the stopping broker leaves every ISR",
                   lambda: all(victim.id not in p["isr_nodes"] for p in stage.metadata("load").values()), 30, 0.1)
        wait_until("all partitions are written", lambda: stage.load.cluster()["steady"], 30, 0.1)
    victim.process.wait(60)
    victim.start()
    stage.wait_healthy()
    note("the broker is stopped while the disk hangs; " + stage.load.verdict())


def test_dir_fills(bench, note):
    stage = Stage(bench)
    isolation = Isolation(stage)
    stage.disk.fill()
    error = wait_until("the full disk refuses records", lambda: stage.write("probe", isolation.probe["bad"], b"x" * 200000), 30, 0)
    expect(error in (wire.KAFKA_STORAGE_ERROR, wire.NOT_LEADER_OR_FOLLOWER), "a write to the full disk gets error %d", error)
    isolation.wait_handed_over(leaves_isr=False)
    stage.disk.relieve()
    stage.wait_healthy()
    isolation.expect_unchanged()
    note(isolation.summary() + "; " + stage.load.verdict())


def alter(broker, path, topic, index):
    """The error of AlterReplicaLogDirs."""
    with broker.connect(user="admin") as client:
        response = client.request("AlterReplicaLogDirs", dirs=[{"path": path, "topics": [{"name": topic, "partitions": [index]}]}])
    return response["results"][0]["partitions"][0]["error_code"]


def expect_one_copy(stage):
    def doubles():
        good, bad = ({p.name for p in Path(path).glob("load-*") if "." not in p.name} for path in (stage.good, stage.bad))
        return len(good | bad) == PARTITIONS and not good & bad
    wait_until("each replica has one directory", doubles, 20)


def test_dir_added(bench, note):
    stage = Stage(bench, listed=1)
    victim, admin, node = stage.victim, stage.admin, str(stage.victim.id)
    stage.stop_victim()
    stage.configure(victim, 2)
    victim.start()
    stage.wait_healthy()
    expect(len(replicas_in(victim, stage.good, ["load"])) == PARTITIONS, "the first directory has lost replicas")
    stage.create("later", [[b.id for b in stage.cluster.brokers]])
    expect(directory_of(victim, "later", 0) == stage.bad, "a new replica does not go to the empty directory")
    note("a broker with one directory gains a second")

    error = alter(victim, stage.bad + "-unknown", "load", 0)
    expect(error == LOG_DIR_NOT_FOUND, "a move to an unknown directory gets error %d", error)
    error = alter(victim, stage.bad, "load", 0)
    expect(error == wire.NONE, "AlterReplicaLogDirs gets error %d", error)
    wait_until("load-0 has moved", lambda: directory_of(victim, "load", 0) == stage.bad, 30)
    stage.wait_healthy()
    expect_one_copy(stage)
    note("AlterReplicaLogDirs moves a replica")

    admin("dir", "cordon", node, stage.good)
    expect(alter(victim, stage.good, "load", 0) != wire.NONE, "a replica moves to a cordoned directory")
    admin("rebalance", "--yes")
    wait_until("the cordoned directory is empty", lambda: not replicas_in(victim, stage.good), 30)
    admin("dir", "uncordon", node, stage.good)
    admin("rebalance", "--yes")
    stage.wait_healthy()
    counts = [len(replicas_in(victim, path)) for path in (stage.good, stage.bad)]
    expect(abs(counts[0] - counts[1]) <= 1, "after a rebalance the directories have %s replicas", counts)
    expect_one_copy(stage)
    note("rebalance empties a cordoned directory, and evens them out afterwards; " + stage.load.verdict())


def test_dir_unmounted(bench, note):
    stage = Stage(bench)
    victim, first = stage.victim, stage.disks[stage.victim.id][0]
    stage.create("single", [[victim.id]] * 2)
    index = {directory_of(victim, "single", i): i for i in range(2)}
    for i in index.values():
        wait_until("single takes a record", lambda i=i: stage.write("single", i, b"only copy") == wire.NONE, 20)
    held = replicas_in(victim, stage.good)

    stage.stop_victim()
    stage.disk.unmount()
    victim.start()
    wait_until("the first disk serves again", lambda: stage.metadata("single")[index[stage.good]]["leader_id"] == victim.id, 30)
    wait_until("its replicas rejoin", lambda: all(victim.id in stage.metadata("load")[i]["isr_nodes"] for t, i in held if t == "load"), 30)
    lost = stage.metadata("single")[index[stage.bad]]
    expect(lost["leader_id"] == -1 and lost["offline_replicas"] == [victim.id], "the partition on the missing disk is %s", lost)
    expect(stage.write("single", index[stage.bad]) != wire.NONE, "the partition on the missing disk takes a record")
    expect(describe(victim)[stage.bad]["error_code"] == wire.KAFKA_STORAGE_ERROR, "the missing disk is not reported as offline")
    expect(replicas_in(victim, stage.good) == held, "replicas of the missing disk were created on the other one")
    expect(not os.listdir(stage.bad), "the mount point has %s", os.listdir(stage.bad))
    note("an unmounted disk stays offline, and its mount point empty")

    stage.stop_victim()
    stage.disk.mount()
    first.unmount()
    victim.start()
    status = victim.process.wait(60)
    expect(status != 0 and set(os.listdir(first.path)) <= {".lock"}, "without its metadata disk the node exits with %d and leaves %s",
           status, os.listdir(first.path))
    first.mount()
    victim.start()
    stage.wait_healthy()
    expect(stage.admin.read("single") == ["only copy"] * 2, "the only copies have %s", stage.admin.read("single"))
    note("without its metadata disk the node does not start; both disks return with all records; " + stage.load.verdict())
