"""The secured compose cluster, and the TLS conventions of Kafka's images."""

import base64
import json
import shutil
import ssl
import time

import pytest
from brokers import free_ports
from containers import COMPAT_IMAGE, IMAGE, ROOT, run
from needs import need
from setup_tools import (
    container,
    create_topic_in_console,
    kvorum,
    logs,
    output,
    project,
    wait_ready,
    wait_until,
)

SCRIPT = f"{ROOT}/deploy/secure-cluster"


def test_one_command_starts_a_secured_cluster(tmp_path):
    with project("deploy/docker-compose.secure.yml") as compose:
        compose.env |= {"KVORUM_SECRETS": str(tmp_path), "KVORUM_HOST": "127.0.0.1", "COMPOSE_PROJECT_NAME": compose.project,
                        "KVORUM_CONSOLE_CHANGES": "true"}
        status, out, err = run([SCRIPT], timeout=300, env=compose.env)
        assert status == 0, out + err
        password = (tmp_path / "shared/admin.password").read_text().strip()
        kcat = ["kcat", "-b", f"127.0.0.1:{compose.ports[0]}", "-Xsecurity.protocol=SASL_SSL", "-Xsasl.mechanism=SCRAM-SHA-512",
                f"-Xssl.ca.location={tmp_path}/shared/ca.pem", "-Xsasl.username=admin", f"-Xsasl.password={password}"]
        output(*kcat, "-Pt", "orders", stdin="one\n")
        assert output(*kcat, "-Ct", "orders", "-c1") == "one\n"
        assert run([*kcat, "-Xsasl.password=wrong", "-Lm1"])[0] != 0
        tls = ssl.create_default_context(cafile=tmp_path / "shared/ca.pem")
        for login, expected in (None, 401), (f"admin:{password}", 200):
            assert create_topic_in_console("127.0.0.1", compose.http_ports[0], "made", tls=tls, login=login) == expected
        wait_ready(compose.name(1))
        log = compose.must("logs")
        assert password not in out + err + log
        assert "config_warning" not in log


def test_the_secured_cluster_is_scraped_through_a_renewal(tmp_path):
    """Debian's Prometheus stands in for the image, which cannot be pulled. Grafana is not started."""
    need("need_packages_without_service prometheus")
    (tmp_path / "image/prometheus").mkdir(parents=True)
    shutil.copy("/usr/bin/prometheus", tmp_path / "image/program")
    (tmp_path / "image/Dockerfile").write_text(f'FROM {IMAGE}\nCOPY program /usr/bin/prometheus\nCOPY --chown=10001 prometheus /prometheus\n'
                                               'HEALTHCHECK NONE\nENTRYPOINT ["prometheus"]\n')
    output("docker", "build", "--force-rm", "-t", "kvorum:test-prometheus", tmp_path / "image")
    [port] = free_ports(1)
    with project("deploy/docker-compose.secure.yml") as compose:
        compose.env |= {"KVORUM_SECRETS": str(tmp_path / "secrets"), "COMPOSE_PROJECT_NAME": compose.project, "COMPOSE_PROFILES": "monitoring",
                        "KVORUM_PROMETHEUS_IMAGE": "kvorum:test-prometheus", "KVORUM_PROMETHEUS_PORT": str(port)}

        def script(*words):
            status, out, err = run([SCRIPT, *words], timeout=300, env=compose.env | {"COMPOSE_PROFILES": ""})
            assert status == 0, out + err
            return out

        def samples(query):
            text = run(["curl", "-sf", "--noproxy", "*", f"127.0.0.1:{port}/api/v1/query", "--data-urlencode", f"query={query}"])[1]
            return len(json.loads(text)["data"]["result"]) if text else 0

        script("--profile", "monitoring", "up", "-d", "kvorum-1", "kvorum-2", "kvorum-3", "prometheus")
        wait_until(lambda: samples("up == 1") == 3, lambda: compose.must("logs"))
        assert "grafana" in script("--profile", "monitoring", "config", "--services")
        script("renew", "--new-ca", "--days", "30")
        wait_until(lambda: samples('kvorum_certificate_expiry_timestamp_seconds{listener="HTTP"} < time() + 31 * 86400') == 3,
                   lambda: compose.must("logs"))
        script("run", "--rm", "-T", "cli", "health", "--wait", "--timeout", "60s")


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


def write_keys_and_token(directory):
    def encode(data):
        return base64.urlsafe_b64encode(data).rstrip(b"=").decode()

    key = directory / "key"
    output("openssl", "genrsa", "-out", key, "2048")
    modulus = bytes.fromhex(output("openssl", "rsa", "-in", key, "-noout", "-modulus").partition("=")[2])
    (directory / "keys").write_text(json.dumps({"keys": [{"kty": "RSA", "kid": "k", "n": encode(modulus), "e": "AQAB"}]}))
    parts = {"alg": "RS256", "kid": "k"}, {"sub": "app", "iss": "idp", "aud": "kafka", "exp": int(time.time()) + 3600}
    content = ".".join(encode(json.dumps(part).encode()) for part in parts)
    output("openssl", "dgst", "-sha256", "-sign", key, "-out", directory / "signature", stdin=content)
    (directory / "token").write_text(f"{content}.{encode((directory / 'signature').read_bytes())}")
    output("chmod", "-R", "a+rX", directory)


@pytest.mark.parametrize("image", [IMAGE, COMPAT_IMAGE])
def test_oauth_keys_are_fetched(image, tmp_path):
    """The broker loads its HTTP library at run time, so ldd does not show that the image needs it."""
    write_keys_and_token(tmp_path)
    mount = ["-v", f"{tmp_path}:/idp:ro"]
    variables = [f"-eKAFKA_{v}" for v in [
        "ADVERTISED_LISTENERS=SASL_PLAINTEXT://localhost:9092", "SASL_ENABLED_MECHANISMS=OAUTHBEARER",
        "SASL_OAUTHBEARER_JWKS_ENDPOINT_URL=http://localhost:8080/keys", "SASL_OAUTHBEARER_EXPECTED_ISSUER=idp",
        "SASL_OAUTHBEARER_EXPECTED_AUDIENCE=kafka"]]
    with (container(*mount, COMPAT_IMAGE, "httpd", "-f", "-p", "8080", "-h", "/idp") as provider,
          container(*mount, "--network", f"container:{provider}", *variables, image) as name):
        login = ["docker", "exec", name, "kvorum", "topic", "ls", "-b", "localhost:9092", "--token-file", "/idp/token"]
        wait_until(lambda: run(login)[0] == 0, lambda: logs(name))
        output("docker", "cp", f"{name}:/etc/ssl/certs/ca-certificates.crt", tmp_path)
        assert "BEGIN CERTIFICATE" in (tmp_path / "ca-certificates.crt").read_text()


def test_users_that_are_added_to_confluents_ensure_script_can_log_in():
    script = """
        echo 'kafka-storage format --ignore-formatted -t c2hvcC1jbHVzdGVyLTAwMQ -c /etc/kafka/kafka.properties' \\
            '--add-scram SCRAM-SHA-512=[name=admin,password=only-for-tests]' >>/etc/confluent/docker/ensure
        exec /etc/confluent/docker/run
    """
    variables = ["-eKAFKA_ADVERTISED_LISTENERS=SASL_PLAINTEXT://localhost:9092", "-eKAFKA_SASL_ENABLED_MECHANISMS=SCRAM-SHA-512"]
    with container(*variables, "-eKVORUM_PASSWORD=only-for-tests", COMPAT_IMAGE, "sh", "-c", script) as name:
        login = ["docker", "exec", name, "kvorum", "user", "ls", "-b", "localhost:9092", "--user", "admin"]
        wait_until(lambda: "SCRAM-SHA-512" in run(login)[1], lambda: logs(name))
