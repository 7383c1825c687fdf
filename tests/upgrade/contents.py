"""What the upgrade tests store in a cluster, and the check that all of it is still there."""
from admin_command import Admin
from load import expect, wait_until
from schema_client import errors

YEAR_MS = str(365 * 24 * 3600 * 1000)
SETTINGS = {"log.retention.hours": 365 * 24, "log.cleaner.backoff.ms": 200, "log.retention.check.interval.ms": 200,
            "offsets.topic.num.partitions": 3, "transaction.state.log.num.partitions": 3}
AUTHORIZER = {"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer"}
RECORDS = [f"record {i}" for i in range(2000)]
COMMITTED = 700
KEYS, VERSIONS = 20, 5
BROKER = 4  # a type of resource


def write_records(admin):
    admin("topic", "create", "records", "--partitions", "1")
    admin("produce", "records", lines=RECORDS)


def set_cluster_default(broker, key, value):
    with broker.connect(user="admin") as client:
        response = client.request("IncrementalAlterConfigs", 0, resources=[
            {"resource_type": BROKER, "resource_name": "", "configs": [{"name": key, "value": value}]}])
    expect(not errors(response), "setting %s: %s", key, response)


def read_table(admin):
    return [line for line in admin.read("table", form=r"%o %k=%v\n") if "filler" not in line]


def fill(admin):
    write_records(admin)
    admin("consume", "records", "-G", "readers", "-O", "beginning", "-n", str(COMMITTED))
    admin("config", "set", "topic", "records", "retention.bytes=123456789")
    set_cluster_default(admin.brokers[0], "message.max.bytes", "2345678")
    admin("topic", "create", "table", "--partitions", "1", "--config", "cleanup.policy=compact",
          "--config", "segment.ms=100", "--config", "min.cleanable.dirty.ratio=0.01")
    admin("produce", "table", "--key-separator", "=",
          lines=[f"k{key}=v{version}" for version in range(VERSIONS) for key in range(KEYS)])

    def compacted():
        admin("produce", "table", "--key-separator", "=", lines=["filler=rolls the segment"])
        return len(read_table(admin)) == KEYS
    wait_until("the table is compacted", compacted, pause=0.2)


def verify(admin):
    expect(admin.read("records") == RECORDS, "the records differ")
    # Replicas compact on their own, so older versions may precede these.
    newest = [f"{(VERSIONS - 1) * KEYS + key} k{key}=v{VERSIONS - 1}" for key in range(KEYS)]
    table = read_table(admin)
    expect(table[-KEYS:] == newest, "the compacted topic holds %s", table)
    offsets = [p["committed"] for p in admin.json("group", "describe", "readers")["groups"][0]["partitions"]]
    expect(offsets == [COMMITTED], "the group's offsets are %s", offsets)
    wanted = {"records": {"retention.ms": YEAR_MS, "retention.bytes": "123456789", "max.message.bytes": "2345678"},
              "table": {"cleanup.policy": "compact", "segment.ms": "100"}}
    for broker in filter(lambda b: b.alive(), admin.brokers):
        for topic, configs in wanted.items():
            found = Admin(admin.binary, [broker]).json("config", "get", "topic", topic, *configs)["configs"]
            expect({c["name"]: c["value"] for c in found} == configs, "node %d has for %s: %s", broker.id, topic, found)
