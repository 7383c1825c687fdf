"""`backup copy`, `backup folders`, and restores that end before or after their backup."""
import itertools
import json
import os
import shutil
import subprocess
import time
from datetime import UTC, datetime
from pathlib import Path

import pytest
from aws import SECRET, error
from data import commit, committed, describe, fill, records, values
from load import wait_until
from mirrors import admin_of
from programs import KVORUM, kvorum
from tiers import REMOTE, BackupSteps, objects, wait_remote, wipe

SHAPES = pytest.mark.parametrize("shape", [pytest.param((1, "combined-plaintext"), id="one"),
                                           pytest.param((3, "separate-mtls"), id="six", marks=pytest.mark.long)])


def write_properties(path, settings):
    Path(path).write_text("".join(f"{key}={value}\n" for key, value in settings.items()))
    return path


def copy(source, to, *words, code=0):
    done = kvorum("backup", "copy", "--from", source, "--to", to, "-o", "json", *(words or ["--latest"]))
    assert done.returncode == code, done.stderr
    return json.loads(done.stdout)


def add(cluster, numbers):
    for topic in "orders", "events":
        fill(cluster, topic, numbers)
    wait_remote(cluster, "events")


def stock(cluster, partitions="1"):
    """A plain topic, a tiered one and a group, with a backup."""
    admin_of(cluster)("topic", "create", "orders", "-p", partitions)
    admin_of(cluster)("topic", "create", "events", "-p", "1", *REMOTE)
    add(cluster, range(100))
    commit(cluster, "billing", "events", 40)
    admin_of(cluster)("backup", "create")
    return cluster


def corrupt(data):
    return data[:70] + bytes([data[70] ^ 1]) + data[71:]


def folders(cluster):
    return {row["folder"]: row for row in admin_of(cluster).json("backup", "folders")["folders"]}


@pytest.fixture
def vault(tmp_path):
    (tmp_path / "vault").mkdir()
    return tmp_path / "vault"


@pytest.fixture
def remote(cloud, tmp_path):
    return write_properties(tmp_path / "vault.properties", cloud.settings() | {
        "rsm.config.storage.aws.access.key.id": "vault", "rsm.config.storage.aws.secret.access.key": SECRET})


@SHAPES
def test_a_copy_restores_with_the_first_bucket_gone(cloud, server, new_cluster, shape):
    keys = {"rsm.config.storage.aws.access.key.id": "broker", "rsm.config.storage.aws.secret.access.key": SECRET}
    cluster = stock(new_cluster(cloud, *shape, keys), "3")
    vault = {"rsm.config.key.prefix": "copies/"}
    write_properties(f"{cluster.dir}/vault.properties", server.settings() | vault)
    steps = BackupSteps(cluster, "A copy in a second place", {"server.properties": "node1.properties"})
    assert ", 0 already there" in steps.run("copy").out
    had = {key.removeprefix("copies/") for key in server.objects() if key.endswith(".object")}
    for start in range(100, 200, 10):
        fill(cluster, "events", range(start, start + 10))
        wait_remote(cluster, "events")
    add(cluster, range(200, 210))
    admin_of(cluster)("backup", "create")
    saved = [records(cluster, topic) for topic in ("orders", "events")]
    for node in cluster.nodes:
        node.kill()
    cloud.requests.clear()
    steps.run("copy")
    assert had and not had & {r.key for r in cloud.requests}
    assert any(key.endswith(".page") for key in server.objects())
    assert "Objects: 0 copied" in steps.run("copy").out
    cloud.objects.clear()

    heir = new_cluster(server, settings=vault)
    admin = admin_of(heir)
    assert [admin.json("backup", "verify", b["id"])["intact"] for b in admin.json("backup", "ls")["backups"]] == [True, True]
    admin("backup", "restore", "--latest", "--yes")
    assert [records(heir, topic) for topic in ("orders", "events")] == saved and committed(heir, "billing") == [40]


def test_a_kill_at_any_request_leaves_no_false_backup(cloud, remote, new_cluster, bucket, note):
    assert stock(new_cluster(bucket)).stop()
    copy(bucket, remote)
    whole, count = dict(cloud.objects), len(cloud.requests)
    assert all((bucket / key).read_bytes() == data for key, data in whole.items())
    for fatal in range(count):
        with cloud.lock:
            cloud.objects.clear()
            process = subprocess.Popen([KVORUM, "backup", "copy", "--latest", "--from", bucket, "--to", remote])
            left = itertools.count(fatal, -1)
            cloud.hook = lambda request, process=process, left=left: process.kill() if next(left) == 0 else None
        assert process.wait(60) == -9
        cloud.wait_idle()
        if not any(key.endswith(".summary") for key in cloud.objects):  # so nothing there is known to be intact
            cloud.objects = {key: corrupt(data) if fatal % 2 else data for key, data in cloud.objects.items()}
            copy(bucket, remote)
        assert cloud.objects == whole
    note(f"killed at each of {count} requests")


def test_a_destination_that_fails_gets_no_backup(cloud, remote, new_cluster, bucket):
    assert stock(new_cluster(bucket)).stop()
    faults = [lambda r: setattr(r, "body", corrupt(r.body)), lambda r: (200, b"", {"ETag": "lost"}), lambda r: error(403, "AccessDenied")]
    for kind, fault in itertools.product([".object", ".manifest", ".index", ".pins"], faults):
        cloud.objects.clear()
        cloud.hook = lambda r, kind=kind, fault=fault: fault(r) if r.method == "PUT" and r.key.endswith(kind) else None
        assert "destination" in copy(bucket, remote, code=1)["error"]
        assert not [key for key in cloud.objects if key.endswith(".summary")]


def large_backup(new_cluster, bucket):
    """Makes a backup with 48 objects of almost a megabyte."""
    cluster = new_cluster(bucket)
    admin = admin_of(cluster)
    admin("topic", "create", "large", "-p", "1")
    admin("produce", "large", lines=["x" * 900000] * 48)
    admin("backup", "create")
    assert cluster.stop()


def test_a_copy_outlasts_an_outage(cloud, remote, new_cluster, bucket):
    assert stock(new_cluster(bucket)).stop()
    began = []

    def slow_down(request):
        if request.method == "PUT" and not began:
            began.append(time.monotonic())
        return error(503, "SlowDown") if began and time.monotonic() < began[0] + 4 else None
    cloud.hook = slow_down
    assert copy(bucket, remote)["status"] == "copied"
    assert all((bucket / key).read_bytes() == data for key, data in cloud.objects.items())


@pytest.mark.long  # the test waits for 90 s
def test_a_copy_gives_up_without_progress(cloud, remote, new_cluster, bucket):
    assert stock(new_cluster(bucket)).stop()
    cloud.hook = lambda r: error(503, "SlowDown") if r.method == "PUT" else None
    began = time.monotonic()
    done = subprocess.run([KVORUM, "backup", "copy", "--latest", "--from", bucket, "--to", remote], capture_output=True, text=True, timeout=200, check=False)
    assert done.returncode == 1 and "cannot use the destination" in done.stderr and time.monotonic() - began > 90


def copy_partly(cloud, bucket, remote):
    """Makes a copy fail midway, and returns the keys of the objects that have arrived, in their order."""
    puts = itertools.count()
    cloud.hook = lambda r: error(403, "AccessDenied") if r.method == "PUT" and r.key.endswith(".object") and next(puts) >= 44 else None
    assert "destination" in copy(bucket, remote, code=1)["error"]
    cloud.wait_idle()
    cloud.hook = lambda r: None
    cloud.requests.clear()
    return [key for key in cloud.objects if key.endswith(".object")]


def test_a_repeated_copy_does_not_skip_what_was_found_corrupt(cloud, remote, new_cluster, bucket):
    large_backup(new_cluster, bucket)
    key = copy_partly(cloud, bucket, remote)[0]
    cloud.objects[key] = corrupt(cloud.objects[key])
    (bucket / key).unlink()
    for words in ["1", "--full"], ["1"]:
        assert "missing at the source" in copy(bucket, remote, *words, code=1)["error"]


def test_a_repeated_copy_checks_everything_if_a_verified_object_has_changed(cloud, remote, new_cluster, bucket):
    large_backup(new_cluster, bucket)
    first, second, *_ = copy_partly(cloud, bucket, remote)
    cloud.objects[first] = cloud.objects[first][:-1]
    cloud.objects[second] = corrupt(cloud.objects[second])
    assert copy(bucket, remote)["unread_objects"] == 0
    assert cloud.objects[second] == (bucket / second).read_bytes()


def test_a_repeated_copy_skips_what_it_has_verified(cloud, remote, new_cluster, bucket):
    large_backup(new_cluster, bucket)
    had = set(copy_partly(cloud, bucket, remote))
    report = copy(bucket, remote)
    assert report["unread_objects"] == len(had - {r.key for r in cloud.requests}) >= 10
    assert copy(bucket, remote)["unread_objects"] == 0  # a finished copy is checked as usual


def test_damage_is_not_copied_and_a_copy_is_repaired(new_cluster, bucket, vault):
    assert stock(new_cluster(bucket)).stop()
    original = next(bucket.glob("*/tier/*/*/*.object"))
    intact, copied = original.read_bytes(), vault / original.relative_to(bucket)
    original.write_bytes(corrupt(intact))
    assert "events-0 needs, is corrupt at the source" in copy(bucket, vault, code=1)["error"]
    admin = admin_of(new_cluster(vault))
    assert admin.json("backup", "ls")["backups"] == []
    original.write_bytes(intact)
    copy(bucket, vault)
    copied.unlink()
    assert copy(bucket, vault)["copied_objects"] == 1
    copied.write_bytes(corrupt(intact))
    original.unlink()
    for words in ["1", "--full"], ["1"]:
        assert "missing at the source" in copy(bucket, vault, *words, code=1)["error"]
        assert [b["state"] for b in admin.json("backup", "ls")["backups"]] == ["damaged"]
    original.write_bytes(intact)
    assert copy(bucket, vault)["copied_objects"] == 1
    assert admin.json("backup", "verify", "--latest")["intact"]


def test_a_copy_reads_what_it_reuses(new_cluster, bucket, vault):
    assert stock(new_cluster(bucket)).stop()
    copy(bucket, vault)
    intact, copied = objects(vault), next(vault.glob("*/tier/*/*/*.object"))
    copied.write_bytes(corrupt(copied.read_bytes()))
    report = copy(bucket, vault)
    assert objects(vault) == intact and "--full" in report["warnings"][0]


@pytest.mark.long  # the test writes about 1 GB
def test_large_copies_read_in_turn(new_cluster, bucket, vault):
    admin = admin_of(new_cluster(bucket))
    admin("topic", "create", "large", "-p", "32")
    admin("produce", "large", "-K", ":", lines=[f"{i}:{'x' * 100000}" for i in range(2800)])
    unread = []
    for _ in range(3):
        admin("backup", "create")
        unread.append(copy(bucket, vault)["unread_objects"])
    intact, copied = objects(vault), list(vault.rglob("*.object"))
    assert unread[0] == 0 < min(unread[1:]) and sum(unread) == len(copied)
    for path in copied:
        path.write_bytes(corrupt(path.read_bytes()))
    report = copy(bucket, vault)
    assert (report["copied_objects"], report["unread_objects"], objects(vault)) == (len(copied), 0, intact)


def test_a_full_copy_checks_what_only_earlier_ones_need(new_cluster, bucket, vault):
    admin = admin_of(stock(new_cluster(bucket)))
    copy(bucket, vault)
    admin("topic", "rm", "events", "--purge", "--yes")
    admin("backup", "create")
    copy(bucket, vault)
    intact, copied = objects(vault), next(vault.glob("*/tier/*/*/*.object"))
    copied.write_bytes(corrupt(copied.read_bytes()))
    assert copy(bucket, vault, "--latest", "--full")["copied_objects"] == 1 and objects(vault) == intact
    admin("backup", "rm", "1", "--yes")
    wait_until("the source has deleted it", lambda: not (bucket / copied.relative_to(vault)).exists())
    copy(bucket, vault, "--latest", "--full")
    copied.write_bytes(corrupt(copied.read_bytes()))
    assert copied.name in copy(bucket, vault, "--latest", "--full", code=1)["warnings"][0]
    assert [b["state"] for b in admin_of(new_cluster(vault)).json("backup", "ls")["backups"]] == ["damaged", "done"]


def test_mistaken_places_are_refused(new_cluster, bucket, vault, tmp_path):
    assert stock(new_cluster(bucket)).stop()
    before = objects(bucket)
    assert "same place" in copy(bucket, f"{bucket}/.", code=2)["error"]
    assert "not an existing directory" in copy(bucket, tmp_path / "unmounted", code=2)["error"]
    assert "no such backup" in copy(bucket, vault, "7", code=3)["error"]
    assert "no complete backup" in copy(vault, bucket, code=3)["error"]
    place = write_properties(tmp_path / "place", {"kvorum.bucket.dir": vault})
    done = kvorum("backup", "copy", "1", "--to", place, env=os.environ | {"KAFKA_KVORUM_BUCKET_DIR": str(bucket)})  # as in a container
    assert f"is complete in {vault}" in done.stdout, done.stderr
    assert "has a marker" in copy(vault, bucket, code=1)["error"]
    assert objects(bucket) == before


def test_a_restored_cluster_names_the_folders_that_it_needs(new_cluster, bucket, vault):
    cluster = stock(new_cluster(bucket))
    admin = admin_of(cluster)
    [old] = folders(cluster)
    wipe(cluster)
    assert folders(cluster)[old]["needed"] is None
    shown = " ".join(admin("backup", "folders").split())
    assert f"{old} unknown" in shown and "another one may" in shown
    admin("backup", "restore", "--latest", "--yes")
    add(cluster, range(100, 110))
    backup = admin.json("backup", "create")["backup"]["id"]
    assert f"{old} yes - yes {backup}" in " ".join(BackupSteps(cluster, "Inherited history").run("folders").out.split())
    assert "several clusters" in copy(bucket, vault, code=2)["error"]
    assert copy(bucket, vault, "--latest", "--folder", backup[:16])["backup"] == backup
    admin("topic", "rm", "events", "--yes")
    assert folders(cluster)[old]["tiered_topics"]  # in the trash
    admin("topic", "restore", "events", "--yes")
    admin("topic", "rm", "events", "--purge", "--yes")
    assert folders(cluster)[old] == {"folder": old, "needed": True, "current": False, "tiered_topics": False, "backups": [backup]}
    admin("backup", "rm", "1", "--yes")
    assert not folders(cluster)[old]["needed"]
    assert cluster.stop()
    shutil.rmtree(bucket)
    heir = new_cluster(vault)
    admin_of(heir)("backup", "restore", "--latest", "--yes")
    assert values(heir, "events") == [f"value-{i}" for i in range(110)]


def pause():
    """A whole second between the records before and after it."""
    moment = int(time.time()) + 1
    time.sleep(moment + 0.01 - time.time())
    return datetime.fromtimestamp(moment, UTC).strftime("%Y-%m-%dT%H:%M:%SZ")


@SHAPES
def test_a_restore_ends_at_a_time_or_at_the_last_tiered_record(new_cluster, bucket, shape):
    cluster = stock(new_cluster(bucket, *shape))
    admin = admin_of(cluster)
    early = pause()
    add(cluster, range(100, 120))
    commit(cluster, "billing", "events", 110)
    admin("backup", "create")
    add(cluster, range(120, 130))
    late = pause()
    add(cluster, range(130, 140))
    saved = records(cluster, "events")
    steps = BackupSteps(cluster, "A point in time", {"2026-01-31T12:00:00Z": early})
    plan = admin.json("backup", "restore", "--latest", "--skip-existing", "--until", early, "--dry-run")["plan"]
    assert plan["until_ms"] == datetime.fromisoformat(early).timestamp() * 1000
    assert "later records are left out" in steps.run("--until").out
    assert values(cluster, "orders-old") == values(cluster, "orders")[:100]
    assert "needs a time" in admin("backup", "restore", "2", "--until", "noon", code=2)

    wipe(cluster)
    assert "Topic events: records that were tiered after" in steps.run("--roll-forward", timeout="90s").out
    assert records(cluster, "events") == saved and len(values(cluster, "orders")) == 120
    for until, count, offset in (late, 130, 110), (early, 100, 40), ("2001-01-01T00:00:00Z", 0, 0):
        admin("topic", "rm", "events", "--purge", "--yes")
        admin("backup", "restore", "--latest", "--topic", "events", "--groups", "--roll-forward", "--until", until, "--yes")
        assert records(cluster, "events") == saved[:count] and committed(cluster, "billing") == [offset]

    add(cluster, range(10))
    backup = admin.json("backup", "create")["backup"]["id"]
    admin("topic", "alter", "events", "-p", "4")
    for partition in "0", "1", "3":
        fill(cluster, "events", range(10), "-p", partition)
    wait_until("the uploads", lambda: [(p["tier"] or {}).get("local_start") == p["high_watermark"] for p in describe(cluster, "events")["partitions"]
                                       if p["high_watermark"]] == [True] * 3)
    saved = records(cluster, "events")
    wipe(cluster)
    assert "created after the backup are not restored" in admin("backup", "restore", backup, "--roll-forward", "--yes")
    assert records(cluster, "events") == saved
