"""Take file names from the topic "jobs" and print each file's size. Start as many workers as you like."""

import argparse
import contextlib
import os
import sys

from confluent_kafka import AcknowledgeType, ShareConsumer

BOOTSTRAP = os.environ.get("KVORUM_BOOTSTRAP", "localhost:19092,localhost:29092,localhost:39092")


def process(name: str) -> tuple[AcknowledgeType, str]:
    if not name or "/" in name or "\0" in name:
        return AcknowledgeType.REJECT, "not a file name"  # another attempt cannot help
    try:
        return AcknowledgeType.ACCEPT, f"{os.path.getsize(name)} bytes"
    except OSError as error:
        return AcknowledgeType.RELEASE, str(error.strerror)


def main(count: int | None) -> None:
    settings = {"bootstrap.servers": BOOTSTRAP, "group.id": "workers", "share.acknowledgement.mode": "explicit"}
    attempts = 0
    with ShareConsumer(settings) as consumer, contextlib.suppress(KeyboardInterrupt):
        consumer.subscribe(["jobs"])
        while count is None or attempts < count:
            for message in consumer.poll(1.0):
                if error := message.error():
                    sys.exit(error.str())
                name = (message.value() or b"").decode(errors="replace")
                outcome, result = process(name)
                print(f"{name!r}, attempt {message.delivery_count()}: {result} ({outcome.name})", flush=True)
                consumer.acknowledge(message, outcome)
                attempts += 1
            for failure in filter(None, consumer.commit_sync().values()):
                print(f"these jobs may be delivered again: {failure}", file=sys.stderr)


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--count", type=int, help="stop after this many attempts")
    main(parser.parse_args().count)
