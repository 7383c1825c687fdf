"""Every outcome of a change is visible, and fields read what the pages print."""
import base64
import json

import pytest
from brokers import free_ports
from playwright.sync_api import expect
from served import ServedCluster, dialog_for, fill, secured, submit, visit, wait_for

pytestmark = pytest.mark.xdist_group(__name__)


@pytest.fixture(scope="module")
def node():
    with ServedCluster(1, {"kvorum.http.changes.enable": "true", "kvorum.registry.listener": f"127.0.0.1:{free_ports(1)[0]}"}).running() as c:
        yield c


def values(page):
    return page.locator(".record td:nth-child(5)")


def expect_warning(dialog, text):
    expect(dialog.locator(".conclusion .notice.warn")).to_contain_text(text)
    submit(dialog, "Close")


def test_each_message_has_its_text(page, node):
    node.admin("topic", "create", "twice")
    page.goto(f"{node.url()}/#/topics?name=twice&tab=configuration")
    for key in "segment.ms", "flush.ms", "segment.ms":
        submit(fill(dialog_for(page, f"Edit {key}"), {"New value": "3 days"}), "Save")
        page.wait_for_timeout(1200)  # for the redraws of a poll
        assert page.locator(".toast").inner_text() == f"Saved {key}."


def test_a_warning_is_in_the_dialog_until_the_next_change(page, node):
    node.admin("topic", "create", "people", "-p", 2, "-c", "cleanup.policy=compact")
    node.admin("produce", "people", "--key", "id1", "--value", "v")
    page.set_viewport_size({"width": 1366, "height": 650})
    page.goto(f"{node.url()}/#/topics?name=people")
    dialog = fill(dialog_for(page, "Produce record"), {"Key": "typo", "Tombstone (null)": True})
    submit(dialog, "Produce")
    expect(dialog.locator(".notice.warn")).to_contain_text("erases nothing")
    expect(dialog.locator(".notice.warn")).to_be_in_viewport(ratio=1)
    expect(dialog.get_by_role("button", name="Produce")).to_be_in_viewport(ratio=1)
    submit(fill(dialog, {"Key": "id1"}), "Produce")
    expect(dialog.locator(".notice.good")).to_be_visible()
    expect(page.get_by_text("erases nothing")).to_have_count(0)


def test_changes_without_an_effect_warn(page, tmp_path):
    with secured(tmp_path, 1).running() as c:
        c.admin("quota", "set", "user:app", "client:batch", "produce=1M")
        visit(page, c, "brokers?name=1&tab=configuration")
        page.get_by_label("Filter Configuration").fill("num.io.threads")
        dialog = dialog_for(page, "Edit num.io.threads")
        submit(fill(dialog, {"New value": "9"}), "Save")
        expect_warning(dialog, "num.io.threads has no effect")
        page.goto(f"{c.url()}/#/security?tab=quotas")
        submit(fill(dialog_for(page, "Add quota"), {"User": "app", "Produce": "50 KiB/s", "Request time": "50 %"}), "Save")
        expect_warning(dialog, "user:app client:batch has its own produce quota")
        expect(page.get_by_role("row", name="50 KiB/s")).to_contain_text("50 %")
        page.goto(f"{c.url()}/#/security?tab=acls")
        submit(fill(dialog_for(page, "Add ACL"), {"Permission": ["Deny"], "Principal name": "user:app", "Resource name": "t", "Read": True}), "Add")
        expect_warning(dialog, "probably matches nothing")


def test_a_retention_without_an_effect_warns(page, node):
    page.goto(f"{node.url()}/#/topics")
    dialog = fill(dialog_for(page, "Create topic"), {"Name": "compacted", "Cleanup policy": ["Compact"], "Retention": "12 h"})
    submit(dialog, "Create")
    expect_warning(dialog, 'retention.ms has no effect, because topic "compacted" is only compacted')
    expect(page.locator("h1 bdi")).to_have_text("compacted")
    page.goto(f"{node.url()}/#/topics")
    submit(fill(dialog_for(page, "Create topic"), {"Name": "repeated", "Retention": "1 s"}), "Add a config")
    submit(fill(dialog, {"Name of config 1": "retention.ms", "Value of config 1": "2 s"}), "Create")
    expect_warning(dialog, "retention.ms=1000 has no effect, because the key is given again, with 2000")
    assert node.report("config", "get", "topic", "repeated", "retention.ms")["configs"][0]["value"] == "2000"


def test_a_deletion_that_cannot_close_the_connections_says_both(page, tmp_path):
    with secured(tmp_path, 3).running() as c:
        for user in "app", "operator":
            c.admin("user", "set", user, input="secret\n")
        c.admin("acl", "allow", "User:operator", "all", "cluster")
        c.broker(3).kill()
        wait_for(lambda: [n["fenced"] for n in c.report("status")["node_list"]] == [False, False, True], "the failover")
        visit(page, c, "security", "operator", "secret")
        dialog = dialog_for(page, "Delete app")
        submit(fill(dialog, {"Close them": True}), "Delete")
        expect(dialog.locator(".notice.bad")).to_contain_text("Done only in part. Deleted the user app")
        expect(dialog.locator(".notice.bad")).to_contain_text("Node 3 does not respond")
        submit(dialog, "Close")
        submit(fill(dialog_for(page, "Delete operator"), {"Close them": True}), "Delete")
        expect(page.get_by_role("button", name="Sign in")).to_be_visible()
        expect(page.locator(".toast")).to_contain_text("operator is deleted, but its open connections may keep working")
        wait_for(lambda: 'status=422 command="user rm" target="operator" details="disconnect" partial=true' in c.log(), "the audit line")


def test_a_tombstone_with_another_version_of_the_key(page, node, tmp_path):
    node.admin("topic", "create", "keyed", "-c", "cleanup.policy=compact")
    for version, doc in enumerate(("first", "second")):
        (tmp_path / "key.avsc").write_text(json.dumps({"type": "record", "name": "K", "doc": doc, "fields": [{"name": "id", "type": "string"}]}))
        node.admin("schema", "add", "keyed-key", tmp_path / "key.avsc")
        if version == 0:
            node.admin("produce", "keyed", "--schema-key", "keyed-key", "--key", '{"id":"bo"}', "--value", "v")
    old, new = (v["id"] for v in node.api("subject", name="keyed-key")["versions"])
    page.goto(f"{node.url()}/#/topics?name=keyed&start=oldest")
    dialog = fill(dialog_for(page, "Produce record"), {"Key": '{"id":"bo"}', "Tombstone (null)": True})
    submit(dialog, "Produce")
    expect(dialog.locator(".notice.warn")).to_contain_text("use the version of the schema that the key was written with")
    submit(fill(dialog, {"Schema of the key": [f"Version 1, id {old}"]}), "Produce")
    expect(page.locator(".record td:nth-child(4)")).to_have_text([f'id {id} {{"id":"bo"}}' for id in (old, new, old)])
    expect(dialog.locator(".notice.warn")).to_have_count(0)


@pytest.mark.parametrize("text", ["", "paid"])
def test_the_tail_outlasts_a_new_topic_and_the_form(page, node, text):
    topic = f"tail{text}"
    node.admin("topic", "create", topic, "-p", 1)
    node.produce(topic, [{"value": "paid before"}] * 5)
    page.goto(f"{node.url()}/#/topics?name={topic}")
    page.get_by_label("Search for").fill(text)
    page.get_by_role("button", name="Live tail").click()
    expect(values(page)).to_have_count(5)
    node.admin("topic", "rm", topic, "--yes")
    node.admin("topic", "create", topic, "-p", 1)
    node.produce(topic, [{"value": "paid after"}])
    expect(values(page)).to_have_text(["paid after"])
    dialog = dialog_for(page, "Produce record")
    for offset, value in enumerate(("other", "paid by form"), 1):
        submit(fill(dialog, {"Value": value}), "Produce")
        expect(dialog).to_contain_text(f"at offset {offset}")
    shown = ["paid by form", *([] if text else ["other"]), "paid after"]
    expect(values(page)).to_have_text(shown)
    page.reload()
    expect(page.get_by_role("button", name="Live tail")).to_have_attribute("aria-pressed", "true")
    expect(values(page)).to_have_text(shown)


def test_the_focus_stays_with_its_row(page, node):
    node.admin("quota", "set", "client:m", "produce=1M")
    page.goto(f"{node.url()}/#/security?tab=quotas")
    page.get_by_role("button", name="Client id").click()
    page.get_by_label("Remove client:m").focus()
    for name in "a", "z":
        node.admin("quota", "set", f"client:{name}", "produce=2M")
        expect(page.get_by_label(f"Remove client:{name}")).to_be_visible()
        assert page.evaluate("document.activeElement.ariaLabel") == "Remove client:m"
    page.get_by_role("button", name="Client id").dispatch_event("click")
    expect(page.locator("tbody td:nth-child(2)")).to_have_text(["z", "m", "a"])
    assert page.evaluate("document.activeElement.ariaLabel") == "Remove client:m"


def test_a_double_click_writes_once(page, node):
    node.admin("topic", "create", "once", "-p", 1)
    page.goto(f"{node.url()}/#/topics?name=once")
    dialog = dialog_for(page, "Produce record")
    button = dialog.get_by_role("button", name="Produce", exact=True)
    button.click()
    expect(dialog).to_contain_text("at offset 0")
    button.hover()
    page.mouse.down(click_count=2)
    page.mouse.up(click_count=2)
    page.wait_for_timeout(1000)
    assert len(node.api("records", topic="once")["records"]) == 1


def test_fields_read_all_that_the_pages_print(page, node):
    node.admin("topic", "create", "units")
    page.goto(node.url())
    accepted = 0
    for kind, name in ("topic", "units"), ("broker", "1"), ("group", "units"):
        configs = [c for c in node.api("configs", kind=kind, name=name)["configs"] if c["value"] and not c["read_only"]]
        texts = page.evaluate("async (all) => { const { withUnit } = await import('/lib/units.js'); return all.map((c) => withUnit(c.name, c.value)); }", configs)
        for config, text in zip(configs, texts, strict=True):
            if text != config["value"] and not text.startswith("≈"):
                plans = [node.get("/api/v1/plan", change=json.dumps({"command": "config set", "operands": [kind, name, f"{config['name']}={value}"]}))
                         for value in (text, config["value"])]
                assert plans[0].text == plans[1].text, text
                accepted += plans[0].status == 200
    assert accepted > 30
    for entry in "retention.bytes=0.1 GiB", "retention.ms=1 week", "min.cleanable.dirty.ratio=25 %":
        assert node.change({"command": "config set", "operands": ["topic", "units", entry]}).status == 200
    assert "10min" in node.change({"command": "config set", "operands": ["topic", "units", "retention.ms=30m"]}).json()["error"]


def test_signing_in(page, tmp_path):
    with secured(tmp_path, 1).running() as c:
        c.admin("user", "set", "team:app", input="se:cret\n")
        visit(page, c, "topics", "team:app", "wrong")
        assert page.locator(".notice.bad").inner_text().startswith("Authentication failed")
        visit(page, c, "topics", "team:app", "se:cret")
        expect(page.locator(".empty")).to_contain_text("No topics to show")
        other = {"Authorization": "Basic " + base64.b64encode(b"team_app:se:cret").decode()}
        assert c.get("/api/v1/login", headers=other, login_name="admin").status == 401


def test_names_keep_their_case_and_tables_fit(page, node):
    node.admin("topic", "create", "wo", "-p", 1)
    node.commit("a-long-group-name-" * 8, "wo", 0)
    node.admin("quota", "set", "user:CN=payments-service,OU=platform,O=example", "client:payments-service-production", "produce=100M", "fetch=100M")
    page.set_viewport_size({"width": 1280, "height": 800})
    page.goto(f"{node.url()}/#/groups")
    assert page.locator(".scroll").evaluate("e => e.scrollWidth <= e.clientWidth")
    page.goto(f"{node.url()}/#/security?tab=quotas")
    expect(page.get_by_label("Remove user:CN")).to_be_in_viewport(ratio=1)
    node.admin("topic", "create", "unread", "-p", 1)
    page.goto(f"{node.url()}/#/groups?name={'a-long-group-name-' * 8}")
    dialog = fill(dialog_for(page, "Reset offsets"), {"Topic": "unread", "Reset to": ["A shifted offset"], "Records forward, or back if negative": "1"})
    submit(dialog, "Preview")
    assert "unread-0: the group has no offset" in dialog.get_by_role("alert").inner_text()


def test_a_topic_leads_to_its_transaction_and_the_console_is_not_the_busiest(page, node):
    node.admin("topic", "create", "ledger", "-p", 1)
    producer = node.producer({"transactional.id": "payments", "client.id": "quiet", "transaction.timeout.ms": 600000})
    producer.init_transactions(90)
    producer.begin_transaction()
    producer.produce("ledger", "entry")
    producer.flush(90)
    page.goto(f"{node.url()}/#/transactions")
    page.get_by_label("Filter Transactional").fill("ledger")
    expect(page.get_by_role("region", name="Transactional producers").locator("tbody a")).to_have_text(["payments", "ledger"])
    producer.commit_transaction(90)

    def ranks():
        rows = node.api("clients")["clients"]
        ids = [row["client_ids"] for row in rows]
        return ["quiet"] in ids and rows[ids.index(["quiet"])]["requests_per_s"] and ids.index(["quiet"]) < ids.index(["kvorum"])
    producer.list_topics("ledger", 90)
    wait_for(ranks, "the producer above the polling")
