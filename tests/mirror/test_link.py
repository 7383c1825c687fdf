"""A source behind a slow link: what goes first, what is downloaded, and what the progress says."""
import threading
import time

import history
import pytest
import wire
from applications import Transactions
from compare import ask_leader
from data import commit, committed, ends, fill, values
from load import wait_until
from mirrors import Mirror, admin_of

MB = 1000000


@pytest.fixture
def source(new_cluster, link):
    return new_cluster(1, link.settings)


@pytest.fixture
def mirror(source, target, link):
    return Mirror(target, link.bootstrap())


def topic_of(status, name):
    return next((t for t in status["topics"] if t["name"] == name), {"size_bytes": 0, "lag_records": None})


def add_backlog(source, mirror, size_bytes, partitions, batch_bytes=16384):
    """Fills the topic `backlog` and adds it to the mirror, which must have been created with --exclude-topics backlog."""
    admin_of(source)("topic", "create", "backlog", "-p", str(partitions))
    history.write(source, "backlog", size_bytes, partitions, batch_bytes)
    mirror("alter", "--exclude-topics", "", "--yes")


@pytest.mark.parametrize("batch_bytes", [16384, 900000])
def test_a_switch_does_not_wait_for_the_backlog_of_other_topics(source, mirror, link, batch_bytes):
    admin_of(source)("topic", "create", "orders", "-p", "3")
    fill(source, "orders", range(100))
    mirror.create("--exclude-topics", "backlog")
    mirror.wait_copied(ends(source, "orders"))
    link.rate = 125000
    add_backlog(source, mirror, 30 * MB, 6, batch_bytes)
    mirror.wait("the backlog is being copied", lambda s: topic_of(s, "backlog")["size_bytes"])
    commit(source, "billing", "orders", 5)
    assert "1 topic is writable" in mirror("promote", "--topics", "orders", "--yes")
    assert topic_of(mirror.status(), "backlog")["size_bytes"] < 15 * MB
    assert committed(mirror.target, "billing") == [5, 5, 5]


@pytest.mark.parametrize("limit", ["throttle", "link"])
def test_a_live_topic_goes_before_a_backlog_which_keeps_a_share(source, mirror, link, limit):
    """The live topic needs 60 % of the limit, which is more than a fair share."""
    admin_of(source)("topic", "create", "live", "-p", "1")
    link.rate = 500000 if limit == "link" else 50 * MB
    mirror.create("--exclude-topics", "backlog", "--throttle", "0" if limit == "link" else "500K")
    mirror.wait_copied({"live": 0})
    add_backlog(source, mirror, 40 * MB, 60)
    stop, batch = threading.Event(), wire.batch([b"x" * 1000] * 30)

    def produce():
        with source.brokers[0].connect() as client:
            due = time.monotonic()
            while not stop.wait((due := due + 0.1) - time.monotonic()):
                client.produce("live", 0, batch)
    producer = threading.Thread(target=produce)
    producer.start()
    try:
        before = mirror.wait("15 s of records are written", lambda s: ends(source, "live")["live"] > 4500)
        after = mirror.wait("30 s of records are written", lambda s: ends(source, "live")["live"] > 9000)
    finally:
        stop.set()
        producer.join()
    assert topic_of(after, "live")["lag_records"] < 2400, topic_of(after, "live")
    assert topic_of(after, "backlog")["size_bytes"] - topic_of(before, "backlog")["size_bytes"] > 500000


def test_past_leader_changes_cost_no_second_download(source, mirror, link):
    admin_of(source)("topic", "create", "orders", "-p", "4")
    for _ in range(8):
        history.write(source, "orders", MB, 4)
        source.stop()
        source.start()
        admin_of(source).run("health", "--wait")
    mirror.create()
    status = mirror.wait_copied(ends(source, "orders"))
    assert link.carried < 1.3 * status["size_bytes"]
    assert "The copy equals the source" in mirror("verify")


def test_the_progress_is_in_bytes_with_a_rate_and_the_time_left(source, mirror, link):
    admin_of(source)("topic", "create", "small", "large", "-p", "1")
    fill(source, "small", range(50000))
    history.write(source, "large", 20 * MB)
    link.rate = MB
    mirror.create()
    status = mirror.wait("a fifth is copied", lambda s: s["size_bytes"] > 4 * MB and topic_of(s, "small")["lag_records"] == 0)
    total = status["size_bytes"] + status["lag_bytes"]
    assert (status["progress_unit"], 21 * MB < total < 23 * MB) == ("bytes", True), status
    assert abs(status["progress_percent"] - 100 * status["size_bytes"] / total) < 2
    assert 0 < status["bytes_per_second"] < 1.5 * MB
    assert status["time_left_ms"] > status["lag_bytes"] / (1.5 * MB) * 1000
    assert all(word in mirror("status") for word in (" left, ", "/s, about ", " to go"))


def test_the_progress_says_that_it_counts_offsets_if_the_source_hides_its_sizes(new_cluster, target):
    source = new_cluster(1, None, "separate-mtls")
    admin_of(source)("topic", "create", "orders", "-p", "1")
    admin_of(source)("acl", "allow", "User:mirror", "read,describe-configs", "topic:*")
    for first in range(0, 30000, 3000):
        fill(source, "orders", range(first, first + 3000))
    mirror = Mirror(target, source.bootstrap())
    mirror.write_secrets(source.credentials.java("mirror"))
    mirror.create("--throttle", "20K", "--force")
    status = mirror.wait("the copy has begun", lambda s: s["size_bytes"] and s["lag_records"])
    assert (status["progress_unit"], status["lag_bytes"], status["time_left_ms"]) == ("offsets", None, None)
    assert "the progress counts offsets" in mirror("status")


def test_a_switch_reads_no_history_and_verify_batches_its_groups(source, mirror, link):
    admin_of(source)("topic", "create", "orders", "-p", "1")
    history.write(source, "orders", 5 * MB)
    history.commit_all(source, {f"group-{i}": ("orders", [i]) for i in range(2000)})
    mirror.create()
    mirror.wait("the groups are copied", lambda s: s["copied_groups"] == 2000 and s["lag_records"] == 0)
    assert "groups with the source's offsets: 2000" in mirror.admin("mirror", "verify", "old")  # within the default timeout of 30 s
    mirror("promote", "--yes")
    before = link.carried
    assert "No records were compared" in mirror("verify", "--quick")
    assert link.carried - before < MB / 2


def test_a_copy_keeps_only_the_producers_of_open_transactions_and_still_gets_its_seal(new_cluster):
    source, target = new_cluster(), new_cluster(3)
    admin_of(source)("topic", "create", "orders", "ledger", "-p", "1")
    with source.brokers[0].connect() as client:
        for producer_id in range(200):
            assert client.produce("orders", 0, wire.batch([b"old"], producer=(producer_id, 0, 0)))[0] == 0
    bookkeeper = Transactions(source, "ledger", "bookkeeper")
    bookkeeper.write("open")
    mirror = Mirror(target, source.bootstrap())
    mirror.create()
    mirror.wait_copied({"orders": 200, "ledger": 1})

    def producers(topic):
        [found] = ask_leader(target, (topic, 0), "DescribeProducers", 0, topics=[{"name": topic, "partition_indexes": [0]}])["topics"]
        return [p["current_txn_start_offset"] for p in found["partitions"][0]["active_producers"]]
    wait_until("the copy has no ids", lambda: producers("orders") == [], 15)
    assert producers("ledger") == [0]
    target.stop()
    target.start()
    admin_of(target).run("health", "--wait")
    mirror("failover", "--yes")
    assert ends(target, "orders", "ledger") == {"orders": 201, "ledger": 3}
    assert values(target, "ledger", "--isolation", "read_committed") == []
    fill(target, "orders", [0])
    time.sleep(1)
    assert (len(values(target, "orders")), len(producers("orders"))) == (201, 1)
