"""Consumer groups with server-side assignment (KIP-848), and share groups (KIP-932)."""
import light
import machine
from topics import GROUP_RESOURCE, Topic, numbers


def settle(who, sizes):
    with Topic(who, min(1000, sizes.count)) as topic:
        def run():
            sample = light.measure(who.system, topic, mode="settle", group=f"group{next(numbers)}",
                                   clients=topic.partitions // 5)
            return sample | {"cpu_s": sample["cpu_us"] * sample["records"] / 1e6}
        light.fill(topic, 0)
        run()  # creates __consumer_offsets and warms Kafka's coordinator
        for _ in range(sizes.rounds):
            yield run()


def queue(who, sizes):
    with Topic(who, 1) as topic:
        def run(seconds):
            group = f"group{next(numbers)}"
            topic.alter("share.auto.offset.reset", "earliest", group, GROUP_RESOURCE)
            return light.measure(who.system, topic, mode="queue", group=group, clients=10, seconds=seconds,
                                 records=topic.acknowledged)
        light.fill(topic, sizes.bytes, batch=16384, **light.BATCHES)
        # Kafka's general warm-up has no share groups.
        for _ in range(sizes.rounds if who.kind == "kafka" else 1):
            run(5 * sizes.seconds)
        for _ in range(sizes.rounds):
            machine.settle(sizes.bytes // 8)
            yield run(sizes.seconds)
