"""`kvorum txn abort --topic` must not take a transaction that the ACLs hide for one that hangs."""
import json

import acl_cases as cases
import pytest
from acl_table import PASSWORD, Scene, create_topic, settings, succeed
from schema_client import Client
from test_acls import UNAUTHORIZED, run


@pytest.mark.parametrize("everyone", ["false", "true"])
def test_a_hidden_transaction_is_left_open(new_cluster, everyone):
    cluster = new_cluster(protocol="SASL_PLAINTEXT", settings=settings(["operator"]) | {"allow.everyone.if.no.acl.found": everyone})

    def acl(words):
        run(cluster, "admin", "acl", *words.split())

    def status():
        return [t["status"] for t in json.loads(run(cluster, "operator", "txn", "describe", "--topic", "x", "-o", "json"))["transactions"]]

    def check_left_open():
        assert "may not describe" in run(cluster, "operator", "txn", "abort", "--topic", "x", "-y", code=UNAUTHORIZED)
        assert status() == ["unknown"]

    with Client(cluster.broker(1).port, "admin", PASSWORD) as admin:
        scene = Scene(admin, "x", create_topic(admin, "y"))
        for kind in 0, 1:  # creates the internal topics
            succeed(admin, "FindCoordinator", cases.find("x", kind))
        producer = scene.transaction
        succeed(admin, "Produce", cases.produce_in_transaction(scene), 11)
        acl("allow User:operator alter cluster")
        acl("allow User:operator read topic:x")
        acl("allow User:app write transactional-id:x")
        check_left_open()
        acl("allow User:operator describe transactional-id:*")
        assert status() == ["open"]
        acl("deny User:operator describe transactional-id:x*")
        check_left_open()
        succeed(admin, "EndTxn", dict(producer, committed=True), 3)
    assert run(cluster, "admin", "consume", "x", "-n", 2, "-q", "--isolation", "read_committed") == "payload\n" * 2
