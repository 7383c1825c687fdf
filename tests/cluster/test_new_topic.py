"""A topic is used the moment Metadata names its leader. The first request must succeed, without a retry."""
from functools import partial

import wire
from load import Failure, wait_until

ROUNDS = 30


def produce(connection, topic, partition):
    return connection.produce(topic, partition, wire.batch([b"first"]), timeout_ms=14000)


def list_offsets(connection, topic, partition):
    return connection.end_offset(topic, partition)


def fetch(connection, topic, partition):
    return connection.fetch(topic, partition, 0)[:2]


def leader_of(connection, topic, partition):
    return connection.metadata(topic)["partitions"].get(partition, {"leader": -1})["leader"]


def refusals(cluster, name, request, partitions, factor):
    """The results other than (no error, offset 0). With partitions=None, Metadata creates the topic."""
    connections = {b.id: b.connect() for b in cluster.brokers}
    results = []
    for number in range(ROUNDS):
        topic = f"{name}-{number}"
        asked = connections[number % len(connections) + 1]
        if partitions:
            error, message = asked.create_topic(topic, partitions, factor)
            if error != wire.NONE:
                raise Failure(f"cannot create {topic}: {error} {message}")
        last = (partitions or 1) - 1
        leader = wait_until(f"{topic} has a leader", partial(leader_of, asked, topic, last), pause=0, accept=lambda node: node >= 0)
        results.append(request(connections[leader], topic, last))
    for connection in connections.values():
        connection.close()
    return [result for result in results if result != (wire.NONE, 0)]


def run_cases(bench, nodes, cases):
    cluster = bench.cluster(nodes, {"num.partitions": 1})
    bench.start(cluster)
    found = {name: refusals(cluster, name, request, partitions, min(nodes, 3)) for name, request, partitions in cases}
    summary = "refused: " + ", ".join(f"{name} {len(bad)} of {ROUNDS}" for name, bad in found.items())
    if any(found.values()):
        raise Failure(f"{summary}; (error, offset): {set().union(*found.values())}")
    return summary


def test_new_topic(bench, note):
    note(run_cases(bench, 1, [("produce", produce, 1), ("list-offsets", list_offsets, 1), ("fetch", fetch, 1),
                              ("auto-created", produce, None), ("32-partitions", produce, 32)]))


def test_new_topic_five(bench, note):
    note(run_cases(bench, 5, [("produce", produce, 1), ("auto-created", produce, None)]))
