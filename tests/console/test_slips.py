"""Slips of the hand that must do no harm, and what an operator must be able to find."""
import json
from pathlib import Path

import pytest
from confluent_kafka import Consumer
from playwright.sync_api import expect
from programs import kvorum
from served import (
    PATIENCE,
    ServedCluster,
    dialog_for,
    fill,
    secured,
    submit,
    visit,
    wait_for,
)
from wire import crc32c

pytestmark = pytest.mark.xdist_group(__name__)

TRANSACTIONAL = 0x10


@pytest.fixture(scope="module")
def node():
    with ServedCluster(1, {"kvorum.http.changes.enable": "true"}).running() as c:
        yield c


@pytest.fixture(scope="module")
def guarded(tmp_path_factory):
    with secured(tmp_path_factory.mktemp("login"), 1).running() as c:
        c.admin("user", "set", "app", input="secret\n")
        yield c


def values(page):
    return page.locator(".record td:nth-child(5)")


def cells(page, region, column):
    return page.get_by_role("region", name=region).locator(f"tbody td:nth-child({column})")


def edit(page, key):
    page.get_by_label("Filter Configuration").fill(key)
    return dialog_for(page, f"Edit {key}")


def test_a_removal_never_becomes_a_setting(page, node):
    node.admin("config", "set", "broker", 1, "message.max.bytes=5000000")
    page.goto(f"{node.url()}/#/brokers?name=1&tab=configuration")
    dialog = fill(edit(page, "message.max.bytes"), {"Remove the override": True, "Apply to": ["All brokers"]})
    assert dialog.locator(".command pre").text_content() == "kvorum config unset broker all message.max.bytes"
    expect(dialog.get_by_role("button", name="Save")).to_be_disabled()
    expect(dialog).to_contain_text("There is no override for all brokers")
    dialog.get_by_label("Remove the override").click()
    expect(dialog.locator(".command pre")).to_have_text("kvorum config set broker all message.max.bytes=1048588")
    submit(fill(dialog, {"Apply to": ["Broker 1"], "Remove the override": True}), "Save")
    expect(page.locator(".toast")).to_have_text("Removed the override of message.max.bytes.")
    assert "5000000" not in node.admin("config", "get", "broker", 1, "message.max.bytes")


def test_forms_offer_what_can_be_set(page, node):
    page.goto(f"{node.url()}/#/brokers?name=1&tab=configuration")
    for key in "log.flush.interval.messages", "min.insync.replicas", "unclean.leader.election.enable":
        dialog = edit(page, key)
        assert dialog.get_by_role("combobox", name="Apply to").input_value() == "all"
        submit(dialog, "Close")
    page.goto(f"{node.url()}/#/groups?name=typo&tab=configuration")
    submit(edit(page, "kvorum.stuck.after.ms"), "Close")
    node.admin("topic", "create", "reset", "-p", 1)
    dialog = fill(dialog_for(page, "Reset offsets"), {"Topic": "reset"})
    submit(dialog, "Preview")
    expect(dialog).to_contain_text("This group does not exist, so the reset creates it")


def test_the_last_administrator_stays(guarded):
    def remove(*flags):
        return kvorum("user", "rm", *flags, "-b", guarded.bootstrap(), *guarded.security_flags)

    for flag in "--dry-run", "--yes":
        result = remove("admin", flag)
        assert result.returncode == 1 and "no other SCRAM user may manage users and ACLs" in result.stderr, result
    assert remove("app", "--dry-run").returncode == 0
    guarded.admin("acl", "allow", "User:app", "alter", "cluster")
    assert remove("admin", "--dry-run").returncode == 0
    guarded.admin("acl", "rm", "User:app", "--yes")


def test_the_dialog_keeps_the_last_administrator(page, guarded):
    visit(page, guarded, "security")
    dialog = dialog_for(page, "Delete admin")
    expect(dialog.get_by_role("alert")).to_contain_text("no other SCRAM user may manage users and ACLs")
    expect(dialog.get_by_role("button", name="Delete", exact=True)).to_be_disabled()


def test_security_forms_name_what_exists(page, guarded):
    guarded.admin("acl", "allow", "User:gone", "read", "topic:orders")
    guarded.admin("quota", "set", "user:app", "produce=1M")
    page.goto(guarded.url())
    page.get_by_label("Mechanism").select_option("SCRAM-SHA-256")
    with page.expect_request("**/api/v1/login?*") as login:
        visit(page, guarded, "security")
    assert "SCRAM-SHA-256" in login.value.url
    dialog = fill(dialog_for(page, "Create user"), {"Name": "gone"})
    expect(dialog).to_contain_text("already has 1 ACL for this name")
    page.goto(f"{guarded.url()}/#/security?tab=acls")
    submit(fill(dialog_for(page, "Add ACL"), {"Principal name": "gone", "Resource name": "orders", "Read": True, "Write": True}), "Add")
    expect(page.locator(".toast")).to_have_text("Added 1 ACL. 1 existed already.")
    page.goto(f"{guarded.url()}/#/security?tab=quotas")
    dialog = fill(dialog_for(page, "Add quota"), {"User": "app", "Produce": "5 MiB"})
    expect(dialog).to_contain_text("This quota exists")
    expect(dialog.get_by_role("button", name="Save")).to_be_disabled()


def test_deleting_the_schemas_names_the_loss(page, node):
    node.admin("topic", "create", "_schemas", "-p", 1, "-c", "cleanup.policy=compact")
    assert "The schema registry loses all its schemas" in node.admin("topic", "rm", "_schemas", "--dry-run")
    page.goto(f"{node.url()}/#/topics?name=_schemas")
    expect(dialog_for(page, "Delete topic").locator(".notice.bad")).to_contain_text("The schema registry loses all its schemas")


def test_enter_writes_one_record(page, node):
    node.admin("topic", "create", "pressed", "-p", 1)
    page.clock.install()  # on a busy machine, two presses would not be close together
    page.goto(f"{node.url()}/#/topics?name=pressed")
    dialog = fill(dialog_for(page, "Produce record"), {"Value": "v", "Key": "k"})
    expect(dialog.get_by_role("button", name="Produce")).to_be_enabled()
    page.clock.pause_at(page.evaluate("Date.now() / 1000") + 5)
    page.keyboard.press("Enter")
    expect(dialog.locator(".notice.good")).to_contain_text("at offset 0")
    page.clock.run_for(120)
    page.keyboard.down("Enter")
    page.clock.run_for(2000)
    page.keyboard.down("Enter")  # the key repeats
    page.keyboard.up("Enter")
    assert dialog.locator(".notice.good").all_inner_texts() == ["Wrote the record to partition 0 at offset 0."]
    page.keyboard.press("Enter")
    expect(dialog.locator(".notice.good")).to_contain_text("at offset 1")
    assert node.admin("consume", "pressed", "-e") == "v\nv\n"


def test_a_tail_resumes_where_it_paused(page, node):
    def write(numbers):
        node.produce("tailed", [{"value": f"{'hit' if n % 10 == 0 else 'miss'} {n}"} for n in numbers])

    node.admin("topic", "create", "tailed", "-p", 1)
    write(range(100))
    page.goto(f"{node.url()}/#/topics?name=tailed&text=hit&live=1")
    expect(values(page)).to_have_count(10)
    values(page).first.click()
    write(range(100, 1100))
    page.get_by_role("button", name="Live tail").click()
    expect(values(page).first).to_have_text("hit 1090")
    assert values(page).all_text_contents() == [f"hit {n}" for n in range(1090, -1, -10)]
    write(range(1100, 2100))
    expect(page.get_by_text("has dropped 10")).to_be_visible()


def test_pages_of_records_have_addresses(page, node):
    node.admin("topic", "create", "paged", "-p", 1)
    node.produce("paged", [{"value": str(n)} for n in range(120)])
    page.goto(f"{node.url()}/#/topics?name=paged")
    for newest in "69", "19":
        page.get_by_role("button", name="Older").click()
        expect(values(page).first).to_have_text(newest)
    page.reload()
    expect(values(page)).to_have_count(20)
    page.go_back()
    expect(values(page).first).to_have_text("69")
    page.goto(f"{node.url()}/#/topics?name=paged&offset=5000")
    expect(page.get_by_text("The topic ends earlier")).to_be_visible()
    page.get_by_role("button", name="Older").click()
    expect(values(page)).to_have_count(50)
    node.admin("topic", "rm", "paged", "--yes")
    expect(page.get_by_role("alert")).to_contain_text("Not found")
    expect(values(page)).to_have_count(0)


def test_long_names_are_shown_whole(page, node):
    topic, client = "enriched-orders." * 8 + "v2", "order-enrichment-3f2b8c1e-7d4a-4b6e-9c2f-5a1d8e7b6c3f-StreamThread-1-consumer"
    groups = [f"connect-elasticsearch-sink-orders-europe-west-{n}" for n in range(3)]
    node.admin("topic", "create", topic, "-p", 1)
    node.admin("quota", "set", f"client:{client}", "produce=1M")
    for group in groups:
        node.commit(group, topic, 0)
    member = Consumer({"bootstrap.servers": node.bootstrap(), "group.id": groups[0], "client.id": client, "log_level": 0})
    member.subscribe([topic])
    wait_for(lambda: member.poll(0.1) is None and member.assignment(), "an assignment")
    page.set_viewport_size({"width": 1280, "height": 800})
    for route, name in ("groups", groups[2]), (f"groups?name={groups[0]}", client), ("topics", topic), ("security?tab=quotas", client):
        page.goto(f"{node.url()}/#/{route}")
        expect(page.locator("td").get_by_text(name).first).to_be_visible()
        assert page.evaluate("[...document.querySelectorAll('td, .scroll')].filter((e) => e.scrollWidth > e.clientWidth).map((e) => e.textContent)") == [], route
    page.goto(f"{node.url()}/#/clients")
    expect(page.get_by_role("row", name=client).get_by_role("button", name="Disconnect")).to_be_in_viewport(ratio=1)
    page.goto(f"{node.url()}/#/groups?name={groups[0]}")
    expect(cells(page, "Offsets", 3)).to_contain_text([f"{client}127.0.0.1"])
    member.close()


def test_a_blocked_group_leads_to_its_transaction(page, node):
    node.admin("topic", "create", "ledger", "-p", 1)
    node.produce("ledger", [{"value": "read"}])
    node.commit("blocked", "ledger", 1)
    idle, slow = (node.producer({"transactional.id": name, "transaction.timeout.ms": 600000}) for name in ("idle", "slow"))
    for producer in idle, slow:
        producer.init_transactions(PATIENCE)
    slow.begin_transaction()
    slow.produce("ledger", json.dumps({"n": 1}))
    slow.flush(PATIENCE)
    page.goto(f"{node.url()}/#/groups")
    expect(page.get_by_role("row", name="blocked")).to_contain_text("Open transaction")
    page.get_by_role("link", name="blocked").click()
    expect(page.locator(".notice.warn")).to_contain_text("In ledger-0, consumers with read_committed wait at offset 1")
    page.get_by_role("link", name="Show the transaction").click()
    expect(cells(page, "Where read_committed consumers wait in ledger", 3)).to_have_text(["slow"])
    expect(cells(page, "Transactional producers", 1)).to_have_text(["slow", "idle"])
    slow.abort_transaction(PATIENCE)
    page.goto(f"{node.url()}/#/groups?name=blocked")
    expect(page.locator(".tiles")).to_contain_text("Oldest unread0 s")  # only the aborted record and its marker are left


def test_a_hanging_transaction_is_listed(page):
    with ServedCluster(1).running() as c:
        c.admin("topic", "create", "hangs", "-p", 1)
        c.produce("hangs", [{"value": "v"}])
        c.stop()
        # No request can make a transaction hang, so the stored batch is edited.
        folder = Path(c.broker(1).dir, "hangs-0")
        stored = bytearray((folder / f"{0:020}.log").read_bytes())
        stored[22] |= TRANSACTIONAL
        stored[17:21] = crc32c(stored[21:]).to_bytes(4, "big")
        (folder / f"{0:020}.log").write_bytes(stored)
        for snapshot in folder.glob("*.snapshot"):
            snapshot.unlink()
        c.start()
        wait_for(lambda: "hangs in hangs-0" in kvorum("health", "-b", c.bootstrap()).stdout, "the hanging transaction")
        page.goto(f"{c.url()}/#/transactions")
        expect(page.get_by_role("region", name="Where read_committed consumers wait").locator("tbody")).to_contain_text("hangs0Hanging")
