"""Fixtures for all tests of tiering and backups."""
import contextlib
import os
from collections.abc import Callable, Iterator
from pathlib import Path

import aws
import pytest
import s3
from brokers import Cluster
from layouts import LAYOUTS

SERVERS = os.environ.get("KVORUM_S3_SERVERS", "minio").split()
# Small internal topics and segments and short intervals, so that everything happens within seconds.
SMALL = {"offsets.topic.num.partitions": 3, "transaction.state.log.num.partitions": 3, "group.initial.rebalance.delay.ms": 0,
         "kvorum.reserve.bytes": 1 << 20, "kvorum.bootstrap.delay.ms": 0, "log.cleaner.backoff.ms": 100, "log.segment.bytes": 1 << 20,
         "log.retention.check.interval.ms": 50, "log.segment.delete.delay.ms": 0, "remote.log.manager.task.interval.ms": 50}


@pytest.fixture
def bench(bench):
    bench.nodes_may_fail = False
    return bench


@pytest.fixture
def bucket(tmp_path) -> Path:
    (tmp_path / "bucket").mkdir()
    return tmp_path / "bucket"


@pytest.fixture(params=SERVERS)
def server(request, tmp_path) -> Iterator[s3.Server]:
    with s3.Server(request.param, tmp_path) as started:
        yield started


@pytest.fixture
def cloud(tmp_path) -> Iterator[aws.Cloud]:
    """Moves the test into a network that has only loopback, so name it before fixtures that start a server."""
    for kind in {"minio", *SERVERS}:
        s3.program(kind)  # the program may have to be installed
    with aws.only_loopback(str(tmp_path)), contextlib.closing(aws.Cloud()) as servers:
        yield servers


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
