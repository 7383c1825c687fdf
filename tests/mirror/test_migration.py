"""The page from its first command to the switch, in the shape that users run."""
from concurrent.futures import ThreadPoolExecutor

import pytest
import wire
from applications import Transactions
from data import commit, committed, compact, describe, ends, fill, records, values
from load import wait_until
from manual import secrets, steps
from mirrors import Mirror, admin_of

COMMITTED = ("--isolation", "read_committed")
POLICY_VIOLATION = 44
TOPICS = ("orders", "ledger", "prices", "load")


def add_scram_listener(node):
    """Besides the layout's mutual TLS. A broker of this layout leaves its controller port unused."""
    if "broker" not in node.roles:
        return {}
    return {"listeners": f"SSL://{node.host}:{node.port},SASL_SSL://{node.host}:{node.controller_port}",
            "listener.security.protocol.map": "CONTROLLER:SSL,SSL:SSL,SASL_SSL:SASL_SSL", "sasl.enabled.mechanisms": "SCRAM-SHA-512"}


def prepare(source):
    """Returns the transactional producer, whose last transaction is open."""
    admin = admin_of(source)
    admin("topic", "create", "orders", "ledger", "-p", "1", "-c", "retention.ms=-1")
    admin("topic", "create", "prices", "-p", "1", "-c", "cleanup.policy=compact", "-c", "segment.ms=100",
          "-c", "min.cleanable.dirty.ratio=0.01")
    admin("user", "set", "mirror", lines=["change-me"])
    admin("acl", "allow", "User:shop", "write", "topic:orders")
    fill(source, "orders", range(100), "--codec", "zstd", "-H", "origin=shop")
    commit(source, "billing", "orders", 40)
    fill(source, "prices", [0])
    compact(source, "prices")
    producer = Transactions(source, "ledger", "bookkeeper")
    for value, outcome in ("first", True), ("aborted", False):
        producer.write(value)
        producer.end(outcome)
    producer.write("last")
    return producer


def kill_leader(cluster, topic):
    leader = cluster.broker(describe(cluster, topic)["partitions"][0]["leader"])
    leader.kill()
    return leader


@pytest.mark.smoke
def test_a_secured_migration_with_a_broker_killed_on_each_side(new_cluster, bench):
    source, target = new_cluster(3, add_scram_listener, "separate-mtls"), new_cluster(3, None, "separate-mtls")
    address = ",".join(f"{b.host}:{b.controller_port}" for b in source.brokers)
    mirror = Mirror(target, address)
    producer = prepare(source)
    load = bench.load(source)
    load.start()
    steps("A secured source", target, source).run_rest()
    mirror.write_secrets(secrets(source, address))

    copy = steps("Check and copy", target, source, address)
    plan = copy.run("--dry-run").out
    assert all(word in plan for word in (*TOPICS, "compacted", "4 topics, 1 group", "users that do not exist here: mirror")), plan
    assert not mirror.status()
    assert "Type yes" in copy.run("--throttle 50M").err
    mirror.wait("the copy has begun", lambda s: s["mirrored_topics"] == 4 and all(t["size_bytes"] for t in s["topics"]))
    assert "throttle: 50.0 M/s" in copy.run("status").out
    copy.run("alter")
    assert mirror.status()["throttle_bytes"] == 0
    with target.broker(describe(target, "orders")["partitions"][0]["leader"]).connect() as client:
        assert client.produce("orders", 0, wire.batch([b"early"]))[0] == POLICY_VIOLATION
    assert values(target, "ledger", *COMMITTED) == ["first"]

    killed = [kill_leader(source, "orders"), kill_leader(target, "orders")]
    fill(source, "orders", range(100, 200), "--codec", "lz4")
    mirror.wait("the copy continues", lambda s: any(t["name"] == "orders" and t["partitions"][0]["high_watermark"] == 200 for t in s["topics"]))
    for broker in killed:
        broker.start()
    for cluster in source, target:
        admin_of(cluster).run("health", "--wait", timeout="60s")
    # The open transaction could hold the group's results, so its offset waits.
    wait_until("status says why", lambda: "open transaction" in mirror.admin("mirror", "status", "old"))
    assert committed(target, "billing") == [0]
    producer.end(False)
    assert "The copy equals the source" in copy.run("verify").out
    producer.write("last")

    # The promotion outlasts a command that gives up, and waits for the producers and the open transaction.
    wait_until("promote times out", lambda: mirror.admin.run("mirror", "promote", "old", "--yes", timeout="1s", code=None),
               accept=lambda done: done.returncode == 6 and "To cancel it: kvorum mirror resume old" in done.stderr)
    mirror.wait("the promotion waits for the producer", lambda s: any(w["name"] == "load" for w in s["waiting_for"]))
    load.verdict()
    switch = steps("Switch", target, source)
    with ThreadPoolExecutor(1) as pool:
        promotion = pool.submit(switch.run, "promote", timeout="90s")
        mirror.wait("only the transaction is left", lambda s: ["open transaction" in w["reason"] for w in s["waiting_for"]] == [True])
        commit(source, "billing", "orders", 60)
        producer.end(True)
        assert "4 topics are writable" in promotion.result().out

    for topic in "orders", "ledger", "load":
        assert records(target, topic) == records(source, topic)
    assert values(target, "ledger", *COMMITTED) == ["first", "last"]
    latest = [{r["key"]: r for r in records(cluster, "prices")} for cluster in (source, target)]
    assert latest[0] == latest[1]
    assert {c["name"]: c["value"] for c in describe(target, "orders")["configs"]}["retention.ms"] == "-1"
    assert committed(target, "billing") == [60]
    assert mirror.admin("consume", "orders", "-G", "billing", "-n", "1", "-f", "%o %v") == "60 value-60"

    # Both clusters have counted their producer ids from 0.
    fill(target, "orders", range(200, 300))
    successor = Transactions(target, "ledger", "bookkeeper")
    successor.write("new")
    successor.end(True)
    assert values(target, "orders") == [f"value-{i}" for i in range(300)]
    mirror.admin.wait_committed("ledger", ["first", "last", "new"])
    assert ends(source, "orders") == {"orders": 200}

    switch.run_rest()
    mirror.admin("acl", "check", "User:shop", "write", "topic:orders")
    assert mirror.admin.json("mirror", "ls")["mirrors"] == []
