"""A mirror's address, filters, start and deletions."""
import signal
import time
from datetime import UTC, datetime

from applications import Transactions
from brokers import free_ports
from confluent_kafka import Producer
from data import commit, committed, delete_records, fill, records
from growth import is_healthy, new_node
from load import wait_until
from mirrors import Mirror, admin_of
from remedies import advised


def create(source, *topics, flags=()):
    for topic in topics:
        admin_of(source)("topic", "create", topic, "-p", "1", *flags)
        fill(source, topic, range(10))


def names(status):
    return [topic["name"] for topic in status["topics"]]


def offsets(cluster, topic):
    return [record["offset"] for record in records(cluster, topic)]


def test_the_first_brokers_are_replaced(new_cluster, target, bench):
    source = new_cluster(1, layout="separate-plaintext")
    [first] = source.brokers
    mirror = Mirror(target, source.bootstrap())
    create(source, "orders")
    mirror.create()
    mirror.wait_copied({"orders": 10})
    new_node(source, bench.settings({})).start()
    wait_until("the new broker", lambda: is_healthy(source, len(source.nodes)))
    mirror.wait("the new broker's address", lambda s: len((s["source_brokers"] or "").split(",")) == 2)
    admin_of(source).run("node", "drain", "1", "--yes", timeout="90s")
    first.kill(signal.SIGTERM)
    source.brokers.remove(first)
    create(source, "later", flags=("-r", "1"))
    mirror.wait_copied({"later": 10})
    target.stop()
    bench.start(target)
    fill(source, "orders", range(10, 20))
    mirror.wait_copied({"orders": 20})
    mirror("verify")
    mirror.wait("a warning", lambda s: s["address_error"])
    mirror.admin(*advised(mirror("status"), "mirror alter").split()[1:])
    assert source.bootstrap() in mirror.wait("no warning", lambda s: not s["address_error"])["source"]


def test_the_source_moves(mirror, source, new_cluster, bench):
    create(source, "orders")
    mirror.write_secrets({"bootstrap.servers": mirror.source})
    mirror.create()
    mirror.wait_copied({"orders": 10})
    mirror("verify")
    source.stop()
    [source.brokers[0].port] = free_ports(1)
    source.brokers[0].write_config(bench.settings({}))
    bench.start(source)
    fill(source, "orders", range(10, 20))
    assert "bootstrap.servers must list" in mirror("alter", "--source", source.bootstrap(), code=1)
    other = new_cluster().bootstrap()
    mirror.write_secrets({"bootstrap.servers": f"{source.bootstrap()},{other}"})
    assert "belongs to the cluster" in mirror("alter", "--source", other, "--force", code=1)
    mirror("alter", "--source", source.bootstrap(), "--dry-run")
    assert mirror.status()["source"] == mirror.source
    mirror("alter", "--source", source.bootstrap())
    create(source, "later")
    mirror.wait_copied({"orders": 20, "later": 10})
    mirror("verify")


def test_filters_change(mirror, source, target):
    create(source, "orders", "orders-test", "payments")
    commit(source, "app", "orders", 3)
    commit(source, "console-1", "orders", 4)
    assert "1 topic, 1 group" in mirror.create("--topics", "orders.*", "--exclude-topics", ".*-test", "--exclude-groups", "console-.*",
                                               "--throttle", "1M")
    wait_until("the group", lambda: committed(target, "app") == [3])
    assert (names(mirror.status()), committed(target, "console-1")) == (["orders"], [])
    mirror("verify")
    for flags in (["--exclude-topics", "("], ["--deletions", "yes"], ["--start", "latest"], ["--start", "soon", "--topics", ".*"]):
        assert flags[0] in mirror("alter", *flags, code=2)
    mirror("alter", "--topics", ".*", "--exclude-groups", "", "--start", "latest")
    status = mirror.wait_copied({"payments": 10})
    assert (names(status), status["throttle_bytes"], offsets(target, "payments")) == (["orders", "payments"], 1 << 20, [])
    wait_until("the other group", lambda: committed(target, "console-1") == [4])
    assert "leave out topic payments" in mirror("alter", "--topics", "orders", code=1)
    mirror.admin("topic", "rm", "payments", "--yes")
    mirror("alter", "--topics", "orders")
    assert mirror.status()["deleted_topics"] == []


def test_a_start_at_a_time(source, new_cluster):
    target = new_cluster(3, layout="separate-mtls")
    mirror = Mirror(target, source.bootstrap())
    create(source, "orders", "idle", "open")
    create(source, "prices", flags=("-c", "cleanup.policy=compact"))
    Transactions(source, "open", "shop").write("unfinished")
    time.sleep(0.01)
    start = datetime.now(UTC).isoformat(timespec="milliseconds")
    fill(source, "orders", range(10, 15))
    assert "between 1970 and now" in mirror.create("--start", "2100-01-01", code=None)
    plan = mirror.admin.json("mirror", "create", "old", "--source", mirror.source, "--start", start, "--yes")
    assert {t["name"]: t["records"] for t in plan["topics"] if t["name"] != "open"} == {"idle": 0, "orders": 5, "prices": 10}
    status = mirror.wait_copied({"orders": 15, "idle": 10, "open": 11, "prices": 10})
    assert {t["name"]: t["partitions"][0]["start_offset"] for t in status["topics"]} == {"idle": 10, "open": 10, "orders": 10, "prices": 0}
    fill(source, "idle", [10])
    mirror.wait_copied({"idle": 11})
    mirror("verify", "--topics", "orders|idle|prices")
    mirror("promote", "--topics", "orders|idle|prices", "--yes")
    assert [offsets(target, topic) for topic in ("idle", "orders", "prices")] == [[10], [*range(10, 15)], [*range(10)]]


def test_a_group_below_the_start_reads_the_whole_copy(mirror, source, target):
    create(source, "orders")
    commit(source, "slow", "orders", 3)
    mirror.create("--start", "latest")
    fill(source, "orders", range(10, 20))
    mirror.wait_copied({"orders": 20})
    wait_until("auto.offset.reset does not apply", lambda: committed(target, "slow") == [10])
    delete_records(source, "orders", 10)
    mirror("verify")


def test_a_start_inside_a_batch(mirror, source, target, bench):
    def write_old_records(topic):
        admin_of(source)("topic", "create", topic, "-p", "1", "-c", "retention.ms=-1")
        producer = Producer({"bootstrap.servers": source.bootstrap(), "linger.ms": 5000, "compression.type": "lz4"})
        for second in range(10):
            producer.produce(topic, b"v" * 100, timestamp=1000 * second + 1)
        assert producer.flush(60) == 0

    write_old_records("orders")
    mirror.create("--start", "1970-01-01T00:00:06Z")
    mirror.wait_copied({"orders": 10})
    mirror.wait("the start has been used", lambda s: s["pending_start_ms"] is None)
    target.stop()
    bench.start(target)
    fill(source, "orders", [10])
    write_old_records("later")
    mirror.wait_copied({"orders": 11, "later": 10})
    assert (offsets(target, "orders"), offsets(target, "later")) == ([*range(6, 11)], [*range(10)])
    mirror("verify")


def test_deletions_go_through_the_trash(new_cluster, target):
    source = new_cluster(3)
    mirror = Mirror(target, source.bootstrap())
    create(source, "orders", "again")
    mirror.create("--deletions", "follow")
    mirror.wait_copied({"orders": 10, "again": 10})
    admin_of(source)("topic", "rm", "orders", "again", "--yes")
    create(source, "again")
    fill(source, "again", [10])
    mirror.wait("the deletion", lambda s: names(s) == ["again"])
    status = mirror.wait_copied({"again": 11})
    assert (status["halted_partitions"], status["deleted_topics"]) == (0, [])
    mirror("promote", "--yes")
    mirror.admin("topic", "restore", "orders", "--yes")
    wait_until("the restored records", lambda: offsets(target, "orders") == [*range(10)])
