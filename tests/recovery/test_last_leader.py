"""A stop of the whole cluster keeps the records that the last broker has acknowledged alone."""
import signal
import time

import pytest
import wire
from admin_command import Admin
from load import wait_until
from remedies import advised, type_line
from test_remedies import wait_status
from test_unclean import wait_isr

RECORDS = [f"record {n}" for n in range(20)]
ALONE = 10  # the first record that only broker 2 has
WAITING = "for its last leader, node 2"


def start_all_but_the_last_leader(cluster):
    """Broker 2 stops last. If it is a voter, it has no quorum then, and nothing records its stop."""
    with cluster.broker(2).connect() as client:
        assert client.create_topic("orders", assignments=[[2, 3]], configs={"min.insync.replicas": "2"})[0] == wire.NONE
        wait_isr(cluster.broker(2), "orders", [2, 3])
        for number, record in enumerate(RECORDS):
            if number == ALONE:
                cluster.broker(3).kill(signal.SIGTERM)
                wait_isr(cluster.broker(2), "orders", [2])
            assert client.produce("orders", 0, wire.batch([record.encode()]), acks=-1 if number < ALONE else 1)[0] == wire.NONE
    for node in [cluster.broker(1), cluster.broker(2), *cluster.controllers]:
        if node.alive():
            node.kill(signal.SIGTERM)
    for node in cluster.nodes:
        if node.id != 2:
            node.start()
    admin = Admin(cluster.binary, [cluster.broker(3)])
    wait_until("broker 3 runs", lambda: admin.run("health", "--local", code=None).returncode == 0)
    return admin


def expect_a_stray_log(cluster, admin):
    cluster.broker(2).start()
    wait_isr(cluster.broker(3), "orders", [2, 3])
    assert admin.read("orders") == RECORDS[:ALONE]
    wait_status(admin, "kvorum stray ls")
    admin("stray", "restore", "orders", "--as", "saved", "--yes")
    assert admin.read("saved") == RECORDS[ALONE:]


@pytest.mark.parametrize("layout", ["combined-plaintext", "separate-mtls"])
def test_the_last_leader_is_awaited(new_cluster):
    cluster = new_cluster()
    admin = start_all_but_the_last_leader(cluster)
    time.sleep(2)
    text = admin.run("status", code=None).stdout
    cluster.broker(2).start()
    wait_isr(cluster.broker(3), "orders", [2, 3])
    assert admin.read("orders") == RECORDS
    assert WAITING in text


def test_it_keeps_its_records_if_it_returns_too_late(new_cluster):
    cluster = new_cluster()
    admin = start_all_but_the_last_leader(cluster)
    wait_isr(cluster.broker(3), "orders", [3])
    assert any("event=last_leader_bypassed tp=orders-0" in node.read_log() for node in cluster.controllers)
    expect_a_stray_log(cluster, admin)


def test_an_unclean_election_ends_the_wait(new_cluster):
    cluster = new_cluster()
    admin = start_all_but_the_last_leader(cluster)
    type_line(cluster, advised(wait_status(admin, WAITING), "leader elect"))
    assert WAITING not in admin.run("status", code=None).stdout
    expect_a_stray_log(cluster, admin)


def test_kafkas_unclean_election_ends_the_wait(new_cluster):
    cluster = new_cluster()
    admin = start_all_but_the_last_leader(cluster)
    wait_status(admin, WAITING)
    with cluster.broker(3).connect(user="admin") as client:
        response = client.request("ElectLeaders", 2, election_type=1, topic_partitions=[{"topic": "orders", "partitions": [0]}], timeout_ms=20000)
    assert response["replica_election_results"][0]["partition_result"][0]["error_code"] == wire.NONE
    assert WAITING not in admin.run("status", code=None).stdout
    expect_a_stray_log(cluster, admin)
