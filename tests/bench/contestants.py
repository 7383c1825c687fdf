"""Clusters of Kvorum and of Apache Kafka behind one interface."""
import os
import shutil
import subprocess
import tempfile
from dataclasses import dataclass, field
from types import MappingProxyType

import cloud
import machine
import regions
import scrape
import tls
from brokers import Cluster
from load import wait_until
from topics import registered_brokers

# Deleted topics must leave the disk before the next run.
COMMON = {"log.segment.delete.delay.ms": 100, "kvorum.trash.retention.ms": 0, "min.insync.replicas": 2}
ONE_NODE = {"offsets.topic.replication.factor": 1, "min.insync.replicas": 1}  # selects a cluster of one


class Kvorum:
    """A cluster that starts on first use and stays up until a scenario needs other settings."""

    OWN_SETTINGS = MappingProxyType({"kvorum.trash.retention.ms": 0})

    def __init__(self, binary):
        self.binary = binary
        self.cluster = None
        self.settings = None

    def up(self, settings):
        """Returns whether the cluster had to be started. A scenario without settings starts its own."""
        if settings is None:
            self.down()
            return False
        if self.cluster and settings == self.settings:
            return False
        self.down()
        self.settings = settings
        nodes = 1 if ONE_NODE.items() <= settings.items() else 3
        places = regions.network_of(settings[regions.KEY]).places() if regions.KEY in settings else None
        self.cluster = Cluster(self.binary, nodes, keep=bool(os.environ.get("KEEP")), places=places)
        for broker, volume in zip(self.cluster.brokers, cloud.volumes() if self.on_volumes() else [], strict=False):
            broker.dir = tempfile.mkdtemp(dir=volume.path)
        for broker in self.cluster.brokers:
            broker.write_config(COMMON | self.OWN_SETTINGS | settings | tls.stores(settings))
        self.cluster.ca = tls.stores(settings).get("ssl.truststore.location")
        if scrape.LISTENER in settings:
            scrape.add_listeners(self.cluster)
        self.format()
        for broker in self.cluster.brokers:
            self.start(broker)
        wait_until("the brokers", lambda: all(registered_brokers(b) == nodes for b in self.cluster.brokers), 240)
        return True

    def on_volumes(self):
        return cloud.SETTINGS.keys() <= self.settings.keys()

    def format(self):
        """Kvorum formats its directories when it starts."""

    def start(self, broker):
        broker.start()

    def down(self):
        if self.cluster:
            self.cluster.remove()
            for broker in self.cluster.brokers:
                shutil.rmtree(broker.dir, ignore_errors=True)
            self.cluster = None

    def cpu_seconds(self):
        return sum(machine.cpu_seconds(b.process.pid) for b in self.cluster.brokers)

    def state_thread_seconds(self):
        """Of the average broker."""
        return sum(machine.main_thread_seconds(b.process.pid) for b in self.cluster.brokers) / len(self.cluster.brokers)

    def peak_rss_mb(self):
        return max(machine.peak_rss_mb(b.process.pid) for b in self.cluster.brokers)


class Kafka(Kvorum):
    # The heap and collector of kafka-server-start.sh.
    JVM = ("-Xms1g", "-Xmx1g", "-XX:+UseG1GC", "-XX:MaxGCPauseMillis=20", "-XX:InitiatingHeapOccupancyPercent=35",
           "-XX:+ExplicitGCInvokesConcurrent", "-XX:MaxInlineLevel=15")
    OWN_SETTINGS = MappingProxyType({"controller.listener.names": "CONTROLLER", "group.initial.rebalance.delay.ms": 0,
                                     "log.initial.task.delay.ms": 100})

    def compiler_seconds(self):
        return sum(machine.compiler_seconds(b.process.pid) for b in self.cluster.brokers)

    def format(self):
        for broker in self.cluster.brokers:
            self.format_node(broker)

    @staticmethod
    def format_node(broker):
        machine.output(*machine.java("kafka.tools.StorageTool", "-XX:TieredStopAtLevel=1"), "format",
                       "-t", "a3ZvcnVtLWJlbmNobWFyaw", "-c", broker.config)

    def start(self, broker):
        with open(broker.log, "ab") as log:
            broker.process = subprocess.Popen([*broker.enter, *machine.java("kafka.Kafka", *self.JVM), broker.config],
                                              stdin=subprocess.DEVNULL, stdout=log, stderr=log)


@dataclass
class Contestant:
    name: str
    kind: str  # kvorum, release, kafka, kafka-flush or limit: scenarios choose their contestants by it
    system: Kvorum | None = None
    topic_configs: dict = field(default_factory=dict)


NAMES = ("kvorum", "kafka", "kafka-flush", "limit", "release", "nosync")


def choose(names, binary, against):
    """Builds or fetches what the contestants need. The two Kafka contestants share one cluster."""
    kafka = Kafka(None)
    for name in names:
        if name in ("kvorum", "nosync"):
            yield Contestant(name, "kvorum", Kvorum(binary or machine.tool("kvorum")),
                             {"flush.messages": 2**63 - 1} if name == "nosync" else {})
        elif name == "release":
            yield Contestant(name, name, Kvorum(machine.tool(name)))
        elif name == "limit":
            machine.tool(name)
            yield Contestant(name, name)
        else:
            machine.tool("kafka")
            yield Contestant(name, name, kafka, {"flush.messages": 1} if name == "kafka-flush" else {})
    for name, path in against:
        yield Contestant(name, "kvorum", Kvorum(path or machine.tool("release")))
