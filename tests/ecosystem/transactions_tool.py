"""Apache Kafka's kafka-transactions tool, on one committed and one open transaction."""
import time

from confluent_kafka import Producer
from contract import Client, require
from jvm import TOOLS, Tools, has
from pipeline import Reader, require_same
from testbed import PATIENCE, TRANSACTION, client_settings


def run(bed):
    Client("java", bed.logs).setup()
    cluster = bed.cluster()
    bed.create(cluster, "orders")
    tools = Tools(cluster, bed.logs)
    partition = ("--topic", "orders", "--partition", "0")

    def tool(*arguments, **options):
        return tools.run(TOOLS + "TransactionsCommand", *arguments, **options)

    def begin(name):
        producer = Producer(client_settings(cluster) | {"transactional.id": name, "transaction.timeout.ms": 900000})
        producer.init_transactions(PATIENCE)
        producer.begin_transaction()
        # find-hanging asks the coordinator only about transactions with old records.
        producer.produce("orders", name, partition=0, timestamp=int(time.time() - 3600) * 1000)
        require(producer.flush(PATIENCE) == 0, "a record was not acknowledged")
        return producer
    begin("open")
    begin("done").commit_transaction(PATIENCE)
    node = bed.coordinator(cluster, TRANSACTION, "open").id

    listed = bed.wait("a completed commit", lambda: "CompleteCommit" in (out := tool("list")) and out)
    has(listed, r"^done\s+\d\s+\d+\s+CompleteCommit")
    producer_id = has(listed, rf"^open\s+{node}\s+(\d+)\s+Ongoing")[1]
    has(tool("describe", "--transactional-id", "open"),
        rf"^{node}\s+open\s+{producer_id}\s+0\s+Ongoing\s+900000\s+\d{{13}}\s+\d+\s+orders-0")
    has(tool("describe", "--transactional-id", "unknown", fails=True), "could not be found")
    has(tool("describe-producers", *partition), rf"^{producer_id}\s+0\s+-?\d+\s+0\s+\d{{13}}\s+0\s*$")
    hanging = tool("find-hanging", "--broker-id", str(bed.leader(cluster, "orders").id))
    require("StartOffset" in hanging and "orders" not in hanging, f"a transaction that is in progress hangs: {hanging}")

    reader = Reader(bed, cluster, "orders")
    require_same(reader.read_to(), [])
    tool("abort", *partition, "--start-offset", "0")
    require_same(bed.wait("the record behind the aborted transaction", reader.values), ["done"])
    tool("forceTerminateTransaction", "--transactionalId", "open")
    has(tool("describe", "--transactional-id", "open"), r"\sEmpty\s")
    return "list, describe, describe-producers, find-hanging, abort, forceTerminateTransaction"
