"""Under load, a cluster grows from one node to three and five, then retires its first two nodes.

Each move starts with a throttle so low that it cannot finish. The kills are therefore in the middle of it, however
slow the machine is. A second run of the command then lifts the throttle."""
import random
import signal

from growth import (
    Command,
    admin,
    is_healthy,
    new_node,
    partitions,
    throttles,
)
from load import expect, wait_until

SETTINGS = {"offsets.topic.num.partitions": 10}
CLIENT = {"reconnect.backoff.max.ms": 500, "topic.metadata.refresh.interval.ms": 1000}
SLOW, FAST = "--throttle 20K", "--throttle 200M"


class Story:
    def __init__(self, bench):
        self.cluster = bench.cluster(1, SETTINGS)
        self.kills = 0
        bench.start(self.cluster)
        for _ in range(4):  # now, so that the clients have them in their bootstrap list
            new_node(self.cluster, SETTINGS)
        # Unlike the load's own records, these are enough to keep a throttled move busy.
        admin(self.cluster, "perf bulk -p 6 -n 3000 --size 10000 --rate 0 -q")
        self.load = bench.load(self.cluster, replicas=1, groups=(1, 2), settings=CLIENT)
        self.load.start()

    def settle(self, nodes):
        wait_until(f"{nodes} healthy nodes", lambda: is_healthy(self.cluster, nodes))

    def grow(self, nodes):
        self.cluster.broker(nodes - 1).start()
        self.cluster.broker(nodes).start()
        self.settle(nodes)
        admin(self.cluster, f"quorum add {nodes - 1} {nodes} --yes")
        self.settle(nodes)
        expect(admin(self.cluster, "status")["voters"] == nodes, "there are not %d voters", nodes)

    def controller(self):
        return wait_until("a controller", lambda: max(0, admin(self.cluster, "status")["controller_id"]))

    def crash(self, node):
        expect(admin(self.cluster, "status")["partitions"]["moving"] > 0, "the moves ended before the kill")
        self.cluster.broker(node).kill()
        self.kills += 1
        wait_until(f"node {node} is fenced",
                   lambda: admin(self.cluster, "status")["node_list"][node - 1]["fenced"])
        self.cluster.broker(node).start()
        wait_until(f"node {node} is in sync again, in spite of the throttle",
                   lambda: admin(self.cluster, "status")["verdict"] == "healthy")

    def to_three(self):
        self.grow(3)
        with Command(self.cluster, f"topic alter bulk -r 3 {SLOW}") as bulk:
            bulk.until_copying()
            with Command(self.cluster, f"topic alter load -r 3 {SLOW}") as load:
                load.until("running")
                self.crash(1)  # the controller, and the only source
                admin(self.cluster, f"topic alter bulk -r 3 {FAST}")
                load.finish()
            bulk.finish()
        self.settle(3)
        admin(self.cluster, "rebalance --yes")
        self.load.wait_full()

    def to_five(self):
        self.grow(5)
        with Command(self.cluster, f"rebalance {SLOW}") as first:
            plan = {(m["topic"], m["partition"]): m["to"] for m in first.until("planned")["moves"]}
            first.until_copying()
            self.crash(self.controller())
            self.crash(random.choice([4, 5]))
            first.process.send_signal(signal.SIGINT)
            first.finish("interrupted", 130)
        resumed = [m for m in admin(self.cluster, f"rebalance {FAST} --yes")["moves"] if m["in_progress"]]
        expect(resumed and all(plan[m["topic"], m["partition"]] == m["to"] for m in resumed),
               "the second run did not continue the first: %s", resumed)
        self.settle(5)
        counts = [n["assigned"] for n in admin(self.cluster, "status")["node_list"]]
        expect(max(counts) - min(counts) <= 3, "replicas per node after the rebalance: %s", counts)
        self.load.wait_full()

    def retire(self):
        with Command(self.cluster, f"node remove 1 2 {SLOW}") as killed:
            killed.until_copying()
            self.crash(self.controller())
        self.cluster.broker(2).kill()  # broker 2 never returns
        self.kills += 1
        wait_until("new leaders", lambda: admin(self.cluster, "status")["verdict"] == "degraded")
        with Command(self.cluster, f"node remove 1 2 {FAST}") as second:
            second.until("stop_node", lambda event: event["node_id"] == 1)
            admin(self.cluster, "node can-stop 1 --wait")
            self.cluster.broker(1).kill(signal.SIGTERM)
            second.finish()
        expect(self.cluster.broker(1).process.returncode == 0, "node 1 did not stop cleanly")
        self.settle(3)

    def check(self):
        # The configuration of the remaining nodes still names the retired ones.
        for node in self.cluster.brokers[2:]:
            node.kill()
        for node in self.cluster.brokers[2:]:
            node.start()
        self.settle(3)
        voters = [v["node_id"] for v in admin(self.cluster, "quorum status")["current_voters"]]
        expect(voters == [3, 4, 5], "the voters are %s", voters)
        for topic in ("load", "bulk", "__consumer_offsets"):
            found = [sorted(p["replicas"]) for p in partitions(self.cluster, topic)]
            expect(all(replicas == voters for replicas in found), "%s is on %s", topic, found)
            expect(not throttles(self.cluster, topic, voters), "%s or a broker is still throttled", topic)
        wait_until("3000 bulk records on every replica", lambda: 3 * 3000 == sum(
            end["log_end"] or 0 for p in partitions(self.cluster, "bulk") for end in p["log_ends"]))
        self.load.wait_full()
        return f"{self.kills} kills during moves; {self.load.verdict()}"


def test_grow_and_shrink(bench, note):
    story = Story(bench)
    story.to_three()
    story.to_five()
    story.retire()
    note(story.check())
