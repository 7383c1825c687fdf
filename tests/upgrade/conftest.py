"""The brokers of earlier releases. Each test module names its own in RELEASE."""
import os
import subprocess

import pytest
from programs import ROOT

READY_BINARY = {"FIRST": "KVORUM_RELEASE_BINARY", "SECOND": "KVORUM_SECOND_RELEASE_BINARY", "THIRD": "KVORUM_THIRD_RELEASE_BINARY",
                "FOURTH": "KVORUM_FOURTH_RELEASE_BINARY", "FIFTH": "KVORUM_FIFTH_RELEASE_BINARY", "SIXTH": "KVORUM_SIXTH_RELEASE_BINARY",
                "SEVENTH": "KVORUM_SEVENTH_RELEASE_BINARY"}


def pytest_itemcollected(item):
    item.add_marker(pytest.mark.timeout(1800))  # with the build


@pytest.fixture(scope="module")
def old(request):
    """The path of the release's broker. It is built at first use."""
    release = request.module.RELEASE
    script = f'. tests/lib.sh; . tests/upgrade/release.sh; release_binary "${release}_RELEASE" plain "$1"'
    return subprocess.check_output(["bash", "-euc", script, "-", os.environ.get(READY_BINARY[release], "")], cwd=ROOT, text=True).strip()
