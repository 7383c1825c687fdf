"""A scenario for each command that talks to a cluster, and the cluster behind a proxy in which they run."""
import json
import shlex
import shutil
import subprocess
from dataclasses import dataclass
from itertools import count
from pathlib import Path

from applications import Transactions
from claims import free_ports
from load import wait_until
from request_proxy import Proxy, Session

NO_CLUSTER = "reads and writes only files"
EXEMPT = dict.fromkeys(["format", "version", "man", "help", "profile create", "profile ls", "profile use", "profile rm", "dir replace",
                        "log dump", "init", "install", "cert issue", "cert renew", "backup copy", "quorum recover"], NO_CLUSTER) | {
    "server": "is the broker",
    "demo": "starts brokers of its own",
    "completion": "offers what it can get, and must never fail",
    "cert check": "makes only TLS handshakes",
    "quorum rejoin": "needs a stopped node of a recovered quorum, and sends only status requests",
    "backup new-folder": "needs a folder that another cluster has written to, and sends the requests of backup rm",
}


@dataclass(frozen=True)
class Scenario:
    """In each line, {n} is a name that no other run has. `before` and `effect` run without the proxy."""
    words: str = ""
    before: tuple[str, ...] = ()
    effect: str = ""  # a command that shows what has changed
    code: int = 0
    notice: str = ""  # a pattern for the words with which the report says that a part of it is unknown
    varies: bool = False  # the report measures live traffic or history, so a fault must be repeated or have a notice


def on_topic(words, effect="", *before):
    return Scenario(words, ("topic create {n} -p 2 -r 3 -c segment.ms=1d", *before), effect)


NODES = "out of reach|denies the status|does not respond|refuses \\(|no report|timed out|not all are reachable"
GROUP = "group reset {n} --topic t --to-earliest --yes"
CONFIGS = "config get topic {n} segment.ms"
# A change that would take the cluster apart, or that cannot be repeated, is a dry run.
SCENARIOS = {command: Scenario(s) if isinstance(s, str) else s for command, s in {
    "status": Scenario(notice=NODES), "health": Scenario(notice=NODES), "events": "",
    "top": Scenario("--count 1 --interval 100ms", notice='"clients_complete": false|"requests_per_s": null', varies=True),
    "doctor": Scenario(code=10, notice=f'{NODES}|"unknown"|could not be read'),
    "rebalance": "--dry-run", "node can-stop": "3",
    "node drain": Scenario("4 --dry-run", notice='"down"'), "node remove": Scenario("4 --dry-run", notice='"down"'),
    "leader elect": "t", "leader move": Scenario("t:0 --to 2", ("leader move t:0 --to 1",)),
    "quorum status": Scenario(notice=NODES), "quorum replication": "", "quorum add": "3 --dry-run", "quorum remove": "3 --dry-run",
    "feature ls": "", "feature upgrade": "--dry-run",
    "topic ls": "", "topic describe": "", "topic describe --under-min-isr": "", "topic sizes": "t",
    "topic create": Scenario("{n} -p 1 -c segment.ms=1d", effect=CONFIGS),
    "topic alter": on_topic("{n} -p 3 -c segment.ms=2d", CONFIGS),
    "topic alter --all": "-c flush.ms=1d --yes",
    "topic alter --dry-run": Scenario("t -c retention.ms=1", notice="unknown"),
    "topic alter -r": "2 t --dry-run",
    "topic trim": on_topic("{n}:0 --before-offset 1 --yes", "consume {n} -e -f %v", "produce {n}:0 --value v"),
    "topic trim --dry-run": "t --before-time now",
    "topic rm": on_topic("{n} --yes", "topic ls {n}"), "topic rm --purge": on_topic("{n} --yes", "trash ls {n}"),
    "topic rm --dry-run": "t",
    "topic restore": on_topic("{n} --yes", CONFIGS, "topic rm {n} --yes"),
    "trash ls": "gone", "trash rm": on_topic("{n} --yes", "trash ls {n}", "topic rm {n} --yes"),
    "config get": "topic t", "config explain": "retention.ms topic t",
    "config set": on_topic("topic {n} segment.ms=2d", CONFIGS), "config unset": on_topic("topic {n} segment.ms", CONFIGS),
    "config set --dry-run": Scenario("topic t retention.ms=1", notice="unknown"),
    "produce": on_topic("{n}:0 --value v", "consume {n} -e -f %v"),
    "produce --tombstone": Scenario("{n} --input keys", ("topic create {n} -p 2 -c cleanup.policy=compact", "produce {n}:0 --key password --value v",
                                                    "produce {n}:1 --key password --value v"), "consume {n} -e -f '%p=%v\\n'"),
    "consume": "t:0 -e", "consume --group": "g t:0 -e --dry-run", "perf": on_topic("{n} -n 5"),
    "schema ls": "", "schema get": "s", "schema check": "s s.avsc", "schema verify": "",
    "schema add": Scenario("{n} s.avsc", effect="schema get {n}"),
    "schema rm": Scenario("{n} --yes", ("schema add {n} s.avsc",), "schema get {n}"),
    "schema config": Scenario("{n} --compatibility none", effect="schema config {n}"),
    "group ls": "", "group describe": "g",
    "group reset": Scenario("{n} --to-datetime now --yes", (GROUP,), "group describe {n}"),
    "group rm": Scenario("{n} --yes", (GROUP,), "group ls {n}"),
    "group rm-offsets": Scenario("{n} t:0 --yes", (GROUP,), "group describe {n}"),
    "txn ls": "", "txn describe": "open", "txn describe --topic": "busy", "txn find-hanging": "", "txn abort": "open --dry-run",
    "user ls": "", "user set": Scenario("{n}", effect="user ls {n}"), "user rm": Scenario("{n} --yes", ("user set {n}",), "user ls {n}"),
    "acl ls": "", "acl check": "User:alice read topic:t",
    "acl allow": Scenario("User:{n} read topic:{n}", effect="acl ls User:{n}"),
    "acl deny": Scenario("User:{n} read topic:{n}", effect="acl ls User:{n}"),
    "acl rm": Scenario("User:{n} --yes", ("acl allow User:{n} read topic:{n}",), "acl ls User:{n}"),
    "client ls": Scenario(notice=NODES, varies=True), "client disconnect": "client:faults --dry-run",
    "quota ls": "", "quota set": Scenario("user:{n} fetch=1M", effect="quota ls user:{n}"),
    "quota rm": Scenario("user:{n}", ("quota set user:{n} fetch=1M",), "quota ls user:{n}"),
    "export": "", "apply": Scenario("{n}.yaml --yes", effect=CONFIGS), "apply --check": "same.yaml",
    "dir ls": Scenario(notice=NODES), "dir move": Scenario("1 {dir}/1b t --dry-run", notice='"down"'),
    "dir remove": Scenario("1 {dir}/1b --dry-run", code=1),
    "dir cordon": Scenario("1 {dir}/1c", ("dir uncordon 1 {dir}/1c",), "config get broker 1 cordoned.log.dirs"),
    "dir uncordon": Scenario("1 {dir}/1c", ("dir cordon 1 {dir}/1c",), "config get broker 1 cordoned.log.dirs"),
    "stray ls": "", "stray restore": "purged --dry-run", "stray rm": "--dry-run", "log repair": "t:0",
    "mirror ls": "", "mirror status": "m", "mirror verify": "m",
    "mirror create": "new --source {source} --topics other --groups other --dry-run",
    "mirror alter": "m --throttle 1G", "mirror pause": "idle", "mirror resume": "idle --dry-run",
    "mirror promote": "m --dry-run", "mirror failover": "m --dry-run", "mirror reverse": "m --dry-run",
    "mirror recopy": "m copied --dry-run", "mirror rm": "idle --dry-run",
    "backup ls": "", "backup status": "", "backup folders": "", "backup verify": "1", "backup create": "--dry-run", "backup rm": "1 --dry-run",
    "backup restore": "--latest --topic t --as old --dry-run",
}.items()}


class Site:
    """Four brokers, so that one can be drained, behind a proxy. With `furnish`, they have something for every command to show or change."""

    def __init__(self, bench):
        self.bench, self.numbers = bench, count()
        self.cluster = bench.cluster(4)
        self.cluster.broker(4).roles = "broker"
        self.dir, self.source = Path(self.cluster.dir), ""
        self.proxy = Proxy(self.cluster)
        bench.others.append(self.proxy)
        (self.dir / "bucket").mkdir()
        for broker in self.cluster.brokers:
            broker.write_config(self.proxy.settings(broker) | {
                "controller.quorum.voters": self.cluster.voters().rpartition(",")[0],
                "log.dirs": ",".join(f"{self.dir}/{broker.id}{letter}" for letter in "abc"), "kvorum.bucket.dir": self.dir / "bucket",
                "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users": "User:ANONYMOUS",
                "kvorum.registry.listener": f"127.0.0.1:{free_ports(1)[0]}", "kvorum.http.client.listener": "PLAINTEXT",
                "offsets.topic.num.partitions": 3, "transaction.state.log.num.partitions": 3, "auto.leader.rebalance.enable": "false"})
        bench.start(self.cluster)
        wait_until("node 4 is ready", lambda: bench.healthy(self.cluster, self.cluster.broker(4)))

    def run(self, line, session=None, address=None):
        """With a session, the command goes through the proxy."""
        self.proxy.session = session or Session()
        address = self.proxy.address if session else address or self.cluster.bootstrap()
        return subprocess.run([self.cluster.binary, *shlex.split(line), "-b", address], cwd=self.dir, input="password\n", text=True,
                              capture_output=True, timeout=300, check=False)

    def prepare(self, *lines, address=None):
        for line in lines:
            done = self.run(f"{line} --timeout 60s", address=address)
            assert done.returncode == 0, (line, done.stderr)

    def furnish(self):
        source = self.bench.cluster(1)
        self.bench.start(source)
        self.source = source.bootstrap()
        self.prepare("topic create copied other -p 1", "produce copied --value v", address=self.source)
        (self.dir / "s.avsc").write_text('"string"')
        (self.dir / "same.yaml").write_text("topics: [{name: t, partitions: 3, config: {segment.ms: 1d, flush.ms: 1d}}]")
        self.client = self.cluster.broker(1).connect()
        self.client.create_topic("t", configs={"segment.ms": "86400000", "flush.ms": "86400000"}, assignments=[[1, 2, 3], [2, 3, 4], [4, 1, 2]])
        self.prepare("topic create gone busy -p 3 -r 3 -c segment.ms=1d", *(f"produce t:{p} --value v" for p in range(3)),
                     "produce gone:0 --value v", "topic rm gone --yes", "schema add s s.avsc", "group reset g --topic t --to-earliest --yes",
                     "user set alice", "acl allow User:alice read topic:t", "quota set user:alice fetch=1M", "backup create",
                     f"mirror create m --source {self.source} --topics copied --groups copied --yes",
                     f"mirror create idle --source {self.source} --topics none --groups none --force --yes", "mirror pause idle")
        (log,) = self.dir.glob("1?/t-0")
        shutil.copytree(log, log.with_name(f"purged-0.{1:032x}-stray"))
        Transactions(self.cluster, "busy", "open").write("v")
        wait_until("the copy has caught up", lambda: "caught" in self.run("mirror ls").stdout and self.run("consume copied -e").stdout)
        return self

    def play(self, command, session, timeout):
        """Returns the exit code, what the command has printed and changed, and its stderr."""
        scenario, name = SCENARIOS[command], f"n{next(self.numbers):05}"

        def fill(line):
            return line.format(n=name, dir=self.dir, source=self.source)

        def parse(text):
            text = text.replace(name, "NAME")
            try:
                return [json.loads(line) for line in sorted(text.splitlines())]
            except ValueError:
                return sorted(text.splitlines())
        (self.dir / f"{name}.yaml").write_text(f"topics: [{{name: {name}, partitions: 1, config: {{segment.ms: 1d}}}}]")
        self.prepare(*map(fill, scenario.before))
        session.subject = line = f"{command} {fill(scenario.words)}"
        done = self.run(f"{line} --timeout {timeout} {'' if command == 'export' else '-o jsonl'}", session)
        outcome = {"output": parse(done.stdout)}
        if scenario.effect and done.returncode == scenario.code:
            shown = self.run(f"{fill(scenario.effect)} --timeout 60s {'' if ' -f ' in scenario.effect else '-o jsonl'}",
                             address=f"127.0.0.1:{self.cluster.broker(1).port}")
            outcome["effect"] = [shown.returncode, parse(shown.stdout)]
        return done.returncode, outcome, done.stderr
