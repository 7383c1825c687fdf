"""Config changes that delete records ask first, and brokers show the configs that are in effect."""
import pytest
from admin_command import Admin
from load import wait_until
from remedies import type_line

VALUES = [f"{i:04}" + "x" * 996 for i in range(100)]
UNCLEAN = "unclean.leader.election.enable"


def value(admin, kind, name, key):
    return admin.json("config", "get", kind, str(name), key)["configs"][0]["value"]


def losses(admin, line):
    return {row["topic"]: row["deleted_records"] for row in admin.json(*line.split(), "--dry-run")["deletions"]}


def create(admin, topic, *flags):
    admin("topic", "create", topic, "-p", "1", *flags)
    admin("produce", topic, "-K", ":", lines=[f"key:{value}" for value in VALUES])


def refuse(cluster, line):
    text = type_line(cluster, f"kvorum {line}", typed="no\n", code=1).err
    assert "Type yes" in text and "nothing was changed" in text, text
    return text


@pytest.mark.parametrize("layout", ["separate-mtls"])
def test_a_shorter_retention_asks_on_a_terminal(new_cluster):
    cluster = new_cluster()
    admin = Admin(cluster.binary, cluster.brokers)
    for topic in "orders", "script", "flag":
        create(admin, topic)
    for line in ("config set topic orders retention.ms=1", "topic alter orders -c retention.ms=1", "topic alter --all -c retention.ms=1",
                 "config set broker all log.retention.ms=1", "config set broker 2 log.retention.ms=1",
                 "config set topic orders cleanup.policy=compact"):
        assert "orders loses up to 100 of 100 records" in refuse(cluster, line)
        assert losses(admin, line)["orders"] == 100
    assert "loses about 75 of 100" in refuse(cluster, "config set topic orders retention.bytes=26kB")
    for harmless in "retention.ms=1h", "retention.bytes=1G", "segment.ms=1d":
        type_line(cluster, f"kvorum config set topic orders {harmless}", typed="no\n")
    assert "Type yes" not in type_line(cluster, "kvorum config set topic orders retention.ms=6m", code=1).err
    assert admin.read("orders") == VALUES

    type_line(cluster, "kvorum config set topic orders retention.ms=1")
    type_line(cluster, "kvorum config set topic flag retention.ms=1 --yes", typed="no\n")
    done = admin.run("config", "set", "topic", "script", "retention.ms=1")
    assert (done.stdout, done.stderr) == ("script: set retention.ms=1\n", "")
    wait_until("the records are deleted", lambda: all(topic["partitions"][0]["log_start"] == 100
                                                      for topic in admin.json("topic", "describe")["topics"]), pause=0.3)


def test_inherited_values_count(new_cluster):
    cluster = new_cluster(1, {"log.retention.ms": 1})
    admin = Admin(cluster.binary, cluster.brokers)
    create(admin, "own", "-c", "retention.ms=-1")
    create(admin, "compacted", "-c", "cleanup.policy=compact")
    assert "own loses up to 100" in refuse(cluster, "config unset topic own retention.ms")
    assert losses(admin, "config unset topic compacted cleanup.policy") == {"compacted": 100}
    assert losses(admin, "config set topic compacted retention.bytes=1") == {}
    admin("config", "set", "broker", "all", "log.retention.ms=-1")
    create(admin, "heir")
    assert losses(admin, "config unset topic own retention.ms") == {}
    assert losses(admin, "config unset broker all log.retention.ms") == {"heir": 100}
    admin("config", "set", "broker", "1", "log.retention.ms=-1")
    assert losses(admin, "config set broker all log.retention.ms=1") == {}
    assert admin.read("own") == admin.read("heir") == VALUES


def test_what_cannot_be_counted_is_unknown(new_cluster):
    cluster = new_cluster()
    admin = Admin(cluster.binary, cluster.brokers)
    create(admin, "orders", "-r", "1")
    leader = admin.json("topic", "describe", "orders")["topics"][0]["partitions"][0]["leader"]
    cluster.broker(leader).kill()
    for line in "config set topic orders retention.ms=1h", f"config set broker {leader} log.retention.ms=1h":
        assert "orders loses an unknown number" in refuse(cluster, line)
        assert losses(admin, line) == {"orders": None}
    assert losses(admin, "config set topic orders retention.ms=30d") == {}


@pytest.mark.parametrize("layout", ["combined-mtls"])
def test_what_acls_hide_is_unknown(new_cluster):
    cluster = new_cluster(1)
    admin = Admin(cluster.binary, cluster.brokers)
    create(admin, "orders")
    admin("acl", "allow", "User:stranger", "all", "cluster")
    for user, change in ("stranger", "broker all log.retention.ms=1"), ("app", "topic orders retention.bytes=1"):
        assert "an unknown number" in type_line(cluster, f"kvorum config set {change}", typed="no\n", code=1, user=user).err
    assert admin.read("orders") == VALUES


def test_more_partitions_ask_on_a_terminal(new_cluster):
    cluster = new_cluster(1)
    admin = Admin(cluster.binary, cluster.brokers)
    admin("topic", "create", "orders", "-p", "2")
    assert "from 2 to 60 partitions" in refuse(cluster, "topic alter orders -p 60")
    assert "planned" in admin("topic", "alter", "orders", "-p", "60", "--dry-run")
    assert "INVALID_PARTITIONS" in admin("topic", "alter", "orders", "-p", "1", "--dry-run", code=1)
    type_line(cluster, "kvorum topic alter orders -p 3")
    admin("topic", "alter", "orders", "-p", "4")
    assert admin.json("topic", "ls")["topics"][0]["partitions"] == 4


def test_durations_and_sizes_take_units(new_cluster):
    cluster = new_cluster(1)
    admin = Admin(cluster.binary, cluster.brokers)
    admin("topic", "create", "orders", "-c", "retention.ms=7d")
    admin("topic", "alter", "orders", "-c", "retention.bytes=1.5GiB")
    admin("config", "set", "broker", "all", "log.roll.ms=2 hours")
    assert [int(value(admin, "topic", "orders", key)) for key in ("retention.ms", "retention.bytes", "segment.ms")] == [
        604800000, 3 << 29, 7200000]
    assert "10min" in admin("config", "set", "topic", "orders", "retention.ms=6m", code=1)
    admin("config", "set", "logger", "1", "raft=ERROR", "--dry-run")
    assert value(admin, "logger", 1, "raft") == "INFO"


@pytest.mark.parametrize("layout", ["separate-mtls"])
def test_brokers_show_what_the_active_controller_applies(bench):
    cluster = bench.cluster(3)
    for node in cluster.controllers:
        node.write_config(bench.settings({UNCLEAN: "TRUE", "kvorum.trash.retention.ms": 0, "kvorum.slow.disk.wait.ms": node.id,
                                          "group.share.max.delivery.count.limit": 20}))
    for node in cluster.brokers:
        node.write_config(bench.settings({UNCLEAN: "false", "delete.topic.enable": "false"}))
    bench.start(cluster)
    admin = Admin(cluster.binary, cluster.brokers)
    admin("topic", "create", "orders")
    assert value(admin, "topic", "orders", UNCLEAN) == "true"
    assert [value(admin, "broker", 2, key) for key in (UNCLEAN, "delete.topic.enable", "group.share.max.delivery.count.limit")] == [
        "true", "true", "20"]
    assert "This cannot be undone" in admin("topic", "rm", "orders", "--dry-run")
    first = admin.controller()
    first.kill()
    wait_until("the next controller's value", lambda: first.id != int(value(admin, "broker", 2, "kvorum.slow.disk.wait.ms"))
               == admin.controller().id, pause=0.3)
    admin("config", "set", "broker", "all", f"{UNCLEAN}=false")
    wait_until("a dynamic default wins", lambda: value(admin, "topic", "orders", UNCLEAN) == "false")
