"""Small transactions: one record each, committed back to back."""
import light
import machine
from topics import Topic


class TransactionalTopic(Topic):
    def check(self):
        """Each record is followed by a marker, which may be written after the commit is acknowledged."""
        self.wait(f"{self.acknowledged} records and as many markers",
                  lambda: sum(self.end_offsets() or []) == 2 * self.acknowledged)


def commit(who, sizes, clients):
    with TransactionalTopic(who, min(clients, 12)) as topic:
        def run(seconds):
            return light.measure(who.system, topic, mode="transact", size=200, clients=min(clients, sizes.count),
                                 seconds=seconds)
        # The first run creates __transaction_state. Kafka's general warm-up has no transactions, so Kafka gets more time.
        run(sizes.warm_seconds / 4 if who.kind == "kafka" and clients > 1 else sizes.seconds)
        for _ in range(sizes.rounds):
            if who.kind.startswith("kafka"):  # both Kafka contestants use the same coordinator log
                topic.alter("flush.messages", str(who.topic_configs.get("flush.messages", 2**63 - 1)),
                            "__transaction_state")
            machine.settle(sizes.bytes // 8)
            yield run(sizes.seconds)
