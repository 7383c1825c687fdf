"""Write each argument as one record to the topic "greetings"."""

import os
import sys

from confluent_kafka import KafkaError, Message, Producer

BOOTSTRAP = os.environ.get("KVORUM_BOOTSTRAP", "localhost:19092,localhost:29092,localhost:39092")


def main(values: list[str]) -> int:
    errors: list[KafkaError] = []

    def report(error: KafkaError | None, message: Message) -> None:
        if error is None:
            print(f"stored at offset {message.offset()}")
        else:
            errors.append(error)
            print(f"not acknowledged: {error.str()}", file=sys.stderr)

    producer = Producer(
        {
            "bootstrap.servers": BOOTSTRAP,
            "enable.idempotence": True,  # acks=all, and retries cannot duplicate or reorder
            "delivery.timeout.ms": 30_000,
        }
    )
    for value in values:
        # Records with the same key go to the same partition, so they stay in order.
        producer.produce("greetings", key=b"example", value=value.encode(), on_delivery=report)
    producer.flush()
    return 1 if errors else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]) if sys.argv[1:] else "usage: producer.py VALUE...")
