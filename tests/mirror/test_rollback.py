"""A migration from Apache Kafka, and the manual's way back after applications have written to Kvorum."""
import contextlib
import subprocess
from pathlib import Path

import apache
import compare
from admin_command import Admin
from applications import Transactions
from brokers import free_ports
from data import commit, ends, fill
from load import wait_until
from manual import Steps, steps
from mirrors import Mirror
from page import Result

ORDERS = ("orders", 0)
EXAMPLES = Steps.page.parents[1] / "examples/mirrormaker"


@contextlib.contextmanager
def mirror_maker(example, kafka, kvorum):
    """What bin/connect-mirror-maker.sh runs."""
    class_path = subprocess.check_output([apache.ECOSYSTEM / "setup", apache.ECOSYSTEM / "connect"], text=True).strip()
    own = {"kafka.bootstrap.servers": kafka.bootstrap(), "kvorum.bootstrap.servers": kvorum.bootstrap(),
           "listeners": f"http://127.0.0.1:{free_ports(1)[0]}", "plugin.discovery": "service_load"}
    settings = Path(kvorum.dir, example)
    settings.write_text((EXAMPLES / example).read_text() + "".join(f"{key}={value}\n" for key, value in own.items()))
    with subprocess.Popen(["java", "-Xmx512m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn",
                           "-cp", class_path, "org.apache.kafka.connect.mirror.MirrorMaker", settings]) as process:
        try:
            yield
        finally:
            process.kill()


def contents(cluster):
    """Without the offsets."""
    return [record[1:] for record in compare.records(cluster, [ORDERS])[ORDERS]]


def test_a_rollback_has_every_record_once_and_the_group_continues(bench, target, monkeypatch):
    kafka = apache.new_kafka(bench, "4.4", 1)
    apache.secure(kafka)
    kafka.start()
    apache.wait_in_sync(kafka)
    old, mirror = Admin(target.binary, kafka.brokers), Mirror(target, kafka.bootstrap())
    old("topic", "create", "orders", "-p", "1", "-c", "retention.ms=123456789")
    old("produce", "orders", lines=[f"old-{i}" for i in range(100)])
    old("group", "reset", "billing", "--topic", "orders", "--to-offset", "40", "--yes")
    mirror.create()
    switch = steps("Switch", target, kafka)
    switch.run("promote", timeout="90s")
    switch.run_rest()
    producer = Transactions(target, "orders", "shop")
    for value, outcome in ("aborted", False), ("committed", True):
        producer.write(value)
        producer.end(outcome)

    page = steps("Roll back to Kafka", target, kafka)
    page.run("topic rm")
    page.run("acl rm")
    wait_until("producers are no longer denied", lambda: "orders" not in old("acl", "ls"))
    with contextlib.ExitStack() as running:
        def start(line, *_):
            running.enter_context(mirror_maker(line.split()[1], kafka, target))
            return Result(line, 0, "", "")
        with monkeypatch.context() as patch:
            patch.setattr(page, "execute", start)
            page.run("connect-mirror-maker.sh")
        wait_until("the copy has begun", lambda: ORDERS in compare.leaders(kafka) and contents(kafka), apache.START_S, 1)
        fill(target, "orders", range(50))
        commit(target, "billing", "orders", ends(target, "orders")["orders"])
        wait_until("the last records", lambda: len(contents(kafka)) >= 151, apache.START_S, 1)
        wait_until("the group's offset", lambda: old.json("group", "describe", "billing", code=None), apache.START_S, 1,
                   accept=lambda found: [p["lag"] for g in found.get("groups", []) for p in g["partitions"]] in ([0], [1]))
        page.run_rest()

    assert contents(kafka) == contents(target)
    assert compare.configs(kafka, "orders")["retention.ms"] == "123456789"
    old("produce", "orders", lines=["back"])
    assert old("consume", "orders", "-G", "billing", "-n", "1", "-f", "%v") == "back"
