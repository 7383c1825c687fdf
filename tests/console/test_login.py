"""The console of a cluster with TLS, SASL and ACLs."""
import base64
import json
import ssl
import time

import pytest
from pki import Authority
from playwright.sync_api import expect
from served import MARKUP, NODE_LOGIN, ServedCluster, dialog_for, submit, wait_for

pytestmark = pytest.mark.xdist_group(__name__)

PASSWORD = "pass:wörd-for-tests"
PATHS = ["/metrics", "/health", *(f"/api/v1/{query}" for query in (
    "status", "overview", "quorum", "traffic", "topics", "groups", "lag", "transactions", "topic?name=payroll",
    "contents", "open-transactions", "search?topic=payroll&text=conf", "payload?topic=payroll&partition=0&offset=0",
    "outcomes?topic=payroll&records=0:0",
    "records?topic=payroll", "group?name=accounting", "transaction?name=transfer", "broker?id=1", "configs?kind=broker&name=1",
    "configs?kind=topic&name=payroll", "configs?kind=group&name=accounting", "users", "acls", "quotas", "clients"))]


def basic(user, password=PASSWORD):
    return {"Authorization": "Basic " + base64.b64encode(f"{user}:{password}".encode()).decode()}


def sign_in(page, user, password=PASSWORD):
    page.get_by_label("User").fill(user)
    page.get_by_label("Password").fill(password)
    page.get_by_role("button", name="Sign in").click()


@pytest.fixture(scope="module")
def secured(tmp_path_factory):
    """admin may do everything, reader may read news and describe payroll, and nobody has no rights."""
    pki = Authority(tmp_path_factory.mktemp("pki"))
    password = pki.write("password", PASSWORD.encode())
    web = pki.node(1)
    cluster = ServedCluster(tls=pki.context(), admin=("--tls-ca", pki.cert, "--user", "admin", "--password-file", password), settings=NODE_LOGIN | {
        "listener.security.protocol.map": "CLIENT:SASL_SSL,CONTROLLER:SASL_PLAINTEXT",
        "ssl.keystore.location": pki.node(1).pem,
        "ssl.truststore.location": pki.cert,
        "listener.name.http.ssl.keystore.location": web.pem,
        "kvorum.http.changes.enable": "true",
        "kvorum.initial.user": "admin",
        "kvorum.initial.password.file": password,
        "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "super.users": "User:admin"})
    cluster.pki, cluster.web = pki, web
    with cluster.running():
        for user in "reader", "nobody":
            cluster.admin("user", "set", user, input=PASSWORD + "\n")
        cluster.admin("topic", "create", "news", "payroll")
        for topic, operation, value in ("payroll", "describe", "confidential"), ("news", "read", "hello"):
            cluster.admin("produce", topic, input=value + "\n")
            cluster.admin("acl", "allow", "User:reader", operation, f"topic:{topic}")
        cluster.commit("accounting", "payroll", 0)
        for b in cluster.brokers:
            wait_for(lambda b=b: "hello" in cluster.get("/api/v1/records?topic=news", node=b.id, headers=basic("reader")).text, "the ACLs")
        yield cluster


@pytest.mark.smoke
def test_data_needs_a_login(secured):
    assert {secured.get(path).status for path in PATHS} == {401}
    assert {secured.get(path).status for path in ("/", "/livez", "/readyz")} == {200}


def test_wrong_credentials(secured):
    wrong, unknown = (secured.get("/metrics", headers=basic(user, "wrong")) for user in ("admin", "ghost"))
    assert (wrong.status, unknown.status) == (401, 401)
    assert wrong.text.replace("admin", "ghost") == unknown.text
    wait_for(lambda: secured.get("/metrics", headers=basic("admin", "wrong"))
             and 'event=http_login_failed user="admin" host=127.0.0.1' in secured.log(), "the rate-limited audit line")
    assert "for-tests" not in secured.log()


@pytest.mark.parametrize("path", PATHS)
def test_a_user_without_rights_sees_nothing(secured, path):
    response = secured.get(path, headers=basic("nobody"))
    empty_list = {"topics": "topics", "groups": "groups", "lag": "groups", "transactions": "transactions",
                  "contents": "topics", "open-transactions": "transactions"}.get(path.split("/")[-1])
    if empty_list:
        assert response.json()[empty_list] == []
    else:
        assert response.status == 403
        assert set(response.json()) == {"error", "schema_version"}


@pytest.mark.smoke
def test_records_need_the_read_permission(secured):
    assert secured.api("topic", name="payroll", headers=basic("reader"))["topics"]
    for query in "records?", "search?text=conf&", "payload?partition=0&offset=0&", "outcomes?records=0:0&":
        assert secured.get(f"/api/v1/{query}topic=payroll", headers=basic("reader")).status == 403
    wait_for(lambda: "confidential" in secured.get("/api/v1/records?topic=payroll", headers=basic("admin")).text, "the record")


def test_a_search_runs_as_its_user(page, secured):
    page.goto(f"{secured.url()}/#/topics?name=news&text=hell")
    sign_in(page, "reader")
    expect(page.locator(".record")).to_contain_text("hello")
    expect(page.get_by_role("region", name="Summary")).to_contain_text("records1Size of all replicas–")
    for query in "text=conf", "partition=0&record=0":
        page.goto(f"{secured.url()}/#/topics?name=payroll&{query}")
        expect(page.get_by_label("Search for")).to_have_count(1 if "text" in query else 0)
        expect(page.get_by_role("alert")).to_contain_text("Not authorized")
    page.get_by_role("link", name="Consumers").click()
    expect(page.get_by_text("No groups to show")).to_be_visible()


@pytest.mark.parametrize("change", [
    {"command": "topic create", "operands": ["mine"]},
    {"command": "topic rm", "operands": ["payroll"]},
    {"command": "config set", "operands": ["topic", "payroll", "retention.ms=1"]},
    {"command": "config unset", "operands": ["broker", "all", "log.retention.ms"]},
    {"command": "produce", "operands": ["payroll"], "options": {"value": "forged"}},
    {"command": "group reset", "operands": ["accounting"], "options": {"to-latest": True}},
    {"command": "group rm", "operands": ["accounting"]},
    {"command": "topic alter", "operands": ["payroll"], "options": {"partitions": "9"}},
    {"command": "user set", "operands": ["admin"], "password": PASSWORD},
    {"command": "user rm", "operands": ["admin"]},
    {"command": "acl allow", "operands": ["User:reader", "all", "cluster"]},
    {"command": "acl deny", "operands": ["User:*", "all", "cluster"]},
    {"command": "acl rm", "operands": ["allow", "User:reader", "read", "topic:news"]},
    {"command": "quota set", "operands": ["user:*", "fetch=1"]},
    {"command": "quota rm", "operands": ["user:*", "fetch"]},
], ids=lambda change: change["command"])
def test_changes_need_a_login_and_rights(secured, change):
    assert secured.change(change, headers=basic("admin", "wrong"), mechanism="GSSAPI").status == 400
    assert [secured.change(change, headers=login).status for login in ({}, basic("admin", "wrong"), basic("reader"))] == [401, 401, 403]
    wait_for(lambda: f'event=http_change user="reader" host=127.0.0.1 status=403 command="{change["command"]}"' in secured.log(), "the audit line")
    assert 'event=http_change user="admin"' not in secured.log()


def test_a_change_succeeds_once_an_acl_allows_it(page, secured):
    page.goto(f"{secured.url()}/#/topics")
    sign_in(page, "reader")
    dialog = dialog_for(page, "Create topic")
    dialog.get_by_label("Name", exact=True).fill("team-a")
    submit(dialog, "Create")
    expect(dialog.locator(".notice.bad")).to_contain_text("Not authorized")
    secured.admin("acl", "allow", "User:reader", "create,read", "topic:team-*")
    wait_for(lambda: all("team-" in secured.get("/api/v1/acls", node=b.id, headers=basic("admin")).text for b in secured.brokers), "the ACL")
    submit(dialog, "Create")
    expect(page.locator("h1 bdi")).to_have_text("team-a")
    wait_for(lambda: 'event=http_change user="reader" host=127.0.0.1 status=200 command="topic create" target="team-a"' in secured.log(), "the audit line")
    page.get_by_role("link", name="Security").click()
    expect(page.get_by_role("alert")).to_contain_text("Not authorized")
    assert "for-tests" not in secured.log()


def test_users_and_their_acls(page, secured):
    secured.admin("acl", "deny", f"User:{MARKUP}", "read", f"group:{MARKUP}*")
    page.goto(f"{secured.url()}/#/security")
    sign_in(page, "admin")
    page.get_by_role("row", name="reader").get_by_role("link").click()
    expect(page.get_by_role("row", name="payroll").locator("td")).to_have_text(["User:reader", "Allow", "Describe", "Topic", "payroll", "Exact name", "Any", "Remove"])
    expect(page.get_by_role("row", name="Deny")).to_have_count(0)
    page.get_by_role("link", name="Show all").click()
    page.get_by_role("link", name=MARKUP).click()
    expect(page.locator("tbody td")).to_have_text([f"User:{MARKUP}", "Deny", "Read", "Group", MARKUP, "Prefix", "Any", "Remove"])


def test_metrics_with_a_login(secured):
    wait_for(lambda: any('lag_sum{consumergroup="accounting",topic="payroll"} 1' in secured.get("/metrics", node=b.id, headers=basic("admin")).text
                         for b in secured.brokers), "the lag")


def test_bearer_tokens(tmp_path):
    def token(seconds):
        parts = {"alg": "none"}, {"sub": "app", "exp": int(time.time()) + seconds}
        return "".join(base64.urlsafe_b64encode(json.dumps(part).encode()).decode().rstrip("=") + "." for part in parts)

    (tmp_path / "token").write_text(token(3600))
    settings = {"listener.security.protocol.map": "CLIENT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT",
                "sasl.enabled.mechanisms": "OAUTHBEARER", "kvorum.sasl.oauthbearer.allow.unsigned": "true",
                "kvorum.http.changes.enable": "true"}
    with ServedCluster(1, settings, admin=("--token-file", tmp_path / "token")).running() as cluster:
        for seconds, status in (3600, 200), (-3600, 401):
            assert cluster.get("/metrics", headers={"Authorization": f"Bearer {token(seconds)}"}).status == status
        assert cluster.change({"command": "topic create", "operands": ["t"]}, headers={"Authorization": f"Bearer {token(60)}"}).status == 200
        wait_for(lambda: 'event=http_change user="app" host=127.0.0.1 status=200' in cluster.log(), "the token's user in the log")


def test_the_certificate_reloads_unless_it_is_worse(secured):
    def served():
        return ssl.get_server_certificate(("127.0.0.1", secured.broker(1).http_port))

    def status():
        return secured.get("/api/v1/status", headers=basic("admin")).text

    for worse, reason in (secured.pki.node(1, days=-1), "has expired"), (secured.pki.issue("CN=web", ["other.test"]), "lacks the name"):
        worse.pem.replace(secured.web.pem)
        wait_for(lambda reason=reason: f"node 1: listener HTTP keeps its previous certificates: the new certificate {reason}" in status(), reason)
        assert served() == secured.web.cert.read_text()
    renewed = secured.pki.node(1, valid_in_seconds=2)
    renewed.pem.replace(secured.web.pem)
    wait_for(lambda: served() == renewed.cert.read_text() and "keeps its previous" not in status(), "the new certificate")


def test_signing_in_and_failing_over(page, secured):
    page.goto(secured.url(3))
    sign_in(page, "admin", "wrong")
    expect(page.locator(".login .notice.bad")).to_contain_text("Authentication failed")
    sign_in(page, "nobody")
    expect(page.locator("h1")).to_have_text("Topics")  # the overview needs Describe on the cluster
    page.get_by_role("link", name="Overview").click()
    expect(page.get_by_role("alert")).to_contain_text("Not authorized")
    page.goto(f"{secured.url(3)}/#/topics?name=payroll")
    expect(page.get_by_role("alert")).to_contain_text("TOPIC_AUTHORIZATION_FAILED")
    page.get_by_role("button", name="Sign out").click()
    sign_in(page, "admin")
    expect(page.locator(".record")).to_contain_text("confidential")
    secured.broker(3).kill()
    page.get_by_role("link", name="Overview").click()
    expect(page.get_by_role("region", name="Node 3")).to_contain_text("Down")
