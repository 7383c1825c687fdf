"""With PART, a test that only timed out gets a second attempt, which workers.py runs alone."""
import re
import subprocess

import pytest
from brokers import CRASHES, started
from landing import PART
from load import Timeout

TIMED_OUT = "timed out"  # the outcome of such a first attempt
SECOND_ATTEMPT = pytest.StashKey[bool]()
# These suites are never repeated. Their faults are random, or their sanitizers report only at the end, so a second attempt could hide what
# the first has found.
NEVER = ("applications", "chaos", "combined", "damage", "server")
# A wait for data is a check: if it times out, something may be lost or wrong.
DATA = re.compile(r"record|offset|message|value|commit|cop(y|ied)|equal|consum|deliver|\bread\b|\blag\b|result|verdict|verif", re.IGNORECASE)


def is_timeout(error):
    if isinstance(error, Timeout):
        return not DATA.search(error.what)
    # Sockets and Playwright each have a class of this name.
    return isinstance(error, subprocess.TimeoutExpired) or type(error).__name__ == "TimeoutError"


@pytest.hookimpl(wrapper=True, tryfirst=True)
def pytest_runtest_makereport(item, call):
    report = yield
    may_repeat = PART and call.when != "teardown" and SECOND_ATTEMPT not in item.stash and item.path.parent.name not in NEVER
    if (may_repeat and report.failed and call.excinfo and is_timeout(call.excinfo.value)
            and not any(-(process.poll() or 0) in CRASHES for process in started)):
        report.outcome = TIMED_OUT
    return report


@pytest.hookimpl(tryfirst=True)
def pytest_report_teststatus(report):
    return (TIMED_OUT, "T", TIMED_OUT) if report.outcome == TIMED_OUT else None


def pytest_terminal_summary(terminalreporter):
    for report in terminalreporter.getreports(TIMED_OUT):
        terminalreporter.write_sep("_", f"the first attempt of {report.head_line}")
        terminalreporter.write_line(report.longreprtext)
