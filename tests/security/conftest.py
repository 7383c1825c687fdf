"""Fixtures for all security tests."""
import contextlib
import os

import pytest
from pki import Authority
from secured import SecuredCluster


@pytest.fixture(scope="session", autouse=True)
def no_proxies():
    """Brokers and the admin command would send their HTTP requests to the machine's proxy."""
    with pytest.MonkeyPatch.context() as patch:
        for name in list(os.environ):
            if name.lower().endswith("_proxy") or name in ("JAVA_TOOL_OPTIONS", "JDK_JAVA_OPTIONS", "KAFKA_OPTS", "EXTRA_ARGS"):
                patch.delenv(name)
        yield


@pytest.fixture(scope="session")
def pki(tmp_path_factory):
    return Authority(tmp_path_factory.mktemp("pki"))


def cluster_factory(pki):
    with contextlib.ExitStack() as stack:
        def create(start=True, **options):
            cluster = stack.enter_context(SecuredCluster(pki, **options))
            if start:
                cluster.start()
                cluster.wait_running()
            return cluster
        yield create


@pytest.fixture
def new_cluster(pki):
    """new_cluster(**options of SecuredCluster, start=True); removed after the test."""
    yield from cluster_factory(pki)


@pytest.fixture(scope="module")
def new_module_cluster(pki):
    """The same for module-scoped fixtures."""
    yield from cluster_factory(pki)
