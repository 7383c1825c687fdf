"""The applications of all libraries on one cluster, and the steps that they take together."""
import contextlib
import threading
import time

import operations
from application import Application
from applications import TRANSACTION
from generated import GeneratedCluster
from libraries import MODES, UNCOMMITTED_MODES, Library, advised_settings, tls_files
from load import poll
from operations import VICTIM

PATIENCE_S = 100  # after a step's event, until an application counts as stalled


class Fleet:
    def __init__(self, bench, cluster, names, expected=None, advised=False, bootstrap=None, network=None):
        """`names` are applications, as LIBRARY.MODE. No step waits for one that stalls in the `expected` outcomes."""
        self.cluster, self.expected, self.network = cluster, expected or {}, network
        self.outcomes = {}  # by step and application
        self.applications = []
        generated = cluster.client_folder() if isinstance(cluster, GeneratedCluster) else None
        tls = None if generated else tls_files(cluster)
        for name, all_modes in MODES.items():
            if modes := [mode for mode in all_modes + UNCOMMITTED_MODES if f"{name}.{mode}" in names]:
                library = Library(name, bootstrap or cluster.bootstrap(), f"{cluster.dir}/{name}.log", tls, advised and advised_settings(name),
                                  generated=generated)
                bench.others.append(library)
                self.applications += [Application(cluster, library, mode) for mode in modes]

    def start(self, first_work=Application.work):
        operations.create_topics(self.cluster, {topic: size for app in self.applications
                                                for topic, size in (app.topics | app.reply_topics).items()})
        operations.coordinator(self.cluster, "creates-the-topic")
        operations.coordinator(self.cluster, "creates-the-topic", TRANSACTION)
        operations.wait_for_preferred_leaders(self.cluster)
        self.each(Application.start_group)
        self.wait(3 * PATIENCE_S)
        self.step("start", Application.start_producer, first_work)

    def each(self, action):
        for app in self.applications:
            app.then(action)

    def wait(self, seconds=PATIENCE_S, but=()):
        poll(lambda: all(app.is_done() for app in self.applications if app.name not in but), seconds, 0.2)

    def step(self, name, *actions, patience=PATIENCE_S):
        """Ends a step: runs the actions, waits for their records, and keeps all outcomes since the last step."""
        for action in actions:
            self.each(action)
        self.wait(patience, [app for app, outcome in self.expected.get(name, {}).items() if "stall" in outcome])
        outcomes = self.outcomes[name] = {app.name: app.close_account() for app in self.applications}
        print(time.strftime("%T"), name, {app: found if len(found) > 1 else found["seconds"] for app, found in outcomes.items()})
        assert not any("test" in outcome for outcome in outcomes.values())
        # Nothing is restarted, so these take no further steps.
        self.applications = [app for app in self.applications if not outcomes[app.name].keys() & {"stall", "exit"}]

    @contextlib.contextmanager
    def traffic(self, name):
        """A step in which all applications write steadily."""
        stop = threading.Event()
        self.each(lambda app: app.stream(stop))
        try:
            time.sleep(2)
            yield
        finally:
            stop.set()
        self.step(name)

    def coordinator(self):
        """The broker that coordinates all groups and transactions."""
        operations.wait_for_preferred_leaders(self.cluster)
        assert all(operations.coordinator(self.cluster, app.group) == VICTIM for app in self.applications[:1])
        return self.cluster.broker(VICTIM)
