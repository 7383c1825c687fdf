"""Ten Java share consumers on one partition, while consumers and brokers are killed."""
import re
import time
from collections import namedtuple
from functools import partial

import jvm
from contract import Client, require
from jvm import TOOLS, Tools
from loops import ROUNDS
from pipeline import Pipeline, Reader, feed_topic

PROCESSES = ("0123", "456", "789")  # the consumers of each JVM
Event = namedtuple("Event", "consumer value count ns")


def job(number):
    """Consumers reject an invalid job, always release a poison job, and release a flaky job once."""
    kind = {0: "invalid", 9: "poison", 14: "flaky", 27: "flaky"}.get(number % 41, "good")
    return f"{kind}-{number}"


def events(log, kind):
    return [Event(consumer, value, int(count), int(ns)) for consumer, value, count, ns
            in re.findall(rf"event {kind} (\d) (\S+) (\d+) (\d+)\n", log.read_text())]


def check_history(sent, delivered, confirmed, dead):
    accepts = {}
    for event in confirmed:
        require(accepts.setdefault(event.value, event) is event, f"accepted twice: {accepts[event.value]} and {event}")
        require(event.value not in dead, f"accepted and dead-lettered: {event}")
    for event in delivered:
        require(event.value in sent, f"an aborted record was delivered: {event}")
        # An earlier attempt, which has a lower count, may still have been in a slow consumer's buffer.
        if (accept := accepts.get(event.value)) and event.ns > accept.ns:
            require(event.count < accept.count, f"{event} was delivered after the confirmed accept {accept}")


def run(bed):
    Client("java", bed.logs).setup()
    cluster = bed.cluster()
    bed.create(cluster, "jobs", partitions=1)
    bed.create(cluster, "dlq.jobs", {"errors.deadletterqueue.group.enable": "true"})
    bed.configure_group(cluster, "workers", {
        "share.auto.offset.reset": "earliest", "share.isolation.level": "read_committed",
        "errors.deadletterqueue.topic.name": "dlq.jobs", "errors.deadletterqueue.copy.record.enable": "true"})
    workers = [bed.application(partial(jvm.command, "ShareWorkers", cluster.bootstrap(), "jobs", "workers", *numbers))
               for numbers in PROCESSES]
    history = partial(events, workers[0].log)
    dead = Reader(bed, cluster, "dlq.jobs")
    feeder = feed_topic(bed, cluster, "jobs", job)

    def finished():
        """An accept counts once it is sent, because a kill can lose its response. The final lag shows its effect."""
        return {e.value for e in history("accepting")} | set(dead.values())

    def wait_all_working():
        since = time.monotonic_ns()
        bed.wait("accepts of ten consumers", lambda: len({e.consumer for e in history("confirmed") if e.ns > since}) == 10)
    pipeline = Pipeline(bed, cluster, feeder, workers[0], finished, list)
    for broker, worker in list(zip(cluster.brokers, workers, strict=True)) * ROUNDS:
        wait_all_working()
        worker.kill()
        worker.start()
        pipeline.kill_broker(broker)
    wait_all_working()
    for broker in cluster.brokers:
        broker.kill()
    cluster.start()
    pipeline.progress("after all brokers were killed")
    bed.wait_in_sync(cluster)
    sent = set(pipeline.finish())
    describe = partial(Tools(cluster, bed.logs).run, TOOLS + "consumer.group.ShareGroupCommand", "--describe", "--group", "workers")
    bed.wait("a lag of 0", lambda: re.search(r"^workers\s+jobs\s+0\s+\d+\s+0\s*$", describe(), re.MULTILINE))
    delivered, confirmed, letters = history("delivered"), history("confirmed"), set(dead.values())
    check_history(sent, delivered, confirmed, letters)
    return (f"{len(sent)} records in {len(delivered)} deliveries: {len(confirmed)} confirmed accepts, {len(letters)} dead letters, "
            f"{len(sent) - len(confirmed) - len(letters)} accepts without a response")
