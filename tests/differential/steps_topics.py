"""Steps that change topics: their configs, partitions, leaders and logs."""
import time

import batches
import steps_groups
import steps_producers
from player import any_version, pick_broker, pick_partition, pick_topic, rarely
from schema_client import errors
from targets import BROKERS, SET, TOPIC

DELETE, APPEND, SUBTRACT = 1, 2, 3
TIMEOUT_MS = 120000
YEAR_MS = 365 * 86400 * 1000
COMPACTION_OFF = {"min.compaction.lag.ms": str(YEAR_MS), "min.cleanable.dirty.ratio": "0", "segment.ms": str(YEAR_MS)}
CONFIGS = {
    "cleanup.policy": ["compact", "compact,delete", "compact,delete", "delete"],
    "compression.type": ["producer", "uncompressed", *batches.CODECS[1:]],
    "message.timestamp.type": ["CreateTime", "LogAppendTime"],
    "min.insync.replicas": ["1", "2", "3"],
    "max.message.bytes": ["2000", "1000000"],
    "message.timestamp.after.max.ms": ["60000", str(YEAR_MS)],
    "retention.ms": ["-1", str(YEAR_MS)],
    "index.interval.bytes": ["0", "100"],
    "flush.messages": ["1", "1000"],
    "unclean.leader.election.enable": ["false"],
}
INVALID_CONFIGS = [("cleanup.policy", "shred"), ("no.such.key", "1"), ("retention.ms", "soon"), ("min.insync.replicas", "0"),
                   ("segment.bytes", "10"), ("compression.type", "GZIP"), ("retention.ms", None), ("min.cleanable.dirty.ratio", "2")]


def admin(play, dice, topic, api, version, /, **fields):
    """Sends a request for the controller to any broker, and returns whether it succeeded."""
    play.settle(topic)
    response = play.ask(dice.choice(play.target.live), api, version, topic, "any", **fields)
    play.barrier()
    return response is not None and not errors(response)


def create_topic(play, dice, topic=None):
    factor = dice.choice([1, 2, 3, 3, 3])
    topic = topic or pick_topic(play, dice)
    # After a restart, a Kafka broker gives a re-created topic the configs of the deleted one. So these override them all.
    configs = COMPACTION_OFF | {key: dice.choice(values) for key, values in CONFIGS.items()
                                if dice.random() < (0.8 if key == "cleanup.policy" else 0.25) or key in topic.configs}
    assignments = [{"partition_index": i, "broker_ids": dice.sample(play.target.live, min(factor, len(play.target.live)))}
                   for i in range(dice.choice([1, 1, 2, 3]))]
    existed = topic.exists
    if admin(play, dice, topic, "CreateTopics", any_version(dice, "CreateTopics"), timeout_ms=TIMEOUT_MS, topics=[{
            "name": topic.name, "num_partitions": -1, "replication_factor": -1, "assignments": assignments,
            "configs": [{"name": key, "value": value} for key, value in configs.items()]}]) and not existed:
        topic.rewritten = "compression.type" in configs
        topic.configs, topic.ends, topic.first_epoch = configs, {}, topic.partitions[0]["leader_epoch"]
        play.note("first epoch", 0, topic, "any", {}, {"first": topic.first_epoch})


def create_topics(play, dice):
    for topic in play.topics.values():
        create_topic(play, dice, topic)


def validate_topic(play, dice):
    """Requests that create nothing, most of them with one mistake."""
    valid = {"name": play.prefix + "new", "num_partitions": 1, "replication_factor": 1}
    placed = {"num_partitions": -1, "replication_factor": -1}
    key, value = dice.choice(INVALID_CONFIGS)
    change = dice.choice([
        {}, placed, {"name": dice.choice(["", ".", "a b", "x" * 250, play.topics["a"].name])}, {"num_partitions": dice.choice([0, -2])},
        {"replication_factor": dice.choice([0, 4, -2])}, {"configs": [{"name": key, "value": value}]},
        {"assignments": [{"partition_index": 0, "broker_ids": [1]}]},
        placed | {"assignments": [{"partition_index": dice.choice([0, 0, 1]), "broker_ids": dice.choice([[], [1, 1], [9], [2], [3, 1]])}]}])
    play.ask(dice.choice(play.target.live), "CreateTopics", any_version(dice, "CreateTopics"), "new", "any",
             validate_only=True, topics=[valid | change] * rarely(dice, 1, 2))


def delete_topic(play, dice):
    topic = pick_topic(play, dice)
    if not steps_producers.end_transactions(play, dice):
        return
    version = any_version(dice, "DeleteTopics")
    if admin(play, dice, topic, "DeleteTopics", version, timeout_ms=TIMEOUT_MS, topic_names=[topic.name],
             topics=[dice.choice([{"name": topic.name}, {"topic_id": topic.id}])]):
        steps_groups.wait_until_forgotten(play, topic)
    if dice.random() < 0.8:
        create_topic(play, dice, topic)


def alter_config(play, dice):
    topic, key = pick_topic(play, dice), dice.choice(list(CONFIGS))
    key, value = rarely(dice, (key, dice.choice(CONFIGS[key])), *INVALID_CONFIGS)
    operation, validate_only = dice.choice([SET, SET, SET, SET, DELETE, APPEND, SUBTRACT]), rarely(dice, False, True)
    resource = {"resource_type": TOPIC, "resource_name": topic.name}
    if admin(play, dice, topic, "IncrementalAlterConfigs", any_version(dice, "IncrementalAlterConfigs"), validate_only=validate_only,
             resources=[resource | {"configs": [{"name": key, "config_operation": operation, "value": value}]}]):
        found = play.ask(1, "DescribeConfigs", 4, topic, "any", resources=[resource | {"configuration_keys": [key]}])
        topic.configs |= {config["name"]: config["value"] for config in found["results"][0]["configs"]}
        topic.rewritten |= key == "compression.type"
        topic.settled.clear()


def add_partition(play, dice):
    topic = pick_topic(play, dice)
    factor = len(topic.partitions[0]["replica_nodes"]) if topic.exists else 1
    brokers = dice.sample(play.target.live, min(rarely(dice, factor, 1), len(play.target.live)))
    admin(play, dice, topic, "CreatePartitions", any_version(dice, "CreatePartitions"), timeout_ms=TIMEOUT_MS,
          topics=[{"name": topic.name, "count": len(topic.partitions) + rarely(dice, 1, 0, 2), "assignments": [{"broker_ids": brokers}]}])


def elect(play, dice, topic=None, index=None):
    if not topic:
        topic, index = pick_partition(play, dice)
    admin(play, dice, topic, "ElectLeaders", any_version(dice, "ElectLeaders"), election_type=rarely(dice, 0, 1), timeout_ms=TIMEOUT_MS,
          topic_partitions=[{"topic": topic.name, "partitions": [index]}])


def move(play, dice):
    """Reorders or replaces a partition's replicas, and elects the first."""
    topic, index = pick_partition(play, dice)
    old = topic.partitions[index]["replica_nodes"] if index < len(topic.partitions) else [1]
    reordered, replaced = dice.sample(old, len(old)), dice.sample(BROKERS, dice.choice([len(old), len(old), 2, 3]))
    replicas = rarely(dice, dice.choice([reordered, replaced]), None, [], [9], [1, 1])
    if play.target.live != list(BROKERS) and replicas == replaced:
        replicas = reordered  # a move to or from a stopped broker would not end
    if topic.exists and index < len(topic.partitions) and not topic.is_writable(index):
        return
    admin(play, dice, topic, "AlterPartitionReassignments", any_version(dice, "AlterPartitionReassignments"), timeout_ms=TIMEOUT_MS,
          topics=[{"name": topic.name, "partitions": [{"partition_index": index, "replicas": replicas}]}])

    def has_moved():
        moving = play.request(1, "ListPartitionReassignments", 0, topics=[{"name": topic.name, "partition_indexes": [index]}])["topics"]
        play.refresh()
        return not moving and all(set(p["replica_nodes"]) & set(play.target.live) <= set(p["isr_nodes"]) for p in topic.partitions)
    play.wait("the move ends", has_moved)
    play.barrier()
    elect(play, dice, topic, index)


def trim(play, dice):
    topic, index = pick_partition(play, dice)
    play.settle(topic)
    end = topic.ends.get(index, 0)
    alone = index < len(topic.partitions) and len(topic.partitions[index]["replica_nodes"]) == 1
    broker = pick_broker(play, dice, topic.leader(index))
    play.ask(broker, "DeleteRecords", any_version(dice, "DeleteRecords"), topic, topic.role(index, broker),
             timeout_ms=dice.choice([0, TIMEOUT_MS]) if alone else TIMEOUT_MS,
             topics=[{"name": topic.name, "partitions": [
                 {"partition_index": index, "offset": rarely(dice, dice.randint(0, end), -1, -1, -2, end + 100)}]}])
    topic.settled.discard(index)


def configure(play, topic, configs):
    assert not errors(play.request(1, "IncrementalAlterConfigs", 1, resources=[{
        "resource_type": TOPIC, "resource_name": topic.name,
        "configs": [{"name": key, "config_operation": SET, "value": value} for key, value in configs.items()]}]))
    play.barrier()


def append(play, topic, key):
    """Writes a record to each partition, and returns their offsets."""
    offsets = []
    time.sleep(0.003)
    for index in range(len(topic.partitions)):
        response = play.ask(topic.leader(index), "Produce", 9, topic, "leader", acks=-1, timeout_ms=TIMEOUT_MS, topic_data=[
            {"name": topic.name, "partition_data": [{"index": index, "records": batches.build([(int(time.time() * 1000), key, b"", [])])}]}])
        offsets.append(response["responses"][0]["partition_responses"][0]["base_offset"])
        topic.ends[index] = offsets[-1] + 1
    topic.settled.clear()
    return offsets


def read_whole_log(play, topic, index, version=12, isolation=0):
    if topic.leader(index) < 0:
        return
    play.settle(topic)
    offset, found = play.offset(topic, index, -2), []
    while True:
        fields = {"isolation_level": isolation, "topics": [{"topic": topic.name, "topic_id": topic.id, "partitions": [
            {"partition": index, "fetch_offset": offset, "partition_max_bytes": 1 << 20}]}]}
        response = play.request(topic.leader(index), "Fetch", version, **fields)
        more, _ = batches.parse(response["responses"][0]["partitions"][0]["records"] or b"")
        if not more or more[-1]["last_offset"] < offset:
            break
        found, offset = found + more, more[-1]["last_offset"] + 1
    play.note("whole log", version, topic, "leader", {"partition": index, "isolation_level": isolation},
              {"batches": found, "errors": sorted(errors(response))})


def compact(play, dice):
    """Lets every replica clean its whole log exactly once. It has done so when a superseded record at the end is gone."""
    topic = pick_topic(play, dice)
    if not topic.exists or "compact" not in topic.configs.get("cleanup.policy", "") or not steps_producers.end_transactions(play, dice):
        return
    topic.rewritten = True
    superseded = append(play, topic, b"last")
    append(play, topic, b"last")
    play.settle(topic)
    configure(play, topic, {"segment.ms": "1"})
    append(play, topic, b"roll")
    for index in range(len(topic.partitions)):  # from these responses, accepted.py learns where the leader epochs end
        read_whole_log(play, topic, index)
    play.settle(topic)
    configure(play, topic, {"segment.ms": str(YEAR_MS), "min.compaction.lag.ms": "0"})

    def is_gone(broker, index, offset):
        found, _ = batches.parse(play.fetch(broker, topic, index, offset, 1000)["records"] or b"")
        return found and all(record["offset"] != offset for batch in found for record in batch["records"])
    for index, offset in enumerate(superseded):
        for broker in topic.partitions[index]["isr_nodes"]:
            play.wait(f"compaction of {topic.slot}-{index}", lambda b=broker, i=index, o=offset: is_gone(b, i, o))
    configure(play, topic, COMPACTION_OFF)
