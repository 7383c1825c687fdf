"""Chooses the cells of a run, builds the clusters once per process, and prints the size of the matrix."""
import collections
import random

import pytest
import story
import trees
from kinds import CLUSTERS, DAMAGES, KINDS
from plugin.selection import PART, TURN
from programs import KVORUM
from stage import Stage

CELLS = [(cluster, kind, damage) for cluster in CLUSTERS for kind in KINDS for damage in DAMAGES
         if cluster in kind.clusters and kind.applies(damage)]
SHARES = 12
SMOKE = {"single:vote:digit", "single:journal:short", "single:closed-segment:digit", "single:tier-object:deleted",
         "three:metadata-segment:digit", "three:active-segment:short", "three:partition-folder:older"}


def pytest_addoption(parser):
    parser.addoption("--turn", type=int, default=TURN, help=f"which of the {SHARES} samples to run")
    parser.addoption("--mutants", action="store_true", help="remove each checksum, and expect its cell to fail")


def pytest_generate_tests(metafunc):
    if "column" in metafunc.fixturenames:
        option = metafunc.config.option
        sample = random.Random(0).sample(CELLS, len(CELLS))[option.turn % SHARES::SHARES]
        whole = option.long or option.all or option.keyword or option.names or PART  # each of these makes its own choice
        cells = {f"{cell[0]}:{cell[1].name}:{cell[2]}": cell for cell in CELLS if whole or cell in sample}
        assert not whole or SMOKE <= cells.keys()
        metafunc.parametrize("cluster, kind, column", [pytest.param(*cell, id=name, marks=[pytest.mark.smoke] * (name in SMOKE))
                                                       for name, cell in cells.items()])


def pytest_collection_modifyitems(config, items):
    items[:] = [item for item in items if ("mutant" in item.name) == config.option.mutants]


def pytest_terminal_summary(terminalreporter):
    outcomes = collections.Counter(value for report in terminalreporter.getreports("passed") for _, value in report.user_properties)
    inapplicable = sum(len(kind.clusters) for kind in KINDS) * len(DAMAGES) - len(CELLS)
    terminalreporter.write_line(f"The matrix has {len(KINDS)} rows and {len(CELLS)} cells; {inapplicable} more do not apply. This run: "
                                + ", ".join(f"{outcome}: {count}" for outcome, count in sorted(outcomes.items())))


@pytest.fixture(scope="session")
def stages():
    """stages(cluster) is that cluster's Stage with all its moments."""
    made = {}

    def get(cluster):
        if cluster not in made:
            stage = made[cluster] = Stage(KVORUM, CLUSTERS[cluster])
            watcher = trees.Watcher(str(stage.root))
            story.tell(stage)
            stage.written = watcher.finish()
        assert made[cluster].written, "the story has failed"
        return made[cluster]
    yield get
    for stage in made.values():
        stage.cluster.remove()
