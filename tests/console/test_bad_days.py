"""In outages, the pages state what the admin command states."""
import importlib
import re
import time

import pytest
import s3
from brokers import kill_together
from layouts import LAYOUTS
from playwright.sync_api import expect
from programs import ROOT, kvorum
from served import ServedCluster, wait_for

pytestmark = pytest.mark.xdist_group(__name__)

OUTAGE_S = 40


def cells(page, region, column):
    return page.get_by_role("region", name=region).locator(f"tbody td:nth-child({column})")


def capital(text):
    return text[0].upper() + text[1:]


def expect_pages_without_quorum(page, c, url, dead):
    status = wait_for(lambda: (s := c.report("status"))["verdict"] == "unavailable" and s["nodes_up"] == 1 and s, "the loss of the quorum")
    counts = status["partitions"]
    page.goto(url)
    expect(page.locator(".health h2")).to_have_text("Unavailable")
    expect(page.locator(".health dd")).to_have_text(["1 / 3", str(counts["total"]), str(counts["under_replicated"]), str(counts["leaderless"])])
    expect(page.get_by_role("region", name="Failover timeline")).to_contain_text("No controller has replaced it yet")
    page.goto(f"{url}/#/quorum")
    expect(page.locator(".tiles")).to_contain_text("Voters up1 of 3Can lose0 voters")
    page.goto(f"{url}/#/brokers")
    expect(cells(page, "All nodes", 2)).to_have_text([n["state"].capitalize() for n in status["node_list"]])
    page.goto(f"{url}/#/brokers?name={dead}")
    expect(cells(page, "Replicas", 4)).to_have_text(["Offline"] * 6)
    expect(page.locator(".tiles")).to_contain_text("Replicas in sync0 / 6")
    # The test waits, because for a moment after it is cut off, the survivor does not name even itself as a leader.
    listed = wait_for(lambda: (t := c.report("topic", "ls")["topics"][0])["leaderless"] == counts["leaderless"] == 4 and t, "the survivor's leaders")
    assert listed["under_replicated"] == counts["under_replicated"] == 6
    page.goto(f"{url}/#/topics")
    expect(cells(page, "All topics", 2)).to_have_text(["4 leaderless"])
    page.goto(f"{url}/#/topics?name=orders&tab=partitions")
    conditions = wait_for(lambda: sorted(found := [p["condition"] for p in c.report("topic", "describe", "orders")["topics"][0]["partitions"]])
                          == ["below min ISR"] * 2 + ["leaderless"] * 4 and found, "the same in topic describe")
    expect(cells(page, "Partitions", 2)).to_have_text([capital(condition) for condition in conditions])


@pytest.fixture
def three():
    with ServedCluster().running() as c:
        c.admin("topic", "create", "orders", "-p", 6)
        c.wait_healthy()
        yield c


def test_the_pages_without_a_quorum(page, three):
    kill_together(three.brokers[:2])
    expect_pages_without_quorum(page, three, three.url(3), 1)


def test_a_long_outage_has_its_true_start(page, three):
    controller = three.broker(three.report("status")["controller_id"])
    other, survivor = (b for b in three.brokers if b is not controller)
    began_ms = time.time() * 1000
    kill_together([controller, other])
    time.sleep(OUTAGE_S)
    controller.start()
    other.start()
    three.wait_healthy()

    status = three.report("status")
    last = status["last_failover"]
    assert abs(last["wall_ms"] - began_ms) < 5000 and last["controller_ms"] > (OUTAGE_S - 5) * 1000, (began_ms, last, status["events"])
    assert sum(e["kind"] == "link_lost" and abs(e["wall_ms"] - began_ms) < 5000 for e in status["events"]) >= 2
    assert re.search(r"last failover: node \d lost .* new controller \+\d\d", three.admin("status"))
    failovers = three.api("overview", node=survivor.id)["failovers"]
    assert sorted(f["node_id"] for f in failovers) == sorted([controller.id, other.id])
    assert all(abs(f["wall_ms"] - began_ms) < 5000 for f in failovers)
    page.goto(three.url(survivor.id))
    timeline = page.get_by_role("region", name="Failover timeline")
    timeline.get_by_label("Failover", exact=True).select_option(index=[f["node_id"] for f in failovers].index(last["node_id"]))
    expect(timeline.locator(".summary")).to_contain_text(f"was lost at {time.strftime('%H:%M:%S', time.gmtime(last['wall_ms'] // 1000))}")
    elected_ms = int(timeline.locator("[data-step=elected] strong").inner_text().removesuffix(" ms").replace(",", ""))
    assert abs(elected_ms - last["controller_ms"]) <= 2


def test_an_outage_that_no_running_node_has_seen_has_an_unknown_start(page, three):
    page.goto(three.url(1))
    expect(page.locator(".health h2")).to_have_text("Healthy")
    kill_together(three.brokers)
    expect(page.locator(".health h2")).to_have_text("Unknown")
    expect(page.get_by_text("All nodes are up")).to_have_count(0)
    expect(page.get_by_text("Showing older data, from")).to_be_visible()
    for broker in three.brokers[:2]:
        broker.start()
    wait_for(lambda: "when node 3 was lost is unknown" in kvorum("status", "-b", three.bootstrap()).stdout, "status")
    expect(page.get_by_role("region", name="Failover timeline")).to_contain_text("When it was lost is unknown")


def test_a_removed_node_is_not_awaited(page):
    with ServedCluster(4, layout=LAYOUTS["separate-plaintext"]).running() as c:
        c.admin("topic", "create", "orders", "-p", 4, "-r", 3)
        c.broker(4).kill()
        wait_for(lambda: c.report("status")["node_list"][3]["fenced"], "the failover")
        page.goto(c.url())
        expect(page.locator("[data-step=returned] em")).to_have_text("waiting")
        c.admin("node", "remove", 4, "--yes")
        expect(page.locator("[data-step=returned] em")).to_have_text("removed")
        assert c.api("overview")["failovers"][0]["outage_ms"] is not None


def test_a_damaged_and_an_incomplete_backup(page, tmp_path):
    with s3.Server("minio", tmp_path) as bucket, ServedCluster(settings=bucket.settings()).running() as c:
        c.admin("topic", "create", "single", "-p", 3, "-r", 1)
        c.produce("single", [{"value": "v", "partition": p} for p in range(3)])
        c.admin("backup", "create")
        assert bucket.status("DELETE", next(key for key in bucket.keys() if key.endswith(".object"))) == 204  # noqa: SIM118
        assert kvorum("backup", "verify", 1, "-b", c.bootstrap()).returncode == 1
        wait_for(lambda: "DAMAGED" in kvorum("status", "-b", c.bootstrap()).stdout, "the damage in the status")
        page.goto(f"{c.url()}/#/backups")
        expect(page.locator(".tiles dd").first).to_have_text("Damaged")
        expect(cells(page, "Backups of this cluster", 3)).to_contain_text(["DamagedIt needs 1 missing or corrupt object"])

        c.broker(3).kill()
        assert kvorum("backup", "create", "-b", c.bootstrap(), "--timeout", 110).returncode == 1
        last = c.report("backup", "ls")["backups"][-1]
        [missing] = c.report("backup", "ls", last["id"])["missing"]
        expect(cells(page, "Backups of this cluster", 3).first).to_contain_text(re.compile(f"Incomplete.*{re.escape(missing['reason'])}"))


@pytest.fixture(params=["kvorum", pytest.param("kafka", marks=pytest.mark.long)])
def mortal_source(request, bench, monkeypatch):
    if request.param == "kvorum":
        with ServedCluster(1).running() as c:
            yield c
        return
    monkeypatch.syspath_prepend(ROOT / "tests/mirror")
    apache = importlib.import_module("apache")
    cluster = apache.new_kafka(bench, "4.4", 1)
    cluster.start()
    apache.wait_in_sync(cluster)
    yield cluster


def test_a_mirror_that_fails_over_with_a_lag(page, mortal_source):
    flags = "-b", mortal_source.bootstrap(), "--timeout", 90
    assert kvorum("topic", "create", "orders", "-p", 1, *flags).returncode == 0
    assert kvorum("produce", "orders", *flags, input=("x" * 500 + "\n") * 40000).returncode == 0
    with ServedCluster(1).running() as c:
        def mirror():
            return c.report("mirror", "status", "old")["mirrors"][0]

        c.admin("mirror", "create", "old", "--source", mortal_source.bootstrap(), "--throttle", "10K", "--yes")
        wait_for(lambda: mirror()["lag_records"], "a lag")
        mortal_source.broker(1).kill()
        least = wait_for(lambda: (m := mirror())["lag_records"] is None and m["min_lag_records"], "the loss of the source")
        assert f"at least {least} records" in c.admin("mirror", "status", "old")
        page.goto(f"{c.url()}/#/mirrors")
        expect(cells(page, "All mirrors", 4)).to_have_text([f"At least {least:,}"])
        lost = int(re.search(r"not copied: \D*(\d+)", c.admin("mirror", "failover", "old", "--yes"))[1])
        assert lost > 0 and f"not copied: at least {lost}" in c.admin("mirror", "status", "old")
        expect(cells(page, "All mirrors", 4)).to_have_text([f"At least {lost:,} not copied"])
        page.get_by_role("link", name="old", exact=True).click()
        expect(page.locator(".tiles")).to_contain_text(f"StateFailed overProgress–LagAt least {lost:,} not copied")
        expect(cells(page, "Topics", 4)).to_have_text([f"At least {lost:,} not copied"])


def test_a_lag_beside_a_topic_without_commits(page):
    with ServedCluster(1).running() as c:
        c.admin("topic", "create", "orders", "fresh", "-p", 1)
        c.produce("orders", [{"value": "v"}] * 2401)
        c.produce("fresh", [{"value": "v"}])
        c.commit("behind", "orders", 0)
        c.commit("ahead", "orders", 2400)
        member = c.consumer("behind")
        member.subscribe(["orders", "fresh"], on_assign=lambda consumer, partitions: (consumer.assign(partitions), consumer.pause(partitions)))
        wait_for(lambda: member.poll(0.1) is None and member.assignment(), "an assignment")
        assert [g["total_lag"] for g in c.report("group", "ls")["groups"]] == [1, 2401]
        page.goto(f"{c.url()}/#/groups")
        page.get_by_role("button", name="Lag", exact=True).click()
        expect(cells(page, "All groups", 7)).to_have_text(["2,401", "1"])
        member.close()
