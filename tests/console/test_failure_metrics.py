"""The metrics of certificates, connections and failures on secured clusters, and the log of failed console logins."""
import base64
import re
import socket
import time

import pytest
import wire
from brokers import free_ports
from layouts import LAYOUTS, jaas, password
from pki import Authority
from served import PATIENCE, ServedCluster, wait_for

pytestmark = pytest.mark.xdist_group(__name__)


def basic(user, secret=None):
    return {"Authorization": "Basic " + base64.b64encode(f"{user}:{secret or password(user)}".encode()).decode()}


def scrape(cluster):
    response = cluster.get("/metrics", headers=basic("admin"))
    assert response.status == 200, response.text
    return {name: float(value) for name, value in re.findall(r"^(\w.*) (\S+)$", response.text, re.MULTILINE)}


def days_left(cluster):
    pattern = r'kvorum_certificate_expiry_timestamp_seconds\{node_id="(\d+)",listener="(\w+)"\}'
    return {(int(m[1]), m[2]): round((value - time.time()) / 86400) for name, value in scrape(cluster).items()
            if (m := re.fullmatch(pattern, name))}


@pytest.fixture(scope="module")
def secured(tmp_path_factory):
    """One broker with mutual TLS and a SASL listener for its console. Its controllers have no listener to scrape."""
    pki = Authority(tmp_path_factory.mktemp("pki"))
    c = ServedCluster(1, tls=pki.context(), layout=LAYOUTS["separate-mtls"])
    c.pki, c.web, c.security_flags = pki, pki.node(1, days=1), c.credentials.command_flags()
    for controller in c.controllers:
        controller.write_config({})
    broker = c.broker(1)
    [port] = free_ports(1)
    broker.write_config({
        "listeners": f"LOGIN://{broker.host}:{port},SSL://{broker.host}:{broker.port}",
        "listener.security.protocol.map": "CONTROLLER:SSL,SSL:SSL,LOGIN:SASL_SSL",
        "sasl.enabled.mechanisms": "PLAIN",
        "listener.name.login.plain.sasl.jaas.config": jaas("admin", ["admin"]),
        "kvorum.http.listener": c.url(),
        "listener.name.http.ssl.keystore.location": c.web.pem,
        "kvorum.ssl.reload.interval.ms": 1000})
    with c.running():
        yield c


def test_every_certificate_has_an_expiry_that_follows_a_renewal(secured):
    assert days_left(secured).get((1, "SSL")) == 365
    expected = {(1, "SSL"): 365, (1, "LOGIN"): 365, (1, "CONTROLLER"): 365, (1, "HTTP"): 1,
                **{(node.id, "CONTROLLER"): 365 for node in secured.controllers}}
    wait_for(lambda: days_left(secured).keys() >= expected.keys(), "the controllers' certificates")
    assert days_left(secured) == expected
    secured.pki.node(1, days=90).pem.replace(secured.web.pem)
    wait_for(lambda: days_left(secured)[1, "HTTP"] == 90, "the renewed certificate")


def test_failures_and_connections_are_counted(secured):
    broker, before = secured.broker(1), scrape(secured)
    assert secured.get("/metrics", headers=basic("ghost", "wrong")).status == 401
    with socket.create_connection((broker.host, broker.port), PATIENCE) as plaintext:
        plaintext.sendall(wire.frame(18, 0, b"", 1))
        wait_for(lambda: scrape(secured)["kvorum_failed_handshakes_total"] > before["kvorum_failed_handshakes_total"], "the failure")
    clients = [broker.connect(PATIENCE, "stranger") for _ in range(20)]
    for client in clients:
        client.produce("orders", 0, wire.batch([b"x"]))
    after = scrape(secured)
    for client in clients:
        client.close()
    grown = {name: value - before.get(name, 0) for name, value in after.items()}
    assert grown["kvorum_failed_logins_total"] >= 1
    assert grown["kvorum_denials_total"] == 20
    assert grown['kafka_network_requestmetrics_errorspersec{request="Produce",error="TOPIC_AUTHORIZATION_FAILED"}'] == 20
    assert min(grown["kvorum_connections_accepted_total"], after["kvorum_connections"]) > 20
    wait_for(lambda: scrape(secured)["kvorum_connections"] < 20, "the closed connections")


def test_each_failed_console_login_is_logged(secured):
    for i in range(5):
        assert secured.get("/metrics", headers=basic(f"guess-{i}", "wrong")).status == 401
    wait_for(lambda: re.findall(r'http_login_failed user="guess-(\d)" host=127', secured.log()) == list("01234"), "five lines", 30)
