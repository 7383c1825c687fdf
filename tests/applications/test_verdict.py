"""The accounts and the comparison notice what they are there for."""
from types import SimpleNamespace

import pytest
import recording
from application import Application

LOST_COMMIT = "commit: use of closed network connection"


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


@pytest.mark.parametrize(("library", "errors", "problems"), [
    ("kafka-go", [LOST_COMMIT], {"lost commit"}),
    ("kafka-go", ["commit: write tcp 127.0.0.1:45156->127.0.0.1:19704: use of closed network connection"], {"lost commit"}),
    ("kafka-go", ["use of closed network connection"], {"crash"}),
    ("kafka-go", [LOST_COMMIT, "commit: [25] Unknown Member ID"], {"lost commit", "crash"}),
    ("sarama", [LOST_COMMIT], {"crash"})])
def test_only_one_error_counts_as_a_lost_commit(library, errors, problems):
    app = Application(None, SimpleNamespace(name=library, logs_in=False), "default")
    for text in errors:
        app.on_error(text)
    assert app.account.outcome().keys() == {"seconds", *problems}


@pytest.mark.parametrize(("found", "worse"), [
    ({"seconds": 29, "error": "another text"}, []),
    ({"seconds": 31}, ["stall"]),
    ({"seconds": 1, "exit": "status 1"}, ["exit"])])
def test_comparison(found, worse):
    on_kafka = {"seconds": 10, "error": "text"}
    assert [kind for *_, kind in recording.differences({"step": {"app": found}}, {"step": {"app": on_kafka}})] == worse
