"""The consume-transform-produce loop of tests/clients/README.md."""
import os
import random
import signal
import sys

from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition

SEND_OFFSETS_S = 15
PROTOCOL = os.environ.get("GROUP_PROTOCOL", "classic")


def retry(call, *arguments):
    while True:
        try:
            return call(*arguments)
        except KafkaException as error:
            if not error.args[0].retriable():
                raise


def send_offsets(producer, offsets, group):
    """SIGALRM ends the process if the call hangs.

    librdkafka 2.16 can wait forever, whatever the call's timeout, for a cached group coordinator that has left the metadata.
    """
    signal.alarm(SEND_OFFSETS_S)
    try:
        producer.send_offsets_to_transaction(offsets, group)
    finally:
        signal.alarm(0)


def transact(producer, topic, values, commit, offsets=None):
    """Writes the values in one transaction and returns whether it committed. Fatal errors are raised."""
    producer.begin_transaction()
    try:
        for value in values:
            producer.produce(topic, value, value)
        if offsets:
            retry(send_offsets, producer, *offsets)
        producer.flush()
        if commit:
            retry(producer.commit_transaction)
            return True
    except KafkaException as error:
        print(error, file=sys.stderr, flush=True)  # if it is fatal, the abort raises too
    retry(producer.abort_transaction)
    return False


def transform(bootstrap, source, target, name):
    common = {"bootstrap.servers": bootstrap, "reconnect.backoff.max.ms": 500}
    producer = Producer(common | {"transactional.id": name})
    timeouts = {"session.timeout.ms": 6000, "heartbeat.interval.ms": 1000} if PROTOCOL == "classic" else {}
    consumer = Consumer(common | {"group.id": name, "enable.auto.commit": False, "auto.offset.reset": "earliest",
                                  "group.protocol": PROTOCOL} | timeouts)
    retry(producer.init_transactions)
    batch = []

    def on_revoke(_, partitions):
        """Drops the records of revoked partitions, because their next owner reads again from the committed offsets."""
        revoked = {p.partition for p in partitions}
        batch[:] = [m for m in batch if m.partition() not in revoked]
    consumer.subscribe([source], on_revoke=on_revoke)
    while True:
        message = consumer.poll(0 if batch else 1)
        if message is not None and message.error():
            print(message.error(), file=sys.stderr, flush=True)
        elif message is not None:
            batch.append(message)
        elif batch:
            ends = {m.partition(): TopicPartition(source, m.partition(), m.offset() + 1) for m in batch}
            # An aborted batch is kept for the next transaction.
            if transact(producer, target, [b"out-" + m.value() for m in batch], random.random() >= 0.25,
                        (list(ends.values()), consumer.consumer_group_metadata())):
                batch.clear()
