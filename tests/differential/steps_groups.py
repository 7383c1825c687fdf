"""Steps of classic groups, of groups with the consumer protocol, and of their offsets.

Between steps a group is stable or empty. It has at most two members, because Kafka chooses a leader among more by their random ids."""
import select
import struct
from dataclasses import dataclass, field

import wire
from player import (
    Coordinated,
    any_version,
    pick_broker,
    pick_partition,
    pick_topic,
    rarely,
)
from schema_client import errors
from targets import BROKERS, HOURS_MS

MEMBER_ID_REQUIRED = 79


@dataclass
class Member:
    slot: str
    classic: bool
    instance: str | None = None
    id: str = ""
    epoch: int = 0  # or its generation
    topics: list = field(default_factory=list)
    owned: list = field(default_factory=list)


@dataclass
class Group(Coordinated):
    members: dict = field(default_factory=dict)


def pick_group(play, dice, slot=None):
    slot, preferred = slot or dice.choice(["g", "h"]), dice.choice(BROKERS)
    if slot not in play.groups:
        play.groups[slot] = Group(slot, play.key(slot, preferred), preferred)
    return play.groups[slot]


def pick_member(play, dice, classic):
    """A group and a member, which may be new. The member is None if the group has some of the other protocol."""
    group = pick_group(play, dice, rarely(dice, "g" if classic else "h", "g", "h"))
    slot = dice.choice(["m1", "m2"])
    member = group.members.get(slot) or Member(slot, classic, rarely(dice, None, "instance-" + slot))
    if not member.topics or dice.random() < 0.5:
        member.topics = [play.topics[topic].name for topic in dice.choice(["a", "a", "b", "ab"])]
    return group, member if all(other.classic == classic for other in group.members.values()) else None


def claims(dice, group):
    """Who a request says it comes from: a member, a stale one, a stranger, or a consumer without a group."""
    known = [(m.id, m.epoch, m.instance) for m in group.members.values()] or [("", -1, None)]
    member, epoch, instance = dice.choice(known)
    return rarely(dice, (member, epoch, instance), ("", -1, None), ("stranger", 1, None), (member, epoch + 1, instance),
                  (member, epoch - 1, instance), ("stranger", epoch, instance))


def commit_fields(play, dice, group):
    topic, index = pick_partition(play, dice)
    member, epoch, instance = claims(dice, group)
    return {"group_id": group.name, "member_id": member, "generation_id_or_member_epoch": epoch, "group_instance_id": instance,
            "topics": [{"name": topic.name, "topic_id": topic.id, "partitions": [{
                "partition_index": index, "committed_offset": rarely(dice, dice.randrange(50), -1, -5),
                "committed_leader_epoch": dice.choice([-1, 0, 3]), "committed_metadata": rarely(dice, "", None, "note", "x" * 5000)}]}]}


def commit(play, dice, group=None):
    group = group or pick_group(play, dice)
    play.ask_coordinator(group, "OffsetCommit", any_version(dice, "OffsetCommit"), broker=pick_broker(play, dice, play.coordinator(group)),
                         **commit_fields(play, dice, group))


def delete_offset(play, dice):
    group, (topic, index) = pick_group(play, dice), pick_partition(play, dice)
    play.ask_coordinator(group, "OffsetDelete", 0, broker=pick_broker(play, dice, play.coordinator(group)), group_id=group.name,
                         topics=[{"name": topic.name, "partitions": [{"partition_index": index}]}])


def delete_group(play, dice):
    group = pick_group(play, dice)
    play.ask_coordinator(group, "DeleteGroups", any_version(dice, "DeleteGroups"), broker=pick_broker(play, dice, play.coordinator(group)),
                         groups_names=[group.name])


def wait_until_forgotten(play, topic):
    """Coordinators drop the offsets of a deleted topic in the background."""
    def has_offsets(group):
        response = play.request(play.coordinator(group), "OffsetFetch", 7, group_id=group.name, topics=None)
        return any(found["name"] == topic.name for found in response["topics"])
    play.wait("the topic's offsets are gone", lambda: not any(map(has_offsets, play.groups.values())))


def heartbeat(play, dice, group, broker=None):
    member, epoch, instance = claims(dice, group)
    play.ask_coordinator(group, "Heartbeat", any_version(dice, "Heartbeat"), broker=broker, group_id=group.name, member_id=member,
                         generation_id=epoch, group_instance_id=instance)


def describe(play, dice, group):
    play.ask_coordinator(group, "DescribeGroups", any_version(dice, "DescribeGroups"), groups=[group.name])


# Classic groups


def send_join(play, dice, group, member):
    """Returns a function that waits for the response."""
    broker, user = play.coordinator(group), (group.slot, member.slot)
    version = any_version(dice, "JoinGroup", 5 if member.instance else 1)
    subscription = struct.pack(">h", 0) + wire.array([wire.string(topic) for topic in member.topics]) + struct.pack(">i", -1)
    fields = {"group_id": group.name, "session_timeout_ms": HOURS_MS, "rebalance_timeout_ms": HOURS_MS, "member_id": member.id,
              "group_instance_id": member.instance, "protocol_type": "consumer", "protocols": [{"name": "range", "metadata": subscription}]}

    def receive():
        response = play.receive(broker, user)
        member.id, member.epoch = response["member_id"], response["generation_id"]
        if member.id:
            play.aliases.setdefault(member.id, f"{member.slot} of step {play.step}")
        play.note("JoinGroup", version, group, "coordinator", dict(fields), response)
        return response
    play.send(broker, "JoinGroup", version, fields, user)
    if version >= 4 and not member.id and not member.instance:
        receive()
        fields["member_id"] = member.id
        play.send(broker, "JoinGroup", version, fields, user)
    return receive


def state_of(play, group):
    """None until the coordinator lists all members. Kafka does so only after it has stored a new group."""
    (found,) = play.request(play.coordinator(group), "DescribeGroups", 5, groups=[group.name])["groups"]
    return found["group_state"] if len(found["members"]) == len(group.members) else None


def rebalance(play, dice, group, member):
    """The member joins. If that starts a rebalance, the other one follows."""
    waiting = {member.slot: send_join(play, dice, group, member)}
    socket = play.connection(play.coordinator(group), (group.slot, member.slot)).socket
    others = [other for other in group.members.values() if other is not member]
    if others and play.wait("a response or a rebalance", lambda: (state_of(play, group) == "PreparingRebalance" and "rebalance") or
                            (select.select([socket], [], [], 0)[0] and "response")) == "rebalance":
        bystander = Group(group.slot, group.name, group.preferred, {other.slot: other for other in others})
        dice.choice([heartbeat, commit, describe])(play, dice, bystander)
        waiting |= {other.slot: send_join(play, dice, group, other) for other in others}
    responses = {slot: receive() for slot, receive in waiting.items()}
    play.wait("the group has its members", lambda: state_of(play, group))
    dice.choice([heartbeat, commit, describe])(play, dice, group)
    for slot, response in sorted(responses.items(), key=lambda item: item[1]["leader"] != item[1]["member_id"]):
        joined = group.members[slot]
        assignments = [{"member_id": m.id, "assignment": struct.pack(">h", 0) + wire.array([]) + struct.pack(">i2s", 2, m.slot.encode())}
                       for m in group.members.values() if response["leader"] == joined.id]
        play.ask_coordinator(group, "SyncGroup", any_version(dice, "SyncGroup", 3 if joined.instance else 0), group_id=group.name,
                             generation_id=joined.epoch, member_id=joined.id, group_instance_id=joined.instance, protocol_type="consumer",
                             protocol_name="range", assignments=assignments)


def join_classic(play, dice):
    group, member = pick_member(play, dice, classic=True)
    if member:
        if member.instance and dice.random() < 0.5:
            member.id = ""  # the member has restarted
        group.members[member.slot] = member
        rebalance(play, dice, group, member)


def join_wrongly(play, dice):
    group = pick_group(play, dice)
    mistakes = [{"session_timeout_ms": 1}, {"session_timeout_ms": HOURS_MS + 1}, {"member_id": "stranger"}, {"protocols": []},
                {"protocol_type": ""}, {"group_id": ""}]
    mistakes += [{"protocol_type": "connect"}, {"protocols": [{"name": "other"}]}] * any(m.classic for m in group.members.values())
    if all(member.classic for member in group.members.values()):
        play.ask_coordinator(group, "JoinGroup", any_version(dice, "JoinGroup"), broker=pick_broker(play, dice, play.coordinator(group)), **{
            "group_id": group.name, "session_timeout_ms": HOURS_MS, "rebalance_timeout_ms": HOURS_MS, "protocol_type": "consumer",
            "protocols": [{"name": "range"}]} | dice.choice(mistakes))


# The consumer protocol


def beat(play, dice, group, member, noted=True, **fields):
    """Returns whether the member's epoch or partitions have changed."""
    version = any_version(dice, "ConsumerGroupHeartbeat") if noted else 1
    fields = {"group_id": group.name, "member_id": member.id, "member_epoch": member.epoch, "instance_id": member.instance,
              "topic_partitions": member.owned} | fields
    response = (play.ask_coordinator(group, "ConsumerGroupHeartbeat", version, **fields) if noted else
                play.request(play.coordinator(group), "ConsumerGroupHeartbeat", version, **fields))
    if errors(response):
        return False
    before = member.epoch, member.owned
    member.epoch = response["member_epoch"]
    member.owned = response["assignment"]["topic_partitions"] if response["assignment"] else member.owned
    return before != (member.epoch, member.owned)


def converge(play, dice, group):
    """Members acknowledge what they get, until nothing changes. How many heartbeats that takes is not compared."""
    def is_stable():
        changes = [beat(play, dice, group, member, noted=False) for member in group.members.values()]
        (found,) = play.request(play.coordinator(group), "ConsumerGroupDescribe", 0, group_ids=[group.name])["groups"]
        return not any(changes) and found["group_state"] in ("Stable", "Empty")
    play.wait("the group is stable", is_stable)
    play.ask_coordinator(group, "ConsumerGroupDescribe", any_version(dice, "ConsumerGroupDescribe"), group_ids=[group.name])


def join_consumer(play, dice):
    group, member = pick_member(play, dice, classic=False)
    if member:
        if group.members:
            converge(play, dice, group)
        member.id, group.members[member.slot] = f"{group.slot}-{member.slot}", member
        beat(play, dice, group, member, subscribed_topic_names=member.topics, rebalance_timeout_ms=HOURS_MS, server_assignor="range")
        converge(play, dice, group)


def beat_wrongly(play, dice):
    group, topic = pick_group(play, dice, "h"), pick_topic(play, dice)
    member = next((m for m in group.members.values() if not m.classic), Member("m1", False, id="stranger", epoch=1))
    join = {"member_id": "new", "member_epoch": 0, "instance_id": None, "rebalance_timeout_ms": HOURS_MS, "topic_partitions": [],
            "subscribed_topic_names": [topic.name]}
    beat(play, dice, group, member, **dice.choice([
        {"member_epoch": member.epoch + 7}, {"member_id": "stranger"}, {"group_id": ""}, {"member_epoch": -3}, {"instance_id": ""},
        join | {"server_assignor": "unknown"}, join | {"rebalance_timeout_ms": -1}, join | {"subscribed_topic_names": None},
        join | {"topic_partitions": None}, join | {"rack_id": ""}]))


def leave(play, dice):
    group, slot = pick_group(play, dice), dice.choice(["m1", "m2"])
    member = group.members.pop(slot, None)
    if member and not member.classic:
        beat(play, dice, group, member, member_epoch=-1, topic_partitions=None)
        converge(play, dice, group)
        return
    member_id, instance = (member.id, member.instance) if member else ("stranger", None)
    play.ask_coordinator(group, "LeaveGroup", any_version(dice, "LeaveGroup"), group_id=group.name, member_id=member_id,
                         members=[{"member_id": member_id, "group_instance_id": instance}])
    for other in list(group.members.values()) if member else []:
        heartbeat(play, dice, group)
        rebalance(play, dice, group, other)
