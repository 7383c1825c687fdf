"""Transactions are refused until the upgrade is finalized, and then work on a log that the release wrote."""
import struct
from pathlib import Path

import wire
from load import expect, wait_until
from wire import Connection, array, string

ADD_PARTITIONS_TO_TXN, END_TXN = 24, 26
TRANSACTIONAL_ID_AUTHORIZATION_FAILED = 53
TRANSACTIONAL_BATCH = 0x10
TOPIC, ID = "ledger", string("upgrade")


def fill(admin):
    admin("topic", "create", TOPIC, "--partitions", "1")
    admin("produce", TOPIC, lines=["plain"])


def find_coordinator(broker):
    """(error, message)"""
    with Connection(broker.port) as connection:
        response = connection.call(wire.FIND_COORDINATOR, 1, ID + b"\1")
    response.bytes(4)  # throttle time
    return response.take(">h"), response.string()


def expect_refused(broker):
    # A broker that is catching up cannot know the level, and responds with a retriable error.
    def refused():
        error, message = find_coordinator(broker)
        return error == TRANSACTIONAL_ID_AUTHORIZATION_FAILED and "kvorum feature upgrade" in message
    wait_until("transactions are refused", refused, pause=0.1)
    wait_until("the log says why", lambda: "event=transactions_disabled" in Path(broker.log).read_text())
    expect(not list(Path(broker.dir).glob("__transaction_state-*")), "the transaction log was created")


class Producer:
    """Speaks protocol 1, and offers each request to all brokers until one accepts it."""

    def __init__(self, brokers):
        self.brokers = brokers
        self.sequence = 0
        wait_until("there is a coordinator", lambda: find_coordinator(brokers[0])[0] == wire.NONE, pause=0.1)
        self.identity = self.call(wire.INIT_PRODUCER_ID, 0, struct.pack(">i", 900000), error_at=-12)[-10:]

    def call(self, key, version, body, error_at=-2):
        """error_at counts from the end of the response."""
        responses = []

        def accepts(broker):
            with Connection(broker.port) as connection:
                try:
                    responses.append(connection.call(key, version, ID + body).data)
                except wire.Closed:  # the connection was older than the coordinator
                    return False
            return struct.unpack_from(">h", responses[-1], error_at)[0] == wire.NONE
        wait_until(f"request {key} succeeds", lambda: any(map(accepts, self.brokers)), pause=0.1)
        return responses[-1]

    def write(self, value):
        self.call(ADD_PARTITIONS_TO_TXN, 0, self.identity + array([string(TOPIC) + array([struct.pack(">i", 0)])]))
        batch = wire.batch([value], (*struct.unpack(">qh", self.identity), self.sequence), attributes=TRANSACTIONAL_BATCH)
        topics = array([string(TOPIC) + array([struct.pack(">ii", 0, len(batch)) + batch])])
        self.call(wire.PRODUCE, 3, struct.pack(">hi", -1, 5000) + topics, error_at=-22)
        self.sequence += 1

    def end(self, commit):
        self.call(END_TXN, 0, self.identity + bytes([commit]))


def expect_committed(admin, values):
    wait_until(f"the committed records are {values}", lambda: values == admin(
        "consume", TOPIC, "-O", "beginning", "-e", "--isolation", "read_committed").splitlines(), pause=0.1)


def start(admin):
    """Returns a producer with an open transaction."""
    levels = {f["name"]: f["finalized"] for f in admin.json("feature", "ls")["features"]}
    expect(levels["transaction.version"] == 2, "the levels are %s", levels)
    producer = Producer(admin.brokers)
    for value in (b"aborted", b"committed"):
        producer.write(value)
        producer.end(value == b"committed")
    producer.write(b"open")
    expect_committed(admin, ["plain", "committed"])
    return producer


def finish(admin, producer):
    expect_committed(admin, ["plain", "committed"])
    producer.end(True)
    expect_committed(admin, ["plain", "committed", "open"])
