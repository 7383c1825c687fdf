"""Pages of records against a model, and filters by a JSON field."""
import json
import random

import pytest
from playwright.sync_api import expect
from served import PATIENCE, ServedCluster, wait_for

pytestmark = pytest.mark.xdist_group(__name__)


@pytest.fixture(scope="module")
def node():
    with ServedCluster(1, {"log.retention.ms": -1, "log.cleaner.backoff.ms": 100}).running() as c:
        yield c


def values(page):
    return page.locator(".record td:nth-child(5)")


def write(node, topic, partitions, config=None):
    """Record i has the value i and the time i + 1."""
    node.admin("topic", "create", topic, "-p", max(partitions) + 1)
    node.produce(topic, [{"value": str(i), "partition": p, "timestamp": i + 1} for i, p in enumerate(partitions)], config)


def pages(node, topic, start, limit):
    params = {"topic": topic, "from": start, "limit": limit}
    bound, edge = ("end", "begin") if start == "newest" else ("begin", "end")
    while (page := node.api("records", **params))["records"]:
        assert (page["errors"], page["partitions_omitted"]) == ([], 0)
        yield sorted((int(r["value"]) for r in page["records"]), reverse=start == "newest")
        params[bound] = ",".join(f"{p['partition']}:{p[edge]}" for p in page["partitions"])


def check_pages(node, topic, expected, limit):
    for start, order in ("oldest", expected), ("newest", expected[::-1]):
        assert list(pages(node, topic, start, limit)) == [order[i:i + limit] for i in range(0, len(order), limit)]


def test_the_newest_page_has_the_newest_records(page, node):
    write(node, "wide", [*range(64)] * 20 + [60])
    page.goto(f"{node.url()}/#/topics?name=wide")
    expect(values(page)).to_have_count(50)
    assert values(page).all_inner_texts() == [str(1280 - i) for i in range(50)]
    for button, first in ("Older", 1230), ("Newer", 1280):
        page.get_by_role("button", name=button).click()
        expect(values(page)).to_have_text([str(first - i) for i in range(50)])
    expect(page.get_by_role("button", name="Newer")).to_be_disabled()


@pytest.mark.parametrize(("partitions", "batch", "limit"), [(12, 1, 17), (3, 1000, 50), (300, 5, 200)])
def test_pages_follow_the_time_through_bursts(node, partitions, batch, limit):
    rng = random.Random(partitions)
    chosen = [*range(partitions), *(p for _ in range(20) for p in [rng.randrange(partitions)] * rng.choice([1, 2, 60]))]
    write(node, f"bursts-{partitions}", chosen, {"batch.num.messages": batch, "compression.type": "lz4"})
    check_pages(node, f"bursts-{partitions}", [*range(len(chosen))], limit)


def test_pages_are_full_between_transaction_markers(node):
    node.admin("topic", "create", "marked", "-p", 2)
    producer = node.producer({"transactional.id": "marked"})
    producer.init_transactions(PATIENCE)
    producer.list_topics("marked", PATIENCE)
    for i in range(12):
        producer.begin_transaction()
        producer.produce("marked", str(i), partition=i // 9, timestamp=i + 1)
        producer.commit_transaction(PATIENCE)
    check_pages(node, "marked", [*range(12)], 5)


def test_pages_cross_a_compacted_gap(node):
    node.admin("topic", "create", "gap", "-p", 1, "-c", "cleanup.policy=compact", "-c", "segment.ms=100", "-c", "min.cleanable.dirty.ratio=0")
    node.produce("gap", [{"key": str(min(i, 2000)), "value": str(i).ljust(1000 * (i < 2000))} for i in range(7000)], {"batch.num.messages": 20})

    def compacted():
        node.produce("gap", [{"key": "roll", "value": "-1"}])
        return node.api("records", topic="gap", offset=2000, limit=1)["records"][0]["offset"] == 6999
    wait_for(compacted, "compaction")
    for params in {"end": "0:7000"}, {"offset": 1996}:
        assert [r["offset"] for r in node.api("records", topic="gap", limit=5, **params)["records"]] == [1996, 1997, 1998, 1999, 6999]


@pytest.fixture(scope="module")
def shop(node):
    node.produce("shop", [{"partition": 0, "key": json.dumps({"n": i}), "value": v} for i, v in enumerate([
        '{"id": 9007199254740993, "to": {"city": "New York"}, "total": 19.99, "paid": true, "items": [{"n": 7}, {"n": 8}], "a.b": ""}',
        '{"id": 9007199254740992, "to": {"city": "Москва"}, "total": "100.50", "paid": "true", "coupon": null, "tags": ["x", "ΟΔΟΣ"]}',
        '{"id": "123456789012345678901234567890", "huge": 123456789012345678901234567890, "total": 5, "coupon": "Việt", "day": "2026-02-01"}',
        "total = 5", None, "[" * 100000])])
    return lambda **params: node.get("/api/v1/search", topic="shop", offset=0, **params)


def test_conditions(shop):
    for text, offsets in {
        "id = 9007199254740993": [0], "id=123456789012345678901234567891": [], "id == 123456789012345678901234567890": [2],
        'to.city = "New York"': [0], "$.to.city != 'New York'": [1], ".to.city ~ моск": [1], "to.city = New": [], "city": [],
        "total = 19.99": [0], "total > 19.99": [1], "total <= 19.99": [0, 2], 'total = "5"': [], "total>=5 AND total<20 && paid": [0],
        "paid = true": [0, 1], 'paid = "true"': [1], "coupon": [2], "coupon = null": [1], "coupon != null": [2], "day > 2026-01-31": [2],
        "items.n = 8": [0], "items[0].n = 8": [], "items[1].n = 8": [0], "tags = x": [1], '"a.b" = ""': [0], "n = 4": [4],
    }.items():
        assert [r["offset"] for r in shop(match="field", text=text).json()["records"]] == offsets, text
    assert shop(match="field", text="n = 4", **{"in": "value"}).json()["records"] == []


def test_numbers_compare_exactly(node):
    node.admin("topic", "create", "numbers", "-p", 1)
    node.produce("numbers", [{"value": v} for v in [
        '{"id": 9007199254740992, "big": 18446744073709551615}', '{"id": 9007199254740993, "big": 18446744073709551616}',
        '{"sum": "123456789012345678.90"}', '{"sum": 123456789012345678.91}', '{"sum": -1.5e400, "tiny": 1e-400}',
        '{"a": 1, "x": NaN, "y": [-Infinity], "s": "NaN 1e5"}', '\ufeff{"a": 1.0, "tiny": -0.0}', '{"a": 1, "cut": ', "a: 1"]])
    for text, offsets in {
        "id = 9007199254740993": [1], "id < 9007199254740993": [0], "big > 18446744073709551615": [1], "big = 1.8446744073709551615e19": [0],
        "sum = 123456789012345678.9": [2], "sum = +123456789012345678.910": [3], "sum > 123456789012345678.90": [3], "sum < -1.4e400": [4],
        "tiny = 0": [6], "tiny > 0": [4], "a = 1": [5, 6], "x = NaN": [5], 's = "NaN 1e5"': [5],
    }.items():
        found = node.api("search", topic="numbers", offset=0, match="field", text=text)
        assert ([r["offset"] for r in found["records"]], found["undecoded"]["count"]) == (offsets, 1), text


def test_bad_conditions(shop):
    for text in "", "= 1", "a =", "a === 1", "a = New York", 'a = "x', "a[x]", "a..b", "a or b", "a and", 'a ~ ""', "a and " * 16 + "a", "a" * 1025:
        assert shop(match="field", text=text).status == 400, text
    assert shop(match="field", text="a", **{"in": "header"}).status == 400


def test_a_search_ignores_case_beyond_ascii(shop):
    for text, offsets in {"москва": [1], "МОСКВА": [1], "οδος": [1], "VIỆT": [2], "масква": []}.items():
        assert [r["offset"] for r in shop(match="ignore-case", text=text).json()["records"]] == offsets, text


def test_a_filter_follows_a_topic_and_skips_nothing(page, node):
    def order(n, city, partition):
        return {"value": json.dumps({"n": n, "city": city}), "partition": partition, "timestamp": n}
    node.admin("topic", "create", "live", "-p", 3)
    page.goto(f"{node.url()}/#/topics?name=live")
    page.locator("[name=match]").select_option("field")
    page.get_by_label("Search for").fill("city = New York")
    page.get_by_role("button", name="Live tail").click()
    expect(page.get_by_role("alert")).to_contain_text("quote text that has blanks")
    node.produce("live", [order(1, "Oslo", 0), order(2, "Rome", 0)])
    page.get_by_label("Search for").fill("city = Oslo")
    page.keyboard.press("Enter")
    expect(values(page)).to_have_text(['{"n": 1, "city": "Oslo"}'])
    node.produce("live", [order(n, "Oslo" if n in (3, 1500) else "Rome", 2) for n in range(3, 3000)])
    expect(values(page)).to_have_text([order(n, "Oslo", 0)["value"] for n in (1500, 3, 1)])
    node.produce("live", [order(n, "Oslo", 1) for n in range(3000, 3450)])
    expect(values(page)).to_have_text([order(3449 - i, "Oslo", 0)["value"] for i in range(200)])
    values(page).first.click()
    expect(page.get_by_role("button", name="Live tail")).to_have_attribute("aria-pressed", "false")
    expect(page.locator("pre").last).to_contain_text("3449")
