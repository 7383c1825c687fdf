"""ACLs on a cluster of three: the admin command, revocation, the audit log and restarts.

Clients of the listener OPEN are User:ANONYMOUS and have no rights unless a test grants them.
"""
import json
import os
import re

import acl_cases as cases
import pytest
from acl_table import ERRORS, PASSWORD, create_topic, settings, succeed
from programs import kvorum
from schema_client import Client, errors
from secured import wait_for

pytestmark = pytest.mark.xdist_group(__name__)

UNAUTHORIZED = 5


@pytest.fixture(scope="module")
def cluster(new_module_cluster):
    return new_module_cluster(nodes=3, protocol="SASL_PLAINTEXT", settings=settings(["app", "viewer"]) | {
        "metadata.log.max.record.bytes.between.snapshots": 2000,
        "broker.session.timeout.ms": 60000, "controller.quorum.fetch.timeout.ms": 5000})


def run(cluster, user, *words, code=0, **options):
    """At node 1, which responds to a change only after it has applied it."""
    b = cluster.broker(1)
    login = {"KVORUM_USER": user, "KVORUM_PASSWORD": PASSWORD, "KVORUM_MECHANISM": "PLAIN"} if user else {}
    done = kvorum(*words, "-b", f"{b.host}:{b.port if user else b.open_port}", "--timeout", "60s", env=os.environ | login, **options)
    assert code in (None, done.returncode), done
    return done.stdout + done.stderr


def connect(cluster, user, node=1):
    return Client(cluster.broker(node).port, user, PASSWORD)


def change_acls(cluster, *words):
    """Returns when all nodes agree."""
    output = run(cluster, "admin", "acl", *words)

    def listed(node):
        with connect(cluster, "admin", node) as admin:
            return admin.request("DescribeAcls", **cases.acl_filter())
    wait_for(lambda: listed(1) == listed(2) == listed(3), "the ACLs to spread")
    return output


def names(response):
    return {ERRORS[code] for code in errors(response)}


def wait_audit(cluster, line):
    wait_for(lambda: any(line in cluster.log(b.id) for b in cluster.brokers), line)


@pytest.mark.smoke
def test_an_application_works_with_the_documented_rights(cluster):
    run(cluster, "admin", "topic", "create", "orders")
    assert "AUTHORIZATION" in run(cluster, "app", "produce", "orders", input="denied\n", code=UNAUTHORIZED)
    change_acls(cluster, "allow", "User:app", "write", "topic:orders")
    run(cluster, "app", "produce", "orders", input="first\n")
    run(cluster, "app", "consume", "orders", "-n", 1, code=UNAUTHORIZED)
    change_acls(cluster, "allow", "User:app", "read", "topic:orders", "group:app-*")
    assert run(cluster, "app", "consume", "orders", "-G", "app-1", "-n", 1, "-q") == "first\n"
    run(cluster, "app", "consume", "orders", "-G", "other", "-n", 1, code=UNAUTHORIZED)
    assert "orders" in run(cluster, "app", "topic", "describe", "orders")
    run(cluster, "app", "topic", "rm", "orders", "--yes", code=UNAUTHORIZED)
    assert "orders" not in run(cluster, None, "topic", "ls")


def test_check_names_the_deciding_rule(cluster):
    def check(*words, code=0, user="admin"):
        return run(cluster, user, "acl", "check", *words, code=code)
    change_acls(cluster, "allow", "User:app", "read,write", "topic:logs-*")
    change_acls(cluster, "deny", "User:*", "all", "topic:logs-audit", "--host", "10.0.0.0/8")
    assert "Allow User:app Read topic:logs-* from *" in check("User:app", "describe", "topic:logs-audit", user="app")
    denial = json.loads(check("User:app", "read", "topic:logs-audit", "--host", "10.1.2.3", "-o", "json", code=1))
    assert (denial["allowed"], denial["acl"]["permission"], denial["acl"]["host"]) == (False, "Deny", "10.0.0.0/8")
    assert "none matches" in check("User:app", "delete", "topic:logs-1", code=1)
    assert "has no ACLs" in check("User:app", "write", "transactional-id:t", code=1)
    assert "super.users" in check("User:admin", "alter", "cluster")
    check("User:admin", "alter", "cluster", user="app", code=UNAUTHORIZED)


def test_ls_and_rm_select_entries(cluster):
    def listed(*words):
        acls = json.loads(run(cluster, "admin", "acl", "ls", "User:old", *words, "-o", "json"))["acls"]
        return sorted(f"{a['operation']} {a['resource_name']}" for a in acls)
    change_acls(cluster, "allow", "User:old", "read,describe-configs", "topic:old-1", "topic:old*")
    assert listed("read", "topic:old-1") == ["Read old", "Read old-1"]
    run(cluster, "admin", "acl", "rm", "User:old", input="", code=2)  # needs --yes
    run(cluster, "admin", "acl", "rm", "deny", "User:old", "--yes", code=3)
    run(cluster, "app", "acl", "rm", "User:old", "--yes", code=UNAUTHORIZED)
    assert "removed 2 ACLs" in change_acls(cluster, "rm", "topic:old-1", "--yes")
    assert listed() == ["DescribeConfigs old", "Read old"]


@pytest.mark.parametrize(("words", "message"), [
    ("allow app read topic:t", "User:NAME"), ("allow User:a reed topic:t", '"reed"'), ("allow User:a read topic:", '"topic:"'),
    ("allow User:a write group:g", "not an operation on a group"), ("deny User:a read topic:t --host localhost", "IP address"),
    ("allow User:a read write", "give a principal"), ("check User:a all topic:t", "one operation")])
def test_bad_operands_are_explained(cluster, words, message):
    assert message in run(cluster, "admin", "acl", *words.split(), code=2)


def test_a_fetch_session_belongs_to_its_principal_and_ends_with_the_permission(cluster):
    change_acls(cluster, "allow", "User:app", "read", "topic:session")
    with connect(cluster, "admin") as admin, connect(cluster, "app") as app, connect(cluster, "viewer") as other:
        session = succeed(app, "Fetch", cases.fetch(create_topic(admin, "session")) | {"session_epoch": 0})["session_id"]
        assert names(other.request("Fetch", session_id=session, session_epoch=1)) == {"FETCH_SESSION_ID_NOT_FOUND"}
        other.request("Fetch", session_id=session, session_epoch=-1)
        assert names(app.request("Fetch", session_id=session, session_epoch=1)) == set()
        change_acls(cluster, "rm", "topic:session", "--yes")
        assert names(app.request("Fetch", session_id=session, session_epoch=2)) == {"TOPIC_AUTHORIZATION_FAILED"}


@pytest.mark.parametrize("node", [1, 2, 3])
def test_changes_are_checked_and_logged_with_the_clients_identity(cluster, node):
    change_acls(cluster, "allow", "User:app", "create,delete", "topic:made-*", "--host", "127.0.0.1")
    change_acls(cluster, "allow", "User:app", "create", "topic:remote-*", "--host", "10.0.0.0/8")
    with connect(cluster, "app", node) as app:
        assert names(app.request("CreateTopics", **cases.create(f"remote-{node}"))) == {"TOPIC_AUTHORIZATION_FAILED"}
        succeed(app, "Metadata", cases.metadata({"name": f"made-{node}"}, create=True))
        succeed(app, "DeleteTopics", cases.delete(f"made-{node}"))
    who = 'principal="User:app" host="127.0.0.1"'
    wait_audit(cluster, f'event=access_denied {who} api=CreateTopics operation=Create resource=Topic name="remote-{node}"')
    wait_audit(cluster, f"event=create_topic {who} topic=made-{node}")
    wait_audit(cluster, f"event=delete_topic {who} topic=made-{node}")


def test_names_stay_text_in_logs_and_on_terminals(cluster):
    name = 'x"\nevent=forged\t\x1b[2J\x9b'
    quoted = r'"x\x22\x0aevent=forged\x09\x1b[2J\xc2\x9b"'
    with connect(cluster, "app") as app, connect(cluster, "admin") as admin:
        app.request("Heartbeat", group_id=name)
        succeed(admin, "AlterUserScramCredentials", cases.scram_user('y" z'))
    shown = change_acls(cluster, "allow", f"User:{name}", "read", f"group:{name}") + run(cluster, "admin", "acl", "ls")
    wait_audit(cluster, f"resource=Group name={quoted}")
    wait_audit(cluster, f"pattern=Literal name={quoted}")
    wait_audit(cluster, r'event=set_credential principal="User:admin" host="127.0.0.1" user="y\x22 z"')
    assert r"\x0aevent=forged\x09\x1b[2J" in shown
    for text in (shown, *(cluster.log(b.id) for b in cluster.brokers)):
        assert not re.search("\x1b|\x9b|\nevent=forged", text)


def test_the_largest_request_is_logged_completely(new_cluster):
    single = new_cluster(protocol="SASL_PLAINTEXT", settings=settings([]))
    with connect(single, "admin") as admin:
        succeed(admin, "CreateAcls", {"creations": [cases.acl("app", "Read on Topic", f"t{i}") for i in range(10000)]})
    wait_for(lambda: single.log().count("event=create_acl") == 10000, "all audit lines")


def test_private_requests_need_rights_on_the_cluster(cluster):
    for words in ("status", "stray ls --local", "acl ls", "quorum replication"):
        wait_for(lambda words=words: "Describe permission" in run(cluster, None, *words.split(), code=None), f"{words} to be denied")
    change_acls(cluster, "allow", "User:viewer", "describe", "cluster")
    wait_for(lambda: "quorum 3/3" in run(cluster, "viewer", "status", code=None), "the status")
    with connect(cluster, "viewer") as viewer:
        assert b"Alter permission" in viewer.call(32001, 0, b"\x0a\x01x").data  # remove the stray log "x"


def test_acls_survive_a_crash_and_a_super_user_sees_the_status_without_a_quorum(cluster):
    change_acls(cluster, "deny", "User:app", "all", *(f"topic:kept-{i}" for i in range(60)))
    before = run(cluster, "admin", "acl", "ls")
    for b in cluster.brokers:
        b.kill()
    cluster.broker(1).start()
    wait_for(lambda: "joining" in run(cluster, "admin", "status", code=None), "the status")
    wait_for(lambda: "super.users" in run(cluster, "viewer", "status", code=None), "the denial")
    for b in cluster.brokers[1:]:
        b.start()
    cluster.wait_running()
    assert run(cluster, "admin", "acl", "ls") == before
