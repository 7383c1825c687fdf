"""Follow the READMEs of deploy/examples on a three-broker cluster and compare the exact output."""

import contextlib
import http.client
import json
import os
import subprocess
import sys
import tempfile
import threading
from pathlib import Path

from brokers import Cluster, free_ports
from load import poll

ROOT = Path(__file__).resolve().parents[2]
BUILD = Path(sys.argv[1]).resolve()
KVORUM = BUILD / "broker/kvorum"
NESTJS = BUILD / "examples/nestjs"
PYTHON = BUILD / "examples/python/bin/python"
QUEUE = ROOT / "deploy/examples/queue"
TIMEOUT_S = 180
results = []


def expect(what, actual, expected):
    results.append(actual == expected)
    print(f"ok    {what}" if results[-1] else f"FAIL  {what}: {actual!r}, expected {expected!r}", flush=True)


def run(*command, cwd=ROOT / "deploy/examples/python"):
    """Return the output of a command, or a description of its failure."""
    done = subprocess.run(command, cwd=cwd, capture_output=True, text=True, timeout=TIMEOUT_S, check=False)
    return done.stdout if done.returncode == 0 else f"exit {done.returncode}: {done.stdout}{done.stderr}"


@contextlib.contextmanager
def service(name, **env):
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
            expect(f"the {name} prints nothing else", process.stdout.read(), "")
            watchdog.cancel()


def post(port, order):
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, timeout=TIMEOUT_S)) as connection:
        connection.request("POST", "/orders", json.dumps(order), {"content-type": "application/json"})
        response = connection.getresponse()
        return response.status, response.read().decode()


def check_sources():
    expect("tsc", run("npm", "run", "--silent", "build", cwd=NESTJS), "")
    expect("eslint", run("npm", "run", "--silent", "lint", cwd=NESTJS), "")
    expect("the lock file names no registry", '"resolved"' in (NESTJS / "package-lock.json").read_text(), False)
    cache = f"--cache-dir={BUILD}/examples/mypy"
    expect("mypy", run(PYTHON, "-m", "mypy", "--strict", "--no-error-summary", cache, ".", QUEUE), "")


def check_python():
    expect("producer", run(PYTHON, "producer.py", "hello", "world"), "stored at offset 0\nstored at offset 1\n")
    expect("consumer", run(PYTHON, "consumer.py", "--count", "2"), "offset 0: 'hello'\noffset 1: 'world'\n")
    expect("a second producer appends", run(PYTHON, "producer.py", "grüß dich"), "stored at offset 2\n")
    expect("a second consumer resumes", run(PYTHON, "consumer.py", "--count", "1"), "offset 2: 'grüß dich'\n")


def check_queue():
    for what in ("prepare", "prepare again"):
        expect(what, run(PYTHON, QUEUE / "prepare.py"), "")
    subprocess.run([KVORUM, "produce", "jobs"], input=b"hello.txt\n../secret\nmissing.txt\n", timeout=TIMEOUT_S, check=True)
    shown = [line.strip() for line in (QUEUE / "README.md").read_text().splitlines() if ", attempt " in line]
    with tempfile.TemporaryDirectory() as folder:
        Path(folder, "hello.txt").write_text("hello\n")
        expect("queue worker", run(PYTHON, QUEUE / "worker.py", "--count", "5", cwd=folder).splitlines(), shown)
    expect("dead letters", sorted(run(KVORUM, "consume", "dlq.jobs", "--count", "2").split()), ["../secret", "missing.txt"])


def check_nestjs():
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


def wait_healthy():
    if problem := poll(lambda: run(KVORUM, "health", "--quiet"), TIMEOUT_S, 0.1, accept=lambda found: not found):
        raise TimeoutError(problem)


def main():
    cluster = Cluster(KVORUM)
    os.environ["KVORUM_BOOTSTRAP"] = cluster.bootstrap()
    try:
        cluster.start()
        check_sources()
        wait_healthy()
        check_python()
        check_queue()
        check_nestjs()
    except (OSError, ValueError, subprocess.SubprocessError) as error:
        expect("the examples run to the end", error, None)
    finally:
        cluster.remove()
    print(f"{results.count(True)} passed, {results.count(False)} failed")
    return 0 if all(results) else 1


if __name__ == "__main__":
    sys.exit(main())
