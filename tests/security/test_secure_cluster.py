"""The secrets of deploy/secure-cluster. tests/docker starts the containers."""
import os
import subprocess

from cryptography import x509
from pki import Authority
from programs import KVORUM, ROOT, kvorum


def script(directory, word, **variables):
    return subprocess.run([ROOT / "deploy/secure-cluster", word], env={**os.environ, "KVORUM_SECRETS": directory, "KVORUM_BINARY": KVORUM,
                                                                       **variables}, check=False).returncode


def contents(directory):
    return {str(path.relative_to(directory)): path.read_bytes() for path in directory.rglob("*") if path.is_file()}


def test_secrets_are_private_and_only_node_certificates_are_renewed(tmp_path):
    directory = tmp_path / "my secrets"
    assert script(directory, "secrets", KVORUM_HOST="kafka.test") == 0
    first = contents(directory)
    assert [(directory / name).stat().st_mode & 0o077 for name in (".", "ca.key", "admin.properties")] == [0, 0, 0]
    assert script(directory, "secrets") == 0
    assert contents(directory) == first
    assert script(directory, "renew") == 0
    renewed = contents(directory)
    assert {name for name in renewed if renewed[name] != first[name]} == {
        name for i in (1, 2, 3) for name in (f"node-{i}/keystore.pem", f"hosts/kvorum-{i}/node.pem")}
    extensions = x509.load_pem_x509_certificate(renewed["node-2/keystore.pem"]).extensions
    assert {"kafka.test", "kvorum:node:2"} < {n.value for n in extensions.get_extension_for_class(x509.SubjectAlternativeName).value}


def test_the_secrets_of_an_earlier_release_stay(tmp_path):
    ca, directory = Authority(tmp_path, "CN=Kvorum CA"), tmp_path / "secrets"
    old = {"host": b"localhost\n", "ca.key": ca.key.read_bytes(), "shared/ca.pem": ca.cert.read_bytes(), "shared/admin.password": b'o"ld\n',
           "admin.properties": b"edited=true\n"} | {f"node-{i}/keystore.pem": ca.node(i).pem.read_bytes() for i in (1, 2, 3)}
    for name, data in old.items():
        (directory / name).parent.mkdir(parents=True, exist_ok=True)
        (directory / name).write_bytes(data)
    assert script(directory, "secrets") == 0
    assert script(directory, "secrets", KVORUM_BINARY="false") == 0  # a release without init
    assert contents(directory) == old
    assert script(directory, "secrets", COMPOSE_PROFILES="monitoring") == 0
    assert contents(directory).items() > old.items()

    (directory / "node-2/keystore.pem").write_bytes(ca.node(2, days=-1).pem.read_bytes())
    for host in "localhost", "my_kafka.test":
        assert script(directory, "secrets", KVORUM_HOST=host) == 0
        now = contents(directory)
        assert {name for name in old if now[name] != old[name]} - {"host"} == {f"node-{i}/keystore.pem" for i in (1, 2, 3)}
        certificate = x509.load_pem_x509_certificate(now["node-2/keystore.pem"])
        certificate.verify_directly_issued_by(ca.certificate)
        assert host in {n.value for n in certificate.extensions.get_extension_for_class(x509.SubjectAlternativeName).value}


def test_a_change_of_the_ca_by_kvorum_itself_stays(tmp_path):
    assert script(tmp_path, "secrets", KVORUM_BINARY="kvorum", PATH=f"{os.path.dirname(KVORUM)}:{os.environ['PATH']}") == 0
    assert kvorum("cert", "renew", "--new-ca", "--dir", str(tmp_path)).returncode == 0
    changed = contents(tmp_path)
    assert script(tmp_path, "secrets", COMPOSE_PROFILES="monitoring") == 0
    now = contents(tmp_path)
    assert (now["shared/ca.pem"], now["node-1/keystore.pem"]) == (changed["ca.pem"], changed["hosts/kvorum-1/node.pem"])
    assert script(tmp_path, "renew") == 0


def test_bad_input_changes_nothing(tmp_path):
    (tmp_path / "ca.key").write_text("mine")
    assert script(tmp_path, "secrets") == 2
    assert script(tmp_path / "new", "secrets", KVORUM_HOST="host:9092") == 2
    assert contents(tmp_path) == {"ca.key": b"mine"}
