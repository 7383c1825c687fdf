"""How to recognize the rows of differences.toml in a transcript. Each function is named after its row, and accepts as little as it can."""
ABSENT = "(absent)"
OFFSET_OUT_OF_RANGE, UNKNOWN_TOPIC_OR_PARTITION, NOT_LEADER_OR_FOLLOWER, NOT_COORDINATOR, NOT_ENOUGH_REPLICAS = 1, 3, 6, 16, 19
ILLEGAL_GENERATION, UNKNOWN_MEMBER_ID, INVALID_SESSION_TIMEOUT, INVALID_REQUEST, OUT_OF_ORDER_SEQUENCE_NUMBER = 22, 25, 26, 42, 45
INVALID_CONFIG, INVALID_TRANSACTION_TIMEOUT, GROUP_ID_NOT_FOUND, UNSTABLE_OFFSET_COMMIT, UNKNOWN_TOPIC_ID = 40, 50, 69, 88, 100
INVALID_REPLICA_ASSIGNMENT, INVALID_TXN_STATE, INCONSISTENT_TOPIC_ID, TRANSACTION_ABORTABLE = 39, 48, 103, 120
OFFSET_METADATA_TOO_LARGE = 12
ABORT = "\0\0\0\0"  # a marker's key
SHORTEST_HEARTBEAT_MS = 100
DIVERGES = "diverges"
RULES = {}


def rule(function):
    """The function gets a verdict.Difference. It returns DIVERGES instead of True if the clusters' states differ from then on."""
    RULES[function.__name__.replace("_", "-")] = function
    return function


def row_for(difference):
    """The name of the row that accepts it, or None, and whether the rest of the script can no longer be compared."""
    for name, accepts in RULES.items():
        if verdict := accepts(difference):
            return name, verdict == DIVERGES
    return None, False


def is_error(d, api, kafka, kvorum):
    return d.entry["api"] in api.split() and d.field == "error_code" and d.kafka in kafka and d.kvorum in kvorum


def config_name(d):
    return ".configs." in d.path and d.entry["api"] in ("CreateTopics", "DescribeConfigs") and d.parents[0]["name"]


def structs(value):
    """All that are nested in the value."""
    if isinstance(value, dict):
        yield value
    for item in value.values() if isinstance(value, dict) else value if isinstance(value, list) else []:
        yield from structs(item)


def succeeded(entry):
    return entry["response"] is not None and not any(struct.get("error_code") for struct in structs(entry["response"]))


def earlier(d, api):
    """The successful requests for the same topic, group or producer."""
    return [entry for entry in d.history if (entry["api"], entry["subject"]) == (api, d.entry["subject"]) and succeeded(entry)]


def log_start(d):
    """Of the partition that has the difference, as DeleteRecords last reported it."""
    starts = [struct["low_watermark"] for entry in earlier(d, "DeleteRecords") for struct in structs(entry["response"])
              if struct.get("partition_index") == d.parents[0]["partition_index"]]
    return starts[-1] if starts else 0


def batch_of(entry):
    """Of a Produce request, with its topic and partition."""
    (partition,) = entry["request"]["topic_data"][0]["partition_data"]
    return partition["batches"][0] | {"place": (entry["subject"], partition["index"])}


# Configs


@rule
def default_flush(d):
    return (config_name(d) in ("flush.messages", "log.flush.interval.messages") and (d.kafka, d.kvorum) == (str(2**63 - 1), "1") and
            d.parents[0].get("config_source", d.parents[0].get("source")) == 5)


@rule
def min_isr_source(d):
    """Kafka's controller copies the value of its file into the dynamic defaults. Kvorum's built-in default is 1 or 2."""
    if config_name(d) != "min.insync.replicas":
        return False
    if d.field == "synonyms":
        theirs = [synonym for synonym in d.kafka if synonym["source"] != 3]
        return d.kvorum in (theirs, [*theirs[:-1], theirs[-1] | {"value": "2"}])
    return d.field == "config_source" and (d.kafka, d.kvorum) == (3, 4)


@rule
def values_as_written(d):
    return config_name(d) == "min.cleanable.dirty.ratio" and d.field == "value" and float(d.kafka) == float(d.kvorum)


@rule
def messages(d):
    return d.field.endswith("error_message") and not succeeded(d.entry)


# Records


@rule
def continued_epochs(d):
    """All other epochs in a transcript count from this one."""
    return d.entry["api"] == "first epoch" and d.kafka == 0 and any(
        (e["api"], e["subject"]) == ("first epoch", d.entry["subject"]) for e in d.history)


@rule
def complete_batches(d):
    return d.field == "incomplete_batch" and d.kafka


@rule
def empty_batches(d):
    """If Kafka's response has only empty ones, Kvorum's continues after them."""
    if d.field != "batches":
        return False
    if d.kvorum == ABSENT:
        return not d.kafka["records"]
    theirs = d.parents[0]["batches"]
    return (d.kafka == ABSENT and d.kvorum["records"] and theirs and not any(batch["records"] for batch in theirs) and
            d.kvorum["base_offset"] > theirs[-1]["last_offset"])


def dropped(partition):
    """The offsets that a read_committed consumer drops."""
    waiting, aborting, offsets = list(partition["aborted_transactions"] or []), set(), set()
    for batch in partition["batches"]:
        aborting |= {txn["producer_id"] for txn in waiting if txn["first_offset"] <= batch["last_offset"]}
        waiting = [txn for txn in waiting if txn["first_offset"] > batch["last_offset"]]
        if batch["control"] and any(record["key"] == ABORT for record in batch["records"]):
            aborting.discard(batch["producer_id"])
        elif not batch["control"] and batch["transactional"] and batch["producer_id"] in aborting:
            offsets |= {record["offset"] for record in batch["records"]}
    return offsets


@rule
def aborted_list(d):
    return (d.field == "aborted_transactions" and None not in (d.kafka, d.kvorum) and dropped(d.parents[0]) == dropped(d.parents[1]))


@rule
def base_timestamp(d):
    batch = d.parents[0]
    return d.field == "base_timestamp" and len(batch["records"]) <= batch["last_offset"] - batch["base_offset"]


@rule
def behind_follower(d):
    if d.entry["api"] != "Fetch" or d.entry["role"] not in ("follower", "session"):
        return False
    beyond = any(struct.get("error_code") == OFFSET_OUT_OF_RANGE or "diverging_epoch" in struct for struct in structs(d.entry["response"]))
    closed = d.our_entry["response"] is None and d.entry["version"] == 11 and not d.entry["software"]
    return beyond and (closed or is_error(d, "Fetch", (0, OFFSET_OUT_OF_RANGE), [NOT_LEADER_OR_FOLLOWER]) or
                       (d.field, d.kafka) == ("node_endpoints", ABSENT))


@rule
def killed_broker(d):
    return (d.entry["api"], d.field, d.kafka) == ("Metadata", "brokers", ABSENT) and d.entry["brokers"] < 3 and d.entry["version"] >= 7


@rule
def stable_offset_floor(d):
    if d.entry["api"] == "ListOffsets" and d.entry["request"].get("isolation_level") and d.field in ("offset", "leader_epoch"):
        return 0 <= d.parents[0]["offset"] < d.parents[1]["offset"] == log_start(d)
    return d.field == "last_stable_offset" and 0 <= d.kafka < d.kvorum == log_start(d)


@rule
def max_timestamp(d):
    if d.entry["api"] != "ListOffsets" or d.field not in ("offset", "timestamp", "leader_epoch"):
        return False
    request, theirs, ours = d.entry["request"], d.parents[0]["offset"], d.parents[1]["offset"]
    hidden = theirs == -1 and request["isolation_level"]
    return request["topics"][0]["partitions"][0]["timestamp"] == -3 and (hidden or 0 <= theirs < log_start(d)) and not 0 <= ours < log_start(d)


@rule
def time_after_trim(d):
    """Only compaction rolls segments."""
    if d.entry["api"] != "ListOffsets" or d.field not in ("offset", "timestamp", "leader_epoch") or not was_compacted(d):
        return False
    is_time = isinstance(d.entry["request"]["topics"][0]["partitions"][0]["timestamp"], str)
    return is_time and d.parents[0]["offset"] == -1 and 0 < log_start(d) <= d.parents[1]["offset"]


def differs_only_in_deleted_topics(d):
    """Kafka looks up their names, so its errors are those of the new topic, and it may list them apart."""
    theirs, ours = ({(topic["topic_id"], p["partition_index"]): p for topic in entry["response"]["responses"] for p in topic["partitions"]}
                    for entry in (d.entry, d.our_entry))
    deleted = {key for key, p in ours.items() if p["error_code"] == UNKNOWN_TOPIC_ID}
    retriable = (UNKNOWN_TOPIC_OR_PARTITION, NOT_LEADER_OR_FOLLOWER, INCONSISTENT_TOPIC_ID)
    return bool(deleted) and theirs.keys() == ours.keys() and all(
        p["error_code"] in retriable if key in deleted else p == ours[key] for key, p in theirs.items())


@rule
def session_order(d):
    def served(entry):
        return [struct["partition_index"] for struct in structs(entry["response"]) if struct.get("batches")]
    if d.entry["role"] != "session":
        return False
    if is_error(d, "Fetch", (UNKNOWN_TOPIC_OR_PARTITION, INCONSISTENT_TOPIC_ID), [UNKNOWN_TOPIC_ID]):
        return bool(earlier(d, "DeleteTopics"))
    if earlier(d, "DeleteTopics") and d.entry["version"] >= 13 and d.our_entry["response"] and differs_only_in_deleted_topics(d):
        return True
    theirs, ours = served(d.entry), served(d.our_entry)
    return d.field in ("batches", "partitions") and len(theirs) == len(ours) == 1 and theirs != ours


@rule
def kept_producers(d):
    """Kafka may have met the producer again, in a marker or in a later batch of its open transaction."""
    if d.entry["api"] != "DescribeProducers" or not earlier(d, "DeleteRecords"):
        return False
    if d.field == "current_txn_start_offset":
        starts = [struct.get("low_watermark", 0) for entry in earlier(d, "DeleteRecords") for struct in structs(entry["response"])]
        return 0 <= d.kvorum < max(starts) and d.kvorum < d.kafka
    return (d.field, d.kafka) in (("active_producers", ABSENT), ("last_sequence", -1), ("coordinator_epoch", -1))


@rule
def eligible_replicas(d):
    partition = d.parents[1]
    is_cleared = d.field == "last_known_elr" and not d.kafka and d.kvorum == partition["eligible_leader_replicas"]
    return ((d.field == "eligible_leader_replicas" or is_cleared) and
            set(d.kvorum) <= set(partition["replica_nodes"]) - set(partition["isr_nodes"]) and
            bool(earlier(d, "AlterPartitionReassignments") or earlier(d, "IncrementalAlterConfigs")))


@rule
def ten_batches(d):
    def offset(entry):
        return entry["response"]["responses"][0]["partition_responses"][0]["base_offset"]
    return is_error(d, "Produce", [OUT_OF_ORDER_SEQUENCE_NUMBER], [0]) and any(
        e["api"] == "Produce" and e["request"]["topic_data"] == d.entry["request"]["topic_data"] and offset(e) == offset(d.our_entry)
        for e in d.history)


def was_compacted(d):
    return any(e["step"].startswith("compact ") and e["subject"] == d.entry["subject"] for e in d.history)


@rule
def trimmed_records(d):
    if d.field != "records" or d.kvorum != ABSENT or not was_compacted(d):
        return False
    asked = d.entry["request"]
    partitions = {struct["partition"] for struct in structs(asked) if "partition" in struct}
    return any(struct.get("partition_index") in partitions and d.kafka["offset"] < struct.get("low_watermark", 0)
               for entry in earlier(d, "DeleteRecords") for struct in structs(entry["response"]))


@rule
def segment_ends(d):
    """Only compaction rolls segments. The probe that reads a whole log still finds missing batches."""
    if (d.entry["api"], d.field) != ("Fetch", "batches") or not was_compacted(d):
        return False
    extra, shorter = (d.kafka, d.parents[1]["batches"]) if d.kvorum == ABSENT else (d.kvorum, d.parents[0]["batches"])
    return bool(shorter) and extra["base_offset"] > shorter[-1]["last_offset"] and bool(extra["records"])


def fetched_batches(d, partition):
    """Yields all batches that Kafka has served of this partition since its topic was created."""
    for entry in reversed([e for e in d.history if e["subject"] == d.entry["subject"]]):
        if entry["api"] == "first epoch":
            return
        if entry["api"] == "whole log" and entry["request"]["partition"] == partition:
            yield from entry["response"]["batches"]


@rule
def kept_epochs(d):
    if (d.entry["api"], d.field) == ("OffsetForLeaderEpoch", "end_offset") and was_compacted(d):
        (asked,) = d.entry["request"]["topics"][0]["partitions"]
        return 0 <= d.kvorum < d.kafka and all(batch["last_offset"] < d.kvorum for batch in fetched_batches(d, asked["partition"])
                                               if batch["leader_epoch"] <= asked["leader_epoch"])
    return was_compacted(d) and (d.entry["api"], d.field) == ("ListOffsets", "leader_epoch") and d.kafka < d.kvorum


@rule
def last_fetched_epoch(d):
    if not is_error(d, "Fetch", [OFFSET_OUT_OF_RANGE], [0]) or d.entry["version"] < 12 or d.entry["role"] == "session":
        return False
    (asked,) = d.entry["request"]["topics"][0]["partitions"]
    return asked["last_fetched_epoch"] >= 0 and asked["fetch_offset"] <= d.parents[1]["log_start_offset"]


@rule
def mixed_factors(d):
    return is_error(d, "CreatePartitions", [INVALID_REPLICA_ASSIGNMENT], [0]) and earlier(d, "AlterPartitionReassignments") and DIVERGES


@rule
def trim_below_minimum(d):
    return is_error(d, "DeleteRecords", [0], [NOT_ENOUGH_REPLICAS]) and d.entry["brokers"] < 3 and DIVERGES


# Transactions


def has_aborted(d, producer_id):
    """In protocol 1."""
    return any(e["api"] == "EndTxn" and e["subject"] == "txn1" and not e["request"]["committed"] and
               e["request"]["producer_id"] == producer_id for e in d.history)


def follows_abort(d):
    """Whether the transaction of protocol 1 was aborted after its last batch in this partition."""
    for entry in reversed(d.history):
        if entry["api"] == "EndTxn" and entry["subject"] == "txn1" and not entry["request"]["committed"] and succeeded(entry):
            return True
        if (entry["api"] == "Produce" and entry["request"].get("transactional_id") == "txn1" and succeeded(entry) and
                batch_of(entry)["place"] == batch_of(d.entry)["place"]):
            return False
    return False


def repeats_aborted_batch(d):
    """Whether this batch was stored before, and its producer has aborted a transaction since then."""
    aborted = False
    for entry in reversed(d.history):
        request = entry["request"]
        aborted |= (entry["api"], entry["subject"]) == ("EndTxn", "txn1") and not request["committed"] and succeeded(entry)
        if aborted and entry["api"] == "Produce" and succeeded(entry) and request["topic_data"] == d.entry["request"]["topic_data"]:
            return True
    return False


@rule
def abort_resets_sequences(d):
    if d.field == "delete_horizon":  # no empty batch keeps the sequence, so the marker after it can go sooner
        return d.kvorum and d.parents[0]["control"] and has_aborted(d, d.parents[0]["producer_id"])
    if d.entry["api"] == "DescribeProducers":
        return d.field == "last_sequence" and d.kvorum == -1 and has_aborted(d, d.parents[0]["producer_id"])
    if d.entry["api"] != "Produce" or d.entry["request"].get("transactional_id") != "txn1":
        return False
    aborted = has_aborted(d, batch_of(d.entry)["producer_id"])
    is_repeat = repeats_aborted_batch(d)
    if is_repeat and is_error(d, "Produce", [0], [OUT_OF_ORDER_SEQUENCE_NUMBER]):
        return True
    is_repeat &= d.field in ("base_offset", "log_append_time_ms")
    return aborted and ((is_error(d, "Produce", [OUT_OF_ORDER_SEQUENCE_NUMBER], [0]) and follows_abort(d)) or is_repeat) and DIVERGES


@rule
def next_sequence(d):
    if not is_error(d, "Produce", [OUT_OF_ORDER_SEQUENCE_NUMBER], [0]) or not (batch := batch_of(d.entry))["transactional"]:
        return False
    ends = [b["base_sequence"] + len(b["records"]) for b in map(batch_of, earlier(d, "Produce"))
            if all(b[key] == batch[key] for key in ("place", "producer_id", "producer_epoch"))]
    return batch["base_sequence"] == max(ends, default=0) and DIVERGES


@rule
def superseded_offset(d):
    """Whether the difference arises because each open transaction's offset for this partition precedes one that has taken effect."""
    if not is_error(d, "OffsetFetch", [UNSTABLE_OFFSET_COMMIT], [0]):
        return False
    [topic] = [struct for struct in structs(d.entry["response"]) if any(p is d.parents[0] for p in struct.get("partitions", []))]
    pending, newest = {}, -1  # positions in the history: of each producer's offset, and of the one in effect
    for position, entry in enumerate(filter(succeeded, d.history)):
        producer = entry["request"].get("transactional_id")
        if entry["api"] in ("OffsetCommit", "TxnOffsetCommit") and entry["subject"] == d.entry["subject"]:
            (written,) = entry["request"]["topics"]
            if (any(topic.get(key) == written[key] for key in ("name", "topic_id")) and
                    written["partitions"][0]["partition_index"] == d.parents[0]["partition_index"]):
                pending[producer] = position
                newest = pending.pop(None, newest)
        elif entry["api"] in ("EndTxn", "InitProducerId") and producer in pending:
            ended = pending.pop(producer)
            newest = max(newest, ended) if entry["request"].get("committed") else newest
    return bool(pending) and max(pending.values()) < newest


# Groups


@rule
def first_fault(d):
    if is_error(d, "IncrementalAlterConfigs", (INVALID_CONFIG, INVALID_REQUEST), [UNKNOWN_TOPIC_OR_PARTITION]):
        changes = [e["api"] for e in d.history if e["subject"] == d.entry["subject"] and e["api"] in ("first epoch", "DeleteTopics")]
        return changes[-1:] != ["first epoch"]
    if is_error(d, "TxnOffsetCommit", [OFFSET_METADATA_TOO_LARGE], [ILLEGAL_GENERATION]):
        epochs = [e["response"]["member_epoch"] for e in d.history if e["api"] == "ConsumerGroupHeartbeat" and succeeded(e) and
                  e["request"]["member_id"] == d.entry["request"].get("member_id")]
        return bool(epochs) and d.entry["request"]["generation_id_or_member_epoch"] < epochs[-1]
    faults = (INVALID_SESSION_TIMEOUT, INVALID_TRANSACTION_TIMEOUT, UNKNOWN_TOPIC_OR_PARTITION, UNKNOWN_TOPIC_ID)
    return d.entry["role"] != "coordinator" and is_error(d, "JoinGroup InitProducerId OffsetCommit TxnOffsetCommit", faults, [NOT_COORDINATOR])


def has_had_members(d, group):
    for entry in reversed(d.history):
        if entry["subject"] == group and succeeded(entry) and entry["api"] in ("JoinGroup", "ConsumerGroupHeartbeat", "DeleteGroups"):
            return entry["api"] != "DeleteGroups"
    return False


@rule
def unused_group(d):
    """OffsetFetch still shows whether offsets were lost."""
    if d.entry["api"] == "ListGroups":
        return d.kvorum == ABSENT and d.field == "groups" and not has_had_members(d, d.kafka["group_id"])
    unknown = (is_error(d, "DescribeGroups DeleteGroups OffsetDelete", [0], [GROUP_ID_NOT_FOUND]) or
               is_error(d, "OffsetCommit TxnOffsetCommit", [UNKNOWN_MEMBER_ID], [GROUP_ID_NOT_FOUND, ILLEGAL_GENERATION]) or
               (d.field, d.kafka, d.kvorum) == ("group_state", "Empty", "Dead"))
    return unknown and not has_had_members(d, d.entry["subject"])


@rule
def stored_generation(d):
    return (d.field, d.kvorum) == ("member_assignment", "") and d.entry["response"]["groups"][0]["group_state"] == "CompletingRebalance"


@rule
def short_heartbeats(d):
    return d.field == "heartbeat_interval_ms" and SHORTEST_HEARTBEAT_MS <= d.kvorum < d.kafka


@rule
def join_with_subscription(d):
    return is_error(d, "ConsumerGroupHeartbeat", [INVALID_REQUEST], [UNKNOWN_MEMBER_ID]) and d.entry["request"]["member_epoch"] == 0


@rule
def refused_join(d):
    group = d.kvorum.get("group_id") if isinstance(d.kvorum, dict) else d.entry["subject"]
    joins = [(e["api"], succeeded(e)) for e in d.history if e["subject"] == group and e["api"] in ("JoinGroup", "ConsumerGroupHeartbeat")]
    is_gone = (d.entry["api"], d.kafka) == ("ListGroups", ABSENT) or (d.field, d.kafka) in (("error_code", GROUP_ID_NOT_FOUND), ("member_epoch", 2))
    is_gone |= (d.field, d.kafka, d.kvorum) == ("group_state", "Empty", "Dead")  # a commit has created a classic group in its place
    return is_gone and ("ConsumerGroupHeartbeat", True) in joins and joins[-1] == ("JoinGroup", False) and DIVERGES


@rule
def abortable_error(d):
    return is_error(d, "TxnOffsetCommit", [TRANSACTION_ABORTABLE], [INVALID_TXN_STATE]) and d.entry["version"] < 4


@rule
def fenced_init(d):
    """Kafka's abort can show in any field, so this rule comes last."""
    is_open = {}
    for entry in d.history:
        producer = entry["request"].get("transactional_id")
        if succeeded(entry):
            is_open[producer] = entry["api"] in ("Produce", "AddOffsetsToTxn", "TxnOffsetCommit")
        elif (entry["api"], entry["role"]) == ("InitProducerId", "coordinator") and is_open.get(producer) and (
                entry["request"].get("producer_epoch", -1) >= 0):
            return DIVERGES
    return False
