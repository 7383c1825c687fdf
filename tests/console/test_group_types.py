"""The four types of group in the admin command, the metrics and the page."""
import contextlib
import json

import pytest
from confluent_kafka import AcknowledgeType, Consumer, ShareConsumer
from playwright.sync_api import expect
from served import MARKUP, PATIENCE, ServedCluster, wait_for

pytestmark = pytest.mark.xdist_group(__name__)


@pytest.fixture(scope="module")
def node():
    with ServedCluster(1, {"group.streams.initial.rebalance.delay.ms": 0}).running() as c:
        c.admin("topic", "create", "jobs", "-p", 1)
        c.produce("jobs", [{"value": str(i)} for i in range(10)], {"linger.ms": 60000})
        c.admin("config", "set", "group", "share", "share.auto.offset.reset=earliest")
        yield c


@contextlib.contextmanager
def member_that_finished_three_records(node, kind):
    """Yields the offset from which the group goes on."""
    config = {"bootstrap.servers": node.bootstrap(), "group.id": kind, "log_level": 0}
    if kind == "share":
        with ShareConsumer(config | {"share.acknowledgement.mode": "explicit"}) as consumer:
            consumer.subscribe(["jobs"])
            for record in wait_for(lambda: consumer.poll(1), "records"):
                consumer.acknowledge(record, AcknowledgeType.ACCEPT if record.offset() in (0, 4, 5) else AcknowledgeType.RELEASE)
            consumer.commit_sync(PATIENCE)
            yield 1
    else:
        with Consumer(config | {"group.protocol": kind, "auto.offset.reset": "earliest", "enable.auto.commit": False}) as consumer:
            consumer.subscribe(["jobs"])
            consumer.commit(consumer.consume(3, PATIENCE)[2], asynchronous=False)
            yield 3


@pytest.mark.parametrize("kind", ["classic", "consumer", "share"])
def test_group(node, page, kind):
    def describe():
        return json.loads(node.admin("group", "describe", kind, "-o", "json"))["groups"][0]

    def listed():
        return {g["group"]: g["type"] for g in node.api("groups")["groups"]}

    with member_that_finished_three_records(node, kind) as offset:
        group = wait_for(lambda: (g := describe())["state"] == "Stable" and g, "a stable group")
        assert (group["type"], listed()[kind], len(group["members"])) == (kind, kind, 1)
        assert [(p["committed"], p["lag"], p["members"]) for p in group["partitions"]] == [(offset, 7, 1)]
        reason = group["last_rebalance"]["reason"]
        assert reason in node.admin("group", "describe", kind)

        metrics = wait_for(lambda: "scrape_complete 1" in (text := node.get("/metrics").text) and text, "a whole scrape")
        assert f'lag_sum{{consumergroup="{kind}",topic="jobs"}} 7' in metrics
        assert f'info{{consumergroup="{kind}",type="{kind}",state="Stable"}} 1' in metrics
        assert f'timestamp_seconds{{consumergroup="{kind}",reason="{reason}"}}' in metrics

        page.goto(f"{node.url()}/#/groups?name={kind}")
        expect(page.get_by_text("Last rebalance")).to_contain_text(reason)
        expect(page.locator("tbody td:last-child").first).to_have_text("7")

    wait_for(lambda: describe()["state"] == "Empty", "an empty group")
    assert describe()["last_rebalance"]["reason"] != reason
    node.admin("group", "reset", kind, "--to-offset", 8, "--yes")
    assert describe()["total_lag"] == 2
    node.admin("group", "rm", kind, "--yes")
    assert kind not in listed()


def test_a_queue_without_workers_is_stuck(node, page):
    node.admin("config", "set", "group", "stopped", "share.auto.offset.reset=earliest")
    with ShareConsumer({"bootstrap.servers": node.bootstrap(), "group.id": "stopped", "share.acknowledgement.mode": "explicit"}) as consumer:
        consumer.subscribe(["jobs"])
        for record in wait_for(lambda: consumer.poll(1), "records"):
            consumer.acknowledge(record, AcknowledgeType.RELEASE if record.offset() == 4 else AcknowledgeType.ACCEPT)
        consumer.commit_sync(PATIENCE)
    series = 'kvorum_consumergroup_stuck_seconds{consumergroup="stopped",topic="jobs",partition="0",offset="4"'
    wait_for(lambda: series in node.get("/metrics", stuck_after="1s").text, "the series of the alert")
    assert series not in node.get("/metrics", stuck_after="1h").text
    page.goto(f"{node.url()}/#/groups?name=stopped&stuck_after=1s")
    expect(page.locator(".notice.bad")).to_contain_text("jobs-0 has been stuck at offset 4")


def test_the_page_of_a_streams_group(node, page):
    """The member is a bare heartbeat, because only the Java client has the protocol."""
    join = {"group_id": "app", "member_id": "m", "rebalance_timeout_ms": 60000, "process_id": MARKUP, "client_tags": [],
            "topology": {"subtopologies": [{"subtopology_id": "0", "source_topics": ["jobs"]}]},
            "user_endpoint": {"host": MARKUP, "port": 80}, "active_tasks": [], "standby_tasks": [], "warmup_tasks": []}
    with node.broker(1).connect() as client:
        client.request("FindCoordinator", coordinator_keys=["app"])
        wait_for(lambda: client.request("StreamsGroupHeartbeat", **join)["active_tasks"], "a task")
    page.goto(f"{node.url()}/#/topics?name=jobs&tab=consumers")
    cells = page.get_by_role("row", name="app streams").locator("td")
    expect(cells.last).to_have_text("–")  # the group has committed nothing
    cells.get_by_role("link").click()
    expect(page.locator(".tiles")).to_contain_text("Total lag–")
    expect(page.get_by_role("region", name="Tasks").locator("td")).to_have_text(["m", MARKUP, f"{MARKUP}:80", "0_0", ""])
