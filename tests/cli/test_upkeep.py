"""Trimming, sizes, a group's offsets, one leader and altering several topics, with separate controllers, TLS and ACLs."""
import json
import shlex

import pytest
from load import wait_until
from schema_client import errors


def result(sh, line):
    return json.loads(sh.out(f"kvorum {line} -o json"))


def partitions(sh, topic):
    return result(sh, f"topic describe {topic}")["topics"][0]["partitions"]


def starts(sh, topic):
    return [p["log_start"] for p in partitions(sh, topic)]


def fails(sh, line, code, message):
    got = sh.run(f"kvorum {line}")
    sh.check(f"{line} exits with {code}", got[0] == code and message in got[2], got)


def trim(sh, app):
    for partition, count in enumerate((10, 10, 4)):
        sh.out(f"kvorum produce orders -p {partition}", b"old\n" * count)
    plan = result(sh, "topic trim orders --before-offset -5 --dry-run")
    sh.equal("the plan", (plan["applied"], [(p["to"], p["status"]) for p in plan["partitions"]]),
             (False, [(5, "planned"), (5, "planned"), (0, "not needed")]))
    fails(sh, "topic trim orders --before-offset 2", 2, "up to 6 records from 3 partitions")
    fails(sh, "topic trim orders --before-offset 5 --yes", 1, "orders-2: it ends at offset 4")
    fails(sh, "topic trim orders --yes", 2, "--before-offset or --before-time")
    fails(sh, "topic trim orders --before-time yesterday --yes", 2, "is not a time")
    fails(sh, "topic trim orders:3 --before-offset 1 --yes", 3, "Its last partition is 2")
    fails(sh, "topic trim ordres --before-offset 1 --yes", 3, 'Did you mean "orders"?')
    fails(sh, f"topic trim orders --before-offset 1 --yes {app}", 5, "TOPIC_AUTHORIZATION_FAILED")
    sh.equal("plans and refusals delete nothing", starts(sh, "orders"), [0, 0, 0])

    sh.out("kvorum acl allow User:app delete topic:orders")
    wait_until("the ACL", lambda: sh.run(f"kvorum topic trim orders:0,1 --before-offset 3 --yes {app}")[0] == 0)
    sh.equal("by offset", starts(sh, "orders"), [3, 3, 0])
    sh.out("kvorum produce orders -p 0", b"new\n")
    time_ms = max(record["timestamp"] for record in sh.records("orders"))
    done = result(sh, f"topic trim orders --before-time {time_ms} --yes")
    sh.equal("by time", (done["applied"], [p["status"] for p in done["partitions"]], starts(sh, "orders")), (True, ["done"] * 3, [10, 10, 4]))
    sh.expect("kvorum consume orders -e", "new\n")
    sh.out("kvorum topic trim orders --before-offset end --yes")
    sh.expect("kvorum consume orders -e", "")
    sh.out("kvorum produce prices -K :", b"a:1\n")
    for flag in "--yes", "--dry-run":
        fails(sh, f"topic trim prices --before-offset end {flag}", 1, "cleanup.policy lacks delete")


def sizes(sh, app):
    sh.out("kvorum produce orders -p 1", b"x" * 50_000)
    rows = result(sh, "topic sizes orders")["partitions"]
    size = partitions(sh, "orders")[1]["size_bytes"]
    sh.equal("the largest comes first, with its replicas", (len(rows), rows[0]["partition"], rows[0]["size_bytes"], rows[0]["total_bytes"],
             [r["size_bytes"] for r in rows[0]["replicas"]], size > 50_000), (3, 1, size, 3 * size, [size] * 3, True))
    node = partitions(sh, "prices")[0]["leader"]
    sh.equal("--node", ["prices" in sh.out(f"kvorum topic sizes --node {n}") for n in (node, node % 3 + 1)], [True, False])
    fails(sh, "topic sizes ordres", 3, "does not exist")
    fails(sh, f"topic sizes {app}", 5, "CLUSTER_AUTHORIZATION_FAILED")


def offsets(sh, app):
    def committed():
        return [(p["topic"], p["partition"]) for p in result(sh, "group describe billing")["groups"][0]["partitions"] if p["committed"] is not None]
    reset = "group reset billing --topic orders --topic prices --to-latest --timeout 30s"
    fails(sh, reset, 0, 'group "billing" does not exist, so --yes creates it')
    fails(sh, f"{reset} --yes", 0, 'created group "billing"')
    member = sh.start("kvorum consume prices -G billing")
    member.stderr.readline()
    fails(sh, "group rm-offsets billing prices --yes", 1, "GROUP_SUBSCRIBED_TO_TOPIC")
    fails(sh, "group rm-offsets billing orders", 2, "offsets for 3 partitions")
    fails(sh, f"group rm-offsets billing orders --yes {app}", 5, "GROUP_AUTHORIZATION_FAILED")
    fails(sh, "group rm-offsets biling orders --yes", 3, 'Did you mean "billing"?')
    sh.equal("a dry run", (result(sh, "group rm-offsets billing orders --dry-run")["applied"], len(committed())), (False, 4))
    sh.equal("one partition", result(sh, "group rm-offsets billing orders:2 --yes")["partitions"],
             [{"topic": "orders", "partition": 2, "committed": 4, "status": "deleted"}])
    sh.equal("the other offsets stay", committed(), [("orders", 0), ("orders", 1), ("prices", 0)])
    sh.out("kvorum group rm-offsets billing orders --yes")
    sh.equal("a topic, while the group reads another", committed(), [("prices", 0)])
    fails(sh, "group rm-offsets billing orders --yes", 3, "has no offsets")
    member.terminate()
    fails(sh, "topic trim __consumer_offsets --before-offset end --yes", 1, "internal topic")


def share_offsets(sh, app):
    topics = [{"topic_name": name, "partitions": [{"partition_index": 0, "start_offset": 1}]} for name in ("orders", "prices")]

    def create():
        return any(not errors(broker.connect(user="admin").request("AlterShareGroupOffsets", group_id="jobs", topics=topics))
                   for broker in sh.cluster.brokers)
    wait_until("a share group", create, pause=0.2)
    fails(sh, f"group rm-offsets jobs orders --yes {app}", 5, "GROUP_AUTHORIZATION_FAILED")
    fails(sh, "group rm-offsets jobs orders:0 --yes", 2, "only for whole topics")
    sh.out("kvorum group rm-offsets jobs orders --yes")
    sh.equal("a share group's topic", [p["topic"] for p in result(sh, "group describe jobs")["groups"][0]["partitions"]], ["prices"])


def leader(sh, app):
    first, second, third = partitions(sh, "orders")[0]["replicas"]
    sh.equal("a dry run", result(sh, f"leader move orders:0 --to {third} --dry-run")["status"], "planned")
    fails(sh, f"leader move orders:0 --to {third} {app}", 5, "CLUSTER_AUTHORIZATION_FAILED")
    fails(sh, f"leader move orders --to {third}", 2, "name one partition")
    fails(sh, "leader move orders:0 --to 9", 3, "has no replica")
    moved = result(sh, f"leader move orders:0 --to {third}")
    sh.equal("moved", (moved["status"], moved["from"], moved["replicas"]), ("moved", first, [third, first, second]))
    sh.out("kvorum leader elect")
    sh.equal("it stays the leader", partitions(sh, "orders")[0]["leader"], third)
    sh.equal("again", result(sh, f"leader move orders:0 --to {third}")["status"], "not needed")


def alter(sh, app):
    def shapes():
        return {t["name"]: (t["partitions"], t["replication_factor"]) for t in result(sh, "topic ls --internal")["topics"]}

    def becomes(name, expected):
        wait_until(name, lambda: shapes() == expected)
    sh.out("kvorum topic create a b -p 1 -r 1")
    fails(sh, "topic alter -p 2", 2, "either topics or --all")
    fails(sh, "topic alter a missing -p 5", 3, '"missing" does not exist')
    fails(sh, "topic alter --all -p 5", 2, "This changes 4 topics")
    sh.out("kvorum topic alter a b -p 2")
    code, out, _ = sh.run(f"kvorum topic alter orders prices -c retention.ms=86400000 -o json {app}")
    sh.equal("one topic is denied", (code, [t["status"] for t in json.loads(out)["topics"]]), (5, ["failed", "altered"]))
    sh.equal("--all skips what has enough partitions", [t["topic"] for t in result(sh, "topic alter --all -p 2 --yes")["topics"]], ["prices"])
    sh.out("kvorum topic alter a b -r 3 --yes")
    becomes("several factors", {"__consumer_offsets": (1, 3), "a": (2, 3), "b": (2, 3), "orders": (3, 3), "prices": (2, 1)})
    sh.out("kvorum topic alter --all -r 2 --yes")
    becomes("--all never lowers an internal topic", {"__consumer_offsets": (1, 3), "a": (2, 2), "b": (2, 2), "orders": (3, 2), "prices": (2, 2)})


@pytest.mark.layouts(["separate-mtls"])
def test_upkeep(new_shell):
    sh = new_shell(3, {"offsets.topic.num.partitions": 1}, start=False)  # the bench would give `app` all rights
    sh.env["KVORUM_COMMAND_CONFIG"] = sh.cluster.credentials.command_flags()[1]
    app = shlex.join(sh.cluster.admin_flags(user="app"))
    sh.cluster.start()
    sh.out("kvorum health --wait --timeout 30s")
    wait_until("three brokers", lambda: sh.run("kvorum topic create orders -p 3 -r 3")[0] == 0)
    sh.out("kvorum topic create prices -p 1 -r 1 -c cleanup.policy=compact")
    sh.out("kvorum acl allow User:app describe 'topic:*' group:billing")
    sh.out("kvorum acl allow User:app alter-configs topic:prices")
    for step in trim, sizes, offsets, leader, alter, share_offsets:
        step(sh, app)
