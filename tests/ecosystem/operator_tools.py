"""Kafka's tools on a cluster with separate controllers, mutual TLS and ACLs: --bootstrap-controller, limits by address,
new stores, and the telemetry of a Java producer."""
import http.server
import os
import re
import ssl
import subprocess
import threading
from pathlib import Path

import jvm
from brokers import Cluster
from contract import require
from layouts import LAYOUTS
from needs import need
from schema_client import Client
from testbed import HERE, Testbed, output

TOOLS = {name: f"org.apache.kafka.tools.{main}" for name, main in {
    "acls": "AclCommand", "client-metrics": "ClientMetricsCommand", "cluster": "ClusterTool", "configs": "ConfigCommand",
    "features": "FeatureCommand", "metadata-quorum": "MetadataQuorumCommand", "producer-perf-test": "ProducerPerformance",
    "topics": "TopicCommand"}.items()}


class Collector(http.server.ThreadingHTTPServer):
    """Keeps the bodies that it receives, while its status is 200."""

    def __init__(self) -> None:
        self.bodies: list[bytes] = []
        self.status = 200
        super().__init__(("127.0.0.1", 0), Receiver)
        threading.Thread(target=self.serve_forever, daemon=True).start()


class Receiver(http.server.BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        body = self.rfile.read(int(self.headers["Content-Length"]))
        if (self.server.status, self.path, self.headers["Content-Type"]) == (200, "/v1/metrics", "application/x-protobuf"):
            self.server.bodies.append(body)
        self.send_response(self.server.status)
        self.end_headers()

    def log_message(self, *_: object) -> None:
        pass


class Session:
    def __init__(self, bed: Testbed) -> None:
        self.bed, self.calls = bed, 0
        self.collector = bed.enter_context(Collector())
        bed.callback(self.collector.shutdown)
        os.environ["no_proxy"] = "127.0.0.1"
        self.cluster = Cluster(bed.binary, 3, {"kvorum.telemetry.collector.url": f"http://127.0.0.1:{self.collector.server_port}/v1/metrics"},
                               layout=LAYOUTS["separate-mtls"])
        bed.callback(self.cluster.remove)
        for node in self.cluster.nodes:
            node.log = bed.logs / f"node-{node.id}.log"
        self.cluster.start()
        self.runner = bed.enter_context(subprocess.Popen(
            ["java", *jvm.OPTIONS, "-Dorg.slf4j.simpleLogger.defaultLogLevel=off", "-cp", need("tests/bench/setup kafka") + "/*",
             HERE / "admin/ToolRunner.java"], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True))
        bed.callback(self.runner.kill)
        output(bed.binary, "health", "--wait", *self.cluster.admin_flags())
        self.brokers = f"--bootstrap-server {self.cluster.bootstrap()}"
        self.controllers = "--bootstrap-controller " + ",".join(f"{c.host}:{c.controller_port}" for c in self.cluster.controllers)

    def expect(self, line: str, pattern: str, user: str = "admin", status: int = 0) -> str:
        """Runs a tool, in whose line USER stands for the flag with the user's settings."""
        tool, _, arguments = line.partition(" ")
        print(TOOLS[tool], arguments.replace("USER", " ".join(self.cluster.credentials.command_flags(user))), file=self.runner.stdin, flush=True)
        text = ""
        while not re.search(r"^exit \d+\n", text, re.MULTILINE):
            text += (more := self.runner.stdout.readline())
            require(more, "the tools' JVM ended: %s", text)
        require(re.search(pattern, text, re.DOTALL) and text.endswith(f"exit {status}\n"), "kafka-%s printed: %s", line, text)
        self.calls += 1
        return text


def controllers(s: Session) -> None:
    to = f"{s.controllers} USER"
    s.expect(f"metadata-quorum {to} describe --status", r"LeaderId:\s+10[123]")
    s.expect(f"cluster list-endpoints {to}", r"127\.0\.1\.103 .*controller")
    s.expect(f"features {to} describe", "kvorum.version")
    s.expect(f"configs {to} --entity-type broker-loggers --entity-name 102 --alter --add-config raft=WARN", "Completed")
    s.expect(f"configs {to} --entity-type broker-loggers --entity-name 102 --describe", "raft=WARN")
    s.expect(f"acls {to} --add --allow-principal User:app --producer --topic orders", "Adding")
    s.expect(f"acls {to} --list", "User:app")
    s.expect(f"cluster cluster-id {to}", "ClusterAuthorizationException", user="stranger", status=1)


def addresses(s: Session) -> None:
    to = f"configs {s.brokers} USER"
    s.expect(f"{to} --ip 10.0.0.7 --alter --add-config connection_creation_rate=5", "Completed")
    s.bed.wait("the quota", lambda: "connection_creation_rate=5" in s.expect(f"{to} --entity-type ips --describe", ""))
    s.expect(f"{to} --broker-defaults --alter --add-config max.connections.per.ip=500,max.connections.per.ip.overrides=[localhost:900,10.0.0.9:0]",
             "Completed")


def stores(s: Session) -> None:
    """The client listener of a broker, which also carries replication, and the listener of a controller."""
    credentials = s.cluster.credentials
    for node, listener, port, to in ((b := s.cluster.broker(2), "ssl", b.port, s.brokers),
                                     (c := s.cluster.broker(103), "controller", c.controller_port, s.controllers)):
        Path(credentials.dir, f"node-{node.id}.pem").unlink()
        renewed = credentials.certificate(f"node-{node.id}", [f"IP:{node.host}"])
        store = Path(f"{renewed}.store").rename(s.bed.dir / f"{node.id}.pem")
        alter = f"configs {to} USER --broker {node.id} --alter --add-config listener.name.{listener}.ssl.keystore.location="
        if node is b:
            s.expect(f"{alter}{credentials.certificate('app')}.store", "cannot use these stores", status=1)
        s.expect(f"{alter}{store}", "Completed")

        def is_renewed(host: str = node.host, port: int = port, renewed: Path = renewed) -> bool:
            with Client(port, host=host, **credentials.codec("admin")) as connection:
                return connection.socket.getpeercert(True) == ssl.PEM_cert_to_DER_cert(renewed.read_text())
        s.bed.wait(f"the new certificate of node {node.id}", is_renewed)


def telemetry(s: Session) -> None:
    s.expect(f"client-metrics {s.brokers} USER --alter --name producers --metrics org.apache.kafka.producer. --interval 200 "
             "--match client_software_name=apache-kafka-java,client_id=billing-.*", "Altered")
    s.bed.wait("the subscription", lambda: "producers" in s.expect(f"client-metrics {s.brokers} USER --list", ""))
    s.expect(f"topics {s.brokers} USER --create --topic orders --config internal.segment.bytes=4096", "Created")
    produce = (f"producer-perf-test {s.brokers} USER --topic orders --num-records 100 --record-size 100 --throughput 50 "
               "--command-property client.id=billing-1 batch.size=1000")
    s.bed.wait("metrics", lambda: s.expect(produce, "100 records sent", user="app") and s.collector.bodies)
    for text in (b"org.apache.kafka.producer.record.send.total", b"billing-1", b"User:app", b"apache-kafka-java"):
        require(text in b"".join(s.collector.bodies), "the collector got no %s", text)
    require(len(list(Path(s.cluster.broker(1).dir, "orders-0").glob("*.log"))) > 1, "internal.segment.bytes had no effect")
    s.collector.status = 503
    status = [s.bed.binary, "status", *s.cluster.admin_flags()]
    s.bed.wait("a warning about the collector", lambda: s.expect(produce, "100 records sent", user="app") and
               "HTTP status 503" in subprocess.run(status, capture_output=True, text=True, check=False).stdout)


def run(bed: Testbed) -> str:
    require(bed.binary, "this case runs only on Kvorum")
    s = Session(bed)
    for part in (controllers, addresses, stores, telemetry):
        part(s)
    s.cluster.stop()
    return f"{s.calls} commands"
