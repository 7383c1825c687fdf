"""Pages of records against a model: partitions are merged by time."""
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
