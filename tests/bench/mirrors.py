"""The mirror against MirrorMaker 2. Both copy one topic from one Apache Kafka broker to the contestant's cluster."""
import contextlib
import http.client
import itertools
import json
import os
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import light
import machine
from admin_command import Admin
from brokers import Cluster, free_ports
from contestants import Contestant, Kafka
from disturbances import calm_rate, compared, under_load
from load import Failure, wait_until
from topics import PATIENCE, Topic, registered_brokers

ECOSYSTEM = machine.HERE.parent / "ecosystem"
PARTITIONS = 12
numbers = itertools.count()


@contextlib.contextmanager
def source_topic(size):
    kafka = Kafka(None)
    kafka.cluster = Cluster(None, 1, dict(kafka.OWN_SETTINGS))
    kafka.cluster.ca = None
    try:
        kafka.format()
        kafka.start(kafka.cluster.brokers[0])
        wait_until("the source", lambda: registered_brokers(kafka.cluster.brokers[0]), PATIENCE, 0.2)
        topic = Topic(Contestant("source", "kafka", kafka), PARTITIONS, replicas=[1])
        light.fill(topic, size, batch=16384, **light.BATCHES)
        yield topic
    finally:
        kafka.down()


class Copy(Topic):
    """A topic that the mirror or MirrorMaker creates."""

    def __init__(self, who, source, name):
        self.cluster, self.name, self.pause = who.system.cluster, name, 0.03
        self.partitions, self.acknowledged, self.size = source.partitions, source.acknowledged, source.disk_bytes()
        self.began = time.monotonic()

    def wait_begun(self, check=lambda: None):
        """The copy is timed from the last look that finds none of its records on a disk."""
        def has_begun():
            check()
            now = time.monotonic()
            if self.disk_bytes() > 0:
                return True
            self.began = now
            return False
        self.wait("the first copied byte", has_begun)

    def wait_complete(self):
        """Returns MB/s."""
        self.wait("the whole copy", lambda: sum(self.end_offsets() or []) >= self.acknowledged)
        return self.size / (time.monotonic() - self.began) / 1e6


class MirrorMaker:
    """MirrorMaker's source connector in a standalone worker, so that one warm JVM can copy the same topic again and again. The connector is
    tuned for speed: large batches, no transactions and no offset translation."""

    def __init__(self, who, source):
        self.who, self.source, (self.port,) = who, source, free_ports(1)
        directory = Path(who.system.cluster.dir)
        settings = {"bootstrap.servers": who.system.cluster.bootstrap(), "listeners": f"http://127.0.0.1:{self.port}",
                    "offset.storage.file.filename": directory / "mirrormaker.offsets", "plugin.discovery": "service_load",
                    "producer.batch.size": 256 << 10, "producer.linger.ms": 5, "producer.send.buffer.bytes": -1,
                    **{f"{part}.converter": "org.apache.kafka.connect.converters.ByteArrayConverter" for part in ("key", "value")}}
        path = directory / "mirrormaker.properties"
        path.write_text("".join(f"{key}={value}\n" for key, value in settings.items()))
        class_path = machine.output(ECOSYSTEM / "setup", ECOSYSTEM / "connect")
        with (directory / "mirrormaker.log").open("ab") as log:
            self.process = subprocess.Popen(["java", *Kafka.JVM, "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn", "-cp", class_path,
                                             "org.apache.kafka.connect.cli.ConnectStandalone", path],
                                            stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def close(self):
        self.process.kill()
        self.process.wait()

    def call(self, method, path, body=None):
        if self.process.poll() is not None:
            raise Failure(f"MirrorMaker exited with status {self.process.returncode}")
        with contextlib.suppress(OSError), contextlib.closing(http.client.HTTPConnection("127.0.0.1", self.port, PATIENCE)) as rest:
            rest.request(method, path, body and json.dumps(body), {"Content-Type": "application/json"})
            response = rest.getresponse()
            if response.status == 400:
                raise Failure(f"MirrorMaker refused {path}: {response.read()}")
            return response.status < 300
        return False

    def copy(self):
        """Returns MB/s."""
        name = f"round{next(numbers)}"
        connector = {"connector.class": "org.apache.kafka.connect.mirror.MirrorSourceConnector", "topics": self.source.name,
                     "tasks.max": min(PARTITIONS, len(os.sched_getaffinity(0))), "replication.factor": 3,
                     "source.cluster.alias": name, "source.cluster.bootstrap.servers": self.source.cluster.bootstrap(),
                     "target.cluster.alias": "target", "target.cluster.bootstrap.servers": self.who.system.cluster.bootstrap(),
                     "source.consumer.receive.buffer.bytes": -1, "source.consumer.max.poll.records": 2000,
                     "sync.topic.acls.enabled": False, "emit.offset-syncs.enabled": False}
        with Copy(self.who, self.source, f"{name}.{self.source.name}") as copy:
            machine.settle(3 * copy.size)
            wait_until("MirrorMaker takes the connector", lambda: self.call("PUT", f"/connectors/{name}/config", connector), PATIENCE, 0.3)
            copy.wait_begun()
            rate = copy.wait_complete()
            wait_until("MirrorMaker stops the connector", lambda: self.call("DELETE", f"/connectors/{name}"), PATIENCE)
        return rate

    def warm(self, seconds):
        """Until two copies in a row gain under 5 % and spend under 10 % of their CPU in the JIT compiler."""
        start, best, flat = time.monotonic(), 0, 0
        while flat < 2 and time.monotonic() - start < seconds:
            cpu, compiler = machine.cpu_seconds(self.process.pid), machine.compiler_seconds(self.process.pid)
            rate = self.copy()
            compiling = (machine.compiler_seconds(self.process.pid) - compiler) / (machine.cpu_seconds(self.process.pid) - cpu)
            flat, best = 0 if rate > 1.05 * best or compiling > 0.1 else flat + 1, max(best, rate)
            print(f"warming MirrorMaker: {rate:.0f} MB/s, {compiling:.0%} of its CPU compiles", flush=True)


@contextlib.contextmanager
def mirror(who, source):
    """Yields the copy, and a function that starts it."""
    admin = Admin(who.system.binary, who.system.cluster.brokers)

    def begin():
        with ThreadPoolExecutor(1) as pool:  # the first bytes may arrive before the command returns
            created = pool.submit(admin, "mirror", "create", "bench", "--yes", "--source", source.cluster.bootstrap())
            copy.wait_begun(lambda: created.done() and created.result())
    with Copy(who, source, source.name) as copy:
        machine.settle(3 * copy.size)
        yield copy, begin
    admin("mirror", "rm", "bench")


def run(who, sizes):
    def alone():
        with mirror(who, source) as (copy, begin):
            begin()
            return copy.wait_complete()

    def beside(topic):
        calm, rates = calm_rate(topic, sizes), []
        with mirror(who, source) as (copy, begin):
            report = under_load(topic, lambda: rates.append(copy.wait_complete()), begin)
        return compared(report, calm) | {"loaded_mb_s": rates[0]}
    with source_topic(sizes.bytes) as source, contextlib.closing(MirrorMaker(who, source)) as maker, Topic(who, 12) as topic:
        maker.warm(sizes.warm_seconds)
        for _ in range(sizes.rounds):
            ours, theirs = alone(), maker.copy()
            yield beside(topic) | {"times": ours / theirs, "mirror_mb_s": ours, "mirrormaker_mb_s": theirs}
