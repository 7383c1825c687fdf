"""No node's clock or file deletes what the others would keep, and expired data still goes."""
import re
import shutil
import signal
import subprocess
import time
import urllib.request
from pathlib import Path

import disk
import growth
import pytest
import wire
from admin_command import Admin
from applications import GROUP, TRANSACTION, Application, Transactions, retry
from claims import free_ports
from load import wait_until
from remedies import advised, type_line
from segments import segments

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
        self.voters = self.cluster.voters()
        self.wait_recorded()

    def wait_recorded(self):
        """Waits until the controller has recorded each broker's config file, which it does a moment after the broker is ready. The file of
        a broker that stops before that stays unknown."""
        def recorded(broker):
            logs = sorted(Path(broker.dir, "__cluster_metadata-0").glob("*.log"))
            dump = subprocess.run([self.cluster.binary, "log", "dump", "--deep", *logs], capture_output=True, text=True, check=False).stdout
            return all(re.search(rf'kind=deletion_defaults .*"node_id":{b.id},', dump) for b in running)

        running = [broker for broker in self.cluster.brokers if broker.alive()]
        wait_until("the metadata has each broker's file", lambda: all(map(recorded, running)))

    def set_clocks(self, seconds):
        for shim in self.shims.values():
            shim.set_clock(seconds)

    def create(self, topic, configs=None, replicas=None):
        with self.last.connect(user="admin") as client:
            replicas = replicas or [b.id for b in reversed(self.cluster.brokers)]
            assert client.create_topic(topic, configs=configs, assignments=[replicas])[0] == wire.NONE

    def ask_last(self, api, version, **fields):
        return retry(f"{api} at node {self.last.id}", lambda: Application.ask(None, self.last, api, version, **fields))

    def write(self, topic, age=0):
        """Waits until the last broker leads, as does start_of. Returns the offset."""
        batch = wire.batch([b"v"], key=b"k", timestamp=int((time.time() - age) * 1000))
        response = self.ask_last("Produce", 9, acks=-1, timeout_ms=10000, topic_data=[
            {"name": topic, "partition_data": [{"index": 0, "records": batch}]}])
        self.written = response["responses"][0]["partition_responses"][0]
        return self.written["base_offset"]

    def start_of(self, topic):
        return self.ask_last("ListOffsets", 1, replica_id=-1, topics=[
            {"name": topic, "partitions": [{"partition_index": 0, "timestamp": -2}]}])["topics"][0]["partitions"][0]["offset"]

    def see_expiry(self, topic, age=0):
        """Writes a record and waits until it expires, which also shows that retention has run."""
        offset = self.write(topic, age)
        wait_until(f"a record of {topic} expires", lambda: self.start_of(topic) > offset, 30)

    def restart_last(self, clock=0, settings=None):
        self.last.kill(signal.SIGTERM)
        self.shims[self.last.id].set_clock(clock)
        if settings is not None:
            self.last.write_config(self.bench.settings(PROMPT | settings))
        self.last.start()

    def add_node(self, settings=None):
        node = growth.new_node(self.cluster, PROMPT | {"controller.quorum.voters": self.voters} | (settings or {}))
        self.shims[node.id] = disk.Shim(self.bench.tool("../chaos/libshim.so"), f"{node.dir}.rules")
        node.start()
        wait_until(f"node {node.id} is ready", lambda: self.bench.healthy(self.cluster, node))
        self.wait_recorded()
        return node

    def edit(self, node, settings):
        node.kill(signal.SIGTERM)
        node.write_config(self.bench.settings(PROMPT | {"controller.quorum.voters": self.voters} | settings))
        node.start()
        wait_until(f"node {node.id} is ready", lambda: self.bench.healthy(self.cluster, node))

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
def test_a_shorter_default_applies_once_all_brokers_have_it(bench):
    stage = Stage(bench, settings={"log.retention.ms": -1})
    stage.create("kept")
    stage.create("old", {"retention.ms": "1"})
    stage.write("kept", age=30 * DAY)
    first, second, _ = stage.cluster.brokers
    stage.restart_last(settings={})
    stage.edit(second, {})
    first.kill(signal.SIGTERM)
    stage.restart_last()
    stage.see_expiry("old")
    assert stage.start_of("kept") == 0
    stage.wait_status("node 3: it keeps more than its file says")
    stage.edit(first, {})
    wait_until("the new default applies", lambda: stage.start_of("kept") > 0)
    stage.wait_status("log.retention.ms", shown=False)


def test_new_nodes_delete_nothing_until_the_operator_says_so(bench):
    """The steps of "From one node to three", with files that do not mention retention."""
    stage = Stage(bench, 1, {"log.retention.hours": -1})
    first = stage.last
    stage.create("kept")
    stage.write("kept", age=30 * DAY)
    second, third = stage.add_node(), stage.add_node()
    stage.wait_status("log.retention.ms differs")
    stage.create("old", {"retention.ms": "1"}, [1])
    stage.see_expiry("old")
    assert stage.start_of("kept") == 0

    stage.admin = Admin(stage.cluster.binary, stage.cluster.brokers)
    stage.voters = stage.cluster.voters()
    stage.admin("quorum", "add", "2", "3", "--yes")
    stage.admin("node", "drain", "1", "--yes")
    stage.admin("quorum", "remove", "1", "--yes")
    first.kill(signal.SIGTERM)
    stage.admin("node", "remove", "1", "--yes")
    stage.wait_status("log.retention.ms is -1 instead of 604800000")
    stage.last = stage.cluster.broker(growth.partitions(stage.cluster, "kept")[0]["leader"])
    stage.create("later", {"retention.ms": "1"}, [stage.last.id])
    stage.see_expiry("later")
    assert stage.start_of("kept") == 0

    stage.edit(second, {"log.retention.hours": -1})
    for node in second, third:
        stage.edit(node, {})
    wait_until("an edit applies the files' value", lambda: stage.start_of("kept") > 0)


@pytest.mark.parametrize("mistake", ["joins", "is-edited"])
def test_a_file_without_a_limit_fills_no_other_disk(bench, mistake):
    stage = Stage(bench, settings={"log.retention.bytes": 1 << 20, "log.segment.bytes": 1 << 20, "log.segment.delete.delay.ms": 0})
    stage.admin("topic", "create", "events", "-p", "4", "-r", "3")
    if mistake == "joins":
        wrong = stage.add_node({"log.segment.bytes": 1 << 20})
        stage.admin("rebalance", "--yes")
    else:
        wrong = stage.last
        stage.edit(wrong, {"log.segment.bytes": 1 << 20})
    stage.last = wrong
    stage.create("led", replicas=[wrong.id, 1, 2])
    stage.write("led")
    for topic, count in ("events", "2000"), ("led", "500"):
        stage.admin("perf", topic, "-n", count, "--rate", "0", "--size", "10000", "-q")
    others = [broker for broker in stage.cluster.brokers if broker is not wrong]
    wait_until("the other brokers keep their limit", lambda: [
        log for broker in others for log in Path(broker.dir).glob("[el]*-[0-3]") if len(list(log.glob("*.log"))) > 3], accept=lambda logs: not logs)
    assert int(segments(wrong, "led")[0].stem) == 0
    stage.wait_status("log.retention.bytes differs")


@pytest.mark.parametrize("last", ["gets-a-new-disk", "is-removed"])
def test_a_shorter_default_applies_without_an_edit_of_the_last_file(bench, last):
    month, day = {"log.retention.hours": 720}, {"log.retention.hours": 24}
    stage = Stage(bench, 3 if last == "gets-a-new-disk" else 1, month)
    while len(stage.cluster.brokers) < 3:
        stage.add_node(month)
    first, second, third = stage.cluster.brokers
    stage.last = first
    stage.create("events", replicas=[1, 2])
    stage.write("events", age=10 * DAY)
    third.kill()
    for node in first, second:
        stage.edit(node, day)
    stage.wait_status("log.retention.ms")
    assert stage.start_of("events") == 0
    if last == "gets-a-new-disk":
        shutil.rmtree(third.dir)
        third.write_config(bench.settings(PROMPT | day))
        third.start()
    else:
        stage.admin("node", "remove", "3", "--yes")
    wait_until("the new default applies", lambda: stage.start_of("events") > 0)
    stage.wait_status("keeps more", shown=False)


def test_a_held_deletion_is_visible_and_one_command_ends_it(bench):
    def held():
        with urllib.request.urlopen(f"http://127.0.0.1:{port}/metrics", timeout=30) as response:
            return next(int(line.split()[1]) for line in response.read().decode().splitlines() if line.startswith("kvorum_held_defaults "))

    longer = {"log.retention.ms": -1, "log.cleanup.policy": "compact", "offsets.retention.minutes": 100000, "kvorum.backup.keep": 0,
              "transactional.id.expiration.ms": 2000000000}
    stage = Stage(bench, 1, longer)
    stage.create("first")
    (port,) = free_ports(1)
    stage.last = stage.add_node({"kvorum.http.listener": f"127.0.0.1:{port}"})
    stage.create("events", replicas=[2])
    stage.write("events", age=30 * DAY)
    wait_until("the metric counts the settings", lambda: held() == len(longer))
    assert stage.start_of("events") == 0
    for key, loss in {"kvorum.backup.keep": "backups", "offsets.retention.minutes": "offsets", "transactional.id.expiration.ms": "ids"}.items():
        assert loss in str(stage.admin("config", "set", "broker", "all", f"{key}=1", "--dry-run"))
    for key in longer:
        type_line(stage.cluster, advised(stage.admin("status", code=None), f"config set broker all {key}"))
    wait_until("the metric falls", lambda: held() == 0)
    wait_until("the record expires", lambda: stage.start_of("events") > 0)
    log = stage.last.read_log()
    assert [(log.count(f"event=deletion_held key={key} "), log.count(f"event=deletion_released key={key}")) for key in longer] == [(1, 1)] * len(longer)
    assert "deletion_held" not in stage.cluster.broker(1).read_log()


@pytest.mark.parametrize("layout, voters", [("combined-plaintext", 1), ("separate-mtls", 3)])
def test_a_lone_broker_that_restarts_goes_on_deleting(bench, voters):
    stage = Stage(bench, voters, {"log.retention.ms": 2000})
    if voters == 1:
        stage.add_node({"log.retention.ms": 2000})
    stage.last = stage.cluster.broker(1)
    for topic, configs in {"default": {}, "timed": {"retention.ms": "1000"}, "sized": {"retention.ms": "-1", "retention.bytes": "1"},
                           "keys": {"cleanup.policy": "compact"}}.items():
        stage.create(topic, configs | {"segment.ms": "1"}, [1])
    stage.see_expiry("timed")
    for broker in stage.cluster.brokers[1:]:
        broker.kill(signal.SIGTERM)
    stage.restart_last()
    stage.see_expiry("timed")
    stage.see_expiry("default")
    wait_until("the size limit applies", lambda: stage.write("sized") > 0 and stage.start_of("sized") > 0, pause=0.2)
    admin = Admin(stage.cluster.binary, [stage.last])
    wait_until("records are compacted", lambda: stage.write("keys") > len(admin.read("keys")), pause=0.2)


def test_a_lone_broker_does_not_believe_its_clock(bench):
    stage = Stage(bench, 1)
    second = stage.add_node()
    stage.create("kept", replicas=[1])
    stage.create("old", replicas=[1])
    stage.write("kept")
    stage.see_expiry("old", age=8 * DAY)
    second.kill(signal.SIGTERM)
    stage.restart_last(clock=30 * DAY)
    stage.see_expiry("old", age=8 * DAY)
    assert stage.start_of("kept") == 0
    stage.wait_status("data expires 30 days late")


@pytest.mark.parametrize("configs", [{"message.timestamp.type": "LogAppendTime"}, {"kvorum.delivery.delay.ms": "1"}], ids=["plain", "delayed"])
def test_without_a_majority_a_leader_stamps_by_its_own_clock(bench, configs):
    stage = Stage(bench)
    stage.last, wrong, _ = stage.cluster.brokers
    stage.create("stamped", configs, [1])
    stage.cluster.stop()
    stage.shims[wrong.id].set_clock(30 * DAY)
    stage.last.start()
    wrong.start()
    stage.wait_status("30 days behind that of node 2")
    stage.write("stamped")
    assert abs(stage.written["log_append_time_ms"] / 1000 - time.time()) < HOUR


def test_a_corrected_clock_fences_no_transaction(bench):
    stage = Stage(bench)
    stage.create("kept")
    stage.create("old")
    name = stage.name_at_last(TRANSACTION)
    stage.last.kill(signal.SIGTERM)
    producer = Transactions(stage.cluster, "kept", name)
    producer.write("open")
    stage.restart_last(clock=2 * HOUR)
    stage.coordinator(TRANSACTION, name)  # waits until the coordinator has started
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


def test_topics_show_the_defaults_that_apply(bench):
    """A mirror copies what a broker describes."""
    def described():
        stage.start_of("kept")
        (found,) = stage.ask_last("DescribeConfigs", 2, resources=[
            {"resource_type": 2, "resource_name": "kept", "configuration_keys": list(wanted)}])["results"]
        return {config["name"]: config["value"] for config in found["configs"]}

    wanted = {"retention.ms": "-1", "message.timestamp.type": "LogAppendTime", "cleanup.policy": "delete"}
    stage = Stage(bench, settings={f"log.{key}": value for key, value in wanted.items()})
    stage.create("kept")
    stage.create("weekly", {"retention.ms": str(7 * DAY * 1000)})
    stage.create("old", {"retention.ms": "1"})
    stage.restart_last(settings={})
    assert described() == wanted
    stage.see_expiry("old")
    stage.write("weekly", age=30 * DAY)
    stage.see_expiry("old")
    assert stage.start_of("weekly") == 0
    stage.restart_last(settings={"log.cleanup.policy": "compact"})
    assert described() == wanted | {"cleanup.policy": ""}  # this broker's file forbids deleting, and the other files forbid compacting


def test_a_restore_compares_with_the_shortest_defaults(bench, tmp_path):
    bucket = {"kvorum.bucket.dir": tmp_path}
    source = Stage(bench, 1, bucket | {"log.retention.ms": -1})
    source.create("kept")
    source.write("kept", age=30 * DAY)
    source.admin("backup", "create")
    assert source.cluster.stop()
    target = Stage(bench, settings=bucket)
    target.create("old")  # from now on, one file does not change the cluster's default
    target.last = target.cluster.broker(1)  # broker 1 carries out the restore
    target.restart_last(settings=bucket | {"log.retention.ms": -1})
    target.wait_status("log.retention.ms differs")
    target.admin("backup", "restore", "--latest", "--skip-existing", "--yes")
    target.restart_last(settings=bucket)
    target.last = target.cluster.brokers[-1]
    target.see_expiry("old", age=8 * DAY)
    assert target.admin.read("kept") == ["v"]
