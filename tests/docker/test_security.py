"""The secured compose cluster, and the TLS conventions of Kafka's images."""

import pytest
from containers import COMPAT_IMAGE, ROOT, run
from setup_tools import container, kvorum, output, project, wait_ready

SCRIPT = f"{ROOT}/deploy/secure-cluster"


def test_one_command_starts_a_secured_cluster(tmp_path):
    with project("deploy/docker-compose.secure.yml") as compose:
        compose.env |= {"KVORUM_SECRETS": str(tmp_path), "KVORUM_HOST": "127.0.0.1", "COMPOSE_PROJECT_NAME": compose.project}
        status, out, err = run([SCRIPT], timeout=300, env=compose.env)
        assert status == 0, out + err
        password = (tmp_path / "shared/admin.password").read_text().strip()
        kcat = ["kcat", "-b", f"127.0.0.1:{compose.ports[0]}", "-Xsecurity.protocol=SASL_SSL", "-Xsasl.mechanism=SCRAM-SHA-512",
                f"-Xssl.ca.location={tmp_path}/shared/ca.pem", "-Xsasl.username=admin", f"-Xsasl.password={password}"]
        output(*kcat, "-Pt", "orders", stdin="one\n")
        assert output(*kcat, "-Ct", "orders", "-c1") == "one\n"
        assert run([*kcat, "-Xsasl.password=wrong", "-Lm1"])[0] != 0
        wait_ready(compose.name(1))
        log = compose.must("logs")
        assert password not in out + err + log
        assert "config_warning" not in log


CONVENTIONS = {
    "/etc/kafka/secrets": [
        "SSL_KEYSTORE_FILENAME=kafka.keystore.jks", "SSL_KEYSTORE_CREDENTIALS=password", "SSL_KEY_CREDENTIALS=password",
        "SSL_TRUSTSTORE_FILENAME=kafka.truststore.pem", "SSL_CLIENT_AUTH=required", "INTER_BROKER_LISTENER_NAME=SSL"],
    "/opt/bitnami/kafka/config/certs": ["CERTIFICATE_PASSWORD=test-only"],
}


@pytest.mark.parametrize("mount", CONVENTIONS)
def test_mounted_stores_give_mutual_tls(mount, tmp_path):
    """The key store is PKCS12 as Java 8 wrote it, which needs OpenSSL's legacy module in the image."""
    output("sh", "-ec", f"""
        cd {tmp_path}
        echo test-only >password
        openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=localhost -keyout key -out kafka.truststore.pem
        openssl pkcs12 -export -legacy -inkey key -in kafka.truststore.pem -passout file:password -out kafka.keystore.jks
        chmod -R a+rX .
    """)
    variables = [f"-eKAFKA_{v}" for v in ["ADVERTISED_LISTENERS=SSL://localhost:9092", *CONVENTIONS[mount]]]
    with container("-v", f"{tmp_path}:{mount}:ro", *variables, COMPAT_IMAGE) as name:
        wait_ready(name)
        status = ["status", "-b", "localhost:9092", "--tls-ca", f"{mount}/kafka.truststore.pem"]
        assert "1 of 1" in kvorum(name, *status, "--tls-cert", f"{mount}/kafka.truststore.pem", "--tls-key", f"{mount}/key")
        assert run(["docker", "exec", name, "kvorum", *status, "--timeout", "1s"])[0] != 0
