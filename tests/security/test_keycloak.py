"""The manual's page on single sign-on, with a real Keycloak from Maven Central."""
import base64
import hashlib
import html
import json
import os
import re
import shlex
import signal
import subprocess
import tarfile
import urllib.error
import urllib.request
from pathlib import Path
from urllib.parse import parse_qs, urlencode, urlsplit

import pytest
from applying import AUTHORIZER
from brokers import free_ports
from confluent_kafka import Producer
from load import wait_until
from needs import need
from page import PAGE, read_page
from programs import kvorum

MANUAL = PAGE.with_name("single-sign-on.md")
PEOPLE = {"alice": ["shop"], "carol": ["shop", "contractor"], "admin": []}
AUDIENCE = {"name": "kafka", "protocol": "openid-connect", "protocolMapper": "oidc-audience-mapper",
            "config": {"included.custom.audience": "kafka", "access.token.claim": "true"}}


class NoRedirects(urllib.request.HTTPRedirectHandler):
    def redirect_request(self, *_):
        return None


class Browser:
    """Keeps cookies, and returns every response as it is."""

    def __init__(self, pki):
        self.opener = urllib.request.build_opener(urllib.request.HTTPSHandler(context=pki.context()), urllib.request.HTTPCookieProcessor(), NoRedirects)

    def __call__(self, url, form=None, **headers):
        try:
            response = self.opener.open(urllib.request.Request(url, form and urlencode(form).encode(), headers), timeout=120)
        except urllib.error.HTTPError as error:
            response = error
        with response:
            return response.status, response.headers, response.read().decode()


class Keycloak:
    def __init__(self, folder, pki, consoles):
        libs = need('need_jars tests/security/keycloak/pom.xml "$BUILD/security/keycloak"; echo "$BUILD/security/keycloak/libs"; echo "$PATH"').splitlines()
        with tarfile.open(next(Path(libs[0]).glob("*.tar.gz"))) as archive:
            archive.extractall(folder, filter="data")
        [home], [port], identity = folder.glob("keycloak-*"), free_ports(1), pki.node(9)
        self.pki, self.origin, self.log = pki, f"https://localhost:{port}", folder / "log"
        (home / "data/import").mkdir(parents=True)
        (home / "data/import/main-realm.json").write_text(json.dumps(self.realm(consoles)))
        with self.log.open("w") as log:
            self.process = subprocess.Popen(
                [home / "bin/kc.sh", "start", "--db=dev-file", "--cache=local", "--import-realm", "--http-host=127.0.0.1", f"--https-port={port}",
                 f"--hostname={self.origin}", f"--https-certificate-file={identity.pem}", f"--https-certificate-key-file={identity.pem}"],
                env=os.environ | {"PATH": libs[1], "JAVA_OPTS_APPEND": "-XX:TieredStopAtLevel=1"}, stdout=log, stderr=log, start_new_session=True)

    @staticmethod
    def realm(consoles):
        people = [{"username": name, "enabled": True, "email": f"{name}@example.com", "firstName": name, "lastName": "Doe", "realmRoles": roles,
                   "credentials": [{"type": "password", "value": "secret"}]} for name, roles in PEOPLE.items()]
        return {"realm": "main", "enabled": True, "roles": {"realm": [{"name": name} for name in ("shop", "contractor", "writer")]},
                "users": [*people, {"username": "service-account-orders", "enabled": True, "serviceAccountClientId": "orders", "realmRoles": ["writer"]}],
                "clients": [{"clientId": "CLIENT_ID", "publicClient": True, "redirectUris": [f"{url}/" for url in consoles], "webOrigins": consoles,
                             "attributes": {"pkce.code.challenge.method": "S256"}, "protocolMappers": [AUDIENCE]},
                            {"clientId": "orders", "secret": "secret", "serviceAccountsEnabled": True, "protocolMappers": [AUDIENCE]}]}

    def is_up(self):
        assert self.process.poll() is None, self.log.read_text()
        try:
            return Browser(self.pki)(f"{self.origin}/realms/main")[0] == 200
        except OSError:
            return False

    def stop(self):
        if self.process.poll() is None:
            os.killpg(self.process.pid, signal.SIGKILL)
            self.process.wait()


def sign_on(pki, console, person):
    """The authorization code flow with PKCE, as the console's page runs it. Returns the access token."""
    browser, verifier = Browser(pki), "v" * 43
    oidc = json.loads(browser(f"{console}/api/v1/node")[2])["oidc"]
    provider = json.loads(browser(f"{oidc['issuer']}/.well-known/openid-configuration")[2])
    client = {"client_id": oidc["client_id"], "redirect_uri": f"{console}/"}
    form = browser(provider["authorization_endpoint"] + "?" + urlencode(client | {
        "response_type": "code", "scope": oidc["scope"], "code_challenge_method": "S256",
        "code_challenge": base64.urlsafe_b64encode(hashlib.sha256(verifier.encode()).digest()).rstrip(b"=")}))[2]
    back = browser(html.unescape(re.search(r'action="([^"]+)"', form)[1]), {"username": person, "password": "secret"})[1]["Location"]
    _, headers, grant = browser(provider["token_endpoint"], client | {
        "grant_type": "authorization_code", "code": parse_qs(urlsplit(back).query)["code"][0], "code_verifier": verifier}, Origin=console)
    assert headers["Access-Control-Allow-Origin"] == console
    return json.loads(grant)["access_token"]


@pytest.mark.long
def test_the_recipe_for_keycloak(new_cluster, pki, tmp_path, monkeypatch, request):
    def run(*words, person=None):
        login = ("--token-file", tmp_path / person) if person else ("--user", "admin", "--password-file", tmp_path / "password")
        return kvorum(*words, "-b", cluster.bootstrap(), "--tls-ca", pki.cert, "--timeout=90s", *login)

    def reads(person, topic):
        status, _, text = Browser(pki)(f"{consoles[1]}/api/v1/records?topic={topic}", Authorization="Bearer " + (tmp_path / person).read_text())
        assert status in (200, 403), text
        assert ("confidential" in run("consume", topic, "-e", person=person).stdout) == ("confidential" in text)
        return "confidential" in text

    consoles = [f"https://localhost:{port}" for port in free_ports(3)]
    keycloak = Keycloak(tmp_path, pki, consoles)
    request.addfinalizer(keycloak.stop)
    wait_until("Keycloak serves the realm", keycloak.is_up, 600, 1)
    recipe = re.search(r"### Keycloak\n.*?```properties\n(.*?)```", MANUAL.read_text(), re.DOTALL)[1].replace("https://id.example.com", keycloak.origin)
    (tmp_path / "password").write_text("secret")
    monkeypatch.setenv("SSL_CERT_FILE", str(pki.cert))
    cluster = new_cluster(start=False, nodes=3, protocol="SASL_SSL", settings=AUTHORIZER | dict(line.split("=", 1) for line in recipe.splitlines()) | {
        "sasl.enabled.mechanisms": "SCRAM-SHA-512,OAUTHBEARER", "super.users": "User:admin", "kvorum.initial.user": "admin",
        "kvorum.initial.password.file": tmp_path / "password", "broker.session.timeout.ms": 30000})
    for broker, console in zip(cluster.brokers, consoles, strict=True):
        cluster.configure(broker, {"kvorum.http.listener": console})
    cluster.start()
    assert run("health", "--wait").returncode == 0

    commands = [*read_page(MANUAL)["Roles from tokens"], "kvorum acl allow Role:writer write 'topic:shop.*'", "kvorum topic create shop.orders shop.payments"]
    assert [run(*shlex.split(command)[1:]).returncode for command in commands] == [0] * len(commands)
    errors, service = [], Producer({
        "bootstrap.servers": cluster.bootstrap(), "security.protocol": "SASL_SSL", "ssl.ca.location": str(pki.cert), "https.ca.location": str(pki.cert),
        "sasl.mechanism": "OAUTHBEARER", "sasl.oauthbearer.method": "oidc", "sasl.oauthbearer.client.id": "orders", "sasl.oauthbearer.client.secret": "secret",
        "sasl.oauthbearer.token.endpoint.url": f"{keycloak.origin}/realms/main/protocol/openid-connect/token"})
    for topic in "shop.orders", "shop.payments":
        service.produce(topic, "confidential", on_delivery=lambda error, _: errors.append(error))
    assert (service.flush(120), errors) == (0, [None, None])
    for person in PEOPLE:
        (tmp_path / person).write_text(sign_on(pki, consoles[0], person))
    assert {person: [reads(person, f"shop.{name}") for name in ("orders", "payments")] for person in PEOPLE} == {
        "alice": [True, True], "carol": [True, False], "admin": [False, False]}
    assert run("acl", "allow", "User:*", "all", "cluster", person="admin").returncode == 5

    keycloak.stop()
    cluster.broker(1).kill()
    cluster.broker(1).start()
    wait_until("the broker is ready", lambda: run("health", "--local").returncode == 0 and Browser(pki)(f"{consoles[0]}/readyz")[0] == 200)
    assert [json.loads(Browser(pki)(f"{console}/readyz/in-sync")[2])["state"] for console in consoles] == ["no signing keys", "running", "running"]
