"""Objects, manifests and catalog files are lost or corrupt in the bucket."""
import struct
import subprocess

import pytest
from admin_command import Admin, without_space_warning
from data import delete_records, fill, values
from load import wait_until
from mirrors import admin_of
from tiers import TIERED, partitions, wait_remote, wipe

SCRUB = {"kvorum.bucket.scrub.requests.per.hour": 3600000, "kvorum.bucket.scrub.interval.ms": 500}
KEPT = ("-c", "remote.storage.enable=true", "-c", "retention.ms=-1", "-c", "segment.ms=100")  # uploaded, and still on the disks
REMOTE = (*TIERED, "-c", "local.retention.ms=1")


def numbered(*limits):
    return [f"value-{i}" for i in range(*limits)]


def lose(path):
    path.unlink()


def flip(path):
    data = bytearray(path.read_bytes())
    data[70] ^= 1
    path.write_bytes(data)


def cut(path):
    path.write_bytes(path.read_bytes()[:-1])


def make_unreadable(path):
    """Permissions would not stop root."""
    path.unlink()
    path.symlink_to(path.name)


def files(bucket, area, kind):
    return sorted(bucket.glob(f"*/{area}/*/0/*.{kind}"))


def first_offset(path):
    return struct.unpack(">q", path.read_bytes()[:8])[0]


def states(admin):
    return [b["state"] for b in admin.json("backup", "ls")["backups"]]


def status(admin):
    done = admin.run("status", code=None)
    return " ".join((done.stdout + done.stderr).split())


def append(cluster, start, end):
    """In objects of at most ten records."""
    for first in range(start, end, 10):
        fill(cluster, "events", range(first, first + 10))
        wait_until("the upload", lambda: partitions(cluster, "events")[0], accept=lambda p: p["tier"] and p["tier"]["remote_end"] == p["high_watermark"])


def tiered(cluster, configs, count=30):
    admin_of(cluster)("topic", "create", "events", "-p", "1", *configs)
    append(cluster, 0, count)
    return admin_of(cluster)


def backed_up(cluster):
    admin = admin_of(cluster)
    admin("topic", "create", "orders", "-p", "1")
    fill(cluster, "orders", range(50))
    admin("backup", "create")
    return admin


def restored(cluster, topic):
    admin_of(cluster)("backup", "restore", "--latest", "--topic", topic, "--as", "copy", "--yes")
    return values(cluster, "copy")


@pytest.mark.parametrize("damage,settings", [(lose, {}), (flip, {}), (cut, {"kvorum.backup.check.bytes": 0})])
def test_a_backup_uploads_again_what_is_bad(new_cluster, bucket, damage, settings):
    cluster = new_cluster(bucket, settings=settings)
    admin = backed_up(cluster)
    damage(files(bucket, "backup", "object")[0])
    fill(cluster, "orders", range(50, 60))
    admin("backup", "create")
    admin("backup", "verify", "2")
    assert restored(cluster, "orders") == numbered(60)
    wait_until("the first one is marked", lambda: states(admin) == ["damaged", "done"])
    admin("backup", "rm", "1", "--yes")
    assert "damaged" not in status(admin).lower()


def test_a_backup_uploads_again_what_it_cannot_read(new_cluster, bucket):
    cluster = new_cluster(bucket)
    admin = backed_up(cluster)
    make_unreadable(files(bucket, "backup", "object")[0])
    admin.run("backup", "create", timeout="40s")
    assert restored(cluster, "orders") == numbered(50)


def test_a_folder_that_is_away_damages_no_backup(new_cluster, bucket, tmp_path):
    cluster = new_cluster(bucket)
    admin = backed_up(cluster)
    folder = next(bucket.glob("*/catalog")).parent
    folder.rename(tmp_path / "away")
    admin.run("backup", "verify", "1", code=1)
    wait_until("the broker misses the marker", lambda: "is older than the cluster" in status(admin), timeout=20)
    assert not folder.exists()
    (tmp_path / "away").rename(folder)
    admin.run("health", "--wait", timeout="60s")
    assert states(admin) == ["done"]
    assert restored(cluster, "orders") == numbered(50)


def test_a_failed_verification_stays_until_it_is_resolved(new_cluster, bucket):
    cluster = new_cluster(bucket)
    admin = backed_up(cluster)
    admin("backup", "create")
    [victim] = files(bucket, "backup", "object")
    intact = victim.read_bytes()
    flip(victim)
    said = admin.run("backup", "verify", "1", code=1).stdout
    wait_until("both are marked", lambda: states(admin) == ["damaged", "damaged"], timeout=20)
    assert "offsets 0 to 49" in said
    assert cluster.stop()
    cluster.start()
    wait_until("status names it", lambda: victim.name in status(admin))
    shown = admin.json("status")["bucket"]
    assert shown["last_backup"] is None and shown["scrub"]["damaged_backups"] == 2
    other = admin_of(new_cluster(bucket))
    wait_until("another cluster sees it", lambda: states(other) == ["damaged", "damaged"])
    victim.write_bytes(intact)
    admin("backup", "verify", "2")
    wait_until("the marks are gone", lambda: states(admin) == states(other) == ["done", "done"])


def test_a_backup_has_a_corrupt_tiered_object_replaced(new_cluster, bucket):
    cluster = new_cluster(bucket)
    admin = tiered(cluster, KEPT)
    flip(files(bucket, "tier", "object")[1])
    admin("backup", "create", "--full")
    admin("backup", "verify", "--latest")
    assert restored(cluster, "events") == numbered(30)


@pytest.mark.smoke
def test_no_segment_is_deleted_before_its_object_is_intact(new_cluster, bucket):
    cluster = new_cluster(bucket, 3, "separate-mtls")
    admin = tiered(cluster, KEPT)
    victim = files(bucket, "tier", "object")[1]
    flip(victim)
    admin("config", "set", "topic", "events", "local.retention.ms=1")
    wait_remote(cluster, "events")
    assert values(cluster, "events") == numbered(30)
    wait_until("the corrupt object is deleted", lambda: not victim.exists())


@pytest.mark.parametrize("damage", [lose, flip])
def test_a_manifest_is_rebuilt(new_cluster, bucket, damage):
    cluster = new_cluster(bucket)
    admin = tiered(cluster, REMOTE)
    wait_remote(cluster, "events")
    damage(files(bucket, "tier", "manifest")[-1])
    assert values(cluster, "events") == numbered(30)
    append(cluster, 30, 40)
    admin("backup", "create")
    assert restored(cluster, "events") == numbered(40)


def test_a_quorum_recovery_keeps_inherited_objects_without_their_manifest(new_cluster, bucket):
    original = new_cluster(bucket)
    tiered(original, REMOTE, 10)("backup", "create")
    assert original.stop()
    cluster = new_cluster(bucket, 3)
    admin_of(cluster)("backup", "restore", "--latest", "--yes")
    wait_remote(cluster, "events")
    survivor = cluster.broker(partitions(cluster, "events")[0]["leader"])
    for node in cluster.nodes:
        node.kill()
    for path in files(bucket, "*", "manifest"):
        lose(path)
    subprocess.run([cluster.binary, "quorum", "recover", "--config", survivor.config, "--yes"], capture_output=True, timeout=120, check=True)
    survivor.start()
    admin = Admin(cluster.binary, [survivor])
    wait_until("the election", lambda: admin.run("leader", "elect", "--unclean", "--all", "--yes", code=None).returncode == 0)
    assert admin.read("events") == numbered(10)


def test_a_rebuild_finds_inherited_objects(new_cluster, bucket):
    cluster = new_cluster(bucket)
    admin = tiered(cluster, REMOTE, 20)
    admin("backup", "create")
    fill(cluster, "events", range(900, 905))  # in the old folder, at offsets that the new cluster uses too
    wait_remote(cluster, "events")
    old = set(bucket.iterdir())
    wipe(cluster)
    admin("backup", "restore", "--latest", "--yes")
    append(cluster, 20, 30)
    wait_remote(cluster, "events")
    assert cluster.stop()
    own = [path for path in files(bucket, "tier", "manifest") if path.parents[3] not in old]
    assert own
    for path in own:
        lose(path)
    cluster.start()
    admin.run("health", "--wait", timeout="60s")
    assert values(cluster, "events") == numbered(30)


@pytest.mark.parametrize("remedy", ["put back", "give up"])
def test_the_advice_for_a_lost_object_keeps_the_rest(new_cluster, bucket, remedy):
    cluster = new_cluster(bucket, settings=SCRUB)
    admin = tiered(cluster, REMOTE)
    wait_remote(cluster, "events")
    victim, following = files(bucket, "tier", "object")[:2]
    intact, end = victim.read_bytes(), first_offset(following)
    lose(victim)
    said = wait_until("the scrub finds it", lambda: status(admin), accept=lambda text: "Put an intact copy" in text)
    assert f"events-0, offsets 0 to {end - 1}" in said and victim.name in said
    report = without_space_warning(admin.json("status", code=None))
    advice = " ".join(report["problems"] + report["warnings"])
    assert "Put an intact copy" in advice and "delet" not in advice
    admin.run("health", code=10)
    assert f"offsets 0 to {end - 1}" in admin.run("backup", "create", code=1).stderr
    assert states(admin) == ["incomplete"]
    assert values(cluster, "events", "--offset", str(end)) == numbered(end, 30)
    if remedy == "put back":
        victim.write_bytes(intact)
    else:
        delete_records(cluster, "events", end)
    admin.run("health", "--wait", timeout="60s")
    admin("backup", "create")
    assert restored(cluster, "events") == numbered(0 if remedy == "put back" else end, 30)


def test_the_scrub_writes_summaries_and_pins_again(new_cluster, bucket):
    cluster = new_cluster(bucket, settings=SCRUB)
    tiered(cluster, REMOTE, 10)
    admin = backed_up(cluster)
    for kind, damage in ("summary", lose), ("pins", flip):
        [path] = bucket.glob(f"*/catalog/*.{kind}")
        intact = path.read_bytes()
        damage(path)
        wait_until(f"the {kind} is back", lambda path=path, intact=intact: path.exists() and path.read_bytes() == intact)
    assert states(admin) == ["done"]
    lose(next(bucket.glob("*/catalog/*.index")))
    wait_until("the backup is marked", lambda: states(admin) == ["damaged"])
