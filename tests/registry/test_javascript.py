"""JavaScript's serializers and the NestJS example, while brokers and a controller are killed."""
import contextlib
import http.client
import json
import os
import shutil
import subprocess

import pytest
from claims import free_ports
from layouts import password
from load import wait_until
from needs import need, need_node
from programs import BUILD, ROOT
from registries import PATIENCE

pytestmark = [pytest.mark.long, pytest.mark.layouts(["separate-mtls"])]


def install(source):
    need_node()
    folder = BUILD / "registry" / os.path.basename(source)
    need(f'use_node; npm_packages {source} "{folder}"')
    shutil.copytree(ROOT / source, folder, ignore=shutil.ignore_patterns("node_modules", "dist"), dirs_exist_ok=True)
    return folder


class Program(contextlib.AbstractContextManager):
    """Node.js as the user `app`."""

    def __init__(self, registry, output, *words, **env):
        env |= {"KVORUM_BOOTSTRAP": ",".join(f"{b.host}:{b.login_port}" for b in registry.cluster.brokers),
                "KVORUM_REGISTRY": ",".join(registry.urls), "NODE_EXTRA_CA_CERTS": str(registry.authority),
                "KVORUM_USER": "app", "KVORUM_PASSWORD": password("app"), "KVORUM_MECHANISM": "PLAIN", "PATH": os.environ["PATH"]}
        self.output = output
        with output.open("w") as out:
            self.process = subprocess.Popen(["node", *words], env=env, stdin=subprocess.PIPE, stdout=out)

    def __exit__(self, *_):
        self.process.kill()
        self.process.stdin.close()
        self.process.wait()

    def lines(self):
        assert not self.process.poll(), "the program failed"
        return self.output.read_text().split("\n")[:-1]


def kill_in_turn(registry, work):
    """Kills the active controller, the registry's leader twice, and then the other brokers. work() must succeed without each."""
    spared = {b.id for b in registry.cluster.brokers}

    def without(node):
        spared.discard(node)
        registry.cluster.broker(node).kill()
        work()
        registry.cluster.broker(node).start()
        registry.admin.run("health", "--wait", timeout=str(PATIENCE))

    work()
    without(registry.admin.controller().id)
    for _ in range(2):
        without(registry.leader().id)
    for node in sorted(spared):
        without(node)


def decoded(registry, *topics):
    done = registry.admin.run("consume", *topics, "-e", "--decode", "-o", "jsonl")
    assert "not decoded" not in done.stderr, done.stderr
    return [json.loads(line) for line in done.stdout.splitlines()]


def test_serializers(new_registry, tmp_path, note):
    script = install("tests/registry/javascript") / "client.js"
    registry = new_registry()
    libraries = "confluent", "kafkajs"
    registry.admin("topic", "create", *libraries)
    with contextlib.ExitStack() as stack:
        programs = [stack.enter_context(Program(registry, tmp_path / name, script, name)) for name in libraries]

        def work():
            goals = {p: len(p.lines()) + 3 for p in programs}
            wait_until("a schema of each type", lambda: min(len(p.lines()) - goal for p, goal in goals.items()) >= 0, PATIENCE)
        kill_in_turn(registry, work)
        for p in programs:
            p.process.stdin.close()
        assert [p.process.wait(PATIENCE) for p in programs] == [0, 0]
        written = [json.loads(line) for p in programs for line in p.lines()]

    assert len({w["id"] for w in written}) == len(written), "an id was given twice"
    assert (sorted((s["id"], s["subject"], s["version"], s.get("schemaType", "AVRO")) for s in registry.ok("GET", "/schemas?limit=-1")) ==
            sorted((w["id"], w["subject"], 1, w["type"]) for w in written))
    assert {r["value_schema_id"]: r["value_decoded"] for r in decoded(registry, *libraries)} == {w["id"]: w["value"] for w in written}
    note(f"{len(written)} schemas")


def test_nestjs_example(new_registry, tmp_path):
    folder = install("deploy/examples/nestjs")
    subprocess.run(["npm", "run", "--silent", "build"], cwd=folder, check=True)
    registry = new_registry()
    registry.admin("topic", "create", "payments", "-p", "3")
    [port] = free_ports(1)
    payments = []

    def post(payment):
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, timeout=PATIENCE)) as connection:
            connection.request("POST", "/payments", json.dumps(payment), {"content-type": "application/json"})
            return connection.getresponse().status

    def work():
        """Another writer uses a new version each time, which the service must look up."""
        own, other = ({"payer": payer, "cents": len(payments)} for payer in ("ada", "bob"))
        payments.extend([own, other])
        wait_until("an accepted payment", lambda: post(own) == 201, PATIENCE)
        node = next(b.id for b in registry.cluster.brokers if b.alive())
        schema = registry.ok("GET", "/subjects/payments-value/versions/latest/schema", node=node)
        schema["fields"].append({"name": f"note{len(payments)}", "type": "string", "default": ""})
        registry.ok("POST", "/subjects/payments-value/versions", {"schema": json.dumps(schema)}, node=node)
        registry.admin("produce", "payments", "--schema", "payments-value", "--value", json.dumps(other))
        wait_until("the bookings", lambda: {f"booked {p['cents']} cents from {p['payer']}" for p in payments} <= {*service.lines()}, PATIENCE)

    with Program(registry, tmp_path / "payments", folder / "dist/payments.js", PORT=str(port)) as service:
        wait_until("the service", lambda: f"payments ready at http://127.0.0.1:{port}" in service.lines(), PATIENCE)
        assert post({"payer": "ada"}) == 400
        kill_in_turn(registry, work)
    records = decoded(registry, "payments")
    assert {(r["value_decoded"]["payer"], r["value_decoded"]["cents"]) for r in records} == {(p["payer"], p["cents"]) for p in payments}
    assert len({r["value_schema_id"] for r in records}) == 1 + len(payments) // 2
