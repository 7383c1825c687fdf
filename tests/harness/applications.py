"""Transactions, and consumer and share groups, on the Python codec: Debian's librdkafka has neither of these groups.

Each uses partition 0 of one topic. Like a real client it follows leaders and coordinators, and retries only retriable errors."""
import uuid

import wire
from load import expect, wait_until
from schema_client import errors

GROUP, TRANSACTION = 0, 1  # kinds of coordinator
ACCEPT = 1
TRANSACTIONAL_BATCH = 0x10
RETRIABLE = {wire.UNKNOWN_TOPIC_OR_PARTITION, wire.LEADER_NOT_AVAILABLE, wire.NOT_LEADER_OR_FOLLOWER, wire.REQUEST_TIMED_OUT,
             wire.COORDINATOR_LOAD_IN_PROGRESS, wire.COORDINATOR_NOT_AVAILABLE, wire.NOT_COORDINATOR, wire.NOT_ENOUGH_REPLICAS,
             wire.NOT_ENOUGH_REPLICAS_AFTER_APPEND, wire.CONCURRENT_TRANSACTIONS, wire.UNKNOWN_TOPIC_ID}
# Members send heartbeats only when a test calls them, so their sessions must outlast the test.
SETTINGS = {f"group.{kind}.{limit}session.timeout.ms": 600000 for kind in ("consumer", "share") for limit in ("", "max.")} | {
    "offsets.topic.num.partitions": 3, "transaction.state.log.num.partitions": 3, "share.coordinator.state.topic.num.partitions": 3,
    "group.initial.rebalance.delay.ms": 0,
    "auto.leader.rebalance.enable": "false"}  # a leader that moves between a fetch and its acknowledgement ends the share session


class RetryError(Exception):
    """A retriable error."""


def checked(api, response):
    found = errors(response)
    expect(found <= RETRIABLE, "%s: %s", api, response)
    if found:
        raise RetryError(f"{api}: errors {found}")
    return response


def retry(what, attempt):
    """The first true result of attempt(). Lost connections and retriable errors count as false."""
    last = None

    def probe():
        nonlocal last
        try:
            return attempt()
        except (RetryError, OSError, wire.Closed) as e:
            last = e
            return None
    return wait_until(lambda: f"{what} (last error: {last!r})", probe)


class Application:
    def __init__(self, cluster, topic, name=None):
        """name is the id of the group or transaction."""
        self.cluster, self.topic, self.name = cluster, topic, name
        self.topic_id = retry(f"{topic} exists", self.describe)["topic_id"]

    def ask(self, broker, api, version=None, /, **fields):
        with broker.connect() as client:
            return checked(api, client.request(api, version, **fields))

    def any_broker(self):
        return next(b for b in self.cluster.brokers if b.alive())

    def describe(self):
        return self.ask(self.any_broker(), "Metadata", topics=[{"name": self.topic}], allow_auto_topic_creation=False)["topics"][0]

    def leader(self):
        return self.cluster.broker(self.describe()["partitions"][0]["leader_id"])

    def to_coordinator(self, kind, api, version=None, /, **fields):
        def attempt():
            found = self.ask(self.any_broker(), "FindCoordinator", 3, key=self.name, key_type=kind)
            return self.ask(self.cluster.broker(found["node_id"]), api, version, **fields)
        return retry(f"{api} for {self.name}", attempt)


class Transactions(Application):
    """A producer with the first transaction protocol, which every feature level with transactions has."""

    def __init__(self, cluster, topic, name):
        super().__init__(cluster, topic, name)
        response = self.to_coordinator(TRANSACTION, "InitProducerId", 2, transactional_id=name, transaction_timeout_ms=900000)
        self.id, self.epoch, self.sequence = response["producer_id"], response["producer_epoch"], 0

    def write(self, value):
        """Begins a transaction if none is open."""
        self.to_coordinator(TRANSACTION, "AddPartitionsToTxn", 3, v3_and_below_transactional_id=self.name,
                            v3_and_below_producer_id=self.id, v3_and_below_producer_epoch=self.epoch,
                            v3_and_below_topics=[{"name": self.topic, "partitions": [0]}])
        batch = wire.batch([value.encode()], (self.id, self.epoch, self.sequence), attributes=TRANSACTIONAL_BATCH)
        data = [{"name": self.topic, "partition_data": [{"index": 0, "records": batch}]}]
        retry(f"Produce for {self.name}", lambda: self.ask(self.leader(), "Produce", 9, transactional_id=self.name, acks=-1,
                                                           timeout_ms=10000, topic_data=data))
        self.sequence += 1

    def end(self, commit):
        self.to_coordinator(TRANSACTION, "EndTxn", 3, transactional_id=self.name, producer_id=self.id, producer_epoch=self.epoch,
                            committed=commit)


class Member(Application):
    """The only member of a group. A heartbeat fails if the coordinator has forgotten it."""
    heartbeat_api = None

    def __init__(self, cluster, topic, name, **joining):
        super().__init__(cluster, topic, name)
        self.id, self.epoch, self.assignment = str(uuid.uuid4()), 0, []
        self.heartbeat(subscribed_topic_names=[topic], **joining)
        wanted = [{"topic_id": self.topic_id, "partitions": [0]}]
        wait_until(f"the member of {name} has its partition", lambda: self.heartbeat() == wanted)

    def heartbeat(self, **fields):
        response = self.to_coordinator(GROUP, self.heartbeat_api, group_id=self.name, member_id=self.id, member_epoch=self.epoch,
                                       **fields)
        self.epoch = response["member_epoch"]
        if response["assignment"]:
            self.assignment = response["assignment"]["topic_partitions"]
        return self.assignment


class Consumer(Member):
    heartbeat_api = "ConsumerGroupHeartbeat"

    def __init__(self, cluster, topic, name):
        super().__init__(cluster, topic, name, rebalance_timeout_ms=60000, topic_partitions=[])

    def commit(self, offset):
        self.heartbeat(topic_partitions=self.assignment)
        self.to_coordinator(GROUP, "OffsetCommit", 9, group_id=self.name, member_id=self.id, generation_id_or_member_epoch=self.epoch,
                            topics=[{"name": self.topic, "partitions": [{"partition_index": 0, "committed_offset": offset}]}])

    def committed(self):
        response = self.to_coordinator(GROUP, "OffsetFetch", 7, group_id=self.name,
                                       topics=[{"name": self.topic, "partition_indexes": [0]}])
        return response["topics"][0]["partitions"][0]["committed_offset"]


class ShareConsumer(Member):
    """Create it while the topic is empty, because a share group starts at the end."""
    heartbeat_api = "ShareGroupHeartbeat"

    def __init__(self, cluster, topic, name):
        super().__init__(cluster, topic, name)
        wait_until(f"{name} starts at offset 0", lambda: not self.poll() and self.start_offset() == 0)

    def start_offset(self):
        response = self.to_coordinator(GROUP, "DescribeShareGroupOffsets", groups=[
            {"group_id": self.name, "topics": [{"topic_name": self.topic, "partitions": [0]}]}])
        return response["groups"][0]["topics"][0]["partitions"][0]["start_offset"]

    def poll(self):
        """Acquires and accepts records in a new session, and returns their offsets."""
        acquired = []  # by any attempt: an acknowledgement that timed out may still take effect

        def request(client, api, epoch, batches, **fields):
            topics = [{"topic_id": self.topic_id, "partitions": [{"partition_index": 0, "acknowledgement_batches": batches}]}]
            return checked(api, client.request(api, group_id=self.name, member_id=self.id, share_session_epoch=epoch,
                                               topics=topics, **fields))

        def attempt():
            with self.leader().connect() as client:
                response = request(client, "ShareFetch", 0, [], max_wait_ms=50, min_bytes=1, max_records=500, batch_size=500)
                ranges = [(r["first_offset"], r["last_offset"]) for t in response["responses"] for p in t["partitions"]
                          for r in p["acquired_records"]]
                acquired.extend([offset for first, last in ranges for offset in range(first, last + 1) if offset not in acquired])
                request(client, "ShareAcknowledge", -1,
                        [{"first_offset": first, "last_offset": last, "acknowledge_types": [ACCEPT]} for first, last in ranges])
            return {"offsets": acquired}
        self.heartbeat()
        return retry(f"ShareFetch for {self.name}", attempt)["offsets"]

    def expect_next(self, offsets):
        """The group gets these records, and none that it has accepted before."""
        found = []
        wait_until(lambda: f"{self.name} gets {offsets}; it has {found}", lambda: found.extend(self.poll()) or len(found) >= len(offsets))
        expect(found == list(offsets), "%s got the offsets %s instead of %s", self.name, found, offsets)
