"""Which ACLs a mirror copies, and ACL commands on a source that allows everyone."""
import pytest
from apache import new_kafka, settings, wait_in_sync
from data import commit, fill
from load import wait_until
from mirrors import Mirror, admin_of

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


def test_an_application_that_has_moved_keeps_its_group(mirror, source, target):
    grant(source)
    fill(source, "later", [1])
    mirror.create("--acls", "--exclude-groups", "console-.*")
    wait_until("the ACLs are copied", lambda: "Allow User:etl Read group:billing" in acls(target))
    mirror("promote", "--topics", "orders", "--yes")
    admin_of(source)("group", "rm", "billing", "--yes")
    commit(source, "next", "later", 1)
    wait_until("a poll", lambda: "Allow User:etl Read group:next" in acls(target))
    assert "Allow User:etl Read group:billing" in acls(target)
    admin_of(source)("acl", "rm", "User:etl", "--yes")
    wait_until("a revocation still arrives", lambda: "Allow User:etl Read group:billing" not in acls(target))


def test_a_new_filter_narrows_acls_only_on_request(mirror, source, target):
    grant(source)
    mirror.create()
    mirror("alter", "--acls")
    wait_until("the ACLs are copied", lambda: acls(target) == acls(source))
    assert "Add --wide-acls" in mirror("alter", "--exclude-groups", "console-.*", code=1)
    mirror("alter", "--exclude-groups", "console-.*", "--acls")
    wait_until("they are narrowed", lambda: "Allow User:etl Read group:*" not in acls(target))
    mirror("alter", "--wide-acls")
    wait_until("they are whole again", lambda: acls(target) == acls(source))
