"""Secured clusters on loopback."""
import json

import wire
from admin_command import without_space_warning
from brokers import Cluster, free_ports
from load import wait_until
from programs import KVORUM, kvorum


def wait_for(condition, what, seconds=90):
    """Returns the first true result."""
    return wait_until(what, condition, seconds, 0.03)


class SecuredCluster(Cluster):
    """Each broker has the listener CLIENT with the given protocol (port), the plaintext listener OPEN (open_port), and
    CONTROLLER with the protocol peers. Its certificate is broker.identity."""

    def __init__(self, pki, nodes=1, protocol="SSL", peers="SSL", settings=None):
        super().__init__(KVORUM, nodes)
        self.pki, self.protocol, self.peers, self.settings = pki, protocol, peers, settings or {}
        ports = free_ports(3 * nodes)
        for b in self.brokers:
            b.port, b.open_port, b.controller_port = ports.pop(), ports.pop(), ports.pop()
            b.identity = pki.node(b.id)
        for b in self.brokers:
            self.configure(b)

    def configure(self, b, settings=None):
        """Takes effect at the broker's next start."""
        b.write_config({
            "listeners": f"CLIENT://{b.host}:{b.port},OPEN://{b.host}:{b.open_port},CONTROLLER://{b.host}:{b.controller_port}",
            "listener.security.protocol.map": f"CLIENT:{self.protocol},OPEN:PLAINTEXT,CONTROLLER:{self.peers}",
            "ssl.keystore.location": b.identity.pem,
            "ssl.truststore.location": self.pki.cert,
            "kvorum.bootstrap.delay.ms": 0,
            "kvorum.reserve.bytes": 1 << 20,
            "offsets.topic.num.partitions": 3,
            **self.settings, **(settings or {})})

    def __enter__(self):
        return self

    def __exit__(self, *_):
        crashed = [b.id for b in self.brokers if b.process and b.process.poll() not in (None, 0, 2, -9)]
        for b in self.brokers:
            if b.process:
                print(f"--- node {b.id}\n{self.log(b.id)[-4000:]}")  # pytest shows it after a failure
        self.remove()
        assert not crashed

    def log(self, node=1):
        return self.broker(node).read_log(errors="replace")

    def wait_log(self, text, node=1):
        wait_for(lambda: text in self.log(node), f"{text} in the log of node {node}")

    def wait_running(self, *nodes):
        def running(b):
            assert b.alive(), self.log(b.id)
            return kvorum("health", "--local", "--quiet", "-b", f"{b.host}:{b.open_port}", "--timeout", "1s").returncode == 0
        for b in [self.broker(n) for n in nodes] or self.brokers:
            wait_for(lambda b=b: running(b), f"node {b.id} to run")

    def status(self, node=1):
        """`kvorum status` through the plaintext listener, without warnings about the test machine's own disk."""
        return without_space_warning(json.loads(kvorum("status", "-o", "json", "-b", f"127.0.0.1:{self.broker(node).open_port}").stdout or "{}"))

    def connect(self, node=1, identity=None, context=None, port=None):
        """A wire.Connection to CLIENT, after the TLS handshake if there is one."""
        connection = wire.Connection(port or self.broker(node).port, timeout=60)
        if self.protocol.endswith("SSL"):
            connection.socket = (context or self.pki.context(identity)).wrap_socket(connection.socket, server_hostname="localhost")
        return connection
