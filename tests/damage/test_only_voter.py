"""A cluster's only voter must not act on older metadata, which lacks topics whose logs it has."""
import pytest
import trees
from load import wait_until
from verdict import Run


@pytest.mark.parametrize("older", ["a", "a/__cluster_metadata-0"])
def test_older_metadata_is_refused_at_every_start(stages, older):
    stage = stages("single")
    now = stage.moments["stopped"]

    def put(moment):
        trees.remove(stage.root / older)
        trees.write(stage.root, trees.below(moment.tree, older))
    stage.load(now)
    put(stage.moments["second stop"])
    segments = trees.read(stage.root, "*.log")
    try:
        for count in 1, 2:
            stage.start()
            wait_until("a refusal", lambda count=count: stage.log().count("event=metadata_unusable") == count)
            stage.admin.run("status", code=None, timeout="1s")
            assert stage.cluster.stop(60)
            assert trees.read(stage.root, "*.log") == segments
        put(now)
        stage.start()
        Run(stage).finish()
    finally:
        stage.kill()
