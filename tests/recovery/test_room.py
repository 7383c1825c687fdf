"""Compaction and copies on disks that are already well filled: they never take the space of live records."""
import contextlib
import http.client
import random
import shlex
import shutil
import time

import log_dirs
import pytest
from claims import free_ports
from compare import ask, records
from data import describe, ends
from load import wait_until
from mirrors import Mirror
from remedies import advised
from segments import segment_bytes
from small_disks import MB, LiveWrites, SmallDisks, fill_to, percent_full
from traffic import Writer, persist


@pytest.fixture
def rng():
    return random.Random(1)


def type_advice(site, text, command, *flags, **values):
    return site.admin(*shlex.split(advised(text, command, **values))[1:], *flags)


# ---- compaction ----


class Table:
    """Random updates and deletions in transactions, of which some abort, and a model of the result."""

    def __init__(self, site, keys, rng):
        self.site, self.keys, self.rng, self.model, self.written = site, keys, rng, {}, 0
        self.writer = Writer(site.cluster, transactional_id="table")

    def transact(self, keys, commit=True):
        pairs = [(f"key-{key}", None if self.rng.random() < 0.02 else str(self.rng.random()).ljust(200)) for key in keys]
        self.writer.producer.begin_transaction()
        self.writer.send(("table", 0), pairs)
        self.writer.flush()
        self.writer.acknowledged.clear()
        persist(self.writer.producer.commit_transaction if commit else self.writer.producer.abort_transaction)
        self.model.update(pairs if commit else [])
        self.written += 200 * len(pairs)

    def update(self):
        self.transact(self.rng.choices(range(self.keys), k=2000), commit=self.rng.random() < 0.9)

    def check(self):
        found = {r.key.decode(): r.value and r.value.decode() for r in records(self.site.cluster, [("table", 0)])["table", 0]}
        assert {k: v for k, v in found.items() if v} == {k: v for k, v in self.model.items() if v}


@pytest.mark.parametrize("start_percent", [0, 92])
def test_live_keys_of_half_a_disk_stay_compacted(bench, rng, note, start_percent):
    """file.delete.delay.ms has its default, and the keys do not fit into the cleaner's map. The producer is slower than the cleaner."""
    site = SmallDisks(bench, [[72]], {"log.cleaner.dedupe.buffer.size": MB})
    volume = site.volumes[1][0]
    site.load("deleted", 1, 1, 0.5)
    site.admin("topic", "rm", "deleted", "--yes")
    site.create("table", 1, 1, "delete.retention.ms=2000", "cleanup.policy=" + ("delete" if start_percent else "compact"))
    table = Table(site, 144000, rng)
    for first in range(0, table.keys, 2000):
        table.transact(range(first, first + 2000))
    assert percent_full(volume) > 50
    while percent_full(volume) < start_percent:
        table.update()
    site.admin("config", "set", "topic", "table", "cleanup.policy=compact", "--yes")
    wait_until("compaction has freed space", site.checked(lambda: percent_full(volume) < 80))
    table.written, most = 0, 0
    while table.written < 5 * shutil.disk_usage(volume.path).total:
        table.update()
        most = max(most, percent_full(volume))
        site.expect_never("disk_full", "compaction_failed")
        wait_until("the cleaner keeps up", lambda: segment_bytes(volume.path, "table-0") < 0.75 * shutil.disk_usage(volume.path).total or site.expect_never("compaction_failed"))
    table.check()
    log = site.cluster.broker(1).read_log()
    assert any("event=compacted" in line and "bytes_spilled=0" not in line for line in log.splitlines())
    assert start_percent or "deleted" in site.admin("trash", "ls") and "trash_erased" not in log
    note(f"{log.count('event=compacted')} passes, at most {most:.0f} % full")


def test_the_trash_gives_way_when_no_segment_fits(bench):
    site = SmallDisks(bench, [[96]])
    volume = site.volumes[1][0]
    site.load("deleted", 1, 1, 20)
    site.admin("topic", "rm", "deleted", "--yes")
    site.create("table", 1, 1, f"segment.bytes={20 * MB}")
    writer = Writer(site.cluster)
    writer.send(("table", 0), [(str(key), "v" * 10000) for key in range(2200)])
    writer.flush()
    site.fill({volume: 84})
    site.expect_never("trash_erased")
    site.admin("config", "set", "topic", "table", "cleanup.policy=compact", "--yes")
    wait_until("a pass has ended", lambda: "event=compacted" in site.cluster.broker(1).read_log())
    assert "event=trash_erased" in site.cluster.broker(1).read_log()
    site.expect_never("disk_full", "compaction_failed")


def test_retention_and_compaction_share_a_partition(bench):
    """Each pass outlasts the retention check, and the next one follows at once."""
    site = SmallDisks(bench, [[200]], {"log.retention.check.interval.ms": 50, "log.cleaner.backoff.ms": 10})
    volume, broker = site.volumes[1][0], site.cluster.broker(1)
    site.create("table", 1, 1, "cleanup.policy=compact,delete", f"retention.bytes={20 * MB}", "min.cleanable.dirty.ratio=0",
                "file.delete.delay.ms=0")
    writer = Writer(site.cluster)
    for first in range(0, 1000000, 10000):
        writer.send(("table", 0), [(str(key - key % 10 // 9), "v" * 100) for key in range(first, first + 10000)])
        writer.flush()
        writer.acknowledged.clear()
        assert segment_bytes(volume.path, "table-0") < 40 * MB
    site.expect_never("compaction_failed")
    assert broker.read_log().count("event=compacted") > 2 and broker.read_log().count("event=segments_removed") > 2


def test_compaction_that_keeps_failing_is_a_problem_until_it_succeeds(bench):
    address = f"127.0.0.1:{free_ports(1)[0]}"
    site = SmallDisks(bench, [[96]], {"kvorum.http.listener": address})
    site.create("table", 1, 1, f"segment.bytes={20 * MB}")
    writer = Writer(site.cluster)
    writer.send(("table", 0), [(str(key), "v" * 10000) for key in range(2200)])
    writer.flush()
    site.fill({site.volumes[1][0]: 88})
    site.admin("config", "set", "topic", "table", "cleanup.policy=compact", "--yes")
    wait_until("a pass fails", lambda: "event=compaction_failed" in site.cluster.broker(1).read_log())
    assert "keeps failing" not in site.status()
    site.wait_status("compaction keeps failing for table-0")
    assert not bench.healthy(site.cluster)
    with contextlib.closing(http.client.HTTPConnection(address, timeout=60)) as connection:
        connection.request("GET", "/metrics")
        assert b'kvorum_background_work_failing{work="compaction"} 1' in connection.getresponse().read()
    site.expect_never("disk_full")
    fill_to(site.volumes[1][0], 0)
    wait_until("the cluster is healthy", lambda: bench.healthy(site.cluster))


# ---- moves ----


def test_new_replicas_avoid_an_almost_full_disk(bench, rng):
    site = SmallDisks(bench, [[100, 100]] * 3)
    live = LiveWrites(site, rng)
    site.load("big", 6, 1, 7)
    site.fill({volumes[0]: 86 for volumes in site.volumes.values()})
    assert site.follow("topic alter big -r 3")[0] == "done"
    live.finish()
    for topic in ("live", "table"):  # retention and compaction could take a disk below 85 % again
        site.erase(topic)
    site.fill(dict.fromkeys(site.all_volumes(), 86))
    site.create("new", 6, 3)
    partitions = describe(site.cluster, "new")["partitions"]
    assert sorted(p["replicas"][0] for p in partitions) == [1, 1, 2, 2, 3, 3]
    wait_until("both disks of a broker have the new topic", lambda: all(
        len(log_dirs.replicas_in(site.cluster.broker(1), volume.path, ["new"])) == 3 for volume in site.volumes[1]))


def test_a_plan_that_would_fill_one_of_two_disks_is_refused_with_a_cordon(bench):
    site = SmallDisks(bench, [[100, 200]] * 3)
    site.load("big", 6, 1, 10)
    site.fill({volumes[0]: 82 for volumes in site.volumes.values()})
    for _ in site.volumes:
        outcome, text = site.follow("topic alter big -r 3")
        assert outcome == "refused" and "has no room for its share" in text, text
        type_advice(site, text, "dir cordon")
    assert site.follow("topic alter big -r 3")[0] == "done"
    site.expect_never("disk_full", "copies_wait")


def test_a_reassignment_waits_keeps_the_trash_and_is_cancelled(bench, rng):
    site = SmallDisks(bench, [[200], [200], [100]])
    live = LiveWrites(site, rng)
    site.load("deleted", 1, 3, 1)
    site.admin("topic", "rm", "deleted", "--yes")
    site.create("big", 4, 1)
    site.reassign("big", {index: [1] for index in range(4)})
    wait_until("the moves have ended", lambda: not site.moving())
    site.write("big", 4, 20)
    live.remove()  # further live writes would displace the trash
    site.fill({site.volumes[3][0]: 70})
    site.reassign("big", {index: [1, 3] for index in range(4)})
    text = site.wait_status("a reassignment waits for space")
    assert text.index("rebalance --cancel") < text.index("retention.ms")
    outcome, _ = site.follow("rebalance big")
    assert outcome == "waiting"
    site.expect_never("trash_erased")
    type_advice(site, text, "rebalance --cancel", "--yes")
    assert site.moving() == 0
    wait_until("the space is free again", lambda: percent_full(site.volumes[3][0]) < 85)
    site.reassign("big", {0: [1, 3], 1: [1, 3]})
    site.wait_status("a reassignment waits for space")
    fill_to(site.volumes[3][0], 0)
    wait_until("the moves have ended", lambda: not site.moving())
    live.finish()


def test_members_of_an_isr_and_returning_replicas_never_wait(bench):
    site = SmallDisks(bench, [[200], [200], [200]])
    site.load("orders", 3, 3, 1)
    site.fill({site.volumes[3][0]: 90})
    site.write("orders", 3, 1)
    site.cluster.broker(3).kill()
    site.write("orders", 3, 2)
    site.cluster.broker(3).start()
    wait_until("node 3 is in sync", lambda: all(len(p["isr"]) == 3 for p in describe(site.cluster, "orders")["partitions"]) and
               segment_bytes(site.volumes[3][0].path, "orders-0") > 4 * MB)
    assert "event=copies_wait" in site.cluster.broker(3).read_log()


def test_cancel_leaves_only_the_moves_that_have_the_last_copy(bench):
    site = SmallDisks(bench, [[100], [100], [100], [100]])
    site.create("big", 2, 1)
    site.reassign("big", {0: [1], 1: [2]})
    wait_until("the moves have ended", lambda: not site.moving())
    site.write("big", 2, 15)
    site.fill({site.volumes[3][0]: 84})
    site.reassign("big", {0: [4, 3], 1: [3]})
    wait_until("node 4 is in sync", lambda: 4 in describe(site.cluster, "big")["partitions"][0]["isr"])
    site.cluster.broker(1).kill()
    site.admin.brokers = site.cluster.brokers[1:]
    wait_until("node 1 is out of sync", lambda: describe(site.cluster, "big")["partitions"][0]["isr"] == [4])
    result = site.admin.json("rebalance", "--cancel", "--yes", code=1)
    assert [(move["topic"], move["partition"]) for move in result["not_cancelled"]] == [("big", 0)]
    assert site.moving() == 1


def test_a_move_between_directories_waits_and_holds_up_no_other(bench):
    site = SmallDisks(bench, [[200, 100]])
    broker, (source, target) = site.cluster.broker(1), site.volumes[1]
    site.admin("dir", "cordon", "1", target.path)
    site.load("big", 1, 1, 30)
    site.load("small", 1, 1, 1)
    site.admin("dir", "uncordon", "1", target.path)
    site.fill({target: 65})
    assert "has no room" in site.admin("dir", "move", "1", target.path, "big", "--yes", code=1)
    ask(site.cluster, "AlterReplicaLogDirs", 2, dirs=[{"path": target.path, "topics": [
        {"name": topic, "partitions": [0]} for topic in ("big", "small")]}])
    site.wait_status("a move between log directories waits for space")
    wait_until("the small one has moved", lambda: log_dirs.directory_of(broker, "small", 0) == target.path)
    assert log_dirs.directory_of(broker, "big", 0) == source.path
    fill_to(target, 0)
    wait_until("the large one has moved", lambda: log_dirs.directory_of(broker, "big", 0) == target.path)


def test_rebalance_leaves_a_smaller_disk_below_the_warning(bench):
    site = SmallDisks(bench, [[200]] * 3)
    site.load("big", 48, 2, 2)
    site.add_broker([48])
    for _ in range(2):
        assert site.follow("rebalance")[0] == "done"
        assert 60 < percent_full(site.volumes[4][0]) < 87
        time.sleep(1.5)
    site.expect_never("disk_full", "copies_wait")


def test_one_of_four_brokers_at_65_percent_is_drained_with_a_warning(bench):
    site = SmallDisks(bench, [[100]] * 4)
    site.load("big", 48, 1, 4.5)
    assert site.cluster.stop()  # a stop frees the space that the logs have preallocated
    bench.start(site.cluster)
    site.fill(dict.fromkeys(site.all_volumes(), 65))
    assert all(percent_full(volume) > 64.9 for volume in site.all_volumes())
    outcome, text = site.follow("node drain 4")
    assert outcome == "done" and text.count("% full") == 3, text


def test_dir_remove_is_refused_if_the_other_disk_has_no_room(bench):
    site = SmallDisks(bench, [[100, 100]] * 3)
    site.load("orders", 8, 3, 10)
    node, (kept, lost) = site.cluster.broker(1), site.volumes[1]
    site.fill({kept: 62})
    node.kill()
    lost.unmount()
    node.start()
    line = site.advised_removal()
    outcome, text = site.follow(line)
    assert outcome == "refused" and "kvorum dir replace" in text, text
    site.admin("topic", "trim", "orders", "--before-offset", "100", "--yes")
    site.fill({kept: 0})
    assert site.follow(line)[0] == "done"
    wait_until("node 1 is in sync", lambda: all(len(p["isr"]) == 3 for p in describe(site.cluster, "orders")["partitions"]))
    site.expect_never("disk_full")


# ---- restores and mirrors ----

RESTORE = "backup restore --latest --topic orders --as orders-old"


def test_a_restore_is_judged_by_the_tightest_broker(bench):
    site = SmallDisks(bench, [[100], [100], [100], [300]])
    site.load("orders", 12, 3, 2.8125)
    site.admin("backup", "create")
    site.fill({site.volumes[node][0]: 76 for node in (1, 2, 3)})
    outcome, text = site.follow(RESTORE)
    assert outcome == "refused", text
    assert "before the copy must wait" in site.admin.run(*RESTORE.split(), "--dry-run", code=None).stdout
    site.fill(dict.fromkeys(site.all_volumes(), 0))
    assert site.follow(RESTORE)[0] == "done"


def wait_for_restore_to_name(site, node):
    wait_until(f"the restore waits for node {node}", site.checked(lambda: site.admin("backup", "status")), 30, pause=0.2,
               accept=lambda text: f"a disk of node {node} is almost full" in text)


def test_a_restore_names_the_next_disk_when_one_has_space_again(bench):
    """The restore makes no progress in between, so only the reason for its wait changes."""
    site = SmallDisks(bench, [[300]] * 4)
    site.load("orders", 1, 3, 80)
    site.admin("backup", "create")
    site.fill(dict.fromkeys(site.all_volumes(), 75))
    assert site.follow(RESTORE)[0] == "waiting"
    site.fill(dict.fromkeys(site.all_volumes(), 90))
    for node in describe(site.cluster, "orders-old")["partitions"][0]["replicas"]:
        wait_for_restore_to_name(site, node)
        fill_to(site.volumes[node][0], 0)
    wait_until("the restore is complete", lambda: ends(site.cluster, "orders-old")["orders-old"] == 80 * 16)


def test_a_restore_waits_for_the_disk_of_a_follower_and_is_cancelled(bench, rng):
    """With fewer replicas than brokers, the plan can only warn."""
    site = SmallDisks(bench, [[300]] * 4)
    live = LiveWrites(site, rng)
    site.load("orders", 1, 3, 80)
    site.admin("backup", "create")
    site.fill(dict.fromkeys(site.all_volumes(), 75))
    assert site.follow(RESTORE)[0] == "waiting"
    partition = describe(site.cluster, "orders-old")["partitions"][0]
    site.fill({site.volumes[node][0]: 0 for node in partition["replicas"][:2]})
    time.sleep(3)
    wait_for_restore_to_name(site, partition["replicas"][2])
    assert len(describe(site.cluster, "orders-old")["partitions"][0]["isr"]) == 3
    type_advice(site, site.wait_status("a restore waits for space"), "backup restore --cancel", "--yes")
    wait_until("nothing waits", lambda: "waits for space" not in site.status())
    live.finish()


def test_a_first_copy_waits_but_a_standby_that_has_caught_up_does_not(bench):
    source, target = SmallDisks(bench, [[200]]), SmallDisks(bench, [[200]])
    volume = target.volumes[1][0]
    source.load("orders", 2, 1, 25)
    target.fill({volume: 75})
    mirror = Mirror(target.cluster, source.cluster.bootstrap())
    assert "before the copy must wait" in mirror.create(code=1)
    mirror.create("--force")
    text = target.wait_status("a mirror's first copy waits for space")
    for said in text, wait_until("the mirror says so", lambda: mirror("status"), accept=lambda status: "first copy waits" in status):
        assert "offsets wait" in said and "retention may overtake" in said
    type_advice(target, text, "mirror pause", NAME=mirror.name)
    mirror("resume")
    fill_to(volume, 0)
    mirror.wait_copied(ends(source.cluster, "orders"))
    target.fill({volume: 90})
    target.cluster.broker(1).kill()
    source.write("orders", 2, 3)
    target.cluster.broker(1).start()
    mirror.wait_copied(ends(source.cluster, "orders"))
    target.expect_never("disk_full")
