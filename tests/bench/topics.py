"""A benchmark topic, and the check that it holds what was acknowledged."""
import contextlib
import itertools
import os
import struct

import tls
import wire
from load import Failure, wait_until

PATIENCE = 300  # seconds
CREATE_PARTITIONS, INCREMENTAL_ALTER_CONFIGS, TOPIC_RESOURCE, GROUP_RESOURCE = 37, 44, 2, 32
KAFKA_PARTITIONS_AT_ONCE = 9000  # Kafka's controller refuses a request that needs over 10,000 records
numbers = itertools.count()


def registered_brokers(broker):
    if not broker.alive():
        raise Failure(f"broker {broker.id} exited with status {broker.process.returncode}")
    with contextlib.suppress(OSError, wire.Closed), tls.connect(broker) as connection:
        return connection.call(wire.METADATA, 1, wire.array([])).take(">i")
    return 0


class Topic:
    """Administered through broker 1, which no scenario stops. As a context, it is checked and deleted at the end."""

    def __init__(self, contestant, partitions, configs=None, replicas=None):
        self.cluster = contestant.system.cluster
        self.name = f"bench{next(numbers)}"
        self.partitions = partitions
        self.acknowledged = 0
        self.pause = 0.03 + partitions / 20000  # between polls, which cost more with more partitions
        configs = {key: str(value) for key, value in (contestant.topic_configs | (configs or {})).items()}
        first = min(partitions, KAFKA_PARTITIONS_AT_ONCE) if contestant.kind.startswith("kafka") else partitions
        with self.connect() as connection:
            error, message = connection.create_topic(self.name, first, min(3, len(self.cluster.brokers)), configs,
                                                     replicas and [replicas] * partitions, PATIENCE * 1000)
        if error:
            raise Failure(f"CreateTopics: error {error}: {message}")
        if first < partitions:
            self.add_remaining_partitions()
        for broker in self.cluster.brokers:
            self.wait("metadata", lambda node=broker.id: len(self.metadata(node)) == partitions)

    def __enter__(self):
        return self

    def __exit__(self, failure, *_):
        if not failure:  # after a failure the whole cluster is removed
            self.check()
            self.delete()

    def connect(self, node=1):
        return tls.connect(self.cluster.broker(node), PATIENCE)

    def add_remaining_partitions(self):
        topic = wire.string(self.name) + struct.pack(">ii", self.partitions, -1)
        with self.connect() as connection:
            response = connection.call(CREATE_PARTITIONS, 0, wire.array([topic]) + struct.pack(">i?", PATIENCE * 1000, False))
        if error := response.take(f">{10 + len(self.name)}xh"):
            raise Failure(f"CreatePartitions: error {error}: {response.string()}")

    def wait(self, what, probe):
        return wait_until(f"{self.name}: {what}", probe, PATIENCE, self.pause)

    def metadata(self, node=1):
        with self.connect(node) as connection:
            return connection.metadata(self.name, create=False)["partitions"]

    def in_sync(self):
        return all(len(p["isr"]) == len(p["replicas"]) for p in self.metadata().values())

    def end_offsets(self):
        """Returns the end offsets of all partitions, or None while one is unavailable."""
        led, found = {}, []
        for index, partition in self.metadata().items():
            led.setdefault(partition["leader"], []).append(struct.pack(">iq", index, -1))
        if -1 in led:
            return None
        for node, entries in led.items():
            with contextlib.suppress(OSError, wire.Closed), self.connect(node) as connection:
                response = connection.call(wire.LIST_OFFSETS, 1,
                                           struct.pack(">ii", -1, 1) + wire.string(self.name) + wire.array(entries))
                rows = struct.iter_unpack(">ihqq", response.data[-22 * len(entries):])
                found += [offset for _, error, _, offset in rows if not error]
        return found if len(found) == self.partitions else None

    def check(self):
        stored = sum(self.wait("end offsets", self.end_offsets))
        if stored != self.acknowledged:
            raise Failure(f"{self.acknowledged} records were acknowledged, but the end offsets add up to {stored}")

    def alter(self, key, value, name=None, kind=TOPIC_RESOURCE):
        change = wire.string(key) + b"\0" + wire.string(value)
        resource = bytes([kind]) + wire.string(name or self.name) + wire.array([change])
        with self.connect() as connection:
            response = connection.call(INCREMENTAL_ALTER_CONFIGS, 0, wire.array([resource]) + b"\0")
        if error := response.take(">8xh"):
            raise Failure(f"IncrementalAlterConfigs: error {error}: {response.string()}")

    def directories(self):
        """Includes those that were renamed for deletion."""
        for broker in self.cluster.brokers:
            with os.scandir(broker.dir) as entries:
                yield from (entry.path for entry in entries if entry.name.startswith(self.name + "-"))

    def disk_bytes(self):
        total = 0
        for directory in self.directories():
            for entry in os.scandir(directory):
                with contextlib.suppress(FileNotFoundError):
                    total += entry.stat().st_size if ".log" in entry.name else 0
        return total

    def delete(self):
        """Returns when the files are gone."""
        with self.connect() as connection:
            if error := connection.delete_topic(self.name, PATIENCE * 1000):
                raise Failure(f"DeleteTopics: error {error}")
        self.wait("deletion", lambda: not any(self.directories()))
