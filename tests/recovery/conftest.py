"""Fixtures for all recovery tests."""
import os
import signal
import sys
from pathlib import Path

import pytest
from bench import Bench
from layouts import LAYOUTS

BUILD = Path(os.environ.get("BUILD", "build")).resolve()
# The internal topics are small, so that a cluster starts and fails over quickly.
SMALL = {"offsets.topic.num.partitions": 3, "transaction.state.log.num.partitions": 3,
         "share.coordinator.state.topic.num.partitions": 3, "group.initial.rebalance.delay.ms": 0}


def pytest_addoption(parser):
    parser.addoption("--long", action="store_true", help="also run the tests that are marked as long")


def pytest_configure():
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))  # so that brokers and volumes are removed


def pytest_collection_modifyitems(config, items):
    left_out = [item for item in items if item.get_closest_marker("long") and not config.getoption("--long")]
    # The check of the page needs all other tests before it.
    last = [item for item in items if item.path.name == "test_page.py"]
    if config.getoption("keyword") or config.getoption("markexpr") or config.getoption("deselect"):
        left_out += last
    config.hook.pytest_deselected(items=left_out)
    items[:] = [item for item in sorted(items, key=lambda item: item in last) if item not in left_out]


@pytest.fixture
def layout():
    """A test chooses others with @pytest.mark.parametrize("layout", ["separate-mtls", …])."""
    return "combined-plaintext"


class SmallBench(Bench):
    @staticmethod
    def settings(more):
        return Bench.settings(SMALL | (more or {}))


@pytest.fixture
def bench(request, layout):
    """The harness's Bench in this layout. If the test fails, the ends of the nodes' logs are shown."""
    failures = request.session.testsfailed
    made = SmallBench(os.environ.get("KVORUM_BINARY", str(BUILD / "broker/kvorum")), str(BUILD / "tests/cluster/judge"),
                      keep=bool(os.environ.get("KEEP")), layout=LAYOUTS[layout])
    yield made
    made.close(request.session.testsfailed > failures)


@pytest.fixture
def new_cluster(bench):
    """new_cluster(nodes=3, settings=None) starts a cluster and waits until it is healthy."""
    def start(nodes=3, settings=None):
        cluster = bench.cluster(nodes, settings)
        bench.start(cluster)
        return cluster
    return start
