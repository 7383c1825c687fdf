"""Clients without fetch sessions read many partitions of one broker, while rebalances and a restart change what they request."""
import operations
import pytest
from clusters import SETTINGS
from handled import Handled
from libraries import Library
from load import wait_until

PARTITIONS = 150


@pytest.mark.parametrize("layout", ["combined-plaintext"])
def test_members_come_and_go(bench):
    bench.start(cluster := bench.cluster(3, SETTINGS))
    operations.create_topics(cluster, {"wide": PARTITIONS})
    operations.wait_for_preferred_leaders(cluster)
    groups, written = {}, set()
    for library in "librdkafka", "kafkajs", "sarama":
        bench.others.append(program := Library(library, cluster.bootstrap(), f"{cluster.dir}/{library}.log"))
        program.listeners = dict.fromkeys("ab", handled := Handled())
        groups[operations.new_group(cluster, library, {"wide": PARTITIONS})] = program, handled

    def write_and_read(partitions):
        for partition in partitions:
            written.update((partition, offset) for offset in operations.produce(cluster, "wide", partition))
        for group, (program, handled) in groups.items():
            wait_until(f"{group} has all records", lambda program=program, handled=handled: program.exited or not handled.missing(written), 90)
            assert not program.exited, group

    def settle(count):
        for group in groups:
            wait_until(f"{group} has {count} members", lambda group=group: len(operations.stable_members(cluster, group)) == count, 90)
        for first in range(3):  # the later records find quiet partitions
            write_and_read(range(first, PARTITIONS, 7))
    for count, member in enumerate("ab", 1):
        for group, (program, _) in groups.items():
            program.ask(member, "consumer", "default", group, "wide")
        settle(count)
    del groups[next(group for group in groups if "sarama" in group)]  # sarama's program cannot close a member
    for program, _ in groups.values():
        program.ask("a", "close")
    settle(1)
    cluster.stop_nodes([cluster.broker(2)], 30)
    settle(1)
    cluster.broker(2).start()
    operations.wait_for_preferred_leaders(cluster)
    settle(1)
