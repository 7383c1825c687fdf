"""What verify, status, promote and failover say about a copy that lacks something."""
from concurrent.futures import ThreadPoolExecutor

import pytest
import segments
from compare import client_settings
from confluent_kafka import Producer
from data import commit, committed, delete_records, ends, fill, records, values
from load import wait_until
from mirrors import Mirror, admin_of


def begin(mirror, source, *configs):
    admin_of(source)("topic", "create", "orders", "users", "-p", "1", *configs)
    for topic in "orders", "users":
        fill(source, topic, range(10))
    commit(source, "billing", "users", 4)
    mirror.create()
    mirror.wait_copied({"orders": 10, "users": 10})
    wait_until("the group is copied", lambda: committed(mirror.target, "billing") == [4])


@pytest.fixture
def halted(mirror, source):
    """The copy of `orders` lacks 20 records."""
    begin(mirror, source)
    mirror("pause")
    fill(source, "orders", range(10, 30))
    delete_records(source, "orders", 20)
    mirror("resume")
    mirror.wait("a halt", lambda s: s["state"] == "halted")
    return mirror


def test_a_halted_copy_is_not_equal_and_needs_force(halted, source, target):
    assert "orders-0 lacks 20 records: it has halted (records_deleted)" in halted("verify", code=1)
    halted("verify", "--topics", "users")
    halted("promote", "--yes", code=1)
    fill(source, "users", [10])
    commit(source, "billing", "users", 11)
    assert "not copied: an unknown number" in halted("promote", "--yes", "--force")
    assert [t["state"] for t in halted.status()["topics"]] == ["failed_over", "promoted"]
    assert committed(target, "billing") == [4]    # the later commit is not copied: its results may be in the lost part of `orders`


def test_the_lag_of_a_halted_copy_is_unknown(halted):
    status = halted.status()
    for shown in status, status["topics"][0]:
        assert (shown["lag_records"], shown["progress_percent"]) == (None, None)
    [row] = [line for line in halted("status").splitlines() if line.startswith("orders")]
    assert row.split()[3] == "?"
    assert "not copied: an unknown number" in halted("failover", "--yes")
    assert [t["lag_records"] for t in halted.status()["topics"]] == [None, 0]


def test_all_that_a_paused_mirror_lacks(new_cluster):
    source = new_cluster()
    mirror = Mirror(new_cluster(3, None, "separate-mtls"), source.bootstrap())
    begin(mirror, source)
    mirror("pause")
    mirror("verify")
    commit(source, "billing", "users", 2)
    assert "billing: its offset of users-0 is 2 on the source, and 4 here" in mirror("verify", code=1)
    mirror("verify", "--topics", "orders")
    fill(source, "orders", [10, 11])
    assert "orders-0 lacks 2 records: the mirror is paused" in mirror("verify", "--topics", "orders", code=1)
    assert "lag unknown" in mirror("status")
    commit(source, "audit", "users", 1)
    admin_of(source)("topic", "alter", "users", "-p", "2")
    shown = mirror("verify", code=1)
    assert "audit: its offset of users-0 is 1 on the source, and none here" in shown
    assert "users: it has 2 partitions on the source, and the copy has 1" in shown
    mirror("resume")
    mirror.wait("the new partition", lambda s: len(s["topics"][1]["partitions"]) == 2)
    assert mirror.admin.json("mirror", "verify", "old")["equal_groups"] == 2


def test_a_busy_source_that_compacts_transactions_is_equal(new_cluster, source):
    mirror = Mirror(new_cluster(1, {"log.cleaner.backoff.ms": 3600000}), source.bootstrap())
    begin(mirror, source, "-c", "cleanup.policy=compact", "-c", "segment.ms=100", "-c", "min.cleanable.dirty.ratio=0.01")
    producer = Producer(client_settings(source) | {"transactional.id": "shop"})
    producer.init_transactions(60)

    def compacted_records():
        return mirror.admin.json("mirror", "verify", "old")["partitions"][0]["compacted_records"]
    with ThreadPoolExecutor(1) as pool:
        verified, n = pool.submit(wait_until, "only the source has compacted", lambda: compacted_records() >= 10), 0
        while not verified.done():
            n += 1
            producer.begin_transaction()
            producer.produce("orders", key=f"key-{n % 5}" if n % 3 else f"aborted-{n}", value="new" if n % 4 else None)
            producer.flush()
            (producer.commit_transaction if n % 3 else producer.abort_transaction)(60)
            commit(source, "audit", "orders", n)
        verified.result()


def test_a_group_needs_records_before_the_start_of_the_copy(mirror, source):
    admin_of(source)("topic", "create", "orders", "-p", "1")
    fill(source, "orders", range(10))
    mirror.create("--start", "latest")
    mirror.wait_copied({"orders": 10})
    assert "not compared: orders-0: the offsets below 10, which only the source has" in mirror("verify")
    commit(source, "billing", "orders", 4)
    wait_until("the group is copied", lambda: committed(mirror.target, "billing"))
    mirror("pause")
    assert "billing: its offset of orders-0 is 4 on the source" in mirror("verify", code=1)


def test_what_the_source_gets_after_the_promotion(mirror, source, target):
    begin(mirror, source)
    mirror("promote", "--yes")
    commit(target, "billing", "users", 6)
    mirror("verify")
    fill(source, "late", [0])
    assert "late: it has no copy" in mirror("verify", code=1)
    commit(source, "billing", "users", 8)
    assert "is 8 on the source, and 6 here" in mirror("verify", "--topics", "users", code=1)


def test_promote_refuses_a_name_clash(mirror, source, target):
    fill(source, "orders", range(600))
    fill(target, "orders", [0])
    mirror.create()
    assert "orders: another topic has this name" in mirror("promote", "--yes", code=1)
    assert "skipped topic: orders" in mirror("promote", "--yes", "--force")
    assert values(target, "orders") == ["value-0"]
    mirror("verify", code=1)


def test_promote_refuses_a_group_that_was_used_here(mirror, source, target):
    begin(mirror, source)
    commit(target, "billing", "users", 1)
    mirror.wait("the group is skipped", lambda s: s["skipped_groups"])
    assert "skipped group: billing" in mirror("promote", "--yes", code=1)
    mirror("promote", "--topics", "orders", "--yes")
    assert "the promotion waits for it" in mirror("promote", "--topics", "users", "--yes", code=1)
    assert "skipped group: billing" in mirror("promote", "--yes", "--force")
    assert "is 4 on the source, and 1 here" in mirror("verify", code=1)


def test_corruption_is_named_and_other_topics_are_compared(mirror, source, target, bench):
    begin(mirror, source, "-c", "segment.ms=1")
    fill(source, "orders", [10])
    mirror("promote", "--yes")  # so that the source does not repair it
    target.stop()
    segments.corrupt(target.brokers[0], "orders", 0)
    bench.start(target)
    mirror("verify", code=1)
    wait_until("no replica can repair it", lambda: "--accept-loss" in str(mirror.admin.run("health", code=None)))
    orders, users = mirror.admin.json("mirror", "verify", "old", code=None)["partitions"]
    assert "kvorum log repair" in orders["message"]
    assert users["result"] == "equal"


def test_a_key_that_only_the_copy_has(mirror, source):
    """The source gives up a corrupt batch, which leaves a gap as compaction does."""
    begin(mirror, source, "-c", "segment.ms=1", "-c", "cleanup.policy=compact")
    for key in 10, 11, 1, 12:
        fill(source, "orders", [key])
    mirror.wait_copied({"orders": 14})
    mirror("verify")
    source.stop()
    segments.corrupt(source.brokers[0], "orders", 10)
    source.brokers[0].start()

    def has_lost_it():
        read = admin_of(source).run("consume", "orders", "-e", code=None, timeout="2s")
        admin_of(source).run("log", "repair", "orders:0", "--accept-loss", "--yes", code=None)
        return read.returncode == 0 and "value-12" in read.stdout and "value-10" not in read.stdout
    wait_until("the source has lost the record", has_lost_it)
    assert "differs at offset 10: the record's key has a value here, but none on the source" in mirror("verify", code=1)


def test_a_later_topic_with_the_name_of_a_deleted_copy_is_copied(mirror, source, target):
    begin(mirror, source)
    admin_of(source)("topic", "rm", "orders", "--yes")
    mirror.wait("a halt", lambda s: s["state"] == "halted")
    mirror.admin("topic", "rm", "orders", "--yes")
    mirror.wait("nothing is missing", lambda s: s["state"] == "caught_up")
    admin_of(source)("topic", "create", "orders", "-p", "1")
    fill(source, "orders", range(700))
    mirror("promote", "--yes")
    assert len(values(target, "orders")) == 700


def test_a_deleted_copy_is_skipped_until_it_is_excluded(mirror, source):
    begin(mirror, source)
    mirror.admin("topic", "rm", "orders", "users", "--yes")
    assert "is skipped" in mirror("promote", "--yes", code=1)
    mirror("resume")
    mirror.wait("both are skipped", lambda s: s["state"] == "incomplete" and len(s["skipped_topics"]) == 2)
    assert "mirror old skips 2 topics" in mirror.admin.run("health").stderr
    mirror("recopy", "users", "--yes")
    mirror("alter", "--exclude-topics", "orders")
    mirror.wait("nothing is missing", lambda s: s["state"] == "caught_up")
    mirror.admin("topic", "rm", "users", "--yes")
    mirror.wait("it is skipped", lambda s: s["state"] == "incomplete")
    assert "not copied: an unknown number" in mirror("failover", "--yes")


def test_a_rehearsed_failover_is_skipped_until_it_is_copied_again(mirror, source, target):
    begin(mirror, source)
    mirror("failover", "--topics", "orders", "--yes")
    fill(target, "orders", [9999])
    fill(source, "orders", range(10, 710))
    assert "skipped topic: orders: it was failed over" in mirror("verify", code=1)
    mirror.wait("it is skipped", lambda s: s["state"] == "incomplete")
    for verb in "promote", "reverse":
        assert "is skipped" in mirror(verb, "--yes", code=1)
    assert "kvorum topic rm orders" in mirror("recopy", "orders", "--yes", code=1)
    mirror.admin("topic", "rm", "orders", "--yes")
    mirror("recopy", "orders", "--yes")
    mirror.wait_copied({"orders": 710})
    mirror("verify")
    assert records(target, "orders") == records(source, "orders")


def test_configs_that_delete_are_compared(mirror, source):
    begin(mirror, source, "-c", "retention.ms=3600000")
    mirror("pause")
    admin_of(source)("config", "set", "topic", "orders", "retention.ms=-1")
    admin_of(source)("config", "set", "topic", "users", "min.compaction.lag.ms=5000")
    shown = mirror("verify", code=1)
    assert "orders: its retention.ms is -1 on the source, and 3600000 here" in shown
    assert "users: its min.compaction.lag.ms is 5000 on the source, and 0 here" in shown
    assert "configs from before the pause" in mirror("failover", "--dry-run")
    mirror("resume")
    mirror("verify")


def test_a_difference_halts_the_partition(mirror, source, target, bench):
    """The mirror never sees the delete.retention.ms with which the source has purged a tombstone."""
    begin(mirror, source, "-c", "cleanup.policy=compact", "-c", "segment.ms=100", "-c", "min.cleanable.dirty.ratio=0.01")
    primary = admin_of(source)
    target.stop()
    primary("config", "set", "topic", "orders", "delete.retention.ms=1")
    primary("produce", "orders", "--key", "key-3", "--tombstone")
    wait_until("the tombstone is purged", lambda: fill(source, "orders", [0]) or all(r["key"] != "key-3" for r in records(source, "orders")))
    primary("config", "unset", "topic", "orders", "delete.retention.ms")
    bench.start(target)
    mirror.wait_copied(ends(source, "orders"))
    shown = mirror("verify", code=1)
    assert mirror.status()["state"] == "halted"
    assert "orders-0 has halted" in shown
    assert "has halted" in mirror("promote", "--yes", code=1)
    mirror("resume", "--topics", "orders", code=1)
    mirror("recopy", "orders", "--yes")
    mirror.wait_copied(ends(source, "orders"))
    mirror("promote", "--yes")
    assert "value-3" not in values(target, "orders")


def test_health_names_the_offsets_that_a_halt_freezes(mirror, source, target):
    begin(mirror, source)
    admin_of(source)("topic", "rm", "orders", "--yes")
    fill(source, "orders", [0])
    commit(source, "billing", "users", 9)
    mirror.wait("the offsets wait", lambda s: s["state"] == "halted" and (s["offsets_wait_for"] or {}).get("name") == "orders")
    wait_until("health names them", lambda: " ".join(mirror.admin.run("health").stderr.split()),
               accept=lambda text: "the offsets of all groups of mirror old are frozen until topic orders is copied" in text)
    assert committed(target, "billing") == [4]
    mirror("recopy", "orders", "--yes")
    wait_until("the group is copied", lambda: committed(target, "billing") == [9])
    assert "frozen" not in mirror.admin.run("health").stderr
