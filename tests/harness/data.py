"""Writing to a Kvorum cluster, and reading back what it holds."""
import json
from collections.abc import Iterable
from typing import Any

from applications import retry
from brokers import Cluster
from load import wait_until
from mirrors import admin_of
from schema_client import errors


def fill(cluster: Cluster, topic: str, numbers: Iterable[int], *flags: str) -> None:
    admin_of(cluster)("produce", topic, "-K", ":", *flags, lines=[f"key-{i}:value-{i}" for i in numbers])


def records(cluster: Cluster, topic: str, *flags: str) -> list[dict[str, Any]]:
    """With offsets, timestamps, keys, values and headers."""
    found = [json.loads(line) for line in admin_of(cluster)("consume", topic, "-e", "-o", "jsonl", *flags).splitlines()]
    return sorted(found, key=lambda record: (record["partition"], record["offset"]))


def values(cluster: Cluster, topic: str, *flags: str) -> list[str]:
    return [record["value"] for record in records(cluster, topic, *flags)]


def describe(cluster: Cluster, topic: str) -> dict[str, Any]:
    return dict(admin_of(cluster).json("topic", "describe", topic)["topics"][0])


def ends(cluster: Cluster, *topics: str) -> dict[str, int]:
    """For Mirror.wait_copied."""
    def end(topic: str) -> int:
        return sum(wait_until(f"the offsets of {topic}", lambda: [p["high_watermark"] for p in describe(cluster, topic)["partitions"]],
                              accept=lambda offsets: None not in offsets))
    return {topic: end(topic) for topic in topics}


def commit(cluster: Cluster, group: str, topic: str, offset: int) -> None:
    admin_of(cluster)("group", "reset", group, "--topic", topic, "--to-offset", str(offset), "--yes")


def committed(cluster: Cluster, group: str) -> list[int]:
    """Empty if the group does not exist."""
    groups = admin_of(cluster).json("group", "describe", group, code=None).get("groups", [])
    return [p["committed"] for found in groups for p in found["partitions"]]


class StreamsMember:
    """The only member of a streams group that reads a topic with one partition, in a cluster of one broker."""

    def __init__(self, cluster: Cluster, group: str, topic: str) -> None:
        """Returns when the member has its task."""
        self.cluster, self.group, self.topic = cluster, group, topic
        admin_of(cluster)("config", "set", "group", group, "streams.initial.rebalance.delay.ms=0")
        wait_until("a coordinator", lambda: not errors(self._ask("FindCoordinator", coordinator_keys=[group])))
        self.epoch = wait_until(f"a task in {group}", lambda: self._ask(
            "StreamsGroupHeartbeat", group_id=group, member_id="m", process_id="p", rebalance_timeout_ms=60000,
            topology={"subtopologies": [{"subtopology_id": "0", "source_topics": [topic]}]},
            active_tasks=[], standby_tasks=[], warmup_tasks=[]), accept=lambda response: response["active_tasks"])["member_epoch"]

    def _ask(self, api: str, **fields: object) -> dict[str, Any]:
        with self.cluster.brokers[0].connect() as client:
            return dict(client.request(api, **fields))

    def commit(self, offset: int) -> None:
        response = self._ask("OffsetCommit", group_id=self.group, member_id="m", generation_id_or_member_epoch=self.epoch, topics=[
            {"topic_id": self._ask("Metadata", topics=[{"name": self.topic}])["topics"][0]["topic_id"],
             "partitions": [{"partition_index": 0, "committed_offset": offset}]}])
        assert not errors(response), response

    def leave(self) -> None:
        assert not errors(self._ask("StreamsGroupHeartbeat", group_id=self.group, member_id="m", member_epoch=-1))


def delete_records(cluster: Cluster, topic: str, offset: int) -> None:
    """Of partition 0, in a cluster of one broker."""
    def attempt() -> bool:
        with cluster.brokers[0].connect() as client:
            return not errors(client.request("DeleteRecords", timeout_ms=10000, topics=[
                {"name": topic, "partitions": [{"partition_index": 0, "offset": offset}]}]))
    retry(f"DeleteRecords for {topic}", attempt)


def compact(cluster: Cluster, topic: str) -> None:
    """Overwrites ten keys until the cleaner has left a gap behind the first record."""
    def has_gap() -> bool:
        fill(cluster, topic, range(1, 11))
        found = records(cluster, topic)
        return bool(found[-1]["offset"] >= len(found))
    wait_until(f"{topic} is compacted", has_gap)
