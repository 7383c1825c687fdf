"""Apache Kafka's kafka-groups, kafka-consumer-groups and kafka-share-groups, on one group of each type."""
import re
from functools import partial

from confluent_kafka import Consumer, Producer, ShareConsumer, TopicPartition
from contract import Client, require
from jvm import TOOLS, Tools, has
from testbed import PATIENCE, client_settings

COORDINATOR = r"127\.0\.0\.1:\d+\s+\(\d\)"
HOST = r"/?127\.0\.0\.1"  # Kafka adds the slash


def row(*cells):
    return r"^\s*" + r"\s+".join(map(str, cells)) + r"(\s|$)"


def join(bed, cluster, protocol):
    """Returns the only member of the group "g-PROTOCOL", which has committed offset 4."""
    consumer = Consumer(client_settings(cluster) | {"group.id": "g-" + protocol, "group.protocol": protocol,
                                                    "enable.auto.commit": False, "max.poll.interval.ms": 3600000})
    bed.callback(consumer.close)
    consumer.subscribe(["orders"])
    bed.wait("an assignment", lambda: consumer.poll(0) is None and consumer.assignment())
    consumer.commit(offsets=[TopicPartition("orders", 0, 4)], asynchronous=False)
    return consumer


def join_share(bed, cluster):
    """Returns the only member of the group "g-share", which has accepted all records."""
    bed.configure_group(cluster, "g-share", {"share.auto.offset.reset": "earliest"})
    consumer = ShareConsumer(client_settings(cluster) | {"group.id": "g-share", "max.poll.interval.ms": 3600000})
    bed.callback(consumer.close)
    consumer.subscribe(["orders"])
    bed.wait("the last record", lambda: any(message.offset() == 9 for message in consumer.poll(1)))
    require(not any(consumer.commit_sync().values()), "the acknowledgement failed")
    return consumer


def check_consumer_groups(tool, member):
    name = "g-consumer"
    group = partial(tool, "--group", name)
    listed = tool("--list", "--type", "consumer", "--state")
    has(listed, row(name, "Consumer", "Stable"))
    require("g-classic" not in listed and "g-share" not in listed, listed)
    described = tool("--describe", "--all-groups")
    for each in (name, "g-classic"):
        has(described, row(each, "orders", 0, 4, 10, 6, r"\S+", HOST, "rdkafka"))
    has(group("--describe", "--state", "--verbose"), row(name, COORDINATOR, "uniform", "Stable", r"(\d+)", r"\1", 1))
    has(group("--describe", "--members", "--verbose"),
        row(name, r"\S+", HOST, "rdkafka", 1, r"(\d+)", "orders:0", r"\1", "orders:0"))
    has(group("--delete"), "GroupNotEmptyException")
    member.close()
    has(group("--reset-offsets", "--topic", "orders", "--shift-by", "3", "--execute"), row(name, "orders", 0, 7))
    has(group("--describe"), row(name, "orders", 0, 7, 10, 3))
    has(group("--delete"), "was successful")


def check_share_groups(bed, tool, member):
    name = "g-share"
    group = partial(tool, "--group", name)
    has(tool("--list", "--state"), row(name, "Stable"))
    has(group("--describe"), row(name, "orders", 0, 10, 0))
    has(group("--describe", "--state", "--verbose"), row(name, COORDINATOR, "Stable", r"(\d+)", r"\1", 1))
    has(group("--describe", "--members"), row(name, r"\S+", HOST, "rdkafka", 1, "orders:0"))
    member.close()
    bed.wait("an empty group", lambda: "Empty" in tool("--list", "--state"))
    has(group("--reset-offsets", "--topic", "orders", "--to-earliest", "--execute"), row(name, "orders", 0, 0))
    has(group("--describe"), row(name, "orders", 0, 0, 10))
    has(group("--delete-offsets", "--topic", "orders"), row("orders", "Successful"))
    require("orders" not in (described := group("--describe")), described)
    has(group("--delete"), "was successful")


def run(bed):
    Client("java", bed.logs).setup()
    cluster = bed.cluster()
    bed.create(cluster, "orders", partitions=1)
    producer = Producer(client_settings(cluster) | {"enable.idempotence": True})
    for number in range(10):
        producer.produce("orders", str(number))
    require(producer.flush(PATIENCE) == 0, "a record was not acknowledged")
    join(bed, cluster, "classic")
    consumer, share = join(bed, cluster, "consumer"), join_share(bed, cluster)
    tool = Tools(cluster, bed.logs).run

    def require_groups(*expected):
        listed = tool(TOOLS + "GroupsCommand", "--list")
        require(sorted(re.findall(r"^g-\w+ +(\w+) +(\w+)", listed, re.MULTILINE)) == list(expected), listed)
    require_groups(("Classic", "consumer"), ("Consumer", "consumer"), ("Share", "share"))
    check_consumer_groups(partial(tool, TOOLS + "consumer.group.ConsumerGroupCommand"), consumer)
    check_share_groups(bed, partial(tool, TOOLS + "consumer.group.ShareGroupCommand"), share)
    require_groups(("Classic", "consumer"))
    return "list, describe, reset-offsets, delete-offsets, delete"
