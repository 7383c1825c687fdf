"""Fills a cluster, and saves its files at the moments in which the cases begin."""
import os
import subprocess

import checks
import trees
import wire
from applications import Transactions, retry
from load import wait_until
from stage import Topic

RENAMES = "?rename,?renameat,?renameat2"
INTERNAL = ("__consumer_offsets", "__transaction_state")


def start(stage, wrap=()):
    stage.start(wrap)
    stage.admin.run("health", "--wait", timeout="60s")
    for name in stage.model.topics:
        retry(f"node 1 leads {name}", lambda name=name: stage.lead(name))


def stop(stage):
    stage.cluster.stop_nodes(stage.cluster.nodes, 60)
    assert (stage.root / "a/.kafka_cleanshutdown").exists()


def killed_at_rename_of(path):
    """A command that runs a node until it is about to rename this file."""
    return ["strace", "-D", "-f", "-o", os.devnull, "-P", str(path), "-e", f"trace={RENAMES}", "-e", f"inject={RENAMES}:signal=KILL"]


def folder(stage, topic):
    (found,) = stage.root.glob(f"[ab]/{topic}-0")
    return found


def create(stage, name, configs=None, replicas=None):
    with stage.node.connect() as client:
        error = client.create_topic(name, configs=configs, assignments=[replicas or [node.id for node in stage.cluster.nodes]])
    assert error[0] == 0, error
    if name not in INTERNAL:
        stage.model.topics[name] = Topic(compacted="cleanup.policy" in (configs or {}))


def write_segments(stage, name, count, records=4):
    for i in range(count * records):
        stage.write(name, key=b"key-%d" % stage.model.topics[name].end, roll=i % records == 0)


def trim(stage, name, offset):
    retry("a trim", lambda: stage.ask("DeleteRecords", node=stage.cluster.broker(stage.describe(name)["leader_id"]), timeout_ms=3000,
                                      topics=[{"name": name, "partitions": [{"partition_index": 0, "offset": offset}]}]))
    topic = stage.model.topics[name]
    topic.start, topic.records = offset, {at: record for at, record in topic.records.items() if at >= offset}


def transact(stage, name):
    """One transaction is aborted, and one committed."""
    # A coordinator that moves to its preferred replica meanwhile would write a marker again, at an offset that the model lacks.
    retry("node 1 coordinates", lambda: stage.lead(INTERNAL[1]))
    topic, producer = stage.model.topics[name], Transactions(stage.cluster, name, "bookkeeper")
    for value, commit in ("aborted", False), ("committed", True):
        producer.write(value)
        producer.end(commit)
        if commit:
            topic.records[topic.end] = (b"", value.encode())
        topic.end += 2
    retry("the markers are written", lambda: checks.list_offset(stage, name, checks.LATEST) >= topic.end)
    assert checks.list_offset(stage, name, checks.LATEST) == topic.end, "a marker was written twice"


def save(stage, name):
    """Appends enough for a savepoint, which holds the header of its last batch. The journal does not take so large a batch."""
    batch, _ = stage.write(name, key=bytes(130 << 10))
    path = folder(stage, name) / "savepoint"
    wait_until(f"{name} has a savepoint", lambda: path.exists() and batch[17:61] in path.read_bytes(), 90)


def commit_offset(stage, offset):
    retry("an offset commit", lambda: stage.lead(INTERNAL[0]) and stage.ask(
        "OffsetCommit", 7, group_id=checks.GROUP, generation_id_or_member_epoch=-1,
        topics=[{"name": "orders", "partitions": [{"partition_index": 0, "committed_offset": offset}]}]))
    stage.model.group_offset = offset


def write_idempotently(stage):
    producer = retry("a producer id", lambda: stage.ask("InitProducerId", 0, transactional_id=None))["producer_id"]
    stage.model.last_idempotent = stage.write("orders", producer=(producer, 0, 0))


def delete_key(stage, key):
    stage.write("prices", key, tombstone=True)
    write_segments(stage, "prices", 2, records=2)


def compact(stage):
    retry("a compaction", lambda: checks.compaction(stage) or True)
    checks.set_config(stage, "prices", "min.cleanable.dirty.ratio", "1")


def tier(stage, segments):
    for _ in range(segments):
        stage.write("events", roll=True)
        wait_until("events is in the bucket", lambda: [int(path.stem) for path in folder(stage, "events").glob("*.log")]
                   == [stage.model.topics["events"].end])


def delete_topic(stage):
    stage.admin("topic", "rm", "deleted", "--yes")
    stage.model.trash["deleted"] = stage.model.topics.pop("deleted")
    wait_until("the log is in the trash", lambda: list(stage.root.glob("[ab]/*-trash")))


def wait_checkpointed(stage):
    for name, topic in ((name, topic) for name, topic in stage.model.topics.items() if topic.end):
        for file in "recovery-point-offset-checkpoint", "replication-offset-checkpoint":
            path, line = folder(stage, name).parent / file, f"\n{name} 0 {topic.end}\n"
            wait_until(f"{path} has {line}", lambda path=path, line=line: path.exists() and line in path.read_text())


def first_run(stage):
    """Leaves an older version of every file."""
    subprocess.run([stage.cluster.binary, "format", "--config", stage.node.config, "--add-scram",
                    "SCRAM-SHA-256=[name=user1,password=only-for-tests]"], check=True, capture_output=True)
    start(stage)
    create(stage, "orders", {"index.interval.bytes": "1"})
    create(stage, "prices", {"cleanup.policy": "compact", "delete.retention.ms": "1", "min.cleanable.dirty.ratio": "0"})
    create(stage, "events", {"remote.storage.enable": "true", "local.retention.bytes": "0", "local.retention.ms": "1"})
    create(stage, "ledger")
    create(stage, "saved")
    create(stage, "deleted")
    create(stage, "alone", replicas=[1])
    for name in INTERNAL:
        create(stage, name, {"cleanup.policy": "compact"})
    for name in "orders", "prices", "deleted", "alone":
        write_segments(stage, name, 2)
    for name in "orders", "deleted":
        trim(stage, name, 1)
    transact(stage, "ledger")
    save(stage, "saved")
    write_idempotently(stage)
    commit_offset(stage, 3)
    delete_key(stage, b"key-1")
    compact(stage)
    tier(stage, 3)
    delete_topic(stage)
    retry("a backup", lambda: checks.back_up(stage) or True)
    wait_checkpointed(stage)
    stage.kill()
    stage.save("first kill")
    start(stage)
    stop(stage)
    stage.save("first stop")


def second_run(stage):
    start(stage)
    retry("the topic is back", lambda: checks.trash(stage) or True)
    stage.model.epochs[0] = stage.model.topics["orders"].end
    for name in "orders", "deleted", "alone":
        stage.write(name)
        write_segments(stage, name, 1)
        trim(stage, name, 2)
    transact(stage, "ledger")
    transact(stage, "saved")
    save(stage, "saved")
    commit_offset(stage, 5)
    tier(stage, 6)
    delete_topic(stage)
    retry("a backup", lambda: checks.back_up(stage) or True)
    delete_key(stage, b"key-2")  # the backup has its value, and no backup gets its tombstone
    stop(stage)
    stage.save("second stop")


def interrupt_compaction(stage):
    start(stage, killed_at_rename_of(folder(stage, "prices") / f"{0:020}.log.swap"))
    checks.set_config(stage, "prices", "min.cleanable.dirty.ratio", "0")
    stage.node.process.wait(60)
    stage.kill()
    stage.save("compacting")
    start(stage)
    compact(stage)
    delete_key(stage, b"key-3")  # each case compacts this


def interrupt_reset(stage):
    """Node 1 misses records that are then trimmed, so it has to empty its log."""
    create(stage, "lagging")
    producer = retry("a producer id", lambda: stage.ask("InitProducerId", 0, transactional_id=None))["producer_id"]
    stage.write("lagging", producer=(producer, 0, 0))
    stage.cluster.stop_nodes([stage.node], 60)
    write_segments(stage, "lagging", 2)
    trim(stage, "lagging", 5)
    stage.start(killed_at_rename_of(folder(stage, "lagging") / "reset-producers"))
    stage.node.process.wait(60)
    stage.kill()
    stage.save("resetting")
    start(stage)
    stage.write("lagging")


def lose_power(stage):
    """The last records of orders are only in the journal, and a journal fence voids those of an earlier topic of one name."""
    for records in 4, 0:
        if stage.model.topics.pop("renewed", None):
            stage.admin("topic", "rm", "renewed", "--purge", "--yes")
        create(stage, "renewed")
        write_segments(stage, "renewed", 1, records)
        retry("the log exists", lambda: [checks.records_of(stage, "renewed")])
    stage.write("orders", roll=True)
    segment = max(folder(stage, "orders").glob("*.log"))
    synced = segment.stat().st_size
    stage.write("orders", b"journaled")
    wait_checkpointed(stage)
    stage.kill()
    assert b"journaled" in (segment.parents[1] / "kvorum.journal.0").read_bytes()
    assert b"journaled" in segment.read_bytes()[synced:]
    os.truncate(segment, synced)
    stage.save("power loss")


def add_markers(stage):
    """Real ones need a full disk or more damage, so these are written here."""
    orders = folder(stage, "orders")
    trees.write(orders, {"suspect": trees.File(b"0\n"), "cut-tail": trees.File(b"0\n"), f"{0:020}.trim": trees.File(b"")})
    trees.write(orders, {f"{0:020}.log.{suffix}": trees.File(wire.batch([b"value-1"])) for suffix in ("tmp", "cleaned", "deleted")})
    stage.save("marked")


def recover_quorum(stage):
    """The only voter loses its last entry, and the operator follows its advice."""
    stage.load(stage.moments["stopped"])
    segment = max(folder(stage, "__cluster_metadata").glob("*.log"))
    os.truncate(segment, segment.stat().st_size - 1)
    stage.start()
    wait_until("the advice", lambda: "kvorum quorum recover" in stage.log())
    stop(stage)
    subprocess.run([stage.cluster.binary, "quorum", "recover", "--config", stage.node.config, "--yes"], check=True)
    stage.start()
    retry("an election", lambda: checks.command(stage, "leader", "elect", "--unclean", "--all", "--yes") and stage.lead("orders"))
    start(stage)
    stop(stage)
    stage.save("recovered")


def move_metadata(stage):
    stage.load(stage.moments["stopped"])
    folder(stage, "__cluster_metadata").rename(stage.root / "b/__cluster_metadata-0")
    stage.configure({"metadata.log.dir": stage.root / "b"})
    start(stage)
    stop(stage)
    stage.save("metadata moved")


def tell(stage):
    stage.configure({"metadata.log.max.record.bytes.between.snapshots": 1000})
    first_run(stage)
    second_run(stage)
    stage.configure()  # the rest is only in the metadata log
    interrupt_compaction(stage)
    if len(stage.cluster.nodes) > 1:
        interrupt_reset(stage)
    for name in stage.model.topics.keys() - {"prices", "events"}:  # the first append to a disk creates its journal
        stage.write(name)
    write_idempotently(stage)
    commit_offset(stage, 7)
    wait_until("both disks have a journal", lambda: len(list(stage.root.glob("[ab]/kvorum.journal"))) == 2)
    lose_power(stage)
    start(stage)
    stop(stage)
    stage.save("stopped")
    add_markers(stage)
    if len(stage.cluster.nodes) == 1:
        recover_quorum(stage)
        move_metadata(stage)
