"""Switching a part of a mirror: handovers of groups, and what reaches the source afterwards."""
import json
import time
from concurrent.futures import ThreadPoolExecutor

import history
import pytest
from compare import new_consumer
from data import commit, committed, delete_records, ends, fill, values
from load import wait_until
from manual import steps
from mirrors import Mirror, admin_of
from traffic import create_topics


@pytest.fixture
def copied(source, mirror):
    admin_of(source)("topic", "create", "orders", "invoices", "events", "-p", "1")
    for topic in "orders", "invoices", "events":
        fill(source, topic, range(100))
    commit(source, "billing", "orders", 40)
    mirror.create()
    mirror.wait_copied({"orders": 100, "invoices": 100, "events": 100})
    return mirror


def late(mirror):
    return {t["name"]: t["reason"] for t in mirror.status()["late_topics"]}


def test_records_after_a_promotion_are_reported_until_a_second_attempt(source, target, copied):
    mirror = copied
    mirror("promote", "--topics", "orders", "--yes")
    assert "1 topic is writable" in mirror("promote", "--topics", "orders", "--yes")
    mirror.admin("consume", "orders", "-G", "billing", "-n", "1")
    fill(source, "orders", range(100, 600))
    assert "orders is promoted already, but the source got 500 records" in mirror("promote", "--topics", "orders", "--yes", code=1)
    assert "500 records" in mirror("promote", "--yes", code=1)
    for flags in (), ("--quick",), ("--quick", "--topics", "orders"), ("--topics", "orders"):
        assert "not copied: orders: the source got 500 records" in mirror("verify", *flags, code=1)
    wait_until("status reports them", lambda: "not copied: orders: the source got 500 records" in mirror("status"))
    assert "for 1 promoted topic" in mirror.admin.run("health", code=None).stderr
    mirror("promote", "--topics", "invoices", "--yes")
    mirror("verify", "--topics", "invoices|events", "--quick")

    steps("A second attempt", target, source).run_rest()
    mirror.wait_copied({"orders": 600})
    mirror("promote", "--topics", "orders", "--yes")
    mirror("verify")
    assert (len(values(target, "orders")), committed(target, "billing"), late(mirror)) == (600, [40], {})


def test_commits_after_a_promotion_are_reported_although_the_group_is_further_here(source, target, copied):
    mirror = copied
    mirror("promote", "--topics", "orders", "--yes")
    commit(target, "billing", "orders", 90)
    target.stop()
    target.start()
    admin_of(target).run("health", "--wait")
    mirror("verify", "--quick")
    commit(source, "billing", "orders", 50)
    assert "groups have committed on the source" in mirror("verify", "--quick", code=1)
    assert "groups have committed on the source" in mirror("promote", "--topics", "orders", code=1)
    wait_until("status reports them", lambda: "orders" in late(mirror))
    assert "3 topics are writable" in mirror("promote", "--yes", "--force")
    assert late(mirror) == {}, "an ended mirror does not poll"
    mirror("verify", "--quick", code=1)


def test_a_handover_is_refused_after_commits_for_a_promoted_topic(source, target, copied):
    commit(source, "audit", "events", 10)
    copied("promote", "--topics", "orders", "--yes")
    commit(source, "billing", "orders", 60)
    assert "orders is promoted already" in copied("promote", "--groups", "billing", "--yes", code=1)
    assert "1 group is handed over" in copied("promote", "--groups", "audit", "--yes")
    assert (committed(target, "billing"), committed(target, "audit")) == ([40], [10])


def test_verify_fails_if_a_group_has_lost_offsets_since_its_handover(target, copied):
    copied("promote", "--groups", "billing", "--yes")
    commit(target, "billing", "orders", 60)
    copied("verify", "--topics", "orders")
    assert "group billing has been handed over" in copied("recopy", "orders", "--yes")
    copied.wait_copied({"orders": 100})
    assert "is 40 on the source, and none here" in copied("verify", "--topics", "orders", "--quick", code=1)
    copied.admin("group", "reset", "billing", "--topic", "orders", "--to-offset", "60", "--yes")
    copied("verify", "--topics", "orders")


def test_late_records_are_found_after_retention_has_passed_the_seal(source, target, copied):
    copied("promote", "--topics", "orders", "--yes")
    fill(target, "orders", range(200))
    delete_records(target, "orders", 250)
    fill(source, "orders", range(5))
    found = json.loads(copied.admin.run("mirror", "verify", "old", "--topics", "orders", "-o", "json", code=1).stdout)
    assert [(p["result"], p["lag_records"]) for p in found["partitions"]] == [("different", 5)]


def test_retired_and_failed_over_topics_are_not_late(source, copied):
    mirror = copied
    mirror("promote", "--topics", "orders|invoices", "--yes")
    mirror("failover", "--topics", "events", "--yes")
    admin_of(source)("topic", "rm", "orders", "invoices", "--yes")
    admin_of(source)("topic", "create", "invoices", "-p", "1")
    for topic in "invoices", "events":
        fill(source, topic, range(200))
    for flags in (), ("--quick",):
        assert mirror("verify", "--topics", "orders|invoices", *flags).count("the source has deleted it") == 2
    mirror("promote", "--topics", "orders|invoices|events")
    assert late(mirror) == {}


def test_a_hidden_topic_is_not_checked(new_cluster, target):
    source = new_cluster(1, None, "separate-mtls")
    admin_of(source)("topic", "create", "orders", "events", "-p", "1")
    admin_of(source)("acl", "allow", "User:mirror", "read,describe-configs", "topic:*")
    admin_of(source)("acl", "allow", "User:mirror", "describe,describe-configs", "group:*", "cluster")
    mirror = Mirror(target, source.bootstrap())
    mirror.write_secrets(source.credentials.java("mirror"))
    mirror.create()
    mirror.wait_copied({"orders": 0, "events": 0})
    mirror("promote", "--topics", "orders", "--yes")
    admin_of(source)("acl", "deny", "User:mirror", "all", "topic:orders")
    wait_until("status says so", lambda: "promoted, not checked: orders: the source no longer lets" in mirror("status"))
    assert "not checked since its promotion: orders" in mirror("promote", "--topics", "orders")
    assert "it was promoted, and is not checked" in mirror("verify", "--quick")
    assert "orders-0 is not verified" in mirror("verify", "--quick", "--topics", "orders", code=1)


def test_a_skipped_topic_stays_reported_while_topics_take_turns(new_cluster, target):
    source = new_cluster(1, {"offsets.topic.replication.factor": 1, "min.insync.replicas": 1}, "separate-mtls")
    create_topics(source, dict.fromkeys(["orders", *(f"old-{i}" for i in range(160))], (1, {})))
    admin_of(source)("acl", "allow", "User:mirror", "read,describe-configs", "topic:*")
    admin_of(source)("acl", "allow", "User:mirror", "describe,describe-configs", "group:*", "cluster")
    for _ in range(10):
        fill(source, "orders", range(20000))
    commit(source, "billing", "orders", 200000)
    mirror = Mirror(target, source.bootstrap())
    mirror.write_secrets(source.credentials.java("mirror"))
    mirror.create("--throttle", "10K")
    mirror.wait("the backlog holds back the offsets", lambda s: s["offsets_wait_for"] and len(s["topics"]) == 161)
    admin_of(source)("acl", "deny", "User:mirror", "describe-configs", "topic:old-7")
    mirror.wait("the topic is skipped", lambda s: s["skipped_topics"])
    for _ in range(20):
        status = mirror.status()
        assert status["offsets_wait_for"]
        assert [topic["name"] for topic in status["skipped_topics"]] == ["old-7"]
        time.sleep(0.1)


def test_the_plan_names_the_internal_topics_of_streams_that_stay_read_only(source, copied):
    internal = ["billing-counts-changelog", "billing-counts-repartition"]
    admin_of(source)("topic", "create", *internal, "billing-reports", "audit-counts-changelog", "-p", "1")
    copied.wait("the new topics are copied", lambda s: len(s["topics"]) == 7)
    for flags in ("--groups", "billing", "--topics", "invoices"), ("--groups", "billing"):
        said = copied("promote", *flags, "--dry-run")
        assert sorted(line.split()[2] for line in said.splitlines() if "stays read-only, but" in line) == internal
    assert "stays read-only, but" not in copied("promote", "--groups", "billing", "--topics", "invoices|billing-.*", "--dry-run")


def test_a_consumer_moves_before_its_producer(source, target, copied):
    mirror = copied
    mirror("alter", "--throttle", "100K")
    admin_of(source)("topic", "create", "backlog", "-p", "1")
    history.write(source, "backlog", 20000000)
    mirror.wait("the offsets wait", lambda s: s["offsets_wait_for"])
    history.commit_all(source, {"billing": ("events", [70]), "audit": ("invoices", [10])})
    history.commit_all(source, {"billing": ("invoices", [5])})
    with new_consumer(source, "audit") as audit, new_consumer(source, "billing") as billing, ThreadPoolExecutor(1) as pool:
        for consumer, topic in (audit, "invoices"), (billing, "orders"):
            consumer.subscribe([topic])
            wait_until("it has joined", lambda consumer=consumer: consumer.poll(0.1))
        plan = mirror("promote", "--topics", "invoices", "--dry-run")
        assert "affected group: audit: it still has members" in plan
        assert "affected group: billing: it also reads other topics" in plan
        assert "promote those too" in mirror("promote", "--groups", "billing", "--dry-run")
        mirror("promote", "--groups", "nobody", "--yes", code=3)
        promotion = pool.submit(steps("A consumer before its producer", target, source).run_rest)
        mirror.wait("the handover waits", lambda s: [g["name"] for g in s["waiting_groups"] if "has members" in g["reason"]] == ["billing"])
        mirror.wait("it names the sessions", lambda s: any("only their sessions must still end" in g["reason"] for g in s["waiting_groups"]))
        billing.unsubscribe()
        wait_until("it has left", lambda: billing.poll(0.1) or True, accept=lambda _: promotion.done())
        assert "1 group is handed over" in promotion.result()[0].out
    assert sorted(committed(target, "billing")) == [5, 40, 70]
    assert mirror.admin("consume", "orders", "-G", "billing", "-n", "1", "-f", "%o") == "40"
    assert "handed over: group billing" in mirror("status")
    mirror("promote", "--groups", "billing")
    mirror("verify", "--topics", "orders|events")
    mirror("promote", "--topics", "orders", "--yes")
    assert mirror.status()["skipped_groups"] == []

    history.commit_all(source, {"billing": ("events", [80])})
    wait_until("it is skipped again", lambda: "on the source since its handover" in mirror("status"))
    assert "add --force" in mirror("promote", "--groups", "billing", code=1)
    mirror("resume")
    mirror.admin("group", "rm", "billing", "--yes")
    mirror("promote", "--groups", "billing", "--yes")
    assert committed(target, "billing") == [80]
    assert ends(target, "events") == {"events": 100}
