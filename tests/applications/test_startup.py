"""A broker that runs, but has not joined its cluster, looks like one that is down."""
import os
import socket
import ssl
from pathlib import Path

import operations
import pytest
from brokers import kill_together
from generated import GeneratedCluster
from libraries import Library
from load import poll, wait_until
from programs import kvorum
from schema_client import Client
from schema_codec import Request


def is_listening(node):
    with socket.socket() as probe:
        return probe.connect_ex((node.host, node.port)) == 0


@pytest.mark.parametrize("kind", ["generated", "plaintext"])
def test_the_first_bootstrap_broker_has_not_joined(bench, new_hosts, kind):
    if kind == "generated":
        cluster = GeneratedCluster(bench.binary, new_hosts(3))
        bench.clusters.append(cluster)
        cluster.form()
    else:
        bench.start(cluster := bench.cluster())
    operations.create_topics(cluster, {"orders": 3})
    first = cluster.broker(1)
    first.kill()
    # The broker now looks for the other voters at a closed port, and they cannot find it either.
    config = Path(first.config)
    text = config.read_text()
    for node in cluster.brokers:
        text = text.replace(f":{node.controller_port}", f":{node.controller_port + 20000 if node.controller_port < 10000 else node.id}")
    config.write_text(text)
    first.start()
    wait_until("its port", lambda: is_listening(first))
    kafkajs = Library("kafkajs", cluster.bootstrap(), f"{cluster.dir}/kafkajs.log", generated=kind == "generated" and cluster.client_folder())
    bench.others.append(kafkajs)
    assert kafkajs.ask("p", "producer", "default").result(120) is None
    assert kafkajs.ask("p", "send", "orders:0:1", "orders:1:2").result(120) is None
    assert "event=sent_away" in first.read_log()


def test_only_the_admin_command_logs_in_without_a_quorum(bench, new_hosts):
    cluster = GeneratedCluster(bench.binary, new_hosts(3))
    bench.clusters.append(cluster)
    cluster.form()
    node, login = cluster.broker(1), ["--tls-ca", cluster.prod / "ca.pem", "--user", "admin", "-b", cluster.broker(1).host]
    wrong = kvorum("topic", "ls", *login, "--timeout", "100s", env={"KVORUM_PASSWORD": "wrong"})
    assert wrong.returncode == 5 and "Authentication failed" in wrong.stderr
    kill_together(cluster.nodes)
    node.start()
    assert poll(lambda: "1 of 3 nodes up" in kvorum("status", *login, "--password-file", cluster.prod / "admin.password").stdout, 60)

    context = ssl.create_default_context(cafile=cluster.prod / "ca.pem")
    for api, fields in ("ApiVersions", {}), ("SaslHandshake", {"mechanism": "SCRAM-SHA-512"}):
        with Client(node.port, host=node.host, tls=context) as client:
            client.client_id = "kvorum-shop"  # only the exact ids of Kvorum's own clients are exempt
            client.send_request(Request(api, 1, **fields))
            with socket.socket(fileno=os.dup(client.socket.fileno())) as raw, pytest.raises(ConnectionResetError):
                raw.settimeout(60)
                while raw.recv(4096):  # skips TLS session tickets
                    pass
    assert node.read_log().count("event=login_failed") == 1
