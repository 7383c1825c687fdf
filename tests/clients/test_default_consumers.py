"""Consumers with default settings, on delayed topics and on topics that do not exist yet."""
import contextlib
import subprocess

import contract
import jvm
import pytest
from confluent_kafka import Consumer, KafkaError
from load import wait_until
from mirrors import admin_of
from needs import need
from programs import BUILD, ROOT

DELAY = "kvorum.delivery.delay.ms"
SETTINGS = {"offsets.topic.num.partitions": 3, "group.initial.rebalance.delay.ms": 0}


@contextlib.contextmanager
def printing(command, logs):
    """Yields a function that returns the lines so far."""
    def lines():
        assert process.poll() is None, (logs / "err").read_text()
        return (logs / "out").read_text().splitlines()
    with (logs / "out").open("w") as out, (logs / "err").open("w") as err, subprocess.Popen(command, stdout=out, stderr=err, cwd=ROOT) as process:
        try:
            yield lines
        finally:
            process.terminate()


def kafkajs(cluster, logs, *arguments, program="tail.js"):
    contract.Client("kafkajs", logs).setup()
    script = '. tests/lib.sh; . tests/clients/toolchains.sh; use_node; exec node "$@"'
    return printing(["bash", "-c", script, "-", BUILD / "clients/kafkajs" / program, cluster.bootstrap(), *arguments], logs)


@contextlib.contextmanager
def librdkafka(cluster, _logs, topic):
    """The event at the end of the partition only shows the test that the consumer has a position."""
    def lines():
        while (message := consumer.poll(0.1)) is not None:
            assert not message.error() or message.error().code() == KafkaError._PARTITION_EOF
            seen.append("fetched" if message.error() else message.value().decode())
        return seen
    seen = []
    with contextlib.closing(Consumer({"bootstrap.servers": cluster.bootstrap(), "group.id": "g", "enable.partition.eof": True})) as consumer:
        consumer.subscribe([topic])
        yield lines


@pytest.mark.parametrize("consumer", [kafkajs, librdkafka], ids=["restart-kafkajs", "restart-librdkafka"])
def test_a_restart_skips_no_waiting_record(new_cluster, logs, consumer):
    cluster = new_cluster(3, SETTINGS)
    admin, values = admin_of(cluster), [f"retry-{i}" for i in range(10)]
    admin("topic", "create", "retry", "-p", "1", "-c", f"{DELAY}=3600000")
    with consumer(cluster, logs, "retry") as lines:
        wait_until("a position", lines, timeout=120)
        admin("produce", "retry", lines=values)
    with consumer(cluster, logs, "retry") as lines:
        assert set(wait_until("a position", lines, timeout=120)) == {"fetched"}
        admin("config", "set", "topic", "retry", f"{DELAY}=1")
        wait_until("the records", lambda: [line for line in lines() if line != "fetched"], accept=values.__eq__)


def test_a_waiting_retry_does_not_stop_kafka_streams(new_cluster, logs):
    java = ["java", *jvm.OPTIONS, "-cp", need("tests/ecosystem/setup deploy/examples/streams")]
    cluster = new_cluster(3, SETTINGS)
    admin = admin_of(cluster)
    admin("topic", "create", "orders", "-p", "1")
    admin("topic", "create", "orders.retry", "-p", "1", "-c", f"{DELAY}=3600000")
    admin("produce", "orders.retry", lines=["retry"])
    with printing([*java, "tests/clients/StreamsTail.java", cluster.bootstrap(), logs / "state", "orders", "orders.retry"], logs) as lines:
        for order in "123":
            admin("produce", "orders", lines=[order])
            wait_until(f"order {order}", lambda o=order: o in lines(), timeout=120)
        admin("config", "set", "topic", "orders.retry", f"{DELAY}=1")
        wait_until("the retry", lines, accept=["1", "2", "3", "retry"].__eq__)


@pytest.mark.alone  # the broker waits for at most 20 s
def test_kafkajs_subscribes_to_many_missing_topics(new_cluster, logs):
    cluster = new_cluster(3, SETTINGS)
    with kafkajs(cluster, logs, *(f"pattern-{i}" for i in range(100))) as lines:
        wait_until("a position", lines, timeout=120)
