"""What Kafka's tools for moves and membership print, compared with a recording from Apache Kafka.

With --kafka, the case rewrites admin/kafka.txt. admin/differences.txt has the steps in which Kvorum is known to differ."""
import difflib
import json
import os
import re
import signal
import subprocess

import jvm
import wire
from brokers import Cluster
from contract import require
from needs import need
from testbed import HERE, ask, in_sync, output

CLUSTER_ID = "a3ZvcnVtLWVjb3N5c3RlbQ"
TOOLS = {"kafka-reassign-partitions": "reassign.ReassignPartitionsCommand", "kafka-log-dirs": "LogDirsCommand",
         "kafka-metadata-quorum": "MetadataQuorumCommand", "kafka-cluster": "ClusterTool"}
# Values that differ between two runs on Kafka.
VARIABLE = [(r"(?m)^\s+(at |\.\.\. \d+ more).*\n", ""), (r"[ \t]+", " "), (r"(?m) $", ""), (r"\n+", "\n"),
            (rf"(?<![\w-])(?!{CLUSTER_ID}|A{{22}})[\w-]{{21}}[AQgw](?![\w-])", "UUID"),
            (r"(?m)^(LeaderEpoch|HighWatermark|MaxFollowerLag\w*): \d+", r"\1: N"),
            (r"UUID( \d+){4}", "UUID N N N N"), (r'"(totalBytes|usableBytes)":\d+', r'"\1":N')]


class Session:
    """Node 1 starts as the only voter, and node 2 as an observer."""

    def __init__(self, bed):
        self.bed, self.steps = bed, {}
        os.environ["APACHE_JARS"] = jars = need("tests/bench/setup kafka")
        java = ["java", *jvm.OPTIONS, "-Dorg.slf4j.simpleLogger.defaultLogLevel=off", "-cp", f"{jars}/*"]
        self.cluster = Cluster(bed.binary or HERE / "apache-kafka", 2)
        bed.callback(self.cluster.remove)
        for b in self.cluster.brokers:
            b.log = bed.logs / f"node-{b.id}.log"
            self.configure(b, {})
            if not bed.binary:
                output(*java, "kafka.tools.StorageTool", "format", "-t", CLUSTER_ID, "-c", b.config,
                       "--standalone" if b.id == 1 else "--no-initial-controllers")
            b.start()
        self.runner = bed.enter_context(subprocess.Popen(
            [*java, HERE / "admin/ToolRunner.java"],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, cwd=bed.dir))
        bed.callback(self.runner.kill)
        bed.wait_in_sync(self.cluster)

    def configure(self, b, more):
        b.write_config({"controller.quorum.voters": "", "controller.listener.names": "CONTROLLER",
                        "controller.quorum.bootstrap.servers": f"127.0.0.1:{self.cluster.broker(1).controller_port}",
                        "cluster.id": CLUSTER_ID, "broker.rack": f"rack{b.id}"} | more)

    def call(self, line):
        tool, _, arguments = line.partition(" ")
        first = self.cluster.broker(1)
        if "--bootstrap-controller" not in line:
            server = f"--bootstrap-server 127.0.0.1:{first.port}"
            arguments = f"{arguments} {server}" if tool == "kafka-cluster" else f"{server} {arguments}"
        print(f"org.apache.kafka.tools.{TOOLS[tool]} {arguments}", file=self.runner.stdin, flush=True)
        text = ""
        while not re.search(r"^exit \d+\n", text, re.MULTILINE):
            text += (more := self.runner.stdout.readline())
            require(more, "the tools' JVM ended: %s", text)
        return text

    def normalize(self, text):
        for b in self.cluster.brokers:
            text = re.sub(rf"\b{b.port}\b", f"PORT{b.id}", re.sub(rf"\b{b.controller_port}\b", f"CPORT{b.id}", text))
        text = text.replace(self.cluster.dir, "DIR")
        for pattern, replacement in VARIABLE:
            text = re.sub(pattern, replacement, text)
        return text

    def step(self, line, until=""):
        """Records a command. With `until`, it is repeated until it prints that."""
        text = self.bed.wait(line, lambda: until in (out := self.call(line)) and out)
        with (self.bed.logs / "tools.log").open("a") as log:
            log.write(f"$ {line}\n{text}")
        # Kvorum words its errors differently, so a server's error is compared by its type.
        if errors := re.findall(r"org\.apache\.kafka\.common\.errors\.(\w+)", text):
            text = f"{errors[-1]}\n{text.splitlines()[-1]}\n"
        self.steps[f"{len(self.steps) + 1} {self.normalize(line)}"] = self.normalize(text)

    def reassign(self, action, topic, replicas, until="", **more):
        name = f"{topic}-to-{'-'.join(map(str, replicas))}{'-dirs' * bool(more)}.json"
        plan = {"version": 1, "partitions": [{"topic": topic, "partition": 0, "replicas": replicas} | more]}
        (self.bed.dir / name).write_text(json.dumps(plan))
        self.step(f"kafka-reassign-partitions {action} --reassignment-json-file {name}", until)

    def fill(self, topic, batch, count):
        with wire.Connection(self.cluster.broker(1).port, 60) as connection:
            require(connection.create_topic(topic, assignments=[[1]])[0] == wire.NONE, "cannot create %s", topic)
            for _ in range(count):
                self.bed.wait("an acknowledgement", lambda: connection.produce(topic, 0, batch)[0] == wire.NONE)
        self.bed.wait_topic(self.cluster, topic)


def moves(s):
    s.fill("small", wire.batch([b"record"]), 3)
    s.step("kafka-log-dirs --describe")
    s.fill("big", wire.batch([b"x" * 500_000]), 80)
    s.step("kafka-log-dirs --describe --broker-list 1 --topic-list big")
    s.step("kafka-log-dirs --describe --broker-list 9")
    (s.bed.dir / "topics.json").write_text('{"version": 1, "topics": [{"topic": "small"}]}')
    s.step("kafka-reassign-partitions --generate --topics-to-move-json-file topics.json --broker-list 2")
    s.step("kafka-reassign-partitions --list")
    s.reassign("--execute", "small", [9])
    s.reassign("--execute", "absent", [1])
    s.reassign("--execute --disallow-replication-factor-change", "small", [1, 2])
    s.reassign("--execute --throttle 1000", "big", [2])
    s.step("kafka-reassign-partitions --list")
    s.reassign("--verify", "big", [2])
    s.reassign("--execute", "small", [2, 1])
    s.reassign("--cancel", "big", [2])
    s.reassign("--cancel", "big", [2])
    for replicas, more in ([2, 1], {}), ([1], {"log_dirs": [s.cluster.broker(1).dir]}):
        s.reassign("--execute --throttle 1000000", "small", replicas, **more)
        s.reassign("--verify", "small", replicas, "small-0 is completed", **more)
    s.reassign("--execute", "small", [1], log_dirs=["/absent"])


def directory_moves(s):
    """Not recorded, because Kafka needs its directories formatted and copies locally. Both replicas move, so they take turns."""
    second = [b.dir + "-second" for b in s.cluster.brokers]
    s.cluster.stop()
    for b, path in zip(s.cluster.brokers, second):
        s.configure(b, {"log.dirs": f"{b.dir},{path}"})
        b.start()
    s.bed.wait_in_sync(s.cluster)
    line = "kafka-reassign-partitions --reassignment-json-file dirs.json"
    for dirs in [b.dir for b in s.cluster.brokers], second:
        plan = {"version": 1, "partitions": [{"topic": "small", "partition": 0, "replicas": [1, 2], "log_dirs": dirs}]}
        (s.bed.dir / "dirs.json").write_text(json.dumps(plan))
        text = s.call(f"{line} --execute --timeout 60000")
        require(text.endswith("exit 0\n") and text.count("started moving log directory") == 2, "--execute prints: %s", text)
        s.bed.wait("the moves", lambda: (out := s.call(f"{line} --verify")).count("completed") == 3 and "progress" not in out)
    found = json.loads(s.call("kafka-log-dirs --describe --topic-list small").splitlines()[2])
    holders = sorted(d["logDir"] for b in found["brokers"] for d in b["logDirs"] if d["partitions"])
    require(holders == second, "kafka-log-dirs finds small-0 in %s", holders)
    plan["partitions"] = [{"topic": "small", "partition": 0, "replicas": [1]}]
    (s.bed.dir / "dirs.json").write_text(json.dumps(plan))
    s.call(f"{line} --execute")
    s.bed.wait("the removal of a replica", lambda: "small-0 is completed" in s.call(f"{line} --verify"))


def membership(s):
    second = s.cluster.broker(2)
    s.step("kafka-cluster cluster-id")
    s.step("kafka-cluster list-endpoints")
    s.step("kafka-metadata-quorum describe --status")
    s.step("kafka-metadata-quorum describe --replication")
    directory = re.search(r"^2\s+(\S+)", s.call("kafka-metadata-quorum describe --replication"), re.MULTILINE)[1]
    for _ in range(2):
        s.step(f"kafka-metadata-quorum --command-config {second.config} add-controller")
    s.step("kafka-metadata-quorum describe --status")
    for _ in range(2):
        s.step(f"kafka-metadata-quorum remove-controller --controller-id 2 --controller-directory-id={directory}")
    (s.bed.dir / "short.properties").write_text("request.timeout.ms=5000\ndefault.api.timeout.ms=5000\n")
    s.step(f"kafka-cluster cluster-id --bootstrap-controller 127.0.0.1:{s.cluster.broker(1).controller_port} "
           "--command-config short.properties")
    second.kill(signal.SIGTERM)
    s.bed.wait("the fencing of node 2", lambda: ask(s.cluster.broker(1), lambda c: in_sync(c, 1)))
    s.step("kafka-cluster list-endpoints --include-fenced-brokers")
    s.step("kafka-cluster unregister-controller --id 2")
    s.step("kafka-cluster unregister --id 2")
    s.step("kafka-cluster unregister --id 9")
    s.step("kafka-cluster list-endpoints --include-fenced-brokers")
    s.step("kafka-cluster unregister --id 1")


def read(name):
    return dict(step.split("\n", 1) for step in re.split(r"(?m)^\$ ", (HERE / "admin" / name).read_text())[1:])


def render(steps):
    return "".join(f"$ {line}\n{text}" for line, text in steps.items())


def run(bed):
    session = Session(bed)
    moves(session)
    if bed.binary:
        directory_moves(session)
    membership(session)
    found = render(session.steps)
    (bed.logs / "transcript.txt").write_text(found)
    if not bed.binary:
        (HERE / "admin/kafka.txt").write_text(found)
        return f"recorded {len(session.steps)} steps"
    known = read("differences.txt")
    expected = render(read("kafka.txt") | known)
    require(found == expected, "the output differs:\n%s",
            "".join(difflib.unified_diff(expected.splitlines(True), found.splitlines(True), "expected", "found")))
    return f"{len(session.steps) - len(known)} steps as on Kafka, {len(known)} known differences"
