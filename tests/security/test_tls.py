"""A TLS listener: data, client certificates, reloading and secrets."""
import os
import socket
import ssl
import struct
from pathlib import Path

import pytest
import wire
from pki import PASSWORD, Authority
from programs import kvorum
from secured import wait_for

pytestmark = pytest.mark.xdist_group(__name__)

DESCRIBE_CONFIGS, BROKER_RESOURCE = 32, b"\4"


def is_served(cluster, **options):
    try:
        with cluster.connect(**options) as connection:
            return connection.api_versions()[0] == 0
    except (ssl.SSLError, ConnectionError, wire.Closed):
        return False


def context_for(pki, version):
    context = pki.context()
    context.minimum_version = context.maximum_version = version
    return context


@pytest.fixture(scope="module")
def cluster(new_module_cluster):
    return new_module_cluster(peers="PLAINTEXT", settings={"ssl.key.password": PASSWORD, "ssl.client.auth": "requested"})


@pytest.mark.parametrize("version", [ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3])
def test_pipelined_data_survives_a_full_socket(cluster, pki, version):
    topic = version.name
    batches = [wire.batch([os.urandom(size)]) for size in (1, 16250, 16384, 70000, 300000, 5)]
    with cluster.connect(context=context_for(pki, version)) as connection:
        assert connection.create_topic(topic)[0] == 0
        wait_for(lambda: connection.end_offset(topic, 0)[0] == 0, "a leader")
        first = connection.number
        for batch in batches:
            connection.send_produce(topic, 0, batch, timeout_ms=60000)
        connection.number = first
        for offset in range(len(batches)):
            connection.number += 1
            assert connection.receive_produce() == (0, offset)
        # Ranges above and below the size at which they are streamed; together more than the sockets hold.
        limits = [1 << 20, 110000] * 30
        connection.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1 << 17)
        first = connection.number
        for limit in limits:
            partitions = wire.array([wire.string(topic) + wire.array([struct.pack(">iqi", 0, 0, limit)])])
            connection.send(wire.FETCH, 4, struct.pack(">iiiib", -1, 0, 0, limit, 0) + partitions)
        assert is_served(cluster)
        connection.number = first
        for limit in limits:
            connection.number += 1
            response = connection.receive().data
            assert all(batch[16:] in response for batch in batches[:4 if limit < 1 << 20 else None])


def test_records_that_arrive_in_pieces_and_a_corrupt_one(cluster, pki):
    incoming, outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()
    session = pki.context().wrap_bio(incoming, outgoing, server_hostname="localhost")
    request = struct.pack(">ihhih", 10, wire.API_VERSIONS, 0, 7, -1)
    with socket.create_connection(("127.0.0.1", cluster.broker(1).port), 60) as raw:
        raw.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)

        def complete(step):
            while True:
                try:
                    return step()
                except ssl.SSLWantReadError:
                    for byte in outgoing.read():
                        raw.send(bytes([byte]))
                    assert incoming.write(raw.recv(65536))
        complete(session.do_handshake)
        session.write(request)
        assert complete(lambda: session.read(65536))[4:10] == struct.pack(">ih", 7, 0)
        session.write(request)
        record = outgoing.read()
        raw.sendall(record[:-1] + bytes([record[-1] ^ 1]))
        with pytest.raises(ssl.SSLError, match="BAD_RECORD_MAC"):
            complete(session.read)


def test_plaintext_and_silent_clients_are_closed_and_logged(new_cluster):
    cluster = new_cluster(settings={"kvorum.ssl.handshake.timeout.ms": 300})

    def is_logged():
        with wire.Connection(cluster.broker(1).port) as connection, pytest.raises((wire.Closed, ConnectionError)):
            connection.api_versions()
        return "Set the client's security.protocol" in cluster.log()
    with wire.Connection(cluster.broker(1).port) as silent:
        assert silent.closed(60)
    cluster.wait_log("longer than kvorum.ssl.handshake.timeout.ms")
    wait_for(is_logged, "the remedy in the log")


def test_an_abandoned_handshake_is_not_logged_but_a_rejected_one_is(new_cluster, pki, tmp_path):
    cluster = new_cluster()
    for version in ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3:
        hello = ssl.MemoryBIO()
        with pytest.raises(ssl.SSLWantReadError):
            context_for(pki, version).wrap_bio(ssl.MemoryBIO(), hello, server_hostname="localhost").do_handshake()
        with socket.create_connection(("127.0.0.1", cluster.broker(1).port), 60) as raw:
            raw.sendall(hello.read())
            raw.shutdown(socket.SHUT_WR)
            while raw.recv(65536):
                pass
    for _ in range(10):
        assert kvorum("topic", "ls", "-b", ",".join([cluster.bootstrap()] * 3), "--tls-ca", pki.cert).returncode == 0
    assert "tls_handshake_failed" not in cluster.log()
    assert kvorum("topic", "ls", "-b", cluster.bootstrap(), "--tls-ca", Authority(tmp_path, "CN=Other CA").cert).returncode == 5
    cluster.wait_log("tls_handshake_failed")
    assert "unknown ca" in cluster.log()


def test_a_requested_certificate_is_optional_but_verified(cluster, pki):
    assert is_served(cluster)
    assert not is_served(cluster, identity=Authority(pki.dir).issue("CN=alice"))


@pytest.mark.smoke
def test_a_required_certificate_names_the_principal(new_cluster, pki):
    cluster = new_cluster(settings={
        "listener.name.client.ssl.client.auth": "required", "ssl.principal.mapping.rules": "RULE:^CN=(.*?),OU=Apps.*$/$1/L",
        "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users": "User:alice"})
    assert not is_served(cluster, identity=pki.issue("CN=alice\nforged"))
    cluster.wait_log("gives no name")
    assert "\nforged" not in cluster.log()
    assert not is_served(cluster)
    assert not is_served(cluster, identity=pki.issue("CN=alice,OU=Apps", days=-1))
    assert not is_served(cluster, identity=Authority(pki.dir).issue("CN=alice,OU=Apps"))
    for name, error in (("Alice", 0), ("Bob", 29)):  # TOPIC_AUTHORIZATION_FAILED
        with cluster.connect(identity=pki.issue(f"CN={name},OU=Apps,O=Example")) as connection:
            assert connection.create_topic(name)[0] == error


def test_versions_and_suites_can_be_restricted(new_cluster, pki):
    cluster = new_cluster(settings={"ssl.enabled.protocols": "TLSv1.2,TLSv1.1",
                                    "ssl.cipher.suites": "TLS_AES_128_GCM_SHA256, TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384"})
    assert not is_served(cluster, context=context_for(pki, ssl.TLSVersion.TLSv1_3))
    with cluster.connect() as connection:
        assert connection.socket.cipher()[0] == "ECDHE-ECDSA-AES256-GCM-SHA384"


def test_stores_reload_and_status_warns_of_expiry(new_cluster, pki):
    expiring, other_ca = pki.node(1, days=3), Authority(pki.dir, "CN=Other CA")
    trust = expiring.write("trust.pem", pki.cert.read_bytes())
    cluster = new_cluster(settings={"ssl.keystore.location": expiring.pem, "listener.name.client.ssl.truststore.location": trust,
                                    "ssl.client.auth": "requested", "kvorum.ssl.reload.interval.ms": 50})
    assert "listener CLIENT on node 1 expires within 3 days" in str(cluster.status()["warnings"])
    cluster.wait_log("event=certificate_expiring")
    with cluster.connect() as old:
        expiring.pem.write_text("half a file")
        cluster.wait_log("event=certificate_reload_failed listener=CLIENT")
        assert is_served(cluster)
        renewed = pki.node(1)
        renewed.pem.replace(expiring.pem)
        wait_for(lambda: not cluster.status()["warnings"], "the renewed certificate")
        with cluster.connect() as new:
            assert int(new.socket.getpeercert()["serialNumber"], 16) == renewed.certificate.serial_number
        other_ca.cert.replace(trust)
        wait_for(lambda: is_served(cluster, identity=other_ca.issue("CN=alice")), "the new trust store")
        assert not is_served(cluster, identity=pki.issue("CN=alice"))
        assert old.api_versions()[0] == 0


def test_a_worse_certificate_is_not_reloaded(new_cluster, pki):
    own = pki.node(1).pem
    cluster = new_cluster(settings={"listener.name.client.ssl.keystore.location": own, "kvorum.ssl.reload.interval.ms": 50})
    for worse, reason in ((pki.node(1, days=-1), "has expired"), (pki.node(1, valid_in_seconds=86400), "is not valid yet"),
                          (pki.issue("CN=node-1", ["other.test", "kvorum:node:1"]), "lacks the name 127.0.0.1")):
        worse.pem.replace(own)
        text = f"the new certificate {reason}"
        wait_for(lambda text=text: f"CLIENT keeps its previous certificates: {text}" in str(cluster.status()["warnings"]), reason)
        cluster.wait_log(f'event=certificate_reload_failed listener=CLIENT why="{text}')
        assert is_served(cluster)
    assert "event=certificate_reloaded" not in cluster.log()
    early = pki.node(1, valid_in_seconds=2)
    early.pem.replace(own)
    cluster.wait_log("event=certificate_reloaded listener=CLIENT")
    with cluster.connect() as connection:
        assert int(connection.socket.getpeercert()["serialNumber"], 16) == early.certificate.serial_number
    assert not cluster.status()["warnings"]


def test_status_names_an_expired_certificate_until_it_is_replaced(new_cluster, pki):
    expired = pki.node(2, days=-1).pem
    cluster = new_cluster(nodes=3, start=False, settings={"kvorum.ssl.reload.interval.ms": 50})
    cluster.configure(cluster.broker(2), {"listener.name.client.ssl.keystore.location": expired})
    cluster.start()
    cluster.wait_running()
    assert "listener CLIENT on node 2 has expired" in str(cluster.status()["warnings"])

    def status():
        return kvorum("status", "--tls-ca", pki.cert, "-b", f"127.0.0.1:{cluster.broker(1).port}")
    wait_for(lambda: "(TLS failed: its certificate was rejected: certificate has expired)" in status().stdout, "the reason")
    pki.node(2).pem.replace(expired)
    wait_for(lambda: status().returncode == 0 and not cluster.status()["warnings"], "the renewed certificate")


def test_an_open_peer_port_is_reported(cluster):
    cluster.wait_log("admits nodes without authentication")
    result = kvorum("status", "-b", f"127.0.0.1:{cluster.broker(1).open_port}")
    assert "listener CONTROLLER on node 1 admits nodes" in result.stdout + result.stderr


def test_passwords_are_not_described(cluster):
    with cluster.connect() as connection:
        resource = BROKER_RESOURCE + wire.string("1") + struct.pack(">i", -1)
        response = connection.call(DESCRIBE_CONFIGS, 1, wire.array([resource]) + b"\1").data
    assert wire.string("ssl.key.password") + wire.string(None) in response
    assert PASSWORD.encode() not in response


def test_metadata_is_private_also_in_an_older_directory(new_cluster):
    cluster = new_cluster()
    metadata = Path(cluster.broker(1).dir, "__cluster_metadata-0")
    assert cluster.stop(60)
    assert {path.stat().st_mode & 0o777 for path in metadata.iterdir()} == {0o600}
    metadata.chmod(0o755)
    cluster.start()
    cluster.wait_running()
    assert metadata.stat().st_mode & 0o777 == 0o700
