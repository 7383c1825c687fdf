"""The consumer group protocol (KIP-848), and live migration of a group to it and back."""
import struct

import plain
import view
import wire
from contract import require, wait_for

CLIENTS = ("confluent-kafka", "franzgo", "java")  # those that read GROUP_PROTOCOL
LIST_GROUPS = 16


def groups_of_type(cluster, kind):
    def compact_string(r):
        return r.bytes(r.take(">B") - 1).decode()

    def row(r):
        name, *_ = [compact_string(r) for _ in range(4)]
        r.take(">B")
        return name
    # The header's tags, no states, one type, and the body's tags. All lengths and counts here fit into one byte.
    request = struct.pack(">4B", 0, 1, 2, len(kind) + 1) + kind.encode() + b"\0"
    names = []
    for broker in cluster.brokers:
        with wire.Connection(broker.port, plain.JOIN_S) as connection:
            response = connection.call(LIST_GROUPS, 5, request)
        names += [row(response) for _ in range(response.take(">7xB") - 1)]
    return names


def wait_type(cluster, group, kind):
    """A client may fall back to the classic protocol without saying so."""
    wait_for(plain.JOIN_S, lambda: group in groups_of_type(cluster, kind), f"{group} is not listed as a {kind} group")
    return kind


def migrate(cluster, client):
    """Under traffic, a classic member is replaced by one with the consumer protocol, and that one by a classic member."""
    group = plain.Group(cluster, client)
    name = "migration-" + client.name
    view.create_topic(cluster, name)
    producer = client.produce(cluster, name, 1000000, 20)

    def settle(members, kind):
        plain.wait_owned(members, f"{len(members)} in a {kind} group")
        wait_type(cluster, name, kind)
        before = {m: len(m.heard()) for m in members}
        wait_for(plain.READ_S, lambda: all({r.partition for r in m.heard()[before[m]:]} >= m.assigned for m in members),
                 "a member does not read all its partitions")

    for protocol in ("classic", "consumer", "classic"):
        group.members.append(client.consume(cluster, name, name, protocol))
        if len(group.members) > 1:
            settle(group.members[-2:], "consumer")
            group.members[-2].ask_to_end()
            group.members[-2].wait_end()
        settle(group.members[-1:], protocol)
    producer.ask_to_end()
    producer.wait_end()
    group.wait_read(producer.acks)
    group.members[-1].ask_to_end()
    group.members[-1].wait_end()
    require(all(r.offset > 0 for r in group.members[-1].heard()), "the last member ignored the committed offsets")
    return f"{len(producer.acks)} records, {len(group.read()) - len(producer.acks)} read again"
