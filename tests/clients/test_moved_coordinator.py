"""A librdkafka consumer with default settings finds its offsets when its coordinator moves while it asks for them."""
import contextlib
import json
import sys

import pytest
from confluent_kafka import Consumer, Producer, TopicPartition
from load import wait_until
from mirrors import admin_of
from needs import need
from programs import BUILD, KVORUM
from test_default_consumers import SETTINGS, printing

pytestmark = pytest.mark.layouts(["separate-mtls"])
OLD = "clients/old-librdkafka"
MOVE = ["leader", "move", "__consumer_offsets:0", "--to"]


def old_python():
    need(f'need_venv "$BUILD/{OLD}" tests/{OLD}/requirements.txt /usr/bin/python3')
    return BUILD / OLD / "bin/python"


def connection(cluster):
    return {"bootstrap.servers": cluster.bootstrap(), **cluster.credentials.librdkafka()}


def member(cluster):
    return connection(cluster) | {"group.id": "g"}


@pytest.fixture
def brokers(new_cluster):
    """Broker 1 coordinates the group, which has committed the first record."""
    cluster = new_cluster(3, SETTINGS | {"offsets.topic.num.partitions": 1, "transaction.state.log.num.partitions": 1})
    admin = admin_of(cluster)
    admin("topic", "create", "t", "-p", "1")
    admin("produce", "t", lines=["a", "b", "c"])
    with contextlib.closing(Consumer(member(cluster))) as earlier:
        earlier.commit(offsets=[TopicPartition("t", 0, 1)], asynchronous=False)
    admin(*MOVE, "1")
    return cluster


@pytest.mark.parametrize("python", [pytest.param(old_python, id="moved-old"),
                                    pytest.param(lambda: sys.executable, id="moved-newest", marks=pytest.mark.smoke)])
def test_just_after_a_rebalance(brokers, logs, python):
    command = [KVORUM, *MOVE, "2", "-b", brokers.bootstrap(), *brokers.credentials.command_flags()]
    with printing([python(), f"tests/{OLD}/consume.py", json.dumps(member(brokers)), "t", *command], logs) as lines:
        assert wait_until("a record", lines, timeout=60)[0] == "b"


@pytest.mark.parametrize("protocol", ["classic", "consumer"], ids="moved-{}".format)
def test_during_an_open_transaction(brokers, protocol):
    producer = Producer(connection(brokers) | {"transactional.id": "x"})
    with contextlib.closing(Consumer(member(brokers) | {"group.protocol": protocol})) as consumer:
        producer.init_transactions()
        producer.begin_transaction()
        producer.send_offsets_to_transaction([TopicPartition("t", 0, 2)], consumer.consumer_group_metadata())
        consumer.subscribe(["t"])
        wait_until("an assignment", lambda: consumer.poll(0.1) is None and consumer.assignment())
        admin_of(brokers)(*MOVE, "2")
        assert consumer.poll(3) is None
        producer.commit_transaction()
        assert consumer.poll(60).value() == b"c"
