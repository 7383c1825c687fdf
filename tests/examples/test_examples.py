"""Follow the READMEs of deploy/examples on a three-broker cluster and compare the exact output."""

import contextlib
import json
import os
import re
import subprocess
import sys
import tempfile
import threading
from pathlib import Path

import confluent_kafka
import nestjs_example
import pytest
from applications import checked, retry
from claims import free_ports
from data import records
from load import wait_until
from mirrors import admin_of
from nestjs_example import NESTJS, post
from programs import BUILD, KVORUM, ROOT

PYTHON = sys.executable
QUEUE = ROOT / "deploy/examples/queue"
TIMEOUT_S = 180


@pytest.fixture
def cluster(new_cluster, monkeypatch):
    monkeypatch.setenv("KVORUM_BOOTSTRAP", new_cluster(3, {"num.partitions": 1}).bootstrap())


@pytest.fixture
def nestjs():
    nestjs_example.build()


def expect(what, actual, expected):
    assert actual == expected, what


def run(*command, cwd=ROOT / "deploy/examples/python"):
    """Return the output of a command, or a description of its failure."""
    done = subprocess.run(command, cwd=cwd, capture_output=True, text=True, timeout=TIMEOUT_S, check=False)
    return done.stdout if done.returncode == 0 else f"exit {done.returncode}: {done.stdout}{done.stderr}"


@contextlib.contextmanager
def service(name, quiet=True, **env):
    """Run a NestJS service and yield its standard output."""
    with subprocess.Popen(
        ["node", f"dist/{name}.js"], cwd=NESTJS, env=os.environ | env, stdout=subprocess.PIPE, text=True
    ) as process:
        watchdog = threading.Timer(TIMEOUT_S, process.kill)
        watchdog.start()
        try:
            yield process.stdout
        finally:
            process.terminate()
            rest = process.stdout.read()
            watchdog.cancel()
        if quiet:
            expect(f"the {name} prints nothing else", rest, "")


@pytest.mark.smoke
def test_the_examples_run_with_the_versions_that_they_name():
    named, installed = (set((ROOT / folder / "requirements.txt").read_text().splitlines()) for folder in ("deploy/examples/python", "tests"))
    assert named <= {re.sub(r"\[.*]", "", line) for line in installed}  # extras do not change the version


def test_python_types():
    cache = f"--cache-dir={BUILD}/examples/mypy"
    expect("mypy", run(PYTHON, "-m", "mypy", "--strict", "--no-error-summary", cache, ".", QUEUE), "")


@pytest.mark.smoke
def test_python(cluster):
    expect("producer", run(PYTHON, "producer.py", "hello", "world"), "stored at offset 0\nstored at offset 1\n")
    expect("consumer", run(PYTHON, "consumer.py", "--count", "2"), "offset 0: 'hello'\noffset 1: 'world'\n")
    expect("a second producer appends", run(PYTHON, "producer.py", "grüß dich"), "stored at offset 2\n")
    expect("a second consumer resumes", run(PYTHON, "consumer.py", "--count", "1"), "offset 2: 'grüß dich'\n")


@pytest.mark.smoke
def test_queue(cluster):
    for what in ("prepare", "prepare again"):
        expect(what, run(PYTHON, QUEUE / "prepare.py"), "")
    subprocess.run([KVORUM, "produce", "jobs"], input=b"hello.txt\n../secret\nmissing.txt\n", timeout=TIMEOUT_S, check=True)
    shown = [line.strip() for line in (QUEUE / "README.md").read_text().splitlines() if ", attempt " in line]
    with tempfile.TemporaryDirectory() as folder:
        Path(folder, "hello.txt").write_text("hello\n")
        expect("queue worker", run(PYTHON, QUEUE / "worker.py", "--count", "5", cwd=folder).splitlines(), shown)
    expect("dead letters", sorted(run(KVORUM, "consume", "dlq.jobs", "--count", "2").split()), ["../secret", "missing.txt"])


def test_nestjs(nestjs, cluster):
    expect("eslint", run("npm", "run", "--silent", "lint", cwd=NESTJS), "")
    expect("the lock file names no registry", '"resolved"' in (NESTJS / "package-lock.json").read_text(), False)
    topics = ["orders.price", "orders.price.reply", "orders.placed"]
    subprocess.run([KVORUM, "topic", "create", *topics, "-p", "3"], stdout=subprocess.DEVNULL, check=True)
    [port] = free_ports(1)
    with service("worker") as worker, service("gateway", PORT=str(port)) as gateway:
        expect("the worker starts", worker.readline(), "worker ready\n")
        expect("the gateway starts", gateway.readline(), f"gateway ready at http://127.0.0.1:{port}\n")
        for order, message in [
            ({"item": "cake", "quantity": 1}, "unknown item: cake"),
            ({"item": "tea", "quantity": 0}, "quantity must be a positive integer"),
            ({}, "item must be a string"),
        ]:
            status, body = post(port, order)
            expect(f"rejected: {message}", (status, json.loads(body).get("message")), (400, message))
        for item, quantity, cents in [("coffee", 2, 700), ("tea", 3, 840)]:
            reply = f'{{"item":"{item}","quantity":{quantity},"totalCents":{cents}}}'
            expect(f"request and reply: {item}", post(port, {"item": item, "quantity": quantity}), (201, reply))
            expect(f"event: {item}", worker.readline(), f"shipping {quantity} x {item} for {cents} cents\n")


@pytest.mark.parametrize("group", ["orders-worker-server", "orders-gateway-client"])
def test_nestjs_answers_after_its_coordinator_is_killed(nestjs, new_cluster, monkeypatch, group):
    cluster, [port] = new_cluster(3, {"offsets.topic.num.partitions": 3}), free_ports(1)
    monkeypatch.setenv("KVORUM_BOOTSTRAP", cluster.bootstrap())
    admin_of(cluster)("topic", "create", "orders.price", "orders.price.reply", "orders.placed", "-p", "3")
    with service("worker", quiet=False) as worker, service("gateway", quiet=False, PORT=str(port)) as gateway:
        assert all(any(" ready" in line for line in output) for output in (worker, gateway))
        for quantity in range(1, 11):
            if quantity == 4:
                with cluster.broker(1).connect() as client:
                    found = retry("the coordinator", lambda: checked("FindCoordinator", client.request("FindCoordinator", 3, key=group)))
                cluster.broker(found["node_id"]).kill()
            expect(f"order {quantity}", post(port, {"item": "tea", "quantity": quantity})[0], 201)
            assert f"shipping {quantity} x tea for {280 * quantity} cents\n" in worker


def test_nestjs_dead_letters_keep_their_bytes(nestjs, cluster):
    subprocess.run([KVORUM, "topic", "create", "emails", "emails.retry", "emails.dead"], stdout=subprocess.DEVNULL, check=True)
    rounded, binary = b'{"id":9007199254740993, "price":1.10}', b"\x08\x96\x01@down.example"
    headers = [("json", rounded), ("twice", binary), ("twice", b"")]
    messages = [(binary, rounded), (rounded, binary), (b"tombstone", None), (None, b"[1.0]")]
    settings = {"bootstrap.servers": os.environ["KVORUM_BOOTSTRAP"]}
    producer = confluent_kafka.Producer(settings | {"enable.idempotence": True})
    for key, value in messages:
        producer.produce("emails", value, key, headers=[*headers, ("null", None)])
    assert producer.flush(TIMEOUT_S) == 0
    with service("mailer", quiet=False), contextlib.closing(confluent_kafka.Consumer(settings | {"group.id": "test"})) as consumer:
        consumer.assign([confluent_kafka.TopicPartition("emails.dead", 0, 0)])
        letters = consumer.consume(len(messages), TIMEOUT_S)
    assert [(letter.key(), letter.value(), letter.headers()[:-1]) for letter in letters] == [
        (key, value, [*headers, ("null", b""), ("attempts", b"3")]) for key, value in messages]


def test_nestjs_retries_through_kills(nestjs, bench, new_cluster, tmp_path, note):
    cluster = new_cluster(3, {"offsets.topic.num.partitions": 3, "group.initial.rebalance.delay.ms": 0})
    admin, output, names, delay_ms = admin_of(cluster), tmp_path / "output", [], 1000
    admin("topic", "create", "emails", "emails.dead", "-p", "3")
    admin("topic", "create", "emails.retry", "-p", "3", "-c", f"kvorum.delivery.delay.ms={delay_ms}")

    def is_done():
        text = output.read_text()
        return (all(f"{name}@busy.example, attempt 2: sent" in text for name in names)
                and set(admin.read("emails.dead")) == {f"{name}@down.example" for name in names})

    env = os.environ | {"KVORUM_BOOTSTRAP": cluster.bootstrap()}
    with output.open("w") as out, subprocess.Popen(["node", "dist/mailer.js"], cwd=NESTJS, env=env, stdout=out) as mailer:
        try:
            for broker in cluster.brokers:
                new = [f"user{broker.id}-{i}" for i in range(20)]
                names += new
                admin("produce", "emails", "-K", ":", lines=[f"{name}:{name}@{host}.example" for name in new for host in ("busy", "down")])
                wait_until("a first attempt", lambda name=new[0]: name in output.read_text(), TIMEOUT_S)
                broker.kill()
                wait_until("each email is sent or a dead letter", is_done, TIMEOUT_S, pause=0.3)
                broker.start()
                wait_until("a healthy cluster", lambda: bench.healthy(cluster), pause=0.2)
        finally:
            mailer.kill()
    retries = records(cluster, "emails.retry")
    for letter in records(cluster, "emails.dead"):
        assert letter["timestamp"] - min(r["timestamp"] for r in retries if r["value"] == letter["value"]) >= 2 * delay_ms
        assert "the mail server refused" in json.dumps(letter["headers"])
    note(f"{2 * len(names)} emails and {len(retries)} retries through 3 kills")
