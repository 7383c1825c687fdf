"""Mistakes around the floor, and nodes whose own log is below it although their cluster is not."""
import shutil
import struct

import contents
import growth
import pytest
from admin_command import Admin
from brokers import kill_together
from load import wait_until
from releases import FLOOR, OLDER, PREVIOUS, binary_of
from rolling import (
    feature,
    finalize,
    restart_together,
    start,
    start_all,
    stop,
    wait_healthy,
    wait_stays_out,
)
from segments import batches, segments

BELOW = pytest.mark.parametrize("release", [OLDER[-1]])


def cluster_with_records(bench, old):
    cluster = bench.cluster()
    start_all(bench, cluster, old)
    admin = Admin(bench.binary, cluster.brokers)
    contents.write_records(admin)
    return cluster, admin


def restart(bench, nodes, binary):
    for node in nodes:
        stop(node)
        start(node, binary)
        wait_healthy(bench, node.cluster)


def expect_member(bench, node):
    wait_healthy(bench, node.cluster)
    admin = Admin(bench.binary, [node])
    assert admin.read("records") == contents.RECORDS
    assert feature(admin)["finalized"] == FLOOR


@BELOW
def test_an_unfinalized_cluster_of_the_previous_release_keeps_a_new_node_out(bench, old):
    cluster, admin = cluster_with_records(bench, old)
    previous, (first, *others) = binary_of(PREVIOUS), cluster.brokers
    restart(bench, cluster.brokers, previous)
    stop(first)
    log_size = len(first.read_log())
    start(first, bench.binary)
    wait_stays_out(first, log_size)
    said = Admin(bench.binary, [first])("status", code=None) + first.read_log()[log_size:]
    assert f"finalize it with {PREVIOUS} first" in " ".join(said.split()) and "upgrade that node" not in first.read_log()[log_size:]
    assert feature(Admin(bench.binary, others))["finalized"] == FLOOR - 1
    for command in "status", "feature ls", "feature upgrade --yes":  # none may advise upgrading a second node
        done = Admin(bench.binary, others).run(*command.split(), code=None)
        said = " ".join((done.stdout + done.stderr).split())
        assert "too low for the new release" in said and "node 2 first" not in said and "waits for node" not in said, command
    restart(bench, [first], old)

    restart(bench, [first], previous)
    finalize(Admin(previous, cluster.brokers))
    restart(bench, cluster.brokers, bench.binary)
    finalize(admin)
    assert admin.read("records") == contents.RECORDS


@BELOW
def test_a_node_that_returns_late_with_the_old_binary_is_refused(bench, old):
    cluster, _ = cluster_with_records(bench, old)
    *majority, late = cluster.brokers
    kill_together(cluster.brokers)
    for node in majority:
        start(node, bench.binary)
    admin = Admin(bench.binary, majority)
    wait_until("the majority serves", lambda: admin.run("produce", "records", code=None).returncode == 0 and feature(admin)["finalized"] == FLOOR)
    late.start()
    wait_until("the node is told", lambda: f"finalized at kvorum.version={FLOOR} and node {late.id} supports" in late.read_log())
    assert admin.read("records") == contents.RECORDS
    restart(bench, [late], bench.binary)
    expect_member(bench, late)


@BELOW
@pytest.mark.parametrize("direction", ["upgrade", "rollback"])
def test_a_node_that_missed_the_finalizing_joins(bench, old, direction):
    """The late node runs the other one of the two releases, so the cluster is mixed."""
    cluster, _ = cluster_with_records(bench, old)
    previous, (*others, late) = binary_of(PREVIOUS), cluster.brokers
    restart(bench, cluster.brokers, previous)
    wait_until("every node is known to be upgraded", lambda: feature(Admin(previous, others))["waiting_for_node"] is None)
    stop(late)
    finalize(Admin(previous, others))
    if direction == "rollback":
        assert cluster.stop(60)
        for node in others:
            start(node, bench.binary)
    start(late, previous if direction == "rollback" else bench.binary)
    expect_member(bench, late)


@pytest.mark.parametrize("direction", ["upgrade", "rollback"])
def test_a_node_with_an_empty_disk_joins_the_other_release(bench, old, direction):
    cluster, _ = cluster_with_records(bench, old)
    emptied = cluster.brokers[-1]
    if direction == "rollback":
        restart(bench, cluster.brokers, bench.binary)
    stop(emptied)
    shutil.rmtree(emptied.dir)
    start(emptied, old if direction == "rollback" else bench.binary)
    expect_member(bench, emptied)


@pytest.mark.parametrize("release", [OLDER[-1], PREVIOUS])
def test_the_admin_command_serves_the_floor_and_names_the_remedy_below_it(bench, release, old):
    cluster = bench.cluster(1)
    start_all(bench, cluster, old)
    admin = Admin(bench.binary, cluster.brokers)
    admin("topic", "create", "orders")
    for command in "topic rm orders --yes", "trash ls", "mirror ls", "client ls", "dir ls", "stray ls", "rebalance --dry-run":
        said = admin(*command.split(), code=int(release != PREVIOUS))
        assert said.count(f"upgrade every node to {PREVIOUS}") == (release != PREVIOUS), command
    assert ("orders" in admin("topic", "ls")) == (release != PREVIOUS)
    for command in ("node drain 1 --dry-run", "user rm app --disconnect --yes") if release != PREVIOUS else ():
        assert f"upgrade every node to {PREVIOUS}" in admin(*command.split(), code=1), command


def one_voter_and_a_broker(bench, old):
    cluster = bench.cluster(1, {"broker.session.timeout.ms": 3000})
    broker = growth.new_node(cluster, {"process.roles": "broker"})
    start_all(bench, cluster, old)
    wait_until("the broker is ready", lambda: bench.healthy(cluster, broker))
    contents.write_records(Admin(bench.binary, cluster.brokers))
    return cluster.brokers


@BELOW
def test_an_only_voter_stays_out_while_an_old_broker_runs(bench, old):
    voter, broker = one_voter_and_a_broker(bench, old)
    for binary in old, binary_of(PREVIOUS):
        restart(bench, [broker], binary)
        stop(voter)
        log_size = len(voter.read_log())
        start(voter, bench.binary)
        wait_stays_out(voter, log_size)
        restart(bench, [voter], old)
    restart_together(bench, voter.cluster)
    expect_member(bench, broker)


@pytest.mark.parametrize("release", ["0.6.0"])
def test_an_only_voter_starts_without_an_entry_that_it_had_only_sent(bench, old):
    """Below level 10 it sent entries before it had synced them, so after a power cut a broker can have one more."""
    voter, broker = one_voter_and_a_broker(bench, old)
    wait_until("the broker has every entry", lambda: growth.is_healthy(voter.cluster, 2))
    kill_together([voter, broker])
    *_, last = batches(segments(broker, "__cluster_metadata")[-1])
    with open(last.path, "r+b") as f:
        f.seek(last.position)
        batch = f.read(last.size)
        f.write(struct.pack(">q", last.last + 1) + batch[8:])  # the CRC does not cover the offset
    start(broker, bench.binary)
    start(voter, bench.binary)
    expect_member(bench, broker)
    assert "event=metadata_outdated" not in voter.read_log()
