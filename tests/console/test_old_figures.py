"""A figure is current, or is marked as old or unknown, in the admin command and on the page alike."""
import re
import time

import pytest
from brokers import kill_together
from playwright.sync_api import expect
from programs import kvorum
from served import ServedCluster, wait_for

pytestmark = pytest.mark.xdist_group(__name__)


@pytest.fixture(scope="module")
def source():
    with ServedCluster(1).running() as c:
        c.admin("topic", "create", "orders", "burst", "-p", 1)
        c.produce("orders", [{"value": "x" * 1000}] * 10)
        yield c


@pytest.fixture
def three(source, tmp_path):
    """Three nodes with a backup, and with a mirror that has caught up."""
    with ServedCluster(settings={"kvorum.bucket.dir": tmp_path, "kvorum.http.changes.enable": "true"}).running() as c:
        c.admin("topic", "create", "own", "-p", 6)
        c.admin("mirror", "create", "old", "--source", source.bootstrap(), "--topics", "orders", "--yes")
        wait_for(lambda: mirror(c)["state"] == "caught_up", "the copy")
        c.admin("backup", "create")
        yield c


def mirror(c):
    return c.report("mirror", "status", "old")["mirrors"][0]


def text(c, *words):
    return kvorum(*words, "-b", c.bootstrap()).stdout


def cells(page, region):
    return page.get_by_role("region", name=region).locator("tbody td")


def test_a_throttled_mirror_does_not_know_its_lag(page, source):
    with ServedCluster(1).running() as c:
        c.admin("mirror", "create", "old", "--source", source.bootstrap(), "--topics", "burst", "--throttle", "5K", "--yes")
        source.produce("burst", [{"value": "first"}])
        idle = wait_for(lambda: (m := mirror(c))["state"] == "caught_up" and m["size_bytes"] and m, "the copy")
        assert (idle["lag_records"], idle["progress_percent"]) == (0, 100)
        time.sleep(2)  # until then the copy may count as backlog, whose debt to the throttle does not delay it later
        source.produce("burst", [{"value": "x" * 900000}])  # the next fetch is due in three minutes
        wait_for(lambda: mirror(c)["size_bytes"] > 900000, "the large batch")
        wait_for(lambda: mirror(c)["lag_ms"] > 2000, "the end of the fetches that were under way")
        source.produce("burst", [{"value": "late"}] * 3000)
        behind = wait_for(lambda: (m := mirror(c))["lag_ms"] > 5000 and m, "a pause of the throttle")
        assert (behind["state"], behind["lag_records"], behind["progress_percent"]) == ("copying", None, None)
        assert "lag unknown" in text(c, "mirror", "status", "old")
        assert 'kvorum_mirror_unknown_lag_partitions{mirror="old"} 1' in c.get("/metrics").text
        page.goto(f"{c.url()}/#/mirrors")
        expect(cells(page, "All mirrors")).to_contain_text(["Copying", "–", "Unknown"])


def test_a_backlog_keeps_its_estimates_between_slow_fetches(source):
    source.admin("topic", "create", "history", "-p", "1")
    for _ in range(4):
        source.produce("history", [{"value": "x" * 900000}])
    with ServedCluster(1).running() as c:
        c.admin("mirror", "create", "old", "--source", source.bootstrap(), "--topics", "history", "--throttle", "5K", "--yes")
        old = wait_for(lambda: (m := mirror(c))["min_lag_records"] and m["size_bytes"] and m["lag_records"] is None and m["progress_unit"] == "bytes" and m,
                       "a pause of the throttle")
        assert 20 <= old["progress_percent"] <= 75 and old["lag_bytes"] >= 900000


def lose_the_quorum(c):
    """Kills the copy's leader after another node, so that no controller replaces it. Returns that leader and the survivor."""
    leader = c.broker(mirror(c)["topics"][0]["partitions"][0]["leader"])
    first, survivor = (b for b in c.brokers if b is not leader)
    first.kill()
    wait_for(lambda: (s := c.report("status"))["node_list"][first.id - 1]["fenced"] and s["verdict"] == "degraded", "the failover")
    leader.kill()
    wait_for(lambda: c.report("status")["nodes_up"] == 1, "the loss of the quorum")
    return leader, survivor


def test_a_dead_node_leads_nothing(page, three):
    leader, survivor = lose_the_quorum(three)
    assert re.search(rf"^ *{leader.id} +DOWN( +-){{4}} +0 +0/", text(three, "status"), re.MULTILINE)
    nodes = three.report("status")["node_list"]
    assert (nodes[leader.id - 1]["leaders"] > 0, nodes[leader.id - 1]["leading"], nodes[leader.id - 1]["outdated"]) == (True, 0, True)
    assert (nodes[survivor.id - 1]["leading"], nodes[survivor.id - 1]["outdated"]) == (nodes[survivor.id - 1]["leaders"], False)
    page.goto(three.url(survivor.id))
    expect(page.get_by_role("region", name=f"Node {leader.id}")).to_contain_text("Leaders0In sync0")
    expect(page.locator("main > header .badge")).to_have_text("Unavailable: no quorum")
    page.goto(f"{three.url(survivor.id)}/#/brokers?name={leader.id}&tab=configuration")
    expect(page.get_by_text("Only a running broker reports its configuration")).to_be_visible()
    page.goto(f"{three.url(survivor.id)}/#/topics")
    page.get_by_role("button", name="Create topic").click()
    expect(page.get_by_role("dialog")).to_contain_text("The cluster has no quorum")
    expect(page.get_by_role("button", name="Create", exact=True)).to_be_disabled()


def test_a_copy_without_a_leader_says_so(page, three):
    _, survivor = lose_the_quorum(three)
    stopped = mirror(three)
    assert (stopped["state"], stopped["error"]) == ("retrying", "the copy of orders-0 has no leader. Check kvorum health")
    assert (stopped["lag_records"], stopped["progress_percent"], stopped["size_known"]) == (None, None, False)
    assert re.search(r"^orders +retrying .* \?$", text(three, "mirror", "status", "old"), re.MULTILINE)
    page.goto(f"{three.url(survivor.id)}/#/mirrors?name=old")
    expect(page.locator(".notice.warn")).to_contain_text("orders-0 has no leader")
    expect(cells(page, "Topics").last).to_have_text("–")


def test_a_node_that_starts_alone_knows_nothing(page, three):
    kill_together(three.brokers)
    three.broker(1).start()
    status = wait_for(lambda: "joining" in (s := text(three, "status")) and s, "the node")
    assert "partitions: unknown" in status and "last backup: unknown" in status and "leaderless" not in status, status
    for words in ("mirror", "ls"), ("mirror", "status", "old"), ("backup", "status"), ("backup", "ls"):
        result = kvorum(*words, "-b", three.bootstrap(), "--timeout", 1)
        assert (result.returncode, result.stdout) == (6, "") and "has caught up with a controller" in result.stderr, (words, result)
    assert kvorum("quota", "ls", "-b", three.bootstrap(), "--timeout", 1).returncode == 6
    report = three.report("status")
    assert report["metadata_outdated"] and all(n["outdated"] and isinstance(n["assigned"], int) for n in report["node_list"])
    page.goto(three.url())
    expect(page.locator(".health dd")).to_have_text(["1 / 3", "–", "–", "–"])
    expect(page.get_by_role("region", name="Node 1")).to_contain_text("Leaders–In sync–")
    page.goto(f"{three.url()}/#/mirrors")
    expect(page.get_by_role("alert")).to_contain_text("mirrors and backups are unknown")
    page.goto(f"{three.url()}/#/backups")
    expect(page.locator(".tiles")).to_contain_text("Last backupUnknown")

    three.broker(2).start()
    expect(page.locator(".tiles")).to_contain_text(re.compile(r"Last backup\d+ (s|min) ago"))
    assert not three.report("status")["metadata_outdated"] and mirror(three)["name"] == "old"


def test_a_page_that_all_nodes_refuse_links_to_their_consoles(page):
    with ServedCluster().running() as c:
        page.goto(f"{c.url()}/#/brokers")
        expect(cells(page, "All nodes").first).to_be_visible()
        kill_together(c.brokers)
        for node in 2, 3:
            c.broker(node).start()
        expect(page.locator(".notice.bad")).to_contain_text("may refuse this page although it runs")
        wait_for(lambda: c.report("status").get("metadata_changes"), "the quorum")
        page.get_by_role("link", name="node 2", exact=True).click()
        expect(page.locator(".source")).to_have_text("Reading from node 2")
        assert page.url == f"{c.url(2)}/#/brokers"
