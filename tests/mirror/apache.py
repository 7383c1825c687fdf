"""Apache Kafka as a source. Each version has a folder with its pom.xml."""
import functools
import subprocess
from collections.abc import Mapping
from pathlib import Path

from applications import checked, retry
from bench import Bench
from brokers import Broker, Cluster, free_ports
from load import wait_until

HERE = Path(__file__).resolve().parent
ECOSYSTEM = HERE.parent / "ecosystem"
START_S = 300
# Settings that differ from Kvorum's defaults, so a copy must get them as topic configs.
DEFAULTS = {"log.retention.hours": 1000, "message.max.bytes": 3000000, "log.cleaner.delete.retention.ms": 123456789}


@functools.cache
def jars(version: str) -> str:
    class_path = subprocess.check_output([ECOSYSTEM / "setup", HERE / f"kafka-{version}"], text=True)
    return class_path.strip().rpartition(":")[2].removesuffix("/*")


def settings(nodes: int) -> dict[str, object]:
    internal = ("offsets.topic", "transaction.state.log", "share.coordinator.state.topic")
    return DEFAULTS | {
        "controller.listener.names": "CONTROLLER", "auto.create.topics.enable": "false", "group.initial.rebalance.delay.ms": 0,
        "broker.session.timeout.ms": 6000, "broker.heartbeat.interval.ms": 1000,
        "log.cleaner.backoff.ms": 200, "log.cleaner.dedupe.buffer.size": 2 << 20,
        **{f"{topic}.num.partitions": 3 for topic in internal},
        **{f"{topic}.replication.factor": nodes for topic in (*internal, "default")},
        **dict.fromkeys(("min.insync.replicas", "transaction.state.log.min.isr", "share.coordinator.state.topic.min.isr"), min(nodes, 2))}


def new_kafka(bench: Bench, version: str, nodes: int) -> Cluster:
    """Returns a cluster of Apache Kafka that is not started yet."""
    environment = ["env", f"APACHE_JARS={jars(version)}"]
    cluster = Cluster(str(ECOSYSTEM / "apache-kafka"), nodes, settings(nodes), bench.keep, lambda _: environment)
    bench.clusters.append(cluster)
    return cluster


def secure(cluster: Cluster) -> str:
    """Gives a cluster of one broker ACLs and a listener with TLS and SCRAM, and returns that listener's address.

    The test itself stays on the plaintext listener, as the super user."""
    [broker], [port], credentials = cluster.brokers, free_ports(1), cluster.credentials
    credentials.authority = credentials.certificate("authority")
    broker.write_config(settings(1) | credentials.stores(credentials.certificate("kafka", [f"IP:{broker.host}"])) | {
        "listeners": f"{credentials.node_settings(broker)['listeners']},SASL_SSL://{broker.host}:{port}",
        "listener.security.protocol.map": "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SASL_SSL:SASL_SSL",
        "sasl.enabled.mechanisms": "SCRAM-SHA-512", "connections.max.reauth.ms": 5000,
        "listener.name.sasl_ssl.scram-sha-512.sasl.jaas.config": "org.apache.kafka.common.security.scram.ScramLoginModule required;",
        "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users": "User:ANONYMOUS"})
    return f"{broker.host}:{port}"


def is_in_sync(broker: Broker) -> bool:
    assert broker.alive(), f"broker {broker.id} has exited"
    try:
        with broker.connect() as client:
            found = client.request("Metadata", 12, topics=None)
    except OSError:
        return False
    return len(found["brokers"]) == len(broker.cluster.brokers) and all(
        len(p["isr_nodes"]) == len(p["replica_nodes"]) and p["leader_id"] > 0 for t in found["topics"] for p in t["partitions"])


def wait_in_sync(cluster: Cluster) -> None:
    wait_until("all brokers are in sync", lambda: all(map(is_in_sync, cluster.brokers)), START_S, 0.3)


def ask_coordinator(cluster: Cluster, group: str, api: str, version: int, fields: Mapping[str, object]) -> dict:
    def attempt() -> dict:
        with next(b for b in cluster.brokers if b.alive()).connect() as client:
            found = checked("FindCoordinator", client.request("FindCoordinator", 3, key=group))
        with cluster.broker(found["node_id"]).connect() as client:
            return dict(checked(api, client.request(api, version, **fields)))
    return dict(retry(f"{api} for {group}", attempt))
