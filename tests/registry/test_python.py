"""Confluent's Python serializers register a new schema for every record while brokers and controllers are killed."""
import itertools
import json
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest
from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.schema_registry import SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.error import SchemaRegistryError
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import (
    ProtobufDeserializer,
    ProtobufSerializer,
)
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import descriptor_pb2, descriptor_pool, message_factory
from httpx2 import TransportError
from load import wait_until
from registries import PATIENCE, record


# Each returns a value, its serializer and its deserializer, for a schema that has the name in it.
def avro(client, name):
    return {name: "x"}, AvroSerializer(client, json.dumps(record(name))), AvroDeserializer(client)


def json_schema(client, name):
    schema = {"title": name, "type": "object", "properties": {"a": {"type": "string"}}}
    return {"a": name}, JSONSerializer(json.dumps(schema), client), JSONDeserializer(None, schema_registry_client=client)


def protobuf(client, name):
    file = descriptor_pb2.FileDescriptorProto(name="order.proto", syntax="proto3", message_type=[
        {"name": "Order", "field": [{"name": name, "number": 1, "type": "TYPE_STRING", "label": "LABEL_OPTIONAL"}]}])
    order = message_factory.GetMessageClass(descriptor_pool.DescriptorPool().AddSerializedFile(file.SerializeToString()).message_types_by_name["Order"])
    return order(**{name: "x"}), ProtobufSerializer(order, client), ProtobufDeserializer(order, schema_registry_client=client)


FORMATS = {f.__name__: f for f in (avro, json_schema, protobuf)}


class Writers:
    """Two for each format, which share a subject and prefer different brokers."""

    def __init__(self, registry):
        self.registry = registry
        self.kafka = {"bootstrap.servers": registry.cluster.bootstrap(), "log_level": 0, **registry.cluster.credentials.librdkafka()}
        self.producer = Producer(self.kafka | {"enable.idempotence": True})
        self.ids = {}  # by name
        self.outages = 0
        self.stop = threading.Event()

    def write(self, number, topic):
        urls = self.registry.urls
        client = SchemaRegistryClient(self.registry.client_config() | {"url": ",".join(urls[number % 3:] + urls[:number % 3]), "max.retries": 0})
        for name in (f"w{number}_{n}_" for n in itertools.count()):
            if self.stop.wait(0.1):
                return
            try:
                value, serialize, _ = FORMATS[topic](client, name)
                data = serialize(value, SerializationContext(topic, MessageField.VALUE))
            except (TransportError, SchemaRegistryError) as error:
                assert getattr(error, "http_status_code", 503) == 503, error
                self.outages += 1
            else:
                self.ids[name] = int.from_bytes(data[1:5], "big")
                self.producer.produce(topic, data, name)

    def verify(self):
        assert self.producer.flush(PATIENCE) == 0
        assert len(set(self.ids.values())) == len(self.ids), "an id was given twice"
        stored = {s["id"]: s["schema"] for s in self.registry.ok("GET", "/schemas")}
        assert all(name in stored[schema_id] for name, schema_id in self.ids.items())
        assert len(set(stored.values())) == len(stored), "a retry has added a version"
        client = SchemaRegistryClient(self.registry.client_config())
        consumer = Consumer(self.kafka | {"group.id": "reader", "enable.auto.commit": False})
        consumer.assign([TopicPartition(topic, 0, 0) for topic in FORMATS])
        messages = consumer.consume(len(self.ids), PATIENCE)
        consumer.close()
        assert {m.key().decode() for m in messages} == set(self.ids) and {m.topic() for m in messages} == set(FORMATS)
        for m in messages:
            value, _, deserialize = FORMATS[m.topic()](client, m.key().decode())
            assert deserialize(m.value(), SerializationContext(m.topic(), MessageField.VALUE)) == value


@pytest.mark.layouts(["separate-mtls"])
@pytest.mark.parametrize("rounds", [1, pytest.param(5, marks=pytest.mark.long)])
def test_no_id_is_given_twice_under_kills(bench, new_registry, note, rounds):
    registry = new_registry()
    cluster = registry.cluster
    registry.admin("topic", "create", *FORMATS, "-p", "1", "-r", "3")
    writers = Writers(registry)
    with ThreadPoolExecutor(6) as pool:
        running = [pool.submit(writers.write, number, topic) for number, topic in enumerate(sorted([*FORMATS] * 2))]

        def wait_for_progress():
            goal = len(writers.ids) + 12
            wait_until("more schemas", lambda: [w.result() for w in running if w.done()] or len(writers.ids) >= goal, PATIENCE)
        try:
            for choose in [lambda: [registry.leader()], lambda: [registry.leader(), registry.admin.controller()], lambda: cluster.nodes] * rounds:
                wait_for_progress()
                victims = choose()
                for node in victims:
                    node.kill()
                if victims != cluster.nodes:
                    wait_for_progress()
                for node in victims:
                    node.start()
                wait_until("the cluster is healthy", lambda: bench.healthy(cluster), PATIENCE)
            wait_for_progress()
        finally:
            writers.stop.set()
    for writer in running:
        writer.result()
    writers.verify()
    note(f"{len(writers.ids)} schemas got distinct ids through {3 * rounds} rounds of kills; {writers.outages} attempts found no registry")
