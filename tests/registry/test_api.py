"""Confluent's routes, as serializers, consoles and migration tools call them."""
import base64
import json
from concurrent.futures import ThreadPoolExecutor
from urllib.parse import quote

import pytest
from google.protobuf.descriptor_pb2 import FileDescriptorProto
from registries import CONTENT_TYPE, body_of, guid_of, record

REQUIRED = {"name": "total", "type": "long"}


def reference(name, subject, version=1):
    return {"name": name, "subject": subject, "version": version}


@pytest.mark.smoke
def test_a_serializer_registers_looks_up_and_reads(registry):
    assert registry.ok("GET", "/associations/resources/-/orders?resourceType=topic") == []
    assert registry.error("POST", "/subjects/orders-value", body_of(record("a"))) == 40401
    first, second = (registry.register("orders-value", record(*fields)) for fields in ("a", "ab"))
    assert first != second
    assert registry.register("orders-value", json.dumps(record("a"), indent=2)) == registry.register("other-value", record("a")) == first
    text = json.dumps(record("a"), separators=(",", ":"))
    version = {"subject": "orders-value", "version": 1, "id": first, "guid": guid_of(text), "schema": text}
    assert registry.ok("POST", "/subjects/orders-value?normalize=False&deleted=False", body_of(record("a"))) == version
    assert registry.ok("GET", "/subjects/orders-value/versions/1") == version
    assert registry.ok("GET", f"/schemas/ids/{first}?fetchMaxId=false&subject=unrelated") == {"guid": guid_of(text), "schema": text}
    for path in f"/schemas/ids/{first}/schema", "//subjects/:.:orders-value/versions/1/schema/":
        response = registry.call("GET", path)
        assert (response.text, response.headers["Content-Type"]) == (text, CONTENT_TYPE)
    assert [registry.ok("GET", f"/subjects/orders-value/versions/{v}")["id"] for v in ("latest", -1)] == [second, second]
    assert registry.error("POST", "/subjects/orders-value", body_of(record("c"))) == 40403
    refusal = registry.call("POST", "/subjects/orders-value/versions", body_of(record("a", REQUIRED)))
    assert refusal.status == refusal.json()["error_code"] == 409
    assert all(word in refusal.text for word in ("version 2", "total", "READER_FIELD_MISSING_DEFAULT_VALUE", "BACKWARD"))
    assert registry.ok("GET", "/subjects/orders-value/versions") == [1, 2]


def test_a_version_is_found_by_its_meaning(registry):
    schema = {"type": "object", "properties": {"b": {"type": "string"}, "a": {"type": "number"}}}
    schema_id = registry.register("meaning", schema, "JSON")
    for text in json.dumps(schema, sort_keys=True), "\ufeff" + json.dumps(schema, indent=1).replace("\n", "\r\n"):
        assert registry.ok("POST", "/subjects/meaning", body_of(text, "JSON"))["id"] == registry.register("meaning", text, "JSON") == schema_id
    assert registry.ok("PUT", "/config/sorted", {"normalize": True}) == {"normalize": True}
    by_parameter = registry.ok("POST", "/subjects/sorted-too/versions?normalize=true", body_of(schema, "JSON"))["id"]
    assert registry.register("sorted", schema, "JSON") == by_parameter != schema_id


@pytest.mark.parametrize(("level", "accepted"), [
    ("NONE", "abcd"), ("BACKWARD", "ab"), ("BACKWARD_TRANSITIVE", "a"), ("FORWARD", "bc"), ("FORWARD_TRANSITIVE", "c"),
    ("FULL", "b"), ("FULL_TRANSITIVE", "")])
def test_the_levels(registry, level, accepted):
    def enum(symbols):
        return {"type": "enum", "name": "E", "symbols": list(symbols)}
    for name, symbols in {"a": "XYZ", "b": "ZX", "c": "X", "d": "W"}.items():
        subject = f"{level}-{name}"
        registry.ok("PUT", f"/config/{subject}", {"compatibility": "NONE"})
        for old in "XY", "XZ":
            registry.register(subject, enum(old))
        registry.ok("PUT", f"/config/{subject}", {"compatibility": level.lower()})
        verdict = registry.ok("POST", f"/compatibility/subjects/{subject}/versions?verbose=true", body_of(enum(symbols)))
        assert verdict["is_compatible"] == (not verdict["messages"]) == (name in accepted)
        assert registry.call("POST", f"/subjects/{subject}/versions", body_of(enum(symbols))).status == (200 if name in accepted else 409)


def test_a_check_against_one_version(registry):
    path = "/compatibility/subjects/one/versions"
    assert registry.ok("POST", f"{path}/latest", body_of('"int"')) == {"is_compatible": True}
    for schema in '"int"', '"long"':
        registry.register("one", schema)
    assert [registry.ok("POST", f"{path}/{v}", body_of('"int"'))["is_compatible"] for v in (1, 2, "latest")] == [True, False, False]
    assert registry.error("POST", f"{path}/3", body_of('"int"')) == 40402


def test_of_conflicting_writers_only_one_wins(registry):
    """Each schema is compatible with the first version, and with none of the others."""
    for subject in (f"race-{n}" for n in range(5)):
        registry.register(subject, record("a"))
        bodies = [body_of(record("a", {"name": "b", "type": ["null", kind], "default": None})) for kind in ("int", "string", "boolean")]
        with ThreadPoolExecutor(3) as pool:
            responses = pool.map(lambda body, s=subject: registry.call("POST", f"/subjects/{s}/versions", body), bodies)
        assert sorted(r.status for r in responses) == [200, 409, 409]


def test_protobuf_with_indirect_references_as_text_and_as_a_descriptor(registry):
    def proto(name, part=None):
        return (f'syntax = "proto3"; import "{part}.proto"; message {name} {{ {part} part = 1; }}' if part
                else f'syntax = "proto3"; message {name} {{ int32 n = 1; }}')
    registry.register("p/A.proto", proto("A"), "PROTOBUF")
    middle = registry.register("B", proto("B", "A"), "PROTOBUF", references=[reference("A.proto", "p/A.proto")])
    top = registry.register("C", proto("C", "B"), "PROTOBUF", references=[reference("B.proto", "B", -1)])
    served = registry.ok("GET", f"/schemas/ids/{top}?format=serialized")
    assert served["references"] == [reference("B.proto", "B")]
    assert FileDescriptorProto.FromString(base64.b64decode(served["schema"])).message_type[0].name == "C"
    assert registry.ok("POST", "/subjects/C", served)["id"] == registry.ok("POST", "/subjects/C/versions", served)["id"] == top
    assert registry.ok("GET", "/subjects/p%2FA.proto/versions/1/referencedby") == [middle]
    assert registry.ok("GET", "/subjects/C/versions/latest/referencedby") == []
    assert registry.error("DELETE", "/subjects/B/versions/1") == 42206
    for references in [], [reference("B.proto", "B", 2)], [reference("B.proto", "absent")]:
        assert registry.error("POST", "/subjects/D/versions", body_of(proto("D", "B"), "PROTOBUF", references=references)) == 42201


def test_each_version_is_checked_with_its_own_references(registry):
    registry.ok("PUT", "/config/money", {"compatibility": "NONE"})
    for fields in ["a"], ["a", "b"], [REQUIRED]:
        registry.register("money", record(*fields, name="Money"))
    bodies = [body_of(record({"name": "price", "type": "Money"}), references=[reference("Money", "money", v)]) for v in (1, 2, 3)]
    assert [registry.call("POST", "/subjects/priced/versions", body).status for body in bodies] == [200, 200, 409]
    assert [registry.ok("POST", "/subjects/priced", body)["version"] for body in bodies[:2]] == [1, 2]


def test_a_new_version_keeps_metadata_and_rules(registry):
    contract = {"metadata": {"properties": {"owner": "shop"}}, "ruleSet": {"domainRules": [{"name": "pii", "type": "ENCRYPT"}]}}
    first = registry.register("contract", record("a"), **contract)
    assert registry.register("contract", record("a")) == first
    second = registry.ok("GET", f"/schemas/ids/{registry.register('contract', record('a', 'b'))}")
    assert second == second | contract
    registry.register("contract", record("a", "b"), metadata={"properties": {"owner": "billing"}})
    assert registry.ok("GET", "/subjects/contract/versions") == [1, 2, 3]


def test_a_version_from_metadata_alone_or_from_an_old_schema(registry):
    def add(body):
        return registry.ok("POST", "/subjects/again/versions", body)
    owner = {"metadata": {"properties": {"owner": "shop"}}}
    assert registry.error("POST", "/subjects/again/versions", owner) == 42201
    first = add(body_of(record("a")))
    assert (first["version"], json.loads(first["schema"])) == (1, record("a"))
    for fields in "ab", "abc":
        add(body_of(record(*fields)))
    registry.ok("DELETE", "/subjects/again/versions/3")
    assert add(body_of(record("a"))) == first
    assert [add(body_of(record("a"), version=-1)) for _ in range(2)] == [first | {"version": 4}] * 2
    amended = add(owner)
    assert amended == add(owner) == first | owner | {"version": 5, "id": amended["id"], "guid": amended["guid"]} and amended["id"] != first["id"]


def test_lists_and_deletions(registry):
    a, b = (registry.register("list-a", record(*fields, name="Listed")) for fields in ("a", "ab"))
    for subject in "list-b", "list-é +%":
        registry.register(subject, record("a", name="Listed"))
    subjects = "/subjects?subjectPrefix=:*:list-"
    assert registry.ok("GET", f"{subjects}&offset=0&limit=-1") == registry.ok("GET", f"/schemas/ids/{a}/subjects") == ["list-a", "list-b", "list-é +%"]
    assert registry.ok("GET", f"{subjects}&offset=1&limit=1") == ["list-b"]
    assert [s["id"] for s in registry.ok("GET", "/schemas?subjectPrefix=list-&offset=1&limit=2")] == [b, a]
    assert [s["version"] for s in registry.ok("GET", "/schemas?subjectPrefix=list-&latestOnly=true")] == [2, 1, 1]
    assert registry.error("DELETE", "/subjects/list-a/versions/2?permanent=true") == 40407
    assert registry.ok("DELETE", "/subjects/list-a/versions/latest") == 2
    assert registry.error("DELETE", "/subjects/list-a/versions/2") == 40406
    assert [registry.ok("GET", f"/subjects/list-a/versions?{p}") for p in ("", "deleted=true", "deletedOnly=true")] == [[1], [1, 2], [2]]
    assert registry.ok("GET", f"/schemas/ids/{b}/versions") == []
    assert registry.ok("GET", f"/schemas/ids/{b}/versions?deleted=true") == [{"subject": "list-a", "version": 2}]
    assert registry.ok("POST", "/subjects/list-a?deleted=true", registry.ok("GET", f"/schemas/ids/{b}"))["version"] == 2
    assert registry.error("DELETE", "/subjects/list-b?permanent=true") == 40405
    assert registry.ok("DELETE", "/subjects/list-b") == [1]
    assert registry.error("DELETE", "/subjects/list-b") == 40404
    assert registry.ok("GET", f"{subjects}&deletedOnly=true") == ["list-b"]
    assert registry.ok("DELETE", "/subjects/list-a/versions/2?permanent=true") == 2
    assert registry.error("GET", f"/schemas/ids/{b}") == 40403


def test_configs_modes_and_imports(new_registry):
    r = new_registry(1)
    assert (r.ok("GET", "/subjects"), r.ok("GET", "/config"), r.ok("GET", "/mode")) == ([], {"compatibilityLevel": "BACKWARD"}, {"mode": "READWRITE"})
    assert (r.error("GET", "/config/s"), r.error("GET", "/mode/s"), r.error("DELETE", "/config/s")) == (40408, 40409, 40401)
    assert r.ok("PUT", "/config", {"compatibility": "FULL"}) == {"compatibility": "FULL"}
    r.ok("PUT", "/config/s", {"compatibility": "NONE", "compatibilityLevel": "FULL", "alias": None})
    assert r.ok("GET", "/config/s") == r.ok("DELETE", "/config/s") == {"compatibilityLevel": "NONE"}
    assert r.ok("GET", "/config/s?defaultToGlobal=true") == {"compatibilityLevel": "FULL"}
    assert r.error("POST", "/subjects/s/versions", body_of('"int"', id=70)) == 42205
    assert r.ok("PUT", "/mode", {"mode": "IMPORT"}) == r.ok("GET", "/mode/s?defaultToGlobal=true") == {"mode": "IMPORT"}
    assert [r.register("s", '"int"', id=70, version=3) for _ in range(2)] == [70, 70]
    assert r.register("s", record("a"), id=50, version=5) == 50
    assert r.error("POST", "/subjects/t/versions", body_of('"long"', id=70)) == 42205
    r.ok("PUT", "/mode", {"mode": "readwrite"})
    assert r.register("s", record("a", "b"), id=-1, version=0) > 70
    assert r.ok("GET", "/subjects/s/versions") == [3, 5, 6]
    assert r.error("PUT", "/mode", {"mode": "IMPORT"}) == 42205
    r.ok("PUT", "/mode/s", {"mode": "READONLY"})
    assert r.register("s", record("a")) == 50
    assert r.error("POST", "/subjects/s/versions", body_of(record("c"))) == r.error("DELETE", "/subjects/s") == 42205
    assert r.ok("DELETE", "/mode/s") == {"mode": "READONLY"}


def test_bad_requests_get_their_codes_and_store_nothing(registry):
    add = "POST", "/subjects/bad/versions"
    for code, requests in {
        400: [(*add, b""), (*add, b"{"), (*add, b"[]"), (*add, b"\xff"), (*add, b"{}\0"), (*add, b"[" * 100000),
              ("GET", "/subjects?limit=x"), ("GET", "/subjects?offset=-1"), ("GET", "/subjects?a=%ff"), ("GET", "/subjects?mechanism=GSSAPI")],
        404: [("GET", "/metrics"), ("GET", "/api/v1/status"), ("GET", "/index.html"), ("GET", "/subjects/bad/versions/1/x")],
        405: [("PUT", "/subjects", {}), ("OPTIONS", "/config")],
        40401: [("GET", "/subjects/bad/versions"), ("DELETE", "/subjects/bad")],
        40403: [("GET", f"/schemas/ids/{n}") for n in (0, -1, "x", 999999, 2**32 + 1)],
        42201: [(*add, body) for body in (
            {}, {"schema": record()}, body_of("{"), body_of('"int"', "XML"), body_of('"int"', id=2**32), body_of('"int"', metadata=1),
            body_of('"int"', references=[{}]), body_of('"int"', references=[reference("a", "b")] * 1001),
            body_of(record(REQUIRED | {"default": "x"})), body_of(record() | {"doc": "x" * (1 << 20)}), body_of("message A {" * 9999, "PROTOBUF"))],
        42202: [("DELETE", f"/subjects/bad/versions/{v}") for v in (0, -2, "a", 2**32 + 1)],
        42203: [("PUT", "/config/bad", body) for body in ({}, {"compatibility": "SOME"}, {"compatibility": "FULL", "alias": "x"})],
        42204: [("PUT", "/mode/bad", body) for body in ({}, {"mode": "SOME"})],
        42208: [("POST", f"/subjects/{s}/versions", body_of('"int"')) for s in ("bad%00", "bad%ff", "bad%0a", "bad" * 400, quote(":.ctx:bad"))],
    }.items():
        for request in requests:
            assert registry.error(*request) == code, repr(request)[:200]
    assert registry.ok("GET", "/subjects?subjectPrefix=bad&deleted=true") == []


def test_a_verbose_check_explains_an_invalid_schema(registry):
    path = "/compatibility/subjects/unparsed/versions"
    verdict = registry.ok("POST", f"{path}?verbose=true", body_of("{"))
    assert verdict["is_compatible"] is False and "invalid JSON" in verdict["messages"][0]
    assert registry.error("POST", path, body_of("{")) == 42201


def test_the_cluster_names_itself(registry):
    assert registry.ok("GET", "/v1/metadata/id")["scope"]["clusters"]["kafka-cluster"] == registry.admin.json("status")["cluster_id"]
    assert registry.ok("GET", "/v1/metadata/version")["version"] in registry.admin.run("status", "-o", "json").stdout


def test_deleted_schemas_are_referrers_on_request(registry):
    registry.register("target", record("a", name="Target"))
    referrer = registry.register("referrer", record({"name": "t", "type": "Target"}), references=[reference("Target", "target")])
    registry.ok("DELETE", "/subjects/referrer")
    assert [registry.ok("GET", f"/subjects/target/versions/1/referencedby{p}") for p in ("", "?deleted=true")] == [[], [referrer]]


def test_a_rule_needs_a_type(registry):
    assert registry.error("POST", "/subjects/untyped/versions", body_of('"int"', ruleSet={"domainRules": [{"name": "r"}]})) == 42210


def test_validation_of_new_schemas_can_be_turned_off(registry):
    note, more = {"name": "note", "type": "string", "default": None}, {"name": "x", "type": ["null", "int"], "default": None}
    refusal = registry.call("POST", "/subjects/lax/versions", body_of(record(note)))
    assert refusal.status == 422 and "expected a string, not null" in refusal.text and "validateNewSchemas" in refusal.text
    assert registry.ok("PUT", "/config/lax", {"validateNewSchemas": False}) == {"validateNewSchemas": False}
    for fields in [note], [note, more]:
        registry.register("lax", record(*fields))
    assert registry.ok("GET", "/subjects/lax/versions") == [1, 2]
    assert [registry.error("POST", "/subjects/lax/versions", body_of(s)) for s in (record(note, REQUIRED), "{")] == [409, 42201]
    registry.ok("PUT", "/config/lax", {"validateNewSchemas": True})
    assert registry.error("POST", "/subjects/lax/versions", body_of(record(note, more, "y"))) == 42201
    assert "sets nothing" in registry.call("PUT", "/config/lax", {"validateFields": False}).text


def test_a_schema_near_the_size_limit(registry):
    schema = record() | {"doc": '"' * 500000}
    assert registry.ok("GET", f"/schemas/ids/{registry.register('large', schema)}/schema") == schema
