"""Generated Protobuf schemas and records, against protoc and Google's library for Python."""
import importlib
import json
import pkgutil
import subprocess
from base64 import b64decode, b64encode
from random import Random

import google.type
from formats import SEED, framed, ours, unframed
from google.protobuf import (
    descriptor_pb2,
    descriptor_pool,
    json_format,
    message_factory,
)

KEYS = ["int32", "int64", "uint32", "uint64", "sint32", "sint64", "fixed32", "fixed64", "sfixed32", "sfixed64", "bool", "string"]
WELL_KNOWN = {
    "Timestamp": ["1970-01-01T00:00:00Z", "2026-02-28T23:59:59.120+02:00", "0001-01-01T00:00:00.000000001Z"],
    "Duration": ["0s", "1.5s", "315576000000.000001s"],
    "Struct": [{}, {"a": [1.5, None, {"b": True}]}],
    "Value": ["text", 2.5, False, [[]]],
    "Int64Value": ["0", "-5"],
    "FloatValue": [0, 0.25],
    "StringValue": ["", "x"],
}
TYPES = [*KEYS, "float", "double", "bytes", "E", "E", "M0", "M1", "M1.Inner", *("google.protobuf." + name for name in WELL_KNOWN)]


def message_text(random, name, syntax):
    numbers = iter(random.sample([*range(1, 30), 2047, 2048, 536870911], 20))

    def field(kind):
        number = next(numbers)
        option = random.choice(["", "", " [deprecated = true]", f' [json_name = "j{number}"]'])
        if kind.startswith("repeated") and kind.endswith(("32", "64")):
            option = random.choice(["", " [packed = true]", " [packed = false]"])
        return f"{kind} f_x{number} = {number}{option};"

    parts = [message_text(random, "Inner", syntax)] if name != "Inner" else ['reserved 40 to 50, 60; reserved "gone";']
    for i in range(random.randrange(1, 8)):
        label = random.choice(["optional", "repeated", "map", "oneof", "" if syntax == 3 else "group"])
        kind = random.choice(TYPES)
        if label == "oneof":
            parts.append(f"oneof o{i} {{ {field(kind)} {field(random.choice(TYPES))} }}")
        elif label == "group":
            parts.append(f"repeated group G{i} = {next(numbers)} {{ {field('optional ' + kind)} }}")
        else:
            parts.append(field(f"map<{random.choice(KEYS)}, {kind}>" if label == "map" else f"{label} {kind}"))
    random.shuffle(parts)
    return f"message {name} {{ {' '.join(parts)} }}\n"


def file_text(random, package):
    syntax = random.choice([2, 3, 3])
    return (f'syntax = "proto{syntax}"; package {package}; option java_package = "a.b"; enum E {{ A = 0; C = 7; B = -1; }}\n'
            + "".join(f'import "google/protobuf/{name}.proto";\n' for name in ("timestamp", "duration", "struct", "wrappers"))
            + message_text(random, "M0", syntax) + message_text(random, "M1", syntax))


def value_of(random, field, depth):
    if field.message_type:
        return message_of(random, field.message_type, depth + 1)
    if field.enum_type:
        return random.choice(field.enum_type.values).name
    if field.type == field.TYPE_BYTES:
        return b64encode(random.randbytes(random.randrange(5))).decode()
    return random.choice({
        field.CPPTYPE_INT32: [0, -1, -2**31, random.getrandbits(31)],
        field.CPPTYPE_UINT32: [0, 2**32 - 1, 300],
        field.CPPTYPE_INT64: [0, -1, str(-2**63), random.getrandbits(63)],
        field.CPPTYPE_UINT64: [0, 128, str(2**64 - 1)],
        field.CPPTYPE_FLOAT: [0, 0.1, "-Infinity", random.random()],
        field.CPPTYPE_DOUBLE: [0, 1e300, "NaN", random.random()],
        field.CPPTYPE_BOOL: [False, True],
        field.CPPTYPE_STRING: ["", "é€😀\n", "x" * 200],
    }[field.cpp_type])


def message_of(random, descriptor, depth=0):
    if descriptor.name in WELL_KNOWN:
        return random.choice(WELL_KNOWN[descriptor.name])
    members = {}
    for field in descriptor.fields:
        if depth > 2 or random.random() < 0.3:
            continue
        if field.message_type and field.message_type.GetOptions().map_entry:
            key, item = field.message_type.fields
            # At most one entry, because their order is not defined.
            value = {str(value_of(random, key, depth)).lower(): value_of(random, item, depth)}
        elif field.is_repeated:
            value = [value_of(random, field, depth) for _ in range(random.randrange(3))]
        else:
            value = value_of(random, field, depth)
        members[(field.containing_oneof or field).name] = random.choice([field.name, field.json_name]), value
    return dict(members.values())


def as_json(message):
    return json_format.MessageToDict(message, always_print_fields_with_no_presence=True, preserving_proto_field_name=True)


def compile_files(folder, count):
    """Returns the texts, protoc's descriptors of them, and a pool."""
    random = Random(SEED)
    texts = {f"p{i}.proto": file_text(random, f"p{i}") for i in range(count)}
    for name, text in texts.items():
        (folder / name).write_text(text)
    subprocess.run(["protoc", "--include_imports", "-oset", *texts], cwd=folder, check=True, capture_output=True)
    files = descriptor_pb2.FileDescriptorSet.FromString((folder / "set").read_bytes()).file
    pool = descriptor_pool.DescriptorPool()
    for file in files:
        pool.Add(file)
    return list(texts.values()), [file for file in files if file.name in texts], pool


def move_entries_last(types):
    for message in types:
        message.nested_type.sort(key=lambda nested: nested.options.map_entry)
        move_entries_last(message.nested_type)


def test_printing_keeps_the_descriptor_of_protoc(tmp_path):
    def check(schemas):
        first = ours("PROTOBUF", ({"schema": schema} for schema in schemas))
        for file, got in zip(files, ours("PROTOBUF", ({"schema": got["canonical"]} for got in first)), strict=True):
            file.name = "default"
            assert descriptor_pb2.FileDescriptorProto.FromString(b64decode(got["serialized"])) == file
        return [got["normalized"] for got in first]

    texts, files, _ = compile_files(tmp_path, 100)
    check(b64encode(file.SerializeToString()).decode() for file in files)
    for file in files:
        move_entries_last(file.message_type)
    assert check(texts) == check(b64encode(file.SerializeToString()).decode() for file in files)


def test_records_are_those_of_the_library(tmp_path):
    random = Random(SEED)
    texts, files, pool = compile_files(tmp_path, 200)
    requests, expected = [], []
    for file, printed in zip(files, ours("PROTOBUF", ({"schema": text} for text in texts)), strict=True):
        inner = [nested.name for nested in file.message_type[1].nested_type if not nested.options.map_entry].index("Inner")
        name, positions = random.choice([("M0", b"\0"), ("M1", b"\2\2"), ("M1.Inner", bytes([4, 2, 2 * inner]))])
        message = message_factory.GetMessageClass(pool.FindMessageTypeByName(f"{file.package}.{name}"))
        values = [message_of(random, message.DESCRIPTOR) for _ in range(10)]
        records = [json_format.ParseDict(value, message()).SerializeToString(deterministic=True) for value in values]
        # Concatenation merges messages. Field 100 is unknown.
        merged = records + [a + b"\xa0\x06\x01" + random.choice(records) for a in records]
        requests.append({"schema": printed[random.choice(["canonical", "normalized"])], "message": name,
                         "encode": [json.dumps(value) for value in values], "decode": [framed(positions + r) for r in merged]})
        expected.append(([positions + r for r in records], [as_json(message.FromString(r)) for r in merged]))
    for request, got, (records, values) in zip(requests, ours("PROTOBUF", requests), expected, strict=True):
        assert got["decoded"] == values, request["schema"]
        assert [unframed(record) for record in got["encoded"]] == records, request["schema"]


def test_built_in_imports_have_the_fields_of_the_published_ones():
    random = Random(SEED)
    modules = [f"google.type.{module.name}" for module in pkgutil.iter_modules(google.type.__path__)]
    modules += [f"confluent_kafka.schema_registry.confluent.{name}_pb2" for name in ("meta", "type.decimal", "type.variant")]
    assert len(modules) >= 20
    for file in (importlib.import_module(module).DESCRIPTOR for module in modules):
        for enum in file.enum_types_by_name.values():
            schema = f'import "{file.name}"; message M {{ optional {enum.full_name} e = 1; }}'
            [got] = ours("PROTOBUF", [{"schema": schema, "decode": [framed(bytes([0, 8, value.number])) for value in enum.values]}])
            assert got["decoded"] == [{"e": value.name} for value in enum.values]
        for index, descriptor in enumerate(descriptor_pb2.FileDescriptorProto.FromString(file.serialized_pb).message_type):
            message = message_factory.GetMessageClass(file.message_types_by_name[descriptor.name])
            records = [json_format.ParseDict(message_of(random, message.DESCRIPTOR), message()) for _ in range(20)]
            [got] = ours("PROTOBUF", [{"schema": f'import public "{file.name}";',
                                       "decode": [framed(bytes([2, 2 * index]) + r.SerializeToString()) for r in records]}])
            assert got["decoded"] == [as_json(record) for record in records]
