"""The commands that copy records, in a seeded order on small disks that are 60 to 80 % full. README.md describes a seed."""
import random
import shlex
import subprocess

import log_dirs
import pytest
from load import expect, wait_until
from remedies import advised
from small_disks import LiveWrites, SmallDisks, fill_to

BROKERS = 4
BIG, ORDERS = 12, 6  # partitions


class Story:
    def __init__(self, bench, seed):
        self.rng = random.Random(seed)
        sizes = [[self.rng.choice([96, 112]), self.rng.choice([260, 320])] for _ in range(BROKERS)]
        self.site = SmallDisks(bench, sizes)
        self.admin, self.cluster = self.site.admin, self.site.cluster
        self.live = LiveWrites(self.site, random.Random(seed))
        self.site.load("orders", ORDERS, 3, 10)
        self.has_big = False
        self.outcomes = []

    def prepare(self, big):
        """The topic `big` is optional, because with its one replica it would not survive the loss of a disk."""
        if big and not self.has_big:
            for volume in self.site.all_volumes():
                fill_to(volume, 0)  # makes room, because these records have no retention to bound them
            self.site.load("big", BIG, 1, 8)
        elif self.has_big and not big:
            self.site.erase("big")
        self.has_big = big
        self.site.fill({volume: self.rng.choice([60, 70, 78, 80]) for volume in self.site.all_volumes()})

    def type_advice(self, text, command, *flags):
        self.admin(*shlex.split(advised(text, command))[1:], *flags)

    def cancel(self, status, command):
        self.type_advice(status, command, "--yes")
        wait_until("nothing waits", lambda: "waits for space" not in self.site.status())

    def run(self, line):
        """Follows the advice of each refusal, until the command ends or has been cancelled."""
        cordoned, enlarged = [], False
        while (result := self.site.follow(line))[0] == "refused":
            self.outcomes.append(f"{line}: refused")
            if "kvorum dir cordon" in result[1]:
                cordoned.append(shlex.split(advised(result[1], "dir cordon"))[3:])
                self.admin("dir", "cordon", *cordoned[-1])
            elif line.startswith("dir remove"):
                if self.run(advised(result[1], "node drain").removeprefix("kvorum ")) == "waiting":
                    self.site.fill(dict.fromkeys(self.site.all_volumes(), 0))
            else:
                expect("space" in result[1] and not enlarged, "kvorum %s: %s", line, result[1])
                self.site.fill(dict.fromkeys(self.site.all_volumes(), 0))
                enlarged = True
        if result[0] == "waiting":
            self.cancel(result[1], "backup restore --cancel" if line.startswith("backup") else "rebalance --cancel")
        for directory in cordoned:
            self.admin("dir", "uncordon", *directory)
        self.outcomes.append(f"{line}: {result[0]}")
        return result[0]

    def more_replicas(self):
        self.prepare(big=True)
        self.run("topic alter big -r 3")
        self.run("topic alter big -r 1")

    def kafka_reassignment(self):
        self.prepare(big=True)
        target = self.rng.randint(1, BROKERS)
        before = {p["partition"]: p["replicas"] for p in self.admin.json("topic", "describe", "big")["topics"][0]["partitions"]}
        self.site.reassign("big", {index: {*ids, target} for index, ids in before.items()})
        status = wait_until("the moves end or wait", self.site.checked(self.site.status),
                            accept=lambda text: "waits for space" in text or not self.site.moving())
        self.outcomes.append(f"reassignment to {target}: {'waiting' if self.site.moving() else 'done'}")
        if self.site.moving():
            self.cancel(status, "rebalance --cancel")
        expect(self.site.moving() == 0, "moves are left")
        self.site.reassign("big", before)

    def drain(self):
        self.prepare(big=True)
        node = self.rng.randint(1, BROKERS)
        self.run(f"node drain {node}")
        self.admin("node", "drain", str(node), "--cancel", "--yes")
        self.run("rebalance")

    def smaller_broker(self):
        self.prepare(big=True)
        node = self.site.add_broker([56])
        self.run("rebalance")
        self.run(f"node drain {node.id}")

    def restore(self):
        self.prepare(big=False)
        self.admin("backup", "create")
        if self.run("backup restore --latest --topic orders --as orders-old") == "done":
            self.site.erase("orders-old")
        else:
            self.admin("trash", "rm", "orders-old", "--yes")

    def lost_disk(self):
        self.prepare(big=False)
        node = self.cluster.broker(self.rng.randint(1, BROKERS))
        lost = self.site.volumes[node.id][1]
        node.kill()
        lost.unmount()
        node.start()
        self.run(self.site.advised_removal())
        self.wait_in_sync()
        node.kill()
        lost.replace()
        subprocess.run([self.cluster.binary, "dir", "replace", lost.path], check=True, capture_output=True)
        node.start()
        wait_until("the new disk is online", lambda: self.site.bench.healthy(self.cluster, node) and
                   log_dirs.describe(node)[lost.path]["error_code"] == 0)
        self.admin("node", "drain", str(node.id), "--cancel", "--yes")
        self.run("rebalance")

    def wait_in_sync(self):
        def in_sync():
            topics = self.admin.json("topic", "describe", "orders", "live", "table", code=None).get("topics", [])
            return topics and all(sorted(p["isr"]) == sorted(p["replicas"]) for topic in topics for p in topic["partitions"])
        wait_until("all replicas are in sync", self.site.checked(in_sync), pause=0.3)

    def play(self, count):
        steps = [self.more_replicas, self.kafka_reassignment, self.drain, self.smaller_broker, self.restore, self.lost_disk]
        for step in self.rng.sample(steps, count):
            print(f"---- {step.__name__}, after: {'; '.join(self.outcomes)}")
            step()
            self.wait_in_sync()
        writes = self.live.finish()
        return f"{writes} live writes during " + "; ".join(self.outcomes)


def test_space(bench, seed, note):
    note(Story(bench, seed).play(6))


@pytest.mark.smoke
def test_space_briefly(bench, note):
    note(Story(bench, 1).play(2))
