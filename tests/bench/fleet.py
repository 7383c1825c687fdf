"""1,000 pods of 50 users start at once. Each run follows a restart, so all caches are cold."""
import json
import subprocess
from pathlib import Path

import fleets
from bench import Bench
from layouts import LAYOUTS
from load import expect, wait_until
from registries import Registry
from schemas import TOPIC, cpu_seconds

ROOT = Path(__file__).resolve().parents[2]
PODS, USERS, VERSIONS = 1000, 50, 1000
SETTINGS = {"listener.name.login.sasl.enabled.mechanisms": "SCRAM-SHA-512",
            "kvorum.memory.max.bytes": 256 << 20, "kvorum.http.query.memory.max.bytes": 256 << 20}


def schemas():
    """Returns (subject, version, type, text) for each schema. A schema's id is its position in this list, from 1."""
    return [*((f"orders-{n}-value", 1, "AVRO", fleets.avro_schema(f"orders-{n}")) for n in range(fleets.AVRO_TOPICS)),
            ("young-value", 1, "PROTOBUF", fleets.event(VERSIONS + 1).source()),
            *(("old-value", n, "PROTOBUF", fleets.event(n).source()) for n in range(1, VERSIONS + 1))]


def stored(schema_id, subject, version, kind, text):
    place = {"subject": subject, "version": version}
    return json.dumps({"keytype": "SCHEMA", **place, "magic": 1}) + "|" + json.dumps(place | {"id": schema_id, "schemaType": kind, "schema": text})


def new_registry(bench, users):
    registry = Registry(bench, 3, SETTINGS | {"kvorum.registry.listener": ""}).start()
    registry.admin("topic", "create", TOPIC, "-p", "1", "-r", "3", "-c", "cleanup.policy=compact")
    registry.admin("produce", TOPIC, "-K", "|", "--codec", "lz4", lines=[stored(n, *schema) for n, schema in enumerate(schemas(), 1)])
    for user in users:
        registry.admin("user", "set", user, lines=[f"{user}-secret"])
    registry.admin("acl", "allow", "User:*", "write", "topic:*")
    return registry


def cpu_of_start(registry, ids, **arguments):
    """Measures the CPU time that the brokers and their query processes use while the pods start."""
    for broker in registry.cluster.brokers:
        broker.kill()
        registry.configure(broker, SETTINGS)
        broker.start()
        wait_until("a healthy cluster", lambda b=broker: registry.bench.healthy(registry.cluster) and registry.bench.healthy(registry.cluster, b), pause=0.2)
    pids = {broker.process.pid for broker in registry.cluster.brokers}
    before = cpu_seconds(pids)
    pods = subprocess.run(["bash", "-c", '. tests/lib.sh; need_python >&2; exec "$VENV/bin/python" tests/harness/fleets.py'], cwd=ROOT,
                          input=json.dumps(arguments), stdout=subprocess.PIPE, text=True, check=True)
    expect(json.loads(pods.stdout) == [ids] * arguments["pods"], "a pod has got another id than %s", ids)
    return cpu_seconds(pids) - before


def run(who, sizes):
    bench = Bench(who.system.binary, None, layout=LAYOUTS["separate-mtls"])
    pods = min(PODS, sizes.count)
    users = [f"team-{n}" for n in range(min(USERS, pods // 10))]
    try:
        registry = new_registry(bench, users)
        configs = [registry.client_config() | {"basic.auth.user.info": f"{user}:{user}-secret"} for user in users]
        for _ in range(sizes.rounds):
            one, own = (cpu_of_start(registry, [1, 2, 3, 4, 5], configs=configs, pods=pods, addresses=count, topic="orders") for count in (1, pods))
            young, old = (cpu_of_start(registry, [schema_id], configs=configs, pods=pods, addresses=pods, topic=topic, version=version)
                          for topic, version, schema_id in (("young", VERSIONS + 1, 6), ("old", VERSIONS, 6 + VERSIONS)))
            yield {"cpu_s": own, "address_times": own / one, "protobuf_cpu_s": young, "history_times": old / young}
    finally:
        bench.close(False)
