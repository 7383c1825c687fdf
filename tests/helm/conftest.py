import contextlib
import os
from pathlib import Path

import pytest
from chart import released_chart
from control_plane import ControlPlane, Namespace
from installation import Installation
from kubernetes import Kubernetes, started
from plugin.fixtures import FAILED
from programs import KVORUM
from releases import COMMITS, PREVIOUS, binary_of


@pytest.fixture(scope="session")
def plane(tmp_path_factory):
    control_plane = ControlPlane(tmp_path_factory.mktemp("plane"))
    try:
        control_plane.start()
        yield control_plane
    finally:
        control_plane.stop()


@pytest.fixture
def namespace(plane):
    return Namespace(plane)


@pytest.fixture(scope="session")
def kubernetes():
    running = os.environ.get("KVORUM_KUBERNETES")
    with contextlib.nullcontext(Kubernetes(Path(running).resolve())) if running else started() as made:
        made.add_image(KVORUM, "kvorum:test")
        if archive := os.environ.get("KVORUM_IMAGE_ARCHIVE"):
            made.import_images(archive)
        yield made


def release(kubernetes, directory, version):
    """Returns the chart and the image of an earlier release."""
    kubernetes.add_image(binary_of(version), f"kvorum:{version}")
    return released_chart(directory, COMMITS[version]), f"kvorum:{version}"


@pytest.fixture(scope="session")
def first_chart(kubernetes, tmp_path_factory):
    return release(kubernetes, tmp_path_factory.mktemp("release"), "0.5.0")


@pytest.fixture(scope="session")
def last_release(kubernetes, tmp_path_factory):
    return release(kubernetes, tmp_path_factory.mktemp("release"), PREVIOUS)


@pytest.fixture
def cluster(request, kubernetes, tmp_path, monkeypatch):
    """An Installation that has not been applied yet. The test runs in the hub's network, so it cannot download anything."""
    monkeypatch.setenv("NO_PROXY", "*")
    with kubernetes.network(), contextlib.ExitStack() as cleanup:
        cleanup.callback(kubernetes.reset)  # The reset deletes every volume, so the pods of all installations must end first.
        made = Installation(kubernetes, tmp_path, cleanup)
        yield made
        if FAILED in request.node.stash:
            print(made.describe())
        made.check_restarts()
