"""Single sign-on in Chromium, against npm's oidc-provider."""
import contextlib
import json
import shutil
import socket
import subprocess

import pytest
from brokers import free_ports
from layouts import jaas, password
from needs import need, need_node
from playwright.sync_api import expect
from programs import BUILD, ROOT, check_config
from served import MARKUP, NODE_LOGIN, ServedCluster, dialog_for, submit, wait_for

pytestmark = pytest.mark.xdist_group(__name__)

LINK = "/#/topics?name=shop.orders&tab=records"
SECRET = "secret-order"


class Site:
    def __init__(self, directory):
        [self.port] = free_ports(1)
        self.issuer, self.policy, self.process = f"http://localhost:{self.port}", directory / "policy", None
        (directory / "password").write_text(password("admin"))
        self.cluster = ServedCluster(1, NODE_LOGIN | {
            "listener.security.protocol.map": "CLIENT:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT", "sasl.enabled.mechanisms": "PLAIN,OAUTHBEARER",
            "listener.name.client.plain.sasl.jaas.config": jaas("admin", ["admin"]), "super.users": "User:admin",
            "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
            "sasl.oauthbearer.jwks.endpoint.url": f"http://127.0.0.1:{self.port}/jwks", "sasl.oauthbearer.expected.issuer": self.issuer,
            "sasl.oauthbearer.expected.audience": "kafka", "sasl.oauthbearer.clock.skew.seconds": 0,
            "kvorum.sasl.oauthbearer.roles.claim": "groups", "kvorum.http.oidc.client.id": "console", "kvorum.http.oidc.scope": "openid kafka",
            "kvorum.http.changes.enable": "true"}, admin=("--user", "admin", "--password-file", directory / "password", "--mechanism", "PLAIN"))
        self.url = self.cluster.url()

    def issue(self, seconds=3600, refresh=True, alice=("shop",)):
        draft = self.policy.with_suffix(".new")
        draft.write_text(json.dumps({"seconds": seconds, "refresh": refresh, "roles": {"alice": alice, "bob": []}}))
        draft.replace(self.policy)

    def start_provider(self):
        def listens():
            assert self.process.poll() is None
            with socket.socket() as probe:
                return probe.connect_ex(("127.0.0.1", self.port)) == 0
        if not self.process:
            script = shutil.copy(ROOT / "tests/console/provider.js", BUILD / "console/node")  # beside the package that it imports
            self.process = subprocess.Popen(["node", script, str(self.port), self.url, self.policy])
            wait_for(listens, "the provider")

    def stop_provider(self):
        if self.process:
            self.process.kill()
            self.process.wait()
        self.process = None


@pytest.fixture(scope="module")
def shared(tmp_path_factory):
    need_node()
    need('use_node; npm_packages tests/console "$BUILD/console/node"')
    site = Site(tmp_path_factory.mktemp("sign-on"))
    with contextlib.ExitStack() as stack:
        stack.enter_context(pytest.MonkeyPatch.context()).setenv("no_proxy", "127.0.0.1")
        stack.callback(site.stop_provider)
        site.start_provider()
        cluster = stack.enter_context(site.cluster.running())
        cluster.admin("topic", "create", "shop.orders")
        cluster.admin("produce", "shop.orders", "--value", SECRET)
        cluster.admin("acl", "allow", "Role:shop", "all", "topic:shop.*")
        yield site


@pytest.fixture
def site(shared):
    shared.issue()
    shared.start_provider()
    return shared


def button(page):
    return page.get_by_role("button", name="Use single sign-on")


def log_in_at_provider(page, account):
    page.get_by_label("Account").fill(account)
    page.keyboard.press("Enter")


def sign_on(page, site, account="alice"):
    page.goto(site.url + LINK)
    button(page).click()
    log_in_at_provider(page, account)


def expect_data(page):
    expect(page.locator("main")).to_contain_text(SECRET)


def expect_only(page, message):
    expect(page.locator("main")).to_contain_text(message)
    expect(page.locator("body")).not_to_contain_text(SECRET)


def reopen_later(page, hours):
    page.evaluate("hours => { Date.now = () => new Date().getTime() + hours * 3600000; dispatchEvent(new Event('reopen')); }", hours)


@pytest.mark.smoke
def test_a_shared_link_opens_after_the_login_and_after_a_reload(site, page):
    sign_on(page, site)
    expect_data(page)
    assert page.url == site.url + LINK
    assert page.evaluate("[{...localStorage}, {...sessionStorage}, document.cookie]") == [{"sign-on": "succeeded"}, {}, ""]
    page.reload(wait_until="commit")
    expect_data(page)
    dialog = dialog_for(page, "Produce record")
    submit(dialog, "Produce")
    wait_for(lambda: 'event=http_change user="alice" host=127.0.0.1 status=200' in site.cluster.log(), "the change")


def test_after_a_sign_out_the_next_user_has_no_rights(site, page):
    sign_on(page, site)
    expect_data(page)
    page.get_by_role("button", name="Sign out alice").click()
    page.reload()
    button(page).click()
    log_in_at_provider(page, "bob")
    expect(page.get_by_role("button", name="Sign out bob")).to_be_visible()
    expect_only(page, "Not authorized")


@pytest.mark.smoke
def test_a_wrong_state_redeems_no_code(site, page):
    urls = []
    page.on("request", lambda request: urls.append(request.url))
    page.goto(site.url + LINK)
    with page.expect_request(f"{site.issuer}/auth?*") as request:
        button(page).click()
    expect(page.get_by_label("Account")).to_be_visible()
    page.goto(request.value.url.replace("state=", "state=other"))
    log_in_at_provider(page, "alice")
    expect_only(page, "not started in this tab")
    page.goto(next(url for url in urls if "?code=" in url))  # now without any attempt
    expect_only(page, "not started in this tab")
    assert f"{site.issuer}/token" not in urls and "code" not in page.url


def test_a_refusal_by_the_provider_is_shown_as_text(site, page):
    sign_on(page, site, MARKUP)
    expect_only(page, f"The identity provider refused the sign-in: {MARKUP} is unknown")


def test_a_malformed_claim_is_refused(site, page):
    site.issue(alice=["shop", 7])
    sign_on(page, site)
    expect_only(page, "must be a string or a list of strings")


def test_a_token_that_is_too_large_is_explained(site, page):
    site.issue(alice=["shop", *(f"{i:0120}" for i in range(250))])
    sign_on(page, site)
    expect_only(page, "The token exceeds 31 KiB")


def test_an_expired_token_ends_the_session(site, page):
    site.issue(seconds=5, refresh=False)
    sign_on(page, site)
    expect_only(page, "The token has expired")
    site.issue()
    button(page).click()
    expect_data(page)


def test_a_renewed_token_replaces_the_roles(site, page):
    sign_on(page, site)
    expect_data(page)
    for hours, roles, shown in (1, [], "Not authorized"), (2, ["shop"], SECRET):  # the provider rotates its refresh tokens
        site.issue(alice=roles)
        reopen_later(page, hours)
        expect(page.locator("main")).to_contain_text(shown)


def test_tokens_and_passwords_work_while_the_provider_is_down(site, page):
    sign_on(page, site)
    expect_data(page)
    site.stop_provider()
    with page.expect_event("requestfailed", lambda request: request.url == f"{site.issuer}/token"):
        reopen_later(page, 0.85)
    expect_data(page)
    page.reload()
    expect_only(page, f"The identity provider at {site.issuer} does not respond")
    expect_only(page, f"can open {site.issuer}/.well-known/openid-configuration")
    page.get_by_label("User").fill("admin")
    page.get_by_label("Password").fill(password("admin"))
    page.keyboard.press("Enter")
    expect_data(page)
    page.get_by_role("button", name="Sign out admin").click()
    assert page.evaluate("localStorage['sign-on']") == "signed out"  # or a reload would sign alice in again


def test_with_only_tokens_the_page_goes_to_the_provider_once(site, page):
    broker = site.cluster.broker(1)

    def restart(mechanisms):
        broker.kill()
        with open(broker.config, "a") as config:
            config.write(f"sasl.enabled.mechanisms={mechanisms}\n")
        starts = site.cluster.log().count("to=running")
        broker.start()
        wait_for(lambda: site.cluster.log().count("to=running") > starts, "the restart")

    restart("OAUTHBEARER")
    try:
        page.goto(site.url + LINK, wait_until="commit")
        log_in_at_provider(page, "stranger")
        expect_only(page, "stranger is unknown")
        button(page).click()
        log_in_at_provider(page, "alice")
        expect_data(page)
    finally:
        restart("PLAIN,OAUTHBEARER")


@pytest.mark.parametrize(("mechanism", "problem"), [("SCRAM-SHA-512", "needs OAUTHBEARER"), ("OAUTHBEARER", "needs the provider's URL")])
def test_incomplete_settings_are_refused(mechanism, problem):
    result = check_config({"listeners": "SASL_PLAINTEXT://127.0.0.1:9092", "sasl.enabled.mechanisms": mechanism,
                           "kvorum.sasl.oauthbearer.allow.unsigned": "true", "kvorum.http.listener": "127.0.0.1:8080",
                           "kvorum.http.oidc.client.id": "console"})
    assert result.returncode == 2 and problem in result.stderr
