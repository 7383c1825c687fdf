"""Producers fill the volumes. A deletion or a shorter retention must restore writes, also after crashes.

The simulator checks the 10 s. The deadline here allows for a busy machine, but ends before any periodic work could help."""
import os
import subprocess
import time
from pathlib import Path

import pytest
from admin_command import Admin
from load import poll, wait_until
from page import Procedure
from segments import segment_bytes

DEADLINE_S = 25
SMALLEST_MB = {"ext4": 48, "xfs": 320, "btrfs": 320}
FILE_SYSTEMS = ["ext4", pytest.param("xfs", marks=pytest.mark.long), pytest.param("btrfs", marks=pytest.mark.long)]


class Site:
    """A cluster whose brokers have a volume each, and the topic orders."""

    def __init__(self, bench, nodes, file_system, size_mb=None, partitions=3):
        self.bench, self.name = bench, f"{nodes} x {file_system}"
        self.cluster, self.volumes = bench.cluster_on_volumes(range(1, nodes + 1), size_mb or SMALLEST_MB[file_system], nodes=nodes,
                                                              file_system=file_system)
        bench.start(self.cluster)
        self.admin = Admin(self.cluster.binary, self.cluster.brokers)
        self.admin("topic", "create", "orders", "-p", str(partitions))
        self.admin("topic", "create", "other", "-p", "3")
        self.admin("produce", "other", lines=["before"])

    def run(self, *words):
        return self.admin.run(*words, code=None, timeout="5s")

    def fill(self, acks="all", size=10000):
        """Until a producer is told that a disk is full. A busy machine needs a longer timeout, so each attempt gets one."""
        for seconds in (1, 3, 9):
            command = [self.cluster.binary, "perf", "orders", "--rate", "0", "--size", str(size), "--acks", acks, "--duration", "60s",
                       "--timeout", f"{seconds}s", "-q", *self.cluster.admin_flags()]
            with subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True) as perf:
                told = next((line for line in perf.stderr if "disk is full" in line), None)
                perf.kill()
            assert all(node.alive() for node in self.cluster.nodes)
            if told:
                return told
        pytest.fail("perf does not name a full disk")

    def fill_all(self, size=10000):
        """With acks=all, the last broker would stop as soon as the others have left the ISR."""
        assert "KAFKA_STORAGE_ERROR" in self.fill("1", size)

    def stored_bytes(self):
        return [segment_bytes(v.path, "orders-*") for v in self.volumes.values()]

    def fill_almost(self):
        """Another program leaves 11 % of each volume free."""
        for volume in self.volumes.values():
            usage = os.statvfs(volume.path)
            with open(Path(volume.path, "lost+found", "other-program"), "wb") as file:
                os.posix_fallocate(file.fileno(), 0, int(usage.f_bavail - 0.11 * usage.f_blocks) * usage.f_frsize)

    def have_reserves(self):
        return all(Path(v.path, "kvorum.reserve").exists() for v in self.volumes.values())

    def crash_and_join(self):
        for node in self.cluster.brokers:
            node.kill()
        self.cluster.start()
        wait_until("all nodes have joined and serve reads", lambda: "before" in self.run("consume", "other", "-O", "beginning", "-e").stdout)

    def expect_writes(self, remedy, topic):
        began = time.monotonic()
        wait_until("writes go on", lambda: self.run("perf", topic, "-n", "30", "--size", "20000", "-q").returncode == 0, DEADLINE_S)
        print(f"{self.name}: writes {time.monotonic() - began:.1f} s after {remedy}")
        wait_until("the cluster is healthy", lambda: self.bench.healthy(self.cluster), DEADLINE_S)
        assert self.have_reserves()
        assert all(node.alive() for node in self.cluster.nodes)
        assert "before" in self.admin.read("other")


@pytest.mark.parametrize("file_system", FILE_SYSTEMS)
def test_shorter_retention_frees_three_full_nodes(bench, file_system):
    site = Site(bench, 3, file_system)
    site.admin("consume", "other", "-G", "readers", "-e")
    site.fill()
    site.fill_all()
    assert all(len(list(Path(v.path).glob("orders-*/*.log"))) == 3 for v in site.volumes.values()), "one active segment each"
    wait_until("produce names the full disk", lambda: site.admin.run("produce", "other", lines=["refused"], code=None, timeout="2s").stderr,
               accept=lambda text: "disk is full" in text)
    steps = Procedure(site.cluster, "A full disk", {"3600000": 1000})
    assert "is full" in steps.run("kvorum status").text
    wait_until("status names the groups", lambda: site.run("status").stdout, accept=lambda text: "cannot join or commit" in text)
    assert "orders" in steps.run("kvorum topic ls").out
    steps.run("retention.ms")
    site.expect_writes("retention.ms", "orders")
    assert "refused" not in site.admin.read("other")


@pytest.mark.parametrize("layout", ["separate-mtls"])
@pytest.mark.parametrize("file_system", FILE_SYSTEMS)
def test_deletion_frees_three_full_nodes_after_a_crash(bench, file_system):
    site = Site(bench, 3, file_system)
    site.fill_all()
    site.crash_and_join()
    Procedure(site.cluster, "A full disk").run("kvorum topic rm")
    site.expect_writes("the deletion", "other")


@pytest.mark.parametrize("layout", ["separate-mtls"])
def test_the_advice_for_an_almost_full_disk_frees_what_its_plan_says(bench):
    site = Site(bench, 3, "ext4", size_mb=300, partitions=6)
    site.admin("perf", "orders", "-n", "1800", "--size", "10000", "--rate", "0", "-q")
    early = site.admin.json("topic", "trim", "orders", "--before-offset", "-50", "--dry-run")
    assert early["freed_bytes"] == 0 and early["freed_later_bytes"] > 30e6, "a disk with space frees whole segments"
    site.fill_almost()

    def expect_freed(*words):
        wait_until("status warns", lambda: site.run("status").stdout.count("% full") >= 3)
        before = sum(site.stored_bytes())
        assert "This frees about" in site.admin(*words, "--dry-run")
        plan = site.admin.json(*words, "--dry-run")
        planned = plan.get("deletions", [plan])[0]["freed_bytes"]
        assert planned > before / 4
        site.admin(*words, "--yes")
        wait_until("the space is free", lambda: before - sum(site.stored_bytes()), accept=lambda freed: 0.7 < freed / planned < 1.3)
        sizes = []
        wait_until("all trims have ended", lambda: sizes.append(site.stored_bytes()) or sizes[-3:] == [sizes[-1]] * 3, pause=1)

    cut_ms = int(time.time() * 1000)
    time.sleep(0.01)
    site.admin("perf", "orders", "-n", "300", "--size", "10000", "--rate", "0", "-q")
    site.admin("produce", "orders", "-K", ":", lines=[f"{i}:newest" for i in range(12)])
    kept = site.admin("consume", "orders", "--from-timestamp", str(cut_ms + 5), "-e", "-f", r"%p %o %v\n").splitlines()
    expect_freed("config", "set", "topic", "orders", "retention.bytes=2000000")
    expect_freed("topic", "trim", "orders", "--before-time", str(cut_ms + 5))
    assert not any("event=disk_full" in node.read_log() for node in site.cluster.brokers) and site.have_reserves()
    site.crash_and_join()
    assert sorted(site.admin("consume", "orders", "-e", "-f", r"%p %o %v\n").splitlines()) == sorted(kept)


@pytest.mark.parametrize("layout", ["separate-mtls"])
@pytest.mark.parametrize("change", [("config", "set", "topic", "orders", "retention.bytes=2000000"),
                                    ("topic", "trim", "orders", "--before-offset", "-200")], ids=["retention", "trim"])
def test_a_change_frees_space_if_the_disk_becomes_almost_full_after_it(bench, change):
    """A broker measures its volume once a second, so it can apply a change before it sees what the plan saw."""
    site = Site(bench, 3, "ext4", size_mb=300, partitions=2)
    site.admin("perf", "orders", "-n", "1000", "--size", "10000", "--rate", "0", "-q")
    before = site.stored_bytes()
    site.admin(*change, "--yes")
    time.sleep(2)
    assert site.stored_bytes() == before, "a disk with space frees only whole segments"
    site.fill_almost()
    wait_until("every broker has freed the space", site.stored_bytes, DEADLINE_S, accept=lambda sizes: max(sizes) < 0.6 * min(before))
    assert site.admin("consume", "orders", "-O", "-190", "-e", "-f", r"%p\n").count("\n") == 380


def test_a_plan_promises_no_space_if_the_rest_of_the_segment_cannot_be_copied(bench):
    site = Site(bench, 1, "ext4", size_mb=300, partitions=1)
    site.admin("perf", "orders", "-n", "10000", "--size", "10000", "--rate", "0", "-q")
    site.fill_almost()
    wait_until("status warns", lambda: "% full" in site.run("status").stdout)
    before = sum(site.stored_bytes())
    half = "topic", "trim", "orders", "--before-offset", "5000"
    assert site.admin.json(*half, "--dry-run")["freed_bytes"] == 0 and "no room to copy" in site.admin(*half, "--dry-run")
    site.admin(*half, "--yes")
    wait_until("status says why", lambda: "no space to copy" in " ".join(site.run("status").stdout.split()))
    site.admin("topic", "trim", "orders", "--before-offset", "9000", "--yes")
    wait_until("deleting more frees the segment", lambda: sum(site.stored_bytes()) < before / 4)
    wait_until("the warning ends", lambda: "no space to copy" not in " ".join(site.run("status").stdout.split()))


def test_full_standby_follows_the_deletions_of_its_source(bench, new_cluster):
    source = new_cluster(1)
    primary = Admin(source.binary, source.brokers)
    primary("topic", "create", "big", "-p", "1", "-c", "segment.bytes=1048576")
    site = Site(bench, 3, "ext4")
    site.admin("mirror", "create", "standby", "--source", source.bootstrap(), "--yes")
    primary("perf", "big", "-n", "4500", "--size", "10000", "--rate", "0", "-q")
    wait_until("two nodes are full", lambda: site.run("health").stdout.count("is out of space") >= 2, 60)
    wait_until("the copy has stalled", lambda: "retrying:" in site.run("mirror", "status", "standby").stdout, DEADLINE_S)
    primary("config", "set", "topic", "big", "retention.bytes=25000000")
    wait_until("the copy is complete", lambda: site.run("consume", "big", "-O", "4499", "-e", "-f", r"%o\n").stdout == "4499\n", 60)
    wait_until("the standby is healthy", lambda: bench.healthy(site.cluster), DEADLINE_S)


@pytest.mark.parametrize("file_system", FILE_SYSTEMS)
def test_retention_by_size_keeps_the_end_of_the_only_segment(bench, file_system):
    site = Site(bench, 1, file_system, partitions=1)
    site.fill()
    last = site.admin("consume", "orders", "-O", "-100", "-e", "-f", r"%o %v\n")
    assert len(last.splitlines()) == 100
    wait_until("status names the groups", lambda: "no broker has space. Groups cannot join or commit" in site.run("status").stdout)
    site.admin("config", "set", "topic", "orders", "retention.bytes=2000000")
    site.expect_writes("retention.bytes", "other")
    assert 2000000 <= site.stored_bytes()[0] < 4000000
    site.crash_and_join()
    assert site.admin("consume", "orders", "-O", "-100", "-e", "-f", r"%o %v\n") == last


@pytest.mark.long
@pytest.mark.parametrize(("nodes", "file_system", "size_mb", "size"),
                         [(1, "ext4", 150, 10000), (3, "ext4", 150, 10000), (1, "xfs", 320, 10000), (1, "btrfs", 500, 10000),
                          (1, "btrfs", 200, 100)])
def test_records_never_take_the_reserve(bench, nodes, file_system, size_mb, size):
    site = Site(bench, nodes, file_system, size_mb)
    for _ in range(4):
        site.fill_all(size)
        assert site.have_reserves()
        site.crash_and_join()
    site.admin("topic", "rm", "orders", "--yes")
    site.expect_writes("the deletion", "other")


@pytest.mark.long
@pytest.mark.parametrize("file_system", list(SMALLEST_MB))
def test_node_starts_after_another_program_has_taken_the_margin(bench, file_system):
    site = Site(bench, 1, file_system)
    site.fill()
    site.cluster.broker(1).kill()
    site.volumes[1].fill()
    site.crash_and_join()
    assert not site.have_reserves()
    stored = site.stored_bytes()
    site.fill()
    assert site.stored_bytes() == stored
    site.admin("config", "set", "topic", "orders", "retention.ms=1000")
    site.expect_writes("retention.ms", "orders")


@pytest.mark.parametrize("restart", [True, pytest.param(False, marks=pytest.mark.long)])
def test_admin_command_moves_on_from_a_node_without_space_for_metadata(bench, restart):
    cluster, volumes = bench.cluster_on_volumes([1], 48, {"kvorum.reserve.bytes": 0})
    bench.start(cluster)
    admin, stuck, others = Admin(cluster.binary, cluster.brokers), cluster.broker(1), cluster.brokers[1:]
    admin("topic", "create", "orders")
    for node in others:
        node.kill()
    if restart:
        stuck.kill()
        stuck.start()
        wait_until("its start has freed what it can", lambda: stuck.read_log().count("event=started") == 2)
    # A controller whose followers return at once would keep its term.
    wait_until("the node is not the controller", lambda: not stuck.read_log().rpartition("event=role role=")[2].startswith("leader"))

    def is_stuck():
        """A new term needs a new block. The node may have freed one in the meantime."""
        subprocess.run(["sync", "--file-system", stuck.dir], check=True)
        volumes[1].fill()
        for node in others:
            node.kill()
            node.start()
        return poll(lambda: "event=no_space" in stuck.read_log(), 5)

    wait_until("the node cannot store a new term", is_stuck)
    admin("config", "set", "topic", "orders", "retention.ms=1000")
    admin("topic", "rm", "orders", "--yes")
    assert "orders" not in Admin(cluster.binary, others)("topic", "ls")
