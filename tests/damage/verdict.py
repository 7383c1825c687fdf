"""Starts a damaged cluster, and accepts two outcomes: all records, or a refusal that names the file and changes nothing."""
import os
import re
import time
from pathlib import PurePath

import checks
import trees
import wire
from applications import RetryError
from kinds import DELETED, MOVED, OLDER
from load import wait_until

SERVED, REFUSED, ELECTED = "all records", "refused", "refused until an election"
LOST = "reported as lost"
DEADLINE_S = int(os.environ.get("DEADLINE_S", "60"))
GRACE_S = 1.5  # a node that has named the file has this long to serve anyway, or to do harm
REFUSAL_CODES = (1, 2)


class Run:
    def __init__(self, stage, restored=()):
        self.stage, self.steps, self.errors = stage, checks.steps(stage.model, restored), []

    def passes(self, check):
        try:
            check(self.stage)
        except (RetryError, OSError, wire.Closed) as error:
            self.errors.append(str(error))
            return False
        return True

    def complaints(self):
        return "\n".join([line for line in self.stage.log().splitlines() if " INFO " not in line] + self.errors)

    def finish(self, is_refusal=lambda: False):
        """Returns whether all checks have passed. If is_refusal() ends them, the rest stays for the next call."""
        progress = time.monotonic()
        while self.steps:
            running, self.errors, before = self.stage.node.alive(), [], len(self.steps[0])
            self.steps[0] = [check for check in self.steps[0] if not self.passes(check)]
            if len(self.steps[0]) < before:
                progress = time.monotonic()
            if not self.steps[0]:
                del self.steps[0]
                continue
            waited = time.monotonic() - progress
            assert running or self.stage.node.process.returncode in REFUSAL_CODES, f"node 1 has crashed: {self.complaints()}"
            if (waited > GRACE_S or not running) and is_refusal():
                return False
            assert running and waited < DEADLINE_S, f"neither all records nor a refusal for this file:\n{self.complaints()[-2500:]}"
            time.sleep(min(0.1 + waited / 4, 1))
        assert all(node.alive() for node in self.stage.cluster.nodes)
        return True


def names(text, path, damage):
    """A node cannot know the numbered name of a file that is not there, so its log or folder will do."""
    path = PurePath(path)
    wanted = [path.name.split(".")[0] if path.name.endswith("-trash") else path.name]
    if damage in (DELETED, MOVED, OLDER) and path.name[0].isdigit() and path.parts[0] != "bucket":
        wanted.append(path.parent.name.split(".")[0])
    return any(re.search(re.escape(name) + r"(?![\w-])", text) for name in wanted)


def check_records_stay(stage, damage):
    """Segments that have no reason to change still have their bytes, under any name."""
    now = [file.data for file in trees.read(stage.root, "*.log").values()]
    for name, file in damage.tree.items():
        if re.fullmatch(r"\w+/(orders|ledger|alone|deleted)-0.*\.log", name):
            assert any(data.startswith(file.data) for data in now), f"the refusal has changed {name}"


def judge(stage, kind, column, damage):
    may_refuse = column in kind.refusable or (kind.only_copy and len(stage.cluster.nodes) == 1)
    run = Run(stage, kind.restored)

    def is_named():
        if names(run.complaints(), damage.path, column):
            return True
        health = stage.admin.run("health", code=None, timeout="1s")
        return names(health.stdout + health.stderr, damage.path, column)
    stage.start()
    if run.finish(lambda: may_refuse and is_named()):
        if column in kind.reported:
            wait_until(f"node 1 reports {damage.path}", is_named, timeout=20, pause=0.2)
        return SERVED
    stage.cluster.stop(60)
    check_records_stay(stage, damage)
    if column in kind.consumed:
        return LOST
    damage.undo(stage.root)
    print(f"refused, and started again with the intact file:\n{run.complaints()[-1500:]}")
    stage.start()
    outcome = REFUSED
    if column in kind.loses_log:
        topic = damage.path.split("/")[1].removesuffix("-0")
        if not run.finish(lambda: "to=running" in stage.log().rpartition("from=starting")[2]):
            stage.admin("leader", "elect", "--unclean", topic, "--yes")
            outcome = ELECTED
    run.finish()
    return outcome
