"""Consumers that commit after each record keep their partitions on disks whose syncs take 4 ms."""
import time

import disk
import operations
import pytest
import recording
from clusters import SETTINGS, new_kafka
from handled import Handled
from judging import judge
from libraries import Library, tls_files
from load import poll, wait_until
from programs import BUILD

SYNC_MS, SECONDS, PATIENCE_S = 4, 15, 120
# For each application, the records per second and the size of a backlog. With one sync for each commit, a heartbeat would wait for longer
# than a session. sarama can only commit synchronously, so its load is what such a client sustains.
LOADS = {"java.each": (300, 12000), "librdkafka.each": (300, 12000), "kafkajs.each": (300, 12000), "sarama.each": (30, 500)}


def slow_down_syncs(cluster):
    shims = {node.id: disk.Shim(str(BUILD / "tests/chaos/libshim.so"), f"{node.dir}.rules") for node in cluster.nodes}
    for shim in shims.values():
        shim.arm(disk.SYNC, disk.STALL, times=disk.ALWAYS, stall_ms=SYNC_MS)
    wrap = cluster.wrap
    cluster.wrap = lambda node: [*shims[node.id].wrap(), *wrap(node)]
    return shims


class Committer:
    """One consumer of a topic that has one partition and is named after the consumer."""

    def __init__(self, bench, cluster, name):
        self.cluster, self.name, self.handled, self.written, self.end = cluster, name, Handled(), {}, 0
        self.group = operations.new_group(cluster, name, {name: 1})
        program = Library(name.split(".")[0], cluster.bootstrap(), f"{cluster.dir}/{name}.log", tls_files(cluster))
        bench.others.append(program)
        program.listeners[name] = self.handled
        assert program.ask(name, "consumer", "each", self.group, name).result() is None
        self.members = wait_until(f"{name} has joined", lambda: operations.stable_members(cluster, self.group), PATIENCE_S)

    def write(self, count):
        offsets = operations.produce(self.cluster, self.name, 0, count)
        self.written |= {(0, offset): time.monotonic() for offset in offsets}
        self.end = offsets.stop

    def has_committed_all(self):
        found = operations.ask(self.cluster, "OffsetFetch", 5, operations.VICTIM, group_id=self.group,
                               topics=[{"name": self.name, "partition_indexes": [0]}])
        return found["topics"][0]["partitions"][0]["committed_offset"] == self.end

    def outcome(self, committed_s):
        """Returns the step's outcome, whose "seconds" are the time from the last write until all offsets are committed."""
        found, self.written = self.handled.outcome(self.written), {}
        if (members := operations.stable_members(self.cluster, self.group)) != self.members:
            found["expired"], self.members = "it has lost its partition", members
        return found | ({"stall": "its commits have not arrived"} if committed_s is None else {"seconds": committed_s})


def end_step(committers):
    began, seconds = time.monotonic(), {}

    def are_done():
        seconds.update({c.name: round(time.monotonic() - began, 1) for c in committers if c.name not in seconds and c.has_committed_all()})
        return len(seconds) == len(committers)
    poll(are_done, PATIENCE_S, 0.3)
    return {c.name: c.outcome(seconds.get(c.name)) for c in committers}


def play(bench, cluster, names):
    operations.create_topics(cluster, dict.fromkeys(names, 1))
    operations.coordinator(cluster, "creates-the-topic")
    operations.wait_for_preferred_leaders(cluster)
    committers = [Committer(bench, cluster, name) for name in sorted(names)]
    began = time.monotonic()
    for second in range(1, SECONDS + 1):
        for committer in committers:
            committer.write(LOADS[committer.name][0])
        time.sleep(max(0, began + second - time.monotonic()))
    outcomes = {"start": end_step(committers), "backlog": {}}
    for committer in committers:  # one at a time, or the machine's cores would be the bottleneck
        committer.write(LOADS[committer.name][1])
        outcomes["backlog"] |= end_step([committer])
    return outcomes


@pytest.mark.timeout(1800)
@pytest.mark.parametrize("layout", ["separate-mtls"])
def test_slow_syncs(bench, note, pytestconfig):
    if pytestconfig.option.record:
        slow_down_syncs(cluster := new_kafka(bench, SETTINGS))
        cluster.start()
        operations.wait_for_preferred_leaders(cluster)
        recording.add("slow_syncs", play(bench, cluster, LOADS))
        return

    def attempt(names, _):
        shims = slow_down_syncs(cluster := bench.cluster(3, SETTINGS))
        bench.start(cluster)
        outcomes = play(bench, cluster, names)
        assert all(shim.hits() > 0 for shim in shims.values())
        note(recording.side_by_side(outcomes, on_kafka))
        return outcomes
    on_kafka = recording.load("slow_syncs")["steps"]
    judge(bench, note, attempt, on_kafka, set(LOADS))
