"""One long-lived application: a producer, its topics and a consumer group, with an account of what it has experienced."""
import contextlib
import itertools
import random
import re
import threading
import time

import operations
from applications import TRANSACTION
from libraries import UNCOMMITTED_MODES

PARTITIONS = 3
ANY = -1  # the client chooses the partition
DENIAL = re.compile("authenticat|authoriz", re.IGNORECASE)
# kafka-go closes the connection to a coordinator that is gone, and then retries its commit on that connection.
KAFKA_GO_LOST_COMMIT = re.compile(r"commit: (\w+ tcp \S+ )?use of closed network connection")


class CallError(Exception):
    """A call of the client has failed, which is already in the account."""


class Account:
    """What happened to an application's records during one step. A record's value is its serial number."""

    def __init__(self):
        self.sent = {}  # value: time
        self.acknowledged = {}  # value: (topic, partition)
        self.aborted = set()
        self.handled = {}  # value: time
        self.problems = {}  # kind: its first instance

    def awaited(self):
        """The last acknowledged record of each partition, unless it was handled. Any that is missing before it is lost."""
        last = {value if place[1] == ANY else place: value for value, place in sorted(self.acknowledged.copy().items())}
        return sorted(value for value in last.values() if value not in self.handled)

    def outcome(self):
        problems, handled = dict(self.problems), dict(self.handled)
        if awaited := self.awaited():
            problems["stall"] = f"{awaited} did not arrive"
        elif lost := self.acknowledged.keys() - handled.keys():
            problems["lost"] = str(sorted(lost))
        if visible := self.aborted & handled.keys():
            problems["aborted"] = str(sorted(visible))
        seconds = max((at - self.sent[value] for value, at in handled.items() if value in self.sent), default=0)
        return {"seconds": round(seconds, 1), **problems}


class Application:
    def __init__(self, cluster, library, mode):
        self.cluster, self.library, self.mode = cluster, library, mode
        self.name = f"{library.name}.{mode}"
        self.transactional = mode == "transactional"
        self.idempotent = mode in ("idempotent", "transactional") or library.name in ("java", "franz-go")
        self.orders, self.refunds = f"{self.name}.orders", f"{self.name}.refunds"
        self.topics = {self.orders: PARTITIONS, self.refunds: 1}
        self.reply_topics = {f"{topic}.reply": PARTITIONS for topic in self.topics if mode == "requests"}
        self.account, self.values = Account(), itertools.count()
        self.stored = {}  # value: (topic, partition, offset)
        self.owners = {}  # (topic, partition): member
        self.members = 0
        self.open = None  # the records of the open transaction, like Account.acknowledged
        self.thread = None

    def on_record(self, member, topic, partition, offset, value):
        value, place = int(value), (topic, partition, offset)
        if self.stored.get(value) == place:
            self.account.problems.setdefault("repeat", f"{value} at {place}")
        elif value in self.stored and self.idempotent:
            self.account.problems.setdefault("duplicate", f"{value} at {self.stored[value]} and {place}")
        self.stored[value], self.owners[topic, partition] = place, member
        self.account.handled.setdefault(value, time.monotonic())

    def on_error(self, text):
        is_lost_commit = self.library.name == "kafka-go" and KAFKA_GO_LOST_COMMIT.fullmatch(text)
        self.add_problem("lost commit" if is_lost_commit else "crash", text)

    def add_problem(self, kind, text):
        self.account.problems.setdefault(kind, text)
        if self.library.logs_in and DENIAL.search(text):
            self.account.problems.setdefault("denied", text)

    def check(self, verb, error):
        if error:
            self.add_problem("error", f"{verb}: {error}")
            raise CallError

    def call(self, client, verb, *words):
        self.check(verb, self.library.ask(client, verb, *words).result())

    def then(self, action):
        """Runs action(self) in the background, after the earlier actions."""
        def run(previous):
            if previous:
                previous.join()
            try:
                action(self)
            except CallError:
                pass
            except Exception as error:  # noqa: BLE001 - the step fails with it
                self.account.problems["test"] = repr(error)
        self.thread = threading.Thread(target=run, args=[self.thread], daemon=True)
        self.thread.start()

    def is_done(self):
        return self.library.exited or not (self.thread.is_alive() or self.account.awaited())

    def close_account(self):
        account, self.account = self.account, Account()
        outcome = account.outcome()
        if self.library.exited:
            outcome["exit"] = f"status {self.library.process.wait()}"
        elif self.thread.is_alive():
            outcome["stall"] = "a call did not return"
        return outcome

    def start_group(self):
        if self.mode in UNCOMMITTED_MODES:
            self.group = operations.name_on_victim(self.cluster, self.name)
        else:
            self.group = operations.new_group(self.cluster, self.name, self.topics)
        self.add_member()

    def start_producer(self):
        if self.reply_topics:
            self.producer = operations.new_group(self.cluster, f"{self.name}.gateway", self.reply_topics)
        else:
            self.producer = operations.name_on_victim(self.cluster, f"{self.name}.producer", TRANSACTION)
        self.library.listeners[self.producer] = self
        self.call(self.producer, "producer", self.mode, *self.topics)

    def add_member(self):
        self.members += 1
        member = f"{self.name}.member-{self.members}"
        self.library.listeners[member] = self
        self.call(member, "consumer", self.mode, self.group, *self.topics)
        while not self.library.exited and len(operations.stable_members(self.cluster, self.group)) != self.members:
            time.sleep(1)

    def begin(self):
        if self.transactional:
            self.call(self.producer, "begin")
            self.open = {}

    def end(self, verb="commit"):
        records, self.open = self.open, None
        if records is None:
            return
        if verb == "abort":
            self.account.aborted |= records.keys()
            self.call(self.producer, verb)
            return
        try:
            self.call(self.producer, verb)
        except CallError:
            self.call(self.producer, "abort")
            raise
        self.account.acknowledged |= records

    def start_send(self, *places):
        """One call of the client, with a record for each (topic, partition). Returns a function that waits for it."""
        records, account = {next(self.values): place for place in places}, self.account
        account.sent |= dict.fromkeys(records, time.monotonic())
        result = self.library.ask(self.producer, "send", *(f"{topic}:{partition}:{value}" for value, (topic, partition) in records.items()))

        def finish():
            self.check("send", result.result())
            (account.acknowledged if self.open is None else self.open).update(records)
        return finish

    def send(self, partitions=None):
        """One call for each of these partitions of the orders, or for all."""
        for partition in partitions or range(self.topics[self.orders]):
            self.start_send((self.orders, partition))()

    def work(self, action=send):
        """Does a unit of work, which is a transaction in that mode. The application goes on after an error."""
        try:
            self.begin()
            action(self)
            self.end()
        except CallError:
            with contextlib.suppress(CallError):
                self.end("abort")

    def stream(self, stop):
        """Writes about one record a second until the event is set, and then one to each partition."""
        partitions = itertools.cycle(range(PARTITIONS))
        while not stop.wait(random.uniform(0.5, 1.5)):
            self.work(lambda app: app.send([next(partitions)]))
        self.work()

    def seek_to_start(self):
        place = (self.orders, 0)
        again = [value for value, where in self.stored.copy().items() if where[:2] == place]
        self.check("seek", not again and "nothing was read")
        for value in again:
            del self.stored[value]
            self.account.sent[value], self.account.acknowledged[value] = time.monotonic(), place
        self.call(self.owners[place], "seek", *place, 0)
