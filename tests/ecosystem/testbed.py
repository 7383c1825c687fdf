"""The clusters and programs of one case, all removed when it ends."""
import contextlib
import logging
import os
import shlex
import signal
import subprocess
import tempfile
import time
from pathlib import Path

import jvm
import wire
from brokers import Cluster
from contract import Failed, require, tail, wait_for
from needs import need
from volumes import Volume

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[1]
PATIENCE = int(os.environ.get("WAIT_SECONDS", "240"))
PARTITIONS = 3
GROUP, TRANSACTION = 0, 1  # key types of FindCoordinator
INCREMENTAL_ALTER_CONFIGS, GROUP_RESOURCE = 44, b"\x20"
log = logging.getLogger("ecosystem")


def output(*command):
    return subprocess.check_output(command, text=True).strip()


def client_settings(cluster):
    return {"bootstrap.servers": cluster.bootstrap(), "reconnect.backoff.max.ms": 500, "logger": log}


def ask(broker, request):
    """The result of request(connection), or None if the broker is unreachable."""
    with contextlib.suppress(OSError, wire.Closed), wire.Connection(broker.port, PATIENCE) as connection:
        return request(connection)
    return None


def in_sync(connection, nodes):
    """Whether this broker sees all nodes, and a leader and a full ISR for every partition."""
    r = connection.call(wire.METADATA, 1, b"\xff" * 4)

    def partition():
        leader = r.take(">6xi")
        replicas, isr = (r.array(lambda: r.take(">i")) for _ in range(2))
        return leader > 0 and len(isr) == len(replicas)
    brokers = r.array(lambda: (r.take(">i"), r.string(), r.take(">i"), r.string()))
    r.take(">i")
    topics = r.array(lambda: (r.take(">h"), r.string(), r.take(">b"), r.array(partition)))
    return len(brokers) == nodes and all(all(topic[3]) for topic in topics)


class Application:
    """A program that runs until it is killed. `command` is called at each start, and exit status `may_exit` restarts it."""

    def __init__(self, bed, command, may_exit):
        self.bed, self.command, self.may_exit = bed, command, may_exit
        self.log = bed.logs / "application.log"
        self.exits = 0
        self.start()

    def start(self):
        with self.log.open("ab") as out:
            self.process = subprocess.Popen(self.command(), stdin=subprocess.DEVNULL, stdout=out, stderr=out,
                                            cwd=self.bed.dir)

    def kill(self):
        self.process.kill()
        self.process.wait()

    def check(self):
        if self.process.poll() is not None:
            self.exits += 1
            require(self.process.returncode == self.may_exit,
                    f"the application exited with status {self.process.returncode}: {tail(self.log)}")
            self.start()


class Testbed(contextlib.ExitStack):
    """`binary` is the Kvorum under test, or None to run the case on Apache Kafka."""

    def __init__(self, binary, logs):
        super().__init__()
        self.binary, self.logs = binary, logs
        self.dir = Path(self.enter_context(tempfile.TemporaryDirectory(prefix="kvorum-ecosystem-")))
        self.checks = []  # called during every wait; each raises if its process or thread has failed
        self.disks = {}

    def wait(self, what, probe):
        def checked():
            for check in self.checks:
                check()
            return probe()
        start = time.monotonic()
        result = wait_for(PATIENCE, checked, what)
        log.info("waited %.1f s for %s", time.monotonic() - start, what)
        return result

    def cluster(self, nodes=3, apache=False, volumes=False, settings=None):
        binary, settings = self.binary, dict(settings or {})
        if apache or not binary:
            os.environ["APACHE_JARS"] = need("tests/bench/setup kafka")
            binary = HERE / "apache-kafka"
            settings |= {"controller.listener.names": "CONTROLLER", "group.initial.rebalance.delay.ms": 100,
                         "offsets.topic.num.partitions": 3, "transaction.state.log.num.partitions": 3,
                         "min.insync.replicas": min(nodes, 2), "transaction.state.log.min.isr": min(nodes, 2)}
            settings |= {f"{key}.replication.factor": nodes for key in ("default", "offsets.topic", "transaction.state.log")}
        cluster = Cluster(binary, nodes, settings)
        for broker in cluster.brokers:
            broker.log = self.logs / f"{Path(binary).name}-{broker.id}.log"
            if volumes:
                self.disks[broker.id] = disk = Volume(f"node{broker.id}", 512)
                self.callback(disk.remove)
                broker.dir = disk.path
                broker.write_config(settings | {"kvorum.reserve.bytes": 8 << 20})
        self.callback(cluster.remove)
        cluster.start()

        def check():
            for b in cluster.brokers:
                if b.process.poll() not in (None, -signal.SIGKILL):
                    raise Failed(f"broker {b.id} exited with status {b.process.returncode}: {tail(b.log)}")
        self.checks.append(check)
        self.wait_in_sync(cluster)
        return cluster

    def wait_in_sync(self, cluster):
        self.wait("full ISRs", lambda: all(ask(b, lambda c: in_sync(c, len(cluster.brokers))) for b in cluster.brokers))

    def save_state(self, cluster):
        """Keeps the brokers' data and their list of transactions beside the logs, for debugging."""
        if self.binary:
            with (self.logs / "transactions.log").open("w") as out:
                subprocess.run([self.binary, "txn", "ls", "-b", cluster.bootstrap()], stdout=out, stderr=out, check=False)
        for broker in cluster.brokers:
            subprocess.run(["cp", "-r", "--sparse=always", broker.dir, self.logs / f"data-{broker.id}"], check=False)

    def create(self, cluster, topic, configs=None, partitions=PARTITIONS):
        def created(connection):
            error, _ = connection.create_topic(topic, partitions, len(cluster.brokers), configs)
            return error in (wire.NONE, wire.TOPIC_ALREADY_EXISTS)
        self.wait(f"the creation of {topic}", lambda: ask(cluster.broker(1), created))
        self.wait_topic(cluster, topic)

    def configure_group(self, cluster, group, configs):
        changes = [wire.string(key) + b"\0" + wire.string(value) for key, value in configs.items()]
        request = wire.array([GROUP_RESOURCE + wire.string(group) + wire.array(changes)]) + b"\0"
        response = self.wait(f"the configs of {group}",
                             lambda: ask(cluster.broker(1), lambda c: c.call(INCREMENTAL_ALTER_CONFIGS, 0, request)))
        require(response.take(">8xh") == wire.NONE, f"configs of {group}: {response.string()}")

    def wait_topic(self, cluster, topic):
        self.wait(f"all brokers to list {topic}",
                  lambda: all(ask(b, lambda c: c.metadata(topic, create=False)["partitions"]) for b in cluster.brokers))

    def leader(self, cluster, topic):
        def find(connection):
            return max(0, connection.metadata(topic, create=False)["partitions"][0]["leader"])
        return cluster.broker(self.wait(f"the leader of {topic}-0", lambda: ask(cluster.broker(1), find)))

    def coordinator(self, cluster, key_type, key):
        def find(connection):
            r = connection.call(wire.FIND_COORDINATOR, 1, wire.string(key) + bytes([key_type]))
            error, _, node = r.take(">4xh"), r.string(), r.take(">i")
            return not error and node
        return cluster.broker(self.wait(f"the coordinator of {key}", lambda: ask(cluster.broker(1), find)))

    def application(self, command, may_exit=None):
        application = Application(self, command, may_exit)
        self.callback(application.kill)
        self.checks.append(application.check)
        return application

    def java(self, folder):
        """The start of a command that runs a class from the folder's sources or jars."""
        return ["java", *jvm.OPTIONS, "-Xmx1g", "-Xss2m", f"-Djava.io.tmpdir={self.dir}",
                "-Dorg.slf4j.simpleLogger.showDateTime=true", "-cp", need(shlex.join(["tests/ecosystem/setup", str(folder)]))]

    def properties(self, settings, base=""):
        path = self.dir / "application.properties"
        path.write_text(base + "".join(f"{key}={value}\n" for key, value in settings.items()))
        return path
