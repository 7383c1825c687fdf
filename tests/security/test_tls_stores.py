"""Key stores in each format, as the usual tools write them, and the errors for bad TLS settings."""
import subprocess

import pytest
from needs import need
from pki import PASSWORD, Authority
from programs import check_config

pytestmark = pytest.mark.xdist_group(__name__)

MAP = "listener.security.protocol.map"
KEYSTORE, TRUSTSTORE = "ssl.keystore.location", "ssl.truststore.location"
KEY_PASSWORD = "key-s3cret"
VOTERS = {"node.id": 1, "controller.quorum.voters": "1@localhost:1,2@localhost:2,3@localhost:3"}


@pytest.fixture(scope="module")
def node(pki):
    """Issued by an intermediate CA, so that clients need the chain."""
    need("need_java")
    identity = Authority(pki.dir, "CN=Intermediate", pki).node(1)
    identity.pkcs12()
    keytool = f"keytool -J-XX:TieredStopAtLevel=1 -J-XX:+UseSerialGC -noprompt -storepass {PASSWORD}"
    for command in (
        f"{keytool} -importkeystore -srckeystore store.p12 -srcstorepass {PASSWORD} -destkeystore store.jks -deststoretype JKS"
        + f" -srcalias key -destkeypass {KEY_PASSWORD}",
        f"{keytool} -importcert -file {pki.cert} -keystore trust.jks -storetype JKS",
        f"{keytool} -importcert -file {pki.cert} -keystore trust-pkcs12.jks -storetype PKCS12",
        f"openssl pkcs12 -export -legacy -in both.pem -out legacy.p12 -passout pass:{PASSWORD}",
        f"openssl pkey -in key.pem -aes256 -out pkcs8.key -passout pass:{KEY_PASSWORD}",
        f"openssl pkey -in key.pem -aes256 -traditional -out traditional.key -passout pass:{KEY_PASSWORD}",
        f"openssl x509 -in {pki.cert} -outform DER -out ca.der",
        "openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=rsa -addext subjectAltName=DNS:localhost -keyout rsa.key -out rsa.pem"
        + f" -CA {pki.cert} -CAkey {pki.key} -config /dev/null -addext authorityKeyIdentifier=none",
    ):
        subprocess.run(command.split(), cwd=identity.dir, check=True, capture_output=True)
    identity.write("windows.pem", b"\xef\xbb\xbf" + identity.pem.read_bytes().replace(b"\n", b"\r\n"))
    identity.write("utf16.pem", identity.pem.read_text().encode("utf-16"))
    identity.write("short.pem", identity.pem.read_bytes()[:-100])
    identity.write("short.jks", (identity.dir / "trust.jks").read_bytes()[:-100])
    identity.write("password", f"{PASSWORD} \r\n \r\n".encode())
    identity.write("empty", b"")
    return identity


def located(node, settings):
    return {key: node.dir / value if value and key.endswith(("location", "credentials", "filename")) else value
            for key, value in settings.items()}


def check_mutual_tls(new_cluster, pki, settings):
    cluster = new_cluster(settings={"ssl.client.auth": "required", **settings})
    with cluster.connect(identity=pki.issue("CN=alice")) as connection:
        assert connection.api_versions()[0] == 0
    assert "s3cret" not in cluster.log()


FORMATS = {
    "jks": {KEYSTORE: "store.jks", "ssl.keystore.password": PASSWORD, "ssl.key.password": KEY_PASSWORD, TRUSTSTORE: "trust.jks"},
    "pkcs12": {"ssl.keystore.filename": "store.p12", "ssl.keystore.credentials": "password", KEYSTORE: "",
               "ssl.truststore.filename": "trust-pkcs12.jks", "ssl.truststore.credentials": "password", TRUSTSTORE: ""},
    "legacy-pkcs12": {KEYSTORE: "legacy.p12", "ssl.keystore.password": PASSWORD},
    "encrypted-pkcs8": {KEYSTORE: "cert.pem", "ssl.key.location": "pkcs8.key", "ssl.key.password": KEY_PASSWORD},
    "encrypted-traditional": {KEYSTORE: "cert.pem", "ssl.key.location": "traditional.key", "ssl.key.password": KEY_PASSWORD},
    "windows": {KEYSTORE: "windows.pem", TRUSTSTORE: "ca.der"},
    "rsa": {KEYSTORE: "rsa.pem", "ssl.key.location": "rsa.key"},
}


@pytest.mark.parametrize("name", FORMATS)
def test_format(name, node, pki, new_cluster):
    check_mutual_tls(new_cluster, pki, located(node, FORMATS[name]))


def test_pem_text_without_line_breaks(node, pki, new_cluster):
    check_mutual_tls(new_cluster, pki, {
        KEYSTORE: "", TRUSTSTORE: "", "ssl.keystore.key": node.key.read_text().strip().replace("\n", "\\\n"),
        "ssl.keystore.certificate.chain": node.cert.read_text().replace("\n", " "),
        "ssl.truststore.certificates": pki.cert.read_text().replace("\n", r"\\n")})


def check(node, settings):
    return check_config(located(node, {"listeners": "A://localhost:9092", MAP: "A:SSL", KEYSTORE: "both.pem", **settings}))


@pytest.mark.parametrize(("settings", "message"), [
    ({KEYSTORE: None}, "listener A: TLS needs a certificate"),
    ({KEYSTORE: "missing"}, "ssl.keystore.location: cannot load"),
    ({"listener.name.a." + KEYSTORE: "empty"}, "it is empty"),
    ({KEYSTORE: "."}, "not a regular file"),
    ({KEYSTORE: "password"}, "not a complete PEM, PKCS12 or JKS"),
    ({KEYSTORE: "utf16.pem"}, "Save it as UTF-8"),
    ({KEYSTORE: "short.pem"}, "truncated"),
    ({KEYSTORE: "-----BEGIN s3cret"}, "not PEM text"),
    ({KEYSTORE: "cert.pem"}, "no private key"),
    ({KEYSTORE: "cert.pem", "ssl.key.location": "rsa.key"}, "no certificate that matches"),
    ({KEYSTORE: "cert.pem", "ssl.key.location": "pkcs8.key"}, "Check ssl.key.password"),
    ({KEYSTORE: "store.p12", "ssl.keystore.password": "s3cret"}, "ssl.keystore.password is wrong"),
    ({KEYSTORE: "store.jks", "ssl.keystore.password": "s3cret"}, "ssl.keystore.password is wrong"),
    ({KEYSTORE: "store.jks", "ssl.keystore.password": PASSWORD}, "Check ssl.key.password"),
    ({TRUSTSTORE: "trust.jks", "ssl.truststore.password": "s3cret"}, "ssl.truststore.password is wrong"),
    ({TRUSTSTORE: "short.jks"}, "truncated or corrupt"),
    ({TRUSTSTORE: "key.pem"}, "ssl.truststore.location holds no certificate"),
    ({"ssl.key.credentials": "empty"}, "must hold the password"),
    ({"ssl.client.auth": "required"}, "Set ssl.truststore.location"),
    ({"ssl.client.auth": "true"}, "none, requested or required"),
    ({"ssl.enabled.protocols": "TLSv1.1,TLSv1"}, "must include TLSv1.2"),
    ({"ssl.cipher.suites": "TLS_RSA_WITH_NULL_SHA"}, "is not supported"),
    ({"ssl.principal.mapping.rules": "DEFAULT,RULE:(/x/"}, "rule 2 has an invalid pattern"),
    ({"principal.builder.class": "x.Y"}, "principal.builder.class is x.Y"),
    ({"listener.name.a.ssl.engine.factory.class": "x.Y"}, "ssl.engine.factory.class is x.Y"),
    ({"listeners": "SSL://localhost:9092,B://localhost:9094", MAP: None}, "add B:PLAINTEXT"),
    ({**VOTERS, MAP: "A:SSL,CONTROLLER:SASL_PLAINTEXT", TRUSTSTORE: "ca.der"}, "no user name and password"),
    ({MAP: "A:SSL,CONTROLLER:SSL", TRUSTSTORE: "ca.der", "node.id": 2}, "URI:kvorum:node:2"),
    ({**VOTERS, "inter.broker.listener.name": "A"}, "and ssl.truststore.location"),
    ({"security.inter.broker.protocol": "SASL_SSL"}, "no listener has that protocol"),
    ({"kvorum.peer.tls.mode": "require"}, "CONTROLLER has no TLS"),
    ({"kvorum.peer.certificate.names": "host"}, "is not id@name"),
])
def test_refused(node, settings, message):
    result = check(node, settings)
    assert result.returncode == 2
    assert message in result.stderr
    assert "s3cret" not in result.stderr


@pytest.mark.parametrize("settings", [{"inter.broker.listener.name": "A"}, {"security.inter.broker.protocol": "SSL"},
                                      {MAP: "A:SSL,CONTROLLER:SASL_SSL"}])
def test_kafkas_inter_broker_protection_becomes_mutual_tls(node, settings):
    result = check(node, {**VOTERS, TRUSTSTORE: "ca.der", **settings})
    assert result.returncode == 0
    assert "so it uses mutual TLS" in result.stderr
    assert "without authentication" not in result.stderr


@pytest.mark.parametrize("key", ["ssl.client.auht", "listener.name.b.ssl.client.auth"])
def test_a_misspelt_client_auth_key_is_named(node, key):
    assert f"{key} applies to no listener" in check(node, {key: "required"}).stderr
