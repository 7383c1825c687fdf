"""Byte quotas: what a client gets that produces and then fetches as fast as it can."""
import light
import machine
from topics import Topic

BURST_S = 11


def run(who, sizes):
    """A client may use 11 s worth of its quota in one burst. After that, each direction runs for about 10 s at the quota."""
    quota = 5_000_000
    limited = int(5 * sizes.seconds * quota)
    volume = limited + BURST_S * quota
    with Topic(who, 1) as topic:
        def change(*words):
            machine.output(who.system.binary, "quota", *words, "-b", topic.cluster.bootstrap())
        change("set", "user:*", f"produce={quota}", f"fetch={quota}")
        try:
            produced = light.measure(who.system, topic, records=volume // 1000, **light.BATCHES)
            fetched = light.measure(who.system, topic, mode="consume", records=topic.acknowledged)
        finally:
            change("rm", "user:*")
    yield {name: 100 * abs(report["rate"] * 1000 * limited / volume / quota - 1) for name, report in (("produce", produced), ("fetch", fetched))}
