"""One cluster and its applications for hours, under kills, rolling restarts and network faults. README.md describes a run."""
import collections
import itertools
import random
import time
from pathlib import Path

import pytest
import residents
from admin_command import Admin
from load import expect
from network import Network
from residents import Loop, attempt, say
from usage import SLACK, STORED, Usage, levels_off

FAULT_EVERY_S = 60
ROUND_TRIP_MS = 4
OUTAGES_S = [0.3, 2, 5, 12]  # the last outlasts a session
SHORT_LIVES = {
    "log.retention.ms": residents.RETENTION_S * 1000, "log.retention.check.interval.ms": 5000, "log.roll.ms": 30000,
    "log.segment.bytes": 1 << 20, "log.segment.delete.delay.ms": 5000, "log.cleaner.backoff.ms": 5000, "log.cleaner.delete.retention.ms": 60000,
    "offsets.retention.minutes": 2, "offsets.retention.check.interval.ms": 10000, "connections.max.idle.ms": 60000,
    "producer.id.expiration.ms": residents.PRODUCER_EXPIRY_S * 1000, "producer.id.expiration.check.interval.ms": 10000,
    "transactional.id.expiration.ms": 120000, "transaction.remove.expired.transaction.cleanup.interval.ms": 10000,
    "metadata.log.max.record.bytes.between.snapshots": 1 << 16, "kvorum.trash.retention.ms": 120000, "kvorum.scrub.interval.ms": 300000,
    "remote.log.manager.task.interval.ms": 5000, "kvorum.bucket.scrub.interval.ms": 300000}
# Each internal partition gets enough writes to roll, and the reserve does not hide growth.
SMALL = {"offsets.topic.num.partitions": 5, "transaction.state.log.num.partitions": 5, "kvorum.reserve.bytes": 1 << 20}
# A broker caches its newest batches in 7 % of this memory. The cache must be well below the 3 MB that retention keeps of one leader's
# batches. Otherwise it reaches its peak by chance, whenever the broker leads more or retention waits.
FULL_CACHE = {"kvorum.memory.max.bytes": 24 << 20}
# With MALLOC_PERTURB_, glibc fills each allocation, so that it counts as resident at once. Otherwise the pages of an old buffer look like
# growth when they are first used, and a leak of unused pages does not show.
TOUCH_AT_ONCE = ["env", "MALLOC_PERTURB_=165"]


class Operator:
    def __init__(self, bench):
        self.network = Network(6, ROUND_TRIP_MS)
        bench.others.append(self.network)
        self.faults = itertools.cycle(reversed(self.network.faults().items()))  # the whole network first
        self.cluster = bench.cluster(3, SHORT_LIVES | SMALL, wrap=lambda _: TOUCH_AT_ONCE, places=self.network.places())
        self.bucket = Path(self.cluster.dir, "bucket")
        self.bucket.mkdir()
        for broker in self.cluster.brokers:
            broker.write_config(SHORT_LIVES | SMALL | FULL_CACHE | {"remote.log.storage.system.enable": "true", "kvorum.bucket.dir": self.bucket})
        bench.start(self.cluster)
        self.admin, self.done = Admin(bench.binary, self.cluster.brokers), collections.Counter()
        self.victims, self.long_outages = self.cluster.nodes, []
        for topic, configs in residents.TOPICS.items():
            self.admin("topic", "create", topic, "-p", str(residents.PARTITIONS), "-r", "3", *(w for c in configs for w in ("-c", c)))

    def wait_healthy(self):
        ended = {node: node.process.returncode for node in self.cluster.nodes if not node.alive()}
        expect(not ended, "nodes ended by themselves: %s", {node.id: status for node, status in ended.items()})
        self.admin.run("health", "--wait", timeout="110s")

    def kill(self):
        nodes = [random.choice([n for n in self.victims if n in role]) for role in (self.cluster.brokers, self.cluster.controllers)]
        nodes = nodes[:random.randint(1, 2)]
        self.wait_healthy()
        say(f"kill {[node.id for node in nodes]}")
        for node in nodes:
            node.kill()
        time.sleep(random.uniform(0, 15))
        for node in nodes:
            node.start()
        self.done["kills"] += len(nodes)
        self.wait_healthy()

    def roll(self):
        say(f"restart {[node.id for node in self.victims]}")
        self.wait_healthy()
        for node in self.victims:
            clean = self.cluster.stop_nodes([node], 60)
            node.start()
            expect(clean, "node %d did not stop cleanly", node.id)
            self.wait_healthy()
        self.done["rolling restarts"] += 1

    def break_network(self):
        """The spared broker gets these too, because links that close are where descriptors would leak. The spared controller must stay active."""
        hosts = [host for host, node in enumerate(self.cluster.nodes, 1) if node in self.victims or node in self.cluster.brokers]
        kind, fault = next(item for item in self.faults if item[0] != "whole network" or self.victims == self.cluster.nodes)
        host, seconds = random.choice(hosts), random.choice(OUTAGES_S)
        peers = [other for other in self.network.nodes if other != host]
        random.shuffle(peers)
        say(f"{kind} for {seconds} s at node {self.cluster.nodes[host - 1].id}")
        began = time.time()
        fault(host, peers)
        time.sleep(seconds)
        self.network.heal(must_drop=False)
        if seconds == OUTAGES_S[-1] and kind != "packet loss":  # packet loss makes no broker unreachable
            self.long_outages.append((began, time.time()))
        self.done["network faults"] += 1
        self.done["dropped packets"] = self.network.dropped
        self.wait_healthy()

    def use_a_topic(self):
        self.done["deleted topics"] += 1
        topic = f"scratch-{self.done['deleted topics']}"
        self.admin("topic", "create", topic, "-p", "2", "-r", "3")
        self.admin("produce", topic, lines=["x" * 1000] * 100)
        self.admin("topic", "rm", topic, "--yes")


@pytest.mark.timeout(0)
@pytest.mark.parametrize("layout", ["separate-mtls"])
def test_soak(bench, pytestconfig, note):
    operator, problems = Operator(bench), []
    cluster = operator.cluster
    events, archive, rare = (residents.Log(cluster, topic) for topic in ("events", "archive", "rare"))
    ledger, table = residents.Ledger(cluster, "ledger"), residents.Table(cluster, "table")
    groups = [residents.Group(cluster, "classic", [events, ledger]), residents.Group(cluster, "consumer", [archive, rare])]
    web, visitors = residents.Web(cluster, operator.long_outages), residents.Visitors(cluster)
    usage = Usage(cluster, operator.bucket, pytestconfig.option.samples)
    pauses_s = {events.write: 1, archive.write: 3, ledger.write: 1.5, table.write: 2, rare.write: 1.5 * residents.PRODUCER_EXPIRY_S,
                visitors.visit: 8, usage.sample: 20} | {group.read: 1 for group in groups}
    loops = [Loop(step, pause_s, problems) for step, pause_s in pauses_s.items()]
    bench.others += [web, *loops]
    logs = [events, archive, rare, ledger, table]
    audits = [application.audit for application in (*logs, web, visitors)]

    def disturb_until(share):
        turn = 0
        while (began := usage.seconds()) < share * pytestconfig.option.minutes * 60 and len(problems) < 100:
            for step in operator.kill if turn % 5 else operator.roll, operator.break_network, operator.use_a_topic, *([] if turn % 3 else audits):
                attempt(step, problems)
            say(f"{usage.seconds()} s: {len(problems)} problems; acknowledged: { {log.topic: len(log.written) for log in logs} }")
            time.sleep(max(0, began + FAULT_EVERY_S - usage.seconds()))
            turn += 1
        return usage.seconds()

    # A restart would hide a leak, so one broker and the active controller are spared for most of the run.
    start_s = disturb_until(0.1)
    spared = [cluster.brokers[0], operator.admin.controller()]
    operator.victims = [node for node in cluster.nodes if node not in spared]
    end_s = disturb_until(0.9)
    operator.victims = cluster.nodes
    disturb_until(1)
    for step in *(loop.stop for loop in loops), *audits, web.finish, *(group.finish for group in groups), operator.wait_healthy:
        attempt(step, problems)

    say(f"{sum(len(log.written) for log in logs) + len(web.producer.acks)} records, {visitors.count} short jobs, {dict(operator.done)}")
    judged = {f"node {node.id}": SLACK if node in spared else STORED for node in cluster.nodes} | {"bucket": STORED}
    for name, resources in judged.items():
        trends = {resource: usage.trend(name, resource, start_s, end_s) for resource in resources}
        say(f"{name}: {trends}")
        problems += [f"{resource} of {name} grows: {trend}" for resource, trend in trends.items() if not levels_off(resource, trend)]
    expect(not problems, "%d problems:\n%s", len(problems), "\n".join(problems))
    expect(operator.network.dropped > 0, "the network faults dropped no packet")
    note(f"nothing lost in {usage.seconds() // 60} minutes, and no resource grew by more than its allowance")
