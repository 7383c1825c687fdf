"""The source of a mirror, and a copy from it."""
from admin_command import Admin
from brokers import Cluster
from load import expect, wait_until

TOPIC = "moved"
RECORDS = [f"record {i}" for i in range(20)]


def start_source(bench, binary):
    source = Cluster(binary, 1, keep=bench.keep)
    bench.clusters.append(source)
    bench.start(source)
    admin = Admin(binary, source.brokers)
    admin("topic", "create", TOPIC, "-p", "1")
    admin("produce", TOPIC, lines=RECORDS)
    return source


def copy(admin, source):
    """Copies a topic with a mirror, which ends with `failover` because `promote` would wait 5 s for the source to stay unchanged."""
    admin("mirror", "create", "old", "--source", source.bootstrap(), "--yes")
    wait_until("the topic is copied", lambda: [p["high_watermark"] for t in admin.json("mirror", "status", "old", code=None)["mirrors"][0]["topics"]
                                               for p in t["partitions"]] == [len(RECORDS)], pause=0.1)
    admin("mirror", "verify", "old")
    admin("mirror", "failover", "old", "--yes")
    admin("produce", TOPIC, lines=["new"])
    expect(admin.read(TOPIC) == [*RECORDS, "new"], "the copy has %s", admin.read(TOPIC))
