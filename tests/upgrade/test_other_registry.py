"""Another schema registry keeps writing _schemas through an upgrade from release 0.5.0."""
import json

from admin_command import Admin
from rolling import finalize, start, stop, wait_healthy

RELEASE = "THIRD"


def test_the_topic_stays_with_its_registry(bench, old):
    cluster = bench.cluster(1)
    [broker] = cluster.brokers
    admin = Admin(bench.binary, [broker])
    written = []

    def register():
        place = {"subject": "orders-value", "version": len(written) + 1}
        written.append(json.dumps(place | {"id": place["version"], "schema": json.dumps({"type": "fixed", "name": "F", "size": 70 + len(written)})}))
        admin("produce", "_schemas", "--key", json.dumps({"keytype": "SCHEMA", **place, "magic": 1}), "--value", written[-1])

    start(broker, old)
    wait_healthy(bench, cluster)
    admin("topic", "create", "_schemas", "-p", "1", "-c", "cleanup.policy=compact")
    register()
    assert "no built-in schema registry" in admin("schema", "ls", code=1)
    stop(broker)
    start(broker, bench.binary)
    wait_healthy(bench, cluster)
    register()
    assert "kvorum feature upgrade" in admin("schema", "ls", code=1)
    finalize(admin)
    assert json.loads(admin("schema", "get", "orders-value"))["size"] == 71
    register()
    assert json.loads(admin("schema", "get", "orders-value"))["size"] == 72
    assert admin.read("_schemas") == written
