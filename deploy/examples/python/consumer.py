"""Print the records of the topic "greetings", continuing where the last run stopped."""

import argparse
import contextlib
import os
import sys

from confluent_kafka import Consumer

BOOTSTRAP = os.environ.get("KVORUM_BOOTSTRAP", "localhost:19092,localhost:29092,localhost:39092")


def main(count: int | None) -> None:
    consumer = Consumer(
        {
            "bootstrap.servers": BOOTSTRAP,
            "group.id": "greeter",
            "auto.offset.reset": "earliest",
            "enable.auto.offset.store": False,  # commit only what has been processed
        }
    )
    consumer.subscribe(["greetings"])
    printed = 0
    with contextlib.closing(consumer), contextlib.suppress(KeyboardInterrupt):
        while count is None or printed < count:
            message = consumer.poll(1.0)
            if message is None:
                continue
            if error := message.error():
                sys.exit(error.str())
            value = (message.value() or b"").decode(errors="replace")
            print(f"offset {message.offset()}: {value!r}", flush=True)
            consumer.store_offsets(message)
            printed += 1


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--count", type=int, help="stop after this many records")
    main(parser.parse_args().count)
