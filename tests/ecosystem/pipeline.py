"""Feeds an application, injects faults, and compares its output with its input."""
import itertools
import random
import threading
from collections import Counter

from confluent_kafka import (
    OFFSET_BEGINNING,
    Consumer,
    KafkaError,
    Producer,
    TopicPartition,
)
from contract import Failed, require
from testbed import PARTITIONS, client_settings, log
from transform import retry, transact


class Feeder(threading.Thread):
    """Passes new values to write() until stopped. `sent` has those for which it returned true."""

    def __init__(self, bed, write, value=str):
        super().__init__(daemon=True)
        self.bed, self.write, self.values = bed, write, map(value, itertools.count())
        self.sent, self.stopping, self.finished = [], threading.Event(), False
        bed.callback(self.stopping.set)
        bed.checks.append(lambda: require(self.is_alive() or self.finished, "the input could not be written"))
        self.start()

    def run(self):
        while not self.stopping.wait(0.1):
            batch = list(itertools.islice(self.values, 6))
            if self.write(batch):
                self.sent += batch
        self.finished = True

    def finish(self):
        self.stopping.set()
        self.bed.wait("the last input", lambda: self.finished)


def feed_topic(bed, cluster, topic, value=str):
    """Writes the input in transactions and aborts some, which the application must skip."""
    bed.create(cluster, topic)
    producer = Producer(client_settings(cluster) | {"transactional.id": "feeder"})
    initialized = False

    def write(batch):
        nonlocal initialized
        if not initialized:  # on the feeder's thread, so that the case's deadlines cover it
            retry(producer.init_transactions)
            initialized = True
        return transact(producer, topic, batch, random.random() >= 0.2)
    return Feeder(bed, write, value)


class Reader:
    """Follows a topic from its start, or from a group's committed offsets."""

    def __init__(self, bed, cluster, topic, isolation="read_committed", group=None):
        self.bed, self.cluster, self.topic = bed, cluster, topic
        self.partitions, self.ends = [[] for _ in range(PARTITIONS)], {}
        self.consumer = Consumer(client_settings(cluster) | {
            "group.id": group or "reader", "enable.auto.commit": False, "enable.partition.eof": True,
            "isolation.level": isolation, "auto.offset.reset": "earliest", "fetch.wait.max.ms": 100})
        bed.callback(self.consumer.close)
        self.consumer.assign([TopicPartition(topic, p) if group else TopicPartition(topic, p, OFFSET_BEGINNING)
                              for p in range(PARTITIONS)])

    def values(self):
        """All that has arrived so far, by partition and then by offset."""
        while (message := self.consumer.poll(0)) is not None:
            if not message.error():
                self.partitions[message.partition()].append(message.value().decode())
            elif message.error().code() == KafkaError._PARTITION_EOF:
                self.ends[message.partition()] = message.offset()
            else:
                log.warning("reading %s: %s", self.topic, message.error())
        return list(itertools.chain(*self.partitions))

    def read_to(self, ends=None):
        """Waits for the end of each partition, which must be at least at these offsets."""
        def arrived():
            self.values()
            return all(self.ends.get(p, -1) >= (ends[p] if ends else 0) for p in range(PARTITIONS))
        self.bed.wait(f"the end of {self.topic}" + (", with no open transaction" if ends else ""), arrived)
        return self.values()


def require_same(found, expected):
    missing, extra = Counter(expected) - Counter(found), Counter(found) - Counter(expected)
    require(not missing and not extra, f"of {len(expected)} records, {missing.total()} are missing {list(missing)[:5]} "
                                       f"and {extra.total()} are duplicated or unexpected {list(extra)[:5]}")


def prefixed(values):
    return ["out-" + value for value in values]


class Pipeline:
    """read() returns the output so far, and expected(input) what it must become."""

    def __init__(self, bed, cluster, feeder, application, read, expected=prefixed):
        self.bed, self.cluster, self.feeder, self.application = bed, cluster, feeder, application
        self.read, self.expected = read, expected
        self.progress("at the start")

    def catch_up(self, when):
        expected = set(self.expected(list(self.feeder.sent)))
        try:
            self.bed.wait(f"complete output {when}", lambda: expected <= set(self.read()))
        except Failed as error:
            self.bed.save_state(self.cluster)
            missing = sorted(expected - set(found := self.read()))
            raise Failed(f"{error}; {len(found)} records arrived, and {len(missing)} of the first {len(expected)} "
                         f"are missing: {missing[:10]}") from None

    def progress(self, when):
        """Waits until input that is not yet written has reached the output."""
        count = len(self.feeder.sent) + 18
        self.bed.wait(f"new input {when}", lambda: len(self.feeder.sent) >= count)
        self.catch_up(when)

    def kill_broker(self, broker):
        broker.kill()
        self.progress(f"without broker {broker.id}")
        broker.start()
        self.bed.wait_in_sync(self.cluster)
        self.progress(f"after broker {broker.id} returned")

    def kill_application(self):
        self.application.kill()
        self.application.start()
        self.progress("after the application was killed")

    def kill_each(self):
        for broker in self.cluster.brokers:
            self.kill_broker(broker)
        self.kill_application()

    def finish(self):
        self.feeder.finish()
        self.catch_up("at the end")
        expected = self.expected(self.feeder.sent)
        require_same(self.read(), expected)
        return expected

    def verify(self, topic):
        """Also reads the topic again, up to its high watermark, which a hanging transaction would prevent."""
        expected = self.finish()
        everything = Reader(self.bed, self.cluster, topic, "read_uncommitted")
        aborted = len(everything.read_to()) - len(expected)
        require_same(Reader(self.bed, self.cluster, topic).read_to(everything.ends), expected)
        return f"{len(expected)} records once each, {aborted} aborted, {self.application.exits} exits on errors"
