"""How long after its due time a record of a delayed topic reaches a consumer."""
import statistics
import subprocess
import time

from light import PACED, Client
from load import expect
from topics import Topic

DELAY_MS, RATE = 2000, 1000


def run(who, sizes):
    count = max(100, int(RATE * sizes.seconds))
    for _ in range(sizes.rounds):
        with Topic(who, 3, {"kvorum.delivery.delay.ms": DELAY_MS}) as topic:
            command = ["timeout", "300", who.system.binary, "consume", topic.name, "-O", "beginning", "--count", str(count),
                       "-f", r"%d\n", *topic.cluster.admin_flags()]
            with (Client(topic, **(PACED | {"burst": 1, "rate": RATE, "records": 1 << 30})) as producer,
                  subprocess.Popen(command, stdout=subprocess.PIPE) as consumer):
                late_ms = [time.time() * 1000 - int(appended_ms) - DELAY_MS for appended_ms in consumer.stdout]
                producer.finish()
            topic.wait("the last records are due", lambda: sum(topic.end_offsets() or []) >= topic.acknowledged)
        expect(len(late_ms) == count, "%d of %d records arrived", len(late_ms), count)
        expect(min(late_ms) >= 0, "a record was %.1f ms early", -min(late_ms))
        yield {"p99_ms": statistics.quantiles(late_ms, n=100)[98], "p50_ms": statistics.median(late_ms), "max_ms": max(late_ms)}
