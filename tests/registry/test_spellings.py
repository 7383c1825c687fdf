"""One schema as CI, Java's serializers and other registries spell it."""
import json
import re
import subprocess
from base64 import b64decode, b64encode
from random import Random

import pytest
from confluent_kafka import Producer
from confluent_kafka.schema_registry.common.protobuf import get_inline_tags
from formats import SEED
from google.protobuf.descriptor_pb2 import FileDescriptorProto, FileDescriptorSet
from google.protobuf.descriptor_pool import DescriptorPool
from registries import PATIENCE, body_of, record

PROTO3 = 'syntax = "proto3"; '
MONEY = PROTO3 + "package common; message Money { map<string, int32> parts = 1; message Unit {} }"
JAVA, PYTHON = ({"Confluent-Client-Version": client} for client in ("java/8.2.3", "python/2.16.1"))
TO_MONEY = [{"name": "money.proto", "subject": "money.proto", "version": 1}]


def source_of(random, name, depth=0):
    """Field 1 has the message's name, so a decoded record shows the type that it was read as."""
    values = ["string", name, "common.Money", "common.Money.Unit", "google.protobuf.Timestamp"]
    parts = [f"map<string, {random.choice(values)}> m{n} = {n};" for n in range(2, random.randrange(2, 5))]
    parts += [source_of(random, f"{name}{n}", depth + 1) for n in range(random.randrange(4 - depth))]
    parts += [f"int32 is_{name} = 1;", f"enum E{name} {{ NONE = 0; }}"]
    random.shuffle(parts)
    return f"message {name} {{ {' '.join(parts)} }}\n"


def as_java_spells(message):
    """Fields with full type names, and then all nested types, including the entries of maps."""
    scalars = {5: "int32", 9: "string"}
    parts = ["option map_entry = true;"] * message.options.map_entry
    parts += [f"{'repeated ' * (f.label == f.LABEL_REPEATED)}{f.type_name or scalars[f.type]} {f.name} = {f.number};" for f in message.field]
    parts += [*map(as_java_spells, message.nested_type), *(f"enum {e.name} {{ NONE = 0; }}" for e in message.enum_type)]
    return f"message {message.name} {{ {' '.join(parts)} }}\n"


def positions_in_descriptor(types, path=()):
    found = {}
    for i, message in enumerate(types):
        if not message.options.map_entry:
            found |= {message.name: (*path, i)} | positions_in_descriptor(message.nested_type, (*path, i))
    return found


def positions_in_text(text):
    """As Java counts them."""
    found, path = {}, [-1]
    for name, brace in re.findall(r"message (\w+)|([{}])", text):
        if name:
            path[-1] += 1
            found[name] = tuple(path)
        else:
            path = [*path, -1] if brace == "{" else path[:-1]
    return {name: at for name, at in found.items() if not name.endswith("Entry")}


def spellings_of(random, folder):
    """What a client sends, whether it asks for normalizing, the positions that it writes, and its headers."""
    head = PROTO3 + 'package shop; import "money.proto"; import "google/protobuf/timestamp.proto";\n'
    source = head + source_of(random, "A") + source_of(random, "B", 2)
    (folder / "money.proto").write_text(MONEY)
    (folder / "shop.proto").write_text(source)
    subprocess.run(["protoc", "-oset", "shop.proto"], cwd=folder, check=True, capture_output=True)
    [file] = FileDescriptorSet.FromString((folder / "set").read_bytes()).file
    java, descriptor = head + "".join(map(as_java_spells, file.message_type)), b64encode(file.SerializeToString()).decode()
    folded, compiled = positions_in_text(source), positions_in_descriptor(file.message_type)
    return [(source, False, folded, {}), (java, False, compiled, JAVA), (java, True, folded, JAVA), (descriptor, False, compiled, JAVA),
            (descriptor, True, compiled, PYTHON), (descriptor, True, folded, random.choice([JAVA, {"User-Agent": "Java/17.0.9"}]))]


def test_every_protobuf_message_decodes_as_itself(registry, tmp_path):
    random, names, shared = Random(SEED), [], set()
    registry.admin("topic", "create", "spelled", "-p", "1")
    registry.register("money.proto", MONEY, "PROTOBUF")
    producer = Producer({"bootstrap.servers": registry.cluster.bootstrap(), "enable.idempotence": True})
    for subject in (f"spelled-{n}" for n in range(30)):
        registry.ok("PUT", f"/config/{subject}", {"normalize": random.random() < 0.3})
        spellings, ids = spellings_of(random, tmp_path), set()
        for text, normalize, positions, headers in random.sample(spellings, len(spellings)):
            body = body_of(text, "PROTOBUF", references=TO_MONEY)
            schema_id = registry.ok("POST", f"/subjects/{subject}/versions?normalize={normalize}", body, headers=headers)["id"]
            ids.add(schema_id)
            assert registry.ok("POST", f"/subjects/{subject}?normalize={normalize}", body, headers=headers)["id"] == schema_id
            assert positions_in_text(registry.ok("GET", f"/schemas/ids/{schema_id}")["schema"]) == positions
            served = FileDescriptorProto.FromString(b64decode(registry.ok("GET", f"/schemas/ids/{schema_id}?format=serialized")["schema"]))
            assert positions_in_descriptor(served.message_type) == positions
            for name, at in positions.items():
                producer.produce("spelled", schema_id.to_bytes(5, "big") + bytes(2 * n for n in (len(at), *at)) + b"\x08\x05")
                names.append(name)
        assert (len(ids) == 1) == (spellings[0][2] == spellings[1][2])
        shared.add(len(ids))
    assert producer.flush(PATIENCE) == 0 and shared == {1, 2}
    lines = registry.admin("consume", "spelled", "--exit", "--decode").splitlines()
    assert [json.loads(line).get(f"is_{name}") for name, line in zip(names, lines, strict=True)] == [5] * len(names)


def test_protobuf_source_is_stored_as_it_was_sent(registry):
    text = PROTO3 + "// why\nmessage M{repeated .M.AEntry a=1; message AEntry{option map_entry=true; bool key=1; bool value=2;}}"
    assert registry.ok("GET", f"/schemas/ids/{registry.register('verbatim', text, 'PROTOBUF')}")["schema"] == text


def test_avro_with_references_is_found_with_its_types_inlined(registry):
    cat = record({"name": "a", "type": "int"}, name="c.Cat")
    registry.register("cat", cat)
    schema_id = registry.register("x-value", record({"name": "c", "type": "c.Cat"}), references=[{"name": "c.Cat", "subject": "cat", "version": 1}])
    inlined = record({"name": "c", "type": cat | {"name": "Cat", "namespace": "c"}})
    assert registry.ok("POST", "/subjects/x-value", body_of(inlined))["id"] == registry.register("x-value", inlined) == schema_id
    assert registry.error("POST", "/subjects/x-value", body_of(record({"name": "c", "type": record("a", name="c.Cat")}))) == 40403
    for path in f"/schemas/ids/{schema_id}", "/subjects/x-value/versions/1":
        assert json.loads(registry.ok("GET", f"{path}?format=resolved")["schema"]) == inlined


@pytest.mark.parametrize(("written", "equal", "rounded"), [
    ("18446744073709551615", "1844674407370955161.50e1", "1.8446744073709552e+19"), ("999999999999999.9999", "9999999999999999999E-4", "1000000000000000"),
    ("0.10", "1e-1", None), ("-0.0", "0", None)])
def test_normalizing_keeps_the_numbers_of_a_json_schema(registry, written, equal, rounded):
    def body(number):
        return body_of(f'{{"title": "1.0 e-1", "maximum": {number}, "enum": [true, {{"b": {number}, "a": 1}}]}}', "JSON")
    subject = f"/subjects/number{written}"
    registry.ok("PUT", f"/config/number{written}", {"compatibility": "NONE"})
    if rounded:  # as earlier releases stored it
        old = registry.ok("POST", f"{subject}/versions?normalize=true", body(rounded))["id"]
        assert registry.ok("POST", f"{subject}?normalize=true", body(written))["id"] == old
    added = registry.ok("POST", f"{subject}/versions?normalize=true", body(written))
    assert added["schema"] == f'{{"enum":[true,{{"a":1,"b":{written}}}],"maximum":{written},"title":"1.0 e-1"}}'
    assert registry.ok("POST", f"{subject}/versions?normalize=true", body(equal)) == added
    assert registry.ok("POST", f"{subject}?normalize=true", body(equal))["id"] == added["id"]


def titled(schema):
    return schema | {"title": "old"}, schema | {"title": "new"}


NUMBERS = [{"type": "integer"}, {"type": "number"}]
EVENTS = [{"type": "object", "properties": {f"p{k}": {"type": "string"} for k in range(10)} | {"kind": {"const": n}}} for n in range(200)]
CHANGES = {
    "hyphen": (*titled({"properties": {"a": {"type": "string"}}, "patternProperties": {r"^[\w-.]+$": {"type": "string"}}}), True),
    "events": (*titled({"oneOf": EVENTS}), True),
    "comment": (*titled({"definitions": {"$comment": "x"}}), True),
    "unused": (*titled({"definitions": {"a": {"$ref": "#/definitions/gone"}}}), True),
    "contains": (*({"contains": NUMBERS[0], "minContains": n} for n in (5, 3)), True),
    "overlap": ({"anyOf": NUMBERS}, {"oneOf": NUMBERS}, False),
}


@pytest.mark.parametrize("name", CHANGES)
def test_changes_of_a_json_schema(registry, name):
    old, new, compatible = CHANGES[name]
    registry.register(name, old, "JSON")
    assert registry.ok("POST", f"/compatibility/subjects/{name}/versions", body_of(new, "JSON")) == {"is_compatible": compatible}


def test_an_imported_type_may_move_to_another_package(registry):
    for v in "v1", "v2":
        registry.register(v, PROTO3 + f"package common.{v}; message Money {{ int64 cents = 1; }}", "PROTOBUF")
        registry.register("moved", PROTO3 + f'import "{v}"; message M {{ common.{v}.Money sum = 1; }}', "PROTOBUF",
                          references=[{"name": v, "subject": v, "version": 1}])
    assert registry.ok("GET", "/subjects/moved/versions") == [1, 2]


def test_an_avro_type_may_be_used_before_its_definition(registry):
    def order(first, second):
        return record({"name": "a", "type": first}, {"name": "b", "type": second})
    item = record("x", name="Item")
    assert registry.ok("GET", f"/schemas/ids/{registry.register('ahead', order('Item', item))}/schema") == order(item, "Item")


def test_tags_without_their_import_reach_the_clients_rules(new_registry):
    r = new_registry(1)
    plain, tagged = (PROTO3 + f"message Person {{ string ssn = 2{option}; }}" for option in ("", ' [(confluent.field_meta).tags = "PII"]'))
    number = r.register("text", tagged, "PROTOBUF")
    assert r.ok("GET", f"/schemas/ids/{number}")["schema"] == tagged
    descriptor = r.ok("GET", f"/schemas/ids/{number}?format=serialized")["schema"]
    assert get_inline_tags(DescriptorPool().AddSerializedFile(b64decode(descriptor)).message_types_by_name["Person"].fields[0]) == {"PII"}
    assert r.ok("POST", "/subjects/text", body_of(descriptor, "PROTOBUF"))["id"] == number

    old = r.register("descriptor", plain, "PROTOBUF")  # what earlier releases stored for that descriptor
    assert r.ok("POST", "/subjects/descriptor", body_of(descriptor, "PROTOBUF"))["id"] == old
    new = r.register("descriptor", descriptor, "PROTOBUF")
    assert new != old and "PII" in r.ok("GET", f"/schemas/ids/{new}")["schema"]
    assert [r.ok("POST", "/subjects/descriptor", body_of(text, "PROTOBUF"))["id"] for text in (tagged, descriptor, plain)] == [new, new, old]
