import os

import pytest
from bench import Bench
from programs import JUDGE
from registries import Registry


@pytest.fixture
def new_registry(bench):
    """new_registry(nodes=3, settings=None) starts a cluster with the registry, in the test's layout."""
    return lambda nodes=3, settings=None: Registry(bench, nodes, settings).start()


@pytest.fixture(scope="module")
def registry(request):
    """One node without security, which a module's tests share. Each uses its own subjects and leaves the global settings alone."""
    bench = Bench(os.path.abspath(request.config.option.binary), JUDGE, request.config.option.keep)
    try:
        yield Registry(bench, 1).start()
        assert not bench.crashed()
    finally:
        bench.close(bool(bench.crashed()))
