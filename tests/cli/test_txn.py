"""kvorum txn and read_committed consumers against one broker."""
import json
import struct
from pathlib import Path

from load import wait_until
from shell import WAIT_S
from wire import FIND_COORDINATOR, Connection, array, batch, crc32c, string

ADD_PARTITIONS_TO_TXN, END_TXN = 24, 26
TRANSACTIONAL = 0x10
INVALID_PRODUCER_EPOCH = 47
TIMEOUT_MS = 600000
COMMITTED = "kvorum consume -e --isolation read_committed"


def until(call, accept=lambda error: error == 0):
    return wait_until("an accepted response", call, WAIT_S, accept=accept)


class Producer:
    """Writes to partition 0 of topic t."""

    def __init__(self, connection, name):
        self.connection, self.name, self.sequence = connection, name, 0
        until(lambda: self.error_at(8, FIND_COORDINATOR, string(name) + b"\1"))
        _, self.id, self.epoch = until(lambda: connection.init_producer_id(name, TIMEOUT_MS), lambda r: r[0] == 0)
        self.head = string(name) + struct.pack(">qh", self.id, self.epoch)

    def error_at(self, position, key, body):
        return struct.unpack_from(">h", self.connection.call(key, 1, body).data, position)[0]

    def produce(self, value):
        records = batch([value], (self.id, self.epoch, self.sequence), attributes=TRANSACTIONAL)
        self.connection.send_produce("t", 0, records, transactional_id=self.name)
        return self.connection.receive_produce()[0]

    def write(self, value):
        until(lambda: self.error_at(-2, ADD_PARTITIONS_TO_TXN, self.head + array([string("t") + array([bytes(4)])])))
        until(lambda: self.produce(value))
        self.sequence += 1

    def end(self, commit):
        return self.error_at(-2, END_TXN, self.head + bytes([commit]))


def rows(sh, line, *keys):
    return [tuple(row[key] for key in keys) for row in json.loads(sh.out(f"kvorum txn {line} -o json"))["transactions"]]


def bad_input(sh):
    sh.equal("no transactions at first", rows(sh, "ls", "state"), [])
    sh.expect("kvorum txn describe", code=2, err="either transactional ids or --topic")
    sh.expect("kvorum txn abort a --topic t -y", code=2, err="either transactional ids or --topic")
    sh.expect("kvorum txn abort a", code=2, err="--yes")
    sh.expect("kvorum txn describe --topic t:x", code=2, err="orders:0,2,5-7")
    sh.expect("kvorum txn describe --topic t:9", code=3, err="no partition 9")
    sh.expect("kvorum txn abort --topic missing -y", code=3, err="does not exist")
    sh.expect("kvorum consume t --isolation serializable", code=2, err="read_uncommitted|read_committed")


def open_transaction(sh, connection):
    a, b = Producer(connection, "a"), Producer(connection, "b\t\x1b")
    a.write(b"aborted")
    b.write(b"one")
    until(lambda: a.end(False))
    a.write(b"two")
    until(lambda: b.end(True))
    until(lambda: a.end(True))
    until(lambda: rows(sh, "ls", "state"), lambda got: got == [("CompleteCommit",)] * 2)
    a.write(b"open")
    sh.out("kvorum produce t", b"three\n")

    sh.expect("kvorum consume t -e", "aborted\none\ntwo\nopen\nthree\n")
    sh.expect(f"{COMMITTED} t", "one\ntwo\n")
    sh.expect(f"{COMMITTED} t -O -3", "two\n")
    sh.equal("ls", rows(sh, "ls", "transactional_id", "state", "producer_id"), [("a", "Ongoing", a.id), (b.name, "CompleteCommit", b.id)])
    table = sh.out("kvorum txn ls --no-headers")
    sh.check("ls escapes ids", "\x1b" not in table and [len(line.split()) for line in table.splitlines()] == [4, 4], table)
    sh.equal("describe", rows(sh, "describe a", "timeout_ms", "partitions"), [(TIMEOUT_MS, [{"topic": "t", "partition": 0}])])
    sh.equal("describe --topic", rows(sh, "describe --topic t", "first_offset", "transactional_id", "status"), [(6, "a", "open")])
    sh.expect("kvorum txn describe nobody --timeout 60s", code=3, err="does not exist")

    code, _, err = sh.run("kvorum txn abort --topic t -y")
    sh.check("abort --topic spares a live transaction", code == 1 and "does not hang" in err, (code, err))
    sh.expect(f"{COMMITTED} t", "one\ntwo\n")
    sh.equal("abort", rows(sh, "abort a -y --timeout 60s", "status"), [("fenced",)])
    sh.equal("the producer is fenced", a.end(True), INVALID_PRODUCER_EPOCH)
    sh.equal("abort again", rows(sh, "abort a -y", "status"), [("not open",)])
    sh.expect(f"{COMMITTED} t", "one\ntwo\nthree\n")
    sh.expect("kafka-console-consumer --bootstrap-server @ --topic t --from-beginning --max-messages 3 --isolation-level read_committed",
              "one\ntwo\nthree\n")


def hanging_transaction(sh):
    """No request can make a transaction hang, so a stored batch is edited."""
    sh.out("kvorum produce h", b"hangs\n")
    sh.cluster.stop()
    folder = Path(sh.cluster.broker(1).dir, "h-0")
    segment = folder / f"{0:020}.log"
    stored = bytearray(segment.read_bytes())
    stored[22] |= TRANSACTIONAL
    stored[17:21] = crc32c(stored[21:]).to_bytes(4, "big")
    segment.write_bytes(stored)
    for snapshot in folder.glob("*.snapshot"):
        snapshot.unlink()
    sh.cluster.start()
    wait_until("health names the transaction", lambda: "hangs in h-0" in sh.run("kvorum health")[1], WAIT_S)
    sh.out("kvorum produce h", b"later\n")
    sh.expect(f"{COMMITTED} h")
    sh.equal("a dry run", rows(sh, "abort --topic h --dry-run -y --timeout 60s", "status"), [("planned",)])
    sh.equal("it hangs", rows(sh, "describe --topic h --timeout 60s", "first_offset", "transactional_id", "status"), [(0, None, "hanging")])
    sh.equal("abort --topic", rows(sh, "abort --topic h:0 -y --timeout 60s", "status"), [("aborted",)])
    sh.expect(f"{COMMITTED} h", "later\n")


def test_transactions(new_shell):
    sh = new_shell(1)
    sh.out("kvorum topic create t h -p 1")
    bad_input(sh)
    with Connection(sh.cluster.broker(1).port, WAIT_S) as connection:
        open_transaction(sh, connection)
    hanging_transaction(sh)
