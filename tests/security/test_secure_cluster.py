"""The secrets of deploy/secure-cluster. tests/docker starts the containers."""
import os
import subprocess

from cryptography import x509
from programs import ROOT


def script(directory, word, **variables):
    return subprocess.run([ROOT / "deploy/secure-cluster", word], env={**os.environ, "KVORUM_SECRETS": directory, **variables},
                          check=False).returncode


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
    assert {name for name in renewed if renewed[name] != first[name]} == {f"node-{i}/keystore.pem" for i in (1, 2, 3)}
    extensions = x509.load_pem_x509_certificate(renewed["node-2/keystore.pem"]).extensions
    assert {"kafka.test", "kvorum:node:2"} < {n.value for n in extensions.get_extension_for_class(x509.SubjectAlternativeName).value}


def test_bad_input_changes_nothing(tmp_path):
    (tmp_path / "ca.key").write_text("mine")
    assert script(tmp_path, "secrets") == 2
    assert script(tmp_path / "new", "secrets", KVORUM_HOST="host:9092") == 2
    assert contents(tmp_path) == {"ca.key": b"mine"}
