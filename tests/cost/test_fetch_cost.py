"""A fetch costs what changed: the instructions for one changed partition of 1,000, against one of 100."""
import re
import subprocess
from pathlib import Path

import wire
from load import wait_until
from schema_codec import Request
from test_cost import SETTINGS

NARROW, WIDE = 100, 1000
PASSES, RECORDS = 3, 10
IDLE_PARTITION_MAX = 2000  # instructions, which include its place in the response


class Topic:
    """A wide topic whose first partition gets the records."""

    def __init__(self, broker):
        self.producer, self.consumer = broker.connect(300), broker.connect(300)
        self.end = 0
        wait_until("the topic", lambda: self.producer.create_topic("t", WIDE, 1, timeout_ms=240000)[0] == wire.NONE, 240)
        wait_until("all leaders", lambda: not any(
            p["error_code"] for p in self.consumer.request("Fetch", 12, topics=self.ends(WIDE))["responses"][0]["partitions"]), 240, 1)

    def ends(self, count):
        return [{"topic": "t", "partitions": [
            {"partition": p, "fetch_offset": 0 if p else self.end, "partition_max_bytes": 1 << 20} for p in range(count)]}]

    def wait(self, count, **fields):
        self.consumer.send_request(Request("Fetch", 12, max_wait_ms=240000, topics=self.ends(count), **fields))
        for _ in range(3):  # rounds of the broker's loop, in which it reads that request
            self.producer.api_versions()

    def write(self, value):
        assert self.producer.produce("t", 0, wire.batch([value]), timeout_ms=240000) == (wire.NONE, self.end)
        self.end += 1

    def received(self):
        return list(wire.values(self.consumer.receive_response()["responses"][0]["partitions"][0]["records"]))


def incremental_fetch(topic, count, take):
    session = topic.consumer.request("Fetch", 12, session_epoch=0, topics=topic.ends(count))["session_id"]
    take()
    for epoch in range(1, RECORDS + 1):
        topic.wait(1, session_id=session, session_epoch=epoch, min_bytes=1)
        topic.write(b"x")
        assert topic.received() == [(topic.end - 1, b"x")]
    return take()


def wake_up_without_session(topic, count, take):
    topic.wait(count, min_bytes=5000)
    take()
    for _ in range(RECORDS):
        topic.write(b"x")
        topic.producer.api_versions()
    cost = take()
    topic.write(bytes(5000))
    assert len(topic.received()) == RECORDS + 1
    return cost


def repeated_without_session(topic, count, take):
    for record in range(RECORDS + 1):
        topic.wait(count, min_bytes=1)
        topic.write(b"x")
        assert topic.received() == [(topic.end - 1, b"x")]
        if record == 0:
            take()
    return take()


def instructions(bench, *functions):
    """Starts a broker. Returns what counts the instructions for one record, within those functions or else in all."""
    def wrap(broker):
        return ["valgrind", "-q", "--tool=callgrind", "--instr-atstart=no", f"--callgrind-out-file={broker.dir}.out",
                f"--vgdb-prefix={broker.dir}.vgdb", *(f"--toggle-collect={name}" for name in functions)]

    def tell(*words):
        subprocess.run(["vgdb", f"--vgdb-prefix={cluster.broker(1).dir}.vgdb", *words], check=True, capture_output=True, timeout=120)

    def take():
        tell("dump")
        dump = max(Path(cluster.dir).glob("*.out.*"), key=lambda path: int(path.suffix[1:]))
        return int(re.search(r"^totals: (\d+)", dump.read_text(), re.MULTILINE)[1])
    cluster = bench.cluster(1, SETTINGS, wrap)
    bench.start(cluster)
    topic = Topic(cluster.broker(1))
    tell("instrumentation", "on")
    return lambda run, count: min(run(topic, count, take) for _ in range(PASSES)) // RECORDS


def test_fetch_instructions(bench, note):
    # Only the fetch's handler and its wake-ups are counted. Ticks and Produce requests would hide a difference.
    cost = instructions(bench, "api_fetch", "on_hold")
    for run, ratio_max in ((incremental_fetch, 1.1), (wake_up_without_session, 1.5)):
        narrow, wide = cost(run, NARROW), cost(run, WIDE)
        note(f"{run.__name__}: {narrow} instructions with {NARROW} partitions, {wide} with {WIDE}")
        assert 0 < wide <= ratio_max * narrow


def test_idle_partitions_of_a_fetch_without_session(bench, note):
    cost = instructions(bench)
    each = (cost(repeated_without_session, WIDE) - cost(repeated_without_session, NARROW)) // (WIDE - NARROW)
    note(f"{each} instructions for each idle partition")
    assert 0 < each < IDLE_PARTITION_MAX
