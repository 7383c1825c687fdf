"""One cluster on which real clients can use TLS, mutual TLS and every SASL mechanism."""
from brokers import free_ports
from login import MECHANISMS, PASSWORD, outcome, sasl_settings
from oauth import Signer
from secured import wait_for

SETUPS = ["TLS", "MTLS", *MECHANISMS]


def start_cluster(create, directory, nodes, settings=None):
    """The directory gets the files password, token, ca.pem and client.pem."""
    cluster = create(start=False, nodes=nodes, protocol="SASL_SSL", settings=sasl_settings(directory, Signer()) | (settings or {}))
    (directory / "ca.pem").write_bytes(cluster.pki.cert.read_bytes())
    (directory / "client.pem").write_bytes(cluster.pki.issue("CN=alice").pem.read_bytes())
    ports = free_ports(5 * nodes)
    for b in cluster.brokers:
        b.ports = {name: ports.pop() for name in ("CLIENT", "OPEN", "CONTROLLER", "TLS", "MTLS")}
        b.port, b.open_port, b.controller_port, *_ = b.ports.values()
    for b in cluster.brokers:
        cluster.configure(b, {
            "listeners": ",".join(f"{name}://{b.host}:{port}" for name, port in b.ports.items()),
            "listener.security.protocol.map": "CLIENT:SASL_SSL,OPEN:PLAINTEXT,CONTROLLER:SSL,TLS:SSL,MTLS:SSL",
            "listener.name.mtls.ssl.client.auth": "required"})
    cluster.start()
    cluster.wait_running()
    wait_for(lambda: all(outcome(cluster, "SCRAM-SHA-256", node=b.id) == "served" for b in cluster.brokers), "the first user")
    return cluster


def bootstrap(cluster, setup):
    return ",".join(f"{b.host}:{b.ports.get(setup, b.port)}" for b in cluster.brokers)


def librdkafka_settings(cluster, setup):
    """Paths are relative to the directory of start_cluster."""
    settings = {"bootstrap.servers": bootstrap(cluster, setup), "security.protocol": "SSL", "ssl.ca.location": "ca.pem"}
    if setup == "MTLS":
        settings |= {"ssl.certificate.location": "client.pem", "ssl.key.location": "client.pem"}
    if setup in MECHANISMS:
        settings |= {"security.protocol": "SASL_SSL", "sasl.mechanism": setup}
    if setup in MECHANISMS[:3]:
        settings |= {"sasl.username": "alice", "sasl.password": PASSWORD}
    return settings
