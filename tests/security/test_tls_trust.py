"""Whom a trust store admits, which chain a key store sends, and reloads that would break the links between nodes."""
import signal
import ssl
import subprocess
from pathlib import Path
from types import SimpleNamespace

import pytest
import wire
from cryptography import x509
from cryptography.hazmat.primitives.asymmetric import rsa
from cryptography.hazmat.primitives.serialization import Encoding
from needs import need
from pki import CLIENT_ONLY, LOOPBACK, PASSWORD, Authority
from programs import check_config
from secured import wait_for

pytestmark = pytest.mark.xdist_group(__name__)

KEYSTORE, TRUSTSTORE = "ssl.keystore.location", "ssl.truststore.location"
PASSWORDS = {"ssl.keystore.password": PASSWORD, "ssl.truststore.password": PASSWORD}
RELOAD = {"kvorum.ssl.reload.interval.ms": 50}


def pem(*identities):
    return b"".join(i.certificate.public_bytes(Encoding.PEM) for i in identities)


def with_chain(identity, *issuers):
    return identity.write("chain.pem", identity.key.read_bytes() + pem(identity, *issuers))


def replace(path, data):
    """Atomically, so that a reload never sees half a file."""
    path.with_suffix(".new").write_bytes(data)
    path.with_suffix(".new").replace(path)


def openssl(directory, command):
    subprocess.run(["openssl", *command.split()], cwd=directory, check=True, capture_output=True)


@pytest.fixture(scope="module")
def w(pki):
    """The node's certificate is from an intermediate of pki. That has an expired copy, and pki is cross-signed by an old root."""
    w = SimpleNamespace(intermediate=Authority(pki.dir, "CN=Intermediate", pki), clients=Authority(pki.dir, "CN=Clients"))
    w.expired = Authority(pki.dir, "CN=Intermediate", pki, days=-1, key=w.intermediate.private_key)
    w.old_root = Authority(pki.dir, "CN=Old root")
    w.cross_signed = Authority(pki.dir, "CN=Test CA", w.old_root, key=pki.private_key)
    w.node, w.rsa = w.intermediate.node(1), pki.node(1, key=rsa.generate_private_key(65537, 2048))
    w.dir = w.node.dir
    key = f"EC,{PASSWORD},{with_chain(w.node, w.intermediate, pki)}"
    crossed = f"EC,{PASSWORD},{w.node.write('crossed.pem', w.node.pem.read_bytes() + pem(w.cross_signed))}"
    stores = {"both.p12": f"{key} {w.clients.cert}", "both.jks": f"{key} {w.clients.cert}", "caroot.p12": f"{key} {pki.cert}",
              "own-password.p12": f"EC,key-s3cret,{w.node.pem}"}
    for kind in "p12", "jks":  # JKS orders entries by the hash of their alias, so some of the copies precede the key
        stores |= {f"expired.{kind}": key + f" {w.expired.cert}" * 7, f"crossed.{kind}": crossed + f" {pki.cert}" * 7,
                   f"two.{kind}": f"{key} RSA,{PASSWORD},{w.rsa.pem}"}
    lines = "\n".join(f"{name} {'JKS' if name.endswith('jks') else 'PKCS12'} {PASSWORD} {entries}" for name, entries in stores.items())
    need("need_java")
    subprocess.run(["java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", Path(__file__).with_name("Stores.java")],
                   input=lines, text=True, cwd=w.dir, check=True)
    export = f"pkcs12 -export -passout pass:{PASSWORD}"
    for command in (f"{export} -in chain.pem -out openssl-key.p12",
                    f"{export} -in chain.pem -certfile {w.clients.cert} -out openssl-both.p12",
                    f"{export} -nokeys -in {w.clients.cert} -out openssl-ca.p12",
                    f"{export} -nokeys -in {w.clients.cert} -nomac -certpbe NONE -out no-mac.p12",
                    f"{export} -nokeys -in {w.clients.cert} -certpbe NONE -out unencrypted.p12",
                    *(f"pkcs8 -topk8 -provider legacy -provider default -v1 {cipher} -in key.pem -passout pass:{PASSWORD} -out {cipher}"
                      for cipher in ("PBE-MD5-DES", "PBE-SHA1-RC4-128"))):
        openssl(w.dir, command)
    w.node.write("expired.pem", w.node.key.read_bytes() + pem(w.node, w.expired, w.intermediate))
    return w


def is_served(cluster, identity=None, context=None):
    try:
        with cluster.connect(identity=identity, context=context) as connection:
            return connection.api_versions()[0] == 0
    except (ssl.SSLError, ConnectionError, wire.Closed):
        return False


def warnings(cluster, node=1):
    return str(cluster.status(node).get("warnings"))


@pytest.fixture
def listener(new_cluster):
    return lambda settings: new_cluster(peers="PLAINTEXT", settings={"ssl.client.auth": "required", **PASSWORDS, **settings})


# ---- trust stores ----

@pytest.mark.parametrize("name", ["both.p12", "both.jks", "openssl-both.p12"])
def test_the_issuers_of_a_key_entry_are_not_trusted(listener, w, pki, name):
    cluster = listener({KEYSTORE: w.dir / name, TRUSTSTORE: w.dir / name})
    assert is_served(cluster, w.clients.issue("CN=alice"))
    assert is_served(cluster, w.node)
    assert not is_served(cluster, w.intermediate.issue("CN=alice"))
    assert not is_served(cluster, pki.issue("CN=alice"))
    assert name.endswith("jks") or "only in the chain of a private key, so its certificates are refused" in warnings(cluster)


@pytest.mark.parametrize(("name", "warns"), [("caroot.p12", False), ("openssl-key.p12", True)])
def test_a_store_with_one_ca_trusts_it(listener, w, name, warns):
    cluster = listener({KEYSTORE: w.dir / name, TRUSTSTORE: w.dir / name})
    assert is_served(cluster, w.intermediate.issue("CN=alice"))
    assert ("chain of a private key" in warnings(cluster)) == warns


def test_nodes_that_depend_on_the_issuer_of_their_key_still_connect(new_cluster, w, pki):
    cluster = new_cluster(nodes=3, settings={TRUSTSTORE: w.dir / "both.p12", "ssl.client.auth": "required", **PASSWORDS})
    assert "the nodes depend on it" in warnings(cluster)
    assert not is_served(cluster, pki.issue("CN=alice"))


@pytest.mark.parametrize(("name", "password"), [("openssl-ca.p12", PASSWORD), ("no-mac.p12", PASSWORD), ("unencrypted.p12", "")])
def test_pkcs12_trust_stores_of_openssl(listener, w, name, password):
    assert is_served(listener({TRUSTSTORE: w.dir / name, "ssl.truststore.password": password}), w.clients.issue("CN=alice"))


def test_a_valid_path_is_found(listener, w, pki):
    expired_root = Authority(pki.dir, "CN=Expired root", days=-1)
    namesakes = [Authority(pki.dir, "CN=Intermediate", pki), Authority(pki.dir, "CN=Clients"), w.clients, Authority(pki.dir, "CN=Clients")]
    cluster = listener({TRUSTSTORE: w.node.write("trust.pem", pem(pki, w.expired, expired_root, *namesakes))})
    for issuer in w.intermediate, expired_root, *namesakes:
        assert is_served(cluster, issuer.issue("CN=alice"))
        assert not is_served(cluster, issuer.issue("CN=alice", days=-1))
    assert not is_served(cluster, Authority(pki.dir, "CN=Lapsed", pki, days=-1).issue("CN=alice"))
    assert not is_served(cluster, Authority(pki.dir, "CN=Clients").issue("CN=alice"))
    assert "CN=Expired root in the trust store has expired" in warnings(cluster)
    assert "CN=Expired root in the trust store has expired" in cluster.log()


def test_certificates_with_the_subject_of_their_ca(new_cluster, pki):
    ca, pinned = Authority(pki.dir, "CN=kafka"), pki.issue("CN=pinned")
    cluster = new_cluster(nodes=3, start=False, settings={TRUSTSTORE: ca.write("trust.pem", pem(ca, pinned)), "ssl.client.auth": "required"})
    for b in cluster.brokers:
        cluster.configure(b, {KEYSTORE: ca.issue("CN=kafka", [*LOOPBACK, f"kvorum:node:{b.id}"]).pem})
    cluster.start()
    cluster.wait_running()

    def admits(identity, *issuers):
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)  # Python's OpenSSL would refuse the broker's certificate
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
        context.load_cert_chain(with_chain(identity, *issuers))
        return is_served(cluster, context=context)
    assert admits(ca.issue("CN=kafka")) and admits(ca.issue("CN=kafka"), ca) and admits(pinned)
    impostor, leaf = Authority(pki.dir, "CN=kafka"), ca.issue("CN=kafka")
    assert not admits(impostor.issue("CN=kafka"), ca)
    cluster.wait_log("it has the same subject as its CA")
    assert not admits(impostor)
    assert not admits(ca.issue("CN=kafka", days=-1))
    assert not admits(Authority.issue(pinned, "CN=pinned"), pinned)
    assert not admits(Authority.issue(leaf, "CN=alice"), leaf)


def test_requested_certificates_without_a_trust_store(listener, pki):
    cluster = listener({"ssl.client.auth": "requested", TRUSTSTORE: ""})
    assert is_served(cluster) and is_served(cluster, pki.issue("CN=alice"))
    assert "no client is asked for a certificate" in warnings(cluster)


# ---- key stores ----

@pytest.mark.parametrize("name", ["expired.jks", "expired.p12", "expired.pem", "crossed.jks", "crossed.p12"])
def test_other_entries_do_not_change_the_chain(listener, w, pki, name):
    cluster = listener({KEYSTORE: w.dir / name, "ssl.client.auth": "none"})
    assert is_served(cluster, context=(w.old_root if "crossed" in name else pki).context())


@pytest.mark.parametrize("name", ["two.jks", "two.p12"])
def test_a_store_serves_each_type_of_key(listener, w, pki, name):
    cluster = listener({KEYSTORE: w.dir / name, "ssl.client.auth": "none"})
    for suites, identity in ("aRSA", w.rsa), ("aECDSA", w.node):
        context = pki.context()
        context.maximum_version = ssl.TLSVersion.TLSv1_2
        context.set_ciphers(suites)
        with cluster.connect(context=context) as connection:
            assert x509.load_der_x509_certificate(connection.socket.getpeercert(True)) == identity.certificate


def check(w, settings):
    return check_config({"listeners": "SSL://localhost:9092", KEYSTORE: w.node.pem, **settings})


@pytest.mark.parametrize("name", ["own-password.p12", "PBE-MD5-DES", "PBE-SHA1-RC4-128"])
def test_keys_with_their_own_password_or_an_old_cipher(listener, w, name):
    settings = ({KEYSTORE: w.dir / name, "ssl.key.password": "key-s3cret"} if name.endswith("p12") else
                {KEYSTORE: w.node.cert, "ssl.key.location": w.dir / name, "ssl.key.password": PASSWORD})
    assert is_served(listener({**settings, "ssl.client.auth": "none"}))
    assert "Check ssl.key.password" in check(w, {**PASSWORDS, **settings, "ssl.key.password": "wrong"}).stderr


def test_an_unused_trust_store_needs_no_password(listener, w):
    settings = {TRUSTSTORE: w.dir / "openssl-ca.p12", "ssl.truststore.password": "", "ssl.client.auth": "none"}
    done = check(w, settings)
    assert done.returncode == 0 and "The trust store is encrypted and is not read" in done.stderr
    assert is_served(listener(settings))
    for change in {"ssl.client.auth": "requested"}, {"ssl.truststore.password": "wrong"}, {TRUSTSTORE: w.dir / "absent.p12"}:
        assert check(w, settings | change).returncode == 2


def test_messages_name_the_real_cause(w, tmp_path, monkeypatch):
    assert "it is encrypted. Set ssl.truststore.password" in check(w, {TRUSTSTORE: w.dir / "openssl-ca.p12", "ssl.client.auth": "required"}).stderr
    monkeypatch.setenv("OPENSSL_MODULES", str(tmp_path))
    assert "legacy provider" in check(w, {KEYSTORE: w.node.cert, "ssl.key.location": w.dir / "PBE-MD5-DES", **PASSWORDS}).stderr


def test_suites_that_only_java_knows_are_left_out(listener):
    cluster = listener({"ssl.cipher.suites": "TLS_ECDH_RSA_WITH_AES_128_GCM_SHA256,TLS_AES_256_GCM_SHA384", "ssl.client.auth": "none"})
    with cluster.connect() as connection:
        assert connection.socket.cipher()[0] == "TLS_AES_256_GCM_SHA384"
    assert "left out: TLS_ECDH_RSA_WITH_AES_128_GCM_SHA256" in warnings(cluster)


# ---- the stores of nodes ----

def broken_stores(w, pki):
    """Key stores for node 1, each with the reason for which other nodes would refuse it."""
    return [(w.node.key.read_bytes() + pem(w.node), "unable to get local issuer"),
            (pki.node(1, days=-1).pem.read_bytes(), "certificate has expired"),
            (w.clients.node(1).pem.read_bytes(), "unable to get local issuer"),
            (pki.node(1, usage=CLIENT_ONLY).pem.read_bytes(), "purpose")]


def test_check_config_names_stores_that_break_the_links(w, pki):
    for store, reason in broken_stores(w, pki):
        result = check(w, {"listener.security.protocol.map": "SSL:SSL,CONTROLLER:SSL", KEYSTORE: w.node.write("broken.pem", store), TRUSTSTORE: pki.cert})
        assert result.returncode == 0 and "Links between nodes may fail" in result.stderr and reason in result.stderr


@pytest.fixture
def pair(new_cluster, pki):
    """Voters 1 and 2, which need each other because the third is down. Each has a trust store of its own, broker.trust."""
    cluster = new_cluster(nodes=3, start=False, settings=RELOAD)
    for b in cluster.brokers:
        b.trust = b.identity.write("trust.pem", pem(pki))
        cluster.configure(b, {TRUSTSTORE: b.trust})
    cluster.start()
    cluster.wait_running()
    cluster.broker(3).kill()
    return cluster


def reconnect(cluster):
    cluster.broker(2).kill(signal.SIGKILL)
    cluster.broker(2).start()
    cluster.wait_running(1, 2)


def test_a_reload_that_would_break_the_links_is_refused(pair, w, pki):
    node = pair.broker(1)
    working = node.identity.pem.read_bytes()
    for store, reason in [*broken_stores(w, pki), (pki.issue("CN=node-1", LOOPBACK).pem.read_bytes(), "lacks the name URI:kvorum:node:1")]:
        replace(node.identity.pem, store)
        wait_for(lambda reason=reason: "CONTROLLER keeps its previous certificates" in (text := warnings(pair)) and reason in text, reason)
    reconnect(pair)
    replace(node.identity.pem, w.clients.node(1).pem.read_bytes())
    replace(node.trust, pem(w.clients))
    wait_for(lambda: "To replace a CA" in warnings(pair), "the refusal of a new CA in one step")
    assert "event=certificate_reloaded listener=CONTROLLER" not in pair.log()
    replace(node.trust, pem(pki))
    replace(node.identity.pem, working)
    wait_for(lambda: warnings(pair) == "[]", "the end of the warning")


def test_the_check_names_a_certificate_for_another_host(w, pki):
    store = {KEYSTORE: pki.issue("CN=kafka", ["one.test"]).pem}
    for host in "one.test", "two.test":
        result = check(w, store | {"advertised.listeners": f"SSL://{host}:9092"})
        assert (result.returncode, f"not valid for the advertised host {host}" in result.stderr) == (0, host == "two.test")


def test_the_inter_broker_listener_keeps_its_working_stores(new_cluster, w, pki):
    identity = pki.issue("CN=kafka", LOOPBACK)
    own = identity.write("client.pem", identity.pem.read_bytes())
    cluster = new_cluster(settings={"inter.broker.listener.name": "CLIENT", "listener.name.client." + KEYSTORE: own, **RELOAD})
    for wrong, reason in (w.clients.issue("CN=kafka", LOOPBACK), "unable to get local issuer"), (pki.issue("CN=kafka", ["a.test"]), "lacks the name"):
        replace(own, wrong.pem.read_bytes())
        wait_for(lambda reason=reason: "CLIENT keeps its previous certificates" in (text := warnings(cluster)) and reason in text, reason)
        assert is_served(cluster)
    assert "listener SSL: Links between nodes may fail" in check(w, {"inter.broker.listener.name": "SSL", TRUSTSTORE: w.clients.cert}).stderr


@pytest.mark.parametrize("subject", ["CN=Test CA", "CN=New CA"])
def test_a_ca_is_replaced_in_three_steps(pair, pki, subject):
    ca = Authority(pki.dir, subject)
    for step, change in enumerate([lambda b: replace(b.trust, pem(pki, ca)),
                                   lambda b: replace(b.identity.pem, ca.node(b.id).pem.read_bytes()),
                                   lambda b: replace(b.trust, pem(ca))], 1):
        for b in pair.brokers[:2]:
            change(b)
            wait_for(lambda b=b, step=step: pair.log(b.id).count("event=certificate_reloaded listener=CONTROLLER") >= step, f"step {step}")
    reconnect(pair)
    assert "certificate_reload_failed" not in pair.log(1) + pair.log(2)
