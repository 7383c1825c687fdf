"""Many instances of an application send the same requests, each from its own address."""
import base64
import contextlib
import json
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import fleets
import pytest
from load import wait_until
from registries import body_of, record
from stores import TOPIC

LOGIN_SECONDS = 5  # until a login is checked again
MONEY = 'syntax = "proto3"; message Money { int64 cents = 1; }'
PAYMENT = 'syntax = "proto3"; import "money.proto"; message Payment { Money sum = 1; }'


def connections(registry):
    """Returns the connections that broker 1 has accepted. Each query process opens at least one to the broker that started it."""
    [node] = (node for node in registry.admin.json("status")["node_list"] if node["node_id"] == 1)
    return node["counters"]["connections_accepted"]


@pytest.mark.layouts(["separate-mtls"])
def test_a_fleet_starts_few_processes(new_registry):
    r = new_registry()
    configs = [r.client_config(user) for user in ("app", "admin")]
    r.register("events-value", fleets.event(1).source(), "PROTOBUF")
    before = connections(r)
    for arguments in ("orders",), ("events", 1):
        [ids] = set(map(tuple, fleets.start(configs, 100, 100, *arguments)))
        assert len(set(ids)) == len(ids)
    assert ids == (1,) and connections(r) - before < 100


@pytest.mark.layouts(["separate-mtls"])
def test_a_remembered_response_follows_acls_and_changes(new_registry):
    r = new_registry()
    r.register("money.proto", MONEY, "PROTOBUF")
    payment = body_of(PAYMENT, "PROTOBUF", references=[{"name": "money.proto", "subject": "money.proto", "version": 1}])
    r.ok("POST", "/subjects/orders-value/versions", payment)
    r.ok("PUT", "/config/orders-value", {"compatibility": "NONE"})
    requests = [("POST", "/subjects/orders-value", payment), ("POST", "/subjects/orders-value/versions", payment),
                ("GET", "/subjects/orders-value/versions/latest"), ("GET", "/config/orders-value"), ("GET", "/subjects/money.proto/versions/1")]

    def statuses(source, user="stranger"):
        return [r.call(*request, user=user, source=f"127.0.0.{source}").status for request in requests]
    rule = ("User:stranger", "read", "topic:orders", "--host", "127.0.0.7")
    assert statuses(6, "app") == [200] * 5 and statuses(7) == [403] * 5
    for command, status in (("allow", *rule), 200), (("rm", "allow", *rule, "--yes"), 403):
        r.admin("acl", *command)
        wait_until("the ACLs apply", lambda s=status: statuses(7)[0] == s)
        assert statuses(7) == [status] * 5 and statuses(6) == [403] * 5
        # The right to read a referenced version is no right to look for it.
        assert r.ok("POST", "/subjects/money.proto", body_of(MONEY, "PROTOBUF"))["version"] == 1
        assert r.error("POST", "/subjects/money.proto", body_of(MONEY, "PROTOBUF"), user="stranger", source="127.0.0.7") == 40301
    before = connections(r)
    assert all(statuses(source, "app") == [200] * 5 for source in range(10, 30)) and connections(r) - before < 20

    r.ok("PUT", "/config/orders-value", {"compatibility": "FULL"}, node=2)
    assert r.ok(*requests[3])["compatibilityLevel"] == "FULL"
    r.ok("DELETE", "/subjects/orders-value/versions/1", node=2)
    assert r.error(*requests[0]) == r.error(*requests[2]) == 40401
    assert [r.ok(*request)["version"] for request in (requests[1], requests[0], requests[2])] == [2] * 3
    for _ in range(2):
        for path in "/subjects/orders-value", "/subjects/orders-value?permanent=true":
            r.ok("DELETE", path, node=2)
        assert r.ok(*requests[1])["id"] == r.ok(*requests[1])["id"] == r.ok(*requests[2], node=3)["id"]


def test_nothing_is_remembered_of_a_replaced_topic(new_registry):
    """The second import corrects the first, and has the same id, version and offset."""
    r = new_registry(1)
    for schema in record("wrong"), record("right"):
        r.ok("PUT", "/mode", {"mode": "IMPORT"})
        r.register("orders-value", schema, id=42)
        assert json.loads(r.ok("GET", "/subjects/orders-value/versions/1")["schema"]) == schema
        r.admin("topic", "rm", TOPIC, "--purge", "--yes")


def test_a_reference_to_the_latest_version_is_resolved_each_time(registry):
    registry.register("latest-money", MONEY, "PROTOBUF")
    payment = body_of(PAYMENT, "PROTOBUF", references=[{"name": "money.proto", "subject": "latest-money", "version": -1}])
    assert [registry.ok("POST", "/subjects/latest-payment/versions", payment)["version"] for _ in range(3)] == [1] * 3
    registry.register("latest-money", MONEY.replace("}", "string currency = 2; }"), "PROTOBUF")
    assert registry.ok("POST", "/subjects/latest-payment/versions", payment)["version"] == 2


def test_equal_requests_that_fail_all_get_their_error(registry):
    registry.register("failing", record("a"))
    incompatible = body_of(record({"name": "b", "type": "int"}))
    with ThreadPoolExecutor(30) as pool:
        for path, code in ("/subjects/failing", 40403), ("/subjects/failing/versions", 409):
            assert set(pool.map(lambda _, p=path: registry.error("POST", p, incompatible), range(30))) == {code}


@pytest.mark.alone  # beside other tests, the 600 guessers starve a query process until its login times out
@pytest.mark.layouts(["separate-mtls"])
def test_wrong_passwords_leave_room_for_others(new_registry):
    """Each refusal takes so long that the queue of 512 places fills."""
    r = new_registry(1, {"connection.failed.authentication.delay.ms": 1000})
    schema_id, stop, refusals = r.register("orders-value", record("a")), threading.Event(), []

    def guess(number):
        login = {"Authorization": "Basic " + base64.b64encode(b"app:wrong-%d" % number).decode()}
        while not stop.is_set():
            refusals.append(r.request("GET", "/subjects", headers=login, source="127.0.0.9").status)
            stop.wait(2)
    with ThreadPoolExecutor(600) as pool:
        guessers = [pool.submit(guess, number) for number in range(600)]
        try:
            wait_until("a full queue", lambda: {401, 503} <= set(refusals))
            responses = [r.request("GET", path, user=user) for user in ("app", "admin") for path in (f"/schemas/ids/{schema_id}", "/subjects")]
        finally:
            stop.set()
    assert [response.status for response in responses] == [200] * 4, [response.text for response in responses]
    assert set(refusals) == {401, 503} and not any(guesser.exception() for guesser in guessers)


@pytest.mark.layouts(["separate-mtls"])
@pytest.mark.parametrize("addresses", [1, 80])
def test_a_known_login_overtakes_wrong_passwords(new_registry, addresses):
    """Behind a proxy, all clients have the same address. Only three refused logins end each second."""
    r = new_registry(1, {"connection.failed.authentication.delay.ms": 1000})
    schema_id, stop, refusals = r.register("orders-value", record("a")), threading.Event(), []

    def guess(number):
        login = {"Authorization": "Basic " + base64.b64encode(b"app:wrong-%d" % number).decode()}
        while not stop.is_set():
            with contextlib.suppress(OSError):  # the broker is killed at the end
                refusals.append(r.request("GET", "/subjects", headers=login, source=f"127.0.2.{1 + number % addresses}").status)
            stop.wait(0.5)
    with ThreadPoolExecutor(80) as pool:
        guessers = [pool.submit(guess, number) for number in range(80)]
        try:
            time.sleep(LOGIN_SECONDS)
            before = refusals.count(401)
            status = r.request("GET", f"/schemas/ids/{schema_id}", source="127.0.2.1").status
            meanwhile = refusals.count(401) - before
        finally:
            stop.set()
            r.cluster.broker(1).kill()
    assert status == 200 and before > 0 and meanwhile < 15 and not any(guesser.exception() for guesser in guessers)
