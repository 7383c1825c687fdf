"""kvorum consume --decode and kvorum produce --schema. The expected bytes follow the formats' specifications."""
import base64
import json
import struct
import subprocess

import pytest
from confluent_kafka import Producer
from load import wait_until
from registries import PATIENCE, record

ORDER = '{"id":7,"total":19.99}'
TOTAL = struct.pack("<d", 19.99)
AVRO = record({"name": "id", "type": "int"}, {"name": "total", "type": "double"})
PROTOBUF = 'syntax = "proto3"; package shop; message Order { int32 id = 1; double total = 2; } message Refund { string why = 1; }'
JSON = {"type": "object", "properties": {"id": {"type": "integer"}}}


def framed(schema_id, payload):
    return struct.pack(">bi", 0, schema_id) + payload


def stored(r, field="value"):
    return r[field].encode() if field in r else base64.b64decode(r[f"{field}_base64"])


def read(registry, topic):
    return [json.loads(line) for line in registry.admin("consume", topic, "-e", "--decode", "-o", "json").splitlines()]


def write(registry, topic, values):
    producer = Producer({"bootstrap.servers": registry.cluster.bootstrap(), "enable.idempotence": True})
    for value in values:
        producer.produce(topic, value, "plain", partition=0)
    assert producer.flush(PATIENCE) == 0


@pytest.mark.parametrize("kind", ["AVRO", "PROTOBUF", "JSON"])
def test_each_format_until_a_line_does_not_fit(registry, kind):
    schema, payload = {"AVRO": (AVRO, b"\x0e" + TOTAL), "PROTOBUF": (PROTOBUF, b"\0\x08\x07\x11" + TOTAL), "JSON": (JSON, ORDER.encode())}[kind]
    schema_id = registry.register(f"{kind}-value", schema, kind)
    error = registry.admin("produce", kind, "--schema", f"{kind}-value", lines=[f"\ufeff{ORDER}\r", '{"id":"x","total":1}', ORDER], code=1)
    assert "id" in error.split("value of line 2")[1]
    [r] = read(registry, kind)
    assert (stored(r), r["value_schema_id"], r["value_decoded"]) == (framed(schema_id, payload), schema_id, json.loads(ORDER))
    assert registry.admin.read(kind, "--decode") == [ORDER]
    assert ORDER in registry.admin("consume", kind, "-e", "--decode", "-o", "json")


def test_keys_tombstones_versions_messages_and_references(registry):
    key = registry.register("urn:shop:key", '"string"')
    shared = registry.register("shared", PROTOBUF, "PROTOBUF")
    registry.register("outer", 'syntax = "proto3"; import "shop.proto"; message Outer { shop.Order order = 1; }', "PROTOBUF",
                      references=[{"name": "shop.proto", "subject": "shared", "version": 1}])
    registry.register("shared", PROTOBUF + " message Later {}", "PROTOBUF")
    registry.admin("topic", "create", "mixed", "-p", "1", "-c", "cleanup.policy=compact")
    produce = "produce", "mixed", "-p", "0", "--schema-key", "urn:shop:key", "--schema"
    registry.admin(*produce, "shared:1:Refund", "-K", r"\t", lines=['"a"\t{"why":"late"}'])
    registry.admin(*produce, "outer:latest", "--key", '"b"', "--value", f'{{\n"order": {ORDER}}}')
    registry.admin(*produce, "outer", "--key", '"a"', "--tombstone")
    registry.ok("DELETE", "/subjects/outer")
    assert registry.admin.read("mixed", "--decode", form=r"%k %v\n") == ['"a" {"why":"late"}', f'"b" {{"order":{ORDER}}}', '"a" ']
    first, _, last = read(registry, "mixed")
    assert (stored(first, "key"), stored(first)) == (framed(key, b"\x02a"), framed(shared, b"\x02\x02\x0a\x04late"))
    assert (last["key_schema_id"], last["key_decoded"], {k: v for k, v in last.items() if "value" in k}) == (key, "a", {"value": None})


def test_records_are_copied_by_their_schema(registry):
    """Other subjects stand in for the registry of another cluster, where the schemas have other ids."""
    fields = [{"name": "id", "type": "long"}, {"name": "value_decoded", "type": "string"}]
    text = '{"id":9007199254740993,"value_decoded":"\\",:{"}'
    registry.register("live-value", record(*fields))
    registry.register("live-key", '"long"')
    key, value = registry.register("staging-key", '["null","long"]'), registry.register("staging-value", record(*fields) | {"doc": "copy"})
    registry.admin("produce", "live", "--schema", "live-value", "--schema-key", "live-key", "--key", "9007199254740995", "--value", text, "--header", "trace=1")
    line = registry.admin("consume", "live", "-e", "--decode", "-o", "jsonl").strip()
    # Newer serializers put the id into a header.
    lines = [line.replace('"headers":[', '"headers":[{"key":"__value_schema_id","value":"old"},'), '{ "key" : "1" , "value" : null }']
    copy = "produce", "staging", "-p", "0", "--input", "jsonl", "--schema", "staging-value", "--schema-key", "staging-key"
    assert "warning" not in registry.admin.run(*copy, lines=lines).stderr
    assert registry.admin.read("staging", "--decode", form=r"%k %v %h\n") == [f"9007199254740995 {text} trace=1", "1  "]
    assert [read(registry, "staging")[0][f"{field}_schema_id"] for field in ("key", "value")] == [key, value]
    assert "Add --decode" in registry.admin(*copy, lines=registry.admin("consume", "live", "-e", "-o", "jsonl").splitlines(), code=1)
    said = registry.admin.run("produce", "verbatim", "--input", "jsonl", lines=[line, line]).stderr
    assert said.count("keep their schema ids") == 1
    assert [stored(r) for r in read(registry, "verbatim")] == [stored(json.loads(line))] * 2


def test_mistakes_send_nothing(registry):
    registry.register("strict", AVRO)
    registry.register("messages", PROTOBUF, "PROTOBUF")
    for flag, choice, code in [("--schema", "missing", 3), ("--schema", "strict:2", 3), ("--schema", "strict:0", 3), ("--schema", "strict:1:Order", 2),
                               ("--schema", "messages:1:Missing", 1), ("--schema-key", "strict", 2)]:
        registry.admin("produce", "strict", flag, choice, lines=[ORDER], code=code)
    for line in "", "{", ORDER + "x", "[" * 100000:
        assert "line 1" in registry.admin("produce", "strict", "--schema", "strict", lines=[line], code=1)
    assert read(registry, "strict") == []


def test_what_cannot_be_decoded_stays_raw(registry):
    schema_id = registry.register("raw-value", '"string"')
    values = [framed(schema_id, b"\x7ex"), b"text", b"", *(framed((1 + i // 100 << 16) + 20 + i % 100, b"x") for i in range(300))]
    write(registry, "raw", [*values, framed(schema_id, b"\x02x")])
    *bad, good = read(registry, "raw")
    assert [stored(r) for r in bad if r["value_decode_error"] and "value_decoded" not in r] == values
    assert good["value_decoded"] == "x" and "key_decode_error" not in good
    done = registry.admin.run("consume", "raw", "-e", "--decode")
    assert "\ntext\n\n" in done.stdout and done.stdout.endswith('\n"x"\n')
    warnings = done.stderr.splitlines()
    assert len(warnings) == 11 and "offset 3 of raw-0 is not decoded: cannot load schema 65556" in warnings[3] and "303" in warnings[10]


def test_an_unavailable_registry_delays_only_the_first_record(new_registry):
    registry = new_registry()
    registry.admin("topic", "create", "_schemas", "-p", "1", "-r", "1", "-c", "cleanup.policy=compact", "-c", "min.insync.replicas=1")
    registry.admin("topic", "create", "orders", "-p", "1", "-r", "3")
    registry.leader().kill()
    write(registry, "orders", [framed(i + 1, b"x") for i in range(100)])
    lines = registry.admin.run("consume", "orders", "-n", "100", "--decode", "-o", "json", timeout="5s").stdout.splitlines()
    assert ["has no leader" in json.loads(line)["value_decode_error"] for line in lines] == [True] * 100, lines[0]


@pytest.mark.layouts(["separate-mtls"])
def test_the_acls_of_the_topic_suffice(new_registry):
    registry = new_registry()

    def stranger(*words):
        return subprocess.run([registry.admin.binary, *words, "-b", registry.cluster.bootstrap(), "--timeout", "30s",
                               *registry.cluster.credentials.command_flags("stranger")], capture_output=True, text=True, check=False)
    registry.register("orders-value", AVRO)
    registry.register("secret-value", record("salary"))
    registry.admin("produce", "orders", "-p", "0", "--schema", "secret-value", "--value", "{}")
    registry.admin("acl", "allow", "User:stranger", "read,write", "topic:orders")
    wait_until("the ACL", lambda: stranger("produce", "orders", "-p", "0", "--schema", "orders-value", "--value", ORDER).returncode == 0, PATIENCE)
    assert stranger("produce", "orders", "--schema", "secret-value", "--value", "{}").returncode == 5
    output = wait_until("the records", lambda: stranger("consume", "orders", "-P", "0", "-n", "2", "--decode", "-o", "json").stdout, PATIENCE)
    hidden, own = map(json.loads, output.splitlines())
    assert hidden["value_decode_error"] and "salary" not in output
    assert own["value_decoded"] == json.loads(ORDER)
