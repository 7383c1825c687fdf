"""kvorum apply in a team's repository: revoking, several files, shared settings and likely mistakes."""
import json
import re
from pathlib import Path

import pytest
from applying import AS_SUPER_USER, AUTHORIZER, Applier, acl
from page import PAGE

DELAY = "kvorum.delivery.delay.ms"
WEB, BILLING = acl("User:web", "read", "topic:orders"), acl("User:billing", "read", "topic:orders")


@pytest.fixture
def apply(new_cluster):
    cluster = new_cluster(1, AS_SUPER_USER)
    return Applier(cluster.binary, cluster)


def rules(apply):
    return {fact[1:3] for fact in apply.state() if fact[0] in ("allow", "deny")}


def test_a_deleted_principal_is_named_and_pruned(apply):
    apply({"acls": [acl("User:other", "read", "topic:* topic:orders* group:orders")]})
    others = apply.state()
    apply({"acls": [WEB, BILLING]})
    file = {"acls": [WEB]}
    for text in apply(file).stdout, apply.check(file).stdout:
        assert "? unlisted ACL User:billing on topic:orders: allow read" in text and "keeps 1 unlisted" in text and "matches" not in text
    report = json.loads(apply(file, "-o", "json").stdout)
    assert (report["status"], report["changes"], len(report["unlisted_acls"])) == ("unchanged", [], 1)
    assert "1 difference." in apply.run("apply", apply.file, "--check", "--prune", code=10).stdout
    apply.refusal(file, "--prune", "--dry-run", code=0)
    apply(file, "--prune")
    assert apply.state() == others | {("allow", "User:web", "orders", 2, 3, 3, "*")}
    assert "has 3 ACLs that the files neither list nor own" in apply.run("apply", apply.file, "--check", "--prune").stdout

    apply({"acls": [WEB | {"principals": []}]}, "--prune")
    assert apply.state() == others
    apply({"acls": [BILLING | {"deny": True}]})
    only_topic = {"topics": [{"name": "orders", "partitions": 1}]}
    assert "keeps 1 unlisted" in apply(only_topic).stdout
    assert "can grant access" in apply(only_topic, "--prune").stdout
    assert apply.state() == others | {("topic", "orders", 1, 1)}


def test_a_file_revokes_what_it_owns_and_nothing_else(apply):
    def check(file, code):
        return apply.run("apply", apply.write(file), "--check", "--prune", code=code).stdout

    outside = [acl("User:other", "read", "topic:* topic:sal* topic:sales group:sales.eu topic:hr*")]
    apply({"acls": outside, "topics": [{"name": "other"}]})
    others = rules(apply)
    apply({"acls": [WEB, acl("User:vendor", "read", "topic:sales.* topic:sales.eu.* topic:sales.eu topic:hr")],
           "topics": [{"name": "sales.old"}], "users": [{"name": "sales-etl", "password-file": "password"}]})
    before, file = apply.state(), {"acls": [WEB]}
    for unowning in file, {"users": [{"name": "sales-etl"}]}:
        assert re.search(r'has \d+ ACLs that the files neither list nor own.*"owns"', text := check(unowning, 0)) and "matches" not in text
    apply(file, "--prune", "--accept-loss")
    assert apply.state() == before

    file |= {"owns": ["topic:sales.*", "topic:hr", "user:sales-*"]}
    assert "keeps 4 unlisted ACLs" in apply(file).stdout
    text = check(file, 10)
    assert "4 differences." in text and re.findall(r"\? unlisted (.*)", text) == ["topic sales.old", "user sales-etl"]
    assert "--accept-loss" in apply.refusal(file, "--prune")
    report = json.loads(apply(file, "--prune", "--accept-loss", "-o", "json").stdout)
    assert (report["unowned_acls"], [row["name"] for row in report["unlisted_names"]]) == (5, ["sales.old", "sales-etl"])
    assert apply.state() == {fact for fact in before if fact[1] != "User:vendor"} and rules(apply) > others
    assert "matches" in check({"owns": "*", "acls": [WEB, *outside]}, 0)
    assert "6 differences." in check({"owns": ["*"]}, 10)
    assert "matches nothing" in apply.refusal({"owns": ["topic:*.pii"]}, code=2)
    assert ["owns" in json.loads(apply.run("export", kind, "-o", "json").stdout) for kind in ("topics", "acls")] == [False, True]


def test_more_partitions_for_a_compacted_topic_need_consent(apply):
    def topics(count):
        return {"topics": [{"name": "own", "partitions": count, "config": {"cleanup.policy": "compact"}}, {"name": "inherits", "partitions": count},
                           {"name": "events", "partitions": count, "config": {"cleanup.policy": "delete"}}]}

    apply.run("config", "set", "broker", "all", "log.cleanup.policy=compact")
    apply(topics(1))
    assert re.findall(r"(\w+): keys of this compacted topic.*--accept-loss", apply.refusal(topics(2))) == ["inherits", "own"]
    apply(topics(2), "--accept-loss")


def test_a_plan_says_what_the_file_means(apply):
    both = acl("User:billing", "read write", "topic:t group:g")
    plan = apply({"acls": [both], "users": [{"name": "billing", "password-file": "password"}], "topics": [{"name": "t", "config": {"retention.ms": "90d"}}]})
    assert "retention.ms: 90d" in plan.stdout and not plan.stderr
    assert {(fact[2], fact[5]) for fact in apply.state() if fact[0] == "allow"} == {("t", 3), ("t", 4), ("g", 3)}
    assert "+ ACL User:billing on group:g: allow write" in apply({"acls": [both | {"unchecked": True}]}).stdout
    apply.check({"acls": [both]})
    assert "no such operation" in apply.refusal({"acls": [acl("User:web", "write", "topic:t group:g")]}, code=2)
    assert "User:biling has no password here" in apply.refusal({"acls": [both | {"principals": ["User:biling"]}]}, "--prune", "--dry-run", code=0)
    assert "LOSS" not in apply({"topics": [{"name": "t", "config": {"retention.ms": "90m"}}]}, code=1).stdout


def test_pruning_spares_the_caller_and_the_brokers(new_cluster):
    cluster = new_cluster(1, AUTHORIZER | {"allow.everyone.if.no.acl.found": "true"})
    apply, me = Applier(cluster.binary, cluster), acl("User:ANONYMOUS", "alter describe-configs", "cluster")
    apply({"acls": [me, acl("User:broker", "cluster-action", "cluster")]})
    assert "stop replicating" in apply.refusal({"acls": [me]}, "--prune")
    assert "your own right" in apply.refusal({"acls": [acl("User:monitor", "describe", "cluster")]}, "--prune", "--accept-loss")


def test_a_folder_makes_one_plan(apply, tmp_path):
    def write(name, content):
        (path := Path(tmp_path, name)).parent.mkdir(exist_ok=True)
        path.write_text(content if isinstance(content, str) else json.dumps(content))
        return path

    def run(*more, code=0):
        return apply.run("apply", tmp_path, *more, "--yes", "--prune", code=code)

    write(".github/ci.yml", "jobs: {}")
    write("pay/password", "secret")
    assert "has no .yaml" in run(code=2).stderr
    shop = write("shop.yaml", "topics: [name: orders]\n---\n" + json.dumps({"acls": [WEB, BILLING]}))
    write("pay/all.YML", {"acls": [WEB, acl("User:billing", "read", "topic:payments")], "users": [{"name": "billing", "password-file": "password"}]})
    assert {Path(change["file"]).name for change in json.loads(run(shop, "-o", "json").stdout)["changes"]} == {"shop.yaml", "all.YML"}
    granted = {("User:web", "orders"), ("User:billing", "orders"), ("User:billing", "payments")}
    assert rules(apply) == granted
    for content, message in [({"topics": [{"name": "orders"}]}, f"orders is already on line 1 of {shop}"),
                             ({"acls": [acl("User:web")]}, "User:web loses all ACLs here"), ("", "the file is empty")]:
        write("z.json", content)
        assert f"z.json:1: {message}" in run(code=2).stderr
    write("z.json", {})
    assert "cannot read" in run(tmp_path / "missing.yaml", code=2).stderr
    shop.unlink()
    shop.symlink_to("moved.yaml")
    assert f"cannot read {shop}" in run(code=2).stderr
    assert rules(apply) == granted


def test_the_shared_settings_of_the_manual(apply):
    apply(re.search(r"```yaml\n(x-.*?)```", PAGE.with_name("apply.md").read_text(), re.DOTALL)[1])
    assert {fact[1:] for fact in apply.state() if fact[0] == "config"} == {
        ("clicks", "retention.ms", "259200000"), ("clicks", "compression.type", "zstd"),
        ("invoices", "retention.ms", "7776000000"), ("invoices", "compression.type", "zstd")}
    assert "written out" in apply.refusal(f"x-a: &a {'a' * 30000}\nx-b: [{'*a, ' * 1200}]", code=2)


def test_a_file_refuses_and_a_command_warns_of_rules_that_match_nothing(apply):
    denials = [("User:a", "topic:*.pii"), ("User:ext-*", "topic:hr"), ("User:bob, User:eve", "topic:hr"), ("User:b", "topic:${ENV}.orders"),
               ("User:c", "group:*-dev")]
    cases = [("acls", acl(who, "read", what, deny=True), ["acl", "deny", who, "read", what]) for who, what in denials]
    cases += [("quotas", {part: name, "quotas": {"fetch": 5}}, ["quota", "set", f"{part}:{name}", "fetch=5"])
              for part, name in [("user", "User:shop"), ("client", "batch-*")]]
    for section, entry, command in cases:
        reason = re.search("probably matches nothing: .*", apply.run(*command, "--dry-run").stderr)[0]
        assert reason in apply.refusal({section: [entry]}, code=2)
        assert not apply({section: [entry | {"unchecked": True}]}, "--dry-run").stderr
        assert reason in apply.run(*command).stderr
        assert reason in apply({section: [entry]}).stderr  # as for a file that an earlier release has applied
    assert apply.run("acl", "ls").stderr.count("matches nothing") == len(denials)
    assert not apply.check(apply.run("export").stdout).stderr
    assert "not a wildcard" in apply({"acls": [acl("User:ext-*")]}).stderr


def test_a_shorter_delay_needs_consent(apply):
    def topic(config):
        return {"topics": [{"name": "t", "config": {"retention.ms": -1} | config}]}

    apply(topic({DELAY: "1h"}))
    for config in {}, {DELAY: "10s"}:
        assert "waiting records are released early. " in apply.refusal(topic(config))
    assert "released early, and records older" in apply.refusal(topic({"retention.ms": "1d"}))
    apply(topic({DELAY: "2h"}))
    apply(topic({}), "--accept-loss")


def test_minutes_and_a_missing_unit(apply):
    apply.run("topic", "create", "t", "--config", f"{DELAY}=5m")
    assert ("config", "t", DELAY, "300000") in apply.state()
    assert "write 7d" in apply({"topics": [{"name": "u", "config": {"retention.ms": 7}}]}).stderr
    assert "write 7d" in apply.run("topic", "create", "v", "--config", "retention.ms=7").stderr
    assert "10min" in apply.refusal({"topics": [{"name": "w", "config": {"retention.ms": "6m"}}]})
