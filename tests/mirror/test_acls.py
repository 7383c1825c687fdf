"""Which ACLs a mirror copies, and ACL commands on a source that allows everyone."""
import json

import pytest
from apache import new_kafka, settings, wait_in_sync
from brokers import free_ports
from data import commit, committed, fill
from load import wait_until
from mirrors import Mirror, admin_of
from pairs import StandbySteps, page, reverse
from programs import kvorum

AUTHORIZER = {"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer"}
CLOSED = AUTHORIZER | {"super.users": "User:ANONYMOUS"}
OPEN = AUTHORIZER | {"allow.everyone.if.no.acl.found": "true"}


@pytest.fixture
def source(new_cluster):
    return new_cluster(settings=CLOSED)


@pytest.fixture
def target(new_cluster):
    return new_cluster(settings=CLOSED)


def acls(cluster):
    return {" ".join(line.split()[:4]) for line in admin_of(cluster)("acl", "ls", "--no-headers").splitlines()}


def grant(source):
    fill(source, "orders", range(3))
    commit(source, "billing", "orders", 1)
    for words in ("allow User:etl read topic:* group:*", "allow User:ops alter cluster", "deny User:eve read topic:ord*",
                  "allow User:* read topic:orders-2", "allow User:shop write transactional-id:shop-*"):
        admin_of(source)("acl", *words.split())


@pytest.mark.parametrize(("flags", "group"), [(["--topics", "orders.*", "--groups", "bill.*"], "billing"), ([], "*")])
def test_acls_reach_no_further_than_the_selection(new_cluster, source, flags, group):
    target = new_cluster(layout="separate-mtls")
    mirror, own = Mirror(target, source.bootstrap()), acls(target)
    grant(source)
    fill(target, "payroll", [1])
    shown = mirror.create("--acls", *flags)
    assert wait_until("the ACLs are copied", lambda: acls(target) - own) == {
        "Allow User:etl Read topic:orders", "Allow User:etl Read topic:orders-2", f"Allow User:etl Read group:{group}",
        "Deny User:eve Read topic:orders", "Deny User:eve Read topic:orders-2", "Allow User:* Read topic:orders-2",
        "Allow User:shop Write transactional-id:shop-*"}
    assert all(text in shown for text in ("User:etl Read topic:*", "User:ops Alter cluster", "--wide-acls"))
    admin_of(source)("acl", "rm", "User:etl", "--yes")
    wait_until("they are removed", lambda: not any("etl" in acl for acl in acls(target)))


@pytest.mark.parametrize("flags", [["--acls"], ["--wide-acls", "--topics", "orders.*"]])
def test_all_acls_are_copied_for_a_whole_cluster_or_on_request(mirror, source, target, flags):
    grant(source)
    assert ("User:ops Alter cluster" in mirror.create(*flags)) == ("--topics" in flags)
    wait_until("the ACLs are copied", lambda: acls(target) == acls(source))


@pytest.mark.parametrize("flags", [[], ["--topics", "orders"]], ids=["whole", "narrowed"])
def test_verify_names_a_revocation_that_an_old_primary_keeps(mirror, source, target, flags):
    grant(source)
    mirror.create("--acls", *flags)
    wait_until("the ACLs are copied", lambda: any("etl Read topic" in acl for acl in acls(target)))
    reverse(mirror, source)
    verify = "mirror", "verify", mirror.name
    wait_until("an equal copy", lambda: admin_of(source).run(*verify, code=None).returncode == 0)
    admin_of(target)("acl", "rm", "User:etl", "--yes")
    assert "allow User:etl Read topic:*: the source has removed" in admin_of(source).run(*verify, code=1, timeout="4s").stdout
    admin_of(source)("acl", "rm", "User:etl", "--yes")
    admin_of(source)(*verify)


def test_promote_names_a_copied_fence(mirror, source, target):
    fill(source, "orders", range(3))
    mirror.create("--acls")
    admin_of(source)("acl", "deny", "User:*", "write", "topic:orders")
    wait_until("the fence is copied", lambda: acls(target))
    for flag in "--dry-run", "--yes":
        assert "Deny User:* Write topic:orders" in mirror("promote", flag)


@pytest.mark.parametrize("product", ["kvorum", pytest.param("kafka", marks=pytest.mark.long)])
def test_acl_commands_on_a_cluster_that_allows_everyone(bench, new_cluster, product):
    cluster = new_cluster(settings=OPEN)
    admin = admin_of(cluster)
    if product == "kafka":
        kafka = new_kafka(bench, "4.4", 1)
        kafka.brokers[0].write_config(settings(1) | OPEN)
        kafka.brokers[0].start()
        wait_in_sync(kafka)
        admin = type(admin)(cluster.binary, kafka.brokers)
    admin("topic", "create", "orders", "-p", "1")
    assert "allow.everyone.if.no.acl.found" in admin.run("acl", "allow", "User:hr", "read", "topic:pay*").stderr
    wait_until("the ACL applies", lambda: "User:hr" in admin("acl", "ls"))
    assert not admin.run("acl", "allow", "User:boss", "read", "topic:payroll").stderr

    granted = admin("acl", "allow", "User:mirror", "read,describe-configs", "topic:*", "--keep-open", "--no-headers")
    assert {line.split()[3] for line in granted.splitlines()} <= {"topic:pay*", "topic:payroll"}
    assert "topic:pay*" in granted
    admin("acl", "allow", "User:mirror", "describe,describe-configs", "group:*", "cluster", "--keep-open")
    admin("produce", "orders", lines=["one"])

    assert "locks out" in admin.run("acl", "deny", "User:*", "write", "topic:orders").stderr


def differences(report):
    return {row["name"] for row in report["access_differences"]}


def test_after_a_switch_acls_stay_and_changes_are_named(mirror, source, target):
    def change(words):
        admin_of(source)("acl", *words.split(), *(["--yes"] if words.startswith("rm") else []))

    def warns():
        return "has revoked access" in mirror.admin.run("health").stderr

    grant(source)
    fill(source, "later", [1])
    change("allow User:billing read topic:orders group:billing")
    mirror.create("--acls", "--exclude-groups", "console-.*")
    wait_until("the ACLs are copied", lambda: "Allow User:etl Read group:billing" in acls(target))
    mirror("promote", "--topics", "orders", "--yes")
    frozen = acls(target)
    admin_of(source)("group", "rm", "billing", "--yes")
    change("rm User:billing")
    change("rm User:shop")
    for group in "next", "last":  # the second arrives in a poll that began after the changes
        commit(source, group, "later", 0)
        wait_until("a poll", lambda group=group: committed(target, group))
    assert acls(target) == frozen
    admin_of(source)("group", "rm", "next", "last", "--yes")
    retired = {"allow User:billing Read topic:orders", "allow User:billing Read group:billing", "allow User:shop Write transactional-id:shop-*"}
    mirror.wait("the retired team is named", lambda status: differences(status) == retired)
    assert not warns()

    for words, named in ("rm User:etl", "allow User:etl Read topic:later"), ("deny User:leaver read topic:*", "deny User:leaver Read topic:later"):
        change(words)
        mirror.wait("the revocation is named", lambda status, named=named: named in differences(status))
        assert warns() and acls(target) == frozen
        for command in ["status"], ["verify", "--topics", "later"], ["promote", "--dry-run"]:
            assert f"access differs: {named}" in mirror(*command)
        mirror.admin("acl", *(["rm", *named.split(), "--yes"] if "etl" in named else named.split()))
        frozen ^= {named[0].upper() + named[1:]}
        wait_until("the change is taken over", lambda: not warns())
    mirror.admin("acl", "allow", "User:shop", "write", "transactional-id:shop-*")
    mirror.wait("an ACL that is kept is no difference", lambda status: not any("shop" in name for name in differences(status)))


def test_acls_follow_again_after_a_rehearsal(mirror, source, target):
    grant(source)
    fill(source, "later", [1])
    mirror.create()
    mirror.wait_copied({"orders": 3, "later": 1})
    wait_until("the ACLs are copied", lambda: acls(target) == acls(source))
    mirror("failover", "--topics", "orders", "--yes")
    admin_of(source)("acl", "rm", "User:etl", "--yes")
    mirror.wait("the revocation is named", differences)
    mirror.admin("topic", "rm", "orders", "--yes")
    mirror("recopy", "orders", "--yes")
    mirror.wait("it arrives", lambda status: not differences(status) and acls(target) == acls(source))


def test_a_standby_has_the_rights_of_its_applications(new_cluster, tmp_path):
    def secured(node):
        return CLOSED | {"listeners": f"{node.cluster.credentials.node_settings(node)['listeners']},SASL_PLAINTEXT://{node.host}:{ports.pop(0)}",
                         "sasl.enabled.mechanisms": "SCRAM-SHA-512"}

    ports = free_ports(2)
    primary_port, standby_port = ports
    primary, standby = new_cluster(settings=secured), new_cluster(settings=secured)
    (tmp_path / "password").write_text("secret")
    for cluster in primary, standby:
        admin_of(cluster)("acl", "allow", "User:mirror", "read,describe-configs", "topic:*")
        admin_of(cluster)("acl", "allow", "User:mirror", "describe,describe-configs", "group:*", "cluster")
    admin_of(standby)("acl", "allow", "User:monitoring", "describe", "cluster")
    for user in "mirror", "shop", "without-rights":
        admin_of(primary)("user", "set", user, lines=["secret"])
    admin_of(primary)("acl", "allow", "User:shop", "read,write", "topic:orders")
    fill(primary, "orders", range(3))
    mirror = Mirror(standby, f"127.0.0.1:{primary_port}", "standby")
    mirror.write_secrets({"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "SCRAM-SHA-512", "sasl.username": "mirror", "sasl.password": "secret"})
    admin_of(standby)("acl", "allow", "User:own", "read", "topic:*")
    assert "no ACLs" in mirror.create("--dry-run")
    admin_of(standby)("acl", "rm", "User:own", "--yes")

    steps = StandbySteps(standby, "Create the standby", {"primary-1:9092": mirror.source})
    steps.run("create")
    assert "already exists" in steps.run("create").out
    mirror.wait_copied({"orders": 3})
    assert differences(json.loads(steps.run("verify", 1, "-o json").out)) == {"User:shop"}
    mirror.admin("user", "set", "shop", lines=["secret"])
    steps.run("verify")
    mirror("pause")
    admin_of(primary)("acl", "allow", "User:shop", "read", "group:shop")
    assert "allow User:shop Read group:shop: only the source has this ACL" in steps.run("verify", 1, timeout="4s").out
    primary.broker(1).kill()
    page("Fail over", primary, standby).run("failover")
    login = "-b", f"127.0.0.1:{standby_port}", "--user", "shop", "--password-file", tmp_path / "password", "--timeout=60s"
    assert kvorum("produce", "orders", "--value", "new", *login).returncode == 0


def test_other_mirrors_get_no_acls_by_default(new_cluster, mirror, source, target):
    grant(source)
    unsecured = new_cluster()
    for flags in ["--no-acls"], ["--topics", "orders"]:
        assert "no ACLs" in mirror.create("--dry-run", *flags)
    assert "no ACLs" in Mirror(unsecured, source.bootstrap()).create("--dry-run")
    assert "no ACLs" in Mirror(target, unsecured.bootstrap()).create("--dry-run")
    assert "6 ACLs" in mirror.create("--dry-run")


def test_a_new_filter_narrows_acls_only_on_request(mirror, source, target):
    grant(source)
    mirror.create("--no-acls")
    mirror("alter", "--acls")
    wait_until("the ACLs are copied", lambda: acls(target) == acls(source))
    assert "Add --wide-acls" in mirror("alter", "--exclude-groups", "console-.*", code=1)
    mirror("alter", "--exclude-groups", "console-.*", "--acls")
    wait_until("they are narrowed", lambda: "Allow User:etl Read group:*" not in acls(target))
    mirror("alter", "--wide-acls")
    wait_until("they are whole again", lambda: acls(target) == acls(source))
