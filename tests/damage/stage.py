"""A cluster whose disks and bucket can be saved and put back, and a client that remembers what the cluster has acknowledged."""
import contextlib
import copy
import os
import signal
import time
from dataclasses import dataclass, field
from pathlib import Path

import trees
import wire
from admin_command import Admin
from applications import RetryError, retry
from brokers import Cluster
from schema_client import errors

SEGMENT_MS = 3600000  # a record that is this much newer than the first one of a segment begins the next
SETTINGS = {"offsets.topic.num.partitions": 1, "transaction.state.log.num.partitions": 1, "kvorum.reserve.bytes": 4096,
            "kvorum.bootstrap.delay.ms": 0, "log.retention.ms": -1, "log.cleaner.backoff.ms": 100, "log.roll.ms": SEGMENT_MS,
            "log.retention.check.interval.ms": 200, "log.segment.delete.delay.ms": 0, "remote.log.storage.system.enable": "true",
            "remote.log.manager.task.interval.ms": 100, "auto.create.topics.enable": "false", "producer.id.expiration.ms": 2**31 - 1,
            "kvorum.slow.disk.wait.ms": 0, "broker.session.timeout.ms": 4000, "kvorum.stop.timeout.ms": 8000}


@dataclass
class Topic:
    """What a read_committed consumer must get from the only partition."""
    compacted: bool = False
    start: int = 0
    end: int = 0
    records: dict = field(default_factory=dict)  # offset: (key, value); a tombstone's value is empty
    times: dict = field(default_factory=dict)  # offset: timestamp


@dataclass
class Model:
    clock_ms: int
    topics: dict = field(default_factory=dict)
    trash: dict = field(default_factory=dict)
    backups: dict = field(default_factory=dict)  # id: topics
    group_offset: int = -1
    last_idempotent: tuple = ()  # a batch of orders, and its offset
    epochs: dict = field(default_factory=dict)  # of orders; leader epoch: end offset


@dataclass
class Moment:
    tree: dict
    model: Model
    settings: dict


class Stage:
    """Node 1 has the disks a and b, is the preferred leader of all topics, and gets the damage."""

    def __init__(self, binary, nodes):
        self.cluster = Cluster(binary, nodes, keep=bool(os.environ.get("KEEP")))
        self.node = self.cluster.broker(1)
        self.admin = Admin(binary, [self.node])
        self.root = Path(self.cluster.dir, "stored")
        (self.root / "bucket").mkdir(parents=True)
        self.model = Model(int(time.time() * 1000) - 2000 * SEGMENT_MS)
        self.moments = {}
        self.written = set()  # the paths of all files that the story has made
        self.configure()

    def configure(self, settings=None):
        self.settings = settings or {}
        for node in self.cluster.nodes:
            disks = ["a", "b"] if node is self.node else [f"node{node.id}"]
            node.write_config(SETTINGS | self.settings | {
                "kvorum.bucket.dir": self.root / "bucket", "log.dirs": ",".join(str(self.root / disk) for disk in disks)})

    def start(self, wrap=()):
        """Starts the nodes that do not run. wrap is a command that runs node 1."""
        self.cluster.wrap = lambda node: list(wrap) if node is self.node else []
        for node in self.cluster.nodes:
            if not node.alive():
                node.start()

    def kill(self):
        """All at once, so that no node sees another fail."""
        running = [node for node in self.cluster.nodes if node.alive()]
        for node in running:
            node.process.send_signal(signal.SIGSTOP)
        for node in running:
            node.kill()

    def save(self, name):
        assert not any(node.alive() for node in self.cluster.nodes)
        self.moments[name] = Moment(trees.read(self.root), copy.deepcopy(self.model), self.settings)

    def load(self, moment, tree=None):
        """With a tree, that takes the place of the moment's files."""
        self.configure(moment.settings)
        for path in self.root.iterdir():
            trees.remove(path)
        (self.root / "bucket").mkdir(parents=True)
        trees.write(self.root, tree or moment.tree)
        self.model = copy.deepcopy(moment.model)
        for node in self.cluster.nodes:
            Path(node.log).write_bytes(b"")

    def log(self):
        return self.node.read_log(errors="replace")

    def ask(self, api, version=None, /, node=None, **fields):
        """Any error is a RetryError."""
        with (node or self.node).connect(timeout=60 if api == "Produce" else 5) as client:
            response = client.request(api, version, **fields)
        if errors(response):
            raise RetryError(f"{api}: errors {errors(response)} for {fields}"[:120])
        return response

    def describe(self, topic):
        node = next((node for node in self.cluster.nodes if node.alive()), None)
        for found in self.ask("Metadata", 7, node=node, topics=[{"name": topic}])["topics"]:
            return found["partitions"][0]
        raise RetryError("the node has no metadata")

    def lead(self, topic):
        """Returns true if node 1 leads. Otherwise it asks for that, and raises RetryError."""
        found = self.describe(topic)
        if found["leader_id"] == 1:
            return True
        with contextlib.suppress(RetryError):
            self.ask("ElectLeaders", 1, election_type=0, timeout_ms=1000, topic_partitions=[{"topic": topic, "partitions": [0]}])
        raise RetryError(f"node 1 does not lead {topic}: {found}")

    def send(self, topic, batch, acks=-1, transactional_id=None):
        """To the leader. Returns the offset."""
        response = self.ask("Produce", 9, node=self.cluster.broker(self.describe(topic)["leader_id"]), acks=acks, timeout_ms=30000,
                            transactional_id=transactional_id,
                            topic_data=[{"name": topic, "partition_data": [{"index": 0, "records": batch}]}])
        return wire.produce_result(response)[1]

    def write(self, name, key=b"key", roll=False, tombstone=False, producer=(-1, -1, -1), transactional_id=None):
        """Appends one record, and returns its batch and offset."""
        topic = self.model.topics[name]
        self.model.clock_ms += 1000 + roll * SEGMENT_MS
        value = b"" if tombstone else b"%s value-%d" % (name.encode(), topic.end)
        batch = wire.batch([value or None], producer, key=key, timestamp=self.model.clock_ms, attributes=0x10 if transactional_id else 0)
        (offset,) = retry(f"a record in {name}", lambda: [self.send(name, batch, transactional_id=transactional_id)])
        assert offset == topic.end, f"a new record of {name} got the offset {offset} instead of {topic.end}"
        topic.records[offset], topic.times[offset] = (key, value), self.model.clock_ms
        topic.end += 1
        return batch, offset
