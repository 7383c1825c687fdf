"""What Prometheus's port serves, and what `kvorum doctor` says of it."""
import http.client
import json
from contextlib import closing

import pytest
from brokers import free_ports
from programs import kvorum


def test_metrics_and_probes_without_records(new_cluster):
    def get(path):
        with closing(http.client.HTTPConnection("127.0.0.1", port, timeout=90)) as connection:
            connection.request("GET", path)
            response = connection.getresponse()
            return response.status, response.read().decode()

    [port] = free_ports(1)
    cluster = new_cluster(protocol="PLAINTEXT", peers="PLAINTEXT",
                          settings={"kvorum.http.listener": f"127.0.0.1:{port}", "kvorum.http.records.enable": "false"})
    for words in ("topic", "create", "t"), ("produce", "t", "--value", "confidential"):
        assert kvorum(*words, "-b", cluster.bootstrap(), "--timeout=60s").returncode == 0
    for query in "records", "search", "payload", "outcomes":
        status, text = get(f"/api/v1/{query}?topic=t&partition=0&offset=0")
        assert (status, "kvorum.http.records.enable" in text) == (403, True)
    assert [get(path)[0] for path in ("/metrics", "/livez", "/readyz/in-sync", "/health", "/api/v1/topics")] == [200] * 5
    assert metrics_check("-b", cluster.bootstrap()) == "ok"


def metrics_check(*login):
    assert kvorum("health", "--wait", "--timeout=90s", *login).returncode == 0
    [result] = [check["result"] for check in json.loads(kvorum("doctor", "-o", "json", "--timeout=60s", *login).stdout)["checks"] if check["check"] == "metrics"]
    return result


@pytest.mark.parametrize(("scheme", "result"), [("https", "ok"), ("http", "unknown")])
def test_doctor_sends_its_password_only_with_tls(new_cluster, pki, tmp_path, scheme, result):
    [port] = free_ports(1)
    (tmp_path / "password").write_text("secret")
    cluster = new_cluster(protocol="SASL_SSL", settings={
        "kvorum.http.listener": f"{scheme}://127.0.0.1:{port}", "kvorum.initial.user": "admin", "kvorum.initial.password.file": tmp_path / "password"})
    assert metrics_check("-b", cluster.bootstrap(), "--tls-ca", pki.cert, "--user", "admin", "--password-file", tmp_path / "password") == result


def test_doctor_finds_that_scrapes_are_refused(new_cluster, pki):
    [port] = free_ports(1)
    cluster = new_cluster(settings={"kvorum.http.listener": f"127.0.0.1:{port}", "kvorum.http.client.listener": "CLIENT",
                                    "listener.name.client.ssl.client.auth": "required"})
    assert metrics_check("-b", cluster.bootstrap(), "--tls-ca", pki.cert, "--tls-cert", pki.issue("CN=admin").pem) == "failed"
