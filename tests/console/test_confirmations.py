"""Only a form's confirming button changes anything, and it changes what the form has shown."""
import json
import re
import time

import pytest
from brokers import free_ports
from playwright.sync_api import expect
from served import ServedCluster, dialog_for, fill, secured, submit, visit, wait_for

pytestmark = pytest.mark.xdist_group(__name__)

DAY_MS = 86_400_000
MANY = 52  # rows, which is more than a page
CONFIRMING = {"Create", "Add", "Delete", "Save", "Produce", "Reset", "Remove", "Set the quota", "Disconnect"}


@pytest.fixture(scope="module")
def writable():
    with ServedCluster(settings={"kvorum.http.changes.enable": "true", "broker.session.timeout.ms": 30000}).running() as c:
        yield c


def committed(cluster, group):
    return [p["committed"] for p in cluster.report("group", "describe", group)["groups"][0]["partitions"]]


def topics(cluster):
    return {topic["name"] for topic in cluster.report("topic", "ls")["topics"]}


def preview(page, cluster, group, fields):
    page.goto(f"{cluster.url()}/#/groups?name={group}")
    dialog = fill(dialog_for(page, "Reset offsets"), fields)
    submit(dialog, "Preview")
    expect(dialog.locator(".plan :is(tbody, [role=alert])")).to_be_visible()
    return dialog


class Sweep:
    """Clicks one control of each kind and place. The rows of a table repeat their controls, so one row is enough."""

    CONTROLS = """(root) => [...root.querySelectorAll("button, input[type=checkbox], select, a[href^='#']")].map((e) => {
        const cell = e.closest("td"), text = (e.closest("label")?.firstElementChild?.textContent || e.closest("label")?.textContent || e.textContent).trim();
        const name = cell ? `cell ${cell.cellIndex} ${e.className} ${e.matches(".button, button.action") ? text : ""}` : e.ariaLabel || text;
        return {id: `${e.closest("section")?.ariaLabel?.replace(/\\d+/g, "")} ${e.localName} ${name.replace(/\\d+/g, "")}`, text,
                usable: !e.matches(":disabled") && e.checkVisibility(), href: e.getAttribute("href")};
    })"""
    ALL = "button, input[type=checkbox], select, a[href^='#']"

    def __init__(self, page):
        self.page, self.dialogs, self.pagers, self.spared, self.links = page, set(), set(), set(), set()

    def settle(self):
        expect(self.page.locator(".loading")).to_have_count(0)

    def operate(self, root, index):
        control = root.locator(self.ALL).nth(index)
        if control.evaluate("e => e.localName") != "select":
            control.click()
            return
        for option in reversed(range(control.locator("option").count())):  # in reverse, so that the first option is selected at the end
            control.select_option(index=option)
            self.settle()

    def everything_in(self, root, spare, after):
        done = set()
        while True:
            self.settle()
            found = [(i, c) for i, c in enumerate(root.evaluate(self.CONTROLS)) if c["usable"] and c["id"] not in done]
            self.links |= {c["href"] for _, c in found if c["href"]}
            found = [(i, c) for i, c in found if not c["href"] and not spare(c)]
            if not found:
                return
            index, control = found[0]
            done.add(control["id"])
            if control["text"] == "Next":
                self.pagers.add(control["id"])
            self.operate(root, index)
            after()

    def arm(self, dialog):
        """Fills the form, so that a submission would be accepted."""
        for field in dialog.locator("input:not([type=checkbox]):enabled").all():
            label = field.evaluate("e => e.closest('label')?.textContent ?? ''")
            if not field.input_value() and label not in ("Topic", "Partitions", "Host") and field.get_attribute("type") != "datetime-local":
                field.fill("t0" if "confirm" in label else "100" if label == "New total" else "1")
        for box in dialog.get_by_label("I accept").all():
            box.check()

    def dialog(self):
        dialog = self.page.get_by_role("dialog")
        if dialog.count() == 0:
            return
        self.dialogs.add(dialog.get_attribute("aria-label").split()[0])
        self.settle()
        self.arm(dialog)

        def spare(control):
            if control["text"] in CONFIRMING:
                self.spared.add(control["text"])
            return control["text"] in CONFIRMING or control["text"] == "Close"
        self.everything_in(dialog, spare, lambda: (expect(dialog).to_have_count(1), self.arm(dialog)))
        submit(dialog, "Close")

    def route(self, route):
        self.page.evaluate("route => { location.hash = route; }", route)
        expect(self.page.locator("main")).to_have_attribute("data-key", route)
        self.everything_in(self.page.locator("main"), lambda _: False, self.dialog)


@pytest.fixture
def crowded(tmp_path, tmp_path_factory, source):
    with secured(tmp_path, 1, {"kvorum.bucket.dir": tmp_path_factory.mktemp("bucket"), "kvorum.registry.listener": f"127.0.0.1:{free_ports(1)[0]}"}).running() as c:
        c.admin("topic", "create", "t0", "-p", MANY)
        c.admin("topic", "create", *(f"t{i}" for i in range(1, MANY)), "-p", 1)
        c.admin("produce", "t0", "-K", ":", input="".join(f"{i}:{i}\n" for i in range(500)))
        c.admin("acl", "allow", "User:app", "read", *(f"topic:t{i}" for i in range(MANY)))
        c.admin("user", "set", "app", input="secret\n")
        c.admin("quota", "set", "user:app", "produce=1M")
        c.commit("billing", "t0", 1)
        for version, fields in enumerate(([], [{"name": "a", "type": "int", "default": 0}])):
            (tmp_path / f"{version}.avsc").write_text(json.dumps({"type": "record", "name": "R", "fields": fields}))
            c.admin("schema", "add", "t1-key", tmp_path / f"{version}.avsc")
        c.admin("backup", "create")
        c.admin("mirror", "create", "old", "--source", source.bootstrap(), "--yes")
        login = {"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "SCRAM-SHA-512", "sasl.username": "admin", "sasl.password": "admin-secret"}
        producer = c.producer(login | {"transactional.id": "payments", "transaction.timeout.ms": 900000, "client.id": "flood"})
        producer.init_transactions(90)
        producer.begin_transaction()

        def flood():
            producer.produce("t2", b"x" * 500_000)
            producer.flush(90)
        c.flood = flood
        flood()
        yield c


def test_no_other_control_changes_anything(page, crowded):
    routes = [f"#/{route}" for route in (
        "overview", "topics", "groups", "transactions", "quorum", "mirrors", "backups", "brokers", "security", "schemas", "clients",
        "topics?name=t0", "topics?name=t0&tab=consumers", "topics?name=t0&tab=partitions", "topics?name=t0&tab=configuration", "topics?name=t1",
        "topics?name=t2&partition=0&record=0", "groups?name=billing", "groups?name=billing&tab=configuration", "transactions?name=payments",
        "mirrors?name=old", "brokers?name=1", "brokers?name=1&tab=configuration", "security?tab=acls", "security?tab=quotas", "schemas?name=t1-key")]
    posts, sweep = [], Sweep(page)
    page.context.grant_permissions(["clipboard-read", "clipboard-write"])
    page.on("request", lambda request: request.method != "GET" and posts.append(request.post_data))
    visit(page, crowded, "overview")
    page.get_by_role("button", name="Theme").click()
    for route in routes:
        if route == "#/clients":
            page.evaluate("location.hash = '#/clients'")
            wait_for(lambda: crowded.flood() or page.get_by_role("button", name="Slow").count(), "a client to slow")
        sweep.route(route)
        assert posts == [], route
    for link in {re.sub(r"\d+", "0", link): link for link in sweep.links}.values():
        page.evaluate("link => { location.hash = link; }", link)
        expect(page.locator("main")).to_have_attribute("data-key", link)
    page.get_by_role("button", name="Sign out").click()
    assert posts == [] and "event=http_change" not in crowded.log()
    assert committed(crowded, "billing").count(1) > 0
    assert sweep.spared == CONFIRMING and len(sweep.pagers) >= 6, (sweep.spared, sweep.pagers)
    assert any(pager.startswith("New offsets") for pager in sweep.pagers)


def test_a_default_that_deletes_records_needs_consent(page, writable):
    writable.admin("topic", "create", "aged", "-p", 1)
    writable.admin("config", "set", "broker", 2, "log.retention.ms=5d")
    writable.produce("aged", [{"value": "v", "timestamp": int(time.time() * 1000) - 6 * DAY_MS}] * 200)
    page.goto(f"{writable.url()}/#/brokers?name=2&tab=configuration")
    dialog = fill(dialog_for(page, "Edit log.retention.ms"), {"Apply to": ["All brokers"], "New value": "5.5 days"})
    submit(dialog, "Save")
    [loss] = writable.report("config", "set", "broker", "all", "log.retention.ms=5.5d", "--dry-run")["deletions"]
    assert loss["deleted_records"] == 200
    expect(dialog.locator(".notice.warn")).to_contain_text(loss["text"])
    expect(dialog.get_by_role("button", name="Save")).to_be_disabled()
    assert 'command="config set"' not in writable.log()

    submit(fill(dialog, {"New value": "1 week"}), "Save")  # a harmless change, which takes one click
    expect(dialog.locator(".notice.good")).to_contain_text("Saved")
    expect(dialog.locator(".notice.warn")).to_contain_text("Broker 2 has its own log.retention.ms")


def test_a_secret_stays_out_of_urls(page, writable):
    urls = []
    page.on("request", lambda request: urls.append(request.url))

    def offer_the_key(route):  # a broker offers this key only with a TLS listener
        body = route.fetch().json()
        route.fulfill(json={"configs": [c | {"read_only": False} for c in body["configs"] if c["name"] == "ssl.key.password"]})
    page.route("**/api/v1/configs*", offer_the_key)
    page.goto(f"{writable.url()}/#/brokers?name=1&tab=configuration")
    with page.expect_response("**/api/v1/change*"):
        submit(fill(dialog_for(page, "Edit ssl.key.password"), {"New value": "hunter2"}), "Save")
    page.unroute_all(behavior="ignoreErrors")
    assert "hunter2" not in "".join(urls)


def test_the_form_creates_no_topic(page, writable):
    page.goto(f"{writable.url()}/#/topics?name=mistyped")
    dialog = dialog_for(page, "Produce record")
    submit(dialog, "Produce")
    expect(dialog.locator(".notice.bad")).to_contain_text("does not exist")
    assert "mistyped" not in topics(writable)
    assert writable.change({"command": "produce", "operands": ["scripted"], "options": {"value": "v"}}).status == 200
    writable.admin("produce", "typed", "--value", "v")
    wait_for(lambda: {"scripted", "typed"} <= topics(writable), "both topics")


def test_the_node_checks_whether_a_user_exists(page, tmp_path):
    with secured(tmp_path, 1).running() as c:
        visit(page, c, "security")
        dialog = fill(dialog_for(page, "Create user"), {"Name": "app", "Password": "new", "Repeat it": "new"})
        c.admin("user", "set", "app", "--iterations", 8192, input="old\n")
        submit(dialog, "Create")
        expect(dialog.locator(".notice.bad")).to_contain_text("exists already")
        assert "8192" in c.admin("user", "ls", "app")
        submit(dialog, "Close")
        fill(dialog_for(page, "Set password of app"), {"Password": "new", "Repeat it": "new"})
        c.admin("user", "rm", "app", "--yes")
        submit(dialog, "Save")
        expect(dialog.locator(".notice.bad")).to_contain_text("does not exist")
        assert "app" not in c.admin("user", "ls")


def test_a_reset_commits_the_previewed_offsets(page, writable):
    writable.admin("topic", "create", "live", "-p", 2)
    writable.produce("live", [{"value": "v", "partition": i % 2} for i in range(20)])
    writable.commit("reader", "live", 1)
    dialog = preview(page, writable, "reader", {"Reset to": ["The end"]})
    writable.produce("live", [{"value": "v", "partition": i % 2} for i in range(80)])
    submit(dialog, "Reset")
    expect(dialog).to_have_count(0)
    assert committed(writable, "reader") == [10, 10]

    preview(page, writable, "reader", {})
    writable.admin("topic", "trim", "live:0", "--before-offset", 4, "--yes")
    submit(dialog, "Reset")
    expect(dialog.locator(".notice.warn")).to_contain_text("Offset 0 is outside live-0, so the group gets 4")
    submit(dialog, "Close")
    assert committed(writable, "reader") == [4, 0]

    preview(page, writable, "reader", {"Reset to": ["The end"]})
    writable.commit("reader", "live:1", 7)
    submit(dialog, "Reset")
    expect(dialog.locator(".notice.bad")).to_contain_text("has committed since the preview")
    assert committed(writable, "reader") == [4, 7]


def test_a_reset_of_1000_partitions(page, writable):
    name = "wide-" + "x" * 200
    writable.admin("topic", "create", name, "-p", 1000, "-r", 1)
    writable.produce(name, [{"value": "v", "partition": 999}] * 3)
    writable.commit("wide", f"{name}:0", 0)
    dialog = preview(page, writable, "wide", {"Topic": name, "Partitions": "1 2"})
    expect(dialog.get_by_role("alert")).to_contain_text("1 2")
    submit(fill(dialog, {"Partitions": "", "Reset to": ["The end"]}), "Preview")
    expect(dialog.locator(".plan .notice")).to_have_text("The group will get its first offset in 999 partitions, with 3 offsets left unread.")
    submit(dialog, "Reset")
    expect(page.locator(".toast")).to_have_text("Reset the offsets of 1,000 partitions.")
    assert committed(writable, "wide") == [0] * 999 + [3]


def test_deleting_a_group_mentions_hidden_offsets(page, tmp_path):
    with secured(tmp_path, 1).running() as c:
        c.admin("topic", "create", "payroll", "-p", 12)
        c.commit("billing", "payroll", 0)
        c.admin("user", "set", "app", input="secret\n")
        c.admin("acl", "allow", "User:app", "all", "group:billing")
        visit(page, c, "groups?name=billing", "app", "secret")
        expect(dialog_for(page, "Delete group")).to_contain_text("Offsets in topics that you may not describe are hidden, and are deleted too.")
