"""A restore gives back what the backup or the trash had, or fails and says what is missing."""
import signal
import time
from pathlib import Path

import pytest
from admin_command import Admin
from data import describe, fill, records, values
from load import wait_until
from mirrors import admin_of
from tiers import TIERED, partitions, wait_remote, wipe

REMOTE = (*TIERED, "-c", "local.retention.ms=1")


def flags(*configs):
    return [word for config in configs for word in ("-c", config)]


def configs_of(cluster, topic):
    return {c["name"]: c["value"] for c in describe(cluster, topic)["configs"]}


def findings(result, kind):
    return " ".join(f["text"] for f in result["plan"]["findings"] if f["kind"] == kind)


def victim_after_compaction(cluster):
    """The values of the key `victim`, once the cleaner has passed the present end of the log."""
    fill(cluster, "state", [0])
    last = records(cluster, "state")[-1]["offset"]

    def overwrite():
        fill(cluster, "state", [0])
        return records(cluster, "state")
    found = wait_until("a compaction", overwrite, accept=lambda found: all(r["offset"] != last for r in found), pause=0.2)
    return [r["value"] for r in found if r["key"] == "victim"]


@pytest.mark.parametrize("source", ["backup", "trash"])
def test_an_expired_tombstone_stays_after_a_restore(new_cluster, bucket, source):
    cluster = new_cluster(bucket)
    admin = admin_of(cluster)
    admin("topic", "create", "state", "-p", "1", *flags("cleanup.policy=compact", "delete.retention.ms=1000", "segment.ms=100",
                                                      "min.cleanable.dirty.ratio=0", "min.compaction.lag.ms=3600000"))
    admin("produce", "state", "-K", ":", lines=["victim:value"])
    fill(cluster, "state", range(1, 200))
    admin("backup", "create")
    admin("produce", "state", "--key", "victim", "--tombstone")
    segments = Path(cluster.broker(1).dir, "state-0")
    wait_until("the tombstone's segment is closed", lambda: fill(cluster, "state", [0]) or max(
        int(path.stem) for path in segments.glob("*.log")) > 200, pause=0.2)
    # One compaction gives the tombstone its delete horizon. A longer retention does not move that.
    admin("config", "set", "topic", "state", "min.compaction.lag.ms=0", "segment.ms=3600000")
    wait_until("the value is gone", lambda: [r["value"] for r in records(cluster, "state") if r["key"] == "victim"] == [None])
    expired = time.monotonic() + 1.5
    admin("config", "set", "topic", "state", "delete.retention.ms=3600000")
    admin(*(["backup", "create"] if source == "backup" else ["topic", "rm", "state", "--yes"]))
    wait_until("the horizon has passed", lambda: time.monotonic() > expired)

    if source == "backup":
        wipe(cluster)
    admin(*(["backup", "restore", "--latest"] if source == "backup" else ["topic", "restore", "state"]), "--yes")
    admin("config", "set", "topic", "state", "segment.ms=100")
    assert victim_after_compaction(cluster) == [None]
    admin("config", "set", "topic", "state", "delete.retention.ms=1")
    wait_until("the tombstone is purged", lambda: victim_after_compaction(cluster) == [])


def test_a_follower_behind_the_local_start_leaves_no_stray_log(new_cluster, bucket):
    cluster = new_cluster(bucket, 3)
    admin = Admin(cluster.binary, cluster.brokers[:2])
    admin("topic", "create", "events", "-p", "1", "-r", "3", *flags("remote.storage.enable=true", "retention.ms=-1"))
    fill(cluster, "events", range(50))
    cluster.broker(3).kill(signal.SIGTERM)
    admin("config", "set", "topic", "events", "local.retention.ms=1")
    fill(cluster, "events", range(50, 100))
    wait_remote(cluster, "events")
    admin("topic", "rm", "events", "--yes")
    cluster.broker(3).start()
    admin.run("health", "--wait", timeout="60s")
    admin("topic", "restore", "events", "--yes")
    wait_until("all replicas are in sync", lambda: len(partitions(cluster, "events")[0]["isr"]) == 3)
    assert "event=reset tp=events-0" in cluster.broker(3).read_log()
    assert [path for b in cluster.brokers for path in Path(b.dir).glob("*-stray")] == []
    assert values(cluster, "events") == [f"value-{i}" for i in range(100)]


# For each topic: its configs, and what the first of them becomes after the defaults have changed.
CONFLICTS = {
    "local-bytes": (["local.retention.bytes=2000000000"], "-2"),
    "local-unlimited": (["local.retention.bytes=-1"], "-2"),
    "local-ms": (["local.retention.ms=172800000"], "-2"),
    "lag-bytes": (["remote.copy.lag.bytes=2000000000"], "-1"),
    "lag-ms": (["remote.copy.lag.ms=172800000"], "-1"),
    "paused": (["local.retention.ms=604800000", "remote.log.copy.disable=true"], "-2"),
    "compaction-lag": (["max.compaction.lag.ms=1000"], "5000"),
}


def test_configs_that_conflict_with_a_later_default_are_adjusted(new_cluster, bucket):
    cluster = new_cluster(bucket)
    admin = admin_of(cluster)
    for topic, (configs, _) in CONFLICTS.items():
        admin("topic", "create", topic, "-p", "1", *flags("remote.storage.enable=true", *configs))
        fill(cluster, topic, [1])
    admin("config", "set", "broker", "all", "log.retention.bytes=1000000000", "log.retention.ms=86400000",
          "log.cleaner.min.compaction.lag.ms=5000")
    admin("backup", "create")
    wipe(cluster)
    result = admin.json("backup", "restore", "--latest", "--yes")
    for topic, (configs, adjusted) in CONFLICTS.items():
        assert f"Topic {topic}: {configs[0]} conflicts with" in findings(result, "configs")
        assert configs_of(cluster, topic)[configs[0].split("=")[0]] == adjusted
        assert values(cluster, topic) == ["value-1"]


def test_the_new_cluster_has_other_properties_files(new_cluster, bucket):
    old = new_cluster(bucket, settings={"log.cleaner.delete.retention.ms": 999999999, "message.max.bytes": 5000000})
    admin_of(old)("topic", "create", "events", "-p", "1", *flags("remote.storage.enable=true", "remote.log.copy.disable=true"))
    fill(old, "events", [1])
    admin_of(old)("backup", "create")
    assert old.stop()
    new = new_cluster(bucket, 1, "separate-mtls", {"log.local.retention.ms": 1000})
    assert new.stop()
    for controller in new.controllers:
        with open(controller.config, "a") as config:
            config.write("log.cleanup.policy=compact,delete\n")
    new.start()
    admin_of(new).run("health", "--wait", timeout="60s")
    admin_of(new)("backup", "restore", "--latest", "--yes")
    assert configs_of(new, "events").items() >= {"delete.retention.ms": "999999999", "max.message.bytes": "5000000",
                                                 "local.retention.ms": "-2", "cleanup.policy": "delete"}.items()
    assert values(new, "events") == ["value-1"]


@pytest.mark.long  # a backup waits 30 s for a coordinator, and as long for a partition
def test_latest_is_the_newest_complete_backup(new_cluster, bucket):
    old = new_cluster(bucket, 3, settings={"offsets.topic.replication.factor": 1})
    admin = Admin(old.binary, old.brokers[:2])
    admin("topic", "create", "single", "-p", "3", "-r", "1")
    admin("topic", "create", "safe", "-p", "1", "-r", "3")
    fill(old, "single", range(30))
    admin("consume", "single", "-G", "billing", "-O", "beginning", "-e")
    complete = admin.json("backup", "create")["backup"]["id"]
    fill(old, "safe", range(5))
    old.broker(3).kill()
    admin.run("backup", "create", code=1, timeout="110s")
    incomplete = admin.json("backup", "ls")["backups"][-1]["id"]

    new = new_cluster(bucket)
    result = admin_of(new).json("backup", "restore", "--latest", "--yes", code=None)
    assert (result["plan"]["backup"], result["status"]) == (complete, "restored")
    assert incomplete in findings(result, "latest") and len(values(new, "single")) == 30

    def restore(*words, code=0):
        return admin_of(new).json("backup", "restore", *words, code=code)
    for words, chosen in (["single"], complete), (["safe"], incomplete), (["safe", "--groups"], complete):
        assert restore("--latest", "--dry-run", "--as", "copy", "--topic", *words)["plan"]["backup"] == chosen
    for words, lack in (["single", "--as", "a"], "are empty"), (["safe", "--as", "b", "--groups"], "no offsets"):
        result = restore(incomplete, "--yes", "--topic", *words, code=1)
        assert result["status"] == "incomplete" and lack in result["restore"]["omissions"][0]
    assert ": incomplete" in admin_of(new)("backup", "status")

    for node in old.nodes:
        node.kill()
    min(bucket.glob("*/catalog/*.summary")).unlink()
    assert incomplete in admin_of(new)("backup", "restore", "--latest", "--skip-existing", "--yes", code=1)


def test_latest_passes_over_a_damaged_backup(new_cluster, bucket):
    old = new_cluster(bucket)
    admin = admin_of(old)
    admin("topic", "create", "orders", "-p", "1")
    ids = []
    for number in range(2):
        fill(old, "orders", [number])
        ids.append(admin.json("backup", "create")["backup"]["id"])
    next(path for path in bucket.rglob("*.object") if b"value-1" in path.read_bytes()).unlink()
    admin("backup", "verify", ids[1], code=1)
    new = new_cluster(bucket)
    wait_until("the bucket has the mark", lambda: "damaged" in admin_of(new)("backup", "ls"), pause=0.2)
    assert admin.json("backup", "restore", "--latest", "--topic", "orders", "--as", "b", "--dry-run")["plan"]["backup"] == ids[0]
    assert "damaged" in findings(admin_of(new).json("backup", "restore", ids[1], "--dry-run"), "bucket")
    assert ids[1] in findings(admin_of(new).json("backup", "restore", "--latest", "--yes"), "latest")
    assert values(new, "orders") == ["value-0"]


def test_latest_does_not_guess_past_an_unreadable_summary(new_cluster, bucket):
    cluster = new_cluster(bucket)
    admin = admin_of(cluster)
    admin("topic", "create", "orders", "-p", "1")
    first = admin.json("backup", "create")["backup"]["id"]
    admin("backup", "create")
    wipe(cluster)
    max(bucket.glob("*/catalog/*.summary")).write_bytes(b"corrupt")
    assert f"give its id: {first}" in findings(admin.json("backup", "restore", "--latest", "--yes", code=1), "bucket")
    admin("backup", "restore", first, "--yes")


def test_a_lost_object_of_the_inherited_history_is_named(new_cluster, bucket):
    cluster = new_cluster(bucket)
    admin = admin_of(cluster)
    admin("topic", "create", "events", "-p", "1", *REMOTE)
    for number in range(3):
        fill(cluster, "events", [number])
        wait_remote(cluster, "events")
    admin("backup", "create")
    wipe(cluster)
    [lost] = [path for path in bucket.rglob("*.object") if b"value-1" in path.read_bytes()]
    lost.unlink()
    assert lost.name in admin("backup", "restore", "--latest", "--yes", code=1)
    assert values(cluster, "events", "-O", "2") == ["value-2"]


def test_the_trash_does_not_pass_off_a_cancelled_restore_as_whole(new_cluster, bucket):
    cluster = new_cluster(bucket)
    admin = admin_of(cluster)
    admin("topic", "create", "orders", "-p", "1")
    fill(cluster, "orders", [1])
    admin("backup", "create")
    wipe(cluster)
    next(bucket.rglob("*.object")).unlink()
    admin("backup", "restore", "--latest", "--yes", code=1)
    admin("backup", "restore", "--cancel", "--yes")
    assert "had not finished" in admin.run("topic", "restore", "orders", "--yes", code=1).stdout
