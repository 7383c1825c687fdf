"""The forms for ACLs, users, quotas, groups and partitions. Each has the same effect as the command that it shows."""
import base64
import json
import os
import pty
import subprocess
from urllib.parse import urlencode

import pytest
from playwright.sync_api import expect
from programs import KVORUM
from schema_client import Client, errors
from served import (
    GROUP,
    PATIENCE,
    ServedCluster,
    dialog_for,
    fill,
    secured,
    submit,
    visit,
    wait_for,
)

pytestmark = pytest.mark.xdist_group(__name__)

ODD = "--yes <img src=x> 'a' \\' \"$(echo b)\" !! c=d,e:f \u202e€"
PASSWORD = " -never 'shöwn' $HOME"


@pytest.fixture(scope="module")
def pair(tmp_path_factory):
    """The page changes the first cluster, and the shown commands change the second."""
    folder, debug = tmp_path_factory.mktemp("login"), {"kvorum.log.level": "debug"}
    with secured(folder, 1, debug).running() as first, secured(folder, 1, debug).running() as second:
        yield first, second


def make(pair, dialog, verb, piped=None):
    """Submits the form, and pastes its command into a terminal where the user types yes. Returns the command."""
    shown = dialog.locator(".command pre").text_content()
    submit(dialog, verb)
    expect(dialog).to_have_count(0)
    connection = " ".join(map(str, ("-b", pair[1].bootstrap(), "--timeout", PATIENCE, *pair[1].security_flags)))
    script = f'kvorum() {{ "$0" "$1" "$2" {connection} "${{@:3}}"; }}; {shown}'
    keyboard, terminal = pty.openpty()
    os.write(keyboard, b"yes\n")
    source = {"input": piped.encode()} if piped else {"stdin": terminal}
    code = subprocess.run(["bash", "-c", script, KVORUM], stderr=terminal, timeout=PATIENCE, check=False, **source).returncode
    assert code == 0, os.read(keyboard, 4096)
    os.close(keyboard)
    os.close(terminal)
    return shown


def listed(pair, noun, *keys):
    first, second = ({tuple(row.get(key) for key in keys) for row in json.loads(c.admin(noun, "ls", "-o", "json"))[f"{noun}s"]} for c in pair)
    assert first == second
    return first


def acls(pair):
    return listed(pair, "acl", "permission", "principal", "operation", "resource_type", "pattern_type", "resource_name", "host")


@pytest.mark.parametrize(("fields", "acl"), [
    ({"Principal name": ODD, "Resource type": ["Group"], "Resource name": ODD, "Matches": ["Prefix"], "DescribeConfigs": True},
     ("Allow", f"User:{ODD}", "DescribeConfigs", "Group", "Prefixed", ODD, "*")),
    ({"Principal type": ["Role"], "Principal name": "/ops/on call", "Read": True, "Resource type": ["Cluster"], "Alter": True},
     ("Allow", "Role:/ops/on call", "Alter", "Cluster", "Literal", "kafka-cluster", "*")),
    ({"Permission": ["Deny"], "Principal name": "*", "Resource type": ["TransactionalId"], "Resource name": "a*", "All": True, "Host": "10.0.0.0/8"},
     ("Deny", "User:*", "All", "TransactionalId", "Literal", "a*", "10.0.0.0/8")),
    ({"Permission": ["Deny"], "Principal name": "Role:guest ", "Resource name": "hr", "All": True},
     ("Deny", "Role:guest", "All", "Topic", "Literal", "hr", "*")),
], ids=["odd", "role", "star", "pasted"])
def test_adding_and_removing_an_acl(page, pair, fields, acl):
    before = acls(pair)
    visit(page, pair[0], "security?tab=acls")
    make(pair, fill(dialog_for(page, "Add ACL"), fields), "Add")
    assert acls(pair) == before | {acl}
    page.get_by_role("row").filter(has_text=acl[1]).get_by_role("button").click()
    make(pair, page.get_by_role("dialog"), "Remove")
    assert acls(pair) == before


def test_an_acl_that_matches_nothing_is_marked(page, pair):
    visit(page, pair[0], "security?tab=acls")
    submit(fill(dialog_for(page, "Add ACL"), {"Permission": ["Deny"], "Principal name": "ext-*", "Resource name": "hr", "Read": True}), "Add")
    expect(page.get_by_role("dialog")).to_contain_text("The ACL for User:ext-* on topic:hr probably matches nothing: * is not a wildcard")
    submit(page.get_by_role("dialog"), "Close")
    expect(page.get_by_role("row").filter(has_text="User:ext-*")).to_contain_text("May match nothing")
    pair[0].admin("acl", "rm", "User:ext-*", "--yes")


def test_removing_an_acl_spares_similar_ones(page, pair):
    for c in pair:
        for line in ("allow User:app read,all topic:a* --exact", "allow User:app all topic:a* topic:a topic:*",
                     "allow User:app all topic:a* --exact --host 10.1.2.3", "deny User:app all topic:a* --exact"):
            c.admin("acl", *line.split())
    before = acls(pair)
    visit(page, pair[0], "security?tab=acls")
    page.get_by_role("row", name="Allow All Topic a* Exact name Any").get_by_role("button").click()
    assert make(pair, page.get_by_role("dialog"), "Remove") == "kvorum acl rm allow User:app all 'topic:a*' --host '*' --exact"
    assert before - acls(pair) == {("Allow", "User:app", "All", "Topic", "Literal", "a*", "*")}


def test_the_first_and_last_acl_of_an_open_resource_need_consent(page):
    settings = {"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "allow.everyone.if.no.acl.found": "true",
                "kvorum.http.changes.enable": "true", "kvorum.http.client.listener": "CLIENT"}
    with ServedCluster(1, settings).running() as c:
        foreign = {"resource_type": 2, "resource_name": "old-", "resource_pattern_type": 4, "principal": "Group:ops", "host": "*",
                   "operation": 3, "permission_type": 3}
        assert not errors(Client(c.broker(1).port).request("CreateAcls", creations=[foreign]))
        page.goto(f"{c.url()}/#/security?tab=acls")
        expect(page.get_by_role("row", name="Group:ops")).to_contain_text("Use kafka-acls")
        dialog = fill(dialog_for(page, "Add ACL"), {"Principal name": "app", "Resource name": "old-orders", "Read": True})
        submit(dialog, "Add")
        expect(dialog).to_have_count(0)
        submit(fill(dialog_for(page, "Add ACL"), {"Principal name": "app", "Resource name": "orders", "Read": True, "Host": "10.0.0.0/33"}), "Add")
        expect(dialog.locator(".notice.bad")).to_contain_text("is not a subnet")
        submit(fill(dialog, {"Host": ""}), "Add")
        expect(dialog.locator(".notice.warn")).to_contain_text("has allow.everyone.if.no.acl.found=true, so the first ACL on topic:orders locks out")
        expect(dialog.get_by_role("button", name="Add")).to_be_disabled()
        submit(fill(dialog, {"I accept that": True}), "Add")
        page.get_by_role("row", name="Topic orders").get_by_role("button").click()
        submit(dialog, "Remove")
        expect(dialog).to_contain_text("opens it to every client")
        expect(dialog.get_by_role("button", name="Remove")).to_be_disabled()


def test_the_life_of_a_user(page, pair):
    def logins(password):
        headers = {"Authorization": "Basic " + base64.b64encode(f"{name}:{password}".encode()).decode()}
        return {c.get("/api/v1/login", headers=headers, mechanism=f"SCRAM-SHA-{bits}").status for c in pair for bits in (256, 512)}

    name, urls = ODD.replace(":", ""), []  # HTTP Basic ends the name at a colon
    page.on("request", lambda request: urls.append(request.url))
    visit(page, pair[0], "security")
    dialog = dialog_for(page, "Create user")
    for mistake in {"Name": "admin", "Password": PASSWORD, "Repeat it": PASSWORD}, {"Name": name, "Repeat it": "other"}:
        expect(fill(dialog, mistake).get_by_role("button", name="Create")).to_be_disabled()
    fill(dialog, {"Repeat it": PASSWORD})
    assert "-never" not in page.content()
    make(pair, dialog, "Create", PASSWORD)
    assert logins(PASSWORD) == {200}

    pair[0].admin("user", "set", "strong", "--iterations", 8192, input="old\n")
    fill(dialog_for(page, "Set password of strong"), {"Password": "new", "Repeat it": "new"})
    assert make(pair, dialog, "Save", "new") == "kvorum user set strong --iterations 8192"
    assert "8192" in pair[0].admin("user", "ls", "strong")
    make(pair, fill(dialog_for(page, f"Set password of {name}"), {"Password": "new", "Repeat it": "new"}), "Save", "new")
    assert (logins(PASSWORD), logins("new")) == ({401}, {200})
    make(pair, dialog_for(page, f"Delete {name}"), "Delete")
    assert logins("new") == {401}
    wait_for(lambda: 'user="admin" host=127.0.0.1 status=200 command="user set" target="--yes' in pair[0].log(), "the audit line")
    assert "-never" not in pair[0].log() + "".join(urls)


def test_quotas(page, pair):
    def quotas():
        return listed(pair, "quota", "user", "client_id", "ip", "producer_byte_rate", "request_percentage", "connection_creation_rate")

    visit(page, pair[0], "security?tab=quotas")
    make(pair, fill(dialog_for(page, "Add quota"), {"User": ODD, "Client id": "*", "Produce": "1.5 MiB", "Request time": "25"}), "Save")
    dialog = fill(dialog_for(page, f"Edit user:{ODD} client:*"), {"Request time": ""})
    expect(dialog.get_by_role("button", name="Save")).to_be_disabled()
    make(pair, fill(dialog, {"Request time": "12.5"}), "Save")
    assert quotas() == {(ODD, "*", None, 1572864, 12.5, None)}
    make(pair, fill(dialog_for(page, f"Remove user:{ODD} client:*"), {"Produce 1.5 MiB/s": False}), "Remove")
    fill(dialog_for(page, "Add quota"), {"User": "a", "Fetch": "1", "Applies to": ["An address"], "IP address": "10.1.2.3", "Connections": "many"})
    submit(dialog, "Save")
    expect(dialog.locator(".notice.bad")).to_contain_text("needs a number")
    assert make(pair, fill(dialog, {"Connections": "20"}), "Save") == "kvorum quota set ip:10.1.2.3 connections=20"
    assert quotas() == {(ODD, "*", None, 1572864, None, None), (None, None, "10.1.2.3", None, None, 20)}


def test_adding_partitions_and_deleting_a_group(page, pair):
    for c in pair:
        c.admin("topic", "create", "orders", "-p", 2)
        for group in GROUP, "other":
            c.commit(group, "orders", 0)
    visit(page, pair[0], "topics?name=orders")
    dialog = fill(dialog_for(page, "Add partitions"), {"New total": "5"})
    expect(dialog).to_contain_text("Partitions now2")
    expect(dialog.get_by_role("button", name="Add")).to_be_disabled()
    assert make(pair, fill(dialog, {"I accept that": True}), "Add") == "kvorum topic alter orders --partitions 5"
    assert ("orders", 5) in listed(pair, "topic", "name", "partitions")
    page.goto(f"{pair[0].url()}/#/topics?name=_schemas")
    expect(page.locator("h1")).to_contain_text("_schemas")
    expect(dialog_for(page, "Add partitions")).to_contain_text("registry needs exactly one partition")
    page.goto(f"{pair[0].url()}/#/groups?{urlencode({'name': GROUP})}")
    expect(dialog_for(page, "Delete group")).to_contain_text("Offsets that you may see2")
    make(pair, dialog, "Delete")
    expect(page.locator("h1")).to_have_text("Groups")
    assert listed(pair, "group", "group") == {("other",)}


def test_a_hidden_topic_is_not_called_missing(page, pair):
    for c in pair:
        c.admin("topic", "create", "payroll")
    pair[0].admin("user", "set", "nobody", input="secret\n")
    visit(page, pair[0], "topics?name=payroll&tab=partitions", "nobody", "secret")
    for tab in "Partitions", "Configuration", "Consumers", "Records":
        page.get_by_role("link", name=tab).click()
        expect(page.get_by_role("link", name=tab)).to_have_attribute("aria-current", "page")
        assert "Not authorized" in page.get_by_role("alert").inner_text()
    assert "Not authorized" in dialog_for(page, "Delete topic").get_by_role("alert").inner_text()
    page.goto(f"{pair[0].url()}/#/topics")
    expect(page.locator(".empty")).to_contain_text("You see only those that you may describe")
