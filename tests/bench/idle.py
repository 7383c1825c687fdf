"""What partitions cost while nobody uses them."""
import time

import light
from topics import Topic

SETTINGS = {"kvorum.memory.max.bytes": 2 << 30}


def run(who, sizes):
    """Each partition has a record and remembers its producer. The cluster is removed with its topics."""
    for _ in range(5):
        light.fill(Topic(who, sizes.count), 0)
    time.sleep(10 * sizes.seconds)
    for _ in range(sizes.rounds):
        start, cpu = time.monotonic(), who.system.cpu_seconds()
        time.sleep(5 * sizes.seconds)
        yield {"percent": 100 * (who.system.cpu_seconds() - cpu) / (time.monotonic() - start)}
