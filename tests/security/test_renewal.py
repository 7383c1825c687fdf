"""A renewal applies to all listeners that share a file, or to none."""
import base64
import http.client
import json
import ssl
from pathlib import Path

import pytest
from brokers import free_ports
from pki import LOOPBACK, Authority
from programs import kvorum
from secured import SecuredCluster, wait_for


class Node:
    """One node whose client listener, controller listener and console share a key store and a trust store."""

    def __init__(self, cluster: SecuredCluster, home: Path, port: int):
        self.cluster, self.home, self.port = cluster, home, port

    def put(self, name: str, data: bytes) -> None:
        (self.home / "next").write_bytes(data)
        (self.home / "next").replace(self.home / name)

    def served(self) -> set[str]:
        return {ssl.get_server_certificate(("127.0.0.1", port), ca_certs=str(self.cluster.pki.cert))
                for port in (self.cluster.broker(1).port, self.port)}

    def status(self) -> str:
        result = kvorum("status", "-b", f"127.0.0.1:{self.cluster.broker(1).port}", "--tls-ca", self.cluster.pki.cert, "--user", "admin",
                        "--password-file", self.home / "password", "--timeout", "60s", "-o", "json")
        assert "rejected" not in result.stderr
        return result.stdout

    def metrics(self) -> str:
        connection = http.client.HTTPSConnection("127.0.0.1", self.port, timeout=60, context=self.cluster.pki.context())
        connection.request("GET", "/metrics", headers={"Authorization": "Basic " + base64.b64encode(b"admin:only-for-tests").decode()})
        response = connection.getresponse()
        assert response.status != 401
        return response.read().decode()


@pytest.mark.smoke
def test_a_file_that_one_listener_refuses_stays_out_of_service_on_all(new_cluster, pki, tmp_path):
    issuer = Authority(pki.dir, "CN=Issuing CA", pki)
    good, [port] = issuer.node(1), free_ports(1)
    (tmp_path / "password").write_text("only-for-tests")
    (tmp_path / "link.pem").symlink_to("node.pem")
    node = Node(new_cluster(start=False, protocol="SASL_SSL", settings={
        "ssl.keystore.location": tmp_path / "node.pem", "ssl.truststore.location": tmp_path / "ca.pem",
        "listener.name.http.ssl.keystore.location": tmp_path / "link.pem", "kvorum.ssl.reload.interval.ms": 250,
        "kvorum.http.listener": f"https://127.0.0.1:{port}", "kvorum.initial.user": "admin",
        "kvorum.initial.password.file": tmp_path / "password"}), tmp_path, port)
    right = {"node.pem": good.pem.read_bytes(), "ca.pem": pki.cert.read_bytes()}
    for name, data in right.items():
        node.put(name, data)
    node.cluster.start()
    node.cluster.wait_running()
    before = node.served()

    other, renewed = Authority(pki.dir, "CN=Other CA"), issuer.node(1)
    for name, data, reason in [
            ("node.pem", other.node(1).pem.read_bytes(), "cannot connect to another"),
            ("node.pem", renewed.pem.read_bytes().removesuffix(issuer.cert.read_bytes()), "with its intermediate CAs"),
            ("node.pem", issuer.issue("CN=node-1", ["other.test", "kvorum:node:1"]).pem.read_bytes(), "lacks the name 127.0.0.1"),
            ("node.pem", issuer.issue("CN=node-1", [*LOOPBACK, "kvorum:node:2"]).pem.read_bytes(), "belongs to another node"),
            ("node.pem", issuer.node(1, days=-1).pem.read_bytes(), "has expired"),
            ("node.pem", renewed.pem.read_bytes()[:500], "cannot load"),
            ("ca.pem", other.cert.read_bytes(), "the trust store needs its CA"),
            ("ca.pem", pki.cert.read_bytes()[:200], "cannot load")]:
        node.put(name, data)
        wait_for(lambda reason=reason: reason in (text := node.status()) and text.count("keeps its previous certificates") == 3, reason)
        assert node.served() == before, reason
        wait_for(lambda reason=reason: any(line.startswith("kvorum_certificate_refused{") and reason in line
                                           for line in node.metrics().splitlines()), "the reason in the metric")
        node.put(name, right[name])
        wait_for(lambda: (text := node.status()) and "keeps its previous" not in text, "the warning to end")

    node.put("node.pem", renewed.pem.read_bytes())
    wait_for(lambda: (now := node.served()) != before and len(now) == 1, "the new certificate on both listeners")
    assert "kvorum_certificate_refused{" not in node.metrics()


def test_a_listener_with_a_file_of_its_own_renews_alone(new_cluster, pki):
    own = pki.issue("CN=first", LOOPBACK)
    cluster = new_cluster(settings={"listener.name.client.ssl.keystore.location": own.pem, "kvorum.ssl.reload.interval.ms": 50})
    Authority(pki.dir, "CN=Other CA").node(1).pem.replace(cluster.broker(1).identity.pem)
    cluster.wait_log("event=certificate_reload_failed listener=CONTROLLER")
    pki.issue("CN=second", LOOPBACK).pem.replace(own.pem)
    cluster.wait_log("event=certificate_reloaded listener=CLIENT")
    with cluster.connect() as connection:
        assert connection.socket.getpeercert()["subject"][0][0][1] == "second"


def test_doctor_sees_that_tls_alone_is_no_login(new_cluster, pki):
    cluster = new_cluster(start=False)
    b = cluster.broker(1)
    cluster.configure(b, {"listener.security.protocol.map": "CLIENT:SSL,OPEN:SSL,CONTROLLER:SSL"})
    cluster.start()
    login = "-b", f"127.0.0.1:{b.port}", "--tls-ca", pki.cert, "--timeout", "60s"
    assert kvorum("health", "--wait", *login).returncode == 0
    results = {check["check"]: check["result"] for check in json.loads(kvorum("doctor", "-o", "json", *login).stdout)["checks"]}
    assert [results[name] for name in ("tls", "nodes", "certificates", "logins", "voters")] == ["ok", "ok", "ok", "failed", "failed"]
