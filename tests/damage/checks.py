"""What clients must find. A wrong result is an AssertionError, and an error from the cluster is a RetryError."""
import copy
import json
import struct
import time
import uuid

import wire
from applications import RetryError, retry

GROUP = "billing"
EARLIEST, LATEST = -2, -1
CONTROL_BATCH = 0x20
BATCH = struct.Struct(">qiibIhiqqq")


def list_offset(stage, name, timestamp, node=None):
    response = stage.ask("ListOffsets", 5, node=node, replica_id=-1, topics=[
        {"name": name, "partitions": [{"partition_index": 0, "timestamp": timestamp}]}])
    return response["topics"][0]["partitions"][0]["offset"]


def fetch(stage, name, offset, node=None):
    """The committed records of one response, and the next offset. Like librdkafka by default, it does not check CRCs."""
    found = stage.ask("Fetch", 6, node=node, isolation_level=1, max_wait_ms=1000, min_bytes=1, topics=[
        {"topic": name, "partitions": [{"partition": 0, "fetch_offset": offset, "partition_max_bytes": 1 << 20}]}])
    found = found["responses"][0]["partitions"][0]
    aborted = {(a["producer_id"], a["first_offset"]) for a in found["aborted_transactions"] or []}
    data, records, end = found["records"], {}, offset
    while data:
        base, size, _, _, _, attributes, delta, _, _, producer = BATCH.unpack_from(data)
        begun = {a for a in aborted if a[0] == producer and a[1] <= base}
        if attributes & CONTROL_BATCH:
            aborted -= begun
        elif not begun:
            records |= {at: (key, value) for at, key, value in wire.keyed_values(data[:12 + size]) if at >= offset}
        data, end = data[12 + size:], base + delta + 1
    if end <= offset:
        raise RetryError(f"no records of {name} at offset {offset}")
    return records, end


def table(records):
    return {key: value for key, value in dict(records.values()).items() if value}


def compare(stage, name, topic, node=None):
    """Returns the records. `node` leads a restored topic."""
    start, end = list_offset(stage, name, EARLIEST, node), list_offset(stage, name, LATEST, node)
    ends = (topic.end, topic.end + 1) if node else (topic.end,)  # a restore may append an empty batch
    assert start == topic.start and end in ends, f"{name} has the offsets {start} to {end}, not {topic.start} to {topic.end}"
    records = {}
    while start < end:
        more, start = fetch(stage, name, start, node)
        assert more.items() <= topic.records.items(), f"{name} has wrong records: {more.items() - topic.records.items()}"
        records |= more
    got, wanted = (table(records), table(topic.records)) if topic.compacted else (records, topic.records)
    assert got == wanted, f"{name} lacks {wanted.items() - got.items()}, and should not have {got.items() - wanted.items()}"
    return records


def records_of(stage, name):
    stage.lead(name)
    return compare(stage, name, stage.model.topics[name])


def lookups(stage):
    """By offset, time and leader epoch, in orders."""
    topic = stage.model.topics["orders"]
    for offset in topic.records:
        assert offset in fetch(stage, "orders", offset)[0], f"a fetch skips offset {offset}"
        found = list_offset(stage, "orders", topic.times[offset])
        # A transaction marker has the present time.
        marker = min(set(range(topic.start, topic.end + 1)) - topic.times.keys())
        assert found in (offset, min(offset, marker)), f"the time of offset {offset} leads to {found}"
    for epoch, end in stage.model.epochs.items():
        found = stage.ask("OffsetForLeaderEpoch", 3, replica_id=-1, topics=[
            {"topic": "orders", "partitions": [{"partition": 0, "leader_epoch": epoch}]}])["topics"][0]["partitions"][0]
        assert found["end_offset"] == end, f"epoch {epoch} ends at {found['end_offset']}, not {end}"


def group_offset(stage):
    stage.lead("__consumer_offsets")
    found = stage.ask("OffsetFetch", 7, group_id=GROUP, topics=[{"name": "orders", "partition_indexes": [0]}])
    assert found["topics"][0]["partitions"][0]["committed_offset"] == stage.model.group_offset, f"the group has {found}"


def appends(stage):
    batch, offset = stage.model.last_idempotent
    assert stage.send("orders", batch) == offset, "a producer's retry is appended again"
    stage.write("orders")


def set_config(stage, topic, name, value):
    retry(f"{name} is set", lambda: stage.ask("IncrementalAlterConfigs", 0, resources=[
        {"resource_type": 2, "resource_name": topic, "configs": [{"name": name, "config_operation": 0, "value": value}]}]))


def compaction(stage):
    """Lets the cleaner run until it has purged the tombstones."""
    set_config(stage, "prices", "min.cleanable.dirty.ratio", "0")
    if not all(value for _, value in records_of(stage, "prices").values()):
        stage.write("prices", roll=True)  # only a new segment starts another pass
        time.sleep(0.1)
        raise RetryError("prices still has a tombstone")


def command(stage, *words, timeout="20s"):
    done = stage.admin.run(*words, code=None, timeout=timeout)
    if done.returncode != 0:
        raise RetryError(f"kvorum {' '.join(words)}: {done.stdout}{done.stderr}")
    return done.stdout


def trash(stage):
    for name in list(stage.model.trash):
        if name not in [topic["name"] for topic in stage.ask("Metadata", 7, topics=None)["topics"]]:
            command(stage, "topic", "restore", name, "--yes")
        stage.model.topics[name] = stage.model.trash.pop(name)
    records_of(stage, "deleted")


def back_up(stage):
    # A backup outlasts a command that gives up, and the next attempt would have to wait for two.
    made = json.loads(command(stage, "backup", "create", "-o", "json", timeout="100s"))["backup"]
    stage.model.backups[made["id"]] = copy.deepcopy(stage.model.topics)


class Restore:
    """Of one topic from the backup at that position."""

    def __init__(self, position, topic):
        self.position, self.topic, self.copy = position, topic, None

    def __call__(self, stage):
        backup, topics = list(stage.model.backups.items())[self.position]
        if not self.copy:
            name = f"copy{uuid.uuid4().hex[:8]}"
            command(stage, "backup", "restore", backup, "--topic", self.topic, "--as", name, "--yes")
            self.copy = name
        compare(stage, self.copy, topics[self.topic], stage.cluster.broker(stage.describe(self.copy)["leader_id"]))


def reads(model):
    return [*(lambda stage, name=name: records_of(stage, name) for name in model.topics), lookups, group_offset]


def steps(model, restored):
    """Lists of checks, to be passed in this order. The first and the last only read. `restored` are topics."""
    backups = [[back_up], *([Restore(position, topic)] for position in (-1, -2) for topic in restored)] if restored else []
    return [reads(model), *backups, [appends, compaction, trash], reads(model)]
