"""Requests that change nothing. Each goes to every live broker, in a random version or in all."""
import steps_groups
from player import (
    SCRIPTED_MS,
    any_version,
    pick_partition,
    pick_topic,
    rarely,
    some_versions,
)
from steps_topics import CONFIGS, read_whole_log
from targets import TOPIC


def everywhere(play, dice, api, subject, role, /, **fields):
    for broker in play.target.live:
        for version in some_versions(dice, api):
            play.ask(broker, api, version, subject, role(broker), **fields)


def to_replicas(play, dice, api, topic, index, /, **fields):
    play.settle(topic)
    everywhere(play, dice, api, topic, lambda broker: topic.role(index, broker), **fields)


def to_coordinators(play, dice, api, owner, /, **fields):
    everywhere(play, dice, api, owner, lambda broker: play.coordinator_role(owner, broker), **fields)


def to_one(play, dice, api, subject, /, **fields):
    for version in some_versions(dice, api):
        play.ask(dice.choice(play.target.live), api, version, subject, "any", **fields)


def epoch_of(topic, index):
    return topic.partitions[index]["leader_epoch"] if index < len(topic.partitions) else topic.first_epoch


def believed_epoch(dice, topic, index):
    """What a client takes for the leader's epoch."""
    epoch = epoch_of(topic, index)
    return rarely(dice, dice.choice([-1, epoch]), max(topic.first_epoch, epoch - 1), epoch + 1)


def past_epoch(dice, topic, index):
    return topic.first_epoch + dice.randrange(100) % (epoch_of(topic, index) - topic.first_epoch + 2)


def fetch(play, dice):
    topic, index = pick_partition(play, dice)
    end = topic.ends.get(index, 0)
    partition = {"partition": index, "fetch_offset": rarely(dice, dice.choice([0, end, dice.randint(0, end)]), -1, end + 100),
                 "partition_max_bytes": dice.choice([1 << 20, 1 << 20, 1 if topic.rewritten else 400, 1, 0]),
                 "current_leader_epoch": believed_epoch(dice, topic, index),
                 "last_fetched_epoch": rarely(dice, -1, past_epoch(dice, topic, index))}
    to_replicas(play, dice, "Fetch", topic, index, isolation_level=dice.randrange(2), rack_id=rarely(dice, "", "rack"),
                max_bytes=rarely(dice, 1 << 20, 1), topics=[{"topic": topic.name, "topic_id": topic.id, "partitions": [partition]}])


def consume(play, dice):
    """Reads a partition from its start to its end, as a consumer does."""
    topic, index = pick_partition(play, dice)
    version, isolation = any_version(dice, "Fetch", 10), dice.randrange(2)
    read_whole_log(play, topic, index, version, isolation)


def fetch_in_session(play, dice):
    """Opens or continues a session that has a topic's partitions at one broker, each at its end or at offset 0."""
    topic, broker = pick_topic(play, dice), dice.choice(play.target.live)
    play.settle(topic)
    version, session, epoch = play.sessions.pop((topic.slot, broker), (any_version(dice, "Fetch", 7), 0, 0))
    led = [i for i in range(len(topic.partitions)) if topic.leader(i) == broker and (epoch == 0 or dice.random() < 0.5)]
    named = {"topic": topic.name, "topic_id": topic.id}
    partitions = [{"partition": i, "fetch_offset": rarely(dice, play.offset(topic, i, -1), 0), "partition_max_bytes": 1} for i in led]
    sent_epoch = rarely(dice, epoch, epoch + 1, -1)
    response = play.ask(broker, "Fetch", version, topic, "session", session_id=session, session_epoch=sent_epoch,
                        topics=[named | {"partitions": partitions}] * bool(led),
                        forgotten_topics_data=rarely(dice, [], [named | {"partitions": [0]}]) if epoch else [])
    if response and response["session_id"]:
        play.sessions[topic.slot, broker] = version, response["session_id"], epoch + 1


def list_offsets(play, dice):
    topic, index = pick_partition(play, dice)
    timestamp = dice.choice([-1, -1, -2, -3, -4, -5, -6, 0, *(play.epoch_ms + dice.randrange(SCRIPTED_MS) for _ in range(3))])
    partition = {"partition_index": index, "timestamp": timestamp, "current_leader_epoch": believed_epoch(dice, topic, index)}
    to_replicas(play, dice, "ListOffsets", topic, index, replica_id=-1, isolation_level=dice.randrange(2), timeout_ms=60000,
                topics=[{"name": topic.name, "partitions": [partition] * rarely(dice, 1, 1, 2)}])


def epoch_end(play, dice):
    topic, index = pick_partition(play, dice)
    to_replicas(play, dice, "OffsetForLeaderEpoch", topic, index, replica_id=-1, topics=[{"topic": topic.name, "partitions": [{
        "partition": index, "current_leader_epoch": believed_epoch(dice, topic, index),
        "leader_epoch": rarely(dice, past_epoch(dice, topic, index), -1)}]}])


def producers(play, dice):
    topic, index = pick_partition(play, dice)
    to_replicas(play, dice, "DescribeProducers", topic, index, topics=[{"name": topic.name, "partition_indexes": [index]}])


def metadata(play, dice):
    topic = pick_topic(play, dice)
    operations = dice.random() < 0.3
    to_one(play, dice, "Metadata", topic, topics=[{"name": rarely(dice, topic.name, "no such name!", play.prefix + "absent")}],
           allow_auto_topic_creation=dice.random() < 0.5, include_topic_authorized_operations=operations,
           include_cluster_authorized_operations=operations)
    if dice.random() < 0.3:
        play.ask(1, "Metadata", any_version(dice, "Metadata", 12), topic, "any", topics=[{"topic_id": topic.id, "name": None}])


def partitions(play, dice):
    topic = pick_topic(play, dice)
    to_one(play, dice, "DescribeTopicPartitions", topic, topics=[{"name": topic.name}], response_partition_limit=dice.choice([1, 2000]),
           cursor=rarely(dice, None, {"topic_name": topic.name, "partition_index": 1}))


def configs(play, dice):
    topic = pick_topic(play, dice)
    keys = dice.sample([*CONFIGS, "no.such.key"], 3) if dice.random() < 0.8 else None
    to_one(play, dice, "DescribeConfigs", topic, include_synonyms=dice.random() < 0.5,
           resources=[{"resource_type": TOPIC, "resource_name": topic.name, "configuration_keys": keys}])


def cluster(play, dice):
    to_one(play, dice, "DescribeCluster", "cluster", include_cluster_authorized_operations=dice.random() < 0.5,
           include_fenced_brokers=dice.random() < 0.5, endpoint_type=rarely(dice, 1, 2, 3))


def pick_transactional(play, dice):
    known = [producer for producer in play.producers.values() if producer.name]
    return dice.choice(known) if known else steps_groups.pick_group(play, dice)


def coordinators(play, dice):
    owner, kind = dice.choice([(steps_groups.pick_group(play, dice), 0), (pick_transactional(play, dice), 1)])
    to_one(play, dice, "FindCoordinator", owner, key=owner.name, coordinator_keys=[owner.name], key_type=kind)


def offsets(play, dice):
    group, topic = steps_groups.pick_group(play, dice), pick_topic(play, dice)
    named = {"name": topic.name, "partition_indexes": [0, 1]}
    member, epoch, _ = steps_groups.claims(dice, group)
    who = dice.choice([{}, {"member_id": member or None, "member_epoch": epoch}])
    everything, stable = dice.random() < 0.4, dice.random() < 0.5
    for broker in play.target.live:
        for version in some_versions(dice, "OffsetFetch"):
            null = everything and version >= 2
            play.ask_coordinator(group, "OffsetFetch", version, broker=broker, group_id=group.name, topics=None if null else [named],
                                 require_stable=stable,
                                 groups=[{"group_id": group.name, "topics": None if null else [named | {"topic_id": topic.id}]} | who])


def groups(play, dice):
    group = steps_groups.pick_group(play, dice)
    api, key = dice.choice([("DescribeGroups", "groups"), ("ConsumerGroupDescribe", "group_ids")])
    to_coordinators(play, dice, api, group, include_authorized_operations=dice.random() < 0.3, **{key: [group.name]})


def heartbeats(play, dice):
    group = steps_groups.pick_group(play, dice)
    for broker in play.target.live:
        steps_groups.heartbeat(play, dice, group, broker)


def transactions(play, dice):
    producer = pick_transactional(play, dice)
    to_coordinators(play, dice, "DescribeTransactions", producer, transactional_ids=[producer.name])


def listings(play, dice):
    """Of this script's groups or transactions only."""
    api, items, key, fields = dice.choice([
        ("ListGroups", "groups", "group_id", {"states_filter": rarely(dice, [], ["stable"], ["Empty", "x"]),
                                              "types_filter": rarely(dice, [], ["Classic"], ["consumer"])}),
        ("ListTransactions", "transaction_states", "transactional_id", {"state_filters": rarely(dice, [], ["Ongoing"], ["Empty", "x"])})])
    broker, version = dice.choice(play.target.live), any_version(dice, api)
    response = play.request(broker, api, version, **fields)
    response[items] = [item for item in response[items] if item[key].startswith(play.prefix)]
    play.note(api, version, "cluster", "any", fields, response)


OF_TOPICS = [fetch, fetch, fetch, consume, fetch_in_session, list_offsets, list_offsets, epoch_end, producers, metadata, partitions, configs]
OF_COORDINATORS = [coordinators, offsets, offsets, groups, groups, heartbeats, transactions, listings]
ALL = {probe.__name__: probe for probe in [*OF_TOPICS, *OF_COORDINATORS, cluster]}
