"""The clusters on which applications run, of Kvorum or of Apache Kafka."""
import operations
from brokers import Cluster
from claims import free_ports
from generated import GeneratedCluster
from layouts import thread_settings
from needs import need
from network import Network
from programs import ROOT
from proxy import Proxy

SETTINGS = {"num.partitions": 3, "default.replication.factor": 3, "min.insync.replicas": 2, "controller.listener.names": "CONTROLLER",
            "offsets.topic.num.partitions": 3, "transaction.state.log.num.partitions": 3, **thread_settings(2)}
APACHE_KAFKA = ROOT / "tests/ecosystem/apache-kafka"


def add_proxies(cluster, settings):
    """Gives clients a listener that advertises a proxy, and returns their bootstrap servers. Each proxy connects from its own address. Each
    broker's `proxy` attribute is its Proxy."""
    addresses = []
    for broker in cluster.brokers:
        [port] = free_ports(1)
        proxy = broker.proxy = Proxy(broker.host, (broker.host, port), source=f"127.0.2.{broker.id}")
        addresses.append(f"{broker.host}:{proxy.port}")
        broker.write_config(settings | {
            "listeners": f"{cluster.credentials.node_settings(broker)['listeners']},PROXIED://{broker.host}:{port}",
            "advertised.listeners": f"PLAINTEXT://{broker.host}:{broker.port},PROXIED://{addresses[-1]}",
            "listener.security.protocol.map": "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,PROXIED:PLAINTEXT"})
    return ",".join(addresses)


def new_network(bench):
    need("need_packages iproute2 iptables util-linux")
    bench.others.append(network := Network(3))
    return network


def kafka_environment():
    return ["env", f"APACHE_JARS={need('tests/bench/setup kafka')}"]


def new_kafka(bench, settings, places=None):
    """Kafka always runs on combined nodes without TLS. More work for JVMs on a small machine would cause timeouts, which would then excuse
    the same timeouts on Kvorum."""
    cluster = Cluster(str(APACHE_KAFKA), 3, settings, bench.keep, lambda _: kafka_environment(), places)
    bench.clusters.append(cluster)
    return cluster


def new_generated(bench, settings, on_kafka=False):
    """A cluster from the files of `kvorum init`. Kafka gets the same files, and what it needs beyond them: the stores' type, and a login
    for each node."""
    more = {"ssl.keystore.type": "PEM", "ssl.truststore.type": "PEM", "listener.name.controller.ssl.client.auth": "required",
            "inter.broker.listener.name": "CLIENT", "sasl.mechanism.inter.broker.protocol": "SCRAM-SHA-512",
            "super.users": "User:admin;" + ";".join(f"User:CN=kvorum-{n}" for n in operations.NODES)} if on_kafka else {}
    cluster = GeneratedCluster(str(APACHE_KAFKA) if on_kafka else bench.binary, new_network(bench).places(), settings | more, bench.keep,
                               command=bench.binary)
    bench.clusters.append(cluster)
    if on_kafka:
        password = cluster.credentials.password("admin")
        cluster.wrap = lambda _: [*kafka_environment(), f"APACHE_FIRST_USER=SCRAM-SHA-512=[name=admin,password={password}]"]
        entry = f'org.apache.kafka.common.security.scram.ScramLoginModule required username="admin" password="{password}";'
        for node in cluster.nodes:
            with open(node.config, "a") as config:
                config.writelines(f"listener.name.client.scram-sha-{bits}.sasl.jaas.config={entry}\n" for bits in (256, 512))
    cluster.form()
    return cluster
