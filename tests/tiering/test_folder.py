"""Earlier copies of a cluster or of its bucket, and moving to another bucket."""
import os
import shutil
import signal
from pathlib import Path

import pytest
from admin_command import Admin
from data import describe, fill, values
from load import wait_until
from mirrors import admin_of
from tiers import TIERED, BucketSteps, objects, wait_remote, wipe

OLDER_CLUSTER, OLDER_BUCKET = "this cluster is older than its folder", "is older than the cluster"
MISMATCH = "A cluster and a bucket of different ages"


def numbered(*ranges):
    return [f"value-{i}" for numbers in ranges for i in numbers]


def wait_status(cluster, text):
    wait_until(f"status says '{text}'", lambda: " ".join(admin_of(cluster).run("status", code=None).stdout.split()),
               pause=0.2, accept=lambda out: text in out)


def start(cluster):
    cluster.start()
    wait_until("the brokers serve", lambda: admin_of(cluster).run("backup", "status", code=None).returncode == 0, pause=0.2)


def offline_copy(cluster, to):
    assert cluster.stop(60)
    shutil.copytree(cluster.brokers[0].dir, to)
    start(cluster)
    return to


def put_back(cluster, copy, place=None):
    """Leaves the cluster stopped. The default place is its broker's directory."""
    assert cluster.stop(60)
    shutil.rmtree(place or cluster.brokers[0].dir)
    shutil.copytree(copy, place or cluster.brokers[0].dir)


def back_up(cluster, numbers):
    fill(cluster, "orders", numbers)
    return admin_of(cluster).json("backup", "create")["backup"]["id"]


def done(cluster):
    return [backup["id"] for backup in admin_of(cluster).json("backup", "ls")["backups"] if backup["state"] == "done"]


def tier(cluster, numbers):
    fill(cluster, "events", numbers)
    wait_remote(cluster, "events")


@pytest.fixture
def shop(new_cluster, bucket):
    cluster = new_cluster(bucket)
    admin_of(cluster)("topic", "create", "orders", "-p", "1")
    return cluster


@pytest.mark.parametrize("earlier", [1, 0], ids=["after-a-backup", "before-any-backup"])
def test_an_offline_copy_keeps_the_newer_backups(shop, bucket, tmp_path, earlier):
    admin = admin_of(shop)
    fill(shop, "orders", range(10))
    ids = [back_up(shop, []) for _ in range(earlier)]
    copy = offline_copy(shop, tmp_path / "copy")
    ids += [back_up(shop, range(10, 20)), back_up(shop, range(20, 30))]
    put_back(shop, copy)
    folder = bucket / ids[0].split("-")[0]
    before = objects(folder)
    start(shop)

    refused = admin.run("backup", "create", code=None)
    assert objects(folder) == before
    assert refused.returncode == 1 and OLDER_CLUSTER in refused.stderr
    wait_status(shop, OLDER_CLUSTER)
    wait_status(shop, "FAILING on 1 of 1")
    assert admin.run("backup", "rm", ids[0], "--yes", code=None).returncode != 0
    assert done(shop) == ids
    admin("backup", "restore", ids[-1], "--topic", "orders", "--as", "newer", "--yes")
    assert values(shop, "newer") == numbered(range(30))

    assert admin.json("backup", "new-folder", "--dry-run")["old_folder"] == folder.name
    BucketSteps(shop, MISMATCH).run_rest()
    admin("health", "--wait")
    assert "no broker reports" in admin("backup", "new-folder", "--yes", code=1)
    assert done(shop)[:-1] == ids
    wipe(shop)
    assert "2 clusters" in admin.run("backup", "restore", "--latest", "--yes", code=None).stderr
    admin("backup", "restore", ids[-1], "--yes")
    assert values(shop, "orders") == numbered(range(30))
    assert objects(folder) == before


def test_an_offline_copy_keeps_the_newer_tiered_history(shop, bucket, tmp_path):
    admin = admin_of(shop)
    admin("topic", "create", "events", "-p", "1", *TIERED)
    tier(shop, range(10))
    copy = offline_copy(shop, tmp_path / "copy")
    tier(shop, range(10, 20))
    newer = back_up(shop, [])
    wait_until("the copy's manifest is deleted", lambda: len(list(bucket.glob("*/tier/*/0/*.manifest"))) == 1)
    put_back(shop, copy)
    folder = bucket / newer.split("-")[0]
    before = objects(folder)
    start(shop)
    fill(shop, "events", range(100, 110))
    admin.run("backup", "create", code=None)
    assert objects(folder) == before
    wait_status(shop, "cannot be uploaded: " + OLDER_CLUSTER)

    admin("backup", "new-folder", "--yes")
    wait_remote(shop, "events")
    assert values(shop, "events") == numbered(range(10), range(100, 110))
    admin("backup", "restore", newer, "--topic", "events", "--as", "newer", "--yes")
    assert values(shop, "newer") == numbered(range(20))
    assert objects(folder) == before


def test_a_clone_deletes_nothing_of_the_running_original(shop, new_cluster, bucket, tmp_path):
    admin = admin_of(shop)
    admin("topic", "create", "events", "-p", "1", *TIERED)
    tier(shop, range(10))
    first = back_up(shop, range(10))
    copy = offline_copy(shop, tmp_path / "copy")
    second = back_up(shop, range(10, 20))
    clone = new_cluster(bucket)
    put_back(clone, copy)
    start(clone)

    admin_of(clone)("config", "set", "topic", "events", "retention.ms=1")
    admin_of(clone).run("backup", "create", code=None)
    admin_of(clone).run("backup", "rm", first, "--yes", code=None)
    admin("backup", "verify", second)
    wait_status(clone, "node 1: " + OLDER_CLUSTER)
    admin_of(clone)("backup", "new-folder", "--yes")
    back_up(clone, range(100, 110))
    admin_of(clone)("backup", "rm", "1", "--yes")
    assert "never removes" in admin_of(clone).run("backup", "rm", first, "--yes", code=None).stderr

    tier(shop, range(10, 20))
    for backup in first, second, back_up(shop, range(20, 30)):
        admin("backup", "verify", backup)
    assert values(shop, "events") == numbered(range(20))


def test_a_snapshot_of_a_running_node_leaves_it_the_folder(shop, new_cluster, bucket, tmp_path):
    admin_of(shop)("topic", "create", "events", "-p", "1", *TIERED)
    tier(shop, range(2000))
    clone = new_cluster(bucket)
    original = shop.brokers[0]
    original.process.send_signal(signal.SIGSTOP)
    try:
        os.waitpid(original.process.pid, os.WUNTRACED)
        shutil.copytree(original.dir, tmp_path / "snapshot")
    finally:
        original.process.send_signal(signal.SIGCONT)
    put_back(clone, tmp_path / "snapshot")
    history = set(bucket.rglob("*.object"))
    start(clone)
    admin_of(clone)("topic", "rm", "events", "--purge", "--yes")
    wait_until("the clone gives up or deletes", lambda: "folder_mismatch" in clone.brokers[0].read_log() or not all(
        path.exists() for path in history))
    assert set(bucket.rglob("*.object")) == history
    wait_status(clone, OLDER_CLUSTER)
    tier(shop, range(2000, 2010))
    assert values(shop, "events") == numbered(range(2010))


@pytest.mark.smoke
def test_an_older_bucket_is_not_written(shop, bucket, tmp_path):
    admin = admin_of(shop)
    first = back_up(shop, range(10))
    shutil.copytree(bucket, tmp_path / "copy")
    back_up(shop, range(10, 20))
    shutil.rmtree(bucket / first.split("-")[0])
    shutil.copytree(tmp_path / "copy", bucket, dirs_exist_ok=True)
    assert OLDER_BUCKET in admin("backup", "create", code=1)
    wait_status(shop, "node 1: this broker's bucket")
    assert sorted(objects(bucket).values()) == sorted(objects(tmp_path / "copy").values())

    BucketSteps(shop, MISMATCH).run_rest()
    assert done(shop)[:-1] == [first]
    admin("backup", "restore", "1", "--topic", "orders", "--as", "again", "--yes")
    assert values(shop, "again") == numbered(range(20))


def test_a_new_folder_finds_the_history_that_is_copied_later(shop, bucket, tmp_path):
    admin = admin_of(shop)
    admin("topic", "create", "events", "-p", "1", *TIERED)
    tier(shop, range(10))
    assert shop.stop(60)
    [history] = bucket.glob("*/tier/*/0")
    history.parents[2].rename(tmp_path / "away")
    start(shop)
    wait_status(shop, "node 1: this broker's bucket")
    admin("backup", "new-folder", "--yes")
    wait_status(shop, f"offsets 0 to 9: no intact object in {history.relative_to(bucket)}/ or ")
    tier(shop, range(10, 20))
    for words in ["create"], ["verify", "--latest"], ["folders"]:
        ran = admin.run("backup", *words, code=1, timeout="60s")
        assert "object of unknown name" in (shown := ran.stdout + ran.stderr) and ".page" not in shown, shown
    (tmp_path / "away").rename(history.parents[2])
    admin.run("health", "--wait", timeout="60s")
    assert values(shop, "events") == numbered(range(20))


@pytest.fixture
def three(new_cluster, bucket):
    cluster = new_cluster(bucket, 3, "separate-mtls")
    admin_of(cluster)("topic", "create", "orders", "-p", "3")
    admin_of(cluster)("topic", "create", "events", "-p", "3", *TIERED)
    tier(cluster, range(30))
    back_up(cluster, range(30))
    wait_until("the sweeps are done", lambda: len(list(bucket.glob("*/tier/*/*/*.manifest"))) == 3)
    return cluster


def switch(cluster, broker, old, new):
    assert cluster.stop_nodes([broker], 60)
    Path(broker.config).write_text(Path(broker.config).read_text().replace(str(old), str(new)))
    broker.start()
    wait_until("its replicas are in sync", lambda: admin_of(cluster).json("topic", "describe", "events", "orders")["topics"], pause=0.2,
               accept=lambda topics: all(len(p["isr"]) == 3 for topic in topics for p in topic["partitions"]))


def expect_whole(cluster, count):
    admin = admin_of(cluster)
    wait_remote(cluster, "events")
    admin.run("health", "--wait", timeout="60s")
    back_up(cluster, [])
    for backup in done(cluster):
        admin("backup", "verify", backup)
    assert sorted(values(cluster, "events")) == sorted(numbered(range(count)))


def test_brokers_with_two_copies_of_the_bucket_write_to_one(three, bucket, tmp_path):
    admin, new = admin_of(three), tmp_path / "new"
    shutil.copytree(bucket, new)
    before = objects(bucket)
    switch(three, three.broker(3), bucket, new)
    wait_until("broker 3 writes to the copy", lambda: {path.name for path in new.glob("*/*.marker")},
               accept=lambda names: not names & {path.name for path in before})
    fill(three, "orders", range(30, 60))
    assert OLDER_BUCKET in admin("backup", "create", code=1)
    fill(three, "events", range(30, 60))
    wait_status(three, "node 2: this broker's bucket")
    assert "but broker 3 does not" in admin("backup", "new-folder", "--yes", code=1)

    # Now the coordinator has the right bucket, and a leader has not.
    switch(three, three.broker(1), bucket, new)
    wait_until("broker 2 leads", lambda: any(p["leader"] == 2 for p in describe(three, "orders")["partitions"]))
    first = Admin(three.binary, [three.broker(1)])

    def is_held_up():
        assert first.run("backup", "create", code=None, timeout="1s").returncode != 0
        return OLDER_BUCKET in first("backup", "status")
    wait_until("the backup waits for broker 2", is_held_up)
    assert objects(bucket) == before
    switch(three, three.broker(2), bucket, new)
    expect_whole(three, 60)


def test_the_bucket_is_moved_as_the_manual_says(three, bucket, tmp_path):
    new = tmp_path / "new"
    new.mkdir()
    steps = BucketSteps(three, "Moving to another bucket", {"/mnt/old/kvorum": bucket, "/mnt/new/kvorum": new})
    steps.run("--exclude")
    copied = objects(new)
    tier(three, range(30, 60))
    for broker in three.brokers:
        switch(three, broker, bucket, new)
        fill(three, "events", range(30 + 30 * broker.id, 60 + 30 * broker.id))
    assert objects(new) == copied
    steps.run_rest()
    shutil.rmtree(bucket)
    expect_whole(three, 150)
