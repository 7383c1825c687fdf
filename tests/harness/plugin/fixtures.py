"""The fixtures that every suite has. A suite's conftest.py may override them."""
import os
import random

import pytest
from bench import Bench
from landing import LANDING_PARTS, PART
from layouts import DEFAULT, LAYOUTS, THREADS
from programs import JUDGE, KVORUM

FAILED = pytest.StashKey[bool]()


def pytest_addoption(parser):
    add = parser.getgroup("kvorum").addoption
    add("--binary", default=KVORUM, metavar="FILE", help="another broker for the bench than that of the build directory")
    seed = 1 if PART in LANDING_PARTS else random.SystemRandom().randrange(1 << 32)
    add("--seed", type=int, default=seed, help="repeat the random choices")
    add("--logs", metavar="DIR", help="keep the logs of tests that fail")
    add("--keep", action="store_true", default=bool(os.environ.get("KEEP")), help="keep all data and logs, as KEEP=1 does")


def pytest_configure_node(node):
    node.workerinput["seed"] = node.config.option.seed


def pytest_configure(config):
    # On a small machine, the broker's default is no threads. Real servers have them.
    THREADS.update({"combined-plaintext": 2, "separate-sasl": 2, "separate-plaintext": 0, "combined-sasl": 0})
    if hasattr(config, "workerinput"):
        config.option.seed = config.workerinput["seed"]


def pytest_runtest_setup(item):
    random.seed(f"{item.config.option.seed}-{item.nodeid}")


def pytest_exception_interact(node):
    node.stash[FAILED] = True


@pytest.fixture
def layout():
    """The name of the test's layout. A test declares others with the marker `layouts`, or parametrizes this."""
    return str(LAYOUTS.get(os.environ.get("LAYOUT"), DEFAULT))


@pytest.fixture
def bench_class():
    return Bench


@pytest.fixture
def bench(request, bench_class, layout, note):
    """A Bench in the test's layout. A failure shows the ends of the nodes' logs. A node that has crashed fails the test."""
    option, test = request.config.option, request.node
    made = bench_class(os.path.abspath(option.binary), JUDGE, option.keep, LAYOUTS[str(layout)])
    made.logs_kept = option.logs and os.path.join(option.logs, test.name)
    yield made
    test.user_properties += [("layout", str(made.layout)), ("figures", made.figures)]
    if option.keep:
        note("kept: " + " ".join(cluster.dir for cluster in made.clusters))
    crashed = made.crashed()
    made.close(FAILED in test.stash or bool(crashed))
    assert not crashed


@pytest.fixture
def new_cluster(bench):
    """new_cluster(nodes=3, settings=None) starts a cluster and waits until it is healthy."""
    def start(nodes=3, settings=None):
        cluster = bench.cluster(nodes, settings)
        bench.start(cluster)
        return cluster
    return start


@pytest.fixture
def note(record_property):
    """note(sentence) records what the test saw. The sentences are printed when it ends."""
    return lambda sentence: record_property("note", sentence)
