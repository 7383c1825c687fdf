"""A throttled move: its rate against the throttle, and what it costs other topics."""
import light
import machine
from disturbances import calm_rate, compared, under_load
from topics import Topic


def throttled(who, sizes):
    """Broker 3 copies a topic from broker 1. The time is that of the whole command."""
    size = sizes.bytes // 2
    throttle = int(size / (2.5 * sizes.seconds))

    def run(topic):
        with Topic(who, 4, replicas=[1, 2]) as moved:
            light.fill(moved, size)
            calm, copied = calm_rate(topic, sizes), moved.disk_bytes() / 2
            report = under_load(topic, lambda: machine.output(
                who.system.binary, "topic", "alter", moved.name, "-r", "3", "--throttle", str(throttle), "--yes",
                "--quiet", "-b", moved.cluster.bootstrap()))
        rate = copied / report["seconds"]
        return compared(report, calm) | {"move_mb_s": rate / 1e6, "throttle_mb_s": throttle / 1e6,
                                         "deviation": 100 * abs(rate / throttle - 1)}
    with Topic(who, 12) as topic:
        for _ in range(sizes.rounds):
            yield run(topic)
