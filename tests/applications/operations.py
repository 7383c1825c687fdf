"""What an operator does around the applications, in requests that Kvorum and Kafka both take."""
import contextlib
import itertools
import random
import time

import wire
from applications import GROUP, checked, retry
from load import wait_until

TOPIC_ALREADY_EXISTS = 36
NODES = (1, 2, 3)
VICTIM = 3  # coordinates the applications, and fails


def ask(cluster, api, version, node=1, **fields):
    def attempt():
        with cluster.broker(node).connect(60, user="admin") as client:
            return checked(api, client.request(api, version, **fields))
    return retry(api, attempt)


def replicas(partition):
    return [NODES[(partition + i) % len(NODES)] for i in range(len(NODES))]


def create_topics(cluster, sizes, configs=None):
    """`sizes` has each topic's number of partitions. A client may be the first to create a topic that was deleted."""
    with cluster.broker(1).connect(60, user="admin") as client:
        response = client.request("CreateTopics", 2, timeout_ms=60000, topics=[
            {"name": name, "num_partitions": -1, "replication_factor": -1,
             "configs": [{"name": key, "value": value} for key, value in (configs or {}).items()],
             "assignments": [{"partition_index": p, "broker_ids": replicas(p)} for p in range(count)]} for name, count in sizes.items()])
    assert {topic["error_code"] for topic in response["topics"]} <= {0, TOPIC_ALREADY_EXISTS}, response


def produce(cluster, topic, partition, count=1):
    """Writes one batch to whichever broker leads, and returns its offsets."""
    def attempt():
        with contextlib.suppress(OSError, wire.Closed), random.choice(cluster.brokers).connect(user="admin") as client:
            error, offset = client.produce(topic, partition, wire.batch([b"0"] * count))
            return None if error else range(offset, offset + count)
    return wait_until(f"a write to {topic}-{partition}", attempt, 120, 0.01)


def coordinator(cluster, name, kind=GROUP):
    return ask(cluster, "FindCoordinator", 3, key=name, key_type=kind)["node_id"]


def name_on_victim(cluster, prefix, kind=GROUP):
    """A group id or transactional id that VICTIM coordinates."""
    names = (f"{prefix}-{i}" for i in itertools.count())
    return wait_until(f"node {VICTIM} is a coordinator", lambda: coordinator(cluster, name := next(names), kind) == VICTIM and name, pause=0)


def new_group(cluster, prefix, sizes):
    """A group on VICTIM with offsets at 0. Most clients would otherwise start at whatever the end is when they have joined."""
    group = name_on_victim(cluster, prefix)
    ask(cluster, "OffsetCommit", 7, VICTIM, group_id=group, topics=[
        {"name": name, "partitions": [{"partition_index": p, "committed_offset": 0} for p in range(count)]} for name, count in sizes.items()])
    return group


def overwrite_keys(cluster, topics):
    """Updates one key of each topic as Java's producer does, which is idempotent. `topics` has their values. The last gets another key.

    Returns when compaction has left only the last two records of each."""
    create_topics(cluster, dict.fromkeys(topics, 1), {"cleanup.policy": "compact", "segment.ms": "1000", "min.cleanable.dirty.ratio": "0.01"})
    found = ask(cluster, "InitProducerId", 0, transactional_id=None, transaction_timeout_ms=60000)
    start_ms = int(time.time() * 1000) - 60000

    def produce(topic, sequence, value, is_last):
        batch = wire.batch([b"%d" % value], (found["producer_id"], found["producer_epoch"], sequence), key=b"last" if is_last else b"hot",
                           timestamp=start_ms + is_last * 30000)
        ask(cluster, "Produce", 7, acks=-1, timeout_ms=30000, topic_data=[{"name": topic, "partition_data": [{"index": 0, "records": batch}]}])

    for topic, values in topics.items():
        for sequence, value in enumerate(values[:-1]):
            produce(topic, sequence, value, False)
    time.sleep(1.5)  # the next record starts a segment
    for topic, values in topics.items():
        produce(topic, len(values) - 1, values[-1], True)
    with cluster.broker(1).connect(60, user="admin") as client:
        def is_compacted(topic):
            return next(wire.values(client.fetch(topic, 0, 0)[2]), [None])[0] == len(topics[topic]) - 2
        wait_until("the compaction", lambda: all(map(is_compacted, topics)), 200, 0.5)


def stable_members(cluster, group):
    """The member ids, or none during a rebalance."""
    [found] = ask(cluster, "DescribeGroups", 4, coordinator(cluster, group), groups=[group])["groups"]
    return {member["member_id"] for member in found["members"] if found["group_state"] == "Stable"}


def wait_for_preferred_leaders(cluster, ask=NODES):
    """Waits until every broker of `ask` sees all replicas in sync, and elects the preferred leaders. Kafka would take five minutes to do
    that by itself."""
    def is_settled(node):
        with contextlib.suppress(OSError, wire.Closed), cluster.broker(node).connect(user="admin") as client:
            found = client.request("Metadata", 12, topics=None)
            partitions = [p for topic in found["topics"] for p in topic["partitions"]]
            if len(found["brokers"]) == len(NODES) and all(len(p["isr_nodes"]) == len(p["replica_nodes"]) for p in partitions):
                if all(p["leader_id"] == p["replica_nodes"][0] for p in partitions):
                    return True
                client.request("ElectLeaders", 1, topic_partitions=None)
        return False
    wait_until("the preferred leaders", lambda: all(map(is_settled, ask)), 400, 0.5)
