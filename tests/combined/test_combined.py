"""All features at once, under a seeded mixture of operations and faults. README.md describes a seed."""
import contextlib
import random
import time
from concurrent.futures import ThreadPoolExecutor

import log_dirs
from admin_command import Admin
from compare import records
from data import committed, describe, ends
from deployment import Deployment, disks
from load import expect, wait_until
from mirrors import Mirror
from schemas import Schemas
from workload import (
    GROUP,
    MIRRORED,
    TIERED,
    TOPICS,
    Workload,
    create_topic,
    partitions_of,
)

DELETED = {"notes": [], "archive": TIERED}  # the topics that pass through the trash
NOTES, TRIMMED = [f"note {i}" for i in range(200)], 60
FAULTS = ("kill_broker", "kill_controller", "kill_all", "kill_standby", "bucket_outage", "wipe")


class Story:
    def __init__(self, bench, seed):
        self.rng = random.Random(seed)
        self.site = Deployment(bench, on_s3=seed % 3 == 0)
        self.cluster, self.admin = self.site.cluster, self.site.admin
        self.load = Workload(self.cluster, self.admin, random.Random(seed))
        bench.others.append(self.load)
        for topic, configs in DELETED.items():
            create_topic(self.admin, topic, 1, configs)
            self.admin("produce", topic, lines=NOTES)
            self.admin("topic", "trim", topic, "--before-offset", str(TRIMMED), "--yes")
        self.schemas = Schemas(self.site.registry)
        self.schemas.register()
        self.site.mirror.create("--topics", "|".join([*MIRRORED, "_schemas"]))
        self.backups = {}  # id: the promises, the topics of DELETED that it has, and its number of schemas
        self.present = set(DELETED)
        self.faults, self.steps = [], []

    def fault(self, kind):
        site = self.site
        if kind == "bucket_outage":
            return site.bucket_outage()
        if kind == "kill_controller":
            return site.killed([self.admin.controller()])
        nodes = {"kill_all": self.cluster.nodes, "kill_standby": site.standby.nodes}.get(kind, [self.rng.choice(self.cluster.brokers)])
        return site.killed(nodes, wiped=kind == "wipe")

    def disturbed(self, *words, is_done=lambda: False):
        """Runs a command around the start of the next fault. If it fails, it must succeed once the cluster has recovered."""
        kind = self.faults.pop() if self.faults else self.rng.choice(FAULTS[:-1])
        lead_s, duration_s = self.rng.uniform(-0.1, 0.3), self.rng.uniform(0.2, 2)
        self.steps.append(f"{' '.join(words[:2])} with {kind}")
        fault = self.fault(kind)

        def command(delay_s, code):
            time.sleep(delay_s)
            return self.admin.run(*words, code=code, timeout="90s")
        with ThreadPoolExecutor(2) as pool:
            first = pool.submit(command, max(0, -lead_s), None)
            time.sleep(max(0, lead_s))
            registration = pool.submit(self.schemas.register)
            with fault:
                time.sleep(duration_s)
        registration.result()
        done = first.result()
        if done.returncode != 0:
            self.site.wait_healthy()
            done = done if is_done() else command(0, 0)
        self.settle()
        return done

    def settle(self):
        self.load.wait_rounds(3)
        self.site.wait_healthy()

    def topics(self):
        return {topic["name"] for topic in self.admin.json("topic", "ls")["topics"]}

    def complete_backups(self):
        listed = wait_until("no backup runs", lambda: self.admin.json("backup", "ls", code=None), 100, 0.3,
                            accept=lambda found: "backups" in found and all(b["state"] != "running" for b in found["backups"]))
        return {backup["id"] for backup in listed["backups"] if backup["state"] == "done"}

    def backup(self):
        promises, schemas = self.load.promises(), len(self.schemas.ids)
        self.disturbed("backup", "create", is_done=lambda: self.complete_backups() - self.backups.keys())
        made = self.complete_backups() - self.backups.keys()
        expect(made, "no new backup is listed as done")
        self.backups |= dict.fromkeys(made, (promises, set(self.present), schemas))

    def remove_backup(self):
        """Later backups share objects with it."""
        oldest = next(iter(self.backups))
        self.disturbed("backup", "rm", oldest, "--yes", is_done=lambda: oldest not in self.complete_backups())
        del self.backups[oldest]

    def move(self):
        node, (topic, index) = self.rng.choice(self.cluster.brokers), self.rng.choice(partitions_of(*TOPICS))
        target = next(disk for disk in disks(node) if disk != log_dirs.directory_of(node, topic, index))
        self.disturbed("dir", "move", str(node.id), target, f"{topic}:{index}", "--yes")

    def delete(self):
        self.admin("topic", "rm", *DELETED, "--yes")
        self.present.clear()

    def undelete(self):
        for topic in DELETED:
            self.disturbed("topic", "restore", topic, "--yes", is_done=lambda topic=topic: topic in self.topics())
            self.present.add(topic)

    def replace_broker(self):
        old = self.rng.choice(self.cluster.brokers)
        new = self.site.add_broker()
        Admin(self.admin.binary, [new]).run("health", "--wait", timeout="100s")
        self.disturbed("node", "drain", str(old.id), "--yes")
        if not self.cluster.layout.separate:
            self.admin("quorum", "add", str(new.id), "--yes")
            self.admin("quorum", "remove", str(old.id), "--yes")
        expect(self.cluster.stop_nodes([old], 60), "node %d did not stop cleanly", old.id)
        self.cluster.brokers.remove(old)
        self.admin("node", "remove", str(old.id), "--yes")
        self.site.configure()
        self.settle()

    def plan(self):
        """A random interleaving that keeps the order within each sequence."""
        sequences = [[self.backup, self.backup, self.remove_backup, self.backup], [self.delete, self.undelete],
                     [self.move, self.move], [self.replace_broker]]
        turns = [sequence for sequence in sequences for _ in sequence]
        self.rng.shuffle(turns)
        self.faults = [*FAULTS, *self.rng.choices(FAULTS[:-1], k=3)]
        self.rng.shuffle(self.faults)
        return [sequence.pop(0) for sequence in turns]

    def check(self, name, cluster, promises, present):
        self.load.check(name, cluster, promises)
        for (topic, _), found in records(cluster, [(topic, 0) for topic in present]).items():
            expect([(r.offset, r.value.decode()) for r in found] == list(enumerate(NOTES))[TRIMMED:],
                   "%s of %s has %d records, from %s", topic, name, len(found), found[:1])

    def check_replicas(self):
        """Clients read only from leaders, so each broker leads everything once."""
        for topic in *TOPICS, *DELETED:
            for p in describe(self.cluster, topic)["partitions"]:
                expect(len(p["replicas"]) == 3, "%s has the replicas %s", topic, p["replicas"])
        for node in self.cluster.brokers:
            for topic, index in partitions_of(*TOPICS) + [(topic, 0) for topic in DELETED]:
                self.admin("leader", "move", f"{topic}:{index}", "--to", str(node.id))
            self.check(f"node {node.id}", self.cluster, self.load.promises(), DELETED)

    def check_standby(self):
        self.site.mirror.wait_copied(ends(self.cluster, *MIRRORED, "_schemas"))
        wait_until("the standby has the group's offsets", lambda: committed(self.site.standby, GROUP) == list(self.load.offsets.values()))
        self.load.check("the standby", self.site.standby, self.load.promises(), MIRRORED)

    def reverse(self):
        """A planned switch, during which a broker of the old primary is killed."""
        site = self.site
        words = ["reverse", "--yes", *(flag.replace("--command-", "--source-") for flag in self.cluster.credentials.command_flags())]
        with ThreadPoolExecutor(1) as pool:
            first = pool.submit(site.mirror, *words)
            time.sleep(self.rng.uniform(0, 0.5))
            with self.fault("kill_broker"):
                self.steps.append("mirror reverse with kill_broker")
        site.wait_healthy()
        if first.exception():
            site.mirror(*words)
        self.load.write_to(site.standby)
        Mirror(self.cluster, site.standby.bootstrap()).wait_copied(ends(site.standby, *MIRRORED))
        self.load.check("the new primary", site.standby, self.load.promises(), MIRRORED)
        self.check("the old primary", self.cluster, self.load.promises(), DELETED)

    def check_backups(self):
        for backup, (promises, present, schemas) in self.backups.items():
            cluster = self.site.single_node(self.site.with_bucket)
            self.site.bench.start(cluster)
            Admin(cluster.binary, cluster.brokers).run("backup", "restore", backup, "--yes", timeout="90s")
            self.check(f"backup {backup}", cluster, promises, present)
            self.schemas.check_stored(cluster, schemas)
            expect(cluster.stop(60), "the restored cluster did not stop cleanly")

    def play(self):
        self.settle()
        with contextlib.ExitStack() as on_failure:
            on_failure.callback(lambda: print("---- the steps: " + "; ".join(self.steps)))
            for step in self.plan():
                step()
            self.load.finish()
            self.check_replicas()
            self.check_standby()
            self.reverse()
            self.schemas.check_served()
            self.schemas.check_stored(self.site.standby, len(self.schemas.ids))
            self.site.expect_running()
            expect(self.cluster.stop(60), "the cluster did not stop cleanly")
            self.check_backups()
            on_failure.pop_all()
        return (f"{sum(self.load.promises().counts.values())} records through {len(self.steps)} faults, "
                f"on 3 replicas, the standby and {len(self.backups)} restores")


def test_story(bench, seed, note):
    note(Story(bench, seed).play())
