"""The manual's recipes for single sign-on, against mocks of the providers."""
import contextlib
import re
from urllib.parse import urlencode

import providers
import pytest
import wire
from applying import AUTHORIZER
from brokers import free_ports
from layouts import LAYOUTS
from playwright.sync_api import expect
from programs import ROOT, check_config
from providers import EMAIL, SECRET
from served import PATIENCE, ServedCluster, wait_for

pytestmark = pytest.mark.xdist_group(__name__)

RECORD = "secret-order"
ALICE = {"email": EMAIL, "email_verified": True}


def recipe(mock):
    text = (ROOT / "deploy/docs/single-sign-on.md").read_text()
    block = re.search(f"### {mock.title}\n.*?```properties\n(.*?)```", text, re.DOTALL)[1]
    return dict(line.split("=", 1) for line in block.replace("https://", mock.base).replace("CLIENT_SECRET", SECRET).splitlines())


@contextlib.contextmanager
def site(kind, settings=None, nodes=1):
    with kind() as mock, pytest.MonkeyPatch.context() as patch:
        patch.setenv("no_proxy", "127.0.0.1")
        common = AUTHORIZER | {"sasl.enabled.mechanisms": "PLAIN,OAUTHBEARER", "super.users": "User:node;User:admin",
                               "listener.name.controller.sasl.enabled.mechanisms": "PLAIN", "broker.session.timeout.ms": 30000}
        cluster = ServedCluster(nodes, common | recipe(mock) | (settings or {}), layout=LAYOUTS["separate-sasl" if nodes > 1 else "combined-sasl"])
        cluster.security_flags = cluster.credentials.command_flags()
        with cluster.running():
            cluster.admin("acl", "allow", mock.principals[-1], "read", "topic:orders")
            cluster.admin("topic", "create", "orders", "-p", nodes)
            cluster.admin("produce", "orders", "--value", RECORD)
            yield mock, cluster


def sign_on(page, cluster, node=1):
    page.goto(cluster.url(node) + "/#/topics?name=orders&tab=records")
    page.get_by_role("button", name="Use single sign-on").click()


def bearer(token):
    return {"Authorization": f"Bearer {token}"}


def kafka_refusal(cluster, token):
    """None if the token logs in."""
    with contextlib.closing(wire.Connection(cluster.broker(1).port, PATIENCE)) as connection:
        connection.request("SaslHandshake", mechanism="OAUTHBEARER")
        response = connection.request("SaslAuthenticate", auth_bytes=f"n,,\1auth=Bearer {token}\1\1")
        if response["auth_bytes"]:
            response = connection.request("SaslAuthenticate", auth_bytes="\1")
        return response["error_message"] if response["error_code"] else None


@pytest.mark.parametrize("name", ["Keycloak", "Dex", "Google", "Okta", "OktaCustom", "Auth0", "Entra", "Strict"])
def test_the_recipe_signs_in_renews_and_signs_in_again(name, page):
    with site(getattr(providers, name)) as (mock, cluster):
        sign_on(page, cluster)
        expect(page.locator("main")).to_contain_text(RECORD)
        expect(page.locator(".identity code")).to_have_text(list(mock.principals))
        assert len(mock.requests) == (2 if name == "Strict" else 1)

        mock.faults = {"name": "Renewed"}
        issue = mock.token
        mock.token = lambda **claims: issue(**claims | mock.faults)
        page.evaluate("() => { Date.now = () => new Date().getTime() + 3600000; dispatchEvent(new Event('reopen')); }")
        sign_out = page.get_by_role("button", name="Sign out Renewed")
        assert sign_out.evaluate("button => button.scrollWidth <= button.clientWidth")
        expect(page.locator("main")).to_contain_text(RECORD)

        mock.requests.clear()
        sign_out.click()
        page.get_by_role("button", name="Use single sign-on").click()
        expect(page.locator("main")).to_contain_text(RECORD)
        assert {"login", "select_account"} & set(mock.requests[0]["prompt"].split())


def test_a_wrong_id_token_gets_no_access(page):
    with site(providers.Google) as (mock, cluster):
        for faults, shown in [({"aud": "other"}, f"another client than CLIENT_ID. It has the issuer '{mock.issuer}' and the audience 'other'"),
                              ({"nonce": "other"}, "its nonce is wrong"), ({"azp": "other"}, "for another client"),
                              ({"nonce": None}, "its nonce is wrong"), ({"email_verified": False}, "has not verified"),
                              ({"iss": "other"}, "expected.issuer. It has the issuer 'other' and the audience 'CLIENT_ID'")]:
            mock.faults = faults
            sign_on(page, cluster)
            expect(page.locator("main.login")).to_contain_text(shown)


def test_a_token_with_a_foreign_signature_shows_its_audience(page):
    with site(providers.Entra, {"kvorum.http.oidc.token": "access"}) as (mock, cluster):
        sign_on(page, cluster)
        expect(page.locator("main")).to_contain_text(
            f"signature is invalid. It has the issuer '{mock.base}sts.windows.net/TENANT_ID/' and the audience '{mock.graph}'")


def test_an_id_token_works_in_every_console_and_nowhere_else():
    with site(providers.Google, nodes=3) as (mock, cluster):
        token = mock.token(**ALICE)
        for node in 1, 2, 3, 101:
            wait_for(lambda node=node: RECORD in cluster.request("/api/v1/records", node, headers=bearer(token), topic="orders").text, "the record")
        assert "valid only in the console" in kafka_refusal(cluster, token)
        with pytest.raises(wire.Closed):
            kafka_refusal(cluster, f"{token}\1kvorumconsole=1,{'0' * 64},127.0.0.1")
        for fault in {"aud": ["other", 'a"\n']}, {"azp": "other"}, {"email_verified": False}:
            assert cluster.get("/api/v1/topics", headers=bearer(mock.token(**ALICE | fault))).status == 401
        wait_for(lambda: f"issuer '{mock.issuer}' and the audience 'other,a\\x22\\x0a'" in cluster.log(), "the audit line")


def test_the_operator_can_allow_id_tokens_and_unverified_addresses():
    allowed = {f"kvorum.sasl.oauthbearer.allow.{what}": "true" for what in ("id.tokens", "unverified.email")}
    with site(providers.Google, allowed) as (mock, cluster):
        assert kafka_refusal(cluster, mock.token(email=EMAIL, email_verified=False)) is None
        assert "the audience 'other'" in kafka_refusal(cluster, mock.token(aud="other", **ALICE))


def test_a_service_logs_in_by_the_fallback_claim():
    [port] = free_ports(1)
    with site(providers.Entra, {"kvorum.http.changes.enable": "true", "kvorum.registry.listener": f"127.0.0.1:{port}"}) as (mock, cluster):
        token = mock.token(sub="billing", aud="API_ID")
        assert kafka_refusal(cluster, token) is None
        cluster.admin("acl", "allow", "User:billing", "create", "topic:bills")
        assert cluster.change({"command": "topic create", "operands": ["bills"]}, headers=bearer(token)).status == 200
        wait_for(lambda: 'event=http_change user="billing"' in cluster.log(), "the audit line")
        cluster.broker(1).http_port = port
        assert [cluster.get("/subjects", headers=bearer(t)).status for t in (token, mock.token())] == [200, 401]


def test_the_secret_stays_on_the_node_and_backs_only_a_login():
    with site(providers.Google, {"kvorum.http.query.memory.max.bytes": 32 << 20}) as (mock, cluster):
        def post(headers=None, **form):
            mock.refresh_tokens["known"] = {"scope": "openid"}
            form = {"grant_type": "refresh_token", "refresh_token": "known"} | form
            response = cluster.request("/api/v1/token", method="POST", body=urlencode(form), headers=headers)
            assert "hush" not in response.text
            return response

        assert post(grant_type="client_credentials").status == 400
        assert post(grant_type="authorization_code", code="c", redirect_uri=cluster.url()).status == 400
        assert post({"Origin": mock.base.rstrip("/")}).status == 403
        assert not mock.forms
        for method in providers.Mock.methods:
            mock.methods = [method]
            assert set(post(scope="more").json()) == {"id_token", "expires_in"}
            assert "scope" not in mock.forms[-1]
        assert post(refresh_token="unknown").json() == {"error": "invalid_grant"}
        mock.secret = "rotated"
        assert "kvorum.http.oidc.client.secret" in post().text
        mock.issuer = "other"
        assert post().status == 503
        assert "hush" not in cluster.get("/api/v1/node").text + cluster.log() + cluster.admin("config", "get", "broker", 1)


@pytest.mark.parametrize(("key", "value", "problem"), [
    ("parameters", "a=b&client_secret=c", "cannot set client_secret"), ("parameters", "a=b, c=d", "NAME=VALUE"), ("parameters", "?a=b", "NAME=VALUE"),
    ("scope", "email", "needs openid"), ("token", "id_token", "access")])
def test_a_mistaken_setting_is_refused(key, value, problem):
    result = check_config({"listeners": "SASL_PLAINTEXT://127.0.0.1:9092", "sasl.enabled.mechanisms": "OAUTHBEARER",
                           "kvorum.sasl.oauthbearer.allow.unsigned": "true", "sasl.oauthbearer.expected.issuer": "https://localhost",
                           "kvorum.http.listener": "127.0.0.1:8080", "kvorum.http.oidc.client.id": "console", "kvorum.http.oidc.token": "id"}
                          | {f"kvorum.http.oidc.{key}": value})
    assert result.returncode == 2 and problem in result.stderr
