"""The accounts and the comparison notice what they are there for."""
from types import SimpleNamespace

import pytest
import recording
from application import Application


@pytest.mark.parametrize(("handled", "problems"), [
    ([(0, 0), (1, 1)], set()),
    ([(1, 1)], {"lost"}),
    ([(0, 0)], {"stall"}),
    ([(0, 0), (1, 0), (2, 1)], {"duplicate"}),
    ([(0, 0), (0, 0), (1, 1)], {"repeat"}),
    ([(0, 0), (1, 1), (2, 2)], {"aborted"})])
def test_account(handled, problems):
    app = Application(None, SimpleNamespace(name="java"), "transactional")
    app.account.acknowledged, app.account.aborted = dict.fromkeys((0, 1), ("orders", 0)), {2}
    for offset, value in handled:
        app.on_record("member", "orders", 0, offset, value)
    assert app.account.outcome().keys() == {"seconds", *problems}


@pytest.mark.parametrize(("found", "worse"), [
    ({"seconds": 29, "error": "another text"}, []),
    ({"seconds": 31}, ["stall"]),
    ({"seconds": 1, "exit": "status 1"}, ["exit"])])
def test_comparison(found, worse):
    on_kafka = {"seconds": 10, "error": "text"}
    assert [kind for *_, kind in recording.differences({"step": {"app": found}}, {"step": {"app": on_kafka}})] == worse
