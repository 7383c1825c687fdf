"""The soak's applications. Their clients have default settings, and only those of Visitors are ever replaced."""
import collections
import random
import threading
import time
import traceback

import contract
from compare import bounds, records
from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition
from load import expect, wait_until
from transform import retry

RETENTION_S = 300
PRODUCER_EXPIRY_S = 120
PARTITIONS = 3
TOPICS = {"events": [], "ledger": [], "rare": [], "visits": [], "web": [], "table": ["cleanup.policy=compact"],
          "archive": ["remote.storage.enable=true", "local.retention.ms=30000"]}
Written = collections.namedtuple("Written", "key value sent")


def say(text):
    print(time.strftime("%H:%M:%S"), text, flush=True)


def connection(cluster):
    return {"bootstrap.servers": cluster.bootstrap(), "log_level": 2, **cluster.credentials.librdkafka()}


def read_all(cluster, topic):
    partitions = [(topic, index) for index in range(PARTITIONS)]
    while True:
        starts = [bounds(cluster, partition)[0] for partition in partitions]
        try:
            return {(index, r.offset): r for (_, index), some in records(cluster, partitions).items() for r in some}
        except AssertionError as error:
            # Retention may delete the first segment under the reader. No other cause excuses an offset that is out of range.
            if "_AUTO_OFFSET_RESET" not in str(error) or starts == [bounds(cluster, partition)[0] for partition in partitions]:
                raise
            say(f"retention overtook the reader of {topic}: {error}")


class Loop(threading.Thread):
    """Repeats a step. A failure is added to `problems`, and the run goes on, because it may find more."""

    def __init__(self, step, pause_s, problems):
        super().__init__(daemon=True)
        self.step, self.pause_s, self.problems, self.stopping = step, pause_s, problems, threading.Event()
        self.start()

    def run(self):
        while not self.stopping.is_set():
            self.stopping.wait(self.pause_s if attempt(self.step, self.problems) else max(self.pause_s, 30))

    def stop(self):
        self.stopping.set()
        self.join(RETENTION_S)
        expect(not self.is_alive(), "%s hangs", self.step.__qualname__)

    def remove(self):
        self.stopping.set()


def attempt(step, problems):
    try:
        step()
    except Exception as error:  # noqa: BLE001 - the verdict reports it
        problems.append(f"{step.__qualname__}: {error!r:.500}")
        say("PROBLEM " + traceback.format_exc())
        return False
    return True


class Log:
    """An idempotent producer of one topic, and what was acknowledged to it."""

    def __init__(self, cluster, topic, settings=None):
        self.cluster, self.topic = cluster, topic
        self.producer = Producer(connection(cluster) | {"enable.idempotence": True} | (settings or {}))
        self.written = {}  # by partition and offset

    def send(self, pairs):
        results, sent = [], time.time()
        for key, value in pairs:
            self.producer.produce(self.topic, value, key, on_delivery=lambda *result: results.append(result))
        self.producer.flush()
        for error, _ in results:
            if error:
                raise KafkaException(error)
        return {(m.partition(), m.offset()): Written(m.key(), m.value(), sent) for _, m in results}

    def send_some(self):
        return self.send((random.randbytes(4), random.randbytes(300)) for _ in range(40))

    def remember(self, written):
        expect(self.written.keys().isdisjoint(written), "%s acknowledged an offset twice", self.topic)
        self.written |= written

    def write(self):
        self.remember(self.send_some())

    def audit(self):
        """A new reader finds all that retention must keep, and nothing that it should have deleted long ago."""
        written, began = dict(self.written), time.time()
        found = read_all(self.cluster, self.topic)
        kept_since = time.time() - RETENTION_S + 1
        lost = [at for at, w in written.items() if w.sent > kept_since and (at not in found or found[at].value != w.value)]
        expect(not lost, "%s has lost %d records: %s", self.topic, len(lost), lost[:5])
        stale = [at for at, r in found.items() if r.timestamp[1] / 1000 < began - 3 * RETENTION_S]
        expect(not stale, "%s still has %s", self.topic, stale[:5])


class Ledger(Log):
    """Transactions, of which it aborts one in four."""

    def __init__(self, cluster, topic):
        super().__init__(cluster, topic, {"transactional.id": topic})
        retry(self.producer.init_transactions)

    def write(self):
        self.producer.begin_transaction()
        try:
            written = self.send_some()
            if random.random() >= 0.25:
                retry(self.producer.commit_transaction)
                self.remember(written)
                return
        except KafkaException as error:
            say(f"a transaction must abort: {error}")  # if the error is fatal, the abort raises too
        retry(self.producer.abort_transaction)


class Table(Log):
    """A compacted topic. Some keys are written once, some are overwritten, and most are soon deleted for good."""

    def __init__(self, cluster, topic):
        super().__init__(cluster, topic)
        self.lock, self.round = threading.Lock(), 0
        self.remember(self.send((f"once-{i}", random.randbytes(100)) for i in range(100)))

    def write(self):
        self.round += 1
        with self.lock:
            self.remember(self.send([(f"brief-{self.round}", b"here"), (f"brief-{self.round - 50}", None),
                                     *((f"busy-{random.randrange(200)}", random.randbytes(300)) for _ in range(10))]))

    def audit(self):
        with self.lock:
            wanted, found = ({r.key: r.value for _, r in sorted(log.items())} for log in (self.written, read_all(self.cluster, self.topic)))
        wrong = [key for key in wanted | found if wanted.get(key) != found.get(key)]
        expect(not wrong, "%d keys have a wrong value: %s", len(wrong), wrong[:5])


class Group:
    """A librdkafka consumer that must get exactly the acknowledged records."""

    def __init__(self, cluster, protocol, logs):
        self.name, self.logs, self.seen = protocol, logs, {log.topic: {} for log in logs}
        self.consumer = Consumer(connection(cluster) | {"group.id": protocol, "group.protocol": protocol, "auto.offset.reset": "earliest"})
        self.consumer.subscribe(list(self.seen))

    def read(self):
        for m in self.consumer.consume(10000, 0.01):
            if m.error():
                expect(not m.error().fatal(), "group %s: %s", self.name, m.error())
                say(f"group {self.name}: {m.error()}")
            else:
                first = self.seen[m.topic()].setdefault((m.partition(), m.offset()), hash(m.value()))
                expect(first == hash(m.value()), "%s-%d has changed at %d", m.topic(), m.partition(), m.offset())

    def differences(self):
        self.read()
        return [(log.topic, at) for log in self.logs
                for at, _ in self.seen[log.topic].items() ^ {(at, hash(w.value)) for at, w in log.written.items()}]

    def finish(self):
        wait_until(f"group {self.name} has the acknowledged records and no others", self.differences, 120, 2, accept=lambda found: not found)
        self.consumer.close()


class Web:
    """A producer and a consumer on kafkajs."""

    def __init__(self, cluster, long_outages):
        self.long_outages = long_outages
        client = contract.Client("kafkajs", cluster.dir)
        client.setup()
        tls = {"TLS_CA": str(cluster.credentials.authority), "TLS_STORE": f"{cluster.credentials.certificate('app')}.store"}
        self.producer = contract.Producer(client, "produce", [cluster.bootstrap(), "web", str(10**9), "1000", "none"], tls)
        self.consumer = contract.Consumer(client, "consume", [cluster.bootstrap(), "web", "web"], tls)
        wait_until("kafkajs reads", self.consumer.heard, 120)

    def audit(self):
        for program in self.producer, self.consumer:
            expect(program.running() and program.heard()[-1].ms / 1000 > time.time() - 120, "%s stands still: %s", program.what, program.say_why())

    def failed_in_long_outages(self):
        """kafkajs gives up after about 9 s, and a silent leader is replaced only after 8 s. A send begins after the previous acknowledgement."""
        failed = set()
        for number in (int(line.split()[1]) for line in self.producer.errors):
            began = max((a.ms for a in self.producer.heard() if a.i < number), default=0) / 1000
            if any(start - 1 <= began <= end for start, end in self.long_outages):
                failed.add(f"kafkajs-{number}")
        return failed

    def finish(self):
        self.producer.ask_to_end()
        failed = self.failed_in_long_outages()
        self.producer.wait_end(given_up_max=len(failed))
        say(f"kafkajs gave up {len(failed)} sends in {len(self.long_outages)} outages that outlasted a session")
        written = {(a.partition, a.offset, f"kafkajs-{a.i}") for a in self.producer.heard()}
        wait_until("kafkajs has the acknowledged records and no others",
                   lambda: written ^ {r[:3] for r in self.consumer.heard() if r.value not in failed},
                   120, 2, accept=lambda found: not found)

    def remove(self):
        contract.kill_programs()


class Visitors:
    """Short jobs. Each leaves a transactional id, a producer id and a group behind, and some an open transaction."""

    def __init__(self, cluster):
        self.cluster, self.count = cluster, 0

    def visit(self):
        self.count += 1
        name = f"visitor-{self.count}"
        job = Log(self.cluster, "visits", {"transactional.id": name})
        consumer = Consumer(connection(self.cluster) | {"group.id": name})
        try:
            job.producer.init_transactions(60)
            job.producer.begin_transaction()
            job.send_some()
            if self.count % 10:
                job.producer.commit_transaction(60)
            consumer.commit(offsets=[TopicPartition("visits", 0, 0)], asynchronous=False)
        except KafkaException as error:
            expect(not error.args[0].fatal(), "%s: %s", name, error)
            say(f"{name} gives up: {error}")
        finally:
            consumer.close()

    def left_behind(self):
        names = []
        for broker in self.cluster.brokers:
            with broker.connect(60) as client:
                names += [row["group_id"] for row in client.request("ListGroups", 4)["groups"]]
                names += [row["transactional_id"] for row in client.request("ListTransactions", 0)["transaction_states"]]
        return [name for name in names if name.startswith("visitor-")]

    def audit(self):
        old = [name for name in self.left_behind() if int(name.removeprefix("visitor-")) < self.count - 75]
        expect(not old, "these groups or transactional ids have not expired: %s", old[:10])
