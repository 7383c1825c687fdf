"""What the upgrade tests store in a cluster, and the check that all of it is still there."""
import json
import struct
import subprocess

from load import expect, wait_until
from wire import Connection, array, string

YEAR_MS = str(365 * 24 * 3600 * 1000)
SETTINGS = {"log.retention.hours": 365 * 24, "log.cleaner.backoff.ms": 200, "log.retention.check.interval.ms": 200,
            "offsets.topic.num.partitions": 3, "transaction.state.log.num.partitions": 3}
RECORDS = [f"record {i}" for i in range(2000)]
COMMITTED = 700
KEYS, VERSIONS = 20, 5
INCREMENTAL_ALTER_CONFIGS, BROKER = 44, 4


class Admin:
    """The admin command of one build, pointed at some brokers."""

    def __init__(self, binary, brokers):
        self.binary = binary
        self.brokers = brokers

    def __call__(self, *words, lines=(), code=0):
        """Its stdout, or stderr if it is expected to fail. code=None accepts any exit code."""
        bootstrap = ",".join(f"{b.host}:{b.port}" for b in self.brokers)
        done = subprocess.run([self.binary, *words, "-b", bootstrap, "--timeout", "30s"], capture_output=True,
                              input="".join(line + "\n" for line in lines), text=True, timeout=90, check=False)
        expect(code in (None, done.returncode), "kvorum %s: exit code %d: %s", " ".join(words), done.returncode,
               done.stderr)
        return done.stderr if code else done.stdout

    def json(self, *words):
        return json.loads(self(*words, "-o", "json"))

    def read(self, topic, form=r"%v\n"):
        return self("consume", topic, "-O", "beginning", "-e", "-f", form).splitlines()

    def write_records(self):
        self("topic", "create", "records", "--partitions", "1")
        self("produce", "records", lines=RECORDS)


def set_cluster_default(broker, key, value):
    resource = struct.pack(">b", BROKER) + string("") + array([string(key) + b"\0" + string(value)])
    with Connection(broker.port) as connection:
        response = connection.call(INCREMENTAL_ALTER_CONFIGS, 0, array([resource]) + b"\0")
    response.bytes(8)  # throttle time, number of results
    error = response.take(">h")
    expect(error == 0, "setting %s: error %d", key, error)


def read_table(admin):
    return [line for line in admin.read("table", r"%o %k=%v\n") if "filler" not in line]


def fill(admin):
    admin.write_records()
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
