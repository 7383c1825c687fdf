"""SASL on the wire: logins, refusals, sessions, limits before login, and signing keys."""
import contextlib
import socket
import struct
from pathlib import Path

import pytest
import wire
from login import (
    AUTHENTICATE,
    AUTHENTICATION_FAILED,
    HANDSHAKE,
    ILLEGAL_STATE,
    MECHANISMS,
    OAUTH_MODULE,
    PASSWORD,
    UNSUPPORTED_MECHANISM,
    Login,
    Refused,
    is_served,
    outcome,
    sasl_settings,
)
from oauth import Provider, Signer
from programs import kvorum
from secured import wait_for

pytestmark = pytest.mark.xdist_group(__name__)

INVALID = "Authentication failed: Invalid username or password"
JWKS_URL = "sasl.oauthbearer.jwks.endpoint.url"


@pytest.fixture(scope="module")
def signer():
    return Signer()


@pytest.fixture(scope="module")
def start(new_module_cluster, signer, tmp_path_factory):
    def start_cluster(settings):
        common = {"connection.failed.authentication.delay.ms": 0, "kvorum.sasl.login.timeout.ms": 60000}
        return new_module_cluster(protocol="SASL_PLAINTEXT", settings=sasl_settings(tmp_path_factory.mktemp("sasl"), signer) | common | settings)
    return start_cluster


@pytest.fixture(scope="module")
def cluster(start):
    cluster = start({"kvorum.log.level": "debug", "connections.max.reauth.ms": 3600000})
    wait_for(lambda: outcome(cluster, "SCRAM-SHA-256") == "served", "the first user")
    return cluster


def refusal(action):
    with pytest.raises(Refused) as refused:
        action()
    return refused.value.args


@pytest.mark.parametrize("version", [0, 1])
@pytest.mark.parametrize("mechanism", MECHANISMS)
def test_login_lifts_the_size_limit(cluster, signer, mechanism, version):
    secret = signer.token(groups="g" * 20000) if mechanism == "OAUTHBEARER" else PASSWORD
    with cluster.connect() as c:
        assert c.api_versions()[0] == 0
        Login(c, mechanism, version).run("alice", secret)
        assert is_served(c, padding=500)
    with cluster.connect() as c:
        with pytest.raises(Refused if version else wire.Closed):
            Login(c, mechanism, version).run("alice", secret[:-4])
        assert not is_served(c)


@pytest.mark.parametrize("mechanism", MECHANISMS[:3])
@pytest.mark.smoke
def test_unknown_user_looks_like_a_wrong_password(cluster, mechanism):
    assert outcome(cluster, mechanism, "alice", "wrong") == outcome(cluster, mechanism, "nobody") == INVALID
    cluster.wait_log(f'event=login_failed user="nobody" host="127.0.0.1" listener=CLIENT mechanism={mechanism}')


def test_unknown_user_has_a_stable_salt(cluster):
    def challenge(user):
        with cluster.connect() as c:
            return Login(c, "SCRAM-SHA-512").step(f"n,,n={user},r=x").split(",")[1:]
    assert challenge("nobody") == challenge("nobody") != challenge("somebody")
    assert [len(field) for field in challenge("nobody")] == [len(field) for field in challenge("alice")]


@pytest.mark.smoke
def test_only_the_next_step_is_served(cluster):
    with cluster.connect() as c:
        assert not is_served(c)
    for key, body in (AUTHENTICATE, struct.pack(">i", 0)), (32000, b""):
        with cluster.connect() as c, pytest.raises(wire.Closed):
            c.call(key, 0, body)
    with cluster.connect() as c:
        Login(c, "SCRAM-SHA-256").step("n,,n=alice,r=x")
        assert not is_served(c)
    with cluster.connect() as c, pytest.raises(wire.Closed):
        for _ in range(10):
            c.api_versions()


def test_unsupported_logins_say_why(cluster):
    with cluster.connect() as c:
        assert refusal(lambda: Login(c, "GSSAPI")) == (UNSUPPORTED_MECHANISM, ",".join(MECHANISMS))
        assert c.closed(60)
    cluster.wait_log("mechanism is not in sasl.enabled.mechanisms")
    with cluster.connect() as c:
        assert "Delegation tokens" in refusal(lambda: Login(c, "SCRAM-SHA-256").step("n,,n=id,r=x,tokenauth=true"))[1]
    with cluster.connect(port=cluster.broker(1).open_port) as c:
        assert refusal(lambda: Login(c, "PLAIN"))[0] == ILLEGAL_STATE
        assert is_served(c)


@pytest.mark.parametrize("key,version,body", [(18, 0, b""), (HANDSHAKE, 1, wire.string("PLAIN"))])
def test_another_request_during_the_exchange_is_an_illegal_state(cluster, key, version, body):
    with cluster.connect() as c:
        Login(c, "PLAIN")
        assert c.call(key, version, body).take(">h") == ILLEGAL_STATE
        assert c.closed(60)


def test_reauthentication_keeps_user_and_mechanism(cluster):
    for mechanism, user, error in ("PLAIN", "bob", AUTHENTICATION_FAILED), ("SCRAM-SHA-256", "alice", ILLEGAL_STATE):
        with cluster.connect() as c:
            for _ in range(2):
                assert Login(c, "PLAIN").run().lifetime_ms == 3600000
                assert is_served(c)
            with pytest.raises(Refused, match=rf"^\({error},"):
                Login(c, mechanism).run(user)
            assert not is_served(c)


def test_token_claims(cluster, signer):
    for claims, reason in ({"seconds": -60}, "expired"), ({"iss": "x"}, "issuer"), ({"aud": "x"}, "audience"):
        assert reason in outcome(cluster, "OAUTHBEARER", secret=signer.token(**claims))
    assert "must be signed" in outcome(cluster, "OAUTHBEARER", secret=f"eyJhbGciOiJub25lIn0.{signer.token().split('.')[1]}.")
    with cluster.connect() as c:
        assert 0 < Login(c, "OAUTHBEARER").run(secret=signer.token(seconds=600)).lifetime_ms <= 630000


def test_size_limits(cluster):
    for mechanism, size in (None, 8193), ("PLAIN", 8193), ("OAUTHBEARER", 65537):
        with cluster.connect() as c:
            if mechanism:
                Login(c, mechanism)
            c.send_raw(struct.pack(">i", size))
            assert c.closed(50)
    cluster.wait_log("exceeds 8 KiB")


def test_secrets_and_control_characters_stay_out_of_output(cluster, signer):
    token = signer.token(aud="x")
    assert outcome(cluster, "OAUTHBEARER", secret=token) != "served"
    assert outcome(cluster, "PLAIN", "x\nevent=forged \x1b[2J") == outcome(cluster, "PLAIN", 'x" host="y') == INVALID
    cluster.wait_log(r'user="x\x22 host=\x22y"')
    with cluster.connect(port=cluster.broker(1).open_port) as c:
        configs = c.call(32, 1, wire.array([b"\4" + wire.string("1") + struct.pack(">i", -1)]) + b"\1").data.decode("latin-1")
    dump = kvorum("log", "dump", "--deep", *Path(cluster.broker(1).dir).glob("__cluster_metadata-0/*.log")).stdout
    assert "sasl.jaas.config" in configs and dump.count("(hidden)") == 6
    for secret in "s3cret", token.split(".")[2], "forged", "\x1b":
        assert secret not in cluster.log() + dump + (configs if len(secret) > 1 else "")


def test_login_deadline(start):
    cluster = start({"kvorum.sasl.login.timeout.ms": 100})
    with cluster.connect() as c:
        assert c.closed(60)
    cluster.wait_log("kvorum.sasl.login.timeout.ms")


def test_the_login_deadline_does_not_count_the_brokers_own_delay(start):
    cluster = start({"kvorum.sasl.login.timeout.ms": 3000, "connection.failed.authentication.delay.ms": 3500})
    assert outcome(cluster, "PLAIN", secret="wrong") == INVALID


def test_cap_per_address_and_session_expiry(start):
    cluster = start({"kvorum.sasl.max.logins.per.address": 2, "listener.name.client.plain.connections.max.reauth.ms": 100})
    with cluster.connect() as first, cluster.connect() as second:
        assert first.api_versions()[0] == second.api_versions()[0] == 0
        with cluster.connect() as c:
            assert c.closed(50)
            c.close()
            c.socket = socket.create_connection(("127.0.0.1", cluster.broker(1).port), 60, source_address=("127.0.0.2", 0))
            assert c.api_versions()[0] == 0
        cluster.wait_log("limit=logins")
        assert Login(first, "PLAIN").run().lifetime_ms == 100
        with cluster.connect() as c:
            assert c.api_versions()[0] == 0
        wait_for(lambda: not is_served(first), "the end of the session")


def test_stalled_logins_do_not_block_users(start):
    cluster = start({"kvorum.memory.max.bytes": 16 << 20})
    with contextlib.ExitStack() as stack:
        user, *stalled = [stack.enter_context(cluster.connect()) for _ in range(300)]
        Login(user, "PLAIN").run()
        for c in stalled:
            Login(c, "OAUTHBEARER")
        for c in stalled:
            c.send_raw(struct.pack(">i", 65536))
        assert is_served(user, padding=500)
        assert cluster.stop(timeout=60)
    assert "limit=request_memory" not in cluster.log()


def test_signing_keys_rotate_and_outlast_an_outage(start, pki):
    with Provider(pki.node(9)) as provider:
        def use(signer):
            return outcome(cluster, "OAUTHBEARER", secret=signer.token())

        untrusting = start({JWKS_URL: provider.url})
        untrusting.wait_log("event=jwks_unavailable")
        assert provider.fetches == 0
        provider.responsive.clear()
        cluster = start({JWKS_URL: provider.url,
                         "listener.name.client.oauthbearer.sasl.jaas.config": f'{OAUTH_MODULE} required ssl.truststore.location="{pki.cert}";'})
        wait_for(lambda: provider.fetches, "a fetch that hangs")
        assert outcome(cluster, "PLAIN") == "served"
        provider.responsive.set()
        wait_for(lambda: use(provider.signer) == "served", "the first keys")
        retired, provider.signer = provider.signer, Signer()
        assert wait_for(lambda: use(provider.signer).removeprefix("closed"), "a response") == "served"
        wait_for(lambda: "signing key" in use(retired), "the refusal of the retired key")
        provider.status = 503
        assert use(retired) == "closed"
        assert use(provider.signer) == "served"
        cluster.wait_log("HTTP status 503")
