"""What the commands say when records are deleted before a backup has saved them."""
from concurrent.futures import ThreadPoolExecutor

from aws import SECRET, error
from data import commit, committed, fill, values
from load import wait_until
from mirrors import admin_of
from tiers import wipe

KEYS = {"rsm.config.storage.aws.access.key.id": "broker", "rsm.config.storage.aws.secret.access.key": SECRET}


def test_a_group_that_a_deletion_passed_reads_all_restored_records(cloud, new_cluster):
    cluster = new_cluster(cloud, 3, "separate-mtls", KEYS)
    admin = admin_of(cluster)
    for topic in "orders", "clicks":
        admin("topic", "create", topic, "-p", "1")
        fill(cluster, topic, range(270))
    fill(cluster, "orders", range(270, 300))
    commit(cluster, "billing", "orders", 30)
    commit(cluster, "audit", "orders", 280)
    # Only the object that starts at offset 0 is refused. An object's first eight bytes are its first batch's offset.
    cloud.hook = lambda r: error(503, "SlowDown") if r.key.endswith(".object") and r.body[:8] == bytes(8) else None
    creation = ThreadPoolExecutor().submit(admin.run, "backup", "create", timeout="60s")
    wait_until("the backup waits", lambda: (admin.json("backup", "status")["progress"] or {}).get("obstacle"))
    for topic in "orders", "clicks":
        admin("topic", "trim", topic, "--before-offset", "270", "--yes")
    shown = creation.result()
    deletions, status = admin.json("backup", "ls", "1").get("deletions"), admin("status", code=None)
    assert shown.returncode == 0

    wipe(cluster)
    plan = admin("backup", "restore", "--latest", "--yes")
    assert committed(cluster, "billing") == [270] and committed(cluster, "audit") == [280]
    assert 'Group "billing": an offset is raised' in plan
    assert values(cluster, "orders", "--group", "billing") == [f"value-{i}" for i in range(270, 300)]
    assert deletions == [{"topic": topic, "partition": 0, "start_offset": 0, "end_offset": 270, "emptied": not groups, "groups": groups}
                         for topic, groups in (("clicks", []), ("orders", ["billing"]))]
    assert "offsets 0 to 269 of orders-0 were deleted" in shown.stderr and "had not read them: billing" in shown.stderr
    assert "backup 1 has no records of 1 partition," in status
