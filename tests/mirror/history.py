"""What a source has gathered over the years: records and groups."""
import os
from collections import defaultdict
from collections.abc import Mapping

from applications import checked, retry
from brokers import Cluster
from compare import PATIENCE_S, ask, client_settings
from confluent_kafka import Producer

RECORD_BYTES = 1000


def write(cluster: Cluster, topic: str, size_bytes: int, partitions: int = 1, batch_bytes: int = 16384) -> None:
    """Writes about size_bytes to the topic. By default, the batches have the Java client's size."""
    producer, errors = Producer(client_settings(cluster) | {"batch.size": batch_bytes, "enable.idempotence": True}), []
    value, run = os.urandom(RECORD_BYTES), max(64, batch_bytes // RECORD_BYTES)
    for i in range(size_bytes // RECORD_BYTES):
        producer.produce(topic, value, partition=i // run % partitions, on_delivery=lambda error, _: error and errors.append(error))
        if i % 20000 == 19999:
            producer.flush(PATIENCE_S)
    assert (producer.flush(PATIENCE_S), errors) == (0, [])


def commit_all(cluster: Cluster, offsets: Mapping[str, tuple[str, list[int]]]) -> None:
    """Commits offsets. `offsets` has, for each group, a topic and the offsets of its partitions."""
    by_broker = defaultdict(list)
    for found in ask(cluster, "FindCoordinator", 4, coordinator_keys=list(offsets))["coordinators"]:
        by_broker[found["node_id"]].append(found["key"])
    for broker, groups in by_broker.items():
        with cluster.broker(broker).connect() as client:
            for group in groups:
                topic, numbers = offsets[group]
                topics = [{"name": topic, "partitions": [{"partition_index": i, "committed_offset": n} for i, n in enumerate(numbers)]}]
                retry(f"a commit of {group}", lambda group=group, topics=topics, client=client: checked("OffsetCommit", client.request(
                    "OffsetCommit", 8, group_id=group, generation_id_or_member_epoch=-1, topics=topics)))
