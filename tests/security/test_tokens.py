"""How signing keys are fetched and chosen, and which tokens they admit. Providers and proxies are mocks on loopback."""
import base64
import contextlib
import hashlib
import json
import threading
import urllib.error
import urllib.request

import pytest
import wire
from brokers import free_ports
from login import (
    AUTHENTICATION_FAILED,
    OAUTH_MODULE,
    PLAIN_MODULE,
    Login,
    Refused,
    is_served,
    outcome,
)
from oauth import Provider, Signer, encode
from pki import PASSWORD, Authority
from programs import check_config, kvorum
from secured import wait_for

OAUTH = "sasl.oauthbearer."
URL, ISSUER, AUDIENCE = OAUTH + "jwks.endpoint.url", OAUTH + "expected.issuer", OAUTH + "expected.audience"
JAAS = "listener.name.client.oauthbearer.sasl.jaas.config"
SETTINGS = {"sasl.enabled.mechanisms": "OAUTHBEARER", ISSUER: "idp", AUDIENCE: "kafka", "connection.failed.authentication.delay.ms": 0}
# Only a proxy knows this name. libcurl resolves it to loopback, so that a request that misses the proxy stays on this machine.
BEHIND_PROXY = "idp.localhost"


@pytest.fixture
def provider():
    with contextlib.ExitStack() as stack:
        yield lambda *args, **options: stack.enter_context(Provider(*args, **options))


@pytest.fixture
def start(new_cluster):
    def start_cluster(url, options="", settings=None):
        return new_cluster(protocol="SASL_PLAINTEXT", settings={**SETTINGS, URL: url, JAAS: f"{OAUTH_MODULE} required {options};", **(settings or {})})
    return start_cluster


def use(cluster, token):
    """The outcome, once the broker has keys to decide with."""
    return wait_for(lambda: outcome(cluster, "OAUTHBEARER", secret=token).removeprefix("closed"), "signing keys")


def health(cluster):
    result = kvorum("health", "-b", f"127.0.0.1:{cluster.broker(1).open_port}")
    return result.returncode, result.stdout + result.stderr


def serves(cluster, idp):
    wait_for(lambda: "event=jwks_" in cluster.log(), "the first load")
    return "jwks_unavailable" not in cluster.log() and use(cluster, idp.signer.token()) == "served"


def redirect(front, location):
    front.status, front.location = 301, location
    return front.url


# ---- fetching ----

def test_redirects_are_followed(start, provider, pki):
    idp = provider(pki.node(9))
    assert serves(start(redirect(provider(), redirect(provider(pki.node(9)), idp.url)), f'ssl.truststore.location="{pki.cert}"'), idp)


def test_chunk_extensions_and_oversized_responses(start, provider):
    idp = provider()
    idp.chunk_extension = ";name=value"
    cluster = start(idp.url, settings={OAUTH + "jwks.endpoint.refresh.ms": 1})
    assert serves(cluster, idp)
    idp.document = '{"keys":[]}' + " " * (1 << 20)
    wait_for(lambda: "cannot refresh its signing keys" in str(cluster.status()["warnings"]), "the warning")
    assert "larger than 1048576 bytes" in cluster.log()
    assert use(cluster, idp.signer.token()) == "served"


@pytest.mark.parametrize("target", ["http", "file", "itself"])
def test_unsafe_redirects_are_refused_and_show_in_health(start, provider, pki, tmp_path, target):
    front, plain = provider(pki.node(9)), provider()
    (tmp_path / "keys").write_text(plain.signer.jwks())
    location, reason = {"http": (plain.url, "from https to http"), "file": (f"file://{tmp_path}/keys", "not https or http"),
                        "itself": (front.url, "more than 20 times")}[target]
    cluster = start(redirect(front, location), f'ssl.truststore.location="{pki.cert}"')
    code, text = wait_for(lambda: reason in (result := health(cluster))[1] and result, reason)
    assert code != 0 and "listener CLIENT has no signing keys" in text
    assert plain.fetches == 0
    with cluster.connect() as connection, pytest.raises(wire.Closed):
        Login(connection, "OAUTHBEARER")  # kafkajs would take a failure at any later point as final


@pytest.mark.parametrize("scheme", ["http", "https"])
@pytest.mark.parametrize("source", ["KAFKA_OPTS", "variable"])
def test_proxies(start, provider, pki, monkeypatch, scheme, source):
    proxy = provider()
    proxy.behind = provider(pki.issue("CN=idp", [BEHIND_PROXY]))
    if source == "variable":
        monkeypatch.setenv(f"{scheme}_proxy", f"http://127.0.0.1:{proxy.server_port}")
    else:
        monkeypatch.setenv(source, f"-Xmx1g -D{scheme}.proxyHost=127.0.0.1 -D{scheme}.proxyPort={proxy.server_port}")
    decoy = provider()
    cluster = start(f"{scheme}://{BEHIND_PROXY}:{decoy.server_port}/keys", f'ssl.truststore.location="{pki.cert}"')
    assert serves(cluster, proxy if scheme == "http" else proxy.behind)


def test_a_provider_that_the_proxy_variable_does_not_reach(start, provider, monkeypatch):
    proxy, idp = provider(), provider()
    proxy.status = 502
    monkeypatch.setenv("http_proxy", f"http://127.0.0.1:{proxy.server_port}")
    assert serves(start(f"http://{BEHIND_PROXY}:{idp.server_port}/keys"), idp)
    assert proxy.fetches > 0


def test_the_jvms_trust_store(start, provider, pki, monkeypatch):
    idp = provider(pki.node(9))
    monkeypatch.setenv("KAFKA_OPTS", f"-Djavax.net.ssl.trustStore={pki.pkcs12()} -Djavax.net.ssl.trustStorePassword={PASSWORD}")
    assert serves(start(idp.url), idp)


def test_stores_in_jaas_options(start, provider, pki):
    idp = provider(pki.node(9), client_ca=pki)
    trust = pki.cert.read_text().replace("\n", " ")
    key = f'ssl.keystore.location="{pki.issue("CN=broker").pkcs12()}" ssl.keystore.password="{PASSWORD}"'
    assert serves(start(idp.url, f'ssl.truststore.certificates="{trust}" {key}'), idp)


def test_a_provider_with_another_name_or_ca_is_refused(start, provider, pki, monkeypatch):
    system_ca = Authority(pki.dir, "CN=System CA")
    monkeypatch.setenv("SSL_CERT_FILE", str(system_ca.cert))
    public = provider(system_ca.node(9))
    for idp in public, provider(pki.issue("CN=idp", ["other.test"])):
        start(idp.url, f'ssl.truststore.location="{pki.cert}"').wait_log("event=jwks_unavailable")
        assert idp.fetches == 0
    assert serves(start(public.url), public)


def test_a_slow_provider(start, provider):
    idp, stuck = provider(), provider()
    idp.responsive.clear()
    stuck.responsive.clear()
    cluster = start(idp.url)
    wait_for(lambda: idp.fetches, "the request")
    threading.Timer(5, idp.responsive.set).start()
    waiting = start(stuck.url)
    assert "has not responded yet" in health(waiting)[1]
    assert waiting.stop(timeout=30)
    assert serves(cluster, idp)
    wait_for(lambda: health(cluster)[0] == 0, "health")


def test_a_broker_that_never_had_keys_stops_a_rolling_update(start, provider):
    def probes():
        """/readyz, /readyz/in-sync, and the command through the local socket and through a listener."""
        local = ("health", "--local", "--in-sync", "--timeout=60s", "-b")
        return (*(served(f"http://127.0.0.1:{port}{path}") for path in ("/readyz", "/readyz/in-sync")),
                *(kvorum(*local, f"127.0.0.1:{listener}").returncode == 0 for listener in (broker.port, broker.open_port)))

    def served(url):
        with contextlib.suppress(urllib.error.HTTPError), urllib.request.urlopen(url, timeout=60):
            return True
        return False

    idp, [port] = provider(), free_ports(1)
    idp.status = 503
    cluster = start(idp.url, settings={
        "kvorum.http.listener": f"127.0.0.1:{port}", OAUTH + "jwks.endpoint.refresh.ms": 1, "sasl.enabled.mechanisms": "OAUTHBEARER,PLAIN",
        "listener.name.client.plain.sasl.jaas.config": f'{PLAIN_MODULE} required user_alice="secret";'})
    broker = cluster.broker(1)
    wait_for(lambda: probes()[0], "readiness")
    assert probes() == (True, False, False, False)
    assert "signing keys" in kvorum("health", "--local", "--in-sync", "-b", f"127.0.0.1:{broker.port}").stdout
    assert outcome(cluster, "PLAIN", secret="secret") == "served"
    idp.status = 200
    wait_for(lambda: all(probes()), "the first keys")
    idp.status = 503
    wait_for(lambda: "cannot refresh its signing keys" in str(cluster.status()["warnings"]), "the next outage")
    assert all(probes())
    idp.status, idp.document = 200, '{"keys": []}'  # every broker sees this at once, so none may become unready
    wait_for(lambda: "has no signing keys" in health(cluster)[1], "the withdrawal")
    assert all(probes())


def test_libcurl_is_only_needed_for_http(start, provider, tmp_path, monkeypatch):
    idp = provider()
    (tmp_path / "libcurl.so.4").touch()
    (tmp_path / "keys").write_text(idp.signer.jwks())
    monkeypatch.setenv("LD_LIBRARY_PATH", str(tmp_path))
    assert serves(start(f"file:{tmp_path}/keys"), idp)
    cluster = start(idp.url)
    wait_for(lambda: "Install libcurl" in health(cluster)[1], "the remedy")
    assert "Install libcurl" in check_config({**SETTINGS, "listeners": "SASL_PLAINTEXT://127.0.0.1:9092", URL: idp.url}).stderr


# ---- keys and claims ----

@pytest.mark.parametrize("rest", [None, {"use": "enc"}, {"key_ops": ["encrypt"]}])
def test_a_withdrawn_key_stops_working(start, provider, rest):
    idp = provider()
    cluster = start(idp.url, settings={OAUTH + "jwks.endpoint.refresh.ms": 1})
    assert serves(cluster, idp)
    idp.document = json.dumps({"keys": [idp.signer.jwk(**rest)] if rest else []})
    wait_for(lambda: "signing key is not" in use(cluster, idp.signer.token()), "the refusal")
    assert "has no signing keys" in health(cluster)[1]


def test_keys_are_chosen_as_in_kafka(start, tmp_path):
    signer, other = Signer(), Signer()
    certificate = b"the thumbprint is all that matters"
    modulus = base64.b64encode(base64.urlsafe_b64decode(signer.jwk()["n"] + "==")).decode()
    keys = [other.jwk(kid=str(i), x5t=str(i)) for i in range(300)]
    keys += [signer.jwk(kid="a", x5t="named", key_ops=["verify"]), signer.jwk(kid="b", x5c=[base64.b64encode(certificate).decode()]), signer.jwk(n=modulus)]
    (tmp_path / "keys").write_text(json.dumps({"keys": keys}))
    cluster = start(f"file:{tmp_path}/keys")
    for header in ({"x5t": "named"}, {"x5t": encode(hashlib.sha1(certificate).digest())},
                   {"x5t#S256": encode(hashlib.sha256(certificate).digest())}, {"kid": signer.id, "x5t": "unlisted"}):
        assert use(cluster, signer.token(header=header)) == "served"
    assert "signature is invalid" in use(cluster, signer.token(header={"x5t": "7"}))


@pytest.mark.parametrize("opt_out", [False, True])
def test_unverified_issuer_and_audience(start, provider, opt_out):
    idp = provider()
    settings = {ISSUER: "", AUDIENCE: "", OAUTH + "allow.unverified.issuer": "true", OAUTH + "allow.unverified.audience": str(opt_out)}
    cluster = start(idp.url, settings=settings)
    text = "accepts only tokens without an audience"
    assert (text in str(cluster.status()["warnings"])) == (text in cluster.log()) == (not opt_out)
    assert ("served" if opt_out else "audience is not") in use(cluster, idp.signer.token(iss="other", aud="other"))


def test_a_rejected_token_gets_the_error_challenge(start, provider, tmp_path):
    idp = provider()
    cluster = start(idp.url, settings={OAUTH + "allow.unverified.audience": "true"})
    assert "audience is not" in use(cluster, idp.signer.token(aud="other"))
    expired, valid = (f"n,,\1auth=Bearer {idp.signer.token(seconds=seconds)}\1\1" for seconds in (-60, 60))
    for answer in "\1", valid:
        with cluster.connect() as c:
            login = Login(c, "OAUTHBEARER")
            assert login.step(expired) == '{"status":"invalid_token"}'
            with pytest.raises(Refused) as refusal:
                login.step(answer)
            assert refusal.value.args == (AUTHENTICATION_FAILED, 'Authentication failed: The token has expired: {"status":"invalid_token"}')
            assert not is_served(c)
    with cluster.connect() as c:
        Login(c, "OAUTHBEARER").step(expired)
        assert not is_served(c)
    with cluster.connect() as c, pytest.raises(wire.Closed):
        login = Login(c, "OAUTHBEARER", version=0)
        assert "invalid_token" in login.step(expired)
        login.step("\1")
    wait_for(lambda: cluster.log().count('why="The token has expired"') == 4, "one log line for each login")
    (tmp_path / "token").write_text(idp.signer.token(seconds=-60))
    result = kvorum("topic", "ls", "-b", cluster.bootstrap(), "--token-file", tmp_path / "token")
    assert result.returncode == 5 and "The token has expired" in result.stderr
