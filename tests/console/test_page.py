"""The console in Chromium."""
import re
import signal
import time

import pytest
from playwright.sync_api import expect
from served import GROUP, MARKUP, PATIENCE, ServedCluster, wait_for

pytestmark = pytest.mark.xdist_group(__name__)


def values(page):
    return page.locator(".record td:nth-child(5)")


def open_with_peers(page, cluster, node):
    wait_for(lambda: all(len(cluster.api("node", node=b.id)["peers"]) == 2 for b in cluster.brokers), "the peers' URLs")
    page.goto(cluster.url(node).replace("127.0.0.1", "localhost"))
    expect(page.locator(".health h2")).to_have_text("Healthy")
    page.evaluate("window.notReloaded = true")


@pytest.fixture
def mortal():
    with ServedCluster(settings={"broker.session.timeout.ms": 30000}).running() as cluster:
        yield cluster


@pytest.mark.smoke
def test_the_page_outlives_its_node(page, mortal, request, capsys):
    idle_mb = sum(b.rss_bytes() for b in mortal.brokers) / 1e6
    mortal.admin("topic", "create", "orders", "-p", 48)
    victim = mortal.broker(wait_for(lambda: max(0, mortal.api("overview")["controller_id"]), "a controller"))
    second, last = (b for b in mortal.brokers if b is not victim)
    open_with_peers(page, mortal, victim.id)

    began = time.monotonic()
    victim.kill()
    timeline = page.get_by_role("region", name="Failover timeline")
    wait_for(lambda: re.match(f"Node {victim.id} .* had a new leader after", timeline.locator(".summary").inner_text()), "the timeline")
    delay = time.monotonic() - began
    with capsys.disabled():
        print(f"\nthe timeline showed the failover {delay:.2f} s after the kill; three idle nodes took {idle_mb:.1f} MB")
    if deadline := request.config.getoption("--deadline"):
        assert delay <= deadline
    expect(page.get_by_role("region", name=f"Node {victim.id}")).to_contain_text("Down")
    expect(page.locator(".source")).not_to_contain_text(f"from node {victim.id}")
    wait_for(lambda: any("kvorum_failover_duration_seconds_count 0" not in mortal.get("/metrics", node=b.id).text
                         for b in (second, last)), "the failover in the metrics")

    victim.start()
    expect(timeline.locator("[data-step=synced] strong")).to_be_visible()

    victim.kill()
    second.process.send_signal(signal.SIGSTOP)
    expect(page.locator(".health h2")).to_have_text("Unavailable")
    expect(page.locator(".source")).to_contain_text(f"from node {last.id}")
    expect(page.get_by_role("region", name="Each node's own view").get_by_text("Unreachable")).to_have_count(2)
    second.kill()

    def counts(query):
        result = mortal.api(query, node=last.id)
        return result["partitions"], [(n["leaders"], n["in_isr"], n["assigned"]) for n in result["node_list"]]
    wait_for(lambda: counts("overview") == counts("status"), "the summary to agree with the full status")

    last.kill()
    expect(page.get_by_text("No node responds to this page")).to_be_visible()
    expect(page.get_by_text("Showing older data").first).to_be_visible()
    assert page.evaluate("window.notReloaded")


@pytest.mark.smoke
def test_markup_in_a_record_stays_text(page, cluster):
    page.goto(f"{cluster.url()}/#/topics?name=markup")
    expect(values(page)).to_have_text([MARKUP, '{"id":12345678901234567890}', "ff 00 01"])
    page.locator(".expand").first.press("Enter")
    expect(page.locator("pre")).to_have_text([MARKUP] * 3)
    expect(page.locator("h3").last).to_contain_text(MARKUP)
    page.locator(".expand").nth(1).click()
    expect(page.locator("pre").last).to_have_text('{ "id": 12345678901234567890 }')
    page.get_by_role("button", name="Hex").click()
    expect(page.locator("pre").first).to_contain_text("3c 69 6d 67")


def test_markup_in_a_group_name_stays_text(page, cluster):
    page.goto(f"{cluster.url()}/#/groups")
    expect(page.locator("tbody td:nth-last-child(2)").last).to_have_text("90")
    page.get_by_role("link", name=MARKUP).click()
    expect(page.locator("h1 bdi")).to_have_text(GROUP)
    expect(page.locator("tbody td:last-child")).to_have_text(["30"] * 3)


def test_browsing_by_offset_and_time(page, cluster):
    page.goto(f"{cluster.url()}/#/topics?name=orders")
    expect(values(page).first).to_have_text("order-119")
    page.get_by_role("button", name="Older").click()
    expect(values(page).first).to_have_text("order-69")
    page.get_by_label("Start at").select_option("time")
    page.get_by_label("Local time").fill("1970-01-01T00:01:59")
    page.get_by_role("button", name="Show").click()
    expect(values(page)).to_have_text(["order-118", "order-119"])
    page.get_by_label("Start at").select_option("offset")
    page.get_by_label("Partition").fill("0")
    page.get_by_label("First offset").fill("39")
    page.keyboard.press("Enter")
    expect(values(page)).to_have_text(["order-117"])


def test_live_tail(page, cluster):
    cluster.admin("produce", "tail", input="first\n")
    page.goto(f"{cluster.url()}/#/topics?name=tail")
    page.get_by_role("button", name="Live tail").click()
    expect(values(page)).to_have_text(["first"])
    cluster.admin("produce", "tail", input="second\n")
    expect(values(page)).to_have_text(["second", "first"])


def test_an_open_transaction(page, cluster):
    producer = cluster.producer({"transactional.id": MARKUP, "transaction.timeout.ms": 600000})
    producer.init_transactions(PATIENCE)
    producer.list_topics("ledger", PATIENCE)
    producer.begin_transaction()
    producer.produce("ledger", "entry", partition=2)
    producer.flush(PATIENCE)
    page.goto(f"{cluster.url()}/#/transactions")
    page.get_by_role("region", name="Transactional producers").get_by_role("link", name=MARKUP).click()
    expect(page.locator(".tiles")).to_contain_text("Ongoing")
    expect(page.locator("tbody td")).to_have_text(["ledger", "2"])
    producer.commit_transaction(PATIENCE)
    page.goto(f"{cluster.url()}/#/topics?name=ledger")
    expect(values(page)).to_have_text(["entry"])


def test_a_mirror_and_its_halted_topic(page, cluster, source):
    page.goto(f"{cluster.url()}/#/topics")
    expect(page.get_by_role("row", name="legacy")).to_contain_text("Mirrored")
    expect(page.get_by_role("row", name="orders")).not_to_contain_text("Mirrored")
    page.get_by_role("link", name="legacy").click()
    expect(values(page)).to_have_count(10)
    page.get_by_role("link", name="old", exact=True).click()
    expect(page.locator(".tiles")).to_contain_text("Incomplete")
    expect(page.get_by_role("region", name="Not copied")).to_contain_text("markup")
    source.admin("topic", "rm", "expired", "--yes")
    expect(page.locator(".notice.bad")).to_contain_text("kvorum mirror failover old --topics expired")
    wait_for(lambda: any(re.search(r'halted_partitions{mirror="old"} [12]', cluster.get("/metrics", node=b.id).text)
                         for b in cluster.brokers), "the halt in the metrics")
    page.keyboard.press("6")
    expect(page.get_by_role("row", name="old")).to_contain_text("Halted")
    page.keyboard.press("1")
    expect(page.get_by_text("mirror old has halted 2 partitions")).to_be_visible()


def test_a_backup_and_a_tiered_topic(page, cluster, source):
    page.goto(f"{cluster.url()}/#/backups")
    expect(page.locator(".tiles")).to_contain_text(re.compile(r"OK\s*Last backup\s*\d+ \w+ ago"))
    expect(page.get_by_role("row", name="Command")).to_contain_text("Done")
    page.keyboard.press("2")
    expect(page.get_by_role("row", name="history")).to_contain_text("KiB remote")
    page.goto(f"{cluster.url()}/#/topics?name=history&tab=partitions")
    expect(page.get_by_role("region", name="Tiered storage").locator("tbody td").nth(3)).to_have_text("1")
    page.goto(f"{source.url()}/#/backups")
    expect(page.get_by_text("No bucket")).to_be_visible()


def test_keyboard_on_a_narrow_screen(page, cluster):
    def expect_fitting(region):
        expect(page.get_by_role("region", name=region)).to_be_visible()
        assert page.evaluate("document.documentElement.scrollWidth") <= 390

    page.set_viewport_size({"width": 390, "height": 800})
    page.goto(cluster.url())
    expect_fitting("Failover timeline")
    page.keyboard.type("t5")
    expect(page.locator("html")).to_have_css("color-scheme", "dark")
    expect_fitting("Elections")
    page.keyboard.press("2")
    expect_fitting("All topics")
    page.keyboard.type("/orders")
    expect(page.locator("tbody a")).to_have_text(["orders"])
    page.locator("tbody a").press("Enter")
    for tab in "Partitions", "Configuration":
        page.get_by_role("link", name=tab).press("Enter")
        expect_fitting(tab)
    expect(page.locator("tbody tr").first).to_contain_text(re.compile("^retention.ms.*unlimited -1"))
    for key, region in ("8", "All nodes"), ("9", "SCRAM users"):
        page.keyboard.press(key)
        expect_fitting(region)
