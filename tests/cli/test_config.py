"""Configuration through real processes: refusals, Bitnami-style variables, topics created at start, the local health check
and `config explain` without a cluster."""
import json
import os
import subprocess
from pathlib import Path

import pytest
from brokers import free_ports
from load import poll
from programs import KVORUM
from shell import check

WAIT_S = 40


@pytest.fixture(autouse=True)
def in_an_empty_directory(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def kvorum(*args, **env):
    return subprocess.run([KVORUM, *args], env=os.environ | env, capture_output=True, text=True, timeout=60, check=False)


def until(condition):
    return bool(poll(condition, WAIT_S))


class Broker:
    """Configured only through KAFKA_CFG_* variables."""

    def __init__(self, name, port, controller_port, **env):
        self.address = f"127.0.0.1:{port}"
        self.log = Path(name + ".log")
        self.env = {"KAFKA_CFG_LISTENERS": f"PLAINTEXT://{self.address},CONTROLLER://127.0.0.1:{controller_port}",
                    "KAFKA_CFG_LOG_DIRS": name, "KAFKA_CFG_KVORUM_RESERVE_BYTES": "0", **env}

    def __enter__(self):
        with self.log.open("w") as log:
            self.process = subprocess.Popen([KVORUM, "server"], env=os.environ | self.env, stderr=log)
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.process.wait()

    def logs(self, text):
        return until(lambda: text in self.log.read_text())

    def ask(self, *args):
        return json.loads(kvorum(*args, "-b", self.address, "-o", "json").stdout)

    def topic(self, name):
        """(partitions, replicas, cleanup.policy), once the broker has seen the topic."""
        if not self.logs(f"event=initial_topic_ready topic={name}"):
            return None
        partitions = self.ask("topic", "describe", name)["topics"][0]["partitions"]
        policy = self.ask("config", "explain", "cleanup.policy", "topic", name)["value"]
        return len(partitions), len(partitions[0]["replicas"]), policy


def test_refusals():
    for variable, value, words in [("KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP", "OUT : SSL", "ssl.keystore.location"),
                                   ("KAFKA_LOG_RETENTION_HOURS", "0", "Use -1"),
                                   ("KAFKA_CREATE_TOPICS", "jobs:x:1", "name:partitions:replicas")]:
        r = kvorum("server", "--listeners", "OUT://127.0.0.1:0", **{variable: value})
        check(f"{variable}={value} is refused and nothing is written",
              r.returncode == 2 and words in r.stderr and not os.listdir(), r)


def test_explain(nobody):
    for key, code, words in [("num.partitions", 0, "default  1"), ("retention.ms", 0, "log.retention.ms"),
                             ("background.threads", 0, "ignored key"), ("listener.name.x.ssl.protocol", 0, "ignored key"),
                             ("zookeeper.connect", 0, "controller.quorum.voters"),
                             ("KAFKA_CFG_NODE_ID", 0, "node.id (broker key)"), ("HOSTNAME_COMMAND", 0, "refused key"),
                             ("num.partiton", 3, 'Did you mean "num.partitions"')]:
        r = kvorum("config", "explain", key, KVORUM_BOOTSTRAP=nobody)
        check(f"config explain {key} without a cluster", r.returncode == code and words in r.stdout + r.stderr, r)
    r = kvorum("config", "explain", "retention.ms", "-o", "json", KVORUM_BOOTSTRAP=nobody)
    check("config explain as JSON without a cluster", json.loads(r.stdout)["default"] == "604800000", r)
    r = kvorum("config", "explain", "num.partitions", "-b", nobody)
    check("config explain fails if the broker it was told to ask is down", r.returncode == 4, r)


def test_cluster(nobody):
    ports = free_ports(8)
    a, b, c, late = (Broker(f"node{i}", ports[i], ports[4 + i], KAFKA_CFG_NODE_ID=str(i), KAFKA_KRAFT_CLUSTER_ID="shop",
                            KAFKA_CFG_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS=",".join(f"127.0.0.1:{p}" for p in ports[4:7]),
                            KAFKA_CFG_PROCESS_ROLES="broker,controller" if i < 3 else "broker",
                            KAFKA_CREATE_TOPICS="jobs:5:3,prices:1:2:compact,wide:2:4") for i in range(4))
    with a, b, c:
        got = [c.topic("jobs"), a.topic("prices")]
        check("bootstrap servers form one cluster with its topics", got == [(5, 3, "delete"), (1, 2, "compact")], got)
        check("the cluster has the configured id", b.ask("status")["cluster_id"] == "shop")
        r = kvorum("health", "--local", "--wait", KVORUM_BOOTSTRAP=nobody, **b.env)
        check("health --local finds the listener", r.returncode == 0 and "node 1" in r.stdout, r)
        check("a topic that needs more brokers is reported", a.logs("event=initial_topic_waiting topic=wide replicas=4"))
        late.env["KAFKA_CREATE_TOPICS"] = "jobs:9:1:compact"
        with late:
            check("it is created when the missing broker joins", a.topic("wide") == (2, 4, "delete"))
            check("an existing topic is not changed", late.topic("jobs") == (5, 3, "delete"))


def test_directory_marker():
    broker = Broker("single", *free_ports(2), KAFKA_CFG_LOG_RETENTION_HOURS="1", KAFKA_CREATE_TOPICS="t",
                    KAFKA_CFG_UNCLEAN_LEADER_ELECTION_ENABLE="true")

    def after_start(key):
        with broker:
            broker.topic("t")
            return broker.ask("config", "explain", key, "topic", "t")["value"]

    check("the default for unclean elections reaches topics", after_start("unclean.leader.election.enable") == "true")
    check("a short retention applies after a restart", after_start("retention.ms") == "3600000")
    Path("single", "kvorum.settings").unlink()
    check("it is held back on a directory of version 1", [after_start("retention.ms") for _ in range(2)] == ["604800000"] * 2)


def test_cold_reads_fit_the_default_limit():
    for partitions, value_bytes in ((40, 100), (12, 15000)):
        broker = Broker(f"cold{partitions}", *free_ports(2), KAFKA_CREATE_TOPICS=f"t:{partitions}")
        lines = [f"{i}:{'x' * value_bytes}" for i in range(1200)]
        with broker:
            broker.topic("t")
            subprocess.run([KVORUM, "produce", "t", "-K", ":", "-b", broker.address], input="\n".join(lines), text=True,
                           capture_output=True, timeout=60, check=True)
        with broker:
            kvorum("health", "--wait", "-b", broker.address)
            read = kvorum("consume", "t", "-e", "-f", "%k:%v\n", "-b", broker.address).stdout.splitlines()
            hit = "read_memory" in json.dumps(broker.ask("status"))
            check(f"reading {partitions} partitions after a restart hits no limit", sorted(read) == sorted(lines) and not hit,
                  (len(read), hit))


def test_quotas():
    with Broker("quotas", *free_ports(2), KAFKA_CREATE_TOPICS="t:1:1") as broker:
        broker.topic("t")
        broker.ask("quota", "set", "user:*", "produce=100K", "request_percentage=90.5")
        broker.ask("quota", "set", "user:a", "client:x\x1by", "fetch=1.5M")
        listed = broker.ask("quota", "ls", "user:*")["quotas"]
        check("quota ls filters", listed == [{"user": "*", "client_id": None, "producer_byte_rate": 102400, "consumer_byte_rate": None,
                                              "request_percentage": 90.5, "controller_mutation_rate": None}], listed)
        table = kvorum("quota", "ls", "-b", broker.address).stdout
        check("quota ls escapes names", "1.5 M" in table and "\x1b" not in table, table)
        r = subprocess.run([KVORUM, "produce", "t", "-b", broker.address], input=("x" * 120000 + "\n") * 10, text=True, capture_output=True,
                           timeout=60, check=False)
        check("a producer is served and throttled", r.returncode == 0 and broker.logs("event=throttled"), r)
        dump = kvorum("log", "dump", "--deep", *Path("quotas/__cluster_metadata-0").glob("*.log")).stdout
        check("the dump shows quotas", "producer_byte_rate" in dump, dump)
        for words, code in (("set user:a produce=0", 2), ("set user:a produce=fast", 2), ("set user:a speed=1", 2),
                            ("set produce=1 fetch=1", 2), ("set user: produce=1", 2), ("set user:a produce=0.5", 1),
                            ("rm user:a", 3), ("rm user:* request", 0), ("rm user:*", 0), ("rm user:*", 3)):
            r = kvorum("quota", *words.split(), "-b", broker.address)
            check(f"quota {words} exits with {code}", r.returncode == code, r)
