"""Upgrades from release 0.6.0, which also has the schema registry and delayed topics."""
import json
from pathlib import Path

import pytest
import refused_start
import stored_state
from admin_command import Admin
from claims import free_ports
from load import wait_until
from mirrors import Mirror
from registries import Registry, body_of
from rolling import finalize, start, stop, wait_healthy

RELEASE = "FOURTH"
DELAYED = ("-p", "1", "-c", "kvorum.delivery.delay.ms=3600000")


def schema(number):
    return {"type": "fixed", "name": "F", "size": number}


def expect_waiting(admin, values):
    def totals():
        [group] = admin.json("group", "describe", "retriers")["groups"]
        return group["total_lag"], group["total_waiting"]
    wait_until("all records wait", totals, accept=lambda found: found == (len(values), len(values)))
    assert admin.read("retry", "--include-waiting") == values


def create_retry_topic(admin):
    admin("topic", "create", "retry", *DELAYED)
    admin("group", "reset", "retriers", "--topic", "retry", "--to-offset", "0", "--yes")


class State(stored_state.State):
    def __init__(self, admin, source):
        self.file = Path(source.dir, "schema.avsc")
        create_retry_topic(admin)
        super().__init__(admin, source)

    @staticmethod
    def settings_of(broker):
        return {"kvorum.registry.listener": f"{broker.host}:{free_ports(1)[0]}"}

    def add(self, admin):
        number = self.rounds + 1
        self.file.write_text(json.dumps(schema(number)))
        admin("schema", "add", f"subject-{number}", str(self.file))
        admin("produce", "retry", lines=stored_state.lines(number)[-stored_state.PER_ROUND:])
        super().add(admin)

    def advance(self, admin):
        for number in range(1, self.rounds + 1):
            assert json.loads(admin("schema", "get", f"subject-{number}")) == schema(number)
        expect_waiting(admin, stored_state.lines(self.rounds))
        super().advance(admin)


@pytest.mark.parametrize("layout", ["combined-plaintext", "separate-sasl"])
def test_schemas_and_delays(bench, old, note):
    stored_state.upgrade_and_roll_back(bench, old, note, State)


def test_protobuf_messages_after_a_map_keep_their_ids_and_types(bench, old, tmp_path):
    """0.6.0 stored Java's explicit map entry as map<>, but went on counting it as a position."""
    def event(name, tags):
        return f'syntax = "proto3"; message {name} {{ {tags} message Paid {{ int32 paid = 1; }} message Refunded {{ int32 refunded = 1; }} }}'

    def look_up(tags, query=""):
        return registry.ok("POST", f"/subjects/events-value{query}", body_of(event("Event", tags), "PROTOBUF"))["id"]

    def observe():
        served = registry.ok("GET", "/schemas/ids/1?format=serialized")
        served.pop("guid", None)  # since 0.8.0
        return ([look_up(entry), look_up(entry, "?normalize=true"), look_up(source)],
                [json.loads(line) for line in registry.admin.read("events", "--decode")], served)

    def expect_new_rule():
        assert registry.error("POST", "/subjects/later", body_of(event("Later", entry), "PROTOBUF")) == 40403

    bucket = {"kvorum.bucket.dir": tmp_path}
    source = "map<string, string> tags = 1;"
    entry = "repeated TagsEntry tags = 1; message TagsEntry { option map_entry = true; string key = 1; string value = 2; }"
    registry = Registry(bench, 1, bucket)
    admin, broker = registry.admin, registry.cluster.broker(1)
    start(broker, old)
    wait_healthy(bench, registry.cluster)
    assert registry.register("events-value", event("Event", entry), "PROTOBUF") == 1
    admin("topic", "create", "events", "-p", "1")
    Admin(old, [broker])("produce", "events", "--schema", "events-value:1:Event.Paid", lines=['{"paid": 990}'])
    before = observe()
    assert before[:2] == ([1, 1, 1], [{"paid": 990}])
    old_backup = admin.json("backup", "create")["backup"]["id"]
    stop(broker)
    start(broker, bench.binary)
    wait_healthy(bench, registry.cluster)
    assert observe() == before
    finalize(admin)
    assert observe() == before
    assert "Event.Paid" in admin.run("schema", "verify", code=10).stdout

    assert registry.register("events-value", event("Event", entry), "PROTOBUF") == 2
    assert observe() == ([2, 1, 1], *before[1:])
    registry.register("later", event("Later", source), "PROTOBUF")
    expect_new_rule()

    after, new_backup = observe(), admin.json("backup", "create")["backup"]["id"]
    primary, registry = registry, Registry(bench, 1).start()
    mirror = Mirror(registry.cluster, primary.cluster.bootstrap())
    mirror.create()
    mirror.wait("both topics are copied", lambda status: len(status["topics"]) == 2 and status["lag_records"] == 0)
    mirror("promote", "--yes")
    assert observe() == after
    expect_new_rule()
    for backup, expected in (old_backup, before), (new_backup, after):
        registry = Registry(bench, 1, bucket).start()
        registry.admin("backup", "restore", backup, "--yes")
        assert observe() == expected
        registry.register("later", event("Later", source), "PROTOBUF")
        expect_new_rule()
        assert observe() == expected


def test_its_mirror_and_admin_command_see_waiting_records(bench, new_cluster, old):
    source, standby = new_cluster(1), bench.cluster(1)
    admin, values = Admin(old, source.brokers), stored_state.lines(1)
    create_retry_topic(admin)
    admin("produce", "retry", lines=values)
    expect_waiting(admin, values)
    standby.broker(1).binary = old
    bench.start(standby)
    mirror = Mirror(standby, source.bootstrap())
    mirror.create()
    mirror.wait_copied({"retry": len(values)})
    mirror("verify")
    mirror("promote", "--yes")
    assert Admin(old, standby.brokers).read("retry", "--include-waiting") == values


def test_a_refused_start_changes_nothing(bench, old):
    refused_start.start_on_finalized_directories(bench, old)
