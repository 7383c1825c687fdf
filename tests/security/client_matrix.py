"""Real clients over TLS, mutual TLS and each SASL mechanism, through re-authentication and a leader kill. On demand:

    tests/security/run -o python_files=client_matrix.py

A program in clients/ gets SETUP=BOOTSTRAP arguments, and keeps a producer and a group member for each. For every line of its
input, it writes that line to each topic CLIENT-SETUP, waits until the members have read it, and prints it."""
import json
import os
import select
import subprocess
import time

import pytest
import wire
from client_setups import SETUPS, bootstrap, librdkafka_settings, start_cluster
from login import (
    MECHANISMS,
    OAUTH_MODULE,
    PASSWORD,
    PLAIN_MODULE,
    SCRAM_MODULE,
    outcome,
)
from programs import BUILD, ROOT, kvorum
from secured import wait_for

SESSION_SECONDS = 12
LAUNCHER = ROOT / "tests/security/clients/launch"
ENVIRONMENT = os.environ | {"BUILD": str(BUILD), "PASSWORD": PASSWORD}


def java_settings(cluster, setup, directory):
    settings = {"bootstrap.servers": bootstrap(cluster, setup), "security.protocol": "SSL",
                "ssl.truststore.type": "PEM", "ssl.truststore.location": "ca.pem"}
    if setup == "MTLS":
        settings |= {"ssl.keystore.type": "PEM", "ssl.keystore.location": "client.pem"}
    if setup in MECHANISMS:
        module = PLAIN_MODULE if setup == "PLAIN" else SCRAM_MODULE
        settings |= {"security.protocol": "SASL_SSL", "sasl.mechanism": setup,
                     "sasl.jaas.config": f'{module} required username="alice" password="{PASSWORD}";'}
    if setup == "OAUTHBEARER":
        settings |= {"sasl.jaas.config": f"{OAUTH_MODULE} required;", "sasl.oauthbearer.token.endpoint.url": f"file:{directory}/token",
                     "sasl.login.callback.handler.class": OAUTH_MODULE.replace("Module", "CallbackHandler")}
    return settings


@pytest.fixture
def cluster(new_cluster, tmp_path):
    cluster = start_cluster(new_cluster, tmp_path, 3, {"connections.max.reauth.ms": SESSION_SECONDS * 1000})
    for setup in SETUPS:
        (tmp_path / f"{setup}.properties").write_text("".join(f"{k}={v}\n" for k, v in java_settings(cluster, setup, tmp_path).items()))
        (tmp_path / f"{setup}.json").write_text(json.dumps(librdkafka_settings(cluster, setup)))
    return cluster


def round_trip(client, value, meanwhile=lambda: None):
    print(value, file=client.stdin, flush=True)
    meanwhile()
    assert select.select([client.stdout], [], [], 600)[0], f"no result for {value}"
    assert client.stdout.readline().strip() == value


@pytest.mark.parametrize("name", ["java", "librdkafka", "kafkajs", "franzgo"])
def test_client(cluster, tmp_path, name):
    with wire.Connection(cluster.broker(2).open_port, 60) as admin:
        for setup in SETUPS:
            assert admin.create_topic(f"{name}-{setup}", assignments=[[1, 2, 3]], timeout_ms=60000)[0] == 0
        command = [LAUNCHER, name, *(f"{setup}={bootstrap(cluster, setup)}" for setup in SETUPS)]
        with subprocess.Popen(command, cwd=tmp_path, env=ENVIRONMENT, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as client:
            try:
                for second in range(SESSION_SECONDS + 2):
                    round_trip(client, f"before-{second}")
                    time.sleep(1)
                assert not [line for b in cluster.brokers for line in cluster.log(b.id).splitlines() if "session has expired" in line]
                wait_for(lambda: all(admin.metadata(f"{name}-{s}")["partitions"][0]["leader"] == 1 for s in SETUPS), "node 1 to lead")
                round_trip(client, "during", cluster.broker(1).kill)
                round_trip(client, "after")
                cluster.broker(1).start()
                cluster.wait_running()
                round_trip(client, "restarted")
            finally:
                client.kill()


def test_kafka_configs(cluster, tmp_path):
    def configs(*words):
        return subprocess.check_output([LAUNCHER, "kafka-configs", "--bootstrap-server", cluster.bootstrap(), "--command-config",
                                        "SCRAM-SHA-512.properties", "--entity-type", "users", *words], cwd=tmp_path, env=ENVIRONMENT, text=True)

    configs("--entity-name", "carol", "--alter", "--add-config", "SCRAM-SHA-256=[iterations=8192,password=one],SCRAM-SHA-512=[password=two]")
    wait_for(lambda: outcome(cluster, "SCRAM-SHA-256", "carol", "one") == outcome(cluster, "SCRAM-SHA-512", "carol", "two") == "served", "carol")
    assert "'carol' are SCRAM-SHA-256=iterations=8192, SCRAM-SHA-512=iterations=4096" in configs("--describe")
    configs("--entity-name", "carol", "--alter", "--delete-config", "SCRAM-SHA-256")
    wait_for(lambda: "Invalid" in outcome(cluster, "SCRAM-SHA-256", "carol", "one"), "the deletion")
    for setup in SETUPS:  # the admin command reads the Java client's files
        assert "carol" in kvorum("user", "ls", "--command-config", f"{setup}.properties", cwd=tmp_path).stdout
