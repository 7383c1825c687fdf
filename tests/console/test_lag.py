"""Lag and record counts: with 10,000 groups, on a topic's page, and when they are unknown."""
import contextlib
import re
import struct

import pytest
import wire
from playwright.sync_api import expect
from served import MARKUP, ServedCluster, wait_for

pytestmark = pytest.mark.xdist_group(__name__)

GROUPS = 10_000
CONNECTIONS = 200  # concurrent commits share a sync


@pytest.fixture
def crowded():
    """Each of the six partitions of clicks has ten records."""
    with ServedCluster(settings={"broker.session.timeout.ms": 30000, "auto.leader.rebalance.enable": "false"}).running() as c:
        c.admin("topic", "create", "clicks", "-p", 6)
        c.admin("topic", "create", "users", "-p", 3, "--config", "cleanup.policy=compact")
        c.produce("clicks", [{"value": "click", "partition": i % 6} for i in range(60)])
        c.produce("users", [{"key": str(i), "value": "user", "partition": i % 3} for i in range(12)])
        c.commit(MARKUP, "users", 1)
        c.commit(MARKUP, "clicks", 0)
        yield c


def commit(cluster, offsets):
    """Commits each group's offset in all partitions of clicks. The schema codec would take too long."""
    def coordinator(group):
        code = 0
        for character in group:
            code = (31 * code + ord(character)) % 2**32
        return leaders[min(code, 2**32 - code) % len(leaders)]

    leaders = [p["leader"] for p in cluster.api("topic", name="__consumer_offsets")["topics"][0]["partitions"]]
    for broker in cluster.brokers:
        groups = [group for group in offsets if coordinator(group) == broker.id]
        with contextlib.ExitStack() as stack:
            connections = [stack.enter_context(wire.Connection(broker.port, 90)) for _ in range(CONNECTIONS)]
            for at in range(0, len(groups), CONNECTIONS):
                turn = list(zip(connections, groups[at:at + CONNECTIONS]))
                for connection, group in turn:
                    partitions = wire.array([struct.pack(">iqh", p, offsets[group], 0) for p in range(6)])
                    connection.send(wire.OFFSET_COMMIT, 2, wire.string(group) + struct.pack(">ihq", -1, 0, -1)
                                    + wire.array([wire.string("clicks") + partitions]))
                errors = {bytes(connection.receive().data[-2:]) for connection, _ in turn}
                assert errors == {b"\0\0"}


def test_a_topic_shows_its_size_and_consumers(page, crowded):
    page.goto(f"{crowded.url()}/#/topics")
    for topic, policy, records in ("clicks", "delete", "60"), ("users", "compact", "≤ 12"):
        cells = page.get_by_role("row", name=topic).locator("td")
        expect(cells.nth(2)).to_have_text(policy)
        expect(cells.nth(7)).to_have_text(records)
    page.get_by_role("link", name="users").click()
    expect(page.get_by_role("region", name="Summary")).to_contain_text(re.compile(r"records≤ 12Size of all replicas[1-9][\d.]* k?B"))
    page.get_by_role("link", name="Consumers").click()
    expect(page.locator("tbody td:is(:first-child, :last-child)")).to_have_text([MARKUP, "9"])


def test_lag_is_complete_with_10000_groups(crowded):
    offsets = {f"group-{i}": i % 11 for i in range(GROUPS)}
    commit(crowded, offsets)
    expected = {group: 6 * (10 - offset) for group, offset in offsets.items()}

    lag = wait_for(lambda: (result := crowded.api("lag"))["complete"] and result, "the whole lag")
    assert {g["group"]: g["topics"][0]["lag"] for g in lag["groups"] if g["group"] != MARKUP} == expected
    assert [g["group"] for g in crowded.api("lag", topic="users")["groups"]] == [MARKUP]

    scrapes = "".join(wait_for(lambda b=b: "\nkvorum_consumergroup_scrape_complete 1" in (text := crowded.get("/metrics", node=b.id).text)
                               and text, "a whole scrape") for b in crowded.brokers)
    sums = re.findall(r'^kafka_consumergroup_lag_sum{consumergroup="(group-\d+)",topic="clicks"} (\d+)$', scrapes, re.MULTILINE)
    assert sorted((group, int(value)) for group, value in sums) == sorted(expected.items())
    assert scrapes.count('\nkafka_consumergroup_lag{consumergroup="group-') == 6 * GROUPS


def test_unknown_values_are_dashes(page, crowded):
    crowded.admin("topic", "create", "lonely", "-p", 3, "-r", 1)
    crowded.produce("lonely", [{"value": "x", "partition": p} for p in range(3)])
    crowded.commit("reader", "lonely", 0)
    crowded.broker(3).kill()
    page.goto(f"{crowded.url()}/#/groups?name=reader")
    expect(page.locator(".tiles")).to_contain_text("Total lag–")
    page.goto(f"{crowded.url()}/#/topics?name=lonely")
    expect(page.get_by_role("region", name="Summary")).to_contain_text("records–Size of all replicas≥")
    page.goto(f"{crowded.url()}/#/topics?name=clicks&tab=partitions")
    expect(page.get_by_text("Node 3 offline")).to_have_count(6)
    page.goto(f"{crowded.url()}/#/groups")
    expect(page.locator(".tiles dd")).to_have_text(["–"] * 4)

    crowded.broker(2).kill()
    page.reload()
    # Whether the last node can still list its own groups depends on what it had replicated.
    expect(page.locator(".tiles, [role=alert]")).to_contain_text(re.compile("Total lag–|Not available"))
    expect(page.get_by_text("Start one with")).to_have_count(0)


def test_waiting_records_show_beside_the_lag(page):
    with ServedCluster(1).running() as c:
        c.admin("topic", "create", "orders", "-p", 1)
        c.admin("topic", "create", "retries", "-p", 1, "--config", "kvorum.delivery.delay.ms=3600000")
        for topic, count in ("orders", 2), ("retries", 3):
            c.produce(topic, [{"value": "v"}] * count)
            c.commit("billing", topic, 0)
        page.goto(f"{c.url()}/#/groups")
        expect(page.locator(".tiles")).to_contain_text("Total lag5 (3 waiting)")
        expect(page.locator("td:nth-last-child(2)")).to_have_text("5 (3 waiting)")
        page.get_by_role("link", name="billing").click()
        expect(page.get_by_role("region", name="Offsets").locator("td:last-child")).to_have_text(["2", "3 (3 waiting)"])
        expect(page.locator(".tiles")).to_contain_text("Total lag5 (3 waiting)")
        page.get_by_role("link", name="retries").click()
        expect(page.locator(".record")).to_have_count(3)
