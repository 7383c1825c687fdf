"""Members of groups start together while their coordinator stalls, or die while they join."""
import os
import random
import signal
import struct
import threading
import time
from collections import defaultdict
from concurrent.futures import ThreadPoolExecutor

import operations
import pytest
import wire
from layouts import thread_settings
from libraries import Library
from load import poll, wait_until
from schema_codec import Request

SETTINGS = {"offsets.topic.num.partitions": 3, **thread_settings(2)}
PARTITIONS, MEMBERS, STALL_S = 6, 3, 2.5
GROUPS, ROUNDS = 10, int(os.environ.get("ROUNDS", "1"))


class Reads:
    """The newest value that each group has read of each partition. A member is named GROUP/NUMBER."""

    def __init__(self):
        self.newest, self.seen, self.repeats, self.errors = defaultdict(dict), set(), 0, []

    def on_record(self, member, _topic, partition, offset, value):
        group = member.partition("/")[0]
        self.repeats += (group, partition, offset) in self.seen
        self.seen.add((group, partition, offset))
        self.newest[group][partition] = int(value)

    def on_error(self, text):
        self.errors.append(text)

    def partitions(self, group, since):
        return {partition for partition, value in self.newest[group].copy().items() if value >= since}


class Writer(threading.Thread):
    """Writes a rising number to every partition."""

    def __init__(self, bench, cluster):
        super().__init__(daemon=True)
        self.value, self.ended = 0, threading.Event()
        self.library = Library("franz-go", cluster.bootstrap(), f"{cluster.dir}/writer.log")
        bench.others += [self, self.library]
        assert self.library.ask("p", "producer", "default").result() is None
        self.start()

    def run(self):
        while not self.ended.wait(0.5):
            self.value += 1
            self.library.ask("p", "send", *(f"orders:{partition}:{self.value}" for partition in range(PARTITIONS))).result()

    def remove(self):
        self.ended.set()


def start(bench, settings=None):
    bench.start(cluster := bench.cluster(3, SETTINGS | (settings or {})))
    operations.create_topics(cluster, {"orders": PARTITIONS})
    operations.coordinator(cluster, "creates-the-topic")
    operations.wait_for_preferred_leaders(cluster)
    return cluster, Writer(bench, cluster)


def add_member(program, reads, group, number):
    program.listeners[f"{group}/{number}"] = reads
    assert program.ask(f"{group}/{number}", "consumer", "default", group, "orders").result() is None


def is_balanced(cluster, group):
    [found] = operations.ask(cluster, "ConsumerGroupDescribe", 0, operations.VICTIM, group_ids=[group])["groups"]
    return found["group_state"] == "Stable" and len(found["members"]) == MEMBERS


@pytest.mark.parametrize("library", ["librdkafka", *(pytest.param(name, marks=pytest.mark.long) for name in ("java", "franz-go"))])
def test_members_start_while_their_coordinator_stalls(bench, note, library):
    """librdkafka gives up on a heartbeat after one interval. A lost assignment would leave its group stuck for five minutes or more."""
    cluster, writer = start(bench)
    coordinator, reads, times = cluster.broker(operations.VICTIM), Reads(), []

    def deploy(group):
        for number in range(MEMBERS):
            time.sleep(random.uniform(0, 1))
            add_member(program, reads, group, number)

    def recover(group):
        wait_until(f"{group} is balanced", lambda: is_balanced(cluster, group), 120, 0.3)
        since = writer.value + 1
        assert poll(lambda: len(reads.partitions(group, since)) == PARTITIONS, 120, 0.1), f"{group} reads only {reads.partitions(group, since)}"
        return time.monotonic() - resumed

    for turn in range(ROUNDS):
        groups = [operations.new_group(cluster, f"g{turn}-{number}", {"orders": PARTITIONS}) for number in range(GROUPS)]
        program = Library(library, cluster.bootstrap(), f"{cluster.dir}/{library}.log", settings={"group.protocol": "consumer"})
        bench.others.append(program)
        add_member(program, Reads(), f"loads-the-program-{turn}", 0)
        with ThreadPoolExecutor(GROUPS) as threads:
            deployments = threads.map(deploy, groups)
            time.sleep(random.uniform(1.3, 1.9))
            coordinator.process.send_signal(signal.SIGSTOP)
            time.sleep(STALL_S)
            coordinator.process.send_signal(signal.SIGCONT)
            resumed = time.monotonic()
            list(deployments)
            times += threads.map(recover, groups)
        program.process.kill()
    note(f"{len(times)} groups read all partitions at most {max(times):.1f} s after the stall; {reads.repeats} of {len(reads.seen)} records repeated")


def test_a_member_that_dies_in_its_join_stops_only_its_own_partitions(bench):
    """Its session outlasts the test, and so does the time for which a rebalance waits for it."""
    cluster, writer = start(bench)
    group, reads = operations.new_group(cluster, "g", {"orders": PARTITIONS}), Reads()
    program = Library("librdkafka", cluster.bootstrap(), f"{cluster.dir}/librdkafka.log")
    bench.others.append(program)
    for number in range(2):
        add_member(program, reads, group, number)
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
