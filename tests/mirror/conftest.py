"""Fixtures for all mirror tests."""
import contextlib
from collections.abc import Callable, Iterator

import pytest
from brokers import Cluster
from layouts import LAYOUTS
from link import Link
from mirrors import Mirror, secrets_dir

# The internal topics are small, so that a cluster starts and fails over quickly.
SMALL = {"offsets.topic.num.partitions": 3, "transaction.state.log.num.partitions": 3, "group.initial.rebalance.delay.ms": 0,
         "kvorum.reserve.bytes": 1 << 20, "kvorum.bootstrap.delay.ms": 0, "kvorum.mirror.sync.interval.ms": 200,
         "log.cleaner.backoff.ms": 100}


@pytest.fixture
def bench(bench):
    bench.nodes_may_fail = False
    return bench


@pytest.fixture
def new_cluster(bench) -> Callable[..., Cluster]:
    """new_cluster(nodes=1, settings=None, layout="combined-plaintext") starts a cluster and waits until it is healthy.

    `settings` may be a function of the node. All nodes read their mirrors' secrets from secrets_dir(cluster)."""
    def start(nodes=1, settings=None, layout="combined-plaintext"):
        bench.layout = LAYOUTS[layout]
        cluster = bench.cluster(nodes)
        secrets_dir(cluster).mkdir()
        for node in cluster.nodes:
            own = settings(node) if callable(settings) else settings
            node.write_config(bench.settings(SMALL | {"kvorum.mirror.config.dir": secrets_dir(cluster)} | (own or {})))
        bench.start(cluster)
        return cluster
    return start


@pytest.fixture
def source(new_cluster) -> Cluster:
    return new_cluster()


@pytest.fixture
def target(new_cluster) -> Cluster:
    return new_cluster()


@pytest.fixture
def mirror(source, target) -> Mirror:
    """A mirror from the source to the target that is not created yet."""
    return Mirror(target, source.bootstrap())


@pytest.fixture
def link() -> Iterator[Link]:
    """A link with a round trip of 40 ms and a rate of 2 MB/s."""
    with contextlib.closing(Link(2e6)) as way:
        yield way
