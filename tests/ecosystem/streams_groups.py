"""Kafka Streams: the word count example with both group protocols, and Kafka's tool for streams groups."""
import contextlib
import json
from functools import partial

import wire
from brokers import Cluster
from contract import Client, require
from engines import EXAMPLES, running_counts, sentence, start_streams
from group_tools import row
from jvm import TOOLS, Tools, has
from pipeline import Pipeline, Reader, feed_topic
from schema_client import Client as Connection
from testbed import GROUP, PARTITIONS, Application, Testbed, output

NAME = "word-count"
SETTINGS = {"group.streams.session.timeout.ms": 10000, "group.streams.min.session.timeout.ms": 10000,
            "group.streams.heartbeat.interval.ms": 1000, "group.streams.min.heartbeat.interval.ms": 1000,
            "group.streams.initial.rebalance.delay.ms": 0}


def ask(bed: Testbed, cluster: Cluster, api: str, **fields: object) -> dict | None:
    """The response of the group's coordinator, or None if it is unreachable."""
    with contextlib.suppress(OSError, wire.Closed), Connection(bed.coordinator(cluster, GROUP, NAME).port) as connection:
        return connection.request(api, **fields)
    return None


def start(bed: Testbed, java: list[str], cluster: Cluster, state: str, port: int) -> Application:
    return bed.application(lambda: [
        "env", f"KVORUM_BOOTSTRAP={cluster.bootstrap()}", *java, "WordCount", "group.protocol=streams",
        f"state.dir={bed.dir / state}", f"application.server=localhost:{port}", "transaction.timeout.ms=15000"])


def stop(bed: Testbed, application: Application) -> None:
    bed.checks.remove(application.check)
    application.kill()


def wait_stable(bed: Testbed, cluster: Cluster, instances: int) -> None:
    """Until each instance has active tasks and, if there are two, a standby of the other's stateful ones."""
    def stable() -> bool:
        response = ask(bed, cluster, "StreamsGroupDescribe", group_ids=[NAME])
        group = response["groups"][0] if response else {"group_state": "", "members": []}
        assignments = [member["assignment"] for member in group["members"]]
        standbys = sum(len(tasks["partitions"]) for a in assignments for tasks in a["standby_tasks"])
        return (group["group_state"] == "Stable" and len(assignments) == instances
                and all(a["active_tasks"] for a in assignments) and standbys == PARTITIONS * (instances - 1))
    bed.wait(f"a stable group of {instances}", stable)


def remove_classic_member(bed: Testbed, cluster: Cluster) -> None:
    def empty() -> bool:
        ask(bed, cluster, "LeaveGroup", group_id=NAME, members=[{"member_id": "", "group_instance_id": "only-1"}])
        response = ask(bed, cluster, "DescribeGroups", groups=[NAME])
        return bool(response) and response["groups"][0]["group_state"] == "Empty"
    bed.wait("an empty group", empty)


def check_admin_command(bed: Testbed, cluster: Cluster) -> None:
    describe = partial(output, bed.binary, "group", "describe", NAME, "-b", cluster.bootstrap())
    group, = json.loads(describe("-o", "json"))["groups"]
    tasks = sorted(task for member in group["members"] for task in member["active_tasks"])
    require(group["type"] == "streams" and tasks == [f"{s}_{p}" for s in range(2) for p in range(PARTITIONS)], str(group))
    require(sorted(member["endpoint"] for member in group["members"]) == ["localhost:1", "localhost:2"], str(group))
    require(len(group["partitions"]) == 2 * PARTITIONS and all(p["member_id"] for p in group["partitions"]), str(group))
    has(describe(), row(r"\S+", r"\S+", "localhost:2", r"\d_\d(,\d_\d)+", r"1_\d(,1_\d)*"))


def kills(bed: Testbed) -> str:
    java = bed.java(EXAMPLES / "streams")
    cluster = bed.cluster(settings=SETTINGS)
    bed.create(cluster, "word-counts")
    feeder = feed_topic(bed, cluster, "lines", sentence)
    classic = start_streams(bed, java, cluster)
    pipeline = Pipeline(bed, cluster, feeder, classic, Reader(bed, cluster, "word-counts").values, running_counts)
    pipeline.kill_each()

    # The application changes its protocol. The first instance keeps the state directory.
    stop(bed, classic)
    remove_classic_member(bed, cluster)
    bed.configure_group(cluster, NAME, {"streams.num.standby.replicas": "1"})
    first = start(bed, java, cluster, "kafka-streams", 1)
    start(bed, java, cluster, "second", 2)
    wait_stable(bed, cluster, 2)
    pipeline.progress("with the streams protocol")
    if bed.binary:
        check_admin_command(bed, cluster)
    pipeline.kill_broker(bed.coordinator(cluster, GROUP, NAME))

    # The next coordinator has to notice that the instance is gone.
    stop(bed, first)
    pipeline.kill_broker(bed.coordinator(cluster, GROUP, NAME))
    wait_stable(bed, cluster, 1)
    start(bed, java, cluster, "kafka-streams", 1)
    wait_stable(bed, cluster, 2)
    pipeline.progress("after the instance returned")
    return pipeline.verify("word-counts")


def tool(bed: Testbed) -> str:
    Client("java", bed.logs).setup()
    java = bed.java(EXAMPLES / "streams")
    cluster = bed.cluster(settings=SETTINGS)
    bed.create(cluster, "word-counts")
    feeder = feed_topic(bed, cluster, "lines", sentence)
    application = start(bed, java, cluster, "state", 1)
    Pipeline(bed, cluster, feeder, application, Reader(bed, cluster, "word-counts").values, running_counts).finish()
    tools = Tools(cluster, bed.logs)
    run = partial(tools.run, TOOLS + "streams.StreamsGroupCommand")
    group = partial(run, "--group", NAME)
    has(run("--list", "--state"), row(NAME, "Stable"))
    has(group("--describe"), row(NAME, "lines", 0, r"\d+"))
    has(group("--describe", "--members"), r"ACTIVE: 0:\[0,1,2\]; 1:\[0,1,2\]")
    stop(bed, application)
    bed.wait("an empty group", lambda: ask(bed, cluster, "StreamsGroupDescribe", group_ids=[NAME])["groups"][0]["members"] == [])
    has(group("--reset-offsets", "--input-topic", "lines", "--to-earliest", "--execute"), row(NAME, "lines", 0, 0))
    has(group("--delete", "--delete-all-internal-topics"), "was successful")
    require(f"{NAME}-" not in (topics := tools.topics("--list")), topics)
    return "list, describe, reset-offsets, delete"
