"""Three teams leave Apache Kafka one after another, by the manual, while a backlog fills the link.

Each has a SCRAM user and ACLs there, which are removed after its switch. Here it has a certificate, and only the copied ACLs."""
import collections
import contextlib
import itertools
import threading
import time
from concurrent import futures

import apache
import history
import pytest
from admin_command import Admin
from applying import AS_SUPER_USER
from brokers import free_ports
from compare import PATIENCE_S, ask, bounds
from conftest import SMALL
from libraries import Library
from load import wait_until
from manual import secrets, steps
from mirrors import Mirror
from traffic import create_topics

MB = 1000000
BACKLOG_BYTES = 120 * MB
PASSWORD = "change-me"  # as in the manual


class Team:
    """One process of a client library, with its defaults. Its producer numbers the records of one topic, and its consumer reads one.

    Without `produces`, the team writes each record that it has read to `results`."""

    def __init__(self, library, log, group, reads, produces=None, results=None):
        self.library, self.log, self.group, self.reads, self.produces, self.results = library, log, group, reads, produces, results
        self.numbers, self.acknowledged, self.processed, self.errors, self.sends = itertools.count(), [], [], [], []
        self.producing, self.stopping, self.thread, self.process = threading.Event(), threading.Event(), None, None

    def start(self, cluster, produces=True):
        self.stopping.clear()
        (self.producing.set if produces and self.produces else self.producing.clear)()
        if authority := cluster.credentials.authority:
            tls = {"ca": str(authority), "store": f"{cluster.credentials.certificate(self.group)}.store"}
            self.process = Library(self.library, cluster.bootstrap(), self.log, tls)
        else:
            self.process = Library(self.library, cluster.for_teams, self.log, generated=(self.write_login(), {}))
        self.process.listeners["reader"] = self
        self.call("writer", "producer", "default")
        self.thread = threading.Thread(target=self.produce)
        self.thread.start()
        self.call("reader", "consumer", "default", self.group, self.reads)

    def write_login(self):
        (folder := self.log.with_suffix("")).mkdir(exist_ok=True)
        (folder / "kafkajs.cjs").write_text(f"module.exports = {{sasl: {{mechanism: 'scram-sha-512', username: '{self.group}', password: '{PASSWORD}'}}}};")
        (folder / "librdkafka.properties").write_text(
            f"security.protocol=SASL_PLAINTEXT\nsasl.mechanism=SCRAM-SHA-512\nsasl.username={self.group}\nsasl.password={PASSWORD}\n")
        return folder

    def call(self, *words):
        assert self.process.ask(*words).result(PATIENCE_S) is None

    def send(self, topic, value):
        self.sends.append(self.process.ask("writer", "send", f"{topic}:-1:{value}"))
        self.sends[-1].add_done_callback(lambda sent: self.errors.append(sent.result()) if sent.result() else self.acknowledged.append(value))

    def produce(self):
        while not self.stopping.wait(0.05):
            if self.producing.is_set():
                self.send(self.produces, str(next(self.numbers)))
                futures.wait(self.sends[-1:], PATIENCE_S)

    def on_record(self, _member, _topic, _partition, _offset, value):
        self.processed.append(value)
        if self.results:
            self.send(self.results, value)

    def on_error(self, text):
        self.errors.append(text)

    def stop(self):
        self.stopping.set()
        if self.process:
            with contextlib.ExitStack() as stack:
                stack.callback(setattr, self, "process", None)
                stack.callback(self.process.remove)
                self.thread.join()
                self.call("reader", "close")
                assert not futures.wait(self.sends, PATIENCE_S).not_done

    def wait_working(self):
        count = len(self.processed)
        wait_until(f"{self.group} processes records", lambda: len(self.processed) > count, PATIENCE_S, 0.01)

    def drain(self, producer):
        producer.producing.clear()
        wait_until(f"{self.group} has read everything", lambda: len(set(self.processed)) == len(producer.sends), PATIENCE_S)


class Migration:
    def __init__(self, source, mirror, link):
        self.source, self.mirror, self.link, self.target = source, mirror, link, mirror.target
        self.verify_carried, self.verify_copied = collections.Counter(), 0

    def page(self, heading, names):
        procedure = steps(heading, self.target, self.source)
        procedure.names |= names
        return procedure

    def verify(self, page):
        """Runs the manual's verification, while the backlog holds back the groups' offsets."""
        carried, copied = self.link.carried_by_api.copy(), self.mirror.status()["copied_bytes"]
        out = page.run("verify", code=None, timeout="120s").out
        table = [line.split() for line in out.splitlines() if line.split()[0] in page.names["orders|invoices"].split("|")]
        assert [row[1] for row in table] == ["equal"], out
        self.verify_carried += self.link.carried_by_api - carried
        self.verify_copied += self.mirror.status()["copied_bytes"] - copied

    def backlog_bytes(self):
        """The lag of the topic that fills the link. The whole mirror's lag is unknown until a topic that is copied again has had its turn."""
        def lag_bytes(status):
            return next((t["lag_bytes"] for t in status["topics"] if t["name"] == "backlog"), None)
        return lag_bytes(self.mirror.wait("the backlog's lag is known", lambda status: lag_bytes(status) is not None))

    def refill(self):
        """Keeps a backlog of about a minute. One that lasted through the slowest run would take most of the test's CPU time."""
        missing = BACKLOG_BYTES - self.backlog_bytes()
        if missing > BACKLOG_BYTES // 4:
            write_backlog(self.source, missing)

    def switch(self, team, page):
        """Switches the team to the target, and returns for how many seconds it has processed nothing."""
        assert self.backlog_bytes() > 20 * MB, "the backlog does not fill the link"
        began = time.monotonic()
        team.stop()
        times = [time.monotonic()]
        for command in page.commands[-2:]:
            page.run(command, timeout="90s")
            times.append(time.monotonic())
        team.start(self.target)
        team.wait_working()
        figures = {name: round(end - start, 1) for name, start, end in (
            ("stopped_s", began, time.monotonic()), ("close_s", began, times[0]), ("promote_s", *times[:2]), ("verify_s", *times[1:]))}
        self.retire(team)
        return figures

    def retire(self, team):
        """Removes the team's user and ACLs from the source. It must go on here."""
        admin, user = Admin(self.target.binary, self.source.brokers), f"User:{team.group}"
        admin("acl", "rm", user, "--yes")
        admin("user", "rm", team.group, "--yes")
        self.mirror.wait("the removal is named", lambda s: any(user in (row["name"] or "") for row in s["access_differences"]))
        if team.results:  # the team reads a topic that is still copied, so the operator must decide that it keeps that right
            assert "has revoked access" in self.mirror.admin.run("health").stderr
            self.mirror.admin("acl", "allow", user, "read", f"topic:{team.reads}")
            self.mirror.wait("the ACL is this cluster's", lambda s: all(f"topic:{team.reads}" not in row["name"] for row in s["access_differences"]))
        assert "has revoked access" not in self.mirror.admin.run("health").stderr
        team.wait_working()

    def prepare(self, topic):
        page = self.page("One team at a time", {"orders|invoices": topic})
        self.refill()
        self.verify(page)
        page.run("--dry-run")
        return page


def secured(link, broker, port):
    """The mirror and the teams log in. The test itself stays on the plaintext listener, as the super user."""
    settings = link.settings(broker)
    login = "org.apache.kafka.common.security.scram.ScramLoginModule required;"
    return settings | AS_SUPER_USER | {key: f"{settings[key]},TEAMS://{broker.host}:{port}" for key in ("listeners", "advertised.listeners")} | {
        "listener.security.protocol.map": "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,FAR:SASL_PLAINTEXT,TEAMS:SASL_PLAINTEXT",
        "sasl.enabled.mechanisms": "SCRAM-SHA-512", **{f"listener.name.{name}.scram-sha-512.sasl.jaas.config": login for name in ("far", "teams")}}


def admit(source, mirror, teams):
    admin = Admin(mirror.target.binary, source.brokers)
    admin("user", "set", "mirror", lines=[PASSWORD])
    admin("acl", "allow", "User:mirror", "read,describe-configs", "topic:*")
    admin("acl", "allow", "User:mirror", "describe,describe-configs", "group:*", "cluster")
    mirror.write_secrets({key: value for key, value in secrets(source, mirror.source).items() if not key.startswith("ssl.")}
                         | {"security.protocol": "SASL_PLAINTEXT"})
    for team in teams:
        for cluster in admin, mirror.admin:
            cluster("user", "set", team.group, lines=[PASSWORD])
        admin("acl", "allow", f"User:{team.group}", "read", f"topic:{team.reads}", f"group:{team.group}")
        admin("acl", "allow", f"User:{team.group}", "write", f"topic:{team.produces or team.results}")


def write_backlog(source, size_bytes):
    history.write(source, "backlog", size_bytes, 12, 1000000)  # librdkafka's default batch size


def lived_in(source, topics, groups, history_bytes, backlog_bytes):
    old = [f"old-{i}" for i in range(topics - 4)]
    create_topics(source, dict.fromkeys([*old, "orders", "payments", "reports"], (3, {})))
    ask(source, "CreateTopics", 4, timeout_ms=60000, topics=[{"name": "backlog", "num_partitions": 12, "replication_factor": 1}])
    apache.wait_in_sync(source)
    for topic in old[::10]:
        history.write(source, topic, 200000, 3)
    history.write(source, "orders", 10 * history_bytes, 3)
    history.write(source, "payments", history_bytes, 3)
    write_backlog(source, backlog_bytes)
    ends = {topic: (topic, [bounds(source, (topic, i))[1] for i in range(3)]) for topic in ("orders", "payments")}
    history.commit_all(source, {f"old-{i}": (old[i % len(old)], [0, 0, 0]) for i in range(groups - 3)} | {
        "shop": ends["orders"], "reporting": ends["orders"], "bank": ends["payments"]})


@pytest.mark.parametrize(("brokers", "topics", "groups", "history_bytes", "backlog_bytes"), [
    pytest.param(3, 20, 100, MB // 4, BACKLOG_BYTES, id="small"),
    pytest.param(1, 20, 100, MB // 4, 500 * MB, id="one-broker", marks=pytest.mark.long),
    pytest.param(3, 200, 2000, 2 * MB, 500 * MB, id="full", marks=pytest.mark.long)])
def test_three_teams_move_one_after_another(bench, new_cluster, link, note, request, tmp_path, brokers, topics, groups, history_bytes, backlog_bytes):
    source = apache.new_kafka(bench, "4.4", brokers)
    ports = dict(zip(source.brokers, free_ports(brokers), strict=True))
    source.for_teams = ",".join(f"{broker.host}:{port}" for broker, port in ports.items())
    for broker, port in ports.items():
        broker.write_config(apache.settings(brokers) | secured(link, broker, port) | dict.fromkeys(("offsets.topic.num.partitions", "log.cleaner.backoff.ms")))
    source.start()
    target = new_cluster(3, dict.fromkeys(SMALL.keys() - {"kvorum.reserve.bytes"}), "separate-mtls")
    apache.wait_in_sync(source)
    lived_in(source, topics, groups, history_bytes, backlog_bytes)
    shop = Team("kafkajs", tmp_path / "shop.log", "shop", "orders", produces="orders")
    bank = Team("kafkajs", tmp_path / "bank.log", "bank", "payments", produces="payments")
    reporting = Team("librdkafka", tmp_path / "reporting.log", "reporting", "orders", results="reports")
    mirror = Mirror(target, link.bootstrap())
    admit(source, mirror, (shop, bank, reporting))
    for team in shop, bank, reporting:
        request.addfinalizer(team.stop)
        team.start(source)
    migration = Migration(source, mirror, link)
    mirror.create("--acls", "--exclude-topics", "backlog")
    wait_until("the history is copied", mirror.status, 180, 1, accept=lambda s: s and s["size_bytes"] > 11 * history_bytes and s["min_lag_records"] < 100)
    mirror("alter", "--exclude-topics", "", "--yes")
    mirror.wait("the backlog fills the link", lambda s: s["offsets_wait_for"] and (s["lag_bytes"] or 0) > 60 * MB)

    page = migration.page("A consumer before its producer", {"billing": "reporting", "invoices": "reports"})
    note(f"a consumer before its producer: {migration.switch(reporting, page)}")
    large = migration.switch(shop, migration.prepare("orders"))

    # The bank only reads here, goes back, and is told that its topic is out of date.
    page = migration.prepare("payments")
    bank.drain(bank)
    bank.stop()
    page.run(page.commands[-2], timeout="90s")
    bank.start(target, produces=False)
    wait_until("it has joined", lambda: mirror.admin.json("group", "describe", "bank")["groups"][0]["members"])
    bank.stop()
    bank.start(source)
    bank.wait_working()
    assert "payments is promoted already" in page.run(page.commands[-2], code=1).err
    migration.refill()
    migration.page("A second attempt", {"orders": "payments", "billing": "bank"}).run_rest()
    mirror.wait("it is copied again", lambda s: any(t["name"] == "payments" and t["size_bytes"] > history_bytes for t in s["topics"]))
    small = migration.switch(bank, migration.prepare("payments"))
    note(f"a team: {small}; with ten times the history: {large}; ratio {large['stopped_s'] / small['stopped_s']:.2f}")
    carried, copied = link.carried_by_api - migration.verify_carried, mirror.status()["copied_bytes"] - migration.verify_copied
    moved = carried.total() / copied
    shares = {key: round(size / copied, 2) for key, size in carried.most_common()}
    note(f"bytes on the link for each of {copied} copied bytes, outside the full verify: {moved:.2f}; by API key: {shares}")
    assert moved <= 1.3

    link.rate = 200 * MB
    switch = migration.page("Switch", {})
    switch.run("promote", timeout="240s")
    switch.run("--quick")
    for consumer, producer in (shop, shop), (reporting, shop), (bank, bank):
        consumer.drain(producer)
        consumer.stop()
        assert (sorted(consumer.processed), consumer.errors) == (sorted(producer.acknowledged), [])
    assert sorted(mirror.admin.read("reports")) == sorted(shop.acknowledged)
