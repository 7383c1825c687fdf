"""On a machine with 8 GB, a broker with default settings takes the clients of a large site without reaching a limit."""
import struct
from contextlib import ExitStack

import crowd
import pytest
import wire
from load import wait_until
from test_fetch_isolation import create
from test_group_isolation import commit_frame, last_error, wait_loaded
from watch import proc_kb

pytestmark = pytest.mark.long
WIDTH = 50  # connections that send at once


@pytest.fixture
def broker(bench, note, tmp_path):
    meminfo = tmp_path / "meminfo"
    meminfo.write_text("MemTotal: 8000000 kB\n")
    cluster = bench.cluster(1, {"offsets.topic.num.partitions": 6, "transaction.state.log.num.partitions": 1},
                            lambda _: ["unshare", "--mount", "sh", "-c", 'mount --bind "$0" /proc/meminfo && exec "$@"', str(meminfo)])
    bench.start(cluster)
    node = cluster.broker(1)
    yield node
    note(f"peak {proc_kb(node.process.pid, 'VmHWM:') >> 10} MB")
    assert not [line for line in node.read_log().splitlines() if "limit_reached" in line]


@pytest.fixture
def connections(broker):
    with ExitStack() as stack:
        yield [stack.enter_context(broker.connect(120)) for _ in range(WIDTH)]


def test_keyed_producers(connections):
    """400 producers write five batches to each of 600 partitions."""
    c = connections[0]
    create(c, "t", 600)
    for producer in range(400):
        for sequence in range(5):
            records = wire.batch([b"x"], (producer, 0, sequence))
            c.send_raw(crowd.produce("t", [(p, records) for p in range(600)]))
        for _ in range(5):
            response = c.receive_exactly(struct.unpack(">i", c.receive_exactly(4))[0])
            assert {error for _, error, _, _ in struct.iter_unpack(">ihqq", response[-4 - 22 * 600:-4])} == {wire.NONE}
    assert c.end_offset("t", 599) == (wire.NONE, 2000)


def test_many_groups(broker, connections):
    create(connections[0], "t", 1)
    wait_loaded(broker.cluster)
    for first in range(0, 200000, WIDTH):
        for i, c in enumerate(connections):
            c.send_raw(commit_frame(f"group-{first + i}", "site"))
        assert {last_error(c) for c in connections} == {wire.NONE}


def test_many_transactional_ids(connections):
    connections[0].request("FindCoordinator", 3, key="first", key_type=1)
    wait_until("the coordinator", lambda: connections[0].init_producer_id("first")[0] == wire.NONE)
    for first in range(0, 150000, WIDTH):
        for i, c in enumerate(connections):
            c.send(wire.INIT_PRODUCER_ID, 0, wire.string(f"processor-{first + i}") + struct.pack(">i", 60000))
        assert {struct.unpack(">ih", c.receive().bytes(6))[1] for c in connections} == {wire.NONE}


def test_many_share_partitions(broker, connections):
    c = connections[0]
    topics = [{"topic_name": "t", "partitions": [{"partition_index": p} for p in range(100)]}]

    def start(group):
        response = c.request("AlterShareGroupOffsets", group_id=group, topics=topics)
        return not response["error_code"] and not any(p["error_code"] for t in response["responses"] for p in t["partitions"])
    create(c, "t", 100)
    wait_loaded(broker.cluster)
    wait_until("the first group", lambda: start("first"), 120)
    assert all(start(f"queue-{i}") for i in range(600))


def test_many_wide_fetches(connections):
    """200,000 partitions wait in fetches without a session."""
    create(connections[0], "t", 4000)
    for c in connections:
        c.send_raw(crowd.fetch("t", range(4000), wait_ms=5000))
    for c in connections:
        assert c.receive_exactly(struct.unpack(">i", c.receive_exactly(4))[0])
