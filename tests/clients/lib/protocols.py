"""The consumer group protocol (KIP-848), and live migration of a group to it and back."""
from contract import require, wait_for, wait_type
from lib import plain, view

CLIENTS = ("confluent-kafka", "franzgo", "java")  # the clients that read GROUP_PROTOCOL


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
