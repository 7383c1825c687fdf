"""Containers, volumes and compose projects that remove themselves."""

import base64
import contextlib
import http.client
import json
import subprocess
import uuid

from containers import COMMAND_S, Compose, run
from load import poll


def output(*command, stdin=""):
    """Run a command that must succeed and return its standard output."""
    done = subprocess.run(command, input=stdin, capture_output=True, text=True, timeout=COMMAND_S, check=False)
    assert done.returncode == 0, f"{command}: {done.stdout}{done.stderr}"
    return done.stdout


def logs(name):
    return "".join(run(["docker", "logs", name])[1:])


def inspect(name):
    return json.loads(output("docker", "inspect", name))[0]


def wait_until(condition, explain):
    assert poll(condition, 60, 0.3), explain()


def wait_ready(name):
    """Wait for the container's health check, or without one for the log line that Kafka's users wait for."""

    def ready():
        state = inspect(name)["State"]
        assert state["Running"], logs(name)
        if "Health" in state:
            return state["Health"]["Status"] == "healthy"
        return "Kafka Server started" in logs(name)

    wait_until(ready, lambda: f"{inspect(name)['State']}\n{logs(name)}")


def kvorum(name, *args, stdin=""):
    return output("docker", "exec", "-i", name, "kvorum", *args, stdin=stdin)


def create_topic_in_console(host, port, topic, page=None, tls=None, login=None):
    """Send what the console's form sends, and return the HTTP status. page is the address in the browser."""
    page = page or f"localhost:{port}"
    headers = {"Host": page, "Origin": f"{'https' if tls else 'http'}://{page}", "Kvorum-Change": "1", "Content-Type": "application/json"}
    if login:
        headers["Authorization"] = f"Basic {base64.b64encode(login.encode()).decode()}"
    if tls:
        connection = http.client.HTTPSConnection(host, port, timeout=COMMAND_S, context=tls)
    else:
        connection = http.client.HTTPConnection(host, port, timeout=COMMAND_S)
    with contextlib.closing(connection):
        connection.request("POST", "/api/v1/change", json.dumps({"command": "topic create", "operands": [topic]}), headers)
        return connection.getresponse().status


@contextlib.contextmanager
def container(*args):
    name = output("docker", "run", "-d", *args).strip()
    try:
        yield name
    finally:
        run(["docker", "rm", "-f", "-v", name])


@contextlib.contextmanager
def volume():
    name = output("docker", "volume", "create").strip()
    try:
        yield name
    finally:
        run(["docker", "volume", "rm", name])


@contextlib.contextmanager
def project(file, **options):
    compose = Compose(f"kvorum-setup-{uuid.uuid4().hex[:8]}", file, **options)
    try:
        yield compose
    finally:
        compose("down", "-v", "-t", "0")


def up(compose, services):
    """Start the project and return the containers of these services when they are ready."""
    compose.must("up", "-d")
    names = [compose.container(service) for service in services]
    for name in names:
        wait_ready(name)
    return names
