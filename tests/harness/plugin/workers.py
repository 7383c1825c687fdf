"""Runs tests in two phases, and stops them on SIGTERM.

xdist's workers run the tests that can share the machine. When they have ended and removed their clusters, the main process runs
the tests that are marked `alone`, then those that timed out, and then those marked `after_all`."""
import contextlib
import os
import signal

import pytest
from page import commands_run

from plugin.repeats import SECOND_ATTEMPT, TIMED_OUT
from plugin.selection import id_of


def pytest_configure(config):
    config.pluginmanager.register(Phases())
    config.pluginmanager.register(Termination())


def phase(item):
    return 2 if item.get_closest_marker("after_all") else 1 if item.get_closest_marker("alone") else 0


def run_in_order(session, items):
    for item, following in zip(items, [*items[1:], None], strict=False):
        item.ihook.pytest_runtest_protocol(item=item, nextitem=following)
        if session.shouldfail:
            raise session.Failed(session.shouldfail)


class Phases:
    def __init__(self):
        self.tests_left = False  # by the workers, for the main process
        self.timed_out, self.failed = set(), set()

    @pytest.hookimpl(wrapper=True)
    def pytest_collection_modifyitems(self, config, items):
        yield
        items.sort(key=phase)
        if hasattr(config, "workeroutput"):
            config.workeroutput.update(tests_left=any(map(phase, items)), commands_run=commands_run)  # sent at the end
            items[:] = [item for item in items if not phase(item)]

    def pytest_runtest_logreport(self, report):
        if report.outcome == TIMED_OUT:
            self.timed_out.add(id_of(report))
        elif report.failed:
            self.failed.add(id_of(report))

    def pytest_testnodedown(self, node):
        output = getattr(node, "workeroutput", {})
        self.tests_left |= output.get("tests_left", False)
        commands_run.update(output.get("commands_run", ()))

    @pytest.hookimpl(wrapper=True)
    def pytest_runtestloop(self, session):
        result = yield
        if hasattr(session.config, "workeroutput") or not (self.tests_left or self.timed_out):
            return result
        items = session.items or session.perform_collect()  # only once: a second collection would lack the suite's fixtures
        left = items if self.tests_left else []
        run_in_order(session, [item for item in left if phase(item) == 1])
        again = [item for item in items if id_of(item) in self.timed_out - self.failed]
        for item in again:
            item.stash[SECOND_ATTEMPT] = True
        run_in_order(session, again)
        run_in_order(session, [item for item in left if phase(item) == 2])
        return result


class Termination:
    """SIGTERM acts like Ctrl-C, so that fixtures remove their processes and mounts. It does not interrupt that removal."""

    def __init__(self):
        self.worker_pids = {}
        self.requested = self.removing = False
        signal.signal(signal.SIGTERM, self.handle)

    def handle(self, *_):
        repeated, self.requested = self.requested, True
        for pid in self.worker_pids.values():
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, signal.SIGTERM)
        if not (repeated or self.removing or self.worker_pids):
            raise KeyboardInterrupt

    def pytest_xdist_newgateway(self, gateway):
        channel = gateway.remote_exec("import os; channel.send(os.getpid())")
        self.worker_pids[gateway.id] = channel.receive()
        channel.waitclose()

    def pytest_testnodedown(self, node):
        self.worker_pids.pop(node.gateway.id, None)

    @pytest.hookimpl(tryfirst=True)
    def pytest_runtest_setup(self):
        self.removing = False
        if self.requested:
            raise KeyboardInterrupt

    @pytest.hookimpl(tryfirst=True)
    def pytest_runtest_teardown(self):
        self.removing = True
