"""Each kind of file and object meets each kind of damage."""
import contextlib
import re

import pytest
import trees
from damage import find, inflict
from kinds import CLUSTERS, DIGIT, KINDS, shape
from load import Failure
from verdict import Run, judge


def check_known(stage, paths):
    specimens = (find(stage.moments[kind.moment].tree, kind.path) for kind in KINDS if kind.moment in stage.moments)
    known = {shape(path) for path in specimens if path}
    # A put writes below a hidden name, which nothing ever reads.
    unknown = sorted(path for path in paths if shape(path) not in known and not re.fullmatch(r"bucket/\.[\w-]+/\w+", path))
    assert not unknown, f"kinds.py has no row for {unknown}"


@contextlib.contextmanager
def watched(stage, moment, tree):
    stage.load(moment, tree)
    watcher = trees.Watcher(str(stage.root))
    try:
        yield
    finally:
        stage.kill()
        written = watcher.finish()
        print("---- the end of node 1's log\n" + stage.log()[-4000:])
    check_known(stage, written - tree.keys())


def run_cell(stage, kind, column):
    damage = inflict(stage.moments, kind, column)
    with watched(stage, damage.moment, damage.tree):
        return judge(stage, kind, column, damage)


def test_cell(stages, record_property, cluster, kind, column):
    record_property("verdict", run_cell(stages(cluster), kind, column))


@pytest.mark.parametrize("cluster", CLUSTERS)
@pytest.mark.smoke
def test_every_kind_is_known(stages, cluster):
    stage = stages(cluster)
    assert any(path.endswith(".log.cleaned") and "prices" in path for path in stage.written), "short-lived files are missed"
    check_known(stage, stage.written)
    with pytest.raises(AssertionError, match="no row"):
        check_known(stage, ["a/orders-0/novelty.tmp"])


@pytest.mark.parametrize("cluster", CLUSTERS)
def test_without_damage(stages, cluster):
    stage = stages(cluster)
    moment = stage.moments["power loss"]
    with watched(stage, moment, moment.tree):
        stage.start()
        Run(stage, ("orders", "prices", "events", "ledger")).finish()


@pytest.mark.parametrize("kind", [kind for kind in KINDS if kind.mutant], ids=lambda kind: kind.name)
def test_mutant(stages, record_property, monkeypatch, tmp_path, kind):
    stage = stages(kind.clusters[0])
    run_cell(stage, kind, DIGIT)
    monkeypatch.setenv("KB_MUTANT", kind.mutant)
    monkeypatch.setenv("KB_MUTANT_REACHED", str(tmp_path / "reached"))
    with pytest.raises((AssertionError, Failure)) as caught:
        run_cell(stage, kind, DIGIT)
    assert (tmp_path / "reached").exists(), f"the cell has failed without reaching {kind.mutant}: {caught.value}"
    record_property("verdict", "mutants caught")
