"""Services whose instances come and go. An instance is a process with one member of each of its library's groups."""
import random
import signal
import threading
import time
from collections import defaultdict
from concurrent.futures import ThreadPoolExecutor

import operations
from libraries import Library
from load import poll
from operations import VICTIM

PARTITIONS, MEMBERS, STALL_S = 6, 3, 2.5
# For each kind of group, the words of the command that starts a member.
KINDS = {"kafkajs.classic": "consumer default", "librdkafka.classic": "consumer default", "librdkafka.kip-848": "consumer kip-848",
         "franz-go.classic": "consumer default", "franz-go.kip-848": "consumer kip-848",
         "java.classic": "consumer default", "java.kip-848": "consumer kip-848", "java.share": "consumer share",
         "java.streams": "streams default", "java.kip-1071": "streams kip-1071"}
REBALANCE_S = 12  # two heartbeats of the newer protocols
PATIENCE_S = 150
GROUP_CONFIG = 32


class Reads:
    """What the groups have handled. A member is named GROUP/NUMBER."""

    def __init__(self):
        self.times = defaultdict(dict)  # by group, then by partition and value
        self.readers, self.killed = {}, set()
        self.repeats, self.errors = defaultdict(int), {}

    def on_record(self, member, _topic, partition, _offset, value):
        group, key = member.partition("/")[0], (partition, int(value))
        # A record of a killed member is no repeat, because that member had no chance to commit.
        self.repeats[group] += key in self.times[group] and self.readers[group, key] not in self.killed
        self.times[group].setdefault(key, time.monotonic())
        self.readers[group, key] = member

    def listener(self, member):
        return Listener(self, member.partition("/")[0])

    def partitions(self, group, since):
        return {partition for partition, value in self.times[group].copy() if value >= since}


class Listener:
    def __init__(self, reads, group):
        self.on_record = reads.on_record
        self.on_error = lambda text: reads.errors.setdefault(group, text)


class Writer(threading.Thread):
    """Writes a rising number to every partition. `value` is the last one that was acknowledged."""

    def __init__(self, bench, cluster):
        super().__init__(daemon=True)
        self.value, self.sent, self.ended = 0, {}, threading.Event()
        self.library = Library("franz-go", cluster.bootstrap(), f"{cluster.dir}/writer.log")
        bench.others += [self, self.library]
        assert self.library.ask("p", "producer", "default").result() is None

    def run(self):
        while not self.ended.wait(0.5):
            self.sent[self.value + 1] = time.monotonic()
            if self.library.ask("p", "send", *(f"orders:{partition}:{self.value + 1}" for partition in range(PARTITIONS))).result():
                return
            self.value += 1

    def remove(self):
        self.ended.set()


def prepare(bench, cluster):
    """Creates the topics, and returns a Writer that has not started yet."""
    operations.create_topics(cluster, {"orders": PARTITIONS})
    operations.coordinator(cluster, "creates-the-topic")
    operations.wait_for_preferred_leaders(cluster)
    return Writer(bench, cluster)


def add_member(program, reads, member, kind):
    program.listeners[member] = reads.listener(member)
    return program.ask(member, *kind.split(), member.partition("/")[0], "orders")


def stall_coordinator(cluster):
    process = cluster.broker(VICTIM).process
    process.send_signal(signal.SIGSTOP)
    time.sleep(STALL_S)
    process.send_signal(signal.SIGCONT)


class Deployment:
    def __init__(self, bench, cluster, bootstrap, names):
        self.bench, self.cluster, self.bootstrap = bench, cluster, bootstrap
        self.writer, self.reads = prepare(bench, cluster), Reads()
        self.groups = {name: self.new_group(name) for name in sorted(names)}
        self.outcomes, self.judged, self.instances = {}, 0, 0

    def new_group(self, name):
        """Creates a group that starts at the first record, as Streams does by default."""
        if KINDS[name].startswith("consumer") and name != "java.share":
            return operations.new_group(self.cluster, name, {"orders": PARTITIONS})
        group = operations.name_on_victim(self.cluster, name)
        if name == "java.share":
            operations.ask(self.cluster, "IncrementalAlterConfigs", 1, resources=[{
                "resource_type": GROUP_CONFIG, "resource_name": group,
                "configs": [{"name": "share.auto.offset.reset", "config_operation": 0, "value": "earliest"}]}])
        return group

    def load(self):
        """Starts a new instance of each service, without members. Returns the program of each member."""
        self.instances += 1
        programs = {library: Library(library, self.bootstrap, f"{self.cluster.dir}/{library}-{self.instances}.log")
                    for library in {name.split(".")[0] for name in self.groups}}
        self.bench.others += programs.values()
        assert not any(program.ask("p", "producer", "default").result() for program in programs.values())
        return {(name, f"{group}/{self.instances}"): programs[name.split(".")[0]] for name, group in self.groups.items()}

    def join(self, instance):
        return [add_member(program, self.reads, member, KINDS[name]) for (name, member), program in instance.items()]

    def close(self, instance):
        assert not any(result.result() for result in [program.ask(member, "close") for (_, member), program in instance.items()])
        self.kill(instance, ())

    def kill(self, instance, members):
        self.reads.killed.update(members)
        for program in instance.values():
            program.process.kill()

    def catch_up(self):
        """Waits until the groups have handled what this step has written so far, and returns those records."""
        assert self.writer.is_alive()
        wanted = {(partition, value) for partition in range(PARTITIONS) for value in range(self.judged + 1, self.writer.value + 1)}
        poll(lambda: all(wanted <= self.reads.times[group].copy().keys() for group in self.groups.values()), PATIENCE_S, 0.5)
        return wanted

    def step(self, title):
        """Ends a step once the groups have handled what was written until their rebalances were over."""
        time.sleep(REBALANCE_S)
        wanted = self.catch_up()
        self.judged = max(value for _, value in wanted)
        self.outcomes[title] = {name: self.outcome(group, wanted) for name, group in self.groups.items()}
        print(time.strftime("%T"), title, self.outcomes[title])

    def outcome(self, group, wanted):
        times = self.reads.times[group].copy()
        found = {"seconds": round(max((times[key] - self.writer.sent[key[1]] for key in wanted & times.keys()), default=0), 1)}
        for partition, value in sorted(wanted - times.keys()):
            found.setdefault("lost" if partition in self.reads.partitions(group, value) else "stall", f"{value} of partition {partition}")
        if repeats := self.reads.repeats.pop(group, 0):
            found["repeat"] = f"{repeats} records"
        if error := self.reads.errors.pop(group, None):
            found["crash"] = error
        return found

    def play(self):
        running = [self.load() for _ in range(MEMBERS)]
        self.writer.start()
        with ThreadPoolExecutor() as threads:
            threads.submit(lambda: (time.sleep(1.5), stall_coordinator(self.cluster)))
            for instance in running:
                self.join(instance)
                time.sleep(random.uniform(0.5, 1))
        self.step("start")

        for number, old in enumerate(running):
            running[number] = self.load()
            self.join(running[number])
            time.sleep(5)
            self.close(old)
            time.sleep(2)
            self.catch_up()  # Classic Streams does not leave its group, so without this wait, chance would decide how its session timeouts add up.
        self.step("replaced one by one")

        proxy, instance = self.cluster.broker(VICTIM).proxy, self.load()
        self.join(instance)
        for _ in range(4):
            time.sleep(0.5)
            proxy.delay_ms = (1000, 0)
            time.sleep(2)
            proxy.delay_ms = None
        self.step("late responses")

        doomed = self.load()
        self.join(doomed)
        time.sleep(2.5)
        self.kill(doomed, (member for _, member in doomed))
        self.step("killed in a rebalance")
        return self.outcomes
