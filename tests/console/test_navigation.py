"""What a visitor sees first, and on the way back."""
import pytest
from playwright.sync_api import expect
from served import ServedCluster

pytestmark = pytest.mark.xdist_group(__name__)


@pytest.fixture(scope="module")
def node():
    c = ServedCluster(1)
    with open(c.broker(1).config, "a") as config:
        config.write(f"advertised.listeners=CLIENT://localhost:{c.broker(1).port}\n")
    with c.running():
        yield c


def test_the_serving_node_has_its_advertised_address(node):
    for query in "status", "overview":
        assert [(n["host"], n["port"]) for n in node.api(query)["node_list"]] == [("localhost", node.broker(1).port)]


def test_back_returns_to_the_same_list(page, node):
    node.admin("topic", "create", "other", *(f"shop-{i}" for i in range(52)), "-p", 1)
    page.goto(f"{node.url()}/#/topics")
    page.get_by_label("Filter All topics").fill("shop")
    page.get_by_label("Internal topics").check()
    page.get_by_role("button", name="Name").click()
    page.get_by_role("button", name="Next").click()
    page.get_by_role("link", name="shop-51").click()
    expect(page.locator("h1 bdi")).to_have_text("shop-51")
    page.go_back()
    assert page.get_by_label("Filter All topics").input_value() == "shop"
    expect(page.locator("tbody a")).to_have_text(["shop-50", "shop-51"])
    expect(page.get_by_label("Internal topics")).to_be_checked()


def test_one_missing_replica_of_thousands_shows(page, node):
    overview = node.api("overview")
    overview["node_list"][0] |= {"in_sync": 2149, "assigned": 2150}
    page.route("**/api/v1/overview?", lambda route: route.fulfill(json=overview))
    page.goto(node.url())
    assert "2,149 / 2,150" in page.get_by_role("region", name="Node 1").inner_text()
