"""The addresses that the listener binds, and the one that ACLs see."""
import contextlib
import http.client
import socket

import pytest
from brokers import Cluster, free_ports
from layouts import LAYOUTS
from programs import KVORUM, UNSHARE, kvorum
from schema_client import Client
from served import PATIENCE, wait_for

pytestmark = pytest.mark.xdist_group(__name__)

STATUS = 32000
INSIDE, OUTSIDE = "127.0.0.6", "127.0.0.5"


def get(port, path, source, target="127.0.0.1", headers=None):
    def attempt():
        with contextlib.closing(http.client.HTTPConnection(target, port, PATIENCE, (source, 0))) as connection:
            connection.request("GET", path, headers=headers or {})
            response = connection.getresponse()
            return response.status != 503 and (response.status, response.read().decode())
    return wait_for(attempt, path)


@pytest.fixture(scope="module")
def cluster():
    """The console of broker 1 reads three partitions that three brokers lead. Clients connect from 127.0.0.1."""
    settings = {"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "kvorum.reserve.bytes": 1 << 20,
                "allow.everyone.if.no.acl.found": "true", "broker.session.timeout.ms": 60000}
    c = Cluster(KVORUM, 3, settings, layout=LAYOUTS["separate-plaintext"])
    [c.http_port] = free_ports(1)
    c.broker(1).write_config(settings | {"kvorum.http.listener": f"0.0.0.0:{c.http_port}", "kvorum.http.client.listener": "PLAINTEXT"})

    def admin(words, **options):
        done = kvorum(*words.split(), "-b", c.bootstrap(), "--timeout", PATIENCE, **options)
        assert done.returncode == 0, done

    try:
        c.start()
        admin("health --wait")
        with Client(c.broker(1).port) as client:
            wait_for(lambda: len(client.request("Metadata", topics=[])["brokers"]) == 3, "three brokers")
        admin("topic create denied allowed -p 3 -r 1")
        for topic in "denied", "allowed":
            for partition in range(3):
                admin(f"produce {topic} -p {partition}", input="secret\n")
        admin("acl allow User:* read topic:denied")
        admin(f"acl deny User:* read topic:denied --host {OUTSIDE}")
        admin(f"acl allow User:* read topic:allowed --host {INSIDE}")
        for b in c.brokers:
            with Client(b.port) as client:
                wait_for(lambda client=client: client.request("Metadata", topics=[{"name": "allowed"}])["topics"][0]["error_code"], "the ACLs")
        yield c
    finally:
        c.remove()


@pytest.mark.parametrize("topic", ["denied", "allowed"])
def test_host_acls_see_the_browser(cluster, topic):
    path = f"/api/v1/records?topic={topic}"
    status, text = get(cluster.http_port, path, INSIDE)
    assert (status, text.count("secret")) == (200, 3)
    for partition in range(3):
        status, text = get(cluster.http_port, f"{path}&partition={partition}", OUTSIDE, headers={"X-Forwarded-For": INSIDE})
        assert (status, text.count("secret")) == (403, 0)


@pytest.mark.parametrize(("node", "signature"), [(1, b"0" * 64), (2, b"0" * 64), (101, b""), (77, b"0" * 64)])
def test_a_client_cannot_claim_an_address(cluster, node, signature):
    visitor = bytes([8, node, 18, len(INSIDE)]) + INSIDE.encode() + bytes([26, len(signature)]) + signature
    with Client(cluster.broker(2).port) as client:
        client.send(STATUS, 0, b"\xf2\x01" + bytes([len(visitor)]) + visitor)
        assert client.closed(PATIENCE)


def need_ipv6():
    with socket.socket(socket.AF_INET6) as probe:
        try:
            probe.bind(("::1", 0))
        except OSError:
            pytest.skip("this machine has no IPv6")


def test_a_wildcard_binds_both_families(cluster):
    need_ipv6()
    assert get(cluster.http_port, "/livez", "::1", target="::1")[0] == 200


@pytest.mark.parametrize(("name", "address"), [("six.test", "::1"), ("both.test", "127.0.0.1")])
def test_a_name_binds_its_address(tmp_path, name, address):
    need_ipv6()
    hosts = tmp_path / "hosts"
    hosts.write_text("::1 six.test both.test\n127.0.0.1 localhost both.test\n")
    with_hosts = [*UNSHARE, "--mount", "env", "RESOLV_MULTI=on",
                  "sh", "-ec", 'mount --bind "$0" /etc/hosts; exec "$@"', str(hosts)]
    console, registry = free_ports(2)
    c = Cluster(KVORUM, 1, {"kvorum.http.listener": f"{name}:{console}", "kvorum.registry.listener": f"{name}:{registry}",
                            "kvorum.reserve.bytes": 1 << 20}, wrap=lambda _: with_hosts)
    try:
        c.start()
        assert kvorum("health", "--wait", "-b", c.bootstrap(), "--timeout", PATIENCE).returncode == 0
        for port, path in (console, "/readyz"), (registry, "/subjects"):
            assert get(port, path, address, target=address, headers={"Host": f"{name}:{port}"})[0] == 200
    finally:
        c.remove()
