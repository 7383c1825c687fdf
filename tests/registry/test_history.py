"""A registry that has been in use for years, with the memory of a 1 GiB container."""
import json
import urllib.request
from concurrent.futures import ThreadPoolExecutor

import pytest
from claims import free_ports
from confluent_kafka.schema_registry import SchemaRegistryClient
from confluent_kafka.schema_registry.protobuf import ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from fleets import event
from load import wait_until
from proto_files import ProtoFile
from registries import PATIENCE, body_of, record
from stores import OFF, Writer, create_topic, produce, restart, wait_for_warning

MEMORY = {"kvorum.memory.max.bytes": 256 << 20, "kvorum.http.query.memory.max.bytes": 256 << 20}


def inherit(new_registry, written):
    registry = new_registry(1, OFF)
    create_topic(registry)
    produce(registry, written.records)
    restart(registry, MEMORY)
    return registry


def references(file, versions):
    return [{"name": other.path, "subject": other.path, "version": versions[other.name]} for other in file.imports]


def project(count):
    """Yields (subject, version, file, references). Each version of orders-value follows a change in one of its 60 imports."""
    common = ProtoFile("Common", range(5), comment_bytes=200000)
    parts = [ProtoFile(f"Part{n}", range(1), (common,), 5000) for n in range(60)]
    versions = dict.fromkeys((file.name for file in [common, *parts]), 1)
    yield from ((file.path, 1, file, references(file, versions)) for file in [common, *parts])
    for version in range(1, count + 1):
        if version > 1:
            name = parts[version % 60].name
            versions[name] += 1
            parts[version % 60] = part = ProtoFile(name, range(versions[name]), (common,), 5000)
            yield part.path, versions[name], part, references(part, versions)
        root = ProtoFile("Order", range(3), tuple(parts), 15000 + version)
        yield "orders-value", version, root, references(root, versions)


def id_for_serializer(registry, file, topic="orders"):
    message = file.message_class()
    serialize = ProtobufSerializer(message, SchemaRegistryClient(registry.client_config()), {"auto.register.schemas": False})
    return int.from_bytes(serialize(message(), SerializationContext(topic, MessageField.VALUE))[1:5], "big")


@pytest.mark.parametrize("inherited", [995, pytest.param(0, marks=pytest.mark.long)])
def test_a_subject_with_changing_dependencies_takes_1000_versions(new_registry, inherited):
    steps = list(project(1000))
    first_new = next(n for n, step in enumerate(steps) if step[:2] == ("orders-value", inherited + 1))
    other, ids = Writer("confluent"), {}
    for schema_id, (subject, version, file, to) in enumerate(steps[:first_new], 1):
        other.schema(subject, version, schema_id, file.source(), schemaType="PROTOBUF", references=to)
        ids[file] = schema_id
    registry = inherit(new_registry, other)
    for subject, version, file, to in steps[first_new:]:
        added = registry.request("POST", f"/subjects/{subject}/versions", body_of(file.source(), "PROTOBUF", references=to))
        assert added.status == 200 and added.json()["version"] == version, added.text
        ids[file] = added.json()["id"]
    roots = [file for subject, _, file, _ in steps if subject == "orders-value"]
    assert [id_for_serializer(registry, file) for file in (roots[-1], roots[0])] == [ids[roots[-1]], ids[roots[0]]]


def test_many_imports_share_one_copy_of_their_dependencies(new_registry):
    common = ProtoFile("Common", range(5), comment_bytes=500000)
    parts = tuple(ProtoFile(f"Part{n}", range(1), (common,)) for n in range(150))
    versions, other = dict.fromkeys((file.name for file in [common, *parts]), 1), Writer("confluent")
    for schema_id, file in enumerate([common, *parts], 1):
        other.schema(file.path, 1, schema_id, file.source(), schemaType="PROTOBUF", references=references(file, versions))
    registry = inherit(new_registry, other)
    for version in 1, 2:
        root = ProtoFile("Order", range(version), parts)
        added = registry.request("POST", "/subjects/orders-value/versions", body_of(root.source(), "PROTOBUF", references=references(root, versions)))
        assert added.status == 200 and added.json()["version"] == version, added.text


def test_lookups_and_transitive_levels_reach_the_first_of_many_pages(new_registry):
    other = Writer("confluent")
    for version in range(1, 151):
        other.schema("events-value", version, version, event(version).source(), schemaType="PROTOBUF")
    registry = inherit(new_registry, other)
    registry.ok("DELETE", "/subjects/events-value/versions/2")
    assert [id_for_serializer(registry, event(version), "events") for version in (150, 75, 1)] == [150, 75, 1]
    respelled = body_of(event(2).source().replace("  ", ""), "PROTOBUF")
    assert registry.error("POST", "/subjects/events-value", respelled) == 40403
    assert registry.ok("POST", "/subjects/events-value?deleted=true", respelled)["version"] == 2
    reuses_number = body_of(event(151).source().replace("}", "int32 again = 1001; }"), "PROTOBUF")
    assert registry.ok("POST", "/compatibility/subjects/events-value/versions", reuses_number)["is_compatible"]
    registry.ok("PUT", "/config/events-value", {"compatibility": "BACKWARD_TRANSITIVE"})
    refused = registry.call("POST", "/subjects/events-value/versions", reuses_number)
    assert refused.status == 409 and "version 1: " in refused.text

    def add(kind):
        return registry.call("POST", "/subjects/events-value/versions", body_of(event(151).source().replace("}", f"{kind} new = 5; }}"), "PROTOBUF")).status
    with ThreadPoolExecutor(2) as pool:
        assert sorted(pool.map(add, ["string", "double"])) == [200, 409]
    assert "checked the 151 versions" in registry.admin("schema", "verify")


@pytest.mark.layouts(["separate-mtls"])
def test_every_page_of_a_large_list_is_served(new_registry):
    other = Writer("confluent")
    for n in range(3700):
        other.schema(f"t{n // 10:03}-value", 1 + n % 10, 1 + n, record() | {"doc": f"{n:13000}"})
    registry = inherit(new_registry, other)

    def page(path, **options):
        response = registry.request("GET", path, **options)
        assert response.status == 200, response.text
        return response.json()
    assert [s["id"] for offset in range(0, 5000, 1000) for s in page(f"/schemas?limit=1000&offset={offset}")] == list(range(1, 3701))
    assert page("/subjects?offset=368&limit=5") == ["t368-value", "t369-value"]
    assert [page(f"/subjects/t007-value/versions?{words}") for words in ("offset=8", "offset=10", "limit=0")] == [[9, 10], [], []]
    registry.admin("acl", "allow", "User:stranger", "read", "topic:t100", "topic:t300")
    wait_until("the ACLs apply", lambda: len(page("/subjects", user="stranger")) == 2)
    assert [s["id"] for s in page("/schemas?offset=9&limit=2", user="stranger")] == [1010, 3001]


def size_of(port):
    with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(f"http://127.0.0.1:{port}/metrics", timeout=PATIENCE) as page:
        values = dict(line.split() for line in page.read().decode().splitlines() if line.startswith("kvorum_registry_"))
    return int(values["kvorum_registry_memory_bytes"]), int(values["kvorum_registry_memory_limit_bytes"])


def test_a_smoke_test_leaves_no_garbage(new_registry):
    [port] = free_ports(1)
    registry = new_registry(1, {"kvorum.registry.max.bytes": 200000, "kvorum.http.listener": f"127.0.0.1:{port}"})
    schema, sizes = record() | {"doc": "x" * 13000}, []
    for run in range(1, 41):
        assert registry.register("smoke", schema) == 1
        assert registry.ok("DELETE", "/subjects/smoke") == [run]
        sizes += [size_of(port)] if run in (20, 40) else []
    assert sizes[0] == sizes[1] and 13000 < sizes[0][0] < 15000 and sizes[0][1] == 200000
    restart(registry)
    assert registry.ok("GET", "/subjects/smoke/versions?deleted=true") == [40]
    assert json.loads(registry.ok("GET", "/schemas/ids/1")["schema"]) == schema


def test_the_limit_is_reported_before_it_is_reached(new_registry):
    registry = new_registry(1, {"kvorum.registry.max.bytes": 1 << 20})
    for subject, size in ("small", 1000), ("large", 500000), ("medium", 300000):
        registry.register(subject, record() | {"doc": "x" * size})
    assert "0 problems" in registry.admin("schema", "verify") and "kvorum.registry.max.bytes" not in registry.admin("status")
    registry.register("last", record() | {"doc": "x" * 50000})
    wait_for_warning(registry, '81 % of kvorum.registry.max.bytes')
    wait_for_warning(registry, 'are "large" (489 KiB), "medium" (293 KiB), "last" (49 KiB).')
    assert "81 %" in registry.admin.run("schema", "verify", code=10).stdout
    for path in "/subjects/large", "/subjects/large?permanent=true":
        registry.ok("DELETE", path)
    wait_for_warning(registry, "kvorum.registry.max.bytes", present=False)


def test_verify_names_both_limits_before_a_takeover(new_registry):
    other = Writer("confluent")
    for n in range(1, 16):
        other.schema(f"s{n}", 1, n, record() | {"doc": f"{n:100000}"})
    registry = new_registry(1, OFF | MEMORY | {"kvorum.registry.max.bytes": 1 << 20})
    create_topic(registry)
    produce(registry, other.records)
    [problem] = registry.admin.json("schema", "verify", code=10)["problems"]
    assert all(words in problem["problem"] for words in ("take 1.4 MiB", "From 1.0 MiB it refuses", "above 65.0 MiB"))
