"""What the accounting of clients costs, and the lag in time and the list of clients at scale."""
import contextlib
import os
import re
import resource
import struct
import subprocess
import time
from pathlib import Path
from urllib.request import urlopen

import pytest
import wire
from admin_command import Admin
from brokers import free_ports
from load import wait_until
from test_cost import INPUTS, REQUESTS, start

ACCOUNTING_SHARE_MAX = 0.02
GROUPS, PARTITIONS_EACH, CONNECTIONS = 1000, 10, 5000


def inclusive_costs(dump):
    """Each function's instructions with those of its callees, by name."""
    names, costs, current = {}, {}, None
    for line in dump.read_text().splitlines():
        if found := re.match(r"(c?)fn=\((\d+)\) ?(.*)", line):
            names.setdefault(found[2], found[3])
            current = current if found[1] else names[found[2]]
        elif found := re.match(r"[\d+*-]\S* (\d+)", line):
            costs[current] = costs.get(current, 0) + int(found[1])
    return costs


@pytest.fixture
def connect_clients():
    """Opens connections, each with its own client id. The brokers inherit the limit of open files."""
    def connect(brokers, count):
        for i in range(count):
            client = stack.enter_context(wire.Connection(brokers[i % len(brokers)].port, 60))
            client.client_id = f"client-{i}"
            client.call(wire.METADATA, 1, wire.array([]))
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    with contextlib.ExitStack() as stack:
        yield connect


@pytest.mark.long
def test_the_accounting_of_many_clients(bench, note, connect_clients):
    check_accounting(bench, note, lambda broker: connect_clients([broker], CONNECTIONS))


def test_the_accounting_of_clients(bench, note):
    check_accounting(bench, note, lambda _: None)


def check_accounting(bench, note, prepare):
    """The cheapest requests show the largest share."""
    def wrap(broker):
        return ["valgrind", "-q", "--tool=callgrind", f"--callgrind-out-file={broker.dir}.out",
                f"--vgdb-prefix={broker.dir}.vgdb"] if broker.id == 1 else []

    def take():
        subprocess.run(["vgdb", f"--vgdb-prefix={cluster.broker(1).dir}.vgdb", "dump"], check=True, capture_output=True, timeout=60)
        dump = max(Path(cluster.dir).glob("*.out.*"), key=lambda path: int(path.suffix[1:]))
        own = sum(cost for name, cost in inclusive_costs(dump).items() if re.fullmatch(r"node_usage_(note_\w+|add_bytes|tick)", name))
        return int(re.search(r"^totals: (\d+)", dump.read_text(), re.MULTILINE)[1]), own
    cluster, producer = start(bench, wrap)
    prepare(cluster.broker(1))
    inputs = {f"Produce, {name}": lambda shape=shape: producer.send([producer.request(*shape)]) for name, shape in INPUTS.items()} | {
        "Fetch, one record": lambda: producer.connection.fetch("cost", 0, 0, 1), "Metadata": lambda: producer.connection.metadata("cost", create=False)}
    take()
    for name, send in inputs.items():
        passes = []
        for _ in range(3):
            for _ in range(REQUESTS):
                send()
            passes.append(take())
        total, own = min(passes)
        note(f"{name}: {own / REQUESTS:.0f} of {total / REQUESTS:.0f} instructions, {own / total:.2%}")
        assert 0 < own / total < ACCOUNTING_SHARE_MAX, name


def cpu_ms(cluster):
    """Of the brokers, and of their query processes that have ended."""
    fields = [Path(f"/proc/{b.process.pid}/stat").read_text().rsplit(")", 1)[1].split() for b in cluster.brokers]
    own = sum(int(path.read_text().split()[0]) for b in cluster.brokers for path in Path(f"/proc/{b.process.pid}/task").glob("*/schedstat"))
    return own / 1e6, sum(int(f[13]) + int(f[14]) for f in fields) * 1000 / os.sysconf("SC_CLK_TCK")


def fill(cluster):
    """Each group has a topic of its own, and is one record behind in each partition."""
    batch = wire.batch([b"x" * 1000] * 2, timestamp=int(time.time() * 1000) - 3600_000)
    names = [f"t{i}" for i in range(GROUPS)]
    with contextlib.ExitStack() as stack:
        clients = {b.id: stack.enter_context(b.connect(120)) for b in cluster.brokers}
        for at in range(0, GROUPS, 100):
            clients[1].request("CreateTopics", timeout_ms=100000, topics=[
                {"name": name, "num_partitions": -1, "replication_factor": -1,
                 "assignments": [{"partition_index": p, "broker_ids": [i % 3 + 1]} for p in range(PARTITIONS_EACH)]}
                for i, name in enumerate(names[at:at + 100], at)])
        records = wire.array([struct.pack(">ii", p, len(batch)) + batch for p in range(PARTITIONS_EACH)])
        offsets = wire.array([struct.pack(">iqh", p, 1, 0) for p in range(PARTITIONS_EACH)])
        for i, name in enumerate(names):
            leader = clients[i % 3 + 1]
            wait_until(f"{name} is open", lambda c=leader, t=name: not any(c.end_offset(t, p)[0] for p in range(PARTITIONS_EACH)), 300)
            leader.call(wire.PRODUCE, 3, struct.pack(">hhii", -1, 1, 60000, 1) + wire.string(name) + records)
            found = wait_until("a coordinator", lambda t=name: clients[1].request("FindCoordinator", 3, key=t, key_type=0), accept=lambda r: not r["error_code"])
            commit = wire.string(name) + struct.pack(">ihq", -1, 0, -1) + wire.array([wire.string(name) + offsets])
            wait_until("the commit", lambda c=clients[found["node_id"]], body=commit: c.call(wire.OFFSET_COMMIT, 2, body).data[-2:] == b"\0\0")


@pytest.mark.long
def test_at_scale(bench, note, connect_clients):
    def measure(name, action, is_complete):
        """The first run finds no cached ages. A busy machine may need several for all of them."""
        for attempt in "first", "again":
            before, began = (*cpu_ms(cluster), sum(os.times()[2:4]) * 1000), time.monotonic()
            complete = is_complete(action())
            brokers, queries, command = (b - a for a, b in zip(before, (*cpu_ms(cluster), sum(os.times()[2:4]) * 1000), strict=True))
            note(f"{name}, {attempt}: {time.monotonic() - began:.2f} s; CPU ms: brokers {brokers:.0f}, queries {queries:.0f}, command {command:.0f}; complete: {complete}")
        if not complete:
            wait_until(f"{name} is complete", lambda: is_complete(action()))

    def get(path, broker):
        with urlopen(f"http://127.0.0.1:{ports[broker.id]}{path}", timeout=60) as response:
            return response.read().decode()

    def is_whole(scrapes):
        text = "".join(scrapes)
        return [text.count(f"\nkvorum_consumergroup_{part}") for part in ("scrape_complete 1", "unknown_ages 0", "stuck_seconds{")] == [3, 3, GROUPS]
    cluster = bench.cluster(3, {"broker.session.timeout.ms": 60000, "offsets.topic.num.partitions": 6, "kvorum.slow.disk.wait.ms": 0})
    ports = dict(enumerate(free_ports(3), 1))
    for b in cluster.brokers:
        with Path(b.config).open("a") as config:
            config.write(f"kvorum.http.listener=127.0.0.1:{ports[b.id]}\n")
    bench.start(cluster)
    fill(cluster)
    admin = Admin(bench.binary, cluster.brokers)
    connect_clients(cluster.brokers, CONNECTIONS)
    measure("idle for a second", lambda: time.sleep(1), lambda _: True)
    measure("a scrape of each node", lambda: [get("/metrics?stuck_after=1ms", b) for b in cluster.brokers], is_whole)
    measure("group ls", lambda: admin.json("group", "ls", "--stuck-after", "1ms"),
            lambda report: sum(g["stuck_partitions"] for g in report["groups"]) == GROUPS * PARTITIONS_EACH)
    measure("group describe", lambda: admin("group", "describe", "t7", "--stuck-after", "1ms"), lambda text: text.count("STUCK") == PARTITIONS_EACH)
    measure("the console's groups", lambda: get("/api/v1/lag", cluster.brokers[0]), lambda text: '"unknown_ages":0' in text.replace(" ", ""))
    measure("client ls", lambda: admin("client", "ls"), lambda text: text.count(" client-") == CONNECTIONS)
    measure("the console's clients", lambda: get("/api/v1/clients", cluster.brokers[0]), lambda text: text.count('"connections"') == 500)
    measure("top", lambda: admin.json("top", "-n", "1", "--interval", "100ms"), lambda report: report["clients_complete"])
