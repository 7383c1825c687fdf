"""Three teams leave Apache Kafka one after another, by the manual, while a backlog fills the link."""
import contextlib
import itertools
import threading
import time

import apache
import history
import pytest
from compare import PATIENCE_S, ask, bounds
from confluent_kafka import Consumer, Producer
from conftest import SMALL
from load import wait_until
from manual import steps
from mirrors import Mirror
from traffic import create_topics

MB = 1000000


class Team:
    """A producer that numbers the records of one topic, and a consumer that reads a topic. Both have librdkafka's defaults. Without
    `produces`, the team writes each record that it has read to `results`."""

    def __init__(self, group, reads, produces=None, results=None):
        self.group, self.reads, self.produces, self.results = group, reads, produces, results
        self.numbers, self.acknowledged, self.processed, self.errors = itertools.count(), [], [], []
        self.producing, self.stopping, self.thread = threading.Event(), threading.Event(), None

    def start(self, cluster, produces=True):
        self.stopping.clear()
        (self.producing.set if produces else self.producing.clear)()
        self.thread = threading.Thread(target=self.run, args=(cluster.bootstrap(),))
        self.thread.start()

    def delivered(self, error, message):
        self.errors.append(error) if error else self.acknowledged.append(message.value())

    def run(self, address):
        producer = Producer({"bootstrap.servers": address})
        with contextlib.closing(Consumer({"bootstrap.servers": address, "group.id": self.group})) as consumer:
            consumer.subscribe([self.reads])
            while not self.stopping.is_set():
                if self.produces and self.producing.is_set():
                    producer.produce(self.produces, b"%d" % next(self.numbers), on_delivery=self.delivered)
                producer.poll(0)
                for message in consumer.consume(100, 0.05):
                    self.errors.append(message.error()) if message.error() else self.processed.append(message.value())
                    if self.results:
                        producer.produce(self.results, message.value(), on_delivery=self.delivered)
            if producer.flush(PATIENCE_S):
                self.errors.append("records were not delivered")

    def stop(self):
        self.stopping.set()
        if self.thread:
            self.thread.join()

    def wait_working(self):
        count = len(self.processed)
        wait_until(f"{self.group} processes records", lambda: len(self.processed) > count, PATIENCE_S, 0.01)

    def drain(self, producer):
        producer.producing.clear()
        count = next(producer.numbers)
        producer.numbers = itertools.count(count)
        wait_until(f"{self.group} has read everything", lambda: len(set(self.processed)) == len(producer.acknowledged) >= count, PATIENCE_S)


class Migration:
    def __init__(self, source, mirror, link):
        self.source, self.mirror, self.link, self.target = source, mirror, link, mirror.target
        self.verify_carried = self.verify_copied = 0

    def page(self, heading, names):
        procedure = steps(heading, self.target, self.source)
        procedure.names |= names
        return procedure

    def verify(self, page):
        """Runs the manual's verification, while the backlog holds back the groups' offsets."""
        carried, copied = self.link.carried, self.mirror.status()["copied_bytes"]
        out = page.run("verify", code=None, timeout="120s").out
        table = [line.split() for line in out.splitlines() if line.split()[0] in page.names["orders|invoices"].split("|")]
        assert [row[1] for row in table] == ["equal"], out
        self.verify_carried += self.link.carried - carried
        self.verify_copied += self.mirror.status()["copied_bytes"] - copied

    def switch(self, team, page):
        """Switches the team to the target, and returns for how many seconds it has processed nothing."""
        assert self.mirror.status()["lag_bytes"] > 20 * MB, "the backlog does not fill the link"
        began = time.monotonic()
        team.stop()
        times = [time.monotonic()]
        for command in page.commands[-2:]:
            page.run(command, timeout="90s")
            times.append(time.monotonic())
        team.start(self.target)
        team.wait_working()
        return {"stopped_s": round(time.monotonic() - began, 1), "promote_s": round(times[1] - times[0], 1), "verify_s": round(times[2] - times[1], 1)}

    def prepare(self, topic):
        page = self.page("One team at a time", {"orders|invoices": topic})
        self.verify(page)
        page.run("--dry-run")
        return page


def lived_in(source, topics, groups, history_bytes, backlog_bytes):
    old = [f"old-{i}" for i in range(topics - 4)]
    create_topics(source, dict.fromkeys([*old, "orders", "payments", "reports"], (3, {})))
    ask(source, "CreateTopics", 4, timeout_ms=60000, topics=[{"name": "backlog", "num_partitions": 12, "replication_factor": 1}])
    apache.wait_in_sync(source)
    for topic in old[::10]:
        history.write(source, topic, 200000, 3)
    history.write(source, "orders", 10 * history_bytes, 3)
    history.write(source, "payments", history_bytes, 3)
    history.write(source, "backlog", backlog_bytes, 12, 1000000)  # librdkafka's default batch size
    ends = {topic: (topic, [bounds(source, (topic, i))[1] for i in range(3)]) for topic in ("orders", "payments")}
    history.commit_all(source, {f"old-{i}": (old[i % len(old)], [0, 0, 0]) for i in range(groups - 3)} | {
        "shop": ends["orders"], "reporting": ends["orders"], "bank": ends["payments"]})


@pytest.mark.parametrize(("topics", "groups", "history_bytes"), [
    pytest.param(20, 100, MB // 4, id="small"), pytest.param(200, 2000, 2 * MB, id="full", marks=pytest.mark.long)])
def test_three_teams_move_one_after_another(bench, new_cluster, link, note, request, topics, groups, history_bytes):
    source = apache.new_kafka(bench, "4.4", 3)
    for broker in source.brokers:
        broker.write_config(apache.settings(3) | link.settings(broker) | {"offsets.topic.num.partitions": None})
    source.start()
    target = new_cluster(3, dict.fromkeys(SMALL.keys() - {"kvorum.reserve.bytes"}), "separate-plaintext")
    apache.wait_in_sync(source)
    lived_in(source, topics, groups, history_bytes, 500 * MB)
    shop, bank = Team("shop", "orders", produces="orders"), Team("bank", "payments", produces="payments")
    reporting = Team("reporting", "orders", results="reports")
    for team in shop, bank, reporting:
        request.addfinalizer(team.stop)
        team.start(source)
    mirror = Mirror(target, link.bootstrap())
    migration = Migration(source, mirror, link)
    mirror.create("--exclude-topics", "backlog")
    wait_until("the history is copied", mirror.status, 180, 1, accept=lambda s: s and s["size_bytes"] > 11 * history_bytes and s["min_lag_records"] < 100)
    mirror("alter", "--exclude-topics", "", "--yes")
    mirror.wait("the backlog fills the link", lambda s: s["offsets_wait_for"] and (s["lag_bytes"] or 0) > 100 * MB)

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
    migration.page("A second attempt", {"orders": "payments", "billing": "bank"}).run_rest()
    mirror.wait("it is copied again", lambda s: any(t["name"] == "payments" and t["size_bytes"] > history_bytes for t in s["topics"]))
    small = migration.switch(bank, migration.prepare("payments"))
    note(f"a team: {small}; with ten times the history: {large}; ratio {large['stopped_s'] / small['stopped_s']:.2f}")
    moved = (link.carried - migration.verify_carried) / (mirror.status()["copied_bytes"] - migration.verify_copied)
    note(f"bytes on the link for each copied byte, outside the full verify: {moved:.2f}")
    assert moved <= 1.3

    link.rate = 200 * MB
    switch = migration.page("Switch", {})
    switch.run("promote", timeout="240s")
    switch.run("--quick")
    for consumer, producer in (shop, shop), (reporting, shop), (bank, bank):
        consumer.drain(producer)
        consumer.stop()
        assert (sorted(consumer.processed), consumer.errors) == (sorted(producer.acknowledged), [])
    assert sorted(mirror.admin.read("reports")) == sorted(value.decode() for value in shop.acknowledged)
