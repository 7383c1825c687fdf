"""Members of consumer groups that give up connections with requests still in them."""
import contextlib
import struct
import time

import pytest
import wire
from brokers import paused
from layouts import ALL, WITHOUT_TLS
from load import expect, wait_until
from wire import array, string

GROUP = TOPIC = "left"


def send_join(c, member):
    c.send(wire.JOIN_GROUP, 0, string(GROUP) + struct.pack(">i", 60000) + string(member) + string("test") +
           array([string("any") + struct.pack(">i", 0)]))


def receive_join(c):
    """(generation, member id)"""
    r = c.receive()
    error, generation, _, _, member = r.take(">h"), r.take(">i"), r.string(), r.string(), r.string()
    expect(error == wire.NONE, "JoinGroup: error %d", error)
    return generation, member


def send_commit(c, generation, member, offset):
    c.send(wire.OFFSET_COMMIT, 2, string(GROUP) + struct.pack(">i", generation) + string(member) + struct.pack(">q", -1) +
           array([string(TOPIC) + array([struct.pack(">iq", 0, offset) + string("")])]))


def only_partition(r):
    """Skips to behind its index."""
    r.bytes(4 + len(string(TOPIC)) + 4 + 4)
    return r


def commit(c, generation, member, offset):
    send_commit(c, generation, member, offset)
    return only_partition(c.receive()).take(">h") == wire.NONE


def committed(c):
    """(offset, error)"""
    r = only_partition(c.call(wire.OFFSET_FETCH, 1, string(GROUP) + array([string(TOPIC) + array([struct.pack(">i", 0)])])))
    offset, _, error = r.take(">q"), r.string(), r.take(">h")
    return offset, error


def start_with_coordinator(bench):
    """(cluster, the broker that coordinates the group)"""
    cluster = bench.cluster()
    bench.start(cluster)
    with cluster.brokers[0].connect() as c:
        expect(c.create_topic(TOPIC, 1, 3)[0] == wire.NONE, "the topic cannot be made")
        return cluster, cluster.broker(wait_until("a coordinator", lambda: max(0, c.find_coordinator(GROUP)[1])))


def join_alone(c):
    """(generation, member id) in a stable group of one."""
    wait_until("the coordinator serves", lambda: committed(c)[1] == wire.NONE)
    send_join(c, "")
    generation, member = receive_join(c)
    r = c.call(wire.SYNC_GROUP, 0, string(GROUP) + struct.pack(">i", generation) + string(member) +
               array([string(member) + struct.pack(">i", 0)]))
    expect(r.take(">h") == wire.NONE, "SyncGroup is refused")
    return generation, member


def expect_overtaken(old, new, who, commits=3):
    """7 is confirmed, and older commits arrive on the connection that was given up."""
    with contextlib.suppress(OSError):
        for _ in range(commits):
            send_commit(old, *who, 5)
    old.close()
    time.sleep(1)
    expect(committed(new) == (7, wire.NONE), "7 was confirmed, the group is at %d", committed(new)[0])
    expect(commit(new, *who, 2) and committed(new)[0] == 2, "who means to go back cannot")


@pytest.mark.layouts(WITHOUT_TLS)
def test_commit_delivered_late(bench, note):
    """As TCP does after a cut that was too short to move the group (row 54 of tests/chaos)."""
    coordinator = start_with_coordinator(bench)[1]
    with coordinator.connect() as old, coordinator.connect() as new:
        who = join_alone(old)
        expect(commit(old, *who, 3) and commit(old, *who, 1), "a member cannot go back on its only connection")
        expect(commit(new, *who, 7), "the commit on a new connection is refused")
        expect_overtaken(old, new, who, commits=80)
    note("the newer offset stays")


@pytest.mark.layouts(ALL)
@pytest.mark.smoke
def test_commit_late_at_successor(bench, note):
    """The member has not spoken to the coordinator that the late commit reaches."""
    cluster, first = start_with_coordinator(bench)
    others = [b for b in cluster.brokers if b is not first]
    with others[0].connect() as a, others[1].connect() as b, first.connect() as c:
        who = join_alone(c)
        expect(commit(c, *who, 7), "the commit is refused")
        first.kill()
        old, successor = wait_until("a successor", lambda: next(
            (pair for pair in zip((a, b), others) if committed(pair[0])[1] == wire.NONE), None))
        with successor.connect() as new:
            expect_overtaken(old, new, who)
    note("the newer offset stays")


@pytest.mark.layouts(ALL)
def test_rewind_on_an_older_connection(bench):
    """A client with a pool of connections has given up none of them."""
    coordinator = start_with_coordinator(bench)[1]
    with coordinator.connect() as old, coordinator.connect() as new:
        who = join_alone(old)
        for connection, offset in (new, 7), (old, 5), (new, 3):
            assert commit(connection, *who, offset)
            assert committed(new) == (offset, wire.NONE)


@pytest.mark.layouts(WITHOUT_TLS)
def test_second_of_two_commits_rewinds_on_a_superseded_connection(bench):
    """The first is in progress when the second arrives, because a follower stands still."""
    cluster, coordinator = start_with_coordinator(bench)
    with coordinator.connect() as old, coordinator.connect() as abandoned, coordinator.connect() as new:
        who = join_alone(old)
        assert commit(abandoned, *who, 6)
        assert commit(new, *who, 7)
        for connection, offsets in (abandoned, (8, 5)), (old, (9, 4, 6)):
            with paused([next(b for b in cluster.brokers if b is not coordinator)]):
                for offset in offsets:
                    send_commit(connection, *who, offset)
                time.sleep(0.1)
            assert only_partition(connection.receive(len(offsets) - 1)).take(">h") == wire.NONE
            if connection is abandoned:
                abandoned.close()
                time.sleep(1)
                assert committed(new) == (8, wire.NONE)
        assert [only_partition(old.receive(later)).take(">h") for later in (1, 0)] == [wire.NONE] * 2
        assert committed(new) == (6, wire.NONE)


@pytest.mark.layouts(WITHOUT_TLS)
def test_commit_behind_join(bench, note):
    coordinator = start_with_coordinator(bench)[1]
    with coordinator.connect() as old, coordinator.connect() as new, coordinator.connect() as silent, coordinator.connect() as third:
        wait_until("the coordinator serves", lambda: committed(new)[1] == wire.NONE)
        send_join(old, "")
        send_join(silent, "")
        generation, member = receive_join(old)
        receive_join(silent)
        send_join(third, "")  # begins a rebalance, which waits for the silent one
        wait_until("a commit", lambda: commit(old, generation, member, 1))
        send_join(old, member)
        send_commit(old, generation, member, 5)
        old.close()
        expect(commit(new, generation, member, 7), "the commit on a new connection is refused")
        send_join(new, member)  # ends the wait of the first
        time.sleep(1)
        expect(committed(silent) == (7, wire.NONE), "7 was confirmed, the group is at %d", committed(silent)[0])
        expect(commit(silent, generation, member, 2) and committed(silent)[0] == 2, "who means to go back cannot")
    note("the newer offset stays")
