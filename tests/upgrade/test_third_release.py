"""Upgrades from release 0.5.0, which has tiered topics, several disks, the trash, mirrors and backups."""
import shutil
import time
from pathlib import Path

import pytest
import refused_start
from admin_command import Admin
from load import expect, wait_until
from rolling import finalize, start, stop, wait_healthy
from stored_state import (
    PER_ROUND,
    expect_records,
    lines,
    upgrade_and_roll_back,
    with_bucket,
)

RELEASE = "THIRD"


@pytest.mark.parametrize("layout", ["combined-plaintext", "separate-mtls"])
def test_storage(bench, old, note):
    upgrade_and_roll_back(bench, old, note)


def test_offline_copy(bench, old, note):
    """The release's folder has no marker, so only its contents show that it is newer than the cluster."""
    cluster = bench.cluster(1)
    [broker], admin, settings = cluster.brokers, Admin(bench.binary, cluster.brokers), with_bucket(cluster)

    def objects():
        return {path: path.read_bytes() for path in settings["kvorum.bucket.dir"].rglob("[!.]*") if path.is_file()}

    def back_up(rounds):
        start(broker, old)
        wait_healthy(bench, cluster)
        admin("topic", "create", "orders", "-p", "1", "--if-not-exists")
        admin("produce", "orders", lines=lines(rounds)[-PER_ROUND:])
        backup = admin.json("backup", "create")["backup"]["id"]
        stop(broker)
        return backup
    broker.write_config(settings)
    back_up(1)
    copy = shutil.copytree(broker.dir, broker.dir + "-copy")
    newer = back_up(2)
    shutil.rmtree(broker.dir)
    Path(copy).rename(broker.dir)
    before = objects()
    start(broker, bench.binary)
    wait_until("status reports the folder", lambda: " ".join(admin.run("status", code=None).stdout.split()), pause=0.2,
               accept=lambda text: "this cluster is older than its folder" in text)
    admin("backup", "create", code=1)
    finalize(admin)
    expect(objects() == before, "the bucket has changed")
    admin("backup", "new-folder", "--yes")
    admin("backup", "create")
    admin("backup", "restore", newer, "--topic", "orders", "--as", "newer", "--yes")
    expect_records(admin, {"orders": lines(1), "newer": lines(2)})
    note("an offline copy of the release leaves its newer backup alone, and restores it")


def test_rollback_after_a_kill_meets_no_savepoint_and_removes_spill_files(bench, old):
    cluster = bench.cluster(1)
    broker, admin, values = cluster.broker(1), Admin(bench.binary, cluster.brokers), ["x" * 1000] * 200
    folder = Path(broker.dir, "orders-0")

    def restart(binary):
        broker.kill()
        start(broker, binary)
        wait_healthy(bench, cluster)
    start(broker, old)
    wait_healthy(bench, cluster)
    admin("topic", "create", "orders", "-p", "1")
    restart(bench.binary)
    admin("produce", "orders", lines=values)
    time.sleep(3)  # an idle log would be saved by now
    for suffix in "index", "timeindex":  # as a kill during a compaction leaves them
        (folder / f"{0:020}.{suffix}.cleaned").write_bytes(b"spilled")
    restart(old)
    assert not [*folder.glob("savepoint"), *folder.glob("*.cleaned")]
    expect_records(admin, {"orders": values})
    restart(bench.binary)
    finalize(admin)
    wait_until("a savepoint", (folder / "savepoint").exists, 90)


def test_a_refused_start_changes_nothing(bench, old):
    refused_start.start_on_finalized_directories(bench, old)
