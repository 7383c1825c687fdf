"""Schemas by GUID, and records that carry it in a header."""
import hashlib
import json
import uuid

import pytest
from confluent_kafka import Producer
from confluent_kafka.schema_registry import (
    SchemaRegistryClient,
    header_schema_id_serializer,
)
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import (
    ProtobufDeserializer,
    ProtobufSerializer,
)
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import descriptor_pb2, descriptor_pool, message_factory
from registries import PATIENCE, body_of, guid_of, record

IN_HEADER = {"schema.id.serializer": header_schema_id_serializer}


def second_message():
    field = {"name": "a", "number": 1, "type": "TYPE_STRING", "label": "LABEL_OPTIONAL"}
    file = descriptor_pb2.FileDescriptorProto(name="order.proto", syntax="proto3", message_type=[{"name": "First"}, {"name": "Order", "field": [field]}])
    return message_factory.GetMessageClass(descriptor_pool.DescriptorPool().AddSerializedFile(file.SerializeToString()).message_types_by_name["Order"])


@pytest.mark.parametrize("layout", ["separate-mtls"])
def test_records_with_the_guid_in_a_header_are_readable(new_registry):
    registry = new_registry()
    writer, reader = (SchemaRegistryClient(registry.client_config()) for _ in range(2))
    order = second_message()
    schema = json.dumps({"title": "Order", "type": "object"})
    formats = {"avro": ({"a": "some text"}, AvroSerializer(writer, json.dumps(record("a")), conf=IN_HEADER), AvroDeserializer(reader)),
               "json": ({"a": "some text"}, JSONSerializer(schema, writer, conf=IN_HEADER), JSONDeserializer(None, schema_registry_client=reader)),
               "protobuf": (order(a="some text"), ProtobufSerializer(order, writer, conf=IN_HEADER), ProtobufDeserializer(order, schema_registry_client=reader))}
    registry.admin("topic", "create", *formats, "-p", "1")
    producer = Producer({"bootstrap.servers": registry.cluster.bootstrap(), **registry.cluster.credentials.librdkafka()})
    for topic, (value, serialize, deserialize) in formats.items():
        headers = []
        key, data = (serialize(value, SerializationContext(topic, field, headers)) for field in (MessageField.KEY, MessageField.VALUE))
        assert deserialize(data, SerializationContext(topic, MessageField.VALUE, headers)) == value
        producer.produce(topic, data, key, headers=headers)
        producer.produce(topic, None, key, headers=headers)
        producer.produce(topic, data, headers=[("__value_schema_id", b"\1" + bytes(16))])
        producer.produce(topic, data, headers=[("__value_schema_id", b"\1short")])
        assert producer.flush(PATIENCE) == 0
        good, tombstone, unknown, short = map(json.loads, registry.admin("consume", topic, "-e", "--decode", "-o", "json").splitlines())
        latest = registry.ok("GET", f"/subjects/{topic}-value/versions/latest")
        assert (good["key_decoded"], good["value_decoded"], good["value_schema_id"]) == ({"a": "some text"}, {"a": "some text"}, latest["id"])
        assert tombstone["key_decoded"] == {"a": "some text"} and "value_decode_error" not in tombstone
        assert str(uuid.UUID(int=0)) in unknown["value_decode_error"] and "no id or GUID" in short["value_decode_error"]

    path = f"/schemas/guids/{latest['guid']}"
    assert registry.error("GET", path, user="stranger") == 40301
    assert registry.ok("GET", f"{path}?format=serialized")["guid"] == guid_of(latest["schema"])
    leader = registry.leader()
    leader.kill()
    assert registry.ok("GET", path, node=leader.id % 3 + 1)["schema"] == latest["schema"]


def test_a_guid_covers_references_metadata_and_rules(registry):
    registry.register("part", record("a", name="Part"))
    body = body_of(record({"name": "p", "type": "Part"}), references=[{"name": "Part", "subject": "part", "version": -1}],
                   metadata={"sensitive": ["z", "b", "z"], "properties": {"z": "1", "b": 2}, "tags": {"y": ["T2", "T1"], "x": ["T3"]}},
                   ruleSet={"enableAt": "ALL", "encodingRules": [{"name": "e", "type": "E"}],
                            "domainRules": [{"name": "d", "doc": "why", "kind": "CONDITION", "mode": "WRITE", "type": "CEL", "tags": ["B", "A"],
                                             "params": {"q": "2", "p": "1"}, "expr": "true", "onSuccess": "NONE", "onFailure": "DLQ", "disabled": True}],
                            "migrationRules": [{"name": "m", "mode": "UPGRADE", "type": "M", "doc": None, "disabled": False}]})
    added = registry.ok("POST", "/subjects/whole/versions", body)
    hashed = (added["schema"] + "Partpart\0\0\0\1"
              "\1xT3yT1T2b2z1bz"
              "\1mTRANSFORMUPGRADEM"
              "dwhyCONDITIONWRITECELABp1q2trueNONEDLQ\1"
              "eTRANSFORMWRITEREADEALL")
    guid = str(uuid.UUID(bytes=hashlib.md5(hashed.encode()).digest()))
    assert added["guid"] == registry.ok("POST", "/subjects/whole", body)["guid"] == guid
    by_id = registry.ok("GET", f"/schemas/ids/{added['id']}")
    assert registry.ok("GET", f"/schemas/guids/{guid}") == by_id
    registry.ok("DELETE", "/subjects/whole")
    assert registry.ok("GET", f"/schemas/guids/{guid.upper()}") == by_id
    registry.ok("DELETE", "/subjects/whole?permanent=true")
    for text in guid, guid[:-1], guid[:-1] + "x", guid.replace("-", "0"):
        assert registry.error("GET", f"/schemas/guids/{text}") == 40403


def test_the_first_lookup_in_a_large_registry(new_registry):
    """The leader computes the GUIDs in several requests."""
    registry = new_registry(1)
    texts = [json.dumps(record() | {"doc": str(n) * 900000}, separators=(",", ":")) for n in range(7)]
    guids = [registry.ok("POST", f"/subjects/large-{n}/versions", body_of(text))["guid"] for n, text in enumerate(texts)]
    assert json.loads(registry.ok("GET", f"/schemas/guids/{guids[-1]}")["schema"]) == json.loads(texts[-1])
