"""Subjects and decoded records in Chromium. The test writes _schemas itself, like a registry beside the cluster."""
import base64
import hashlib
import json
import struct

import pytest
from playwright.sync_api import expect
from served import MARKUP, ServedCluster, wait_for

pytestmark = pytest.mark.xdist_group(__name__)

FIELDS = [{"name": "id", "type": "long"}, {"name": "city", "type": "string"}, {"name": "total", "type": "double"}]
ORDERS = ['{"id":9007199254740993,"city":"Oslo","total":19.99}', json.dumps({"id": 2, "city": MARKUP, "total": 0.5}, separators=(",", ":"))]
ODD_SUBJECT = MARKUP + " ?&#/"


def avro(fields, **more):
    return json.dumps({"type": "record", "name": "Order", **more, "fields": fields})


def stored(subject, version, schema_id, schema, **more):
    return {"key": json.dumps({"keytype": "SCHEMA", "subject": subject, "version": version, "magic": 1}),
            "value": json.dumps({"subject": subject, "version": version, "id": schema_id, "schema": schema, "deleted": False, **more})}


@pytest.fixture(scope="module")
def node():
    with ServedCluster(1, settings={"kvorum.http.changes.enable": "true"}).running() as c:
        assert c.api("subjects")["subjects"] == []
        c.admin("topic", "create", "_schemas", "-p", 1, "-c", "cleanup.policy=compact")
        c.admin("topic", "create", "orders", "large", "paid", "-p", 1)
        c.produce("_schemas", [
            stored("orders-value", 1, 1, avro(FIELDS)),
            stored("orders-value", 2, 2, avro(FIELDS[:1]), deleted=True),
            stored("orders-value", 3, 3, avro([FIELDS[0], {"name": "city", "type": "bytes"}, FIELDS[2]], doc=MARKUP)),
            stored("orders-key", 1, 4, '"string"'),
            stored("paid-key", 1, 4, '"string"'),
            stored("paid-value", 1, 6, 'syntax = "proto3"; message A {} message Paid { int32 cents = 1; }', schemaType="PROTOBUF"),
            stored(ODD_SUBJECT, 1, 5, MARKUP, schemaType="PROTOBUF", references=[{"name": MARKUP, "subject": "orders-key", "version": 1}])])
        wait_for(lambda: len(c.api("subjects")["subjects"]) == 5, "the schemas")
        c.admin("produce", "orders", "--schema", "orders-value:1", "--schema-key", "orders-key", "-K", "|",
                input="".join(f'"k{i}"|{order}\n' for i, order in enumerate(ORDERS)))
        c.produce("orders", [{"key": struct.pack(">q", 1 << 40), "value": struct.pack(">bi", 0, 99) + b"\xff"}])
        yield c


def test_decoded_and_raw_records(page, node):
    page.goto(f"{node.url()}/#/topics?name=orders&start=oldest")
    expect(page.locator(".record td:nth-child(5)")).to_have_text([*ORDERS, "Not decoded 00 00 00 00 63 ff"])
    expect(page.locator(".record td:nth-child(4)")).to_have_text(['"k0"', '"k1"', f"No schema {1 << 40} int64"])
    for button in page.locator(".expand").all():
        button.click()
    expect(page.locator("pre").nth(1)).to_have_text('{ "id": 9007199254740993, "city": "Oslo", "total": 19.99 }')
    expect(page.locator(".details .notice")).to_contain_text(["This key has no schema id", "cannot load schema 99"])
    page.get_by_role("button", name="Hex").click()
    expect(page.locator("pre").first).to_contain_text("00 00 00 00 04 04 6b 30")
    page.get_by_role("link", name="Schema 1", exact=True).first.click()
    expect(page.locator(".schema pre")).to_contain_text('"name": "Order"')
    page.get_by_role("link", name="orders-value").click()
    expect(page.get_by_label("Version", exact=True)).to_have_value("1")


def test_a_record_with_the_guid_in_a_header(page, node):
    node.admin("topic", "create", "headed", "-p", 1)
    header = b"\1" + hashlib.md5(b'"string"').digest()
    node.admin("produce", "headed", "--input", "jsonl", input=json.dumps(
        {"value": "\x08Oslo", "headers": [{"key": "__value_schema_id", "value_base64": base64.b64encode(header).decode()}]}))
    page.goto(f"{node.url()}/#/topics?name=headed&start=oldest")
    expect(page.locator(".record td:nth-child(5)")).to_have_text(['"Oslo"'])
    page.locator(".expand").click()
    expect(page.get_by_role("link", name="Schema 4", exact=True)).to_be_visible()


def test_the_form_produces_with_the_schemas_of_the_topic(page, node):
    page.goto(f"{node.url()}/#/topics?name=paid&start=oldest")
    page.get_by_role("button", name="Produce record").click()
    form = page.get_by_role("dialog")
    produce = form.get_by_role("button", name="Produce", exact=True)
    expect(form).to_contain_text("encoded with version 1 of paid-value")
    form.get_by_label("Key", exact=True).fill('"bo"')
    form.locator("textarea").fill('{"cents":6}')
    produce.click()
    expect(form).to_contain_text('A has no field "cents"')
    form.get_by_label("Message type").fill("Paid")
    produce.click()
    expect(form).to_contain_text("at offset 0")
    form.get_by_label("Write plain text").check()
    expect(produce).to_be_disabled()
    form.get_by_label("I accept that").check()
    produce.click()
    expect(form).to_contain_text("at offset 1")
    form.get_by_label("Write plain text").uncheck()
    node.admin("config", "set", "topic", "paid", "cleanup.policy=compact,delete")
    form.get_by_label("Tombstone").check()
    produce.click()
    expect(form).to_contain_text("at offset 2")
    expect(page.locator(".record td:nth-child(4)")).to_have_text(['"bo"', 'No schema "bo"', '"bo"'])
    expect(page.locator(".record td:nth-child(5)")).to_have_text(['{"cents":6}', 'No schema {"cents":6}', "null"])
    assert [r.get("value_schema_id") for r in node.api("records", topic="paid", offset=0)["records"]] == [6, None, None]


def test_searches_see_decoded_records(page, node):
    for match, text in ("field", "total > 1"), ("contains", "19.99"), ("equals", "k0"), ("hex", "04 6b 30"):
        assert [r["offset"] for r in node.api("search", topic="orders", offset=0, match=match, text=text)["records"]] == [0]
    page.goto(f"{node.url()}/#/topics?name=orders&match=field&text=city=Oslo")
    expect(page.locator(".search-status")).to_contain_text("Finished")
    expect(page.locator(".notice")).to_contain_text("1 record could not be decoded")
    page.get_by_role("button", name="Live tail").click()
    expect(page.get_by_role("region", name="1 record")).to_contain_text(ORDERS[0])
    expect(page.locator(".notice")).to_contain_text("1 record could not be decoded")


def test_a_large_record_is_decoded_whole_and_copied_whole(page, node):
    order = {"id": 1, "city": "€" * 50000, "total": 1.5}
    node.admin("produce", "large", "--schema", "orders-value:1", input=json.dumps(order))
    [record] = node.api("search", topic="large", match="field", text="total = 1.5")["records"]
    assert record["truncated"] and record["value_json"].endswith("€")
    page.context.grant_permissions(["clipboard-read", "clipboard-write"])
    page.goto(f"{node.url()}/#/topics?name=large")
    page.locator(".expand").click()
    page.get_by_label("Copy value").click()
    assert json.loads(wait_for(lambda: "€" in (text := page.evaluate("navigator.clipboard.readText()")) and text, "the copy")) == order
    assert "schema 99" in node.request("/api/v1/payload", topic="orders", partition=0, offset=2, decode="true").json()["error"]


def test_versions_side_by_side(page, node):
    page.goto(node.url())
    expect(page.locator("h1")).to_have_text("Overview")
    page.keyboard.press("0")
    expect(page.get_by_role("row", name="orders-value").locator("td")).to_have_text(["orders-value", "Avro", "3", "3"])
    page.get_by_role("link", name="orders-value").click()
    expect(page.locator("del")).to_have_text(['"type": "string"'])
    expect(page.locator("ins")).to_have_text([f'"doc": {json.dumps(MARKUP)},', '"type": "bytes"'])
    old, new = page.locator("del").bounding_box(), page.locator("ins").last.bounding_box()
    assert old["y"] == new["y"] and old["x"] < new["x"]
    page.get_by_label("Compare with").select_option(label="Version 2 (deleted)")
    expect(page.locator(".schema-about").first).to_contain_text("Deleted")
    for side, version in ("odd", 2), ("even", 3):
        shown = "".join(page.locator(f".schema pre:nth-child({side})").all_text_contents())
        assert shown.strip() == node.api("schema", subject="orders-value", version=version)["schema"].strip()
    page.set_viewport_size({"width": 390, "height": 800})
    assert page.evaluate("document.documentElement.scrollWidth") <= 390


def test_markup_in_a_schema_stays_text(page, node):
    page.goto(f"{node.url()}/#/schemas")
    page.get_by_role("link", name=MARKUP).click()
    expect(page.locator("h1 bdi")).to_have_text(ODD_SUBJECT)
    expect(page.locator(".schema :is(code, pre)")).to_have_text([MARKUP] * 2)
    expect(page.locator(".notice")).to_contain_text("cannot be parsed")


def test_bad_requests(node):
    for query, status in {"subject": 400, "subject?name=none": 404, "schema": 400, "schema?id=0": 400, "schema?id=99": 404,
                          "schema?subject=orders-key": 400, "schema?subject=orders-key&version=2": 404, "subjects?id=x": 400}.items():
        assert node.get(f"/api/v1/{query}").status == status, query


def test_long_keys_stay_integers(page, node):
    node.admin("topic", "create", "counts", "-p", 1)
    key = struct.pack(">bi", 0, 4) + b"\x04ab"  # with schema 4, this would be "ab"
    node.produce("counts", [{"key": key, "value": "v"}, {"key": struct.pack(">qq", 1 << 40, 1), "value": "v"}])
    page.goto(f"{node.url()}/#/topics?name=counts&start=oldest")
    expect(page.locator(".record td:nth-child(4)")).to_have_text([f"{int.from_bytes(key)} int64", "00 00 01 00 00 00 00 00 00 00 00 00 00 00 00 01"])


def test_a_truncated_record_is_copied_whole_as_json(page, node):
    node.admin("topic", "create", "long", "-p", 1)
    node.produce("long", [{"value": "x" * 100000}])
    page.context.grant_permissions(["clipboard-read", "clipboard-write"])
    page.goto(f"{node.url()}/#/topics?name=long")
    page.locator(".expand").click()
    page.get_by_label("Copy as JSON").click()
    copied = json.loads(wait_for(lambda: "xxx" in (text := page.evaluate("navigator.clipboard.readText()")) and text, "the copy"))
    assert (len(copied["value"]), copied["truncated"]) == (100000, False)
