"""Steps of plain, idempotent and transactional producers, with the mistakes that retries and zombies make."""
import time
from dataclasses import dataclass, field

import batches
import steps_groups
import wire
from player import (
    SCRIPTED_MS,
    TRANSIENT,
    Coordinated,
    any_version,
    pick_broker,
    pick_partition,
    rarely,
)
from schema_client import errors
from targets import BROKERS, HOURS_MS

# The slots of transactional producers, with the versions that their protocol uses.
PROTOCOLS = {"txn1": {"Produce": (3, 11), "EndTxn": (0, 4), "TxnOffsetCommit": (0, 4)},
             "txn2": {"Produce": (12, 13), "EndTxn": (5, 5), "TxnOffsetCommit": (5, 6)}}
RETRIABLE = {wire.NOT_LEADER_OR_FOLLOWER, wire.NOT_ENOUGH_REPLICAS, wire.UNKNOWN_TOPIC_OR_PARTITION, wire.UNKNOWN_TOPIC_ID}
MISTAKES = ("repeat", "gap", "old epoch", "checksum", "no key", "large", "future", "not added", "acks", "two batches")


@dataclass
class Producer(Coordinated):
    id: int = -1
    epoch: int = -1
    is_open: bool = False
    sequences: dict = field(default_factory=dict)  # by topic id and partition
    sent: dict = field(default_factory=dict)  # likewise: the acknowledged batches
    added: set = field(default_factory=set)  # the partitions that may be in its transaction

    def version(self, dice, api):
        return any_version(dice, api, *PROTOCOLS.get(self.slot, {}).get(api, ()))

    def identity(self, epoch=None):
        return {"transactional_id": self.name, "producer_id": self.id, "producer_epoch": self.epoch if epoch is None else epoch}

    def adopt(self, play, response):
        if response and not errors(response) and response.get("producer_id", -1) >= 0:
            self.id, self.epoch, self.sequences = response["producer_id"], response["producer_epoch"], {}
            play.producer_ids.setdefault(self.id, f"producer {len(play.producer_ids)}")


def can_write_markers(play):
    return all(topic.is_writable(index) for topic in play.topics.values() for index in range(len(topic.partitions)))


def wait_for_markers(play, producer):
    def has_ended():
        response = play.request(play.coordinator(producer), "DescribeTransactions", 0, transactional_ids=[producer.name])
        state = response["transaction_states"][0]["transaction_state"]
        producer.is_open = state == "Ongoing"
        return not state.startswith("Prepare")
    play.wait("the transaction ends", has_ended)
    for topic in play.topics.values():
        topic.settled -= {index for topic_id, index in producer.added if topic_id == topic.id}
    producer.added = producer.added if producer.is_open else set()


def initialize(play, dice, producer, resume=False):
    fields = {"producer_id": producer.id, "producer_epoch": producer.epoch} if resume else {}
    version = any_version(dice, "InitProducerId")
    if producer.name is None:
        producer.adopt(play, play.ask(dice.choice(play.target.live), "InitProducerId", version, producer, "any",
                                      transactional_id=None, transaction_timeout_ms=-1, **fields))
    else:
        producer.adopt(play, play.ask_coordinator(producer, "InitProducerId", version, transactional_id=producer.name,
                                                  transaction_timeout_ms=HOURS_MS, **fields))
        wait_for_markers(play, producer)


def producer_of(play, dice, slot):
    if slot not in play.producers:
        preferred = dice.choice(BROKERS)
        play.producers[slot] = Producer(slot, play.key(slot, preferred) if slot in PROTOCOLS else None, preferred)
        initialize(play, dice, play.producers[slot])
    return play.producers[slot]


def restart_producer(play, dice):
    producer = producer_of(play, dice, dice.choice(["idempotent", *PROTOCOLS]))
    if producer.name and dice.random() < 0.25:
        change = dice.choice([{"transaction_timeout_ms": 0}, {"transaction_timeout_ms": HOURS_MS + 1}, {"producer_id": producer.id},
                              {"producer_id": producer.id, "producer_epoch": producer.epoch + 5}])
        play.ask_coordinator(producer, "InitProducerId", any_version(dice, "InitProducerId", 3), broker=dice.choice(play.target.live),
                             **{"transactional_id": producer.name, "transaction_timeout_ms": HOURS_MS} | change)
    elif can_write_markers(play):
        initialize(play, dice, producer, dice.random() < 0.4)


def make_records(play, dice, mistake):
    records = []
    for _ in range(dice.choice([1, 1, 2, 3, 6])):
        timestamp = int(time.time() * 1000) + 2 * HOURS_MS if mistake == "future" else play.epoch_ms + dice.randrange(SCRIPTED_MS)
        value = dice.randbytes(3000) if mistake == "large" else rarely(dice, b"v%d" % dice.randrange(100) * dice.choice([1, 30]), None, b"")
        records.append((timestamp, None if mistake == "no key" else b"k%d" % dice.randrange(4), value,
                        rarely(dice, [], [("h", b"1"), ("h", None)])))
    return records[:1] if mistake in ("future", "large") else records


def add_partition(play, dice, producer, topic, index):
    play.ask_coordinator(producer, "AddPartitionsToTxn", any_version(dice, "AddPartitionsToTxn", 0, 3),
                         **{f"v3_and_below_{key}": value for key, value in producer.identity().items()},
                         v3_and_below_topics=[{"name": topic.name, "partitions": [index]}])


def write_batch(play, dice, producer, topic, index):
    mistake = rarely(dice, None, *MISTAKES)
    records, place = make_records(play, dice, mistake), (topic.id, index)
    identity, sequence = (-1, -1, -1), 0
    if producer:
        sequence = producer.sequences.get(place, 0)
        identity = (producer.id, max(0, producer.epoch - (mistake == "old epoch")), sequence + 5 * (mistake == "gap"))
        producer.is_open = producer.name is not None
        producer.added.add(place)
        if producer.slot == "txn1" and mistake != "not added":
            add_partition(play, dice, producer, topic, index)
    data = batches.build(records, dice.choice(["none", "none", *batches.CODECS]), identity, bool(producer and producer.name))
    repeated = mistake == "repeat" and producer and producer.sent.get(place)
    if repeated:
        data = dice.choice(repeated[-7:])
    data = {"checksum": data[:17] + bytes(4) + data[21:], "two batches": data + data}.get(mistake, data)
    # A record that is acknowledged but cannot be committed would reach the followers at an unknown time.
    writable = index < len(topic.partitions) and topic.is_writable(index)
    acks = dice.choice([-1, 1]) if writable and not producer else -1
    acks = 2 if mistake == "acks" and not (producer and producer.name) else acks
    broker = pick_broker(play, dice, topic.leader(index))
    # For some seconds, Kvorum gives a batch after a gap a retriable error, because the missing one may still come.
    transient = TRANSIENT | (RETRIABLE if writable and broker == topic.leader(index) else set())
    response = play.ask(broker, "Produce", producer.version(dice, "Produce") if producer else any_version(dice, "Produce"), topic,
                        topic.role(index, broker), transactional_id=producer and producer.name, acks=acks,
                        timeout_ms=120000, transient=transient,
                        topic_data=[{"name": topic.name, "topic_id": topic.id, "partition_data": [{"index": index, "records": data}]}])
    topic.settled.discard(index)
    if response and not errors(response) and not repeated:
        base = response["responses"][0]["partition_responses"][0]["base_offset"]
        topic.ends[index] = max(topic.ends.get(index, 0), base + len(records))
        if producer and identity[1] == producer.epoch:
            producer.sequences[place] = identity[2] + len(records)
            producer.sent.setdefault(place, []).append(data)
    if acks == 1:
        play.settle(topic)
    time.sleep(0.002)  # so that no two batches get the same append time


def write(play, dice, slot=None):
    topic, index = pick_partition(play, dice)
    producer = slot and producer_of(play, dice, slot)
    for _ in range(dice.choice([1, 2, 3, 6])):
        write_batch(play, dice, producer, topic, index)


def write_idempotently(play, dice):
    write(play, dice, "idempotent")


def write_in_transaction(play, dice):
    slot = dice.choice(list(PROTOCOLS))
    write(play, dice, slot)
    if dice.random() < 0.5:
        end_transaction(play, dice, play.producers[slot])


def commit_in_transaction(play, dice):
    producer = producer_of(play, dice, dice.choice(list(PROTOCOLS)))
    group = steps_groups.pick_group(play, dice)
    producer.is_open = True
    if producer.slot == "txn1" and rarely(dice, True, False):
        play.ask_coordinator(producer, "AddOffsetsToTxn", any_version(dice, "AddOffsetsToTxn"), group_id=group.name, **producer.identity())
    version, broker = producer.version(dice, "TxnOffsetCommit"), pick_broker(play, dice, play.coordinator(group))
    fields = producer.identity(rarely(dice, None, max(0, producer.epoch - 1))) | steps_groups.commit_fields(play, dice, group)
    play.ask_coordinator(group, "TxnOffsetCommit", version, broker=broker, **fields)
    # Exactly-once processing rests on UNSTABLE_OFFSET_COMMIT, which the random probes seldom meet.
    (topic,) = fields["topics"]
    play.ask_coordinator(group, "OffsetFetch", 7, group_id=group.name, require_stable=True,
                         topics=[{"name": topic["name"], "partition_indexes": [topic["partitions"][0]["partition_index"]]}])


def end(play, dice, producer, committed, epoch=None, broker=None):
    response = play.ask_coordinator(producer, "EndTxn", producer.version(dice, "EndTxn"), broker=broker, committed=committed,
                                    **producer.identity(epoch))
    wait_for_markers(play, producer)
    return response


def end_transaction(play, dice, producer=None):
    producer = producer or producer_of(play, dice, dice.choice(list(PROTOCOLS)))
    if can_write_markers(play):
        committed = dice.random() < 0.55
        response = end(play, dice, producer, committed, rarely(dice, None, max(0, producer.epoch - 1), producer.epoch + 1),
                       pick_broker(play, dice, play.coordinator(producer)))
        if dice.random() < 0.15:  # as if the response was lost
            again = end(play, dice, producer, rarely(dice, committed, not committed))
            response = response if errors(again) else again
        producer.adopt(play, response)


def end_transactions(play, dice):
    """Returns whether all partitions are writable, and none has an open transaction."""
    if not can_write_markers(play):
        return False
    for producer in play.producers.values():
        if producer.is_open:
            producer.adopt(play, end(play, dice, producer, dice.random() < 0.5))
    return not any(producer.is_open for producer in play.producers.values())
