"""The brokers read the topic of another registry, take it over, and give it back."""
import itertools
import json
from base64 import b64decode

import pytest
from data import records
from google.protobuf.descriptor_pb2 import FileDescriptorProto
from load import wait_until
from registries import body_of, record
from stores import (
    COMPACT_AT_ONCE,
    OFF,
    TO_MONEY,
    TOPIC,
    WRITERS,
    Writer,
    create_topic,
    history,
    new_id,
    produce,
    restart,
    wait_for_warning,
)

CLEANER = {"log.cleaner.backoff.ms": 50, "log.retention.check.interval.ms": 50}


def inherit(new_registry, written, *configs, settings=None):
    registry = new_registry(1, OFF)
    create_topic(registry, *configs)
    produce(registry, written)
    restart(registry, settings)
    return registry


def log_of(registry):
    return registry.cluster.broker(1).read_log()


@pytest.mark.parametrize("writer", WRITERS)
def test_takeover_and_compaction(new_registry, writer):
    registry = inherit(new_registry, history(writer), settings=CLEANER)
    assert registry.ok("GET", "/subjects") == ["broken", "money", "orders-value", "payments-value"]
    assert registry.register("orders-value", record("a", "b")) == 2
    assert registry.ok("GET", "/schemas/ids/5")["references"] == TO_MONEY
    assert registry.ok("GET", "/schemas/ids/6")["schema"] == "{ no schema"
    assert json.loads(registry.ok("GET", "/schemas/ids/7")["schema"]) == record("c")
    assert registry.error("GET", "/schemas/ids/9") == 40403
    assert [registry.ok("GET", path)["compatibilityLevel"] for path in ("/config", "/config/orders-value")] == ["FULL", "FORWARD"]
    highest = registry.register("orders-value", record("a", "b", "c"))
    assert 9 < highest < 20
    assert "registry" not in registry.admin("status")

    for path in ("/config", "/subjects/orders-value/versions/1", "/subjects/orders-value", "/subjects/orders-value?permanent=true"):
        registry.ok("DELETE", path)
    registry.admin("config", "set", "topic", TOPIC, *COMPACT_AT_ONCE, "--yes")
    levels = itertools.cycle(["NONE", "FULL"])

    def has_tombstones():
        registry.ok("PUT", "/config/money", {"compatibility": next(levels)})
        return any(found["value"] is None for found in records(registry.cluster, TOPIC))
    wait_until("the tombstones are gone", lambda: not has_tombstones(), pause=0.2)
    restart(registry)
    assert registry.ok("GET", "/subjects?deleted=true") == ["broken", "money", "payments-value", "retired"]
    assert registry.ok("GET", "/config/orders-value?defaultToGlobal=true")["compatibilityLevel"] == "BACKWARD"
    assert new_id(registry, "later") > highest


def test_each_of_two_inherited_spellings_is_found(new_registry):
    twins = [f'syntax = "proto3";\npackage p;\n\nmessage A {{}}\nmessage B {{\n  {name} a = 1;\n}}\n' for name in ("A", ".p.A")]
    other = Writer("confluent")
    for version, text in enumerate(twins, 1):
        other.schema("twins", version, version, text, schemaType="PROTOBUF")
    registry = inherit(new_registry, other.records)
    for version, text in enumerate(twins, 1):
        for sent in text, " ".join(text.split()):
            assert registry.ok("POST", "/subjects/twins", body_of(sent, "PROTOBUF"))["version"] == version


@pytest.mark.parametrize(("text", "value"), [
    ("message M { int32 userid = 1; int32 user_id = 2; }", {"userid": 1, "user_id": 2}),
    ('import "validate/validate.proto"; message M { int32 a = 1 [(validate.rules).int32.gt = 0]; }', {"a": 1}),
    ('import "confluent/meta.proto"; message M { int32 a = 1 [(confluent.field_meta).tags = ["PII","X"]]; }', {"a": 1}),
    ("enum A { UNKNOWN = 0; } enum B { UNKNOWN = 0; } message M { A a = 1; B b = 2; }", {"a": "UNKNOWN", "b": "UNKNOWN"})],
    ids=["names", "import", "list", "enums"])
def test_protobuf_that_protoc_refuses_is_usable(registry, request, text, value):
    name, text = request.node.callspec.id, 'syntax = "proto3"; ' + text
    schema_id = new_id(registry, f"before_{name}") + 100
    registry.ok("PUT", f"/mode/{name}", {"mode": "IMPORT"})
    registry.register(name, text, "PROTOBUF", id=schema_id)
    registry.ok("DELETE", f"/mode/{name}")
    assert registry.ok("GET", f"/schemas/ids/{schema_id}")["schema"] == text
    file = FileDescriptorProto.FromString(b64decode(registry.ok("GET", f"/schemas/ids/{schema_id}?format=serialized")["schema"]))
    assert [field.name for field in file.message_type[0].field] == list(value)
    registry.admin("topic", "create", name, "-p", "1")
    registry.admin("produce", name, "--schema", name, lines=[json.dumps(value)])
    assert json.loads(registry.admin("consume", name, "--exit", "--decode")) == value
    assert registry.register(name, text + " message Added {}", "PROTOBUF") > schema_id
    assert "0 problems" in registry.admin("schema", "verify")


def test_what_will_not_work_is_listed_before_the_takeover(new_registry):
    def event(fields):
        return f'syntax = "proto3";\n\nmessage Event {{\n  {fields}\n}}\n'
    tags, paid = "map<string, string> tags = 1;", "\n\n  message Paid {\n  }"
    entry = "repeated .Event.TagsEntry tags = 1; message TagsEntry { option map_entry = true; string key = 1; string value = 2; }"
    other = Writer("confluent")
    for n, (subject, text) in enumerate({"safe": event(tags), "folded": event(tags + paid), "edition": 'edition = "2023";'}.items(), 1):
        other.schema(subject, 1, n, text, schemaType="PROTOBUF")
    other.schema("default", 1, 4, record({"name": "a", "type": "int", "default": None}))
    other.schema(":.test:a", 1, 5, record())
    other.write("CONFIG", "nickname", {"alias": "safe"})
    other.write("CONFIG", "major", {"compatibilityLevel": "FULL", "compatibilityGroup": "major"})
    other.write("CONFIG", None, {"compatibilityLevel": "BACKWARD", "validateFields": False})
    registry = new_registry(1, OFF)
    create_topic(registry)
    produce(registry, other.records)
    found = {p["subject"]: p["problem"] for p in json.loads(registry.admin.run("schema", "verify", "-o", "json", code=10).stdout)["problems"]}
    expected = {None: "contexts", "nickname": "alias", "major": "compatibilityGroup", "folded": "Event.Paid", "edition": "editions", "default": "next version"}
    assert found.keys() == expected.keys() and all(words in found[subject] for subject, words in expected.items()), found
    assert "auto.register.schemas=false" in found["folded"]

    restart(registry)
    wait_for_warning(registry, "kvorum schema verify")
    for subject in "nickname", "major":
        registry.admin("schema", "config", subject, "--compatibility", "default")
    wait_for_warning(registry, "kvorum schema verify", present=False)
    assert registry.register("safe", event(entry), "PROTOBUF") == 1
    assert registry.register("folded", event(f"{tags} message Paid {{}}"), "PROTOBUF") == 2
    registry.admin("topic", "create", "events", "-p", "1")
    registry.admin("produce", "events", "--schema", "folded", lines=["{}"])
    assert "schema 2: Event.Paid" in registry.admin.run("consume", "events", "--exit", "--decode").stderr
    assert registry.register("folded", event(entry + paid), "PROTOBUF") > 4
    registry.ok("PUT", "/mode/copy", {"mode": "IMPORT"})
    assert registry.ok("POST", "/subjects/copy/versions", registry.ok("GET", "/schemas/ids/3?format=serialized") | {"id": 3})["id"] == 3


def test_only_one_registry_writes(new_registry, tmp_path):
    registry = new_registry(1, OFF)
    other = Writer("karapace")
    create_topic(registry)
    for version, field in enumerate(["first", "second"], 1):
        other.schema("orders-value", version, version, record(field))
        produce(registry, other.records[-1:])
        assert (f"event=loaded tp={TOPIC}" in log_of(registry)) == (version > 1)  # only once somebody has asked
        assert field in registry.admin("schema", "get", "orders-value")
    (tmp_path / "new.avsc").write_text(json.dumps(record("third")))
    assert "kvorum.registry.listener" in registry.admin("schema", "add", "orders-value", str(tmp_path / "new.avsc"), code=1)
    assert "not found" in registry.admin.run("schema", "get", "--id", "99", code=None).stderr
    assert len(records(registry.cluster, TOPIC)) == 2

    restart(registry)
    assert "POLICY_VIOLATION" in registry.admin("produce", TOPIC, "--key", "k", "--value", "v", code=1)
    third = registry.register("orders-value", record("third"))
    assert f'subject="orders-value" version=3 id={third}' in log_of(registry)

    restart(registry, OFF)
    other.schema("orders-value", 4, 30, record("fourth"))
    produce(registry, other.records[-1:])
    restart(registry)
    assert new_id(registry, "back") > 30


def test_status_names_what_is_wrong_with_the_topic(new_registry):
    other = Writer("confluent")
    other.schema("a", 1, 1, record("a"))
    other.schema("b", 1, 1, record("b"))
    other.schema(":.test:a", 1, 50, record("c"))
    registry = new_registry(1, OFF)
    registry.admin("topic", "create", TOPIC, "-p", "1")
    produce(registry, [*other.records, ("some", "text")])
    restart(registry)
    remedy = f"config set topic {TOPIC} cleanup.policy=compact"
    for words in (remedy, "the last at offset 3", "contexts", "different schemas with id 1"):
        wait_for_warning(registry, words)
    assert registry.ok("GET", "/subjects") == ["a", "b"]
    assert registry.error("POST", "/subjects/c/versions", body_of(record())) == 42205
    registry.admin(*remedy.split(), "--yes")
    for path in ("/subjects/b", "/subjects/b?permanent=true"):
        registry.ok("DELETE", path)
    for words in (remedy, "different schemas"):
        wait_for_warning(registry, words, present=False)
    registry.admin("topic", "rm", TOPIC, "--yes")
    registry.admin("topic", "create", TOPIC, "-p", "2", "-c", "cleanup.policy=compact")
    wait_for_warning(registry, "more than one partition")
    assert registry.error("POST", "/subjects/c/versions", body_of(record())) == 42205


def test_a_full_registry_serves_all_that_it_has(new_registry):
    other = Writer("confluent")
    for n in range(1, 301):
        other.schema(f"s{n:03}", 1, n, record() | {"doc": f"{n:10000}"})
    registry = inherit(new_registry, other.records, settings={"kvorum.registry.max.bytes": 1 << 20})
    assert [found["id"] for found in registry.ok("GET", "/schemas?limit=-1")] == list(range(1, 301))  # several pages
    assert [found["id"] for found in registry.ok("GET", "/schemas?offset=240&limit=10")] == list(range(241, 251))
    assert registry.error("POST", "/subjects/new/versions", body_of(record())) == 42205
    wait_for_warning(registry, "kvorum.registry.max.bytes")
    assert registry.ok("DELETE", "/subjects/s001") == [1]


def test_a_topic_beyond_the_memory_is_not_loaded(new_registry):
    other = Writer("confluent")
    for n in range(1, 41):
        other.schema(f"s{n}", 1, n, record() | {"doc": f"{n:500000}"})
    small = {"kvorum.memory.max.bytes": 64 << 20}
    registry = inherit(new_registry, other.records, settings=small)
    assert len(registry.ok("GET", "/subjects")) == 40
    broker = registry.cluster.broker(1)
    broker.kill()
    registry.configure(broker, small | {"kvorum.registry.max.bytes": 1})
    broker.start()
    wait_for_warning(registry, "Raise kvorum.registry.max.bytes")
    assert registry.request("GET", "/schemas/ids/40").status == 503
