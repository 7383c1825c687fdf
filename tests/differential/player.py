"""One script on one cluster: its connections, what it has created, and the transcript of its requests and responses."""
import time
from dataclasses import dataclass, field

import batches
import wire
from load import poll
from schema_client import errors, versions
from schema_codec import Codec, Request
from targets import PATIENCE_S, key_for

SCRIPTED_MS = 30 * 60 * 1000  # the timestamps that steps choose lie in this span, which ended before the script began
# Clients repeat a request after these, and how often depends on timing.
TRANSIENT = {wire.COORDINATOR_LOAD_IN_PROGRESS, wire.COORDINATOR_NOT_AVAILABLE, wire.CONCURRENT_TRANSACTIONS}
TIMES = {"timestamp", "base_timestamp", "max_timestamp", "last_timestamp", "log_append_time_ms", "transaction_start_time_ms"}
# Only whether these are set is compared.
OPAQUE = {"cluster_id", "controller_id", "coordinator_epoch"}
EPOCHS = {"epoch", "leader_epoch", "current_leader_epoch", "last_fetched_epoch"}
PRODUCER_IDS = {"producer_id", "v3_and_below_producer_id"}
NUMBERS_THAT_DIFFER = TIMES | OPAQUE | EPOCHS | PRODUCER_IDS | {"port", "session_id"}
ORDERED = {"batches", "records", "headers", "replica_nodes", "replicas", "broker_ids", "synonyms"}
SORT_KEYS = ("name", "topic", "topic_name", "topic_id", "key", "group_id", "transactional_id", "resource_name", "member_id", "node_id",
             "broker_id", "partition_index", "partition", "partition_id", "index", "first_offset", "producer_id")


class Stuck(Exception):
    """The cluster did not reach the state that a step waits for."""


class NullArrays(Codec):
    """Tells a null array from an empty one."""

    def read_field(self, reader, field):
        if not field.array:
            return self.read_item(reader, field)
        count = self.read_size(reader, ">i")
        return None if count < 0 else [self.read_item(reader, field) for _ in range(count)]


@dataclass
class Topic:
    slot: str
    name: str
    id: bytes = b"\1" * 16
    exists: bool = False
    configs: dict = field(default_factory=dict)
    partitions: list = field(default_factory=list)  # as in Metadata
    first_epoch: int = 0
    ends: dict = field(default_factory=dict)  # by partition: the offset after the last acknowledged record
    settled: set = field(default_factory=set)  # the partitions that have not changed since their replicas agreed
    rewritten: bool = False  # by compaction or compression, after which the sizes of its batches may differ

    def leader(self, index):
        return self.partitions[index]["leader_id"] if index < len(self.partitions) else -1

    def is_writable(self, index):
        partition = self.partitions[index]
        needed = min(int(self.configs.get("min.insync.replicas", 2)), len(partition["replica_nodes"]))
        return partition["leader_id"] > 0 and len(partition["isr_nodes"]) >= needed

    def role(self, index, broker):
        if index >= len(self.partitions):
            return "no partition"
        if self.leader(index) < 0:
            return "offline"
        return "leader" if broker == self.leader(index) else "follower" if broker in self.partitions[index]["replica_nodes"] else "no replica"


@dataclass
class Coordinated:
    """A group or a transactional id."""
    slot: str
    name: str
    preferred: int


class Player:
    def __init__(self, target, software):
        self.target, self.software = target, software
        self.prefix = f"s{next(target.numbers):06}-"
        self.epoch_ms = int(time.time() * 1000) - 2 * SCRIPTED_MS
        self.aliases = {bytes(16): "no id"}  # of names and ids, which differ between clusters
        self.producer_ids = {-1: -1}
        self.ports = {b.port: f"port of {b.id}" for b in target.cluster.brokers}
        self.connections = {}
        self.topics = {slot: Topic(slot, self.prefix + slot) for slot in ("a", "b")}
        self.producers, self.groups, self.sessions = {}, {}, {}
        self.step, self.transcript = None, []
        self.last_seen = None  # the replicas' offsets, to explain why a step is stuck

    def key(self, slot, preferred):
        name = key_for(self.prefix + slot, preferred)
        self.aliases[name] = slot
        return name

    def coordinator(self, owner):
        return self.target.coordinators[owner.preferred]

    def coordinator_role(self, owner, broker):
        former = self.target.former_coordinators.get(owner.preferred)
        return "coordinator" if broker == self.coordinator(owner) else "former coordinator" if broker == former else "no coordinator"

    def connection(self, broker, user=None):
        if (broker, user) not in self.connections:
            client = self.connections[broker, user] = self.target.connect(broker)
            if self.software:
                client.request("ApiVersions", 3, client_software_name=self.software, client_software_version="1")
        return self.connections[broker, user]

    def disconnect(self, keep=()):
        for key in [key for key in self.connections if key[0] not in keep]:
            self.connections.pop(key).close()

    def send(self, broker, api, version, fields, user=None):
        request = Request(api, version, **fields)
        request.codec = NullArrays(api, version)
        self.connection(broker, user).send_request(request)

    def receive(self, broker, user=None):
        try:
            return self.connection(broker, user).receive_response()
        except wire.Closed:
            self.connections.pop((broker, user)).close()
            raise

    def request(self, broker, api, version, /, transient=TRANSIENT, **fields):
        """Leaves no trace in the transcript."""
        def attempt():
            self.send(broker, api, version, fields)
            return self.receive(broker)
        return poll(attempt, PATIENCE_S, 0.05, lambda response: not errors(response) & transient)

    def ask(self, broker, api, version, subject, role, /, transient=TRANSIENT, **fields):
        """Adds the request and its response to the transcript. The response is None if the broker closed the connection."""
        try:
            response = self.request(broker, api, version, transient, **fields)
        except wire.Closed:
            response = None
        self.note(api, version, subject, role, fields, response)
        return response

    def ask_coordinator(self, owner, api, version, /, broker=None, **fields):
        broker = broker or self.coordinator(owner)
        return self.ask(broker, api, version, owner, self.coordinator_role(owner, broker), **fields)

    def note(self, api, version, subject, role, request, response):
        self.transcript.append({"step": self.step, "api": api, "version": version, "subject": subject, "role": role,
                                "request": request, "response": response, "first_epoch": getattr(subject, "first_epoch", 0),
                                "brokers": len(self.target.live), "software": self.software})

    def wait(self, what, probe):
        """The pauses grow, so that a busy machine is not kept busy by polling."""
        start = time.monotonic()
        while not (found := probe()):
            if (waited := time.monotonic() - start) > PATIENCE_S:
                raise Stuck(what, {topic.slot: topic.partitions for topic in self.topics.values()}, self.last_seen)
            time.sleep(min(1, 0.1 + waited / 2))
        return found

    def barrier(self):
        self.target.barrier(self.request)
        self.refresh()

    def wait_until_in_sync(self):
        def is_in_sync():
            self.refresh()
            return all(self.target.is_in_sync(p) for topic in self.topics.values() for p in topic.partitions)
        self.wait("the live replicas are in sync", is_in_sync)
        self.barrier()

    def refresh(self):
        response = self.request(1, "Metadata", 12, topics=[{"name": t.name} for t in self.topics.values()], allow_auto_topic_creation=False)
        for found in response["topics"]:
            topic = self.topics[found["name"].removeprefix(self.prefix)]
            partitions = sorted(found["partitions"], key=lambda p: p["partition_index"])
            topic.settled &= {p["partition_index"] for p in partitions if p in topic.partitions}
            topic.exists, topic.partitions = found["error_code"] == 0, partitions
            if topic.exists:
                topic.id = found["topic_id"]
                self.aliases.setdefault(topic.id, f"id of {topic.slot}, step {self.step}")

    def fetch(self, broker, topic, index, offset, size=1):
        """Both clusters let a follower serve a consumer that names a rack."""
        response = self.request(broker, "Fetch", 12, rack_id="any", topics=[
            {"topic": topic.name, "partitions": [{"partition": index, "fetch_offset": offset, "partition_max_bytes": size}]}])
        return response["responses"][0]["partitions"][0]

    def offset(self, topic, index, timestamp):
        """-1 after an error."""
        response = self.request(topic.leader(index), "ListOffsets", 4, replica_id=-1, topics=[
            {"name": topic.name, "partitions": [{"partition_index": index, "timestamp": timestamp}]}])
        return response["topics"][0]["partitions"][0]["offset"]

    def has_settled(self, topic, index):
        end = self.offset(topic, index, -1)
        if not topic.is_writable(index):
            end = end if end >= 0 else self.offset(topic, index, -2)  # a new leader hides its end while it cannot commit
        elif end < topic.ends.get(index, 0):
            return False
        seen = [self.fetch(broker, topic, index, end) for broker in topic.partitions[index]["isr_nodes"]]
        self.last_seen = seen
        return not errors(seen) and len({(p["high_watermark"], p["last_stable_offset"], p["log_start_offset"]) for p in seen}) == 1

    def settle(self, *topics):
        """Waits until the in-sync replicas agree on each partition's offsets."""
        for topic in topics or self.topics.values():
            for index in range(len(topic.partitions)):
                if index not in topic.settled and topic.leader(index) > 0:
                    self.wait(f"the replicas of {topic.slot}-{index} agree", lambda t=topic, i=index: self.has_settled(t, i))
                topic.settled.add(index)

    def plain(self, value, first_epoch, name=""):
        """The value as JSON, without ids, wall-clock times, and the order of lists that have none."""
        if value is None or (isinstance(value, int) and name not in NUMBERS_THAT_DIFFER):
            return value
        if isinstance(value, dict):
            if isinstance(value.get("records"), bytes):
                parsed, incomplete = batches.parse(value["records"])
                value = value | {"records": "bytes", "batches": parsed, "incomplete_batch": incomplete}
            raw = {"producer_id"} if value.get("error_code") else ()  # 0 may be a real id, or that field's default
            return {key: item if key in raw else self.plain(item, first_epoch, key) for key, item in value.items()}
        if isinstance(value, (list, tuple)):
            items = [self.plain(item, first_epoch, name) for item in value]
            return items if name in ORDERED else sorted(
                items, key=lambda item: str([item.get(key) for key in SORT_KEYS] if isinstance(item, dict) else item))
        if name in OPAQUE:
            return value if value in (None, "", -1) else "set"
        if name == "topic_id":
            return self.aliases.get(value, "unknown id")
        if isinstance(value, (str, bytes)):
            return self.aliases.get(value) or (batches.text(value) if isinstance(value, bytes) else value).replace(self.prefix, "")
        if name in TIMES and value > 0:
            since = value - self.epoch_ms
            return f"start + {since}" if 0 <= since < SCRIPTED_MS else "wall clock"
        if name in EPOCHS and value >= first_epoch:
            return value - first_epoch
        if name in PRODUCER_IDS:
            return self.producer_ids.get(value, "unknown id")
        if name == "port":
            return self.ports.get(value, value)
        return "set" if name == "session_id" and value else value

    def finish(self):
        """The transcript, in the form that is compared and recorded."""
        self.disconnect()
        for entry in self.transcript:
            first_epoch = entry.pop("first_epoch")
            entry.update(subject=getattr(entry["subject"], "slot", entry["subject"]),
                         request=self.plain(entry["request"], first_epoch), response=self.plain(entry["response"], first_epoch))
        return self.transcript


def any_version(dice, api, low=0, high=99):
    """Kafka 4.4 offers every version that Kvorum's schemas have."""
    return dice.choice([version for version in versions(api) if low <= version <= high])


def some_versions(dice, api):
    return versions(api) if dice.random() < 0.06 else [any_version(dice, api)]


def rarely(dice, usual, *others):
    return dice.choice(others) if dice.random() < 0.12 else usual


def pick_topic(play, dice):
    return play.topics[dice.choice("aab")]


def pick_partition(play, dice):
    """A topic and an index. Either may not exist."""
    topic = pick_topic(play, dice)
    index = dice.choice([0, 0, 0, 1, 2]) % max(1, len(topic.partitions))
    return topic, 7 if dice.random() < 0.03 else index


def pick_broker(play, dice, right):
    """Usually the right one, if it runs."""
    other = dice.choice(play.target.live)
    return other if dice.random() < 0.06 or right not in play.target.live else right
