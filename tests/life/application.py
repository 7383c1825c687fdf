"""The same service as application.js, on librdkafka."""
import os
import signal
import sys
import threading
from pathlib import Path

from confluent_kafka import Consumer, KafkaError, Message, Producer

TOPIC = "shop-librdkafka"


def delivered(error: KafkaError | None, message: Message) -> None:
    if error is None:
        print("acked", (message.value() or b"").decode(), flush=True)


def main() -> None:
    lines = Path("librdkafka.properties").read_text().splitlines()
    settings = dict(line.split("=", 1) for line in lines if not line.startswith("#"))
    settings |= {"sasl.username": os.environ["KAFKA_USER"], "sasl.password": os.environ["KAFKA_PASSWORD"]}
    producer = Producer(settings)
    consumer = Consumer(settings | {"group.id": TOPIC, "auto.offset.reset": "earliest"})
    consumer.subscribe([TOPIC])
    stopping = threading.Event()
    signal.signal(signal.SIGTERM, lambda *_: stopping.set())
    i = 0
    while not stopping.wait(0.2):
        i += 1
        producer.produce(TOPIC, f"{sys.argv[1]}-{i}", partition=i % 3, on_delivery=delivered)
        producer.poll(0)
        for message in consumer.consume(1000, 0):
            if message.error() is None:
                print("read", (message.value() or b"").decode(), flush=True)
    consumer.close()


if __name__ == "__main__":
    main()
