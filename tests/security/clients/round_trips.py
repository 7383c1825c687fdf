"""The librdkafka client of client_matrix.py."""
import json
import sys
import time
from pathlib import Path

from confluent_kafka import Consumer, Producer


def open_setup(name):
    topic = f"librdkafka-{name}"
    settings = json.loads(Path(f"{name}.json").read_text())
    if name == "OAUTHBEARER":
        settings["oauth_cb"] = lambda _: (Path("token").read_text(), time.time() + 3600)
    consumer = Consumer(settings | {"group.id": topic, "auto.offset.reset": "earliest"})
    consumer.subscribe([topic])
    return topic, Producer(settings | {"enable.idempotence": True}), consumer


def check_delivery(error, _):
    assert error is None, error


def main():
    setups = [open_setup(argument.split("=")[0]) for argument in sys.argv[1:]]
    for value in map(str.strip, sys.stdin):
        for topic, producer, _ in setups:
            producer.produce(topic, value, on_delivery=check_delivery)
        for _, producer, consumer in setups:
            producer.flush()
            while (message := consumer.poll(1)) is None or message.value() != value.encode():
                assert message is None or message.error() is None, message.error()
        print(value, flush=True)


if __name__ == "__main__":
    main()
