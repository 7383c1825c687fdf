"""Unclean elections take the best live replica, and keep what they truncate."""
import signal
from pathlib import Path

import pytest
from admin_command import Admin
from load import wait_until
from page import Procedure
from schema_client import errors
from segments import batches

RECORDS = [f"record {n}" for n in range(1100)]
SECTION = "A partition without a leader"
UNCLEAN = 1
FAST = {"broker.session.timeout.ms": 1000, "auto.leader.rebalance.enable": "false"}


def partitions(broker, topic: str) -> list[dict]:
    with broker.connect(user="admin") as client:
        return client.request("Metadata", 9, topics=[{"name": topic}], allow_auto_topic_creation=False)["topics"][0]["partitions"]


def wait_isr(broker, topic: str, isr: list[int]) -> None:
    wait_until(f"the ISR of {topic} is {isr}",
               lambda: (found := partitions(broker, topic)) and all(sorted(p["isr_nodes"]) == isr for p in found), 120, 0.05)


def wait_live(broker, ids: list[int]) -> None:
    def live() -> list[int]:
        with broker.connect(user="admin") as client:
            return sorted(b["node_id"] for b in client.request("Metadata", 9, topics=[])["brokers"])
    wait_until(f"the live brokers are {ids}", lambda: live() == ids, 120, 0.05)


def create(cluster, count: int = 1, configs: dict[str, str] | None = None) -> None:
    with cluster.broker(1).connect(timeout=120, user="admin") as client:
        assert client.create_topic("orders", assignments=[[1, 2, 3]] * count, timeout_ms=100000,
                                   configs={"min.insync.replicas": "1"} | (configs or {}))[0] == 0
    wait_isr(cluster.broker(1), "orders", [1, 2, 3])


def lose_the_leader(cluster) -> Admin:
    """Node 2 has 100 records and node 3 has 1,100. Neither has restarted, and only the dead node 1 is eligible."""
    first, second, third = cluster.brokers
    admin = Admin(cluster.binary, [first])
    admin("produce", "orders", "-p", "0", lines=RECORDS[:100])
    second.process.send_signal(signal.SIGSTOP)
    wait_isr(first, "orders", [1, 3])
    admin("produce", "orders", "-p", "0", lines=RECORDS[100:])
    admin("group", "reset", "billing", "--topic", "orders:0", "--to-latest", "--yes")
    third.process.send_signal(signal.SIGSTOP)
    wait_isr(first, "orders", [1])
    first.kill()
    for broker in (second, third):
        broker.process.send_signal(signal.SIGCONT)
    wait_live(second, [2, 3])
    return Admin(cluster.binary, [second, third])


def stray_offsets(broker) -> list[int]:
    return [offset for path in sorted(Path(broker.dir).glob("orders-0.*-stray/*.log")) for batch in batches(path)
            for offset in batch.offsets]


def elect_all(broker) -> dict:
    with broker.connect(timeout=120, user="admin") as client:
        return client.request("ElectLeaders", election_type=UNCLEAN, topic_partitions=None, timeout_ms=100000)


@pytest.mark.parametrize("layout", ["separate-mtls"])
def test_the_longest_live_log_wins(new_cluster) -> None:
    cluster = new_cluster(3, FAST)
    create(cluster)
    admin = lose_the_leader(cluster)
    steps = Procedure(cluster, SECTION)
    assert "orders" in steps.run("--unavailable").out
    plan = [line.split() for line in steps.run("--dry-run").out.splitlines()]
    assert plan[1:4] == [["orders", "0", "1", "-", "-", "-", "down"], ["orders", "0", "2", "0", "100", "1000", "candidate"],
                         ["orders", "0", "3", "0", "1100", "0", "chosen"]]

    assert "CLUSTER_AUTHORIZATION_FAILED" in Procedure(cluster, SECTION, user="stranger").execute(
        "kvorum leader elect --unclean --all --dry-run", "", "30s").err
    admin("acl", "allow", "User:app", "describe", "cluster")
    viewer = Procedure(cluster, SECTION, user="app")
    wait_until("a viewer sees the plan", lambda: viewer.run("--dry-run", code=None).code == 0)
    assert "Alter permission" in viewer.run("leader elect", code=None).err
    assert "nothing was changed" in steps.execute("kvorum leader elect --unclean orders", "no\n", "30s").err
    assert partitions(cluster.broker(2), "orders")[0]["leader_id"] == -1

    assert ["orders", "0", "3", "elected"] in [line.split() for line in steps.run("leader elect").out.splitlines()]
    assert admin.read("orders") == RECORDS
    assert admin.json("leader", "elect", "--unclean", "orders")["partitions"][0]["status"] == "not needed"
    cluster.broker(1).start()
    wait_isr(cluster.broker(2), "orders", [1, 2, 3])
    assert "no stray logs" in steps.run("stray ls").out


@pytest.mark.parametrize("layout", ["separate-plaintext"])
def test_a_named_replica_wins_and_the_others_keep_their_tails(new_cluster) -> None:
    cluster = new_cluster(3, FAST)
    create(cluster)
    admin = lose_the_leader(cluster)
    assert "node 1 is not running" in admin("leader", "elect", "--unclean", "orders", "--node", "1", "--yes", code=1)
    assert "node 7 is not a replica" in admin("leader", "elect", "--unclean", "orders", "--node", "7", "--yes", code=1)
    assert "--all" in admin("leader", "elect", "--unclean", "--yes", code=2)

    def affected_groups() -> list[dict]:
        return admin.json("leader", "elect", "--unclean", "orders:0", "--node", "2", "--dry-run")["partitions"][0]["groups_beyond_end"]
    assert wait_until("the coordinator has loaded", affected_groups, 60) == [{"group": "billing", "offset": 1100}]

    result = admin.json("leader", "elect", "--unclean", "--all", "--node", "2", "--yes")["partitions"]
    assert [(p["topic"], p["leader"], p["status"]) for p in result] == [("orders", 2, "elected")]
    cluster.broker(1).start()
    wait_isr(cluster.broker(2), "orders", [1, 2, 3])
    assert admin.read("orders") == RECORDS[:100]
    strays = admin.json("stray", "ls")["stray_logs"]
    assert [stray["node_id"] for stray in strays] == [1, 3]
    assert stray_offsets(cluster.broker(1)) == stray_offsets(cluster.broker(3)) == list(range(100, 1100))

    admin("stray", "restore", strays[1]["name"], "--as", "saved", "--yes")
    wait_until("the saved records are readable", lambda: admin.read("saved") == RECORDS[100:], 60)


@pytest.mark.parametrize("layout", ["separate-plaintext"])
def test_kafkas_request_elects_all_partitions(new_cluster) -> None:
    cluster = new_cluster(3, FAST)
    create(cluster, 20)
    admin = lose_the_leader(cluster)
    plan = admin("leader", "elect", "--unclean", "--all", "--dry-run")
    rows = [" ".join(line.split()) for line in plan.splitlines() if line.startswith("orders")]
    assert rows[2:] == ["orders 0 3 0 1100 0 chosen", "orders - - - - 0 19 partitions with equal replicas, except 19 that did not respond"]
    assert "rejoin" not in plan
    assert admin("leader", "elect", "--unclean", "orders", "--dry-run", "--no-headers").count("orders") == 60
    assert len(admin.json("leader", "elect", "--unclean", "orders", "--dry-run")["partitions"]) == 20
    results = admin("leader", "elect", "--unclean", "orders:" + ",".join(map(str, range(10, 20))), "--yes")
    assert results.split()[-7:] == ["orders", "-", "-", "elected", "in", "10", "partitions"]

    response = elect_all(cluster.broker(2))
    assert not errors(response)
    assert [(t["topic"], len(t["partition_result"])) for t in response["replica_election_results"]] == [("orders", 10)]
    assert [p["leader_id"] for p in partitions(cluster.broker(2), "orders") if p["partition_index"] == 0] == [3]
    assert admin.read("orders") == RECORDS
    assert elect_all(cluster.broker(2))["replica_election_results"] == []


@pytest.mark.long
@pytest.mark.parametrize("layout", ["separate-plaintext"])
@pytest.mark.parametrize("way", ["command", "request", "setting"])
def test_thousands_of_partitions(new_cluster, way: str) -> None:
    cluster = new_cluster(3, {"auto.leader.rebalance.enable": "false"})
    create(cluster, 2500)
    admin = lose_the_leader(cluster)
    if way == "command":
        result = admin.json("leader", "elect", "--unclean", "--all", "--yes")["partitions"]
        assert [p["status"] for p in result if p["topic"] == "orders"] == ["elected"] * 2500
    elif way == "request":
        assert not errors(elect_all(cluster.broker(2)))
    else:
        admin("topic", "alter", "orders", "-c", "unclean.leader.election.enable=true")
    wait_isr(cluster.broker(2), "orders", [2, 3])
    assert admin.read("orders", "-P", "0") == RECORDS
