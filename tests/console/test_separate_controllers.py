"""Each change on a cluster with separate controllers, from the page of a broker and from those of controllers."""
import base64
import json
import re

import pytest
from layouts import LAYOUTS, password
from playwright.sync_api import expect
from served import CHANGE_HEADERS, ServedCluster, dialog_for, submit, wait_for

pytestmark = pytest.mark.xdist_group(__name__)


@pytest.fixture(scope="module")
def separate(tmp_path_factory):
    settings = {"kvorum.http.changes.enable": "true", "broker.session.timeout.ms": 30000}
    c = ServedCluster(settings=settings, layout=LAYOUTS["separate-plaintext"])
    bucket = tmp_path_factory.mktemp("bucket")
    for broker in c.brokers:
        with open(broker.config, "a") as config:
            config.write(f"kvorum.bucket.dir={bucket}\nlog.retention.ms=123456789\n")
    with c.running():
        yield c


@pytest.fixture(params=["broker", "active controller", "standby controller"])
def node(request, separate):
    """The id of the node that serves the page."""
    active = described(separate, "status")["controller_id"]
    standby = next(c.id for c in separate.controllers if c.id != active)
    return {"broker": 1, "active controller": active, "standby controller": standby}[request.param]


def described(cluster, *words):
    return json.loads(cluster.admin(*words, "-o", "json"))


def expect_config(cluster, kind, name, key, value):
    wait_for(lambda: described(cluster, "config", "get", kind, name, key)["configs"][0]["value"] == value, f"{key}={value}")


def edit(page, key, value):
    """Returns the open dialog."""
    page.get_by_label("Filter Configuration").fill(key)
    dialog = dialog_for(page, f"Edit {key}")
    dialog.get_by_label("New value").fill(value)
    return dialog


def test_the_life_of_a_topic(page, separate, node):
    name, url = f"via-{node}", separate.url(node)
    page.goto(f"{url}/#/topics")
    dialog = dialog_for(page, "Create topic")
    dialog.get_by_label("Name", exact=True).fill(name)
    dialog.get_by_label("Partitions").fill("2")
    submit(dialog, "Create")
    expect(page.locator("h1 bdi")).to_have_text(name)
    assert [sorted(p["replicas"]) for p in described(separate, "topic", "describe", name)["topics"][0]["partitions"]] == [[1, 2, 3]] * 2
    separate.admin("config", "set", "topic", name, "cleanup.policy=compact")

    dialog_for(page, "Produce record").get_by_label("Key", exact=True).fill("k")
    dialog.get_by_label("Value", exact=True).fill("v")
    submit(dialog, "Produce")
    expect(dialog.locator(".notice.good")).to_contain_text("offset 0")
    dialog.get_by_label("Tombstone").check()
    submit(dialog, "Produce")
    expect(dialog.locator(".notice.good")).to_contain_text("offset 1")
    expect(page.locator(".record")).to_have_count(2)
    assert [json.loads(line)["value"] for line in separate.admin("consume", name, "-e", "-o", "jsonl").splitlines()] == ["v", None]

    page.goto(f"{url}/#/topics?name={name}&tab=configuration")
    submit(edit(page, "segment.jitter.ms", "3 s"), "Save")
    expect_config(separate, "topic", name, "segment.jitter.ms", "3000")
    expect(page.locator("tbody")).to_contain_text("This topic")
    dialog_for(page, "Edit segment.jitter.ms").get_by_label("Remove the override").check()
    submit(dialog, "Save")
    expect_config(separate, "topic", name, "segment.jitter.ms", "0")

    separate.commit(name, name, 0)
    page.goto(f"{url}/#/groups?name={name}")
    expect(page.locator(".tiles")).to_contain_text("Total lag2")
    dialog_for(page, "Reset offsets").get_by_label("Reset to").select_option("to-latest")
    submit(dialog, "Preview")
    submit(dialog, "Reset")
    expect(dialog).to_have_count(0)
    assert sum(p["committed"] for p in described(separate, "group", "describe", name)["groups"][0]["partitions"]) == 2

    page.goto(f"{url}/#/topics?name={name}")
    dialog_for(page, "Delete topic").get_by_label("to confirm").fill(name)
    expect(dialog.locator(".plan")).to_contain_text(re.compile(rf"Size of all replicas\d.*Read by {name}"))
    submit(dialog, "Delete")
    expect(page.locator("h1")).to_have_text("Topics")
    wait_for(lambda: name not in separate.admin("topic", "ls"), "the deletion")
    wait_for(lambda: f'status=200 command="topic rm" target="{name}"' in separate.log(node), "the audit line")


def test_the_configs_of_brokers_and_groups(page, separate, node):
    key, url = "log.cleaner.backoff.ms", separate.url(node)
    page.goto(f"{url}/#/brokers?name=2&tab=configuration")
    for scope, broker, value in ("All brokers", 3, f"{node}1"), ("Broker 2", 2, f"{node}2"):
        dialog = edit(page, key, value)
        dialog.get_by_label("Apply to").select_option(label=scope)
        submit(dialog, "Save")
        expect_config(separate, "broker", broker, key, value)
        page.keyboard.press("Escape")  # the dialog stays open if broker 2 overrides the new default
        expect(dialog).to_have_count(0)

    page.goto(f"{url}/#/groups?name=tuned&tab=configuration")
    submit(edit(page, "consumer.session.timeout.ms", str(50000 + node)), "Save")
    expect(page.locator("tbody")).to_contain_text(str(50000 + node))
    expect_config(separate, "group", "tuned", "consumer.session.timeout.ms", str(50000 + node))


def test_a_controllers_configs_are_not_an_error(page, separate):
    page.goto(f"{separate.url()}/#/brokers?name=101&tab=configuration")
    expect(page.locator(".empty")).to_contain_text("This node is only a controller")


def test_queries(separate, node):
    for query in "status", "quorum", "overview", "topics", "groups", "transactions", "mirrors", "users", "quotas", "traffic", "contents":
        separate.api(query, node=node)
    assert separate.api("lag", node=node)["complete"]
    separate.admin("topic", "create", "plain", "--if-not-exists")
    configs = separate.api("configs", node=node, kind="topic", name="plain")["configs"]
    assert [c["value"] for c in configs if c["name"] == "retention.ms"] == ["123456789"], "the brokers' default"
    separate.admin("backup", "create")
    assert separate.api("backups", node=node) == described(separate, "backup", "status")


def test_a_controller_makes_changes_as_the_visitor():
    def change(user, command, *operands, **options):
        login = {"Authorization": "Basic " + base64.b64encode(f"{user}:{password(user)}".encode()).decode()}
        body = json.dumps({"command": command, "operands": operands, "options": options}).encode()
        return c.request("/api/v1/change", node=101, method="POST", headers=CHANGE_HEADERS | login, body=body, mechanism="PLAIN")

    settings = {"kvorum.http.changes.enable": "true", "broker.session.timeout.ms": 30000, "super.users": "User:node;User:admin",
                "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer"}
    c = ServedCluster(settings=settings, layout=LAYOUTS["separate-sasl"])
    c.security_flags = c.credentials.command_flags()
    with c.running():
        c.admin("acl", "allow", "User:app", "all", "topic:orders", "group:billing", "--host", "127.0.0.1")
        c.admin("acl", "allow", "User:stranger", "describe", "topic:orders", "group:billing")
        for words, options in [(("topic create", "orders"), {}), (("produce", "orders"), {"value": "v"}),
                               (("config set", "topic", "orders", "retention.ms=-1"), {}),
                               (("group reset", "billing"), {"topic": ["orders"], "to-latest": True}), (("group rm", "billing"), {}),
                               (("topic alter", "orders"), {"partitions": "9"}), (("topic rm", "orders"), {})]:
            refused = change("stranger", *words, **options)
            assert refused.status == 403, refused.text
            made = change("app", *words, **options)
            assert made.status == 200, made.text
        for words in ("acl deny", "User:guest", "read", "topic:orders"), ("quota set", "user:guest", "fetch=1M"):
            assert [change(user, *words).status for user in ("app", "admin")] == [403, 200]
        wait_for(lambda: "orders" not in c.admin("topic", "ls"), "the deletion")
