"""One node's clock or file deletes nothing that the others would keep, and expired data still goes."""
import signal
import time

import disk
import pytest
import wire
from admin_command import Admin
from applications import GROUP, TRANSACTION, Application, Transactions, retry
from load import wait_until

HOUR, DAY = 3600, 86400
PROMPT = {"log.retention.check.interval.ms": 100, "log.cleaner.backoff.ms": 100, "offsets.retention.check.interval.ms": 100,
          "transaction.remove.expired.transaction.cleanup.interval.ms": 100, "leader.imbalance.check.interval.seconds": 1}


class Stage:
    """A cluster whose clocks can be set. Its last broker is the one to get a mistake."""

    def __init__(self, bench, nodes=3, settings=None, clock=0):
        self.bench = bench
        self.cluster = bench.cluster(nodes, PROMPT | (settings or {}))
        self.shims = {n.id: disk.Shim(bench.tool("../chaos/libshim.so"), f"{n.dir}.rules") for n in self.cluster.nodes}
        self.cluster.wrap = lambda node: self.shims[node.id].wrap()
        self.set_clocks(clock)
        bench.start(self.cluster)
        self.admin = Admin(self.cluster.binary, self.cluster.brokers)
        self.last = self.cluster.brokers[-1]

    def set_clocks(self, seconds):
        for shim in self.shims.values():
            shim.set_clock(seconds)

    def create(self, topic, configs=None):
        with self.last.connect(user="admin") as client:
            replicas = [b.id for b in reversed(self.cluster.brokers)]
            assert client.create_topic(topic, configs=configs, assignments=[replicas])[0] == wire.NONE

    def ask_last(self, api, version, **fields):
        return retry(f"{api} at node {self.last.id}", lambda: Application.ask(None, self.last, api, version, **fields))

    def write(self, topic, age=0):
        """Waits until the last broker leads, as does start_of. Returns the offset."""
        batch = wire.batch([b"v"], key=b"k", timestamp=int((time.time() - age) * 1000))
        response = self.ask_last("Produce", 9, acks=-1, timeout_ms=10000, topic_data=[
            {"name": topic, "partition_data": [{"index": 0, "records": batch}]}])
        return response["responses"][0]["partition_responses"][0]["base_offset"]

    def start_of(self, topic):
        return self.ask_last("ListOffsets", 1, replica_id=-1, topics=[
            {"name": topic, "partitions": [{"partition_index": 0, "timestamp": -2}]}])["topics"][0]["partitions"][0]["offset"]

    def see_expiry(self, topic, age=0):
        """It also shows that retention has run."""
        offset = self.write(topic, age)
        wait_until(f"a record of {topic} expires", lambda: self.start_of(topic) > offset, 30)

    def restart_last(self, clock=0, settings=None):
        self.last.kill(signal.SIGTERM)
        self.shims[self.last.id].set_clock(clock)
        if settings is not None:
            self.last.write_config(self.bench.settings(PROMPT | settings))
        self.last.start()

    def wait_status(self, words, shown=True):
        wait_until(f"status shows '{words}': {shown}", lambda: " ".join(self.admin.run("status", code=None).stdout.split()),
                   accept=lambda text: text and (words in text) == shown, pause=0.2)

    def coordinator(self, kind, name):
        return self.ask_last("FindCoordinator", 3, key=name, key_type=kind)["node_id"]

    def name_at_last(self, kind):
        return wait_until("the last broker coordinates", lambda: next((n for n in "abc" if self.coordinator(kind, n) == self.last.id), None))

    def commit(self, group):
        self.ask_last("OffsetCommit", 7, group_id=group, generation_id_or_member_epoch=-1, topics=[
            {"name": "kept", "partitions": [{"partition_index": 0, "committed_offset": 1}]}])

    def committed(self, group):
        return self.ask_last("OffsetFetch", 5, group_id=group, topics=[
            {"name": "kept", "partition_indexes": [0]}])["topics"][0]["partitions"][0]["committed_offset"]


def test_a_clock_that_is_ahead_deletes_nothing(bench):
    stage = Stage(bench)
    for topic in "kept", "old", "deleted":
        stage.create(topic)
    stage.write("kept")
    stage.admin("topic", "delete", "deleted", "--yes")
    group = stage.name_at_last(GROUP)
    stage.commit(group)
    producer = Transactions(stage.cluster, "kept", stage.name_at_last(TRANSACTION))
    stage.restart_last(clock=30 * DAY)
    stage.see_expiry("old", age=8 * DAY)
    assert stage.start_of("kept") == 0
    assert stage.committed(group) == 1
    producer.write("its id has not expired")
    assert "deleted" in stage.admin("trash", "ls")
    stage.wait_status("node 3: its clock is 30 days ahead of the majority's")
    assert not bench.healthy(stage.cluster)
    stage.set_clocks(0)
    wait_until("the cluster is healthy", lambda: bench.healthy(stage.cluster))


def test_a_clock_that_is_behind_makes_nothing_old(bench):
    stage = Stage(bench)
    stage.create("kept", {"message.timestamp.type": "LogAppendTime"})
    stage.create("old")
    group = stage.name_at_last(GROUP)
    stage.restart_last(clock=-30 * DAY)
    stage.write("kept")
    stage.commit(group)
    stage.restart_last()
    stage.see_expiry("old", age=8 * DAY)
    assert (stage.start_of("kept"), stage.committed(group)) == (0, 1)


def test_the_controller_does_not_empty_the_trash_alone(bench):
    stage = Stage(bench)
    stage.last = stage.admin.controller()
    stage.create("deleted")
    stage.shims[stage.last.id].set_clock(-30 * DAY)
    stage.wait_status("30 days behind the majority's")
    stage.admin("topic", "delete", "deleted", "--yes")
    stage.shims[stage.last.id].set_clock(30 * DAY)
    stage.wait_status("30 days ahead of the majority's")
    assert "deleted" in stage.admin("trash", "ls")


@pytest.mark.parametrize("layout", ["separate-mtls"])
def test_a_default_applies_once_a_majority_has_it(bench):
    stage = Stage(bench, settings={"log.retention.ms": -1})
    stage.create("kept")
    stage.create("old", {"retention.ms": "1"})
    stage.write("kept", age=30 * DAY)
    stage.restart_last(settings={})
    stage.see_expiry("old")
    assert stage.start_of("kept") == 0
    second = stage.cluster.broker(2)
    second.kill(signal.SIGTERM)
    stage.restart_last()  # it now hears only of two different values
    stage.see_expiry("old")
    assert stage.start_of("kept") == 0
    second.write_config(bench.settings(PROMPT))
    second.start()
    wait_until("the new default applies", lambda: stage.start_of("kept") > 0)


def test_a_corrected_clock_fences_no_transaction(bench):
    stage = Stage(bench)
    stage.create("kept")
    stage.create("old")
    name = stage.name_at_last(TRANSACTION)
    stage.last.kill(signal.SIGTERM)
    producer = Transactions(stage.cluster, "kept", name)
    producer.write("open")
    stage.restart_last(clock=2 * HOUR)
    stage.coordinator(TRANSACTION, name)  # it has started
    stage.set_clocks(0)
    wait_until("it coordinates again", lambda: stage.coordinator(TRANSACTION, name) == stage.last.id)
    stage.see_expiry("old", age=8 * DAY)
    producer.end(commit=True)
    stage.admin.wait_committed("kept", ["open"])


@pytest.mark.parametrize("nodes", [1, 3])
def test_new_records_age_after_all_clocks_jump(bench, nodes):
    stage = Stage(bench, nodes, clock=-8 * HOUR)
    stage.create("kept", {"retention.ms": str(HOUR * 1000)})
    stage.create("new", {"retention.ms": "500"})
    stage.create("keys", {"cleanup.policy": "compact", "min.compaction.lag.ms": "500", "segment.ms": "1"})
    stage.write("kept", age=8 * HOUR)
    stage.set_clocks(0)
    stage.see_expiry("new")
    wait_until("new records are compacted", lambda: stage.write("keys") > len(stage.admin.read("keys")), pause=0.2)
    assert stage.start_of("kept") == 0
    stage.wait_status("the time jumped ahead by 8 hours")
    stage.restart_last()
    wait_until("a restart releases the older records", lambda: stage.start_of("kept") > 0)


def test_topics_have_the_agreed_defaults(bench):
    """A mirror copies what a broker describes."""
    wanted = {"retention.ms": "-1", "message.timestamp.type": "LogAppendTime", "cleanup.policy": "delete"}
    stage = Stage(bench, settings={f"log.{key}": value for key, value in wanted.items()})
    stage.create("kept")
    stage.create("weekly", {"retention.ms": str(7 * DAY * 1000)})
    stage.create("old", {"retention.ms": "1"})
    stage.restart_last(settings={"log.cleanup.policy": "compact"})
    stage.start_of("kept")
    (found,) = stage.ask_last("DescribeConfigs", 2, resources=[
        {"resource_type": 2, "resource_name": "kept", "configuration_keys": list(wanted)}])["results"]
    assert {config["name"]: config["value"] for config in found["configs"]} == wanted
    stage.see_expiry("old")
    stage.write("weekly", age=30 * DAY)
    stage.see_expiry("old")
    assert stage.start_of("weekly") == 0


def test_a_restore_compares_with_the_agreed_defaults(bench, tmp_path):
    bucket = {"kvorum.bucket.dir": tmp_path}
    source = Stage(bench, 1, bucket | {"log.retention.ms": -1})
    source.create("kept")
    source.write("kept", age=30 * DAY)
    source.admin("backup", "create")
    assert source.cluster.stop()
    target = Stage(bench, settings=bucket)
    target.last = target.cluster.broker(1)  # it carries out the restore
    target.restart_last(settings=bucket | {"log.retention.ms": -1})
    target.wait_status("log.retention.ms differs")
    target.admin("backup", "restore", "--latest", "--yes")
    target.last = target.cluster.brokers[-1]
    target.create("old")
    target.see_expiry("old", age=8 * DAY)
    assert target.admin.read("kept") == ["v"]
