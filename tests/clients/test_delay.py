"""Unchanged consumers read a delayed topic while each broker is killed in turn."""
import contextlib
import itertools
import subprocess
import threading
import time

import contract
import jvm
import pytest
from confluent_kafka import Consumer, Producer
from load import wait_until
from mirrors import admin_of

TOPIC, DELAY_S = "retry", 1.5


@contextlib.contextmanager
def repeating(step):
    stop = threading.Event()

    def repeat():
        while not stop.is_set():
            step()
    thread = threading.Thread(target=repeat)
    thread.start()
    try:
        yield
    finally:
        stop.set()
        thread.join()


def settings(cluster):
    return {"bootstrap.servers": cluster.bootstrap(), "log_level": 0} | cluster.credentials.librdkafka()


@contextlib.contextmanager
def librdkafka(cluster, _logs, receive):
    def step():
        if (message := consumer.poll(0.1)) is not None and not message.error():
            receive(message.value())
    with contextlib.closing(Consumer(settings(cluster) | {"group.id": "g", "auto.offset.reset": "earliest"})) as consumer:
        consumer.subscribe([TOPIC])
        with repeating(step):
            yield


@contextlib.contextmanager
def java(cluster, logs, receive):
    def step():
        if line := process.stdout.readline():
            receive(line.strip())
    contract.Client("java", logs).setup()
    command = jvm.command(jvm.TOOLS + "consumer.ConsoleConsumer", "--bootstrap-server", cluster.bootstrap(), "--topic", TOPIC,
                          "--from-beginning", *cluster.credentials.command_flags("app"))
    with (logs / "java.log").open("w") as log, subprocess.Popen(command, stdout=subprocess.PIPE, stderr=log) as process, repeating(step):
        try:
            yield
        finally:
            process.kill()


@pytest.mark.layouts(["combined-plaintext", "separate-mtls"])
@pytest.mark.parametrize("consumer", [librdkafka, pytest.param(java, marks=pytest.mark.long)], ids=["delay-librdkafka", "delay-java"])
def test_no_delayed_record_is_early_or_lost(bench, new_cluster, logs, note, consumer):
    cluster = new_cluster(3, {"offsets.topic.num.partitions": 3, "group.initial.rebalance.delay.ms": 0})
    admin_of(cluster)("topic", "create", TOPIC, "-p", "3", "-c", f"kvorum.delivery.delay.ms={DELAY_S * 1000:.0f}")
    producer = Producer(settings(cluster) | {"enable.idempotence": True})
    numbers, sent, received = itertools.count(), {}, {}

    def send():
        value = b"%d" % next(numbers)
        sent[value] = time.monotonic()
        producer.produce(TOPIC, value, key=value)
        time.sleep(0.01)

    def wait_for_all_sent():
        wanted = set(sent.copy())
        wait_until("all records arrive", lambda: wanted <= set(received.copy()), timeout=120)

    with consumer(cluster, logs, lambda value: received.setdefault(value, time.monotonic())):
        with repeating(send):
            wait_until("the first record", lambda: received, timeout=120)
            for broker in cluster.brokers:
                broker.kill()
                wait_for_all_sent()
                broker.start()
                wait_until("a healthy cluster", lambda: bench.healthy(cluster), pause=0.2)
        wait_for_all_sent()
    assert producer.flush(60) == 0
    soonest = min(received[value] - sent[value] for value in sent)
    assert soonest >= DELAY_S
    note(f"{len(sent)} records through 3 kills; the soonest arrived after {soonest:.3f} s")
