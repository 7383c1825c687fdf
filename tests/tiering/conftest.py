"""Fixtures for all tests of tiering and backups."""
import os
import signal
import sys
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest
import s3
from bench import Bench
from brokers import Cluster
from layouts import LAYOUTS

BUILD = Path(os.environ.get("BUILD", "build")).resolve()
# Small internal topics and segments and short intervals, so that everything happens within seconds.
SMALL = {"offsets.topic.num.partitions": 3, "transaction.state.log.num.partitions": 3, "group.initial.rebalance.delay.ms": 0,
         "kvorum.reserve.bytes": 1 << 20, "kvorum.bootstrap.delay.ms": 0, "log.cleaner.backoff.ms": 100, "log.segment.bytes": 1 << 20,
         "log.retention.check.interval.ms": 50, "log.segment.delete.delay.ms": 0, "remote.log.manager.task.interval.ms": 50}


def pytest_addoption(parser):
    parser.addoption("--long", action="store_true", help="also run the tests that are marked as long")


def pytest_configure():
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))  # so that the brokers and volumes are removed


def pytest_collection_modifyitems(config, items):
    left_out = [item for item in items if item.get_closest_marker("long") and not config.getoption("--long")]
    # The check of the pages needs all other tests before it.
    last = [item for item in items if item.path.name == "test_pages.py"]
    if config.getoption("keyword") or config.getoption("markexpr") or config.getoption("deselect"):
        left_out += last
    config.hook.pytest_deselected(items=left_out)
    items[:] = [item for item in sorted(items, key=lambda item: item in last) if item not in left_out]


@pytest.fixture
def bench(request) -> Iterator[Bench]:
    """The harness's Bench. If the test fails, the ends of the nodes' logs are shown. A node that has crashed fails the test."""
    failures = request.session.testsfailed
    made = Bench(os.environ.get("KVORUM_BINARY", str(BUILD / "broker/kvorum")), str(BUILD / "tests/cluster/judge"),
                 keep=bool(os.environ.get("KEEP")))
    yield made
    crashed = [node.log for cluster in made.clusters for node in cluster.nodes
               if node.process and node.process.poll() not in (None, 0, -signal.SIGKILL)]
    made.close(request.session.testsfailed > failures or bool(crashed))
    assert not crashed


@pytest.fixture
def bucket(tmp_path) -> Path:
    (tmp_path / "bucket").mkdir()
    return tmp_path / "bucket"


@pytest.fixture(params=os.environ.get("KVORUM_S3_SERVERS", "minio").split())
def server(request, tmp_path) -> Iterator[s3.Server]:
    with s3.Server(request.param, tmp_path) as started:
        yield started


@pytest.fixture
def new_cluster(bench) -> Callable[..., Cluster]:
    """new_cluster(bucket, nodes=1, layout="combined-plaintext", settings=None, disk_mb=None) starts a cluster with tiering.

    The bucket is a directory, an S3 server or None. Only the brokers get it. With disk_mb, each has a volume of that size."""
    def start(bucket, nodes=1, layout="combined-plaintext", settings=None, disk_mb=None):
        bench.layout = LAYOUTS[layout]
        cluster = bench.cluster(nodes, SMALL)
        where = {}
        if bucket is not None:
            where = {"remote.log.storage.system.enable": "true"} | (
                {"kvorum.bucket.dir": bucket} if isinstance(bucket, Path) else bucket.settings())
        for broker in cluster.brokers:
            if disk_mb:
                broker.dir = bench.volume(f"node{broker.id}", disk_mb).path
            broker.write_config(bench.settings(SMALL | where | (settings or {})))
        bench.start(cluster)
        return cluster
    return start
