"""Secured clusters with Kafka's own settings form and replicate, and admit no client as a node."""
import contextlib
import json
import signal
import socket
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest
from brokers import Broker, Cluster, free_ports
from layouts import LAYOUTS
from pki import Authority, Identity
from programs import KVORUM, check_config, kvorum
from secured import wait_for

Settings = dict[str, object]
MAP = "listener.security.protocol.map"
HOST_CHECK = "ssl.endpoint.identification.algorithm"
NO_HOST = "alice" * 13  # too long for a DNS label, so no query is sent
AUTHORIZER = {"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer"}
MODULES = {"PLAIN": "plain.PlainLoginModule", "SCRAM-SHA-256": "scram.ScramLoginModule", "SCRAM-SHA-512": "scram.ScramLoginModule"}


class Nodes(Cluster):
    """Three voters, or controller 101 and three brokers. Brokers replicate through INTERNAL, and the test uses the
    plaintext listener OPEN."""

    def __init__(self, separate: bool, controller: str, internal: str, settings: Callable[[Broker], Settings]) -> None:
        super().__init__(KVORUM, layout=LAYOUTS["separate-plaintext" if separate else "combined-plaintext"])
        del self.separate_controllers[1:]
        self.protocols, self.settings = f"OPEN:PLAINTEXT,CONTROLLER:{controller},INTERNAL:{internal}", settings
        self.internal = dict(zip((1, 2, 3), free_ports(3)))
        self.topics = 0

    def run(self, node_id: int, settings: Settings | None = None) -> None:
        """Starts or restarts the node."""
        b = self.broker(node_id)
        if b.process:
            b.kill(signal.SIGTERM)
        ports = {"OPEN": b.port, "INTERNAL": self.internal[b.id]} if "broker" in b.roles else {}
        ports |= {"CONTROLLER": b.controller_port} if "controller" in b.roles else {}
        b.write_config({"listeners": ",".join(f"{name}://{b.host}:{port}" for name, port in ports.items()), MAP: self.protocols,
                        "inter.broker.listener.name": "INTERNAL", "kvorum.bootstrap.delay.ms": 0, "kvorum.reserve.bytes": 1 << 20,
                        **self.settings(b), **(settings or {})})
        b.start()

    def run_all(self) -> None:
        for b in self.nodes:
            self.run(b.id)

    def log(self, node_id: int) -> str:
        return self.broker(node_id).read_log(errors="replace")

    def wait_log(self, node_id: int, text: str) -> None:
        wait_for(lambda: text in self.log(node_id), f"{text} in the log of node {node_id}", 40)

    def admin(self, *words: str, node_id: int = 1, **options: str) -> tuple[int, str]:
        done = kvorum(*words, *self.admin_flags([self.broker(node_id)]), **options)
        return done.returncode, done.stdout

    def status(self, node_id: int = 1) -> str:
        return json.dumps(json.loads(self.admin("status", "-o", "json", node_id=node_id)[1] or "{}"))

    def replicates(self, replicas: int = 3) -> None:
        """A record reaches every replica of a new topic."""
        def created() -> bool:
            assert all(b.alive() for b in self.nodes if b.process)
            self.topics += 1
            return self.admin("topic", "create", f"t{self.topics}", "--partitions", "3", "-r", str(replicas),
                              "--config", f"min.insync.replicas={replicas}", "--timeout", "2s")[0] == 0
        wait_for(created, f"{replicas} brokers", 40)
        assert self.admin("produce", f"t{self.topics}", "--timeout", "40s", input="value\n")[0] == 0


@pytest.fixture
def nodes() -> Iterator[type[Nodes]]:
    made = []

    def make(*arguments: object) -> Nodes:
        made.append(Nodes(*arguments))
        return made[-1]
    yield make
    for cluster in made:
        for b in (b for b in cluster.nodes if b.process):
            print(f"--- node {b.id}\n{cluster.log(b.id)[-3000:]}")  # pytest shows it after a failure
        crashed = [b.id for b in cluster.nodes if b.process and b.process.poll() not in (None, 0)]
        cluster.remove()
        assert not crashed


def entry(user: str, password: str, mechanism: str = "PLAIN", **users: str) -> str:
    admitted = "".join(f' user_{name}="{secret}"' for name, secret in users.items())
    return f'org.apache.kafka.common.security.{MODULES[mechanism]} required username="{user}" password="{password}"{admitted};'


def login(listener: str, user: str, password: str, mechanism: str = "PLAIN", **users: str) -> Settings:
    kind = "controller" if listener == "controller" else "inter.broker"
    return {f"sasl.mechanism.{kind}.protocol": mechanism, f"listener.name.{listener}.sasl.enabled.mechanisms": mechanism,
            f"listener.name.{listener}.{mechanism.lower()}.sasl.jaas.config": entry(user, password, mechanism, **users)}


def stores(pki: Authority, identity: Identity) -> Settings:
    return {"ssl.keystore.location": identity.pem, "ssl.truststore.location": pki.cert, "ssl.client.auth": "required"}


# ---- SASL

@pytest.mark.smoke
def test_only_a_node_user_with_the_right_password_joins(nodes: type[Nodes]) -> None:
    users = {"n1": "one", "n2": "two", "n3": "three", "n101": "ctl", "alice": "s3cret"}
    common = {**AUTHORIZER, "super.users": "User:ANONYMOUS;User:n1;User:n2;User:n3;User:n101"}
    cluster = nodes(True, "SASL_PLAINTEXT", "SASL_PLAINTEXT", lambda b: {
        **common, **login("controller", f"n{b.id}", users[f"n{b.id}"], **users), **login("internal", "all", "pw", "SCRAM-SHA-512")})
    for node_id in (101, 1, 2):
        cluster.run(node_id)
    cluster.run(3, login("controller", "alice", "s3cret", **users))
    cluster.replicates(2)
    cluster.wait_log(101, 'event=peer_login_failed peer=3 user="alice"')
    cluster.wait_log(3, "the SASL login on listener CONTROLLER failed")
    wait_for(lambda: "the SASL login on listener CONTROLLER failed" in cluster.status(3), "the reason in status")
    assert "event=registered" not in cluster.log(3)
    cluster.run(3, login("internal", "all", "wrong", "SCRAM-SHA-512"))
    cluster.wait_log(3, "the SASL login on listener INTERNAL failed")
    wait_for(lambda: "cannot replicate from" in (shown := cluster.status()) and "advertised.listeners" not in shown,
             "the login alone to be blamed", 40)
    cluster.run(3)
    cluster.replicates()
    assert not any("s3cret" in cluster.log(b.id) for b in cluster.nodes)


def test_bitnamis_variables_and_a_rolling_move_to_sasl(nodes: type[Nodes]) -> None:
    cluster = nodes(False, "PLAINTEXT", "PLAINTEXT", lambda b: {})
    cluster.run_all()
    cluster.replicates()
    cluster.protocols = "OPEN:PLAINTEXT,CONTROLLER:SASL_PLAINTEXT,INTERNAL:SASL_PLAINTEXT"
    cluster.settings = lambda b: {"controller.password": "one", "inter.broker.password": "two", "client.users": "user",
                                  "client.passwords": "three", "sasl.mechanism.controller.protocol": "PLAIN",
                                  "sasl.mechanism.inter.broker.protocol": "SCRAM-SHA-256"}
    for step in ({"kvorum.peer.sasl.mode": "accept"}, {}):
        for node_id in (3, 2, 1):
            cluster.run(node_id, step)
            cluster.replicates()
        wait_for(lambda step=step: ("without authentication" in cluster.status()) == bool(step), "the warning to follow the mode")
    cluster.run(3, {MAP: "OPEN:PLAINTEXT,CONTROLLER:PLAINTEXT,INTERNAL:PLAINTEXT"})
    wait_for(lambda: "requires a SASL login on listener CONTROLLER, and node 3 has none" in cluster.status(), "the reason in status")


def test_sasl_ssl_from_a_jaas_file_needs_no_bound_certificates(nodes: type[Nodes], pki: Authority, tmp_path: Path) -> None:
    jaas = tmp_path / "jaas.conf"
    jaas.write_text("KafkaServer {\r\n" + entry("node", "pw", node="pw", alice="other") + "\r\n};\r\n")
    cluster = nodes(True, "SASL_SSL", "SASL_SSL", lambda b: {
        **stores(pki, pki.issue(f"CN=n{b.id}", ["127.0.0.1"])), "kvorum.sasl.jaas.file": jaas, "sasl.enabled.mechanisms": "PLAIN"})
    for node_id in (101, 1, 2):
        cluster.run(node_id)
    cluster.run(3, login("controller", "node", "wrong"))
    cluster.wait_log(3, "the SASL login on listener CONTROLLER failed")
    cluster.run(3)
    cluster.replicates()


def test_bound_certificates_outlast_a_failed_login_unless_it_is_required(nodes: type[Nodes], pki: Authority) -> None:
    cluster = nodes(False, "SASL_SSL", "PLAINTEXT", lambda b: {**stores(pki, pki.node(b.id)), **login("controller", "node", f"pw{b.id}")})
    cluster.run_all()
    cluster.replicates()
    assert "admits this node without a login, although the SASL login" in cluster.status()
    cluster.run(3, {"kvorum.peer.sasl.mode": "require"})
    wait_for(lambda: "fails: the SASL login on listener CONTROLLER failed" in cluster.status(), "the reason in status")


SINGLE = {"node.id": 1, "listeners": "A://localhost:9092,CONTROLLER://localhost:9093", MAP: "A:PLAINTEXT,CONTROLLER:SASL_PLAINTEXT",
          "controller.quorum.voters": "1@localhost:9093"}
SEVERAL = {**SINGLE, "controller.quorum.voters": "1@localhost:9093,2@localhost:9095,3@localhost:9097"}


@pytest.mark.parametrize("settings,code,message", [
    (SINGLE, 0, "admits no other node"),
    ({**SINGLE, "sasl.mechanism.controller.protocol": "GSSAPI"}, 0, "admits no other node"),
    (SEVERAL, 2, "Set listener.name.controller.plain.sasl.jaas.config="),
    ({**SEVERAL, **login("controller", "node", "")}, 2, "no user name and password"),
    ({**SEVERAL, **login("controller", "node", "${env:PW}")}, 2, "placeholder is not expanded"),
    ({**SEVERAL, "sasl.mechanism.controller.protocol": "OAUTHBEARER"}, 2, "Set it to PLAIN, SCRAM-SHA-256 or SCRAM-SHA-512"),
    ({**SEVERAL, "listener.name.controller.plain.sasl.jaas.config": 'x required password="s3cret"'}, 2, "line 1"),
    ({**SEVERAL, "controller.password": "s3cret", "kvorum.peer.users": "n2"}, 2, "must list principals"),
    ({**SEVERAL, MAP: "A:PLAINTEXT,CONTROLLER:PLAINTEXT", "kvorum.peer.sasl.mode": "require"}, 2, "has no SASL"),
    ({**SEVERAL, "listeners": "CONTROLLER://localhost:9093", "process.roles": "controller", "controller.password": "s3cret",
      "security.inter.broker.protocol": "SASL_SSL"}, 0, ""),
])
def test_settings(settings: Settings, code: int, message: str, tmp_path: Path) -> None:
    result = check_config({"log.dirs": tmp_path, **settings})
    assert (result.returncode, message in result.stderr) == (code, True), result.stderr
    assert "s3cret" not in result.stderr + result.stdout


@pytest.mark.parametrize("settings", [login("a", "node", "${file:/p:k}", "SCRAM-SHA-512"), {"inter.broker.password": "${PW}"}])
def test_only_a_node_with_data_starts_with_a_placeholder_for_its_password(settings: Settings, tmp_path: Path) -> None:
    broker = {**SEVERAL, "node.id": 4, "process.roles": "broker", "listeners": "A://localhost:9092", "log.dirs": tmp_path,
              MAP: "A:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT", "controller.listener.names": "CONTROLLER",
              "inter.broker.listener.name": "A", "sasl.enabled.mechanisms": "SCRAM-SHA-512", **login("controller", "node", "pw"), **settings}
    for code in (2, 0):
        result = check_config(broker)
        assert result.returncode == code, result.stderr
        assert "cannot be used: its ${...} placeholder is not expanded" in result.stderr and "no user name" not in result.stderr
        (tmp_path / "kvorum.state").touch()
        (tmp_path / "kvorum.settings").touch()


# ---- TLS

def speaks_tls(port: int, pki: Authority) -> bool:
    with socket.create_connection(("127.0.0.1", port), 30) as connection, contextlib.suppress(OSError):
        pki.context(pki.issue("CN=alice")).wrap_socket(connection, server_hostname="127.0.0.1").close()
        return True
    return False


def test_plaintext_controllers_serve_brokers_that_replicate_over_tls(nodes: type[Nodes], pki: Authority) -> None:
    cluster = nodes(True, "PLAINTEXT", "SSL", lambda b: stores(pki, pki.issue(f"CN=n{b.id}", ["127.0.0.1"])) if b.id < 100 else {})
    cluster.run_all()
    cluster.replicates()
    assert speaks_tls(cluster.internal[1], pki)  # the only port of the broker that other brokers know
    assert "the controllers admit nodes without authentication" in cluster.status()
    cluster.run(3, stores(pki, pki.issue("CN=n3", ["elsewhere.test"])))
    cluster.wait_log(1, "the certificate does not belong to node 3")


def test_a_broker_joins_voters_that_have_taken_on_the_inter_broker_tls(nodes: type[Nodes], pki: Authority) -> None:
    cluster = nodes(False, "PLAINTEXT", "SSL", lambda b: {
        **stores(pki, pki.issue(f"CN=n{b.id}", ["127.0.0.1"])), "controller.quorum.voters": f"1@127.0.0.1:{cluster.broker(1).controller_port}"})
    cluster.broker(2).roles = cluster.broker(3).roles = "broker"
    cluster.run(1)
    cluster.run(2)
    cluster.run(3, {"controller.quorum.voters": "", "controller.quorum.bootstrap.servers": f"127.0.0.1:{cluster.broker(1).controller_port}"})
    cluster.replicates()
    assert "without authentication" not in cluster.status()


@pytest.mark.parametrize("acls", [False, True])
def test_a_certificate_per_host(nodes: type[Nodes], pki: Authority, acls: bool) -> None:
    common = {**AUTHORIZER, "super.users": "User:ANONYMOUS;User:CN=n1;User:CN=n2;User:CN=n3"} if acls else {}
    cluster = nodes(True, "SSL", "SSL", lambda b: {**common, **stores(pki, pki.issue(f"CN=n{b.id}", [b.host]))})
    for b in cluster.nodes:
        b.host = f"127.0.1.{b.id}"
    for node_id in (101, 1, 2):
        cluster.run(node_id)
    # With ACLs, a client's certificate may even be valid for the host. Without, it cannot pass by advertising its own name.
    alice = stores(pki, pki.issue("CN=alice", ["127.0.1.3" if acls else NO_HOST]))
    cluster.run(3, alice | ({} if acls else {"advertised.listeners": f"INTERNAL://{NO_HOST}:{cluster.internal[3]}"}))
    cluster.wait_log(3, "add its principal to super.users" if acls else "the host that the node advertises and connects from")
    assert "event=registered" not in cluster.log(3)
    cluster.run(3)
    cluster.replicates()


def test_voters_whose_certificates_do_not_name_their_hosts(nodes: type[Nodes], pki: Authority) -> None:
    cluster = nodes(False, "SSL", "SSL", lambda b: {**stores(pki, pki.issue(f"CN=broker{b.id}")), HOST_CHECK: ""})
    cluster.run_all()
    cluster.replicates()
    assert "hello_refused" not in cluster.log(1)
    three = cluster.broker(3)
    three.controller_port, voters = free_ports(1)[0], cluster.voters()
    cluster.run(3, {**stores(pki, pki.issue("CN=alice")), "controller.quorum.voters": voters})
    cluster.wait_log(3, "the certificate does not belong to node 3")


def test_a_shared_certificate_is_renewed_node_by_node(nodes: type[Nodes], pki: Authority) -> None:
    old, new = (pki.issue("CN=kafka", ["kafka.test", "*.kafka.test"]) for _ in range(2))
    cluster = nodes(True, "SSL", "SSL", lambda b: stores(pki, old))
    for node_id in (101, 1, 2):
        cluster.run(node_id)
    cluster.run(3, stores(pki, new))
    cluster.replicates()


def test_renewals_with_separate_controllers(nodes: type[Nodes], pki: Authority) -> None:
    def renew(node_id: int, name: str, host: str = "", days: int = 365) -> None:
        pki.issue(f"CN={name}", [host or f"127.0.1.{node_id}"], days).pem.replace(identities[node_id].pem)

    identities = {i: pki.issue(f"CN=n{i}", [f"127.0.1.{i}"]) for i in (101, 1, 2, 3)}
    common = {**AUTHORIZER, "super.users": "User:ANONYMOUS;User:CN=n1;User:CN=n2;User:CN=next", "kvorum.ssl.reload.interval.ms": 100}
    cluster = nodes(True, "SSL", "SSL", lambda b: {**common, **stores(pki, identities[b.id])})
    for b in cluster.nodes:
        b.host = f"127.0.1.{b.id}"
    for node_id in (101, 1, 2):
        cluster.run(node_id)
    cluster.replicates(2)

    # The controller would refuse broker 2 with either of these.
    for name, host, lost in ("other", "", "the principal User:CN=n2"), ("n2", "127.0.1.9", "the name 127.0.1.2"):
        renew(2, name, host)
        wait_for(lambda lost=lost: f"CONTROLLER keeps its previous certificates: the new certificate lacks {lost}" in cluster.status(), lost)
    assert "event=certificate_reloaded listener=CONTROLLER" not in cluster.log(2)
    renew(2, "next")
    cluster.wait_log(2, "event=certificate_reloaded listener=CONTROLLER")

    # The links stay open meanwhile. A voter is known by its host, so its subject may change.
    renew(101, "renamed", days=3)
    wait_for(lambda: cluster.status().count("chain of controller 101 expires within 3 days") == 1, "the warning")
    renew(101, "n101")
    wait_for(lambda: "certificate" not in cluster.status(), "the end of the warnings")
