"""The options of the fault matrix, and what its report says about the load."""
import functools
import subprocess
import time

import pytest
import stage
from plugin.results import SUMMARY
from programs import BUILD

BEGAN = time.monotonic()


def pytest_addoption(parser):
    add = parser.addoption
    add("--times", type=int, help="rounds instead of the row's own number")
    add("--soak", type=float, metavar="HOURS", help="row 54 for so long (20 minutes with --all)")
    add("--librdkafka", choices=("debian", "newest"), help="of the load (the newest in row 54 and at the end of row 5, else Debian's)")


def pytest_sessionstart(session):
    option = session.config.option
    option.logs = option.logs or str(BUILD / "chaos-logs" / str(option.seed))


def pytest_sessionfinish(session):
    commit = subprocess.run(["git", "rev-parse", "HEAD"], capture_output=True, text=True, check=False).stdout.strip()
    session.config.stash[SUMMARY] = {
        "commit": commit, "long": session.config.option.long, "quick_client": stage.QUICK_CLIENT, "timed_client": stage.TIMED_CLIENT,
        "attached_client": stage.ATTACHED_CLIENT, "groups": stage.GROUPS, "interval_ms": stage.INTERVAL_MS,
        "minutes": round((time.monotonic() - BEGAN) / 60, 1)}


@pytest.fixture
def bench_class(pytestconfig):
    return functools.partial(stage.ChaosBench, pytestconfig.option)
