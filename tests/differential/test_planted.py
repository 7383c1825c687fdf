"""The rules of accepted.py do not accept wrong responses. Each wrong response is planted in a copy of Kafka's own."""
import copy

import accepted
import pytest
import verdict
from accepted import structs
from test_comparison import RECORDING, load


def change(api, field, applies, value):
    def plant(entry, _history):
        found = [struct for struct in structs(entry["response"]) if entry["api"] == api and field in struct and applies(struct)]
        for struct in found:
            struct[field] = value
        return found
    return plant


def end_epoch_at_zero(entry, history):
    is_compacted = any(e["step"].startswith("compact ") and e["subject"] == entry["subject"] for e in history)
    return is_compacted and change("OffsetForLeaderEpoch", "end_offset", lambda p: p["end_offset"] > 0, 0)(entry, history)


def store_twice(entry, history):
    """Plants a duplicate: a retried batch is stored again although no abort precedes it."""
    for earlier in reversed(history if entry["api"] == "Produce" and accepted.succeeded(entry) else []):
        if earlier["api"] == "EndTxn" and not earlier["request"]["committed"]:
            break
        if earlier["api"] == "Produce" and accepted.succeeded(earlier) and earlier["request"]["topic_data"] == entry["request"]["topic_data"]:
            return change("Produce", "base_offset", lambda _: True, 10**6)(entry, history)
    return None


PLANTS = {
    "stable": change("OffsetFetch", "error_code", lambda p: p["error_code"] == accepted.UNSTABLE_OFFSET_COMMIT, 0),
    "epochs": end_epoch_at_zero,
    "twice": store_twice,
    "range": change("Fetch", "log_start_offset", lambda p: p["error_code"] == accepted.OFFSET_OUT_OF_RANGE, 7),
    "heartbeats": change("ConsumerGroupHeartbeat", "heartbeat_interval_ms", lambda r: r["heartbeat_interval_ms"] > 0, 1)}


@pytest.fixture(scope="module")
def transcripts():
    return load(RECORDING)["transcripts"]


@pytest.mark.parametrize("name", PLANTS)
def test_a_planted_response_is_caught(transcripts, note, name):
    """An accepted difference could explain a few of the planted responses, so the rules need to catch only nine in ten."""
    planted = caught = 0
    for transcript in transcripts:
        for position, entry in enumerate(transcript):
            if entry["api"] not in ("OffsetFetch", "OffsetForLeaderEpoch", "Produce", "Fetch", "ConsumerGroupHeartbeat"):
                continue
            history = transcript[:position]
            ours = entry | {"response": copy.deepcopy(entry["response"])}
            if PLANTS[name](ours, history):
                found = [verdict.Difference(*d, entry, ours, history) for d in verdict.unequal(entry["response"], ours["response"])]
                if accepted.fenced_init(found[0]):  # after a fenced InitProducerId, the comparison ends at the first difference
                    continue
                planted += 1
                caught += any(accepted.row_for(difference)[0] is None for difference in found)
    note(f"{caught} of {planted}")
    assert planted > 0 and caught >= 0.9 * planted
