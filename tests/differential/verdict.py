"""Compares two transcripts of one script, and sorts their differences into accepted ones and others."""
import json
from collections import Counter
from dataclasses import dataclass, field
from itertools import zip_longest

import accepted
from accepted import ABSENT

IDENTITIES = ("index", "partition_index", "base_offset", "offset", "name", "topic", "node_id", "group_id", "transactional_id", "member_id",
              "first_offset", "producer_id")


@dataclass
class Difference:
    path: str  # of the field in the response, without indexes
    kafka: object
    kvorum: object
    parents: tuple  # the structs that have the field, Kafka's first
    entry: dict  # Kafka's, in its transcript
    our_entry: dict
    history: list  # Kafka's earlier entries

    @property
    def field(self):
        return self.path.rpartition(".")[2]

    @property
    def kind(self):
        """The same for differences that probably have one cause."""
        values = (self.kafka, self.kvorum)
        shown = values if self.field.endswith("error_code") else [v if v in (None, ABSENT) else "…" for v in values]
        return f"{self.entry['api']} ({self.entry['role']}) {self.path}: Kafka {shown[0]}, Kvorum {shown[1]}"

    def __str__(self):
        return (f"{self.kind}\n  step:    {self.entry['step']}\n  request: v{self.entry['version']} {brief(self.entry['request'])}\n"
                f"  Kafka:   {brief(self.kafka)} in {brief(self.parents[0])}\n  Kvorum:  {brief(self.kvorum)} in {brief(self.parents[1])}")


def brief(value, limit=500):
    text = json.dumps(value)
    return text if len(text) <= limit else text[:limit] + "…"


def paired(theirs, ours):
    """Items of two lists, by the field that identifies them if there is one."""
    items = theirs + ours
    for key in IDENTITIES:
        if all(isinstance(item, dict) and key in item for item in items):
            left, right = ({item[key]: item for item in side} for side in (theirs, ours))
            if (len(left), len(right)) == (len(theirs), len(ours)) and [k for k in left if k in right] == [k for k in right if k in left]:
                return [(left.get(k, ABSENT), right.get(k, ABSENT)) for k in left | right]
    return zip_longest(theirs, ours, fillvalue=ABSENT)


def unequal(theirs, ours, path="", parents=(None, None)):
    """(path, Kafka's value, Kvorum's, their parents). Different errors explain the other fields of their struct."""
    if theirs == ours:
        return
    if isinstance(theirs, dict) and isinstance(ours, dict):
        for key in ["error_code"] if theirs.get("error_code") != ours.get("error_code") else theirs | ours:
            yield from unequal(theirs.get(key, ABSENT), ours.get(key, ABSENT), f"{path}.{key}".lstrip("."), (theirs, ours))
    elif (isinstance(theirs, list) and isinstance(ours, list) and all(isinstance(item, dict) for item in theirs + ours) and
          not path.endswith("aborted_transactions") and (len(theirs) == len(ours) or not path.endswith("synonyms"))):
        for pair in paired(theirs, ours):
            yield from unequal(*pair, path, parents)
    else:
        yield path, theirs, ours, parents


@dataclass
class Verdict:
    unaccepted: list = field(default_factory=list)
    rows: Counter = field(default_factory=Counter)  # how often each row accepted a difference
    compared: int = 0  # responses
    left_out: int = 0  # because an earlier difference has given the clusters different states
    kafka_stuck: str = ""  # why Kafka's transcript ends early


def by_step(transcript):
    steps = {}
    for entry in transcript:
        steps.setdefault(entry["step"], []).append(entry)
    return steps


def compare(kafka, kvorum):
    verdict, ours, history = Verdict(), by_step(kvorum), []
    for step, entries in by_step(kafka).items():
        for theirs, our in zip_longest(entries, ours.get(step, [])):
            if theirs and theirs["api"] == "stuck":
                verdict.kafka_stuck = f"{step}: {theirs['response']['why']}"
                return verdict
            if not our and kvorum[-1]["api"] == "stuck":
                our = kvorum[-1]
            if not theirs or not our or any(theirs[key] != our[key] for key in ("api", "version", "role")):
                asked = [entry and {key: entry[key] for key in ("api", "version", "role", "response")} for entry in (theirs, our)]
                verdict.unaccepted.append(Difference("(course of the step)", *asked, (None, None), theirs or our, our or theirs, history))
                verdict.left_out = len(kafka) - verdict.compared
                return verdict
            verdict.compared += 1
            diverged = False
            for found in unequal(theirs["response"], our["response"]):
                difference = Difference(*found, theirs, our, history[:])
                row, diverges = accepted.row_for(difference)
                if row:
                    verdict.rows[row] += 1
                    diverged |= diverges
                else:
                    verdict.unaccepted.append(difference)
            if diverged:
                verdict.left_out = len(kafka) - verdict.compared
                return verdict
            history.append(theirs)
    if kvorum[-1]["api"] == "stuck":  # in a step that has no entries on Kafka
        verdict.unaccepted.append(Difference("(course of the step)", None, kvorum[-1]["response"], (None, None), kvorum[-1], kvorum[-1], history))
    return verdict
