"""Tiered records that have no intact copy: giving them up, saving the rest, and losing none without notice."""
import re
import subprocess
import urllib.request

import pytest
from admin_command import Admin
from brokers import free_ports
from confluent_kafka import Producer
from data import fill, records, values
from load import wait_until
from mirrors import admin_of
from remedies import advised, type_line
from segments import corrupt
from test_healing import (
    REMOTE,
    SCRUB,
    append,
    files,
    first_offset,
    flip,
    lose,
    numbered,
    restored,
    status,
    tiered,
)
from tiers import COMMITTED, partitions, wait_remote

HELD = ("-c", "remote.storage.enable=true", "-c", "retention.ms=-1")  # nothing is uploaded before upload()
ACCEPT = ("log", "repair", "events:0", "--accept-loss")


def upload(cluster):
    """What a topic with HELD has got since the last call becomes one object."""
    admin = admin_of(cluster)
    admin("config", "set", "topic", "events", "local.retention.ms=1")
    wait_remote(cluster, "events")
    admin("config", "set", "topic", "events", "local.retention.ms=-2")


def wait_lost(admin, part=""):
    return wait_until("status shows the loss", lambda: status(admin), accept=lambda text: "Put an intact copy" in text and part in text)


@pytest.mark.parametrize("nodes,layout,with_manifest", [(3, "separate-mtls", False), (1, "combined-plaintext", True)])
def test_only_the_lost_offsets_are_given_up(new_cluster, bucket, nodes, layout, with_manifest):
    cluster = new_cluster(bucket, nodes, layout, SCRUB)
    admin = tiered(cluster, REMOTE, 50)
    wait_remote(cluster, "events")
    stored = files(bucket, "tier", "object")
    start, end, last = (first_offset(stored[i]) for i in (1, 3, -1))
    for path in [stored[1], stored[2], stored[-1], *(files(bucket, "tier", "manifest")[-1:] if with_manifest else [])]:
        lose(path)
    wait_until("the plan has all", lambda: admin.json(*ACCEPT, "--dry-run")["tiered_lost"], accept=lambda plan: [
        offset for r in plan for offset in range(r["first_offset"], r["last_offset"] + 1)] == [*range(start, end), *range(last, 50)])
    said = wait_lost(admin)
    assert said.index("Put an intact copy") < said.index("restore a backup") < said.index("--accept-loss")
    assert "add --accept-loss" in admin(*ACCEPT[:-1], code=1)
    line = advised(said, "log repair")
    type_line(cluster, line, typed="no\n", code=1)
    admin.run("health", code=10)
    assert f"Gave up offsets {last} to 49." in type_line(cluster, line).out
    assert values(cluster, "events") == numbered(start) + numbered(end, last)
    admin.run("health", "--wait", timeout="60s")
    append(cluster, 50, 60)
    kept = [*range(start), *range(end, last), *range(50, 60)]
    assert [r["offset"] for r in records(cluster, "events")] == kept
    admin("backup", "create")
    assert restored(cluster, "events") == [f"value-{i}" for i in kept]


def test_an_object_that_returns_after_the_plan_is_kept(new_cluster, bucket):
    cluster = new_cluster(bucket)
    tiered(cluster, REMOTE)
    wait_remote(cluster, "events")
    assert cluster.stop()
    with open(cluster.brokers[0].config, "a") as config:  # so that only the command makes the leader look again
        config.write("\nremote.log.manager.task.interval.ms=600000\nkvorum.bucket.scrub.requests.per.hour=0\n")
    victim = files(bucket, "tier", "object")[1]
    intact = victim.read_bytes()
    lose(victim)
    cluster.start()
    admin = admin_of(cluster)
    admin.run("health", "--wait", timeout="60s")
    admin.run("backup", "create", code=1)
    wait_lost(admin)
    victim.write_bytes(intact)
    result = admin.json(*ACCEPT, "--yes")
    assert result["tiered_lost"] and result["intact"] and not result["tiered_given_up"]
    assert values(cluster, "events") == numbered(30)


def test_the_intact_chunks_of_a_corrupt_object_are_kept(new_cluster, bucket):
    cluster = new_cluster(bucket, settings=SCRUB)
    admin = admin_of(cluster)
    admin("topic", "create", "events", "-p", "1", *HELD)
    written = [letter * 200000 for letter in "abc"]
    for value in written:
        admin("produce", "events", lines=[value])
    upload(cluster)
    [victim] = files(bucket, "tier", "object")
    victim.write_bytes(victim.read_bytes().replace(b"b" * 99, b"x" * 99, 1))
    wait_lost(admin)
    assert admin.json(*ACCEPT, "--yes")["tiered_given_up"] == [{"first_offset": 1, "last_offset": 1}]
    assert values(cluster, "events") == written[::2]


def test_transactions_keep_their_outcomes_without_their_markers(new_cluster, bucket):
    cluster = new_cluster(bucket, settings=SCRUB)
    admin = admin_of(cluster)
    admin("topic", "create", "events", "-p", "1", *HELD, "-c", "segment.bytes=1048576")
    one, other = (Producer({"bootstrap.servers": cluster.bootstrap(), "transactional.id": name, "log_level": 0}) for name in "ab")

    def begin_segment(*writes):
        admin("produce", "events", lines=["." * 600000])
        for producer, value in writes:
            producer.begin_transaction()
            producer.produce("events", value)
            assert producer.flush(60) == 0

    def end(committing, aborting, offset):
        committing.commit_transaction(60)
        aborting.abort_transaction(60)
        wait_until("the markers", lambda: partitions(cluster, "events")[0]["high_watermark"] == offset)

    one.init_transactions(60)
    other.init_transactions(60)
    begin_segment((one, "first"), (other, "aborted"))
    begin_segment()
    end(one, other, 6)
    begin_segment((one, "aborted"), (other, "second"))
    end(other, one, 11)
    upload(cluster)
    lose(files(bucket, "tier", "object")[1])
    wait_lost(admin)
    assert "Gave up offsets 3 to 5." in admin(*ACCEPT, "--yes")
    admin("backup", "create")
    restored(cluster, "events")
    for topic in "events", "copy":
        assert [value for value in values(cluster, topic, *COMMITTED) if value[0] != "."] == ["first", "second"]


@pytest.mark.parametrize("remedy", ["put back", "give up"])
def test_the_local_part_of_a_lost_object_is_uploaded_again(new_cluster, bucket, remedy):
    cluster = new_cluster(bucket, settings=SCRUB)
    admin = admin_of(cluster)
    admin("topic", "create", "events", "-p", "1", *HELD)
    fill(cluster, "events", range(10))
    fill(cluster, "events", range(10, 20))
    admin("config", "set", "topic", "events", "segment.ms=100")
    wait_until("the upload", lambda: (partitions(cluster, "events")[0]["tier"] or {}).get("remote_end") == 20)
    append(cluster, 20, 30)
    assert cluster.stop()
    corrupt(cluster.brokers[0], "events", 9)  # the disk drops this batch, and so begins inside the object
    cluster.start()
    admin.run("health", "--wait", timeout="60s", code=None)
    admin.run(*ACCEPT[:-1], code=None)
    wait_until("the local start moves", lambda: partitions(cluster, "events")[0]["tier"]["local_start"] == 10)
    victim = files(bucket, "tier", "object")[0]
    intact = victim.read_bytes()
    lose(victim)
    upload(cluster)
    wait_lost(admin, "offsets 0 to 9:")
    if remedy == "put back":
        victim.write_bytes(intact)
    else:
        wait_until("the plan", lambda: admin.json(*ACCEPT, "--dry-run")["tiered_lost"] == [{"first_offset": 0, "last_offset": 9}])
        admin(*ACCEPT, "--yes")
    admin.run("health", "--wait", timeout="60s")
    assert values(cluster, "events") == numbered(0 if remedy == "put back" else 10, 30)


def recover(cluster, survivor):
    subprocess.run([cluster.binary, "quorum", "recover", "--config", survivor.config, "--yes"], capture_output=True, timeout=120, check=True)
    survivor.start()
    admin = Admin(cluster.binary, [survivor])
    wait_until("the election", lambda: admin.run("leader", "elect", "--unclean", "--all", "--yes", code=None).returncode == 0)
    return admin


@pytest.mark.parametrize("damage,known", [(flip, 10), (lose, 10), (flip, 0)])
def test_a_quorum_recovery_finds_the_last_uploads_without_their_manifest(new_cluster, bucket, damage, known):
    cluster = new_cluster(bucket, 3)
    tiered(cluster, REMOTE, known).run("health", "--wait", timeout="60s")
    survivor = cluster.broker(3)
    survivor.kill()
    append(cluster, known, 30)
    for node in cluster.nodes:
        node.kill()
    for path in files(bucket, "tier", "manifest"):
        damage(path)
    assert recover(cluster, survivor).read("events") == numbered(30)


def test_a_quorum_recovery_without_the_old_folder_keeps_the_history(new_cluster, bucket, tmp_path):
    cluster = new_cluster(bucket, 3)
    tiered(cluster, REMOTE, 20)
    survivor = cluster.broker(wait_remote(cluster, "events")[0]["leader"])
    for node in cluster.nodes:
        node.kill()
    folder = files(bucket, "tier", "object")[0].parents[3]
    aside = folder.rename(tmp_path / "aside")
    admin = recover(cluster, survivor)
    assert folder.name in wait_lost(admin, "events-0, offsets 0 to 19")
    aside.rename(folder)
    assert admin.read("events") == numbered(20)


def test_the_metrics_follow_the_damage(new_cluster, bucket):
    [port] = free_ports(1)
    cluster = new_cluster(bucket, settings=SCRUB | {"kvorum.http.listener": f"127.0.0.1:{port}"})

    def scrape(*names):
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(f"http://127.0.0.1:{port}/metrics", timeout=60) as response:
            found = dict(re.findall(r"^kvorum_(\w+) (\S+)$", response.read().decode(), re.MULTILINE))
        return [float(found.get(name, -1)) for name in names]

    def expect(*counts):
        wait_until(f"the counts {counts}", lambda: scrape("bucket_damaged_objects", "tier_lost_objects", "backups_damaged"),
                   accept=lambda found: found == list(counts))

    admin = tiered(cluster, REMOTE)
    wait_remote(cluster, "events")
    admin("backup", "create")
    admin("backup", "create")
    wait_until("a pass of the scrub", lambda: 0 <= scrape("bucket_scrub_age_seconds")[0] < 60)
    expect(0, 0, 0)
    lose(files(bucket, "tier", "object")[1])
    expect(1, 1, 2)
    admin(*ACCEPT, "--yes")
    expect(1, 0, 2)
    admin("backup", "create")
    for backup in "12":
        admin("backup", "rm", backup, "--yes")
    expect(0, 0, 0)
