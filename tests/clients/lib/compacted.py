"""A compacted topic, read by each client: gaps, batches without records, and the check digit in the attributes of all."""
import os
import struct
import subprocess

from contract import END_S, require, wait_for
from wire import Connection

TOPIC = "compacted"
RECORDS = 60  # of each codec
CODECS = ("gzip", "none")  # what all clients have; the last compressed batch is emptied, and stays for its producer
KEPT_EVERY = 5  # these have keys of their own, the others share one
WAIT_S = 90


def value(offset):
    return "kept-%d" % offset + "." * 200


def write(cluster, codec, lines):
    subprocess.run(["kcat", "-b", cluster.bootstrap(), "-P", "-t", TOPIC, "-K", ":", "-z", codec, "-X", "batch.num.messages=2",
                    "-X", "enable.idempotence=true"], input="\n".join(lines), text=True, timeout=END_S, check=True)


def fill(cluster):
    """Writes the topic; brokers compact it in their own time."""
    connection = Connection(cluster.brokers[0].port)
    error, message = connection.create_topic(TOPIC, 1, 3, {"cleanup.policy": "compact", "segment.ms": "1",
                                                           "min.cleanable.dirty.ratio": "0"})
    connection.close()
    require(error == 0, "%s could not be created: %s", TOPIC, message)
    for i, codec in enumerate(CODECS):
        write(cluster, codec, ["%s:%s" % ("shared" if o % KEPT_EVERY else o, value(o)) for o in range(i * RECORDS, (i + 1) * RECORDS)])
    write(cluster, "none", ["last:" + value(len(CODECS) * RECORDS)])  # closes the segment before it


def has_check_digit(broker):
    with open(os.path.join(broker.dir, TOPIC + "-0", "%020d.log" % 0), "rb") as f:
        return struct.unpack_from(">H", f.read(23), 21)[0] & 0x7000 != 0


def read(cluster, client):
    """The test of one client."""
    wait_for(WAIT_S, lambda: all(map(has_check_digit, cluster.brokers)), "%s is not compacted" % TOPIC)
    last = len(CODECS) * RECORDS
    consumer = client.consume(cluster, TOPIC, "%s-by-%s" % (TOPIC, client.name))
    try:
        wait_for(WAIT_S, lambda: any(r.offset == last for r in consumer.heard()), consumer.say_why)
    finally:
        consumer.ask_to_end()
    consumer.wait_end()
    offsets = [r.offset for r in consumer.heard()]
    require(offsets == sorted(set(offsets)) and set(offsets) >= set(range(0, last, KEPT_EVERY)) and len(offsets) < last,
            "offsets %s", offsets)
    for r in consumer.heard():
        require(r.value.rstrip(".") == value(r.offset).rstrip("."), "offset %d reads as %s", r.offset, r.value[:40])
    return "%d of %d records are left" % (len(offsets), last + 1)
