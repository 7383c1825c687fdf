"""Pods with Python's default serializers that start at the same moment. As a program, it reads the arguments of start as JSON."""
import json
import socket
import sys
import threading
from concurrent.futures import ThreadPoolExecutor

from proto_files import ProtoFile
from registries import record

AVRO_TOPICS = 5


def avro_schema(topic):
    return json.dumps(record(*(f"{topic.replace('-', '_')}_{n}" for n in range(20))), separators=(",", ":"))


def event(version):
    """Returns this version of the Event schema. Each version adds a field, and drops the oldest one."""
    return ProtoFile("Event", range(version, version + 250))


def start(configs, pods, addresses, topic, version=None):
    """Starts the pods, and returns each pod's schema ids. Each pod serializes a record for five Avro topics with this prefix or, if
    `version` is given, for one Protobuf topic."""
    from confluent_kafka.schema_registry import SchemaRegistryClient
    from confluent_kafka.schema_registry.avro import AvroSerializer
    from confluent_kafka.schema_registry.protobuf import ProtobufSerializer
    from confluent_kafka.serialization import MessageField, SerializationContext
    pod, together, connect = threading.local(), threading.Barrier(pods), socket.create_connection
    message = version and event(version).message_class()

    def run(number):
        pod.address = f"127.0.{1 + number % addresses // 250}.{1 + number % addresses % 250}"
        with SchemaRegistryClient(configs[number % len(configs)]) as client:
            if message:
                work = [(topic, ProtobufSerializer(message, client), message())]
            else:
                work = [(name, AvroSerializer(client, avro_schema(name)), {}) for name in (f"{topic}-{n}" for n in range(AVRO_TOPICS))]
            together.wait(300)
            return [int.from_bytes(serialize(value, SerializationContext(name, MessageField.VALUE))[1:5], "big") for name, serialize, value in work]

    # The client has no setting for its source address, so the function that connects is replaced.
    socket.create_connection = lambda address, timeout=None, source_address=None: connect(address, timeout, (pod.address, 0))
    try:
        with ThreadPoolExecutor(pods) as pool:
            return list(pool.map(run, range(pods)))
    finally:
        socket.create_connection = connect


if __name__ == "__main__":
    sys.setswitchinterval(10)  # otherwise each thread that waits for the interpreter wakes up 200 times a second
    json.dump(start(**json.load(sys.stdin)), sys.stdout)
