"""Transactions are refused until the upgrade is finalized, and then work on a log that the release wrote."""
from pathlib import Path

from applications import TRANSACTION, Transactions
from load import expect, wait_until

TRANSACTIONAL_ID_AUTHORIZATION_FAILED = 53
TOPIC, ID = "ledger", "upgrade"


def fill(admin):
    admin("topic", "create", TOPIC, "--partitions", "1")
    admin("produce", TOPIC, lines=["plain"])


def find_coordinator(broker):
    """(error, message)"""
    with broker.connect() as client:
        response = client.request("FindCoordinator", 1, key=ID, key_type=TRANSACTION)
    return response["error_code"], response["error_message"]


def expect_refused(broker):
    # A broker that is catching up cannot know the level, and responds with a retriable error.
    def refused():
        error, message = find_coordinator(broker)
        return error == TRANSACTIONAL_ID_AUTHORIZATION_FAILED and "kvorum feature upgrade" in message
    wait_until("transactions are refused", refused, pause=0.1)
    wait_until("the log says why", lambda: "event=transactions_disabled" in broker.read_log())
    expect(not list(Path(broker.dir).glob("__transaction_state-*")), "the transaction log was created")


def start(admin):
    """Returns a producer with an open transaction."""
    levels = {f["name"]: f["finalized"] for f in admin.json("feature", "ls")["features"]}
    expect(levels["transaction.version"] == 2, "the levels are %s", levels)
    producer = Transactions(admin.brokers[0].cluster, TOPIC, ID)
    for value in ("aborted", "committed"):
        producer.write(value)
        producer.end(value == "committed")
    producer.write("open")
    admin.wait_committed(TOPIC, ["plain", "committed"])
    return producer


def finish(admin, producer):
    admin.wait_committed(TOPIC, ["plain", "committed"])
    producer.end(True)
    admin.wait_committed(TOPIC, ["plain", "committed", "open"])
