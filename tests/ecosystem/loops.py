"""The consume-transform-produce loops of tests/clients."""
import os
import signal

from contract import GROUP_PROTOCOL, Client, wait_type
from pipeline import Pipeline, Reader, feed_topic
from testbed import GROUP, TRANSACTION
from volumes import cut_power

CLIENTS = ("confluent-kafka", "java", "franzgo", "sarama", "kafkajs")
# Exit statuses after which a loop is started again. README.md has the reasons.
MAY_EXIT = {"sarama": 1, "kafkajs": 1, "confluent-kafka": -signal.SIGALRM, "franzgo": os.EX_TEMPFAIL}
ID = "transform"
# With the consumer protocol, the brokers decide how long a killed member keeps its partitions.
SHORT_SESSIONS = {f"group.consumer.{bound}{key}.ms": ms for bound in ("", "min.")
                  for key, ms in (("session.timeout", 6000), ("heartbeat.interval", 1000))}
ROUNDS = int(os.environ.get("FAULT_ROUNDS", "1"))


def start(bed, name, volumes=False):
    client = Client(name, bed.logs)
    client.setup()
    cluster = bed.cluster(volumes=volumes, settings=SHORT_SESSIONS if GROUP_PROTOCOL == "consumer" else {})
    bed.create(cluster, "output")
    feeder = feed_topic(bed, cluster, "input")
    application = bed.application(lambda: [f"{client.dir}/client", "transform", cluster.bootstrap(), "input", "output", ID],
                                  MAY_EXIT.get(name))
    pipeline = Pipeline(bed, cluster, feeder, application, Reader(bed, cluster, "output").values)
    everything = Reader(bed, cluster, "output", "read_uncommitted")
    bed.wait("an aborted transaction", lambda: len(values := everything.values()) > len(set(values)))
    everything.consumer.unassign()
    wait_type(cluster, ID, GROUP_PROTOCOL)
    return cluster, pipeline


def kills(bed, name):
    cluster, pipeline = start(bed, name)
    for _ in range(ROUNDS):
        pipeline.kill_broker(bed.coordinator(cluster, TRANSACTION, ID))
        pipeline.kill_broker(bed.coordinator(cluster, GROUP, ID))
        pipeline.kill_broker(bed.leader(cluster, "output"))
    pipeline.kill_application()
    return pipeline.verify("output")


def power_loss(bed):
    cluster, pipeline = start(bed, "confluent-kafka", volumes=True)
    for number in range(1, 6 * ROUNDS + 1):
        cut_power(cluster, bed.disks)
        cluster.start()
        if number % 3 == 0:  # a new instance depends on the offsets that survived
            pipeline.kill_application()
        pipeline.progress(f"after power loss {number}")
    return pipeline.verify("output")
