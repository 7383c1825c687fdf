"""Admin clients on the controller listener, and stores and limits that change while a node runs."""
import socket
import ssl
from pathlib import Path

import pytest
import wire
from cryptography.x509.oid import ExtendedKeyUsageOID
from layouts import jaas, password
from pki import LOOPBACK, PASSWORD, Authority, Identity
from programs import kvorum
from schema_client import Client, errors
from secured import SecuredCluster, wait_for

CLUSTER_AUTHORIZATION_FAILED, UNSUPPORTED_SASL_MECHANISM = 31, 33
KEYSTORE = "listener.name.client.ssl.keystore."


def admin(cluster: SecuredCluster, *words: object):
    return kvorum(*words, "-b", f"127.0.0.1:{cluster.broker(1).open_port}")


def served(cluster: SecuredCluster) -> str:
    with cluster.connect() as connection:
        return connection.socket.getpeercert()["subject"][0][0][1]


def test_the_controller_listener_names_admins_by_their_certificate(new_cluster, pki):
    cluster = new_cluster(settings={"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
                                    "super.users": "User:root;User:ANONYMOUS", "kvorum.peer.tls.mode": "connect",
                                    "ssl.principal.mapping.rules": "RULE:^CN=(.*)$/$1/"})
    port = cluster.broker(1).controller_port

    def describe(identity: Identity | None) -> dict:
        with cluster.connect(identity=identity, port=port) as connection:
            return connection.request("DescribeCluster", endpoint_type=2)

    response = describe(pki.issue("CN=root", usage=ExtendedKeyUsageOID.CLIENT_AUTH))
    assert (response["controller_id"], [b["port"] for b in response["brokers"]]) == (1, [port])
    assert errors(describe(pki.issue("CN=alice"))) == {CLUSTER_AUTHORIZATION_FAILED}
    # None of these may become ANONYMOUS.
    for identity in (None, pki.issue("O=unmapped"), Authority(pki.dir).issue("CN=root"),
                     pki.issue("CN=root", usage=ExtendedKeyUsageOID.CODE_SIGNING)):
        with pytest.raises((ssl.SSLError, ConnectionError, wire.Closed)):
            describe(identity)
    with wire.Connection(port) as plaintext, pytest.raises((ConnectionError, wire.Closed)):
        plaintext.request("DescribeCluster", endpoint_type=2)


@pytest.mark.parametrize("mechanisms", ["PLAIN", "unknown"])
def test_the_controller_listener_needs_a_login(new_cluster, mechanisms):
    cluster = new_cluster(peers="SASL_PLAINTEXT", settings={
        "sasl.mechanism.controller.protocol": "PLAIN", "listener.name.controller.sasl.enabled.mechanisms": mechanisms,
        "listener.name.controller.plain.sasl.jaas.config": jaas("node", ["node", "admin"])})
    port = cluster.broker(1).controller_port
    with wire.Connection(port) as connection, pytest.raises((ConnectionError, wire.Closed)):
        connection.request("DescribeCluster", endpoint_type=2)
    if mechanisms == "PLAIN":
        with Client(port, "admin", password("admin")) as connection:
            assert connection.request("DescribeCluster", endpoint_type=2)["controller_id"] == 1
    else:
        with wire.Connection(port) as connection:
            assert errors(connection.request("SaslHandshake", mechanism="PLAIN")) == {UNSUPPORTED_SASL_MECHANISM}


def test_kvorum_on_a_controller_port_says_what_is_wrong(new_cluster):
    cluster = new_cluster(peers="PLAINTEXT")
    address = f"127.0.0.1:{cluster.broker(1).controller_port}"
    for words in (["topic", "ls"], ["consume", "t"]):
        result = kvorum(*words, "-b", address, "--timeout", "1s")
        assert result.returncode > 0 and "controller" in result.stderr, result


def test_stores_change_and_outlast_a_restart(new_cluster, pki):
    cluster = new_cluster()
    store = pki.issue("CN=next", LOOPBACK).pkcs12()
    for location, secret, why in ((store, "not-the-password", "password"), ("/absent", PASSWORD, "/absent"),
                                  (pki.issue("CN=elsewhere", ["other.test"]).pkcs12(), PASSWORD, "127.0.0.1"),
                                  (pki.issue("CN=old", LOOPBACK, days=-1).pkcs12(), PASSWORD, "expired")):
        result = admin(cluster, "config", "set", "broker", 1, f"{KEYSTORE}location={location}", f"{KEYSTORE}password={secret}")
        assert result.returncode != 0 and why in result.stderr and secret not in result.stderr, result
    assert served(cluster) == "node-1"

    with cluster.connect() as earlier:
        result = admin(cluster, "config", "set", "broker", 1, f"{KEYSTORE}location={store}", f"{KEYSTORE}password={PASSWORD}")
        assert result.returncode == 0, result
        wait_for(lambda: served(cluster) == "next", "the new certificate")
        assert not errors(earlier.request("Metadata"))
    described = admin(cluster, "config", "get", "broker", 1).stdout
    segment = next(Path(cluster.broker(1).dir).glob("__cluster_metadata*/*.log"))
    dumped = kvorum("log", "dump", "--deep", segment).stdout
    assert str(store) in described and str(store) in dumped
    assert PASSWORD not in result.stdout + described + dumped + cluster.log()

    cluster.broker(1).kill()
    cluster.broker(1).start()
    cluster.wait_running()
    wait_for(lambda: served(cluster) == "next", "the new certificate after a restart")
    assert admin(cluster, "config", "unset", "broker", 1, f"{KEYSTORE}location", f"{KEYSTORE}password").returncode == 0
    wait_for(lambda: served(cluster) == "node-1", "the certificate of the settings")


def test_limits_by_address(new_cluster):
    cluster = new_cluster(settings={"max.connections.per.ip": 1, "max.connections.per.ip.overrides": "127.0.0.1:100,127.0.0.3:100"})

    def connect(source: str) -> wire.Connection | None:
        connection = wire.Connection(cluster.broker(1).open_port)
        connection.socket.close()
        connection.socket = socket.create_connection(("127.0.0.1", cluster.broker(1).open_port), 60, (source, 0))
        try:
            connection.request("Metadata")
        except (ConnectionError, wire.Closed):
            connection.close()
            return None
        return connection

    def connects(source: str) -> bool:
        connection = connect(source)
        if connection:
            connection.close()
        return connection is not None

    with connect("127.0.0.2"):
        assert not connects("127.0.0.2")
    assert admin(cluster, "quota", "set", "ip:127.0.0.3", "connections=1").returncode == 0
    assert admin(cluster, "quota", "ls").stdout.split()[-6:] == ["127.0.0.3", "-", "-", "-", "-", "1"]
    wait_for(lambda: not connects("127.0.0.3"), "the rate to be used up")
    cluster.wait_log("limit=connection_rate")
    assert admin(cluster, "quota", "rm", "ip:127.0.0.3").returncode == 0
    assert all(connects("127.0.0.3") for _ in range(20))
