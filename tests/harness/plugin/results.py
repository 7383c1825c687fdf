"""Prints the tests' notes and the last line, "N passed, N failed, N skipped", and writes the report of --json."""
import collections
import json
import os
import shlex
from pathlib import Path

import pytest
from failures import ERROR_MAX

from plugin.repeats import TIMED_OUT
from plugin.selection import COUNTS, id_of

SUMMARY = pytest.StashKey[dict]()  # in config.stash: a suite's own keys for --json
CPU_BEFORE = pytest.StashKey[float]()  # in item.stash


def pytest_addoption(parser):
    parser.getgroup("kvorum").addoption("--json", metavar="FILE", help="write the results and figures")


def pytest_configure(config):
    if not hasattr(config, "workerinput") and not config.option.collectonly and not config.option.help:
        config.pluginmanager.register(Results(config))


def cpu_seconds():
    """Of this process, and of those that it has started and waited for."""
    return sum(os.times()[:4])


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_protocol(item):
    item.stash[CPU_BEFORE] = cpu_seconds()


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_makereport(item, call):
    if call.when == "teardown":
        item.user_properties.append(("cpu_seconds", round(cpu_seconds() - item.stash[CPU_BEFORE], 1)))
    # Only plain values can be sent from a worker to the main process.
    item.user_properties[:] = map(tuple, json.loads(json.dumps(item.user_properties, default=str)))


class Results:
    def __init__(self, config):
        self.config = config
        self.reports = collections.defaultdict(list)  # by test: of its set-up, call and teardown
        self.repeated = []
        self.status = pytest.ExitCode.INTERNAL_ERROR

    def pytest_collectreport(self, report):
        if not report.passed:
            self.reports[report.nodeid].append(report)

    @pytest.hookimpl(trylast=True)
    def pytest_runtest_logreport(self, report):
        reports = self.reports[id_of(report)]
        if report.when == "setup" and any(earlier.outcome == TIMED_OUT for earlier in reports):
            self.repeated.append(id_of(report))
            reports.clear()
        reports.append(report)
        # A long suite shows each error at once, so that nobody has to wait for its end.
        errors = [error_of(reports)] if any(earlier.failed for earlier in reports) else []
        if report.when == "teardown" and (notes := notes_of(report) + errors):
            result = row(reports)
            heading = f" {report.head_line}: {result['outcome']} in {result['seconds']} s"
            self.config.get_terminal_writer().write("\n    ".join([heading, *notes]) + "\n", flush=True)

    def pytest_sessionfinish(self, session):
        self.status = session.exitstatus

    def pytest_unconfigure(self):
        option, rows = self.config.option, [row(reports) for reports in self.reports.values()]
        counts = collections.Counter(result["outcome"] for result in rows)
        # A run that was interrupted, or that found no test, has failed too.
        passed, failed = counts["passed"], counts["failed"] or int(self.status != pytest.ExitCode.OK)
        if option.json:
            report = {"seed": option.seed, **self.config.stash.get(SUMMARY, {}), "passed": passed, "failed": failed, "rows": rows}
            Path(option.json).write_text(json.dumps(report, indent=1) + "\n")
        for test in self.repeated:
            print(f"repeated after a timeout: {test}")
        for test, result in zip(self.reports, rows, strict=True):
            if result["outcome"] == "failed":
                print(f"failed: {test}: {error_of(self.reports[test])}")
                print("to repeat:", command_for(test, option.seed))
        print("process tests: {} of {}".format(*self.config.stash.get(COUNTS, (0, 0))))
        print(f"{passed} passed, {failed} failed, {counts['skipped']} skipped")


def command_for(test, seed):
    variables = [f"{name}={os.environ[name]}" for name in ("PART", "LAYOUT", "LAYOUT_TURN") if os.environ.get(name)]
    return shlex.join([*variables, f"tests/{test.partition('/')[0]}/run", f"tests/{test}", "--seed", str(seed)])


def error_of(reports):
    """The first error of a test, in one line."""
    for report in reports:
        if report.failed or report.outcome == TIMED_OUT:
            crash = getattr(report.longrepr, "reprcrash", None)
            return " ".join((crash.message if crash else report.longreprtext.strip().rpartition("\n")[2]).split())[:ERROR_MAX]
    return "it did not run to its end"


def notes_of(report):
    return [value for key, value in getattr(report, "user_properties", []) if key == "note" and value]


def row(reports):
    """One test's result. It has passed only if its body ran to the end."""
    last = reports[-1]
    failures = [report.longreprtext for report in reports if report.failed or report.outcome == TIMED_OUT]
    outcome = ("failed" if failures else "skipped" if any(report.skipped for report in reports) else
               "passed" if any(report.when == "call" for report in reports) else "failed")
    properties = {key: value for key, value in getattr(last, "user_properties", []) if key != "note"}
    return {"row": last.head_line, "title": "", **properties, "outcome": outcome, "passed": outcome == "passed",
            "seconds": round(sum(getattr(report, "duration", 0) for report in reports), 1),
            "detail": "; ".join(notes_of(last) + failures)}
