"""Fixtures for all recovery tests."""
import pytest

# The internal topics are small, so that a cluster starts and fails over quickly.
SMALL = {"offsets.topic.num.partitions": 3, "transaction.state.log.num.partitions": 3,
         "share.coordinator.state.topic.num.partitions": 3, "group.initial.rebalance.delay.ms": 0}


@pytest.fixture
def bench(bench):
    bench.defaults = SMALL
    return bench
