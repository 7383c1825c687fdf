"""Consumers survive their own deployments."""
import os
import random
import struct
import time
from concurrent.futures import ThreadPoolExecutor

import operations
import pytest
import recording
import wire
from clusters import SETTINGS, add_proxies, new_kafka
from judging import judge
from libraries import Library
from load import poll, wait_until
from rollout import (
    KINDS,
    MEMBERS,
    PARTITIONS,
    Deployment,
    Reads,
    add_member,
    prepare,
    stall_coordinator,
)
from schema_codec import Request

GROUPS, ROUNDS = 10, int(os.environ.get("ROUNDS", "1"))


def start(bench):
    bench.start(cluster := bench.cluster(3, SETTINGS))
    (writer := prepare(bench, cluster)).start()
    return cluster, writer


def is_balanced(cluster, group):
    [found] = operations.ask(cluster, "ConsumerGroupDescribe", 0, operations.VICTIM, group_ids=[group])["groups"]
    return found["group_state"] == "Stable" and len(found["members"]) == MEMBERS


@pytest.mark.parametrize("library", ["librdkafka", *(pytest.param(name, marks=pytest.mark.long) for name in ("java", "franz-go"))])
def test_members_start_while_their_coordinator_stalls(bench, note, library):
    """librdkafka gives up on a heartbeat after one interval. A lost assignment would leave its group stuck for five minutes or more."""
    cluster, writer = start(bench)
    reads, times = Reads(), []

    def deploy(group):
        for number in range(MEMBERS):
            time.sleep(random.uniform(0, 1))
            assert add_member(program, reads, f"{group}/{number}", "consumer kip-848").result() is None

    def recover(group):
        wait_until(f"{group} is balanced", lambda: is_balanced(cluster, group), 120, 0.3)
        since = writer.value + 1
        assert poll(lambda: len(reads.partitions(group, since)) == PARTITIONS, 120, 0.1), f"{group} reads only {reads.partitions(group, since)}"
        return time.monotonic() - resumed

    for turn in range(ROUNDS):
        groups = [operations.new_group(cluster, f"g{turn}-{number}", {"orders": PARTITIONS}) for number in range(GROUPS)]
        program = Library(library, cluster.bootstrap(), f"{cluster.dir}/{library}.log")
        bench.others.append(program)
        assert add_member(program, Reads(), f"loads-the-program-{turn}/0", "consumer kip-848").result() is None
        with ThreadPoolExecutor(GROUPS) as threads:
            deployments = threads.map(deploy, groups)
            time.sleep(random.uniform(1.3, 1.9))
            stall_coordinator(cluster)
            resumed = time.monotonic()
            list(deployments)
            times += threads.map(recover, groups)
        program.process.kill()
    note(f"{len(times)} groups read all partitions at most {max(times):.1f} s after the stall; {sum(reads.repeats.values())} records repeated")


def test_a_member_that_dies_in_its_join_stops_only_its_own_partitions(bench):
    """The dead member's session outlasts the test, and so does the time for which a rebalance waits for that member."""
    cluster, writer = start(bench)
    group, reads = operations.new_group(cluster, "g", {"orders": PARTITIONS}), Reads()
    program = Library("librdkafka", cluster.bootstrap(), f"{cluster.dir}/librdkafka.log")
    bench.others.append(program)
    for number in range(2):
        assert add_member(program, reads, f"{group}/{number}", "consumer default").result() is None
    wait_until("two members", lambda: len(operations.stable_members(cluster, group)) == 2)
    subscription = struct.pack(">h", 0) + wire.array([wire.string("orders")]) + struct.pack(">i", -1)
    join = {"group_id": group, "session_timeout_ms": 600000, "rebalance_timeout_ms": 600000, "protocol_type": "consumer",
            "protocols": [{"name": "range", "metadata": subscription}]}
    with cluster.broker(operations.VICTIM).connect() as doomed:
        member_id = doomed.request("JoinGroup", 5, **join)["member_id"]
        doomed.send_request(Request("JoinGroup", 5, member_id=member_id, **join))
        wait_until("the rebalance", lambda: len(operations.stable_members(cluster, group)) != 2)
    wait_until("a generation with the dead member", lambda: len(operations.stable_members(cluster, group)) == MEMBERS)
    since = writer.value + 1
    wait_until("the others read their partitions", lambda: len(reads.partitions(group, since)) == PARTITIONS - 2)


@pytest.mark.timeout(1800)
@pytest.mark.parametrize("layout", ["combined-plaintext"])
def test_deployment(bench, note, pytestconfig):
    settings = SETTINGS | {"share.coordinator.state.topic.num.partitions": 3}
    if pytestconfig.option.record:
        cluster = new_kafka(bench, settings)
        bootstrap = add_proxies(cluster, settings)
        cluster.start()
        operations.wait_for_preferred_leaders(cluster)
        recording.add("deployment", Deployment(bench, cluster, bootstrap, KINDS).play())
        return

    def attempt(names, _):
        cluster = bench.cluster(3, settings)
        bootstrap = add_proxies(cluster, bench.settings(settings))
        bench.start(cluster)
        outcomes = Deployment(bench, cluster, bootstrap, names).play()
        for step, found in outcomes.items():
            note(f"{step}, seconds (Kafka's): " + ", ".join(f"{name} {found[name]['seconds']} ({expected[step][name]['seconds']})" for name in found))
        return outcomes
    expected = recording.load("deployment")["steps"]
    judge(bench, note, attempt, expected, set(KINDS))
