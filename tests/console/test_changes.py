"""Changes from the console, and what keeps other sites from making them."""
import contextlib
import http.server
import json
import os
import re
import subprocess
import threading
import time
import zlib
from concurrent.futures import ThreadPoolExecutor

import pytest
from playwright.sync_api import expect
from programs import KVORUM
from served import (
    CHANGE_HEADERS,
    GROUP,
    MARKUP,
    ServedCluster,
    dialog_for,
    submit,
    wait_for,
)

pytestmark = pytest.mark.xdist_group(__name__)

HOSTILE = "--yes 'a' \\' \"$(echo b)\" `echo c` !! \x1b\u202e€"


@pytest.fixture(scope="module")
def writable():
    with ServedCluster(settings={"kvorum.http.changes.enable": "true", "broker.session.timeout.ms": 30000}).running() as c:
        c.admin("topic", "create", "events", "-p", 2)
        c.produce("events", [{"value": str(i), "partition": i % 2, "timestamp": 1000 * (i + 1)} for i in range(20)])
        yield c


def described(cluster, *words):
    return json.loads(cluster.admin(*words, "-o", "json"))


def topics(cluster):
    return {topic["name"] for topic in described(cluster, "topic", "ls")["topics"]}


def config(cluster, kind, name, key):
    [found] = described(cluster, "config", "get", kind, name, key)["configs"]
    return found["value"]


def records(cluster, topic):
    return [json.loads(line) for line in cluster.admin("consume", topic, "-e", "-o", "jsonl").splitlines()]


def committed(cluster, group):
    return [p["committed"] for p in cluster.api("group", name=group)["groups"][0]["partitions"]]


def command(dialog):
    return dialog.locator(".command pre").text_content()


def paste(cluster, text):
    """Runs a shown command as a user would."""
    environment = {**os.environ, "PATH": f"{os.path.dirname(KVORUM)}:{os.environ['PATH']}", "KVORUM_BOOTSTRAP": cluster.bootstrap()}
    result = subprocess.run(["bash", "-c", text], env=environment, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
    assert result.returncode == 0, result.stderr


def expect_logged(cluster, text):
    wait_for(lambda: f'event=http_change user="ANONYMOUS" host=127.0.0.1 {text}' in cluster.log(), text)


def test_creating_and_deleting_a_topic(page, writable):
    page.goto(f"{writable.url()}/#/topics")
    dialog = dialog_for(page, "Create topic")
    dialog.get_by_label("Name", exact=True).fill(MARKUP)
    dialog.get_by_label("Partitions").fill("4")
    dialog.get_by_label("Replicas").fill("2")
    dialog.get_by_label("Retention").fill("36 h")
    for number, (name, value) in enumerate([(MARKUP[:8], MARKUP), ("segment.bytes", "64 MiB")], 1):
        dialog.get_by_role("button", name="Add a config").click()
        dialog.get_by_label(f"Name of config {number}").fill(name)
        dialog.get_by_label(f"Value of config {number}").fill(value)
    assert command(dialog).count(MARKUP) == 2
    dialog.get_by_label("Remove config 1").click()
    submit(dialog, "Create")
    expect(dialog.locator(".notice.bad")).to_contain_text(MARKUP)
    dialog.get_by_label("Name", exact=True).fill("made")
    assert command(dialog) == ("kvorum topic create made --partitions 4 --replication-factor 2 "
                               "--config 'retention.ms=36 h' --config 'segment.bytes=64 MiB'")
    page.keyboard.press("Enter")
    expect(page.locator("h1 bdi")).to_have_text("made")
    assert [len(p["replicas"]) for p in writable.api("topic", name="made")["topics"][0]["partitions"]] == [2] * 4
    assert config(writable, "topic", "made", "segment.bytes") == "67108864"
    expect_logged(writable, 'status=200 command="topic create" target="made"')

    writable.commit(MARKUP, "made", 0)
    dialog = dialog_for(page, "Delete topic")
    expect(dialog.locator(".plan")).to_contain_text(f"Read by {MARKUP}")
    dialog.get_by_label("to confirm").fill(MARKUP)
    expect(dialog.get_by_role("button", name="Delete")).to_be_disabled()
    page.keyboard.press("Escape")
    expect(page.get_by_role("button", name="Delete topic")).to_be_focused()
    assert "made" in topics(writable)
    dialog_for(page, "Delete topic").get_by_label("to confirm").fill("made")
    submit(dialog, "Delete")
    expect(page.locator("h1")).to_have_text("Topics")
    wait_for(lambda: "made" not in topics(writable), "the deletion")


def test_editing_a_topics_config(page, writable):
    writable.admin("topic", "create", "tuned")
    writable.produce("tuned", [{"value": "recent", "timestamp": int(time.time() - 3 * 3600) * 1000}])
    page.goto(f"{writable.url()}/#/topics?name=tuned&tab=configuration")
    row = page.get_by_role("row").filter(has=page.get_by_label("Edit retention.ms"))
    expect(row).to_contain_text(re.compile("Age.*7 days 604800000.*Default", re.IGNORECASE))
    dialog = dialog_for(page, "Edit retention.ms")
    dialog.get_by_label("New value").fill("2 h")
    submit(dialog, "Save")
    expect(dialog.locator(".notice.warn")).to_contain_text("Topic tuned loses up to 1 of 1 records")
    expect(dialog.get_by_role("button", name="Save")).to_be_disabled()
    dialog.get_by_label("I accept").check()
    assert command(dialog) == "kvorum config set topic tuned 'retention.ms=2 h'"
    submit(dialog, "Save")
    expect(page.locator("tbody tr").first).to_contain_text(re.compile("^retention.ms.*2 hours 7200000.*This topic"))

    dialog_for(page, "Edit retention.ms").get_by_label("Remove the override").check()
    assert command(dialog) == "kvorum config unset topic tuned retention.ms"
    submit(dialog, "Save")
    expect(row).to_contain_text("7 days")

    dialog_for(page, "Edit compression.type").get_by_label("New value").fill(MARKUP)
    submit(dialog, "Save")
    expect(dialog.locator(".notice.bad")).to_contain_text("INVALID_CONFIG")
    assert writable.change({"command": "config set", "operands": ["topic", "tuned", f"compression.type={MARKUP}"]}).status == 422
    expect_logged(writable, 'status=422 command="config set" target="topic tuned" details="compression.type"\n')


def test_editing_the_configs_of_brokers_and_groups(page, writable):
    page.goto(f"{writable.url()}/#/brokers?name=2&tab=configuration")
    page.get_by_label("Filter Configuration").fill("log.cleaner.backoff")
    for scope, value, source in ("All brokers", "20 s", "All brokers"), ("Broker 2", "1 min", "One broker"):
        dialog = dialog_for(page, "Edit log.cleaner.backoff.ms")
        dialog.get_by_label("Apply to").select_option(label=scope)
        dialog.get_by_label("New value").fill(value)
        submit(dialog, "Save")
        expect(page.locator("tbody")).to_contain_text(source)
    wait_for(lambda: [config(writable, "broker", n, "log.cleaner.backoff.ms") for n in (1, 2)] == ["20000", "60000"], "both values")

    page.goto(writable.url() + "/#/groups?name=--help&tab=configuration")
    dialog_for(page, "Edit consumer.session.timeout.ms").get_by_label("New value").fill("50 s")
    assert command(dialog) == "kvorum config set -- group --help 'consumer.session.timeout.ms=50 s'"
    submit(dialog, "Save")
    expect(page.locator("tbody tr").first).to_contain_text("50 seconds")


def test_a_record_equals_that_of_the_shown_command(page, writable):
    value = f"{MARKUP}\n{HOSTILE}\n"
    writable.admin("topic", "create", "notes", "-p", 3, "-c", "cleanup.policy=compact")
    page.goto(f"{writable.url()}/#/topics?name=notes")
    dialog = dialog_for(page, "Produce record")
    dialog.get_by_label("Key", exact=True).fill("-k '\\' $HOME " + MARKUP)
    dialog.get_by_label("Value", exact=True).fill(value)
    dialog.get_by_role("button", name="Add a header").click()
    dialog.get_by_label("Name of header 1").fill("<img>")
    dialog.get_by_label("Value of header 1").fill(MARKUP)
    submit(dialog, "Produce")
    expect(dialog.locator(".notice.good")).to_contain_text("offset 0")
    expect(page.locator(".record")).to_have_count(1)
    assert command(dialog).isprintable()
    paste(writable, command(dialog))
    dialog.get_by_label("Tombstone").check()
    submit(dialog, "Produce")
    expect(dialog.locator(".notice.good")).to_contain_text("offset 2")
    found = records(writable, "notes")
    assert [r["value"] for r in found] == [value, value, None]
    assert [(r["key"], r["headers"]) for r in found] == [("-k '\\' $HOME " + MARKUP, [{"key": "<img>", "value": MARKUP}])] * 3
    expect_logged(writable, 'status=200 command="produce" target="notes" details=""\n')
    assert "$HOME" not in writable.log()


def test_a_tombstone_goes_to_the_partitions_of_its_key(page, writable):
    writable.admin("topic", "create", "people", "-p", 6, "-c", "cleanup.policy=compact")
    for partition in 1, 4:
        writable.admin("produce", f"people:{partition}", "--key", "id1", "--value", "secret")
    page.goto(f"{writable.url()}/#/topics?name=people")
    dialog = dialog_for(page, "Produce record")
    dialog.get_by_label("Key", exact=True).fill("id1")
    dialog.get_by_label("Tombstone").check()
    submit(dialog, "Produce")
    expect(dialog.locator(".notice.good")).to_contain_text("partitions 1, 4.")
    assert sorted(r["partition"] for r in records(writable, "people") if r["value"] is None) == [1, 4]
    dialog.get_by_label("Key", exact=True).fill("typo")
    submit(dialog, "Produce")
    expect(page.get_by_text("No partition of people holds a value for this key")).to_be_visible()
    dialog.get_by_label("Write to all partitions").check()
    submit(dialog, "Produce")
    expect(dialog.locator(".notice.good")).to_contain_text("partitions 0, 1, 2, 3, 4, 5.")
    dialog.get_by_label("Tombstone").uncheck()
    dialog.get_by_label("Hash like").select_option("librdkafka")
    submit(dialog, "Produce")
    expect(dialog.locator(".notice.good")).to_contain_text(f"partition {zlib.crc32(b'typo') % 6} ")


def test_resetting_offsets_after_a_preview(page, writable):
    writable.commit(GROUP, "events", 8)
    page.goto(f"{writable.url()}/#/groups")
    page.get_by_role("link", name="forged").click()
    dialog = dialog_for(page, "Reset offsets")
    reset, preview = (dialog.get_by_role("button", name=name, exact=True) for name in ("Reset", "Preview"))
    expect(reset).to_be_disabled()
    dialog.get_by_label("Topic", exact=True).fill(MARKUP)
    preview.click()
    expect(dialog.get_by_role("alert")).to_contain_text(MARKUP)
    dialog.get_by_label("Topic", exact=True).fill("events")
    dialog.get_by_label("Reset to").select_option("to-datetime")
    dialog.get_by_label("Local time").fill("1970-01-01T00:00:06")
    preview.click()
    expect(dialog.locator("tbody td")).to_have_text(["events", "0", "8", "3", "7", "events", "1", "8", "2", "8"])
    expect(reset).to_be_enabled()
    dialog.get_by_label("Partitions").fill("1")
    expect(reset).to_be_disabled()
    dialog.get_by_label("Reset to").select_option("shift-by")
    dialog.get_by_label("Records forward").fill("-3")
    preview.click()
    expect(dialog.locator("tbody td")).to_have_text(["events", "1", "8", "5", "5"])
    assert committed(writable, GROUP) == [8, 8]
    shown = command(dialog)
    reset.click()
    expect(dialog).to_have_count(0)
    assert committed(writable, GROUP) == [8, 5]
    paste(writable, shown)
    assert committed(writable, GROUP) == [8, 2]
    expect_logged(writable, 'status=200 command="group reset" target="<img')
    assert "\nforged" not in writable.log()


def test_with_the_setting_off_the_page_shows_the_command(page, cluster):
    change = {"command": "topic rm", "operands": ["orders"]}
    refused = cluster.change(change)
    assert (refused.status, "kvorum.http.changes.enable=true" in refused.text) == (403, True)
    assert cluster.api("plan", change=json.dumps(change))["plan"]["orders"]["partitions"] == 3
    page.goto(f"{cluster.url()}/#/topics?name=orders")
    dialog = dialog_for(page, "Delete topic")
    dialog.get_by_label("to confirm").fill("orders")
    expect(dialog.locator(".notice.info")).to_contain_text("kvorum.http.changes.enable=true")
    expect(dialog.get_by_role("button", name="Delete")).to_be_disabled()
    page.context.grant_permissions(["clipboard-read", "clipboard-write"])
    dialog.get_by_role("button", name="Copy").click()
    expect(dialog.get_by_role("button", name="Copied")).to_be_visible()
    assert page.evaluate("navigator.clipboard.readText()") == "kvorum topic rm orders"
    assert "orders" in topics(cluster)


@contextlib.contextmanager
def other_site():
    class Blank(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            self.send_response(200)
            self.send_header("Content-Type", "text/html")
            self.end_headers()
            self.wfile.write(b"<!doctype html><body>")

    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Blank) as server:
        threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
        yield f"http://127.0.0.1:{server.server_port}"
        server.shutdown()


def test_another_origin_changes_nothing(page, writable):
    url = f"{writable.url()}/api/v1/change"
    body = json.dumps({"command": "topic create", "operands": ["planted"], "id": "="})
    send = "([url, options]) => fetch(url, { method: 'POST', ...options }).then((r) => r.status, () => 'blocked')"
    with other_site() as site:
        page.goto(site)
        assert page.evaluate(send, [url, {"body": body, "headers": CHANGE_HEADERS}]) == "blocked"
        page.evaluate(send, [url, {"body": body, "headers": CHANGE_HEADERS, "mode": "no-cors"}])
        wait_for(lambda: f'event=http_change_refused host=127.0.0.1 origin="{site}"' in writable.log(), "the audit line")

        with page.expect_console_message(lambda message: "frame-ancestors" in message.text):
            page.evaluate("src => document.body.append(Object.assign(document.createElement('iframe'), { src }))", writable.url())

        name, value = body.split("=")  # a plain-text form sends NAME=VALUE, which is this JSON
        page.set_content(f"<form method=post enctype=text/plain action={url}><input name='{name}' value='{value}'><button>Go</button></form>")
        with page.expect_response(url) as response:
            page.get_by_role("button").click()
        assert (response.value.status, response.value.request.post_data.strip()) == (403, body)

    wait_for(lambda: len(writable.api("node")["peers"]) == 2, "the peers' URLs")
    page.goto(writable.url(2))  # may read from node 1, but not change through it
    assert page.evaluate("url => fetch(url).then((r) => r.status)", f"{writable.url()}/api/v1/node") == 200
    assert page.evaluate(send, [url, {"body": body, "headers": CHANGE_HEADERS}]) == "blocked"
    assert "planted" not in topics(writable)
    page.goto(writable.url())
    assert page.evaluate(send, [url, {"body": body, "headers": CHANGE_HEADERS}]) == 200


@pytest.mark.parametrize(("options", "status"), [
    ({"headers": {"Host": "rebound.invalid", "Origin": "http://rebound.invalid", "Sec-Fetch-Site": "same-origin"}}, 403),
    ({"headers": {"Sec-Fetch-Site": "cross-site"}}, 403), ({"headers": {"Kvorum-Change": ""}}, 403),
    ({"headers": {"Content-Type": "text/plain"}}, 403), ({"method": "GET"}, 405), ({"method": "PUT"}, 405), ({"method": "OPTIONS"}, 405),
])
def test_guards(writable, options, status):
    assert writable.change({"command": "topic create", "operands": ["unguarded"]}, **options).status == status
    assert "unguarded" not in topics(writable)


def test_bad_changes(writable):
    create = {"command": "topic create", "operands": ["bad"]}
    assert writable.change({**create, "options": {"timeout": "1s"}}).status == 400
    assert writable.change({**create, "options": {"partitions": "many"}}).status == 400
    assert writable.change({**create, "options": {"replication-factor": "4"}}).status == 422
    assert writable.change({"command": "topic rm", "operands": ["--help"]}).status == 404
    assert writable.get("/api/v1/plan", change=json.dumps(create)).status == 400
    assert "bad" not in topics(writable)


def test_equal_changes_are_each_made_but_an_id_only_once(writable):
    writable.admin("topic", "create", "twice", "-p", 1)
    change = {"command": "produce", "operands": ["twice"], "options": {"value": "x" * 65000}}
    with ThreadPoolExecutor(3) as pool:
        assert [r.status for r in pool.map(writable.change, [change] * 3)] == [200] * 3
    assert [writable.change({**change, "id": "a"}).status for _ in range(2)] == [200, 409]
    assert len(records(writable, "twice")) == 4


def test_a_change_is_not_repeated_on_another_node(page, writable):
    """Kills node 3, so it is the last test here."""
    def lose_the_response(route):
        route.fetch()
        writable.broker(3).kill()
        route.abort()

    writable.admin("topic", "create", "once", "-p", 1)
    wait_for(lambda: all(len(writable.api("node", node=n)["peers"]) == 2 for n in (1, 2, 3)), "the peers' URLs")
    posts = []
    page.on("request", lambda request: request.method == "POST" and posts.append(request.url))
    page.route("**/api/v1/change*", lose_the_response)
    page.goto(f"{writable.url(3)}/#/topics?name=once")
    dialog = dialog_for(page, "Produce record")
    submit(dialog, "Produce")
    expect(dialog.locator(".notice.bad")).to_contain_text("may or may not")
    expect(page.locator(".source")).to_contain_text("Lost node 3")
    expect(dialog.get_by_role("button", name="Produce")).to_be_disabled()
    dialog.get_by_role("link", name="Open the console of node").click()
    expect(page.locator(".record")).to_have_count(1)
    assert len(posts) == 1
