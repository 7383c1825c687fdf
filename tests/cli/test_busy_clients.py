"""An operator finds the client that floods the cluster, slows it, and closes connections."""
import contextlib
import json
import threading

import pytest
import wire
from admin_command import Admin
from confluent_kafka import Consumer, Producer
from load import wait_until
from remedies import advised, type_line
from schema_client import Client

FLOODER = "backfill job; echo 'x'"


@contextlib.contextmanager
def traffic(cluster):
    """One producer writes 500 KB/s to orders, and another little to audit, which a consumer reads."""
    def run():
        while not done.wait(0.02):
            flooder.produce("orders", b"x" * 10000)
            quiet.produce("audit", b"x" * 10)
            flooder.poll(0)
            quiet.poll(0)
            reader.consume(100, 0)
    common = {"bootstrap.servers": cluster.bootstrap(), "log_level": 0, **cluster.credentials.librdkafka()}
    flooder, quiet = Producer(common | {"client.id": FLOODER}), Producer(common | {"client.id": "shop"})
    reader = Consumer(common | {"client.id": "auditor", "group.id": "auditors"})
    reader.subscribe(["audit"])
    done = threading.Event()
    thread = threading.Thread(target=run)
    thread.start()
    try:
        yield
    finally:
        done.set()
        thread.join()
        flooder.purge()
        reader.close()


def rows(admin, *words):
    return admin.json("client", "ls", *words)["clients"]


def connect(broker, client_id):
    client = broker.connect()
    client.client_id = client_id
    client.metadata("audit", create=False)
    return client


@pytest.mark.parametrize("layout", ["separate-mtls"])
def test_the_flooding_client_is_named_slowed_and_disconnected(bench):
    cluster = bench.cluster(3, {"offsets.topic.num.partitions": 1, "group.initial.rebalance.delay.ms": 0, "broker.session.timeout.ms": 30000})
    bench.start(cluster)
    admin, app = Admin(bench.binary, cluster.brokers), Admin(bench.binary, cluster.brokers, "app")
    admin("topic", "create", "orders", "audit", "-p", "1")
    with traffic(cluster):
        audit = wait_until("the consumer reads", lambda: rows(admin, "topic:audit"), pause=0.3, accept=lambda found: len(found) == 2)
        assert {(r["client_ids"][0], r["produce_bytes_per_s"] > 0, r["fetch_bytes_per_s"] > 0) for r in audit} == {("shop", True, False), ("auditor", False, True)}
        first = wait_until("the flood leads", lambda: rows(admin)[0], pause=0.3, accept=lambda row: row["client_ids"] == [FLOODER] and row["quota"])
        assert (first["users"], first["topics"], first["software"][0].split("/")[0]) == (["app"], ["orders"], "confluent-kafka-python")
        assert first["connections"] > 0
        assert 0 < first["produce_bytes_per_s"] < 600_000
        [library] = rows(admin, "software:confluent-kafka-python", "--by", "software")
        assert set(library["client_ids"]) == {FLOODER, "shop", "auditor"}
        assert [row["topics"] for row in rows(admin, "user:app", "--by", "topic")] == [["orders"], ["audit"]]
        assert FLOODER in [row["client_ids"][0] for row in json.loads(admin("top", "-n", "1", "--interval", "100ms", "-o", "json"))["clients"]]
        assert "To slow the busiest: kvorum quota set user:app " in admin("top", "-n", "1", "--interval", "100ms")

        type_line(cluster, admin.run("client", "ls").stderr.split("To slow the busiest: ")[1].strip())
        [quota] = admin.json("quota", "ls")["quotas"]
        assert (quota["user"], quota["client_id"]) == ("app", FLOODER)
        wait_until("the flood is throttled", lambda: any("event=throttled" in b.read_log() for b in cluster.brokers))

    doomed, spared = [connect(b, "doomed") for b in cluster.brokers], connect(cluster.broker(1), "spared")
    for words in ("ls",), ("disconnect", "client:doomed", "--yes"):
        assert app.run("client", *words, code=5).stdout.count("doomed") == 0
    admin("acl", "allow", "User:app", "describe", "cluster")
    wait_until("app may list clients", lambda: app.run("client", "ls", code=None).returncode == 0)
    assert "Alter" in app("client", "disconnect", "client:doomed", "--yes", code=5)
    admin("client", "disconnect", "client:doomed", code=2)  # without a terminal it needs --yes
    admin("client", "disconnect", "client:doomed", "user:other", "--yes", code=3)
    admin("client", "disconnect", "topic:orders", "--yes", code=2)
    assert admin("client", "disconnect", "user:app", "client:doomed", "--yes") == "closed 3 connections\n"
    assert all(client.closed(30) for client in doomed)
    spared.api_versions()
    assert 'event=disconnect_clients principal="User:admin"' in cluster.broker(2).read_log()
    [gone] = rows(admin, "client:spared")
    assert gone["connections"] == 1

    cluster.broker(3).kill()
    partial = admin.json("client", "ls", code=1)
    assert (partial["complete"], partial["warnings"]) == (False, ["node 3 does not respond, so its clients are missing"])
    assert ["spared"] in [row["client_ids"] for row in partial["clients"]]


def test_a_deleted_user_is_disconnected(new_shell, tmp_path):
    sh = new_shell(1, start=False)
    broker = sh.cluster.broker(1)
    (tmp_path / "password").write_text("secret")
    broker.write_config({"listener.security.protocol.map": "PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT",
                         "kvorum.initial.user": "admin", "kvorum.initial.password.file": tmp_path / "password"})
    broker.start()
    login = f"--user admin --password-file {tmp_path}/password --timeout 60s"
    sh.out(f"kvorum health --wait {login}")
    sh.out(f"kvorum topic create t -p 1 {login}")
    readers = {}
    for user in "bob", "carol":
        sh.out(f"kvorum user set {user} {login}", b"secret\n")
        readers[user] = sh.start(f"kvorum consume t --user {user} --password-file {tmp_path}/password")
        wait_until(f"{user} reads", lambda user=user: user in sh.out(f"kvorum client ls user:{user} {login}"), pause=0.2)

    def connections(user):
        return sum(row["connections"] for row in json.loads(sh.out(f"kvorum client ls user:{user} -o json {login}"))["clients"])
    with Client(broker.port) as silent:
        wait_until("a connection before its login has no user", lambda: json.loads(sh.out(f"kvorum client ls -o json {login}"))["clients"],
                   accept=lambda found: any(row["users"] == [] and row["connections"] > 0 for row in found))
        assert silent.call(wire.API_VERSIONS, 0, b"")
    code, out, err = sh.run(f"kvorum user rm bob --yes {login}")
    assert (code, out, connections("bob") > 0) == (0, "deleted user bob\n", True)
    sh.out(f"{advised(err, 'client disconnect')} --yes {login}")
    assert sh.out(f"kvorum user rm carol --yes --disconnect {login}").startswith("deleted user carol, and closed ")
    for user, reader in readers.items():
        assert (sh.finish(reader)[0], connections(user)) == (5, 0)
