"""A lost majority: `kvorum quorum recover` and `rejoin`."""
import hashlib
import json
import os
import re
import shutil
import signal
import subprocess
from pathlib import Path

import pytest
from admin_command import Admin
from applications import Consumer
from load import wait_until
from page import Procedure

HEADING = "A lost majority"
# Every acknowledged record is then on the survivor, however slow the test machine is.
ON_ALL_DISKS = {"min.insync.replicas": 3, "default.replication.factor": 3}
RECORDS = [f"record {n}" for n in range(200)]


def offline(node, verb: str, *flags: str, code: int | None = 0, wrap: tuple[str, ...] = ()) -> subprocess.CompletedProcess:
    done = subprocess.run([*wrap, node.binary, "quorum", verb, "--config", node.config, *flags], stdin=subprocess.DEVNULL,
                          capture_output=True, text=True, timeout=120, check=False)
    assert code in (None, done.returncode), done.stdout + done.stderr
    return done


def contents(node) -> dict[str, str]:
    return {str(path): hashlib.sha256(path.read_bytes()).hexdigest() for path in Path(node.dir).rglob("*") if path.is_file()}


def refused(node, verb: str, reason: str, *flags: str) -> None:
    """A node that has only just lost its quorum may give another reason for a moment."""
    before = contents(node)
    wait_until(f"the refusal says '{reason}'", lambda: offline(node, verb, "--yes", *flags, code=1).stderr,
               accept=lambda text: reason in text)
    assert contents(node) == before


def lose(*nodes) -> None:
    """The directories go to DIR.lost, from where a test can bring them back."""
    for node in nodes:
        node.process.kill()
    for node in nodes:
        node.process.wait()
        os.rename(node.dir, node.dir + ".lost")


def fill(cluster) -> Admin:
    admin = Admin(cluster.binary, cluster.brokers)
    admin("topic", "create", "orders", "--partitions", "1", "--config", "retention.ms=123456789")
    admin("produce", "orders", lines=RECORDS)
    Consumer(cluster, "orders", "billing").commit(77)
    admin("user", "set", "alice", lines=["a password"])
    if cluster.layout.has_acls:
        admin("acl", "allow", "User:alice", "read", "topic:orders")
    # A later write that all replicas acknowledge shows that every broker has the metadata above.
    admin("topic", "create", "last", "--partitions", "1")
    admin("produce", "last", lines=["x"])
    return admin


def check_kept(cluster, admin: Admin) -> None:
    assert admin.read("orders") == RECORDS
    assert "123456789" in admin("config", "get", "topic", "orders")
    assert "alice" in admin("user", "ls")
    assert [p["committed"] for p in admin.json("group", "describe", "billing")["groups"][0]["partitions"]] == [77]
    if cluster.layout.has_acls:
        assert "User:alice" in admin("acl", "ls")
    admin("produce", "orders", lines=["after"])
    assert admin.read("orders") == [*RECORDS, "after"]


def wait_running(admin: Admin, nodes) -> None:
    def running() -> set[int]:
        return {n["node_id"] for n in admin.json("status", code=None).get("node_list", []) if n["state"] == "running"}
    wait_until("the nodes are running", running, accept={node.id for node in nodes}.issubset)


def start(steps: Procedure, node) -> None:
    steps.names = {"node1": f"node{node.id}"}
    steps.run("server --config node1")


def recover(steps: Procedure, node) -> str:
    steps.names = {"node1": f"node{node.id}"}
    wait_until("the other nodes know that the leader is gone", lambda: offline(node, "recover", "--dry-run", code=None),
               accept=lambda done: done.returncode == 0)
    plan = steps.run("quorum recover").text
    start(steps, node)
    return plan


def rejoin(steps: Procedure, node) -> None:
    assert node.process.wait(60) == 2
    assert "kvorum quorum rejoin --config" in node.read_log()[-2000:]
    steps.names = {"node2": f"node{node.id}"}
    steps.run("quorum rejoin")
    steps.run("server --config node2")


def finish(steps: Procedure, admin: Admin, new_voters) -> None:
    wait_running(admin, steps.cluster.nodes)
    steps.names = {"2 3": " ".join(str(node.id) for node in new_voters)}
    steps.run("leader elect")
    steps.run_rest()
    assert sum(n["voter"] for n in admin.json("status")["node_list"]) == len(new_voters) + 1


@pytest.mark.smoke
def test_two_of_three_disks_are_lost_under_load(bench, new_cluster) -> None:
    cluster = new_cluster(3, ON_ALL_DISKS)
    one, two, three = cluster.brokers
    admin = fill(cluster)
    load = bench.load(cluster, replicas=3)
    load.start()
    lose(two, three)
    wait_until("the quorum is gone", lambda: admin.json("status", code=None).get("controller_id", 0) < 0)
    log_size = len(two.read_log())
    two.start()  # an empty replacement that meets the old cluster first
    remove = [cluster.binary, "node", "remove", "3", "--yes", "--timeout", "1s", *cluster.admin_flags()]
    wait_until("node remove names the remedy", lambda: subprocess.run(remove, capture_output=True, text=True, check=False).stderr,
               accept=lambda text: "kvorum quorum recover" in text and "delete" not in text)
    wait_until("the replacement has met node 1", lambda: "through=1" in two.read_log()[log_size:])
    assert cluster.stop_nodes([one], 60)
    assert "event=stop_deadline" not in one.read_log()

    steps = Procedure(cluster, HEADING)
    assert "Node 1 becomes the only voter" in recover(steps, one)
    steps.run("server --config node3")
    finish(steps, admin, [two, three])
    check_kept(cluster, admin)
    load.wait_full()
    load.verdict()

    # The old disk of node 3 turns up again.
    three.kill()
    shutil.rmtree(three.dir)
    os.rename(three.dir + ".lost", three.dir)
    three.start()
    assert three.process.wait(60) == 2
    assert "kvorum quorum rejoin" in admin.run("status", code=None).stdout
    three.start()
    rejoin(steps, three)
    admin("health", "--wait")
    one.kill()  # the other two are a quorum of the new cluster
    admin("topic", "create", "afterwards", "--replication-factor", "2")
    health = " ".join(admin.run("health", code=None).stdout.split())
    assert "Start node 1." in health
    assert "recovered without" not in health


@pytest.mark.parametrize("layout", ["separate-mtls", pytest.param("separate-sasl", marks=pytest.mark.long)])
def test_two_of_three_separate_controllers_are_lost(bench, new_cluster) -> None:
    cluster = new_cluster(3, ON_ALL_DISKS)
    survivor, *lost = cluster.controllers
    admin = fill(cluster)
    load = bench.load(cluster, replicas=3)
    load.start()
    # The probe gets through TLS and SASL.
    cluster.stop_nodes([survivor], 30)
    refused(survivor, "recover", "still has a quorum")
    lose(*lost)

    steps = Procedure(cluster, HEADING)
    recover(steps, survivor)
    for node in lost:
        start(steps, node)
    for node in cluster.brokers[:2]:
        rejoin(steps, node)
    wait_running(admin, cluster.brokers[:2])
    last = cluster.brokers[2]
    assert last.process.wait(60) == 2
    health = " ".join(admin.run("health", code=None).stdout.split())
    assert f"Start node {last.id}" not in health
    assert re.search(rf"recovered without node {last.id}\. [^.]*kvorum quorum rejoin --config FILE.*leader elect --unclean", health)
    plan = admin("leader", "elect", "--unclean", "--all", "--dry-run")
    assert "kvorum quorum rejoin --config FILE" in plan
    assert plan.index("\norders ") < plan.index("\n__consumer_offsets ")
    assert re.search(r"could not be checked, because .* have no leader\. .*kvorum group describe", plan)
    rejoin(steps, last)
    finish(steps, admin, lost)
    check_kept(cluster, admin)
    load.wait_full()
    load.verdict()


@pytest.mark.long
@pytest.mark.parametrize("layout", ["separate-mtls", "separate-plaintext"])
def test_all_controllers_are_lost(bench, new_cluster) -> None:
    cluster = new_cluster(3, ON_ALL_DISKS)
    survivor, *others = cluster.brokers
    admin = fill(cluster)
    lose(*cluster.controllers)
    cluster.stop_nodes([survivor], 30)
    refused(survivor, "recover", "process.roles=broker,controller")
    survivor.roles = "broker,controller"
    survivor.write_config(bench.settings(ON_ALL_DISKS))

    steps = Procedure(cluster, HEADING)
    recover(steps, survivor)
    for node in cluster.controllers:
        start(steps, node)
        wait_running(admin, [node])
    for node in others:
        rejoin(steps, node)
    finish(steps, admin, cluster.controllers)
    admin("quorum", "remove", str(survivor.id), "--yes")
    cluster.stop_nodes([survivor], 30)
    survivor.roles = "broker"
    survivor.write_config(bench.settings(ON_ALL_DISKS))
    survivor.start()
    admin("health", "--wait")
    check_kept(cluster, admin)


@pytest.mark.parametrize("layout", ["separate-mtls"])
def test_the_only_controller_is_restored_from_an_old_copy(bench) -> None:
    settings = ON_ALL_DISKS | {"offsets.topic.num.partitions": 3}
    cluster = bench.cluster(3)
    del cluster.separate_controllers[1:]
    for node in cluster.nodes:
        node.write_config(bench.settings(settings))
    bench.start(cluster)
    [controller], (survivor, *others) = cluster.controllers, cluster.brokers
    cluster.stop_nodes([controller], 30)
    shutil.copytree(controller.dir, controller.dir + ".old")
    controller.start()
    wait_until("the cluster is healthy", lambda: bench.healthy(cluster))
    admin = fill(cluster)
    lose(controller)
    os.rename(controller.dir + ".old", controller.dir)
    for node in cluster.brokers:
        node.kill()
        node.start()
    for _ in range(2):
        controller.start()
        assert controller.process.wait(60) == 2
    assert "has metadata that this only controller lacks" in controller.read_log()
    refused(controller, "recover", "recover on a broker")

    cluster.stop_nodes(cluster.brokers, 30)
    survivor.roles = "broker,controller"
    survivor.write_config(bench.settings(settings))
    steps = Procedure(cluster, HEADING)
    recover(steps, survivor)
    wait_running(admin, [survivor])
    offline(controller, "rejoin", "--yes", "--set", f"controller.quorum.voters={survivor.id}@{survivor.host}:{survivor.controller_port}")
    controller.start()
    for node in others:
        node.start()
        rejoin(steps, node)
    finish(steps, admin, [controller])
    check_kept(cluster, admin)


def test_refusals_and_plans_change_nothing(new_cluster, tmp_path) -> None:
    cluster = new_cluster(3)
    one, two, three = cluster.brokers
    assert "a running node" in offline(one, "recover", "--yes", code=1).stderr
    one.kill()
    refused(one, "recover", "is its leader")
    refused(one, "rejoin", "still has a quorum")
    two.kill()
    refused(two, "recover", "2 of its 3 voters can vote")
    three.kill()
    refused(one, "rejoin", "no node responds")
    refused(one, "recover", "belongs to node 2", "--set", f"log.dirs={two.dir}")
    refused(one, "recover", "belongs to cluster", "--set", "cluster.id=MkU3OEVBNTcwNTJENDM2Qk")
    refused(one, "recover", "holds no Kvorum data", "--set", f"log.dirs={tmp_path}/absent")
    assert not list(tmp_path.iterdir())
    assert "cannot read the configuration" in offline(one, "recover", "--config", "/nonexistent", code=2).stderr

    before = contents(one)
    assert "add --yes" in offline(one, "recover", code=2).stderr
    assert Procedure(cluster, HEADING).run("quorum recover", code=1, typed="no\n")
    plan = json.loads(offline(one, "recover", "--dry-run", "-o", "json").stdout)
    assert (plan["outcome"], plan["metadata"]["voters"]) == ("planned", [1, 2, 3])
    assert [(n["node_id"], n["state"]) for n in plan["nodes"]] == [(2, "connection refused"), (3, "connection refused")]
    assert contents(one) == before

    done = json.loads(offline(one, "recover", "--yes", "-o", "json").stdout)
    assert done["outcome"] == "done"
    assert Path(done["old_log"]).is_dir()
    assert "Nothing to do" in offline(one, "recover").stdout
    offline(one, "recover", "--undo", "--yes")
    assert contents(one) == before


@pytest.mark.long
def test_the_command_can_be_killed_at_each_step(new_cluster) -> None:
    cluster = new_cluster(1, {"kvorum.reserve.bytes": 0})
    node = cluster.broker(1)
    admin = Admin(cluster.binary, [node])
    admin("produce", "orders", lines=RECORDS)
    cluster.stop()
    vote = Path(node.dir) / "__cluster_metadata-0/quorum-state"
    for segment in vote.parent.glob("*.log"):  # the only voter loses its vote by corruption in the last entry
        data = bytearray(segment.read_bytes())
        data[-2] ^= 1
        segment.write_bytes(data)
    node.start()
    wait_until("the node may not vote", vote.with_name("suspect").exists)
    node.kill()
    shutil.copytree(node.dir, node.dir + ".before")

    kills = 0
    for call in ("fsync", "fdatasync", "?rename,?renameat,?renameat2", "?mkdir,?mkdirat"):
        for n in range(1, 100):
            shutil.rmtree(node.dir)
            shutil.copytree(node.dir + ".before", node.dir)
            strace = ("strace", "-f", "-o", os.devnull, "-e", f"trace={call}", "-e", f"inject={call}:signal=KILL:when={n}")
            if offline(node, "recover", "--yes", code=None, wrap=strace).returncode != -signal.SIGKILL:
                break
            kills += 1
            record = Path(node.dir) / "kvorum.recovery"
            if record.exists() and "state=recovering" in record.read_text():
                node.start()
                assert node.process.wait(60) == 2
            offline(node, "recover", "--yes")
            assert "state=recovered" in record.read_text()
            assert len(list(Path(node.dir).glob("*-stray"))) == 1
            node.start()
            wait_running(admin, [node])
            node.kill()
    assert kills >= 15
    node.start()
    wait_running(admin, [node])
    admin("leader", "elect", "--unclean", "--all", "--yes")
    assert admin.read("orders") == RECORDS


@pytest.mark.skipif(os.geteuid() != 0, reason="only root can act for another user")
def test_root_leaves_files_that_the_node_can_read(new_cluster) -> None:
    cluster = new_cluster(3)
    for node in cluster.nodes:
        node.kill()
    node = cluster.broker(1)
    os.chmod(cluster.dir, 0o755)
    subprocess.run(["chown", "-R", "10001:10001", node.dir], check=True)
    offline(node, "recover", "--yes")
    assert {path.stat().st_uid for path in Path(node.dir).rglob("*")} == {10001}
