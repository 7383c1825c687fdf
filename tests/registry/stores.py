"""The topic _schemas as other registries write it. The records follow their formats, and are not captured from those programs."""
import itertools
import json

from load import wait_until
from registries import record

TOPIC = "_schemas"
OFF = {"kvorum.registry.listener": ""}
WRITERS = ("confluent", "karapace", "redpanda")
COMPACT_AT_ONCE = ("segment.ms=100", "min.cleanable.dirty.ratio=0", "delete.retention.ms=0")
MONEY = 'syntax = "proto3";\nmessage Money { int64 cents = 1; }\n'
PAYMENT = 'syntax = "proto3";\nimport "money.proto";\nmessage Payment { Money sum = 1; }\n'
TO_MONEY = [{"name": "money.proto", "subject": "money", "version": 1}]


def text(value):
    return json.dumps(value, separators=(",", ":"))


class Writer:
    """Collects (key, value) as texts, from offset 0 on."""

    def __init__(self, kind):
        self.kind, self.records = kind, []

    def write(self, keytype, subject, value, behind=0, **more):
        key = {"keytype": keytype, "subject": subject, **more, "magic": int(keytype == "SCHEMA")}
        if self.kind == "karapace":  # Karapace's earlier order of members, which it keeps for an existing topic
            key["keytype"] = key.pop("keytype")
        elif subject is None:
            del key["subject"]
        if self.kind == "redpanda":
            key |= {"seq": len(self.records) - behind, "node": 1}
        self.records.append((text(key), value and text(value)))
        return text(key)

    def schema(self, subject, version, schema_id, schema, behind=0, **more):
        return self.write("SCHEMA", subject, {"subject": subject, "version": version, "id": schema_id, "deleted": False,
                                              "schema": schema if isinstance(schema, str) else text(schema), **more}, behind, version=version)


def history(kind):
    """The highest id is 9, and its schema was deleted permanently."""
    w = Writer(kind)
    w.write("NOOP", None, None)
    w.write("CONFIG", None, {"compatibilityLevel": "FULL"})
    w.schema("orders-value", 1, 1, record("a"))
    w.schema("orders-value", 2, 2, record("a", "b"))
    if kind == "redpanda":
        w.schema("orders-value", 2, 2, record("lost_the_race"), behind=1)
    w.write("CONFIG", "orders-value", {"compatibilityLevel": "FORWARD"})
    w.schema("money", 1, 4, MONEY, schemaType="PROTOBUF")
    w.schema("payments-value", 1, 5, PAYMENT, schemaType="PROTOBUF", references=TO_MONEY)
    w.schema("broken", 1, 6, "{ no schema")
    w.schema("retired", 1, 7, record("c"))
    w.write("DELETE_SUBJECT", "retired", {"subject": "retired", "version": 1})
    keys = [w.schema("erased", 1, 9, record("d"), deleted=deleted) for deleted in (False, True)]
    return w.records + [(key, None) for key in dict.fromkeys(keys)]


def create_topic(registry, *configs):
    registry.admin("topic", "create", TOPIC, "-p", "1", *(word for c in ("cleanup.policy=compact", *configs) for word in ("-c", c)))


def produce(registry, records):
    for tombstones, run in itertools.groupby(records, lambda found: found[1] is None):
        if tombstones:
            for key, _ in run:
                registry.admin("produce", TOPIC, "--key", key, "--tombstone")
        else:
            registry.admin("produce", TOPIC, "-K", "|", "--codec", "lz4", lines=map("|".join, run))


def restart(registry, settings=None):
    for broker in registry.cluster.brokers:
        broker.kill()
        registry.configure(broker, settings)
    for broker in registry.cluster.brokers:
        broker.start()
    wait_until("a healthy cluster", lambda: registry.bench.healthy(registry.cluster))


def new_id(registry, name):
    """Registers a schema and a subject of that name."""
    return registry.register(name, record(name=name))


def wait_for_warning(registry, words, present=True):
    wait_until(f"status and '{words}'", lambda: " ".join(registry.admin("status", code=None).split()),
               pause=0.2, accept=lambda status: (words in status) == present)
