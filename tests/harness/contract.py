"""Clients under test: how they are found, set up and run, and what their programs say (the contract is in tests/clients/README.md)."""
import collections
import os
import signal
import subprocess
import threading

from load import Failure as Failed
from load import wait_until
from needs import need
from programs import ROOT

HERE = ROOT / "tests/clients"
NAMES = sorted(path.parent.name for path in HERE.glob("*/client"))
END_S = 30
RESUME_S = 10
GROUP_PROTOCOL = os.environ.get("GROUP_PROTOCOL", "classic")

Ack = collections.namedtuple("Ack", "i partition offset ms")
Record = collections.namedtuple("Record", "partition offset value ms")


def require(condition, text, *arguments):
    if not condition:
        raise Failed(text % arguments if arguments else text)


def wait_for(seconds, condition, what):
    """Poll until condition() is true; what may be a text or a function that makes one, for the moment of failure."""
    return wait_until(what, condition, seconds, 0.1)


class Client:
    def __init__(self, name, logs):
        self.name = name
        self.dir = os.path.join(HERE, name)
        self.logs = logs
        self.version = "-"
        self.idempotent = not os.path.exists(os.path.join(self.dir, "not-idempotent"))
        self.may_give_up = os.path.exists(os.path.join(self.dir, "may-give-up"))

    def resume_s(self, coordinated):
        """Seconds in which its group must read again after a leader was killed, which may have been its coordinator, too."""
        path = os.path.join(self.dir, "slow-to-resume")
        if not os.path.exists(path):
            return RESUME_S
        with open(path, encoding="utf-8") as f:
            seconds = {line.split()[0]: int(line.split()[1]) for line in f}
        return seconds["coordinator" if coordinated else "leader"]

    def setup(self):
        self.version = need(f"tests/clients/{self.name}/setup").rpartition("\n")[2]
        require(self.version, "setup printed no version")

    def produce(self, cluster, topic, count, interval_ms, codec="none", pad=0):
        return Producer(self, "produce-" + topic + "-" + codec,
                        [cluster.bootstrap(), topic, str(count), str(interval_ms), codec], {"PAD": str(pad)})

    def consume(self, cluster, topic, group, protocol=None):
        return Consumer(self, "consume-" + topic, [cluster.bootstrap(), topic, group],
                        {"GROUP_PROTOCOL": protocol} if protocol else {})

    def extra(self):
        path = os.path.join(self.dir, "extra")
        return path if os.access(path, os.X_OK) else None


def wait_type(cluster, group, kind):
    """A client may fall back to the classic protocol without saying so."""
    def lists_it(broker):
        with broker.connect(60) as connection:
            return group in [row["group_id"] for row in connection.request("ListGroups", 5, types_filter=[kind])["groups"]]
    wait_for(90, lambda: any(map(lists_it, cluster.brokers)), f"{group} is not listed as a {kind} group")


def tail(path, size=600):
    with open(path, "rb") as f:
        return f.read().decode(errors="replace")[-size:].strip()


class Program:
    """One run of a client: its lines are understood as they come, on a thread of its own."""
    count = 0

    def __init__(self, client, job, arguments, environment):
        Program.count += 1
        self.client = client
        self.what = "%s %s" % (client.name, job)
        self.log = os.path.join(client.logs, "%s-%s-%d.log" % (client.name, job, Program.count))
        self.lock = threading.Lock()
        with open(self.log, "wb") as err:
            self.process = subprocess.Popen([os.path.join(client.dir, "client"), job.split("-")[0], *arguments],
                                            stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=err,
                                            env={**os.environ, **environment}, text=True, errors="replace",
                                            start_new_session=True)
        self.thread = threading.Thread(target=self.listen, daemon=True)
        self.thread.start()
        programs.append(self)

    def listen(self):
        with open(self.log + ".out", "w", encoding="utf-8") as copy:
            for line in self.process.stdout:
                copy.write(line)
                copy.flush()
                words = line.split()
                with self.lock:
                    if words:
                        self.hear(words, line.strip())

    def hear(self, words, line):
        raise NotImplementedError

    def running(self):
        return self.process.poll() is None

    def say_why(self):
        return tail(self.log)

    def ask_to_end(self):
        if self.running():
            self.process.terminate()

    def wait_end(self, seconds=END_S):
        """Its exit status must be 0."""
        try:
            status = self.process.wait(seconds)
        except subprocess.TimeoutExpired:
            self.kill()
            raise Failed("%s did not end within %d s" % (self.what, seconds)) from None
        self.thread.join(END_S)
        require(status == 0, "%s ended with status %s: %s", self.what, status, self.say_why())

    def kill(self):
        """Ends the client and what it started: a wrapper has a program below it."""
        if self.running():
            os.killpg(self.process.pid, signal.SIGKILL)
        self.process.wait()


class Producer(Program):
    def __init__(self, *arguments):
        self.acks, self.errors, self.done, self.unsupported = [], [], None, False
        super().__init__(*arguments)

    def hear(self, words, line):
        if words[0] == "ack" and len(words) == 5:
            self.acks.append(Ack(*map(int, words[1:])))
        elif words[0] == "error":
            self.errors.append(line)
        elif words[0] == "done":
            self.done = int(words[1])
        elif words[0] == "unsupported":
            self.unsupported = True

    def heard(self):
        with self.lock:
            return list(self.acks)

    def last_ack_ms(self):
        """partition -> time of its last acknowledgement"""
        return {a.partition: a.ms for a in self.heard()}

    def wait_end(self, seconds=END_S, given_up_max=0):
        super().wait_end(seconds)
        require(len(self.errors) <= given_up_max, "%s: %d records failed, first: %s", self.what, len(self.errors),
                self.errors[:1])
        require(self.done == len(self.acks), "%s: done %s, but %d acknowledgements", self.what, self.done, len(self.acks))
        numbers = [a.i for a in self.acks]
        require(len(set(numbers)) == len(numbers), "%s: a record was acknowledged twice", self.what)


class Consumer(Program):
    def __init__(self, *arguments):
        self.records, self.assigned, self.assigned_count = [], frozenset(), 0
        super().__init__(*arguments)

    def hear(self, words, line):
        if words[0] == "assigned":
            self.assigned = frozenset(int(p) for p in words[1].split(",")) if len(words) > 1 else frozenset()
            self.assigned_count += 1
        elif words[0] == "record" and len(words) == 5:
            self.records.append(Record(int(words[1]), int(words[2]), words[3], int(words[4])))

    def heard(self):
        with self.lock:
            return list(self.records)

    def last_record_ms(self):
        return {r.partition: r.ms for r in self.heard()}


programs = []


def kill_programs():
    while programs:
        programs.pop().kill()
