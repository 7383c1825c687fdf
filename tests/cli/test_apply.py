"""kvorum export and kvorum apply. tests/mirror/test_export.py has the tests with Apache Kafka and with a mirror."""
import json
import os
import re
import subprocess
from pathlib import Path

import pytest
from applying import (
    AS_SUPER_USER,
    AUTHORIZER,
    Applier,
    acl,
    add_odd_entries,
    kill_at_each_request,
)
from brokers import free_ports
from load import wait_until
from page import PAGE, Procedure
from terminal import Terminal

DELAY = "kvorum.delivery.delay.ms"


class Manual(Procedure):
    page = PAGE.with_name("apply.md")


@pytest.fixture
def new_apply(bench):
    """new_apply(nodes, settings) returns an Applier on a new cluster. `settings` may be a function of the node."""
    def start(nodes=1, settings=AS_SUPER_USER):
        cluster = bench.cluster(nodes)
        for node in cluster.nodes:
            node.write_config({"kvorum.reserve.bytes": 1 << 20, "broker.session.timeout.ms": 30000}
                              | (settings(node) if callable(settings) else settings))
        bench.start(cluster)
        return Applier(cluster.binary, cluster)
    return start


def topic(name, config=None, **more):
    return {"topics": [{"name": name, "config": config, **more}]}


@pytest.mark.layouts(["separate-mtls"])
def test_the_manual_changes_only_what_it_names(new_apply):
    apply = new_apply(3, {})
    text = re.search(r"```yaml\n(.*?)```", Manual.page.read_text(), re.DOTALL)[1]
    Path(apply.cluster.dir, "shop.yaml").write_text(text)
    Path(apply.cluster.dir, "shop.password").write_text("secret\n")
    apply(topic("other", {"retention.ms": 5000}) | {"quotas": [{"user": "shop", "client": "c", "quotas": {"fetch": 5}}]})
    others = apply.state()
    apply.run("acl", "allow", "User:intern", "all", "topic:*")
    Manual(apply.cluster, "Commands").run_rest()
    assert apply.state() == others | {
        ("topic", "orders", 12, 3), ("config", "orders", "retention.ms", "604800000"), ("user", "shop", 1, 4096), ("user", "shop", 2, 4096),
        ("quota", (("user", "shop"),), "producer_byte_rate", 2**20),
        ("quota", (("client-id", "backfill"), ("user", None)), "consumer_byte_rate", 10 * 2**20),
        *(("allow", who, *resource, 3, "*") for who in ("User:shop", "Role:support") for resource in [("orders", 2, 3), ("shop-", 3, 4)])}

    apply.run("config", "set", "topic", "orders", "leader.replication.throttled.replicas=*")
    goal = apply.state()
    apply.run("config", "set", "topic", "orders", "segment.ms=99999")
    apply.run("quota", "set", "user:shop", "fetch=1M")
    apply.run("acl", "allow", "User:shop", "write", "topic:other")
    assert "3 differences" in apply.check(text, 10).stdout
    assert "--yes" in apply.run("apply", apply.write(text), code=2).stderr
    apply(text)
    assert apply.state() == goal
    apply.file.with_name("shop.password").unlink()
    assert "leaves out 1 password" in apply.check(text).stderr
    apply.run("acl", "deny", "User:intern", "all", "topic:*")
    assert "can grant access" in apply.check(text, 10).stdout

    with apply.cluster.brokers[0].connect(120, "admin") as client:
        client.request("AlterPartitionReassignments", 0, timeout_ms=60000, topics=[
            {"name": "orders", "partitions": [{"partition_index": 5, "replicas": [apply.cluster.brokers[0].id]}]}])
    wait_until("the check finds the single replica", lambda: "has replication factor 1" in apply.check(text, 10).stdout)


def test_an_export_recreates_odd_entries(new_apply):
    source, target = new_apply(), new_apply()
    source.check(source.run("export").stdout)
    add_odd_entries(source.cluster)
    source({"users": [{"name": "no", "password-file": "password", "quotas": {"fetch": 7}}]})
    source.run("consume", "no", "-e", "-G", "makes-an-internal-topic")
    source.check(text := source.run("export").stdout)
    source.check(source.run("export", "topics", "-o", "json").stdout)
    assert "needs a password-file" in target.refusal(text)
    target(source.export_with_passwords())
    assert target.state() == source.state()
    assert target.run("export").stdout == text


def test_a_kill_at_each_request(new_apply, note):
    requests, states = kill_at_each_request(new_apply())
    note(f"{requests} kills left {states} different states")
    assert states == 13  # before and after each of 12 changes


def test_one_mistake_stops_the_whole_file(new_apply):
    apply = new_apply()
    apply(topic("t", partitions=2))
    valid = "acls: [{principals: [User:a], operations: [all], resources: [cluster]}]\ntopics:\n- name: fine\n"
    for code, line in [
            (2, "- {name: u, partitions: 3]"), (2, "- {name: u, partitons: 3}"), (2, "acls: []"), (2, "- {name: __consumer_offsets, delete: true}"),
            (2, "users: [{name: a, password-file: missing}]"), (1, "users: [{name: a}]"),
            (1, "- {name: t, partitions: 1}"), (1, "- {name: t, partitions: 20000}"), (1, "- {name: t, replication-factor: 2}"),
            (1, "- {name: u, replication-factor: 2}"), (1, "- {name: u, config: {retention: 1}}"), (1, "- {name: t, config: {retention.ms: soon}}"),
            (1, "quotas: [{ip: 10.0.0.1, quotas: {fetch: 1}}]"), (1, "- {name: t, delete: true}"), (1, "- name: a_b\n- name: a.b")]:
        assert "file.yaml:4: " in apply.refusal(valid + line, code=code), line
    without_acls = new_apply(1, {})
    assert "authorizer" in without_acls.refusal(valid)
    without_acls.check(without_acls.run("export").stdout)


def test_whatever_keeps_fewer_records_needs_the_flag(new_apply, tmp_path):
    apply = new_apply(3, {"kvorum.bucket.dir": tmp_path, "remote.log.storage.system.enable": "true", "log.retention.hours": 1})
    tiered, compact = {"remote.storage.enable": True, "remote.log.delete.on.disable": True}, {"cleanup.policy": "compact"}
    for index, (old, new, loss) in enumerate([
            ({"retention.ms": -1}, {"retention.ms": "900d"}, "expire"), ({"retention.ms": "1d"}, {}, "expire"),
            ({}, {"retention.bytes": "1G"}, "newest"), (compact, {}, "expire"), ({}, compact, "compaction"),
            (compact | {"min.compaction.lag.ms": "1d"}, compact, "compaction"), (compact | {"delete.retention.ms": "9d"}, compact, "tombstones"),
            (tiered, {"remote.log.delete.on.disable": True}, "bucket"),
            ({"retention.ms": "1min", "retention.bytes": 5}, {}, None), ({"cleanup.policy": "delete, compact"}, compact, None),
            (tiered, tiered | {"local.retention.ms": 1000}, None),
            ({DELAY: "30s"}, {}, "expire"), ({DELAY: "30s"}, {DELAY: "10s"}, "expire"),
            ({DELAY: "1h", "retention.ms": "23h"}, {"retention.ms": "1d"}, "released early. If"), ({"retention.ms": "1d"}, {DELAY: "1d"}, None),
            ({DELAY: "1d", "retention.ms": -1}, {"retention.ms": -1}, "released early. If")]):
        apply(topic(f"t{index}", old))
        if loss:
            assert re.search(f"{loss}.*--accept-loss", apply.refusal(topic(f"t{index}", new))), (old, new)
        apply(topic(f"t{index}", new), *(["--accept-loss"] if loss else []))
    assert "has no effect" in apply(topic("untiered", {"local.retention.ms": 1000})).stderr
    apply(topic("t0", delete=True), "--accept-loss")
    assert "can still be restored" in apply.refusal(topic("t0"), "--dry-run", code=0)


@pytest.mark.layouts(["separate-mtls"])
def test_a_team_has_only_its_own_rights(new_apply):
    admin = new_apply(1, {})
    team = Applier(admin.binary, admin.cluster, admin.cluster.admin_flags(user="stranger"))
    rights = [acl("User:stranger", "create describe alter-configs", "topic:team.*")]
    admin(topic("hidden") | {"acls": rights})
    assert "ACLs were not compared" in team(topic("team.a", {"segment.ms": 99999})).stdout
    assert "hidden" in team.check(topic("hidden", delete=True), 5).stderr
    assert "may not delete" in team.refusal({"topics": [{"name": "team.b"}, {"name": "team.a", "delete": True}]}, "--accept-loss", code=5)
    assert team.run("export", code=5).stdout == ""
    partial = team.run("export", "topics")
    assert "may not describe" in partial.stderr
    team.check(partial.stdout)
    admin({"acls": [*rights, acl("User:stranger", "delete", "topic:team.a")]})
    assert "a mirror's copy" in team(topic("team.a", delete=True), "--accept-loss").stderr

    admin({"acls": [*rights, acl("User:stranger", "describe", "cluster")]})
    assert "needs Alter" in team.refusal(topic("team.b") | {"acls": [acl("User:app")]}, code=5)
    admin({"acls": [acl("User:stranger", "alter", "cluster")]})
    for entry in acl("User:stranger"), acl("User:*", "all", "cluster", deny=True, host="127.0.0.0/8"):
        assert "your own right" in team.refusal({"acls": [entry]}, "--force")
    team({"acls": [acl("User:stranger", "all", "cluster")]})


@pytest.mark.layouts(["separate-plaintext"])
def test_a_broker_without_a_controller_confirms_nothing(new_apply):
    apply = new_apply(1, {})
    apply(topic("t"))
    for node in apply.cluster.controllers:
        node.kill()
    done = apply.run("apply", apply.write(topic("t")), "--check", timeout="2s", code=6)
    assert (done.stdout, "is current" in done.stderr) == ("", True)


def test_the_first_acls_of_an_open_cluster_keep_the_caller_in(new_apply):
    apply = new_apply(1, AUTHORIZER | {"allow.everyone.if.no.acl.found": "true"})
    entries = [acl("User:b", "all", "cluster topic:t", deny=True)]
    assert "your own right" in apply.refusal({"acls": entries})
    assert "topic:t gets its first ACL" in apply({"acls": [*entries, acl("User:ANONYMOUS", "all", "cluster")]}).stderr
    assert "topic:t loses its last ACL" in apply({"acls": [acl("User:b")]}).stderr


def test_a_user_changes_its_own_password_but_cannot_delete_itself(new_apply):
    [port] = free_ports(1)
    admin = new_apply(1, lambda node: {
        "listeners": f"{node.cluster.credentials.node_settings(node)['listeners']},SASL_PLAINTEXT://{node.host}:{port}",
        "sasl.enabled.mechanisms": "SCRAM-SHA-512"})
    first, second = admin.file.with_name("password"), admin.file.with_name("second")
    second.write_text("another\r\n")
    admin({"users": [{"name": "ops", "password-file": first.name}]})
    ops = Applier(admin.binary, admin.cluster, ["-b", f"127.0.0.1:{port}", "--user", "ops", "--password-file", first])
    assert "logged in as" in ops.refusal({"users": [{"name": "ops", "delete": True}]}, "--accept-loss")
    ops(topic("t") | {"users": [{"name": "ops", "password-file": str(second)}]})
    ops.check(topic("t"), 5)
    ops.flags[-1] = second
    ops.check(topic("t"))

    admin({"users": [{"name": "reader", "password-file": first.name}]})
    with subprocess.Popen([admin.binary, "consume", "t", "-b", f"127.0.0.1:{port}", "--user", "reader", "--password-file", first]) as reader:
        try:
            wait_until("the login", lambda: "reader" in admin.run("client", "ls").stdout)
            warning = admin({"users": [{"name": "reader", "delete": True}]}, "--accept-loss").stderr
        finally:
            reader.kill()
    assert "Run: kvorum client disconnect user:reader" in warning


def test_a_password_is_written_only_if_it_differs(new_apply):
    def writes():
        return apply.cluster.broker(1).read_log().count("event=set_credential")

    def set_by_hand(user, path):
        with path.open() as password:
            return subprocess.run([apply.binary, "user", "set", user, *apply.flags, "--timeout=120s"], stdin=password, capture_output=True, text=True, check=True)

    [port] = free_ports(1)
    apply = new_apply(1, lambda node: AS_SUPER_USER | {
        "listeners": f"{node.cluster.credentials.node_settings(node)['listeners']},SASL_PLAINTEXT://{node.host}:{port}",
        "sasl.enabled.mechanisms": "SCRAM-SHA-512"})
    leaked, new = apply.file.with_name("password"), apply.file.with_name("new")
    new.write_text("another\n")
    file = topic("t") | {"users": [{"name": "billing", "password-file": leaked.name}],
                         "acls": [acl("User:billing", "read", "topic:t"), acl("User:billing", "describe describe-configs", "topic:t cluster")]}
    login = ["-b", f"127.0.0.1:{port}", "--user", "billing", "--password-file"]
    apply(file)
    assert apply(file).stdout == "0 differences. The cluster matches the file.\n"
    with subprocess.Popen([apply.binary, "consume", "t", *login, leaked]) as service:
        try:
            wait_until("the login", lambda: "billing" in apply.run("client", "ls").stdout)
            assert writes() == 2
            assert not set_by_hand("billing", leaked).stderr and not set_by_hand("newcomer", new).stderr
            assert re.search('billing has . open connections? with the old password: client "kvorum" at 127.0.0.1', set_by_hand("billing", new).stderr)
            assert "~ password of billing: the cluster has another one\n1 difference." in apply.check(file, 10).stdout
            assert "leaves out 1 password" in Applier(apply.binary, apply.cluster, [*login, new]).check(file).stderr  # billing lacks Alter
            done = apply(file)
        finally:
            service.kill()
    assert "1 difference." in done.stdout and "client disconnect user:billing" in done.stderr
    Applier(apply.binary, apply.cluster, [*login, leaked]).check(topic("t"))
    leaked.unlink()
    done = apply(file | topic("u"), "--dry-run")
    assert "password" not in done.stdout and "leaves out 1 password" in done.stderr
    apply(file, code=2)
    assert writes() == 10 and "access_denied" not in apply.cluster.broker(1).read_log()


def test_a_late_yes_does_not_cover_a_new_loss(new_apply):
    apply = new_apply()
    apply(topic("t", {"retention.ms": "1h"}))
    terminal = Terminal([str(apply.binary), "apply", apply.write(topic("t", {"retention.ms": "1d"})), *apply.flags, "--timeout=60s"], os.environ)
    wait_until("the question", lambda: terminal.read(0.1) and "Type yes" in terminal.text)
    apply.run("config", "set", "topic", "t", "retention.ms=-1")
    terminal.type("yes\n")
    assert terminal.end(60) == 1
    assert ("config", "t", "retention.ms", "-1") in apply.state()


def test_it_waits_for_the_mutation_quota(new_apply):
    apply = new_apply()
    apply({"quotas": [{"user": "*", "quotas": {"mutations": 2}}]})
    done = apply({"topics": [{"name": f"t{i}", "partitions": 2} for i in range(14)]}, "-o", "json")
    assert json.loads(done.stdout)["status"] == "applied"
    assert sum(fact[0] == "topic" for fact in apply.state()) == 14


def test_removing_a_delay_ends_its_protection(new_apply):
    apply = new_apply()
    apply(topic("t", {DELAY: "1h"}))
    apply.run("produce", "t", "--value", "waits")
    apply.run("config", "set", "broker", "all", "log.cleanup.policy=compact")
    assert json.loads(apply.run("config", "unset", "topic", "t", DELAY, "--dry-run", "-o", "json").stdout)["deletions"]
    assert "compaction" in apply.refusal(topic("t"))
