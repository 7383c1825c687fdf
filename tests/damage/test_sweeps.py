"""A clean-up script removes several files of node 1 at once."""
import fnmatch
from pathlib import PurePath

import pytest
from applications import retry
from test_matrix import watched
from verdict import Run

SEGMENT_FILES = "0*"
# The names that go. Unless the sweep's name begins with "all", each log keeps the files of its two newest segments.
SWEEPS = {
    "old-log-suffix": ["*.log"],
    "old-log-in-name": ["*log*"],
    "old-segments": [SEGMENT_FILES],
    "old-segments-and-checkpoints": [SEGMENT_FILES, "*checkpoint", "log-offsets"],
    "all-log-suffix": ["*.log"],
    "all-log-in-name": ["*log*"],
    "all-indexes": ["*index", "*.snapshot"],
    "all-checkpoints": ["*-checkpoint", "log-offsets"],
}


def swept(tree, sweep):
    def goes(path):
        if path.parts[0] not in ("a", "b") or path.parent.name == "alone-0":  # no other node has that log
            return False
        newest = sorted(PurePath(name).stem for name in fnmatch.filter(tree, f"{path.parent}/*.log"))[-2:]
        spared = sweep.startswith("old") and (path.stem in newest or path.suffix == ".checkpoint")
        return not spared and any(fnmatch.fnmatch(path.name, pattern) for pattern in SWEEPS[sweep])
    return {name: file for name, file in tree.items() if not goes(PurePath(name))}


@pytest.mark.parametrize("sweep", [pytest.param(name, marks=[pytest.mark.smoke] * (name == "old-log-in-name")) for name in SWEEPS])
def test_cells_of_a_sweep(stages, sweep):
    stage = stages("three")
    moment = stage.moments["stopped"]
    tree = swept(moment.tree, sweep)
    assert len(tree) < len(moment.tree) - 1
    with watched(stage, moment, tree):
        for node in stage.cluster.nodes[1:]:
            node.start()
        # Only a leader can tell node 1 of a trim that it has forgotten.
        retry("the other nodes lead", lambda: all(stage.describe(name)["leader_id"] > 1 for name in stage.model.topics if name != "alone"))
        stage.start()
        Run(stage).finish()
