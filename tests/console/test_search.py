"""Searching records, and what the page offers for one record."""
import itertools
import json
import random
import struct
from pathlib import Path

import pytest
from playwright.sync_api import expect
from served import MARKUP, PATIENCE, ServedCluster, wait_for

pytestmark = pytest.mark.xdist_group(__name__)

BINARY = bytes(range(256))
LARGE = random.Random(1).randbytes(3 << 20)
TEXT = '\ufeff{"id": 12345678901234567890}\r\n'


@pytest.fixture(scope="module")
def shop(tmp_path_factory):
    settings = {"broker.session.timeout.ms": 30000, "kvorum.bucket.dir": tmp_path_factory.mktemp("bucket"),
                "remote.log.storage.system.enable": "true", "remote.log.manager.task.interval.ms": 200,
                "log.retention.check.interval.ms": 200, "log.cleaner.backoff.ms": 200, "message.max.bytes": 4 << 20}
    with ServedCluster(settings=settings).running() as c:
        c.admin("topic", "create", "orders", "odd", "ledger", "-p", 3, "--config", "retention.ms=-1")
        c.produce("orders", [{"key": f"customer-{i}", "value": f"Order {i} paid", "headers": {"trace": f"t{i}"},
                              "partition": i % 3, "timestamp": 1000 * (i + 1)} for i in range(120)])
        c.produce("odd", [{"partition": 0, **record} for record in (
            {"key": struct.pack(">i", -42), "value": BINARY, "headers": {"raw": b"\xff\x00"}},
            {"key": struct.pack(">q", 2**53 + 1), "value": TEXT},
            {"key": MARKUP, "value": "x" * 500 + MARKUP, "headers": {MARKUP: MARKUP}},
            {"value": LARGE})], {"message.max.bytes": 4 << 20})
        c.admin("topic", "create", "bulk", "-p", 1, "-r", 1)
        c.produce("bulk", [{"value": "x" * 10000 + f"<{i}>"} for i in range(1500)], {"batch.size": 50000})
        yield c


def values(page):
    return page.locator(".record td:nth-child(5)")


def slices(cluster, **params):
    """Each request goes to another node."""
    for node in itertools.cycle((1, 2, 3)):
        result = cluster.api("search", node=node, **params)
        assert all(error["retriable"] for error in result["errors"]), result["errors"]
        yield result
        if result["next"] is None:
            return
        params["partition"] = result["next"]


def positions(cluster, **params):
    return [(r["partition"], r["offset"]) for result in slices(cluster, **params) for r in result["records"]]


def expect_both_directions(cluster, expected, **params):
    """expected: (partition, offset) of every match. Each must come once, in the order of its partition."""
    assert expected
    for start, sign in ("oldest", 1), ("newest", -1):
        found = positions(cluster, **params, **{"from": start})
        assert sorted(found, key=lambda match: match[0]) == sorted(expected, key=lambda match, sign=sign: (match[0], sign * match[1]))


def test_a_search_finds_each_match_once(shop):
    """Records of very different sizes, in every codec, with bounds that end slices in the middle of batches."""
    rng, expected, ends = random.Random(2), [], [0, 0]
    shop.admin("topic", "create", "mixed", "-p", 2, "-r", 1)
    for codec, size, count in ("none", 10, 3000), ("gzip", 300, 500), ("none", 200_000, 30), ("snappy", 50, 500), ("lz4", 9000, 300), ("zstd", 9, 3000):
        records = []
        for _ in range(count):
            partition, hit = rng.randrange(2), rng.random() < 10 / count
            records.append({"partition": partition, "value": rng.randbytes(size) + b"Needle" * hit})
            expected += [(partition, ends[partition])] * hit
            ends[partition] += 1
        shop.produce("mixed", records, {"compression.type": codec})
    expect_both_directions(shop, expected, topic="mixed", text="needle", match="ignore-case", limit=7, bytes=2_000_000)
    assert sum(result["searched_offsets"] for result in slices(shop, topic="mixed", text="needle")) == sum(ends)


def test_a_search_reads_more_partitions_than_a_page(shop):
    shop.admin("topic", "create", "wide", "-p", 300, "-r", 1)
    shop.produce("wide", [{"partition": p, "value": "hit"} for p in range(0, 300, 13)])
    expect_both_directions(shop, [(p, 0) for p in range(0, 300, 13)], topic="wide", text="hit")
    assert sorted(positions(shop, topic="wide", text="hit", partition="299, 10-30")) == [(13, 0), (26, 0), (299, 0)]


def test_a_search_reads_the_bucket(shop):
    shop.admin("topic", "create", "history", "-p", 1, *(f"--config={config}" for config in (
        "remote.storage.enable=true", "segment.ms=100", "local.retention.ms=1")))
    shop.produce("history", [{"value": f"{i} " + "x" * 5000} for i in range(500)], {"compression.type": "lz4", "batch.size": 50000})
    wait_for(lambda: (tier := shop.api("topic", name="history")["topics"][0]["partitions"][0]["tier"]) and tier["local_start"] > 7,
             "the local copy to go")
    expect_both_directions(shop, [(0, i) for i in range(7, 500, 10)], topic="history", text="7 ")
    assert shop.get("/api/v1/payload", topic="history", offset=7).text == "7 " + "x" * 5000


def test_a_search_crosses_the_gaps_of_compaction(shop):
    shop.admin("topic", "create", "table", "-p", 1, *(f"--config={config}" for config in (
        "cleanup.policy=compact", "segment.ms=100", "min.cleanable.dirty.ratio=0")))
    shop.produce("table", [{"key": str(i if i % 100 == 50 else -1), "value": "row"} for i in range(300)], {"batch.num.messages": 10})

    def compacted():
        shop.admin("produce", "table", "--key-separator", ":", input="-1:other\n")
        return shop.admin("consume", "table", "--exit").count("row") == 3
    wait_for(compacted, "compaction")
    expect_both_directions(shop, [(0, 50), (0, 150), (0, 250)], topic="table", text="row")
    assert shop.get("/api/v1/payload", topic="table", offset=51).status == 404


@pytest.mark.parametrize(("path", "status"), [
    ("search?topic=orders", 400), ("search?topic=orders&text=a&in=body", 400), ("search?topic=orders&text=abc&match=hex", 400),
    ("search?topic=orders&text=" + "a" * 1025, 400), ("search?topic=orders&text=a&partition=0:9:1", 400),
    ("search?topic=orders&text=a&bytes=0", 400), ("search?topic=orders&text=a&partition=1-3", 404), ("search?topic=missing&text=a", 404),
    ("payload?topic=odd&offset=0", 400), ("payload?topic=odd&partition=0&offset=0&field=body", 400),
    ("payload?topic=odd&partition=0&offset=99", 404), ("payload?topic=odd&partition=0&offset=3&field=key", 404),
    ("outcomes?topic=odd&records=0", 400),
], ids=lambda value: str(value)[:60])
def test_bad_requests(shop, path, status):
    response = shop.get(f"/api/v1/{path}")
    assert response.status == status
    assert response.json()["error"]


def test_a_payload_is_never_a_page(shop):
    response = shop.get("/api/v1/payload", topic="odd", partition=0, offset=2, field="header")
    assert response.text == MARKUP
    assert [response.headers[name] for name in ("Content-Type", "Content-Disposition", "X-Content-Type-Options")] == [
        "application/octet-stream", "attachment", "nosniff"]


def search(page, text, **choices):
    page.get_by_label("Search for").fill(text)
    for name, choice in choices.items():
        page.locator(f"select[name={name.rstrip('_')}]").select_option(label=choice)
    page.get_by_role("button", name="Search").click()


def progress(page):
    return page.get_by_role("region", name="Search progress")


def test_searching_each_field(page, shop):
    page.goto(f"{shop.url()}/#/topics?name=orders")
    search(page, "ORDER 117")
    expect(values(page)).to_have_text(["Order 117 paid"])
    expect(progress(page)).to_contain_text("Finished100 % · 120 offsets")
    search(page, "ORDER 117", in_="Key")
    expect(page.get_by_text("No record matches")).to_be_visible()
    search(page, "customer-1", match="Equals")
    expect(values(page)).to_have_text(["Order 1 paid"])
    search(page, "trace=t11", in_="Header")
    expect(values(page)).to_have_text(["Order 11 paid"])
    page.get_by_label("Partitions").fill("0, 2")
    page.get_by_label("Start at").select_option("time")
    page.get_by_label("Local time").fill("1970-01-01T00:01:31")
    search(page, "0 paid", in_="Value", match="Contains")
    expect(values(page)).to_have_text(["Order 90 paid", "Order 110 paid"])
    page.reload()
    expect(values(page)).to_have_text(["Order 90 paid", "Order 110 paid"])
    expect(page.get_by_label("Local time")).to_have_value("1970-01-01T00:01:31")
    page.get_by_label("Start at").select_option("offset")
    page.get_by_label("First offset").fill("35")
    page.keyboard.press("Enter")
    expect(values(page)).to_have_text(["Order 110 paid"])
    search(page, "4g", match="Hex bytes")
    expect(page.get_by_role("alert")).to_contain_text("two hex digits")


def test_a_search_pauses_at_its_bounds(page, shop):
    page.goto(f"{shop.url()}/#/topics?name=orders&text=paid")
    for count in 50, 100:
        expect(values(page)).to_have_count(count)
        expect(progress(page)).to_contain_text("Paused after 50 matches")
        page.get_by_role("button", name="Continue").click()
    expect(values(page)).to_have_text([f"Order {i} paid" for i in reversed(range(120))])

    page.goto(f"{shop.url()}/#/topics?name=bulk")
    search(page, "<3>", bound="10 MB")
    expect(progress(page)).to_contain_text("Paused after 10 MB66 %")
    expect(values(page)).to_have_count(0)
    page.get_by_role("button", name="Continue").click()
    expect(page.locator("mark")).to_have_text(["<3>"])


def test_stop_ends_the_work_on_the_server(page, shop):
    def fetched_bytes():
        return sum(t["fetch_bytes"] for node in shop.api("traffic")["nodes"] for t in node["topics"] if t["name"] == "bulk")

    def wait_for_polls(count):
        for _ in range(count):
            page.wait_for_event("requestfinished", lambda request: "/overview" in request.url)

    started, ended = [], []
    page.on("request", lambda request: "/search?" in request.url and started.append(request))
    page.on("requestfinished", lambda request: "/search?" in request.url and ended.append(request))
    before = fetched_bytes()
    shop.admin("quota", "set", "client:kvorum-console", "fetch=100K")  # the search would take minutes
    try:
        page.goto(f"{shop.url()}/#/topics?name=bulk&start=oldest&text=%3C1499%3E")
        expect(progress(page)).not_to_contain_text(" 0 offsets")
        page.get_by_role("button", name="Stop").click()
        expect(progress(page)).to_contain_text("Stopped")
        wait_for(lambda: wait_for_polls(1) or len(ended) == len(started), "the last slice")  # whose process has exited by then
    finally:
        shop.admin("quota", "rm", "client:kvorum-console")
    requests, stopped = len(started), fetched_bytes()
    wait_for_polls(3)
    assert (len(started), fetched_bytes()) == (requests, stopped)
    assert before < stopped < before + 15_000_000
    page.get_by_role("button", name="Continue").click()
    expect(progress(page)).to_contain_text("Finished100 % · 1,500 offsets")
    expect(page.locator("mark")).to_have_text(["<1499>"])


def test_integer_keys(page, shop):
    page.goto(f"{shop.url()}/#/topics?name=odd&start=oldest")
    keys = page.locator(".record td:nth-child(4)")
    expect(keys).to_have_text(["-42 int32", "9007199254740993 int64", MARKUP, "null"])
    search(page, "9007199254740993", in_="Key")
    expect(keys).to_have_text(["9007199254740993 int64"])


def clipboard(page, button):
    page.context.grant_permissions(["clipboard-read", "clipboard-write"])
    target = page.get_by_role("button", name=button)
    # The label shows for only two seconds, which a busy machine's polling can miss.
    target.evaluate("""button => { window.copied = button.textContent === "Copied";
        new MutationObserver(() => (window.copied ||= button.textContent === "Copied")).observe(button, { childList: true }); }""")
    target.click()
    wait_for(lambda: page.evaluate("window.copied"), "the label Copied")
    return page.evaluate("Navigator.prototype.__lookupGetter__('clipboard').call(navigator).readText()")


def test_a_link_opens_its_record(page, shop):
    page.goto(f"{shop.url()}/#/topics?name=orders&text=order+64")
    page.locator(".expand").click()
    link = f"{shop.url()}/#{clipboard(page, 'Copy link').split('#')[1]}"  # the link may name another node while this one stalls
    page.get_by_role("link", name="21", exact=True).click()
    expect(page).to_have_url(link)
    page.goto(link.replace(shop.url(), shop.url(2)))
    expect(page.locator("pre")).to_have_text(["customer-64", "Order 64 paid", "t64"])
    page.get_by_role("link", name="Browse from here").click()
    expect(values(page).first).to_have_text("Order 64 paid")
    page.goto(link.replace("record=21", "record=40"))
    expect(page.get_by_text("Partition 1 has no record at offset 40")).to_be_visible()


def test_a_link_keeps_the_pages_address_after_a_slow_response(page, shop):
    wait_for(lambda: all(len(shop.api("node", node=n)["peers"]) == 2 for n in (1, 2, 3)), "the peers' URLs")
    page.goto(f"{shop.url()}/#/topics?name=orders&partition=1&record=21")
    expect(page.locator(".single")).to_be_visible()
    page.route(f"{shop.url()}/api/v1/node", lambda route: None, times=1)
    expect(page.locator(".source")).not_to_contain_text("from node 1")
    wait_for(lambda: clipboard(page, "Copy link") == page.url, "the page's own address", 30)


def test_copy(page, shop):
    page.goto(f"{shop.url()}/#/topics?name=odd&partition=0&record=1")
    assert clipboard(page, "Copy value") == TEXT
    assert json.loads(clipboard(page, "Copy as JSON"))["value"] == TEXT
    page.evaluate("Object.defineProperty(navigator, 'clipboard', {})")  # as on plain HTTP beyond localhost
    assert clipboard(page, "Copy key") == "9007199254740993"


def test_download(page, shop):
    for offset, part, expected in (0, "key", struct.pack(">i", -42)), (0, "value", BINARY), (0, "header 1", b"\xff\x00"), (
            1, "value", TEXT.encode()), (3, "value", LARGE):
        page.goto(f"{shop.url()}/#/topics?name=odd&partition=0&record={offset}")
        expect(page.locator(".single dd").nth(1)).to_have_text(str(offset))
        with page.expect_download() as download:
            page.get_by_role("button", name=f"Download {part}").click()
        assert download.value.suggested_filename == f"odd-0-{offset}-{part.replace(' ', '')}.bin"
        assert Path(download.value.path()).read_bytes() == expected


def test_markup_in_a_search_stays_text(page, shop):
    page.goto(f"{shop.url()}/#/topics?name=odd")
    search(page, MARKUP)
    expect(progress(page)).to_contain_text("Finished")
    page.locator(".expand").click()
    expect(page.locator("mark")).to_have_text([MARKUP] * 6)
    search(page, MARKUP + "(")
    expect(page.locator(".empty code")).to_have_text(MARKUP + "(")
    page.reload()
    expect(page.get_by_label("Search for")).to_have_value(MARKUP + "(")
    page.get_by_label("Partitions").fill(MARKUP)
    page.keyboard.press("Enter")
    expect(page.get_by_role("alert")).to_contain_text("a list such as")
    for name in "name", "partition", "record":
        params = {"name": "odd", "partition": "0", "record": "0", name: MARKUP}
        page.evaluate("params => location.hash = `/topics?${new URLSearchParams(params)}`", params)
        expect(page.get_by_role("alert")).to_contain_text({"name": MARKUP, "partition": "a list such as", "record": "whole number"}[name])
    page.goto(f"{shop.url()}/#/topics?name=odd&partition=0&record=2")
    expect(page.locator("pre")).to_have_text([MARKUP, "x" * 500 + MARKUP, MARKUP])


def test_committed_aborted_and_open(page, shop):
    def write(producer, value):
        producer.begin_transaction()
        producer.produce("ledger", value, partition=0)
        producer.flush(PATIENCE)
        return producer

    slow, quick = (shop.producer({"transactional.id": name, "transaction.timeout.ms": 600000}) for name in (MARKUP, "quick"))
    for producer in slow, quick:
        producer.init_transactions(PATIENCE)
        producer.list_topics("ledger", PATIENCE)
    shop.produce("ledger", [{"value": "entry plain", "partition": 0}])
    write(quick, "entry 1").commit_transaction(PATIENCE)
    write(quick, "entry 2").abort_transaction(PATIENCE)
    write(slow, "entry 3")
    write(quick, "entry 4").abort_transaction(PATIENCE)  # these two end above the last stable offset
    write(quick, "entry 5").commit_transaction(PATIENCE)
    for query in "", "&text=entry":
        page.goto(f"{shop.url()}/#/topics?name=ledger&start=oldest{query}")
        expect(progress(page)).to_have_count(1 if query else 0)
        expect(page.locator("td.outcome")).to_have_text(["", "Committed", "Aborted", "Open", "Aborted", "Committed"])

    page.goto(f"{shop.url()}/#/transactions")
    expect(page.get_by_role("region", name="Transactional producers").get_by_role("row", name=MARKUP).locator("td").nth(4)).to_contain_text(" s")
    expect(page.get_by_role("region", name="Transactional producers").get_by_role("row", name="quick").locator("td").nth(4)).to_have_text("–")

    page.goto(f"{shop.url()}/#/topics?name=ledger&partition=0&record=5")
    expect(page.locator(".single .badge")).to_have_text("Open")
    slow.commit_transaction(PATIENCE)
    expect(page.locator(".single .badge")).to_have_text("Committed")


def test_a_search_outlives_its_node(page, shop):
    """The last test, because the node stays down."""
    wait_for(lambda: all(len(shop.api("node", node=b.id)["peers"]) == 2 for b in shop.brokers), "the peers' URLs")
    page.goto(f"{shop.url(3)}/#/topics?name=orders&text=paid")
    expect(progress(page)).to_contain_text("Paused")
    shop.broker(3).kill()
    for count in 100, 120:
        page.get_by_role("button", name="Continue").click()
        expect(values(page)).to_have_count(count)
    expect(values(page)).to_have_text([f"Order {i} paid" for i in reversed(range(120))])
