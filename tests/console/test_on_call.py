"""The stuck consumer and the flooding client, in the metrics and on the page."""
import re
import time

import pytest
import wire
from confluent_kafka import Consumer, TopicPartition
from playwright.sync_api import expect
from served import MARKUP, ServedCluster, dialog_for, submit, wait_for

pytestmark = pytest.mark.xdist_group(__name__)


@pytest.fixture(scope="module")
def stuck():
    """The member of billing stays at offset 7 of orders-1, which is two hours old."""
    with ServedCluster(1, {"kvorum.http.changes.enable": "true"}).running() as c:
        c.admin("topic", "create", "orders", "-p", 2)
        c.produce("orders", [{"value": f'{{"name": "Zo\\u00eb {i}"}}', "partition": 1, "timestamp": int(time.time() - 7200) * 1000} for i in range(10)])
        member = Consumer({"bootstrap.servers": c.bootstrap(), "group.id": "billing", "client.id": MARKUP, "enable.auto.commit": False,
                           "max.poll.interval.ms": 3600000, "log_level": 0})
        member.subscribe(["orders"])
        wait_for(lambda: member.poll(0.1) is None and member.assignment(), "an assignment")
        member.commit(offsets=[TopicPartition("orders", 0, 0), TopicPartition("orders", 1, 7)], asynchronous=False)
        yield c
        member.close()


def test_metrics_name_the_stuck_partition(stuck):
    text = wait_for(lambda: "_stuck_seconds{" in (found := stuck.get("/metrics", stuck_after="1ms").text) and found, "the stuck partition")
    assert re.search(r'^kvorum_consumergroup_stuck_seconds{consumergroup="billing",topic="orders",partition="1",offset="7",client_id="<img', text, re.MULTILINE)
    assert int(re.search(r'^kvorum_consumergroup_lag_seconds{consumergroup="billing",topic="orders"} (\d+)', text, re.MULTILINE)[1]) // 3600 == 2
    assert "\nkvorum_consumergroup_unknown_ages 0\n" in text
    assert "_stuck_seconds{" not in stuck.get("/metrics", stuck_after="1h").text
    assert stuck.get("/metrics", stuck_after="soon").status == 400


def test_the_search_finds_escaped_text(stuck):
    assert [r["offset"] for r in stuck.api("search", topic="orders", text="Zoë 7")["records"]] == [7]


def test_the_page_leads_to_the_blocking_record(stuck, page):
    page.goto(f"{stuck.url()}/#/groups?stuck_after=1ms")
    expect(page.get_by_role("row", name="billing")).to_contain_text(re.compile("Stuck.*2 h"))
    expect(page.locator(".notice.bad")).to_contain_text(f"Its member is {MARKUP} at 127.0.0.1")
    page.get_by_role("link", name="Show the record").click()
    expect(page.locator("main")).to_contain_text(re.compile(r"Zo(ë|\\u00eb) 7"))

    page.goto(f"{stuck.url()}/#/groups?name=billing&stuck_after=1ms")
    expect(page.locator(".notice.bad")).to_contain_text("orders-1 has been stuck at offset 7")
    dialog = dialog_for(page, "Reset offsets")
    submit(dialog, "Preview")
    expect(dialog).to_contain_text(re.compile("The group has members.*read 7 offsets again"))
    expect(dialog.get_by_role("button", name="Reset", exact=True)).to_be_disabled()


def test_many_topics_leave_age_and_lag_in_view(stuck, page):
    topics = [f"warehouse-inventory-adjustments-{i}" for i in range(9)]
    stuck.admin("topic", "create", *topics, "-p", 1)
    for topic in topics:
        stuck.commit("wide", topic, 0)
    page.set_viewport_size({"width": 1360, "height": 800})
    page.goto(f"{stuck.url()}/#/groups")
    expect(page.get_by_role("row", name="wide")).to_contain_text(topics[-1])
    for title in "Oldest unread", "Lag":
        expect(page.get_by_role("columnheader", name=title)).to_be_in_viewport(ratio=1)


def test_the_page_slows_and_disconnects_the_busiest_client(stuck, page):
    stuck.admin("topic", "create", "flood", "-p", 1)
    batch = wire.batch([b"x" * 200_000])
    with wire.Connection(stuck.broker(1).port, 90) as flooder:
        flooder.client_id = "backfill job"
        page.goto(stuck.url())
        page.get_by_role("link", name="Clients").click()

        def is_offered():
            flooder.produce("flood", 0, batch)
            page.wait_for_timeout(100)
            return "To slow the busiest: kvorum quota set user:ANONYMOUS 'client:backfill job' produce=" in page.locator("main").inner_text()
        wait_for(is_offered, "the quota command")
        expect(page.locator("tbody tr").first).to_contain_text(re.compile("ANONYMOUSbackfill job1.*127.0.0.1flood"))
        expect(page.get_by_role("row", name=MARKUP)).to_be_visible()
        submit(dialog_for(page, "Slow user:ANONYMOUS client:backfill job"), "Set the quota")
        expect(page.locator(".toast")).to_contain_text("Saved the quota")
        assert [q["client_id"] for q in stuck.api("quotas")["quotas"]] == ["backfill job"]
        submit(dialog_for(page, "Disconnect user:ANONYMOUS client:backfill job"), "Disconnect")
        expect(page.locator(".toast")).to_contain_text("Closed 1 connection.")
        assert flooder.closed(90)
