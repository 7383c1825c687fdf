"""A queue's life: Java workers with long jobs, while partitions are added, replicas move and brokers restart.

The other kinds of groups take part in the steps with added partitions."""
import contextlib
import itertools
import signal
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import operations
import pytest
import recording
from clusters import SETTINGS, new_kafka
from handled import Handled
from judging import judge
from libraries import Library, tls_files
from load import poll

TOPIC, QUEUE = "jobs", "java.worker"
# For each kind of group, the words of the command that starts a member, and the number of members.
KINDS = {QUEUE: ("consumer worker", 6), "java.classic": ("consumer default", 1), "java.kip-848": ("consumer kip-848", 1),
         "java.kip-1071": ("streams kip-1071", 1)}
JOB_S, LOCK_S, PATIENCE_S = 3, 30, 120


class Queue:
    def __init__(self, bench, cluster, names):
        self.cluster, self.partitions, self.outcomes, self.written = cluster, 2, {}, {}
        operations.create_topics(cluster, {TOPIC: self.partitions})
        operations.coordinator(cluster, "creates-the-topic")
        operations.wait_for_preferred_leaders(cluster)
        self.program = Library("java", cluster.bootstrap(), f"{cluster.dir}/java.log", tls_files(cluster))
        bench.others.append(self.program)
        self.groups = {name: Handled() for name in sorted(names)}

    def ask_members(self, names, words):
        members = {f"{name}/{number}": name for name in names for number in range(KINDS[name][1])}
        self.program.listeners |= {member: self.groups[name] for member, name in members.items()}
        results = [self.program.ask(member, *words(name)) for member, name in members.items()]
        assert [result.result() for result in results] == [None] * len(results)

    def start_members(self):
        self.ask_members(self.groups, lambda name: (*KINDS[name][0].split(), name, TOPIC))

    def stop_members(self, names):
        self.ask_members(names, lambda _: ["close"])

    def retire(self, names):
        self.stop_members(names := self.groups.keys() & names)
        self.groups = {name: handled for name, handled in self.groups.items() if name not in names}

    def write(self, partition, count=1):
        records = [(partition, offset) for offset in operations.produce(self.cluster, TOPIC, partition, count)]
        self.written |= dict.fromkeys(records, time.monotonic())
        return records

    def wait_until_read(self, partitions):
        """Writes probe records until every group has handled one of them in each partition. A group may skip the first probes."""
        probes = {partition: [] for partition in partitions}

        def are_read():
            unread = [p for p, records in probes.items() if any(handled.missing(records) == records for handled in self.groups.values())]
            for partition in unread:
                probes[partition] += [(partition, offset) for offset in operations.produce(self.cluster, TOPIC, partition)]
            return not unread
        assert poll(are_read, PATIENCE_S, JOB_S), f"a group does not read {partitions}"

    def add_partition(self):
        self.partitions += 1
        operations.ask(self.cluster, "CreatePartitions", 1, timeout_ms=60000, topics=[
            {"name": TOPIC, "count": self.partitions, "assignments": [{"broker_ids": operations.replicas(self.partitions - 1)}]}])
        return self.partitions - 1

    def reassign(self, ranks):
        """Reassigns each partition to the replicas with these ranks among its original three. The original leader has rank 0."""
        operations.ask(self.cluster, "AlterPartitionReassignments", 0, timeout_ms=60000, topics=[{"name": TOPIC, "partitions": [
            {"partition_index": p, "replicas": [operations.replicas(p)[rank] for rank in ranks]} for p in range(self.partitions)]}])
        time.sleep(JOB_S)
        operations.wait_for_preferred_leaders(self.cluster)

    @contextlib.contextmanager
    def traffic(self):
        """Writes one job a second, which keeps half of the workers busy."""
        def run():
            for partition in itertools.cycle(range(self.partitions)):
                if stop.wait(1):
                    return
                self.write(partition)
        stop = threading.Event()
        with ThreadPoolExecutor(1) as thread:
            writer = thread.submit(run)
            try:
                time.sleep(JOB_S)
                yield
            finally:
                stop.set()
            writer.result()

    def end_step(self, title):
        """Waits until the step's records are handled, for which a job may have to wait for a lock to expire. The other groups read in
        order, so by then they have passed any record that they skip. No job runs afterwards, because stopping its worker would repeat the
        job."""
        if QUEUE in self.groups:
            poll(lambda: not self.groups[QUEUE].missing(self.written), LOCK_S + 15, 0.5)
        time.sleep(JOB_S + 2)
        poll(lambda: all(time.monotonic() > max(handled.times.copy().values()) + JOB_S + 2 for handled in self.groups.values()), PATIENCE_S, 0.5)
        self.outcomes[title] = {name: handled.outcome(self.written) for name, handled in self.groups.items()}
        self.written = {}
        print(time.strftime("%T"), title, self.outcomes[title])

    def play(self):
        self.start_members()
        self.wait_until_read(range(self.partitions))
        self.write(0, 3)
        self.end_step("start")

        self.stop_members(self.groups)
        self.write(added := self.add_partition(), 5)
        self.write(0, 3)
        self.start_members()
        self.wait_until_read([0, added])
        self.end_step("added while stopped")

        self.retire({"java.classic"})  # a classic group would take five minutes to find the partition
        self.write(added := self.add_partition(), 5)
        self.wait_until_read([added])
        self.end_step("added while running")

        self.retire(KINDS.keys() - {QUEUE})
        with self.traffic():
            for ranks in (0, 1), (0, 2), (0, 1, 2):
                self.reassign(ranks)
        self.end_step("followers moved")

        with self.traffic():
            for node in self.cluster.brokers:
                node.kill(signal.SIGTERM)
                node.start()
                time.sleep(JOB_S)
                operations.wait_for_preferred_leaders(self.cluster)
        self.end_step("rolling restart")
        return self.outcomes


@pytest.mark.timeout(1800)
@pytest.mark.parametrize("layout", ["separate-mtls"])
def test_queue(bench, note, pytestconfig):
    settings = SETTINGS | {"share.coordinator.state.topic.num.partitions": 3}
    if pytestconfig.option.record:
        cluster = new_kafka(bench, settings)
        cluster.start()
        operations.wait_for_preferred_leaders(cluster)
        recording.add("queue", Queue(bench, cluster, KINDS).play())
        return

    def attempt(names, _):
        bench.start(cluster := bench.cluster(3, settings))
        outcomes = Queue(bench, cluster, names).play()
        note(recording.side_by_side(outcomes, expected))
        return outcomes
    expected = recording.load("queue")["steps"]
    judge(bench, note, attempt, expected, set(KINDS))
