"""A cluster with HTTP listeners on loopback, and a browser for it."""
import contextlib
import http.client
import json
import shutil
from dataclasses import dataclass
from urllib.parse import urlencode

from brokers import Cluster, free_ports
from confluent_kafka import Consumer, Producer
from layouts import DEFAULT, jaas
from load import wait_until
from needs import need
from playwright.sync_api import expect, sync_playwright
from programs import KVORUM, kvorum

PATIENCE = 90  # seconds
MARKUP = '<img src=x onerror="window.injected=1"><script>window.injected=1</script>'
GROUP = MARKUP + '\\"} 1\nforged 1 ?&#/'
CHANGE_HEADERS = {"Content-Type": "application/json", "Kvorum-Change": "1"}

# For a controller listener with SASL_PLAINTEXT.
NODE_LOGIN = {"sasl.mechanism.controller.protocol": "PLAIN", "listener.name.controller.sasl.enabled.mechanisms": "PLAIN",
              "listener.name.controller.plain.sasl.jaas.config": jaas("node", ["node"]), "kvorum.peer.users": "User:node"}


def wait_for(condition, what, seconds=PATIENCE):
    return wait_until(what, condition, seconds)


@dataclass
class Response:
    status: int
    headers: http.client.HTTPMessage
    text: str

    def json(self):
        return json.loads(self.text)


class ServedCluster(Cluster):
    """tls is a client's SSL context, and admin the admin command's security flags. Separate controllers serve the console too."""

    def __init__(self, nodes=3, settings=None, tls=None, admin=(), layout=DEFAULT):
        super().__init__(KVORUM, nodes, layout=layout)
        self.tls, self.security_flags = tls, admin
        client = layout.protocol if layout != DEFAULT else "CLIENT"
        ports = free_ports(3 * len(self.nodes))
        for b in self.nodes:
            b.port, b.controller_port, b.http_port = ports.pop(), ports.pop(), ports.pop()
        for b in self.nodes:
            controller = f",CONTROLLER://{b.host}:{b.controller_port}" if b in self.controllers else ""
            b.write_config({
                "listeners": f"{client}://{b.host}:{b.port}{controller}",
                "kvorum.http.listener": self.url(b.id),
                "kvorum.reserve.bytes": 1 << 20,
                "offsets.topic.num.partitions": 3,
                "transaction.state.log.num.partitions": 3,
                "group.initial.rebalance.delay.ms": 0,
                **(settings or {})})

    @contextlib.contextmanager
    def running(self):
        try:
            self.start()
            self.wait_healthy()
            yield self
            assert all(b.process.poll() in (None, 0, -9) for b in self.nodes), "a broker crashed"
        finally:
            self.remove()

    def url(self, node=1):
        return f"http{'s' if self.tls else ''}://127.0.0.1:{self.broker(node).http_port}"

    def log(self, node=1):
        return self.broker(node).read_log(errors="replace")

    def admin(self, *words, **options):
        result = kvorum(*words, "-b", self.bootstrap(), "--timeout", PATIENCE, *self.security_flags, **options)
        assert result.returncode == 0, result.stdout + result.stderr + self.log()[-2000:]
        return result.stdout

    def report(self, *words):
        """The command's JSON, also if it reports an unhealthy cluster."""
        return json.loads(kvorum(*words, "-o", "json", "-b", self.bootstrap(), *self.security_flags).stdout or "{}")

    def wait_healthy(self):
        def healthy():
            assert all(b.alive() for b in self.nodes), [self.log(b.id)[-2000:] for b in self.nodes]
            return kvorum("health", "-b", self.bootstrap(), *self.security_flags).returncode == 0
        wait_for(healthy, "a healthy cluster")

    def request(self, path, node=1, method="GET", headers=None, body=None, **params):
        address = "127.0.0.1", self.broker(node).http_port
        connection = (http.client.HTTPSConnection(*address, timeout=PATIENCE, context=self.tls) if self.tls
                      else http.client.HTTPConnection(*address, timeout=PATIENCE))
        with contextlib.closing(connection):
            connection.request(method, path + (f"?{urlencode(params)}" if params else ""), body, headers or {})
            response = connection.getresponse()
            return Response(response.status, response.headers, response.read().decode())

    def get(self, path, **options):
        """Retries while the response is 503, which a busy machine can cause at any time."""
        return wait_for(lambda: (r := self.request(path, **options)).status != 503 and r, path)

    def api(self, query, **options):
        response = self.get(f"/api/v1/{query}", **options)
        assert response.status == 200, response.text
        return response.json()

    def change(self, change, method="POST", headers=None, **params):
        return self.request("/api/v1/change", method=method, headers={**CHANGE_HEADERS, **(headers or {})}, body=json.dumps(change).encode(), **params)

    def producer(self, config=None):
        return Producer({"bootstrap.servers": self.bootstrap(), "enable.idempotence": True, "log_level": 0, **(config or {})})

    def produce(self, topic, records, config=None):
        """records: keyword arguments of Producer.produce."""
        producer, results = self.producer(config), []
        producer.list_topics(topic, PATIENCE)
        for record in records:
            producer.produce(topic, on_delivery=lambda error, _: results.append(error), **record)
        producer.flush(PATIENCE)
        assert results == [None] * len(records)

    def consumer(self, group):
        return Consumer({"bootstrap.servers": self.bootstrap(), "group.id": group, "log_level": 0})

    def commit(self, group, topic, offset):
        self.admin("group", "reset", group, "--topic", topic, "--to-offset", offset, "--yes")


def secured(folder, nodes, settings=None):
    """A cluster with SCRAM, ACLs and changes. Its super user is admin."""
    password = folder / "password"
    password.write_text("admin-secret")
    return ServedCluster(nodes, NODE_LOGIN | {
        "listener.security.protocol.map": "CLIENT:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT", "kvorum.http.changes.enable": "true",
        "sasl.enabled.mechanisms": "SCRAM-SHA-512,SCRAM-SHA-256", "kvorum.initial.user": "admin", "kvorum.initial.password.file": password,
        "super.users": "User:admin", "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", **(settings or {})},
        admin=("--user", "admin", "--password-file", password))


def visit(page, cluster, route, user="admin", password="admin-secret"):
    page.goto(f"{cluster.url()}/#/{route}")
    page.get_by_label("User").fill(user)
    page.get_by_label("Password").fill(password)
    page.get_by_role("button", name="Sign in").click()


def fill(dialog, fields):
    for label, value in fields.items():
        if isinstance(value, bool):
            dialog.get_by_label(label, exact=True).set_checked(value)
        elif isinstance(value, list):
            dialog.get_by_role("combobox", name=label).select_option(label=value)
        else:
            dialog.get_by_label(label, exact=True).fill(value)
    return dialog


def dialog_for(page, button):
    page.get_by_role("button", name=button, exact=True).click()
    return page.get_by_role("dialog")


def submit(dialog, verb):
    dialog.get_by_role("button", name=verb, exact=True).click()


@contextlib.contextmanager
def chromium():
    need("need_packages chromium fonts-inter")
    expect.set_options(timeout=PATIENCE * 1000)
    with sync_playwright() as playwright:
        yield playwright.chromium.launch(executable_path=shutil.which("chromium"), args=[
            "--disable-gpu", "--disable-quic", "--no-proxy-server",
            "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1, EXCLUDE localhost"])
