"""kvorum dir, and what status and rebalance do with several log directories. Node 2 has two; a rename stands for a lost disk."""
import json
import os
import urllib.request

from brokers import free_ports
from load import wait_until
from shell import WAIT_S

SMALL = {"kvorum.reserve.bytes": 0, "offsets.topic.num.partitions": 3}
RECORDS = b"".join(b"%d:%d\n" % (i, i) for i in range(200))


class Node:
    def __init__(self, sh):
        self.sh, self.broker = sh, sh.cluster.brokers[1]
        self.first, self.second = self.broker.dir, self.broker.dir + " second"
        self.quoted = f"'{self.second}'"
        (self.http_port,) = free_ports(1)

    def stop(self):
        self.broker.process.terminate()
        assert self.broker.process.wait(WAIT_S) == 0

    def start(self, *paths):
        self.broker.write_config(SMALL | {"log.dirs": ",".join(paths), "kvorum.http.listener": f"127.0.0.1:{self.http_port}"})
        self.broker.start()
        wait_until("node 2 runs", lambda: self.sh.run(f"kvorum health --local -b 127.0.0.1:{self.broker.port}")[0] == 0, WAIT_S)

    def listed(self, key):
        return {d["path"]: d[key] for d in json.loads(self.sh.out("kvorum dir ls 2 -o json"))["directories"]}

    def metrics(self):
        with urllib.request.urlopen(f"http://127.0.0.1:{self.http_port}/metrics", timeout=WAIT_S) as response:
            return response.read().decode().splitlines()

    def holder(self, name):
        return [path for path in (self.first, self.second) if os.path.isdir(os.path.join(path, name))]


def status(sh):
    return json.loads(sh.run("kvorum status -o json")[1])


def settle(sh):
    sh.out(f"kvorum health --wait --timeout {WAIT_S - 5}s")


def values(sh, topic):
    return sorted(int(r["value"]) for r in sh.records(topic))


def adding_and_moving(sh, node):
    node.stop()
    node.start(node.first, node.second)
    settle(sh)
    plan = json.loads(sh.out("kvorum rebalance wide --dry-run -o json"))
    sh.equal("the plan moves half", [(m["node_id"], m["to"]) for m in plan["directory_moves"]], [(2, node.second)] * 3)
    code, out, err = sh.run("kvorum rebalance wide")
    sh.check("it asks first", code == 2 and "log directories: 3" in out and "--yes" in err, (out, err))
    sh.out("kvorum rebalance wide --yes")
    sh.equal("the directories are even", sum(node.holder(f"wide-{i}") == [node.second] for i in range(6)), 3)
    settle(sh)
    sh.expect("kvorum rebalance wide", "Nothing to change.\n")
    for line, code, reason in [
        ("move x /a wide", 2, "not a node id"), ("move 9 /a wide", 3, "not a broker"), ("move 2 /a wide", 3, "no log directory"),
        (f"move 2 {node.quoted} wide:99", 3, "no such replica"), (f"move 2 {node.quoted} wide:x", 2, "TOPIC:PARTITIONS"),
        (f"remove 2 {node.quoted}", 1, "is online"), ("remove 2 /a", 3, "no log directory"),
    ]:
        sh.expect(f"kvorum dir {line} --yes", code=code, err=reason)
    sh.expect(f"kvorum dir replace {node.quoted}", code=1, err="is not empty")
    sh.out(f"kvorum dir move 2 {node.quoted} wide --yes")
    sh.equal("dir move", [node.holder(f"wide-{i}") for i in range(6)], [[node.second]] * 6)


def cordoning(sh, node):
    sh.out(f"kvorum dir cordon 2 {node.quoted}/")
    wait_until("the cordon", lambda: node.listed("cordoned") == {node.first: False, node.second: True})
    sh.check("status warns", any("dir uncordon 2" in text for text in status(sh)["warnings"]), status(sh)["warnings"])
    sh.out("kvorum rebalance wide --yes")
    sh.equal("a cordoned directory is emptied", [node.holder(f"wide-{i}") for i in range(6)], [[node.first]] * 6)
    sh.out(f"kvorum dir uncordon 2 {node.quoted}")
    wait_until("the cordon ends", lambda: not node.listed("cordoned")[node.second])
    sh.out("kvorum rebalance wide --yes")


def only_copy(sh, node):
    (name,) = [f"single-{i}" for i in range(3) if node.holder(f"single-{i}")]
    for path in node.second, node.first:
        sh.out(f"kvorum dir move 2 '{path}' single --yes")
        wait_until("an only replica moves", lambda path=path: node.holder(name) == [path])
    node.stop()
    os.rename(os.path.join(node.first, name), os.path.join(node.second, name))
    node.start(node.first, node.second)
    settle(sh)
    sh.equal("moved by hand", (node.holder(name), values(sh, "single")), ([node.second], list(range(200))))


def losing(sh, node):
    node.stop()
    sh.check("log dump verifies both", sh.run(f"kvorum log dump --verify {node.first} {node.quoted}")[0] == 0, node.second)
    node.start(node.first)
    problems = wait_until("the problem", lambda: " ".join(status(sh)["problems"]), WAIT_S, accept=lambda text: "Bring back" in text)
    sh.check("an unlisted directory is offline", "Add it to log.dirs" in problems, problems)
    sh.expect(f"kvorum dir remove 2 {node.quoted} --yes", code=1, err="last eligible copy of 1 partition")
    node.stop()
    node.start(node.first, node.second)
    settle(sh)
    sh.equal("it returns with its records", values(sh, "single"), list(range(200)))

    sh.out("kvorum topic rm single --yes")
    sh.out("kvorum topic restore single --yes")
    settle(sh)
    sh.equal("a deleted topic returns from its directory", values(sh, "single"), list(range(200)))
    sh.out("kvorum topic rm single --purge --yes")

    node.stop()
    os.rename(node.second, node.second + "-lost")
    os.mkdir(node.second)
    node.broker.write_config(SMALL | {"log.dirs": f"{node.first},{node.second}"})
    code, out, err = sh.run(f"kvorum server --config '{node.broker.config}' --check-config")
    sh.check("the check names an empty path", code == 0 and f"{node.second} holds no data" in err, (code, out, err))
    node.start(node.first, node.second)
    code, out, err = sh.run("kvorum health")
    sh.check("health names an empty path", code != 0 and f"{node.second} of node 2 is offline" in out + err, (code, out, err))
    sh.equal("with one remedy", (out + err).count("kvorum dir replace"), 1)
    assert f"run: kvorum dir replace {node.quoted}" in node.broker.read_log()
    expected = {f'kvorum_log_dir_offline{{dir="{node.second}"}} 1', f'kvorum_log_dir_offline{{dir="{node.first}"}} 0',
                "kafka_log_logmanager_offlinelogdirectorycount 1"}
    sh.equal("so do the metrics", expected - set(node.metrics()), set())
    sh.expect(f"kvorum dir replace {node.quoted}/no/parent", code=1, err="Mount the new disk")
    os.rmdir(node.second)
    sh.out(f"kvorum dir replace {node.quoted}")
    node.stop()
    node.start(node.first, node.second)
    settle(sh)
    sh.equal("a replacement gets the lost replicas", sum(node.holder(f"wide-{i}") == [node.second] for i in range(6)), 3)

    node.stop()
    node.start(node.first)
    sh.out(f"kvorum dir remove 2 {node.quoted} --yes")
    settle(sh)
    sh.equal("dir remove", node.listed("state"), {node.first: "online"})
    sh.equal("no record is lost", values(sh, "wide"), list(range(200)))


def returning_too_late(sh, node):
    node.stop()
    node.start(node.first, node.second)
    strays = wait_until("three stray logs", lambda: json.loads(sh.out("kvorum stray ls wide -o json"))["stray_logs"], WAIT_S,
                        accept=lambda found: len(found) == 3)
    sh.equal("a removed directory's logs are stray", {s["log_dir"] for s in strays}, {node.second})
    partitions = {int(s["name"].split(".")[0].removeprefix("wide-")) for s in strays}
    sh.out("kvorum stray restore wide --as back --yes")
    settle(sh)
    sh.equal("they can be restored", values(sh, "back"), sorted(int(r["value"]) for r in sh.records("wide") if r["partition"] in partitions))


def losing_metadata(sh, node):
    sh.out(f"kvorum dir move 2 {node.quoted} wide:0,1 --yes")
    node.stop()
    os.rename(node.first, node.first + "-lost")
    os.mkdir(node.first)
    sh.out(f"kvorum dir replace {node.first}")
    node.start(node.first, node.second)
    settle(sh)
    sh.equal("the first disk is replaced", [node.holder(f"wide-{i}") for i in (1, 2)], [[node.second], [node.first]])

    sh.cluster.stop()
    sh.out(f"kvorum quorum recover --config {node.broker.config} --yes")
    node.start(node.first, node.second)
    sh.out("kvorum leader elect --unclean wide --yes")
    sh.equal("a quorum recovery keeps both directories", values(sh, "wide"), list(range(200)))


def test_the_life_of_a_second_directory(new_shell):
    sh = new_shell(3, SMALL)
    sh.out("kvorum topic create wide -p 6 -r 3")
    sh.out("kvorum topic create single -p 3 -r 1")
    for topic in "wide", "single":
        sh.out(f"kvorum produce {topic} -K :", RECORDS)
    node = Node(sh)
    for step in adding_and_moving, cordoning, only_copy, losing, returning_too_late, losing_metadata:
        step(sh, node)
