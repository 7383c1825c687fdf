"""The pages for brokers, users and quotas, and the units of configs. test_login.py has the ACLs."""
import re

import pytest
from playwright.sync_api import expect
from served import MARKUP, ServedCluster

pytestmark = pytest.mark.xdist_group(__name__)


def test_a_broker(page, cluster):
    page.goto(cluster.url())
    page.get_by_role("link", name="Node 2").click()
    expect(page.locator(".tiles")).to_contain_text(re.compile(r"Running.*Version\s*\d.*Free space\s*[\d.]+ \w+"))
    expect(page.get_by_role("region", name="Listeners")).to_contain_text(f"CLIENT127.0.0.1:{cluster.broker(2).port}")
    expect(page.get_by_role("region", name="Log directories").locator("tbody tr")).to_contain_text([re.compile(r"/.*\d+ % of")])
    page.get_by_label("Filter Replicas").fill("orders")
    replicas = page.get_by_role("region", name="Replicas")
    expect(replicas.locator("tbody tr")).to_contain_text([re.compile(r"In sync.*\d k?B")] * 3)
    leaders = sum(p["leader"] == 2 for p in cluster.api("topic", name="orders")["topics"][0]["partitions"])
    expect(replicas.get_by_text("Leader", exact=True)).to_have_count(leaders)
    page.get_by_role("link", name="Configuration").click()
    expect(page.get_by_role("row", name="broker.session.timeout.ms").first).to_contain_text(re.compile("30 seconds.*Broker's settings.*Read-only"))
    assert [cluster.get(f"/api/v1/{query}").status for query in ("broker?id=9", "broker?id=x", "configs?kind=topic")] == [404, 400, 400]


def test_markup_in_racks_directories_users_and_quotas(page, tmp_path):
    directories = [str(tmp_path / name) for name in ("first", "<img src=x>")]
    with ServedCluster(1, {"broker.rack": MARKUP, "log.dirs": ",".join(directories)}).running() as c:
        c.admin("topic", "create", "spread", "-p", 2)
        c.admin("user", "set", MARKUP, input="password\n")
        c.admin("quota", "set", f"user:{MARKUP}", "client:*", "produce=10M", "request=25")
        page.goto(f"{c.url()}/#/brokers")
        expect(page.get_by_role("row", name="Node 1")).to_contain_text(MARKUP)
        page.get_by_role("link", name="Node 1").click()
        expect(page.locator(".tiles")).to_contain_text(MARKUP)
        expect(page.get_by_role("region", name="Log directories").locator("td:first-child")).to_have_text(directories)
        for path in directories:
            expect(page.get_by_role("region", name="Replicas")).to_contain_text(path)
        page.keyboard.press("9")
        expect(page.get_by_role("row", name=MARKUP)).to_contain_text("SCRAM-SHA-512")
        page.get_by_role("link", name="Show ACLs").click()
        expect(page.get_by_text("No authorizer")).to_be_visible()
        page.get_by_role("link", name="Quotas").click()
        expect(page.locator("tbody td")).to_have_text([MARKUP, "Default", "–", "10 MiB/s", "–", "25 %", "–", "–", "EditRemove"])


def test_units(page, cluster):
    def call(function, cases):
        return page.evaluate("async ([name, cases]) => { const units = await import('/lib/units.js');"
                             "return cases.map(([key, text]) => [key, text, units[name](key, text)]); }", [function, cases])

    page.goto(cluster.url())
    shown = [["retention.ms", "604800000", "7 days"], ["retention.ms", "-1", "unlimited"], ["flush.ms", "9223372036854775807", "unlimited"],
             ["segment.bytes", "1073741824", "1 GiB"], ["max.message.bytes", "1048588", "≈ 1 MiB"], ["log.roll.hours", "36", "1.5 days"],
             ["local.retention.bytes", "-2", "same as retention.bytes"], ["min.cleanable.dirty.ratio", "0.5", "50 %"],
             ["max.connections", "2147483647", "unlimited"], ["compression.gzip.level", "-1", "-1"], ["segment.jitter.ms", "0", "0"]]
    assert call("withUnit", shown) == shown
    exact = [["retention.ms", "129600000", "1.5 days"], ["retention.ms", "-1", "unlimited"], ["max.message.bytes", "1048588", "1048588"],
             ["retention.ms", "9223372036854775807", "9223372036854775807"], ["segment.bytes", "1047552", "1023 KiB"]]
    assert call("editable", exact) == exact
