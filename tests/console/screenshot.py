"""Kills the controller of a cluster under load, and photographs the console that it was serving."""
import itertools
import json
import math
import sys
import threading
import time
from pathlib import Path

from playwright.sync_api import expect
from programs import ROOT
from served import ServedCluster, chromium, dialog_for

DESKTOP, PHONE = {"width": 1360, "height": 850}, {"width": 390, "height": 844}


def traffic(cluster, stop):
    producer, consumer = cluster.producer(), cluster.consumer("billing")
    consumer.subscribe(["orders"])
    numbers = itertools.count(1)
    while not stop.wait(0.02):
        for number in itertools.islice(numbers, round(40 + 10 * math.sin(time.monotonic() / 3))):
            order = {"id": number, "status": "paid", "total": number % 9000 / 100, "items": [{"sku": f"A-{number % 97}", "count": 2}]}
            producer.produce("orders" if number % 4 else "payments", json.dumps(order), f"customer-{number % 500}", headers={"source": "shop"})
        producer.poll(0)
        consumer.consume(1000, 0)


def failover(cluster, page):
    """The pauses give the charts something to draw."""
    victim = cluster.broker(cluster.api("overview")["controller_id"])
    page.goto(cluster.url(victim.id))
    page.wait_for_timeout(16000)
    victim.kill()
    page.wait_for_timeout(5000)
    victim.start()
    expect(page.locator("[data-step=synced] strong")).to_be_visible()
    page.wait_for_timeout(10000)


def write_ledger(cluster):
    """Integer keys in a committed, an aborted and an open transaction."""
    cluster.admin("topic", "create", "ledger", "-p", 1)
    producer = cluster.producer({"transactional.id": "transfers", "transaction.timeout.ms": 600000})
    producer.init_transactions()
    producer.list_topics("ledger")
    for account, end in enumerate((producer.commit_transaction, producer.abort_transaction, producer.flush), 1001):
        producer.begin_transaction()
        producer.produce("ledger", json.dumps({"amount": account % 7 * 25}), account.to_bytes(8, "big"), headers={"source": "bank"})
        producer.flush()
        end()


def gallery(cluster, page, out):
    def shoot(name, route=None):
        if route:
            page.evaluate("route => location.hash = route", route)
            page.wait_for_timeout(2500)
            expect(page.locator(".loading, [role=alert]")).to_have_count(0)
        for look, size, scheme in ("narrow", PHONE, "light"), ("dark", DESKTOP, "dark"), ("light", DESKTOP, "light"):
            page.set_viewport_size(size)
            page.emulate_media(color_scheme=scheme)
            page.screenshot(path=out / f"{name}-{look}.png", full_page=name in ("overview", "no-quorum", "outcomes", "record-link"), scale="css")

    def shoot_form(name, button, fields, preview=False):
        dialog = dialog_for(page, button)
        for label, text in fields.items():
            dialog.get_by_label(label, exact=True).fill(text)
        if preview:
            dialog.get_by_role("button", name="Preview").click()
        expect(dialog.locator(".loading")).to_have_count(0)
        shoot(name)
        page.keyboard.press("Escape")

    shoot("overview")
    shoot("records", "/topics?name=orders")
    page.locator(".expand").nth(1).click()
    shoot("record")
    shoot("search", "/topics?name=orders&text=a-42")
    write_ledger(cluster)
    shoot("outcomes", "/topics?name=ledger")
    shoot("record-link", "/topics?name=ledger&partition=0&record=2")
    shoot("consumers", "/topics?name=orders&tab=consumers")
    shoot_form("produce", "Produce record", {"Key": "customer-7", "Value": '{"id": 7, "status": "paid"}'})
    shoot_form("add-partitions", "Add partitions", {"New total": "24"})
    shoot_form("delete", "Delete topic", {})
    cluster.admin("config", "set", "topic", "orders", "retention.ms=259200000", "retention.bytes=53687091200")
    shoot("configuration", "/topics?name=orders&tab=configuration")
    shoot_form("edit", "Edit retention.ms", {"New value": "12 h"})
    shoot("group", "/groups?name=billing")
    cluster.commit("reports", "payments", 100)
    shoot("group-configuration", "/groups?name=reports&tab=configuration")
    shoot_form("reset", "Reset offsets", {}, preview=True)
    shoot_form("delete-group", "Delete group", {})
    cluster.admin("user", "set", "shop", input="password\n")
    cluster.admin("quota", "set", "user:shop", "produce=10M", "request=25")
    for section in "groups", "transactions", "quorum", "mirrors", "backups", "brokers", "security", "clients":
        shoot(section, f"/{section}")
    shoot_form("user", "Create user", {"Name": "billing"})
    shoot("acls", "/security?tab=acls")
    shoot("quotas", "/security?tab=quotas")
    shoot_form("quota", "Edit user:shop", {"Fetch": "20 MiB"})
    shoot("broker", "/brokers?name=2")
    shoot("broker-configuration", "/brokers?name=2&tab=configuration")
    cluster.admin("topic", "create", "sensors", "-p", 10000)
    cluster.admin("produce", "sensors", "--partition", 9999, input="21.5\n")
    cluster.broker(3).kill()
    shoot("degraded", "/overview")
    shoot("broker-down", "/brokers?name=3")
    shoot("topics", "/topics")
    shoot_form("create", "Create topic", {"Name": "invoices", "Partitions": "6", "Retention": "30 days"})
    shoot("partitions", "/topics?name=sensors&tab=partitions")
    cluster.broker(2).kill()
    shoot("no-quorum", "/overview")


def main():
    stop = threading.Event()
    with ServedCluster(settings={"kvorum.http.changes.enable": "true"}).running() as cluster, chromium() as browser:
        cluster.admin("topic", "create", "orders", "payments", "-p", 12)
        threading.Thread(target=traffic, args=(cluster, stop), daemon=True).start()
        page = browser.new_page(viewport=DESKTOP, device_scale_factor=1.5)
        page.on("pageerror", print)
        failover(cluster, page)
        if len(sys.argv) > 1:
            gallery(cluster, page, Path(sys.argv[1]))
        else:
            page.screenshot(path=ROOT / "deploy/docs/console.png")
        stop.set()


if __name__ == "__main__":
    main()
