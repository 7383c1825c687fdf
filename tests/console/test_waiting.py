"""The lag and the metrics tell the waiting records of a delayed topic from late ones."""
from datetime import UTC, datetime

from playwright.sync_api import expect
from served import ServedCluster, wait_for


def test_waiting_records_are_counted_and_shown():
    with ServedCluster().running() as c:
        c.admin("topic", "create", "retry", "-p", 1, "-c", "kvorum.delivery.delay.ms=3600000")
        c.produce("retry", [{"value": "later"}] * 5)
        c.commit("g", "retry", 1)
        assert c.api("lag")["groups"][0]["topics"] == [{"topic": "retry", "lag": 4, "waiting": 4, "lag_ms": 0, "stuck_partitions": 0}]
        series = 'kvorum_consumergroup_waiting_records{consumergroup="g",topic="retry"} 4\n'
        wait_for(lambda: any(series in c.get("/metrics", node=b.id).text for b in c.brokers), "the metric")
        assert len(c.api("records", topic="retry")["records"]) == 5
        c.admin("config", "set", "topic", "retry", "kvorum.delivery.delay.ms=1")
        wait_for(lambda: [(t["lag"], t["waiting"]) for t in c.api("lag")["groups"][0]["topics"]] == [(4, 0)], "late records")


def test_the_page_shows_the_delay_and_the_due_time(page):
    with ServedCluster(1).running() as c:
        c.admin("topic", "create", "retry", "-p", 1, "-c", "kvorum.delivery.delay.ms=3600000")
        c.produce("retry", [{"value": "later"}])
        due = datetime.fromtimestamp(c.api("records", topic="retry")["records"][0]["timestamp"] // 1000 + 3600, UTC)
        page.goto(c.url() + "/#/topics?name=retry")
        expect(page.locator(".record .due")).to_have_text(f"Due {due:%Y-%m-%d %H:%M:%S}")
        expect(page.get_by_text("after its append")).to_be_visible()
