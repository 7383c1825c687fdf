"""produce, consume and demo against real brokers, crossed with kcat in both directions: codecs, keys, offsets, groups that
rebalance, leaders killed and frozen in mid-stream, the demo by script and at a terminal."""
import collections
import glob
import json
import os
import re
import select
import signal
import struct
import subprocess
import threading
import time

import pytest
from load import wait_until
from programs import KVORUM, UNSHARE
from shell import check
from terminal import Terminal
from wire import Connection, array, string

WAIT_S = 60
# The demo takes any port on which nothing listens, also that of another test's stopped node. So it gets a network of its own.
DEMO = [*UNSHARE, "--net", "sh", "-ec", 'ip link set lo up; exec "$0" demo "$@"', KVORUM]


class Kvorum:
    """The command, and kcat beside it, for one cluster."""

    def __init__(self, binary, bootstrap):
        self.binary, self.bootstrap = binary, bootstrap
        self.env = dict(os.environ, KVORUM_BOOTSTRAP=bootstrap)
        self.processes = []

    def __call__(self, *args, stdin="", code=0, timeout=90):
        p = subprocess.run([self.binary, *args], input=stdin.encode(), capture_output=True, env=self.env, timeout=timeout)
        self.err = p.stderr.decode(errors="replace")
        if code is not None and p.returncode != code:
            raise AssertionError("kvorum %s: exit %d instead of %d: %s" % (" ".join(args), p.returncode, code, self.err))
        self.code = p.returncode
        return p.stdout.decode(errors="replace")

    def start(self, *args, **more):
        process = subprocess.Popen([self.binary, *args], env=self.env, stdout=subprocess.PIPE, stderr=subprocess.PIPE, **more)
        self.processes.append(process)
        return process

    def kcat(self, *args, stdin=None):
        p = subprocess.run(["kcat", "-b", self.bootstrap, *args], input=stdin.encode() if stdin is not None else None,
                           stdin=subprocess.DEVNULL if stdin is None else None, capture_output=True, timeout=60)
        if p.returncode != 0:
            raise AssertionError("kcat %s: %s" % (" ".join(args), p.stderr.decode(errors="replace")))
        return p.stdout.decode(errors="replace")

    def leader(self, topic, partition=0):
        t = json.loads(self("topic", "describe", topic, "-o", "json"))["topics"][0]
        return t["partitions"][partition]["leader"]

    def wait_written(self, topic, count):
        self("consume", topic, "-P", "0", "-n", str(count))

    def whole(self):
        return self("health", code=None) == "healthy\n"


@pytest.fixture
def cluster(new_cluster):
    return new_cluster()


@pytest.fixture
def k(cluster):
    command = Kvorum(cluster.binary, cluster.bootstrap())
    yield command
    for process in command.processes:
        process.kill()
        process.wait()


def feed(process, lines, seconds):
    """Write lines to a process evenly over that time, in a thread; join it."""
    def run():
        for line in lines:
            process.stdin.write(line.encode())
            process.stdin.flush()
            time.sleep(seconds / len(lines))
        process.stdin.close()
    thread = threading.Thread(target=run)
    thread.start()
    return thread


def restart(cluster, k, node):
    cluster.broker(node).process.wait()
    cluster.broker(node).start()
    wait_until("the cluster to be whole again", k.whole)


# ---- without faults ----

def test_codecs(cluster, k):
    for codec in ("none", "gzip", "snappy", "lz4", "zstd"):
        topic = "codec-" + codec
        k("topic", "create", topic, "-p", "3", "-r", "3")
        lines = ["k%d:value %d of %s" % (i % 50, i, codec * 3) for i in range(3000)]
        k("produce", topic, "-K", ":", "--codec", codec, stdin="\n".join(lines) + "\n")
        got = k.kcat("-C", "-t", topic, "-e", "-q", "-f", "%k:%s\n").splitlines()
        check("codec %s: kcat reads what produce wrote" % codec, sorted(got) == sorted(lines), len(got))
        where = collections.defaultdict(set)
        for line in k.kcat("-C", "-t", topic, "-e", "-q", "-f", "%k %p\n").splitlines():
            where[line.split()[0]].add(line.split()[1])
        check("codec %s: a key has one partition" % codec, len(where) == 50 and all(len(p) == 1 for p in where.values()))
        dumped = k("log", "dump", *glob.glob(cluster.broker(1).dir + "/%s-?/*.log" % topic))
        check("codec %s: the batches have it" % codec, re.search(r"\b%s\b" % codec, dumped) is not None, dumped)
        k.kcat("-P", "-t", topic, "-z", codec, "-K", "#", stdin="\n".join("c%d#more %d" % (i, i) for i in range(1000)) + "\n")
        got = k("consume", topic, "-e", "-f", "%k:%v\n").splitlines()
        wanted = lines + ["c%d:more %d" % (i, i) for i in range(1000)]
        check("codec %s: consume reads what kcat and produce wrote" % codec, sorted(got) == sorted(wanted), len(got))


def test_acks(k):
    k("topic", "create", "acks", "-p", "12", "-r", "3")
    out = [json.loads(line) for line in k("produce", "acks", "-p", "4", "-o", "json", stdin="a\nb\nc").splitlines()]
    check("produce -o json: a line per record", [(o["line"], o["partition"], o["offset"]) for o in out] ==
          [(1, 4, 0), (2, 4, 1), (3, 4, 2)] and all(o["schema_version"] == 1 for o in out), out)
    out = json.loads(k("produce", "acks", "-K", "=", "-o", "json", stdin="foobar=x\n"))
    check("produce: the partition of Kafka's Java client", out["partition"] == (-790332482 & 0x7fffffff) % 12, out)
    k("produce", "acks", "-p", "5", "-H", "a=1", "-H", "b=", stdin="x\n")
    check("produce -H: kcat sees the headers", k.kcat("-C", "-t", "acks", "-p", "5", "-e", "-q", "-f", "%h") == "a=1,b=")
    check("consume %h", k("consume", "acks", "-P", "5", "-e", "-f", "%h") == "a=1,b=")
    for a in ("0", "1", "all"):
        k("produce", "acks", "-p", "7", "-a", a, stdin="acks %s\n" % a)
    got = wait_until("records without acknowledgement", lambda: (lambda s: len(s) == 3 and s)(
        k("consume", "acks", "-P", "7", "-e").splitlines()))
    check("produce -a 0, 1, all", sorted(got) == ["acks 0", "acks 1", "acks all"], got)
    k("produce", "acks", "-p", "12", stdin="x\n", code=3)
    check("produce: a partition that is not there", "Its last partition is 11" in k.err, k.err)
    k("produce", "bad topic", stdin="x\n", code=1)
    check("produce: an impossible topic name", "INVALID_TOPIC_EXCEPTION" in k.err, k.err)
    k("produce", "acks", stdin="x" * 2000000 + "\n", code=1)
    check("produce: a record that is too large", "MESSAGE_TOO_LARGE" in k.err or "RECORD_LIST_TOO_LARGE" in k.err, k.err)
    k("produce", "acks", "-b", "127.0.0.1:1", stdin="x\n", code=4)
    check("produce: nobody is there", "cannot reach any node: 127.0.0.1:1 refused" in k.err, k.err)


def test_offsets(k):
    k("topic", "create", "offsets", "-p", "2", "-r", "3")
    k("produce", "offsets", "-p", "0", stdin="".join("%d\n" % i for i in range(100)))
    middle = int(time.time() * 1000) + 1
    wait_until("the next millisecond", lambda: time.time() * 1000 >= middle)
    k("produce", "offsets", "-p", "0", stdin="".join("%d\n" % i for i in range(100, 110)))

    def read(*args):
        return [int(v) for v in k("consume", "offsets", "-P", "0", "-e", *args).split()]
    check("consume from the beginning", read() == list(range(110)))
    check("consume -O beginning -n", read("-O", "beginning", "-n", "5") == list(range(5)))
    check("consume -O N", read("-O", "107") == [107, 108, 109])
    check("consume -O -N", read("-O", "-3") == [107, 108, 109])
    check("consume -O -N, more than there are", read("-O", "-5000") == list(range(110)))
    check("consume -O end", read("-O", "end") == [])
    check("consume --from-timestamp", read("--from-timestamp", str(middle)) == list(range(100, 110)))
    check("consume: a topic that is named twice is read once", len(k("consume", "offsets", "offsets", "-e").split()) == 110)
    check("consume --from-timestamp of the future", read("--from-timestamp", "2199-01-01T00:00:00Z") == [])
    out = json.loads(k("consume", "offsets", "-n", "1", "-P", "0", "-O", "9", "-o", "json"))
    check("consume -o json", out["offset"] == 9 and out["value"] == "9" and out["key"] is None and out["headers"] == [] and
          abs(out["timestamp"] - middle) < 60000, out)
    k("consume", "offsets", "-P", "0", "-O", "5000", "-e", code=1)
    check("consume: an offset that is not there", "OFFSET_OUT_OF_RANGE" in k.err, k.err)
    k("consume", "ofsets", code=3)
    check("consume: a topic that is not there", 'Did you mean "offsets"?' in k.err, k.err)
    p = k.start("consume", "offsets")
    first = p.stdout.readline()
    p.send_signal(signal.SIGINT)
    check("consume ends with 130 on Ctrl-C", p.wait(20) == 130 and first != b"", p.returncode)
    p = k.start("consume", "offsets", "-O", "end", "-n", "1")

    def has_read():
        """It misses what is written before it has found the end."""
        k("produce", "offsets", stdin="news\n")
        return p.poll() is not None
    wait_until("the consumer to read a new record", has_read)
    check("consume -O end waits for what comes", p.communicate(timeout=30)[0] == b"news\n")


class Member:
    """A group's member that runs on; its lines are collected."""

    def __init__(self, k, group, topic, pause_s=0):
        self.lines, self.log, self.pause_s = [], [], pause_s
        self.process = k.start("consume", topic, "-G", group)
        self.threads = [threading.Thread(target=self.read, args=a) for a in
                        ((self.process.stdout, self.lines), (self.process.stderr, self.log))]
        for t in self.threads:
            t.start()

    def read(self, stream, into):
        for line in stream:
            into.append(line.decode().strip())
            if self.pause_s and len(into) % 1000 == 0:
                time.sleep(self.pause_s)

    def share(self):
        """Partitions of its newest assignment, 0 before."""
        found = re.findall(r"generation \d+, (\d+) partition", "\n".join(self.log))
        return int(found[-1]) if found else 0

    def end(self):
        self.process.send_signal(signal.SIGINT)
        code = self.process.wait(30)
        for t in self.threads:
            t.join()
        return code


def test_groups(k):
    k("topic", "create", "shared", "-p", "4", "-r", "3")

    def write(first, count):
        k("produce", "shared", "-K", "=", stdin="".join("k%d=%d\n" % (i, i) for i in range(first, first + count)))
        return first + count
    end = write(0, 400)
    a = Member(k, "g", "shared")
    wait_until("the first member to read all", lambda: len(a.lines) == end)
    check("group: one member has all partitions", a.share() == 4, a.log)
    b = Member(k, "g", "shared")
    wait_until("two members to share", lambda: a.share() == 2 and b.share() == 2)
    end = write(end, 400)
    wait_until("both to read", lambda: len(a.lines) + len(b.lines) >= end)
    check("group: both members read", len(b.lines) > 0 and len(a.lines) > 400, (len(a.lines), len(b.lines)))
    code = b.end()
    wait_until("the first to take over", lambda: a.share() == 4)
    end = write(end, 400)
    wait_until("the first to read the rest", lambda: len(a.lines) + len(b.lines) >= end)
    code_a = a.end()
    check("group: members end with 130 on Ctrl-C", code == 130 and code_a == 130, (code, code_a))
    both = sorted(int(v) for v in a.lines + b.lines)
    check("group: every record once over two rebalances", both == list(range(end)), len(both))
    check("group: a later member begins where it left off", k("consume", "shared", "-G", "g", "-e") == "")
    lag = json.loads(k("group", "describe", "g", "-o", "json"))
    check("group: everything is committed", "total_lag\": 0" in json.dumps(lag) or '"lag": 0' in json.dumps(lag), lag)
    got = k.kcat("-G", "g2", "shared", "-e", "-q", "-X", "auto.offset.reset=earliest").split()
    write(end, 10)
    got = k("consume", "shared", "-G", "g2", "-e").split()
    check("group: goes on where kcat's member left off", sorted(map(int, got)) == list(range(end, end + 10)), got)


def test_late_group(cluster, k):
    """Records are removed that a group has not read yet."""
    k("topic", "create", "late", "-p", "1", "-r", "3")
    k("produce", "late", stdin="".join("%d\n" % i for i in range(10)))
    k("consume", "late", "-G", "late", "-n", "3")
    with Connection(cluster.broker(k.leader("late")).port) as c:
        c.call(21, 1, array([string("late") + array([struct.pack(">iq", 0, 7)])]) + struct.pack(">i", 10000))  # DeleteRecords
    got = k("consume", "late", "-G", "late", "-e").split()
    check("late group: goes on with what is left, and says what is not", got == ["7", "8", "9"] and
          "records 3 to 6 were removed before they were read" in k.err, (got, k.err))


def test_busy_groups(k):
    """A member with much to read gives partitions away, and leaves, without losing count."""
    count = 300000
    k("topic", "create", "busy", "-p", "4", "-r", "3")
    k("produce", "busy", stdin="".join("%d %s\n" % (i, "x" * 100) for i in range(count)))
    a = Member(k, "busy", "busy", pause_s=0.05)
    wait_until("the first member to read", lambda: a.lines)
    b = Member(k, "busy", "busy", pause_s=0.05)
    wait_until("two members to share", lambda: a.share() == 2 and b.share() == 2)
    check("busy group: a newcomer gets its share while much is unread", len(a.lines) < count * 2 // 3, len(a.lines))
    a.pause_s = b.pause_s = 0
    a.end()
    b.end()
    rest = k("consume", "busy", "-G", "busy", "-e").splitlines()
    read = sorted(int(line.split()[0]) for line in a.lines + b.lines + rest)
    check("busy group: every record once, whoever was stopped", read == list(range(count)), (len(a.lines), len(b.lines), len(rest)))


# ---- with faults ----

def test_killed_leader(cluster, k):
    k("topic", "create", "killed", "-p", "3", "-r", "3")
    lines = ["%d\n" % i for i in range(4000)]
    reader = k.start("consume", "killed", "-P", "0", "-n", str(len(lines)))
    p = k.start("produce", "killed", "-p", "0", "-o", "json", stdin=subprocess.PIPE)
    thread = feed(p, lines, 5)
    k.wait_written("killed", 300)
    victim = k.leader("killed")
    cluster.broker(victim).kill()
    out, err = p.communicate() if not thread.is_alive() else (p.stdout.read(), p.stderr.read())
    thread.join()
    check("killed leader: produce ends well", p.wait(60) == 0, err)
    acked = [json.loads(line) for line in out.splitlines()]
    check("killed leader: every line is acknowledged once, in order",
          [a["line"] for a in acked] == list(range(1, len(lines) + 1)), len(acked))
    got = k.kcat("-C", "-t", "killed", "-p", "0", "-e", "-q").splitlines()
    check("killed leader: nothing lost, nothing twice", got == [line.strip() for line in lines], len(got))
    read = reader.communicate(timeout=60)[0].decode().splitlines()
    check("killed leader: a consumer goes on, in order", read == got, len(read))
    line = re.search(r"last failover: node (\d+) lost \d\d:\d\d:\d\d\.\d{3} → detected \+\d", k("status"))
    check("status tells of the failover", line is not None and int(line.group(1)) == victim, k("status"))
    events = json.loads(k("status", "-o", "json"))
    kinds = [e["kind"] for e in events["events"] if e.get("node_id") == victim]
    check("status -o json has the events", {"link_lost", "peer_dead", "fenced", "leaders_moved", "isr_left"} <= set(kinds) and
          events["last_failover"]["leaders_moved"] >= 1, kinds)
    check("status tells why replicas left", any(e["node_id"] == victim for e in events["isr_left"]), events["isr_left"])
    restart(cluster, k, victim)


def test_frozen_leader(cluster, k):
    k("topic", "create", "frozen", "-p", "1", "-r", "3")
    p = k.start("produce", "frozen", stdin=subprocess.PIPE)
    thread = feed(p, ["%d\n" % i for i in range(1000)], 4)
    k.wait_written("frozen", 200)
    victim = k.leader("frozen")
    cluster.broker(victim).process.send_signal(signal.SIGSTOP)
    thread.join()
    code = p.wait(60)
    cluster.broker(victim).process.send_signal(signal.SIGCONT)
    check("frozen leader: produce ends well", code == 0, p.stderr.read())
    wait_until("the cluster to be whole again", k.whole)
    got = k("consume", "frozen", "-e").split()
    check("frozen leader: nothing lost, nothing twice", got == [str(i) for i in range(1000)], len(got))


def test_too_few_replicas(cluster, k):
    k("topic", "create", "strict", "-p", "1", "-r", "3", "-c", "min.insync.replicas=3")
    k("produce", "strict", stdin="x\n")
    victim = next(n for n in (1, 2, 3) if n != k.leader("strict"))
    cluster.broker(victim).kill()
    wait_until("the ISR to shrink", lambda: len(json.loads(
        k("topic", "describe", "strict", "-o", "json"))["topics"][0]["partitions"][0]["isr"]) == 2)
    p = k.start("produce", "strict", stdin=subprocess.PIPE)
    p.stdin.write(b"z\n")
    p.stdin.close()
    for _ in range(3):  # when time is up while a try is under way, it rightly says that it cannot know
        k("produce", "strict", "--timeout", "2s", stdin="y\n", code=1)
        if "It may have been written" not in k.err:
            break
    wanted = (r"write to strict-0 not acknowledged: 2 in-sync replicas, 3 required \(NOT_ENOUGH_REPLICAS\)\. "
              r"Node %d left the ISR \d+\.\d s ago \(\w+\)\. The record is not committed; it is safe to retry\." % victim)
    check("too few replicas: the sentence", re.search(wanted, k.err) is not None, k.err)
    restart(cluster, k, victim)
    check("too few replicas: written when they are back", p.wait(60) == 0, p.stderr.read())
    check("too few replicas: what was refused is not there", k("consume", "strict", "-e").split() == ["x", "z"])


def test_no_leader(cluster, k):
    k("topic", "create", "alone", "-p", "1", "-r", "3")
    k("produce", "alone", stdin="x\n")
    reader = k.start("consume", "alone", "-n", "2", "--timeout", "2s")
    for victim in (1, 2):
        cluster.broker(victim).kill()
    wait_until("the third not to be named as leader", lambda: k.leader("alone") < 0)
    k("consume", "alone", "-e", "--timeout", "2s", code=6)
    check("no leader: consume -e does not wait for ever", "alone-0 has no leader that can be reached. See" in k.err, k.err)
    select.select([reader.stderr], [], [], 30)  # its two seconds began when its last fetch had ended
    cluster.broker(2).start()
    restart(cluster, k, 1)
    k("produce", "alone", stdin="y\n")
    out, err = reader.communicate(timeout=60)
    check("no leader: consume goes on, and says why it waits", out == b"x\ny\n" and b"reached; waiting for one" in err, (out, err))


# ---- demo ----

@pytest.fixture
def tmp(tmp_path):
    return str(tmp_path)


def children(pid):
    with open("/proc/%d/task/%d/children" % (pid, pid)) as f:
        return [int(c) for c in f.read().split()]


def alive(pid):
    try:
        with open("/proc/%d/stat" % pid) as f:
            return f.read().rsplit(")", 1)[1].split()[0] != "Z"
    except OSError:
        return False


def test_demo_script(tmp):
    env = dict(os.environ, TMPDIR=tmp, KAFKA_LOG_DIRS=tmp + "/of-the-broker-here", KAFKA_NODE_ID="7")  # as in a container
    p = subprocess.run([*DEMO, "--script", "kill-leader", "--rounds", "2", "-o", "json", "--max-failover-ms", "5000"],
                       env=env, capture_output=True, timeout=240)
    check("demo --script: exit 0", p.returncode == 0, p.stderr.decode())
    out = json.loads(p.stdout or b"{}")
    check("demo --script: nothing lost, nothing twice", out.get("lost") == 0 and out.get("duplicated") == 0 and
          out.get("records_acked", 0) > 100 and out.get("records_read") == out.get("records_acked"), out)
    check("demo --script: the fields", out.get("schema_version") == 1 and len(out.get("rounds", [])) == 2 and all(
        set(r) == {"killed", "controller", "partitions", "failover_ms"} and r["partitions"] >= 4 and
        0 <= r["failover_ms"]["p50"] <= r["failover_ms"]["max"] for r in out["rounds"]), out)
    f = out.get("failover_ms", {})
    check("demo --script: the figures", 0 < f.get("p50", 0) <= f.get("p99", 0) <= f.get("max", 0) < 5000 and
          f.get("samples") == sum(r["partitions"] for r in out["rounds"]), f)
    check("demo --script: no files are left", os.listdir(tmp) == [], os.listdir(tmp))
    p = subprocess.run([*DEMO, "--script", "kill-leader", "--rounds", "1", "--max-failover-ms", "1"],
                       env=env, capture_output=True, timeout=240)
    check("demo --script: too slow a recovery is exit 1", p.returncode == 1 and b"the limit is 1 ms" in p.stderr, p.stderr)


def test_demo_killed(tmp):
    p = subprocess.Popen([*DEMO, "--script", "kill-leader", "--rounds", "1000"], env=dict(os.environ, TMPDIR=tmp),
                         stdout=subprocess.DEVNULL, stderr=subprocess.PIPE)
    first = ""
    while "round 1" not in first:
        first = p.stderr.readline().decode()
        if first == "":
            break
    family = children(p.pid)
    p.kill()
    p.wait()
    check("demo killed: it had nodes, a load and a janitor", len(family) >= 4, family)
    wait_until("its processes and files to go", lambda: not any(map(alive, family)) and os.listdir(tmp) == [], 20)


def test_demo_kept(tmp):
    keep = os.path.join(tmp, "kept")
    p = subprocess.run([*DEMO, "--script", "kill-leader", "--rounds", "1", "--max-failover-ms", "5000", "--keep", keep],
                       capture_output=True, timeout=240)
    logs = glob.glob(keep + "/node?.log")
    ends = [open(f).read().strip().splitlines()[-1] for f in logs]
    check("demo --keep: data stays, nodes stopped in order", p.returncode == 0 and len(logs) == 3 and
          all("event=stopped" in e for e in ends), (p.returncode, ends))
    p = subprocess.run([*DEMO, "--script", "kill-leader", "--keep", keep], capture_output=True, timeout=60)
    check("demo --keep: not into a directory that is in use", p.returncode == 2, p.stderr)


def test_demo_terminal(tmp):
    t = Terminal(DEMO, dict(os.environ, TMPDIR=tmp, TERM="xterm"))
    try:
        t.wait(r"HEALTHY.*3 of 3 nodes.*acknowledged.*KVORUM_BOOTSTRAP=127", WAIT_S)
        family = children(t.pid)
        t.type("1")
        t.wait(r"node 1: killed.*node 1 killed: (\d+) of \1 partitions", WAIT_S)
        t.wait(r"DEGRADED.*last failover: node 1 lost", WAIT_S)
        t.type("1")
        t.wait(r"HEALTHY.*node 1: running", WAIT_S)
        t.type("p")
        t.wait(r"pause or resume which node", WAIT_S)
        t.type("p")
        t.wait(r"node (\d): paused.*node \1 paused: (\d+) of \2 partitions", WAIT_S)
        t.type("pp")
        t.wait(r"HEALTHY.*node \d revived", WAIT_S)
        t.type("q")
        code = t.end(30)
        check("demo: q quits", code == 0 and re.search(r"\b0 lost, 0 duplicated", t.text), t.text[-500:])
    except TimeoutError:
        print(t.screen())
        t.kill()
        raise
    check("demo: nothing is left of it", not any(map(alive, family)) and os.listdir(tmp) == [], os.listdir(tmp))
