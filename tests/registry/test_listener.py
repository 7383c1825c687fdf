"""The registry's port: its settings, logins and limits."""
import base64
import contextlib
import json
import socket
import subprocess
import urllib.request
from concurrent.futures import ThreadPoolExecutor

import pytest
from claims import free_ports
from load import wait_until
from needs import need
from registries import PATIENCE, Registry, body_of, record


def connect(registry):
    broker = registry.cluster.broker(1)
    return socket.create_connection((broker.host, broker.registry_port), PATIENCE)


def test_any_host_is_served_but_no_web_page(registry):
    assert registry.ok("GET", "/", headers={"Host": "registry.test"}) == {}
    assert registry.error("POST", "/subjects/page/versions", body_of('"int"'), headers={"Origin": registry.url()}) == 403
    assert registry.error("GET", "/subjects/page/versions") == 40401


def test_malformed_and_large_requests_are_refused_at_once(registry):
    for request, status in (b"GET /subjects/\xff HTTP/1.1", b"400"), (b"POST /subjects/s HTTP/1.1\r\nContent-Length: 4194305", b"413"):
        with connect(registry) as connection:
            connection.sendall(request + b"\r\n\r\n")
            assert connection.recv(100).split()[1] == status


@pytest.mark.parametrize("framing", [b"Content-Length: 4000000\r\n\r\n", b"Transfer-Encoding: chunked\r\n\r\n"], ids=["sized", "chunked"])
def test_stalled_uploads_are_closed_beyond_their_memory(registry, framing):
    def dropped():
        return registry.cluster.broker(1).read_log().count("event=http_connection_dropped")

    def is_open(connection):
        try:
            return bool(connection.recv(1))
        except OSError as error:
            return isinstance(error, BlockingIOError)
    with contextlib.ExitStack() as stack:
        connections = [stack.enter_context(connect(registry)) for _ in range(12)]
        for connection in connections:
            with contextlib.suppress(ConnectionError):
                connection.sendall(b"POST /subjects/s HTTP/1.1\r\n" + framing + (b"1000\r\n" + b" " * 4096 + b"\r\n") * 900)
            connection.setblocking(False)
        wait_until("at most 16 MiB are kept", lambda: sum(map(is_open, connections)) <= 4)
        assert dropped() and registry.register("beside-uploads", '"int"')


def test_many_applications_start_at_once(registry):
    with ThreadPoolExecutor(100) as pool:
        ids = set(pool.map(lambda _: registry.register("crowd", record("a")), range(100)))
    assert len(ids) == 1 and registry.ok("GET", "/subjects/crowd/versions") == [1]


def children(registry, node=1):
    return set(subprocess.run(["pgrep", "-P", str(registry.cluster.broker(node).process.pid)], capture_output=True, check=False).stdout.split())


@pytest.mark.layouts(["separate-mtls"])
def test_an_id_needs_no_process_and_has_the_acls_of_its_address(new_registry):
    need("need_packages procps")
    r = new_registry()
    schema_id = r.register("orders-value", "message M {}", "PROTOBUF")
    path, rule = f"/schemas/ids/{schema_id}", ("User:stranger", "read", "topic:orders", "--host", "127.0.0.7")

    def statuses(node, user, target):
        return [r.call("GET", target, node=node, user=user, source=f"127.0.0.{n}").status for n in range(4, 8)]

    def starts_no_process(node, target, status):
        """Whether the requests start no query process. They may start one while a login is renewed."""
        before = children(r, node)
        assert statuses(node, "admin", target) == [status] * 4
        return children(r, node) <= before
    for node in 1, 2, 3:
        for case in (path, 200), (f"{path}?format=serialized", 200), ("/schemas/ids/999", 404):
            wait_until("lookups without a process", lambda n=node, c=case: starts_no_process(n, *c), PATIENCE)
    for command, status in (("allow", *rule), 200), (("rm", "allow", *rule, "--yes"), 403):
        r.admin("acl", *command)
        wait_until("the ACLs apply", lambda s=status: statuses(1, "stranger", path)[-1] == s)
        assert [statuses(node, "stranger", f"{path}?format=serialized") for node in (1, 2, 3)] == [[403, 403, 403, status]] * 3
    wrong = {"Authorization": "Basic " + base64.b64encode(b"admin:wrong").decode()}
    with ThreadPoolExecutor(4) as pool:
        assert set(pool.map(lambda _: r.error("GET", path, headers=wrong), range(4))) == {401}
    assert 'event=http_denied user="stranger" host=127.0.0.4' in r.cluster.broker(1).read_log()


def test_a_broker_stops_while_lookups_wait(new_registry):
    r = new_registry(1)
    large = record() | {"doc": "x" * 200000}
    assert json.loads(r.ok("GET", f"/schemas/ids/{r.register('large', large)}")["schema"]) == large
    with contextlib.ExitStack() as stack:
        connections = [stack.enter_context(connect(r)) for _ in range(20)]
        for connection in connections:
            connection.sendall(b"GET /schemas/ids/999 HTTP/1.1\r\n\r\n" * 100)
        for connection in connections[:10]:
            assert connection.recv(100).split()[1] in (b"404", b"503")
            connection.close()
        assert r.cluster.stop()


def test_query_processes_are_reused_limited_and_ended(registry):
    def after_request(source):
        assert registry.ok("GET", "/mode", source=source) == {"mode": "READWRITE"}
        return children(registry)
    need("need_packages procps")
    wait_until("a process serves two requests", lambda: after_request("127.0.0.2") == after_request("127.0.0.2") != set())
    assert all(len(after_request(f"127.0.0.{n}")) <= 3 for n in range(3, 9))
    wait_until("idle processes end", lambda: not children(registry))


def test_it_runs_beside_the_console_in_the_least_memory(new_registry):
    [port] = free_ports(1)
    registry = new_registry(1, {"kvorum.http.listener": f"127.0.0.1:{port}", "kvorum.http.query.memory.max.bytes": 32 << 20})
    registry.register("p", 'syntax = "proto3"; import "google/protobuf/any.proto"; message A { google.protobuf.Any a = 1; }', "PROTOBUF")
    with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(f"http://127.0.0.1:{port}/", timeout=PATIENCE) as page:
        assert b"<html" in page.read()
    assert registry.cluster.stop()


@pytest.mark.parametrize(("settings", "words"), [
    ({"kvorum.registry.listener": "8081"}, 'kvorum.registry.listener: "8081" is not HOST:PORT'),
    ({"kvorum.registry.listener": "https://127.0.0.1:8081"}, "kvorum.registry.listener uses https, but there is no certificate"),
    ({"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer"}, "kvorum.registry.listener needs a login")])
def test_a_wrong_setting_ends_the_start(bench, settings, words):
    config = Registry(bench, 1, settings).cluster.broker(1).config
    done = subprocess.run([bench.binary, "server", "--config", config], capture_output=True, text=True, timeout=PATIENCE, check=False)
    assert done.returncode == 2 and words in done.stderr


@pytest.mark.layouts(["separate-mtls"])
def test_each_request_has_the_rights_of_its_login(new_registry):
    r = new_registry()
    schema_id = r.register("orders-value", record("a"))
    r.register("secret-value", record("secret"))
    wrong = {"Authorization": "Basic " + base64.b64encode(b"app:wrong").decode()}
    assert r.error("GET", "/subjects", user=None) == r.error("GET", "/schemas/types", headers=wrong) == 401
    assert r.ok("GET", "/readyz", user=None)["ok"]
    assert 'event=http_login_failed user="app"' in r.cluster.broker(1).read_log()
    assert r.ok("GET", "/subjects", user="stranger") == []
    assert r.error("GET", f"/schemas/ids/{schema_id}", user="stranger") == 40301
    r.admin("acl", "allow", "User:stranger", "read", "topic:orders")
    wait_until("the ACL applies", lambda: r.ok("GET", "/subjects", user="stranger") == ["orders-value"])
    for node in 1, 2, 3:
        assert r.ok("POST", "/subjects/orders-value", body_of(record("a")), user="stranger", node=node)["id"] == schema_id
    referring = body_of('"Order"', references=[{"name": "Order", "subject": "secret-value", "version": 1}])
    for request in [("POST", "/subjects/orders-value/versions", body_of(record("b"))), ("DELETE", "/subjects/orders-value"),
                    ("PUT", "/config/orders-value", {"compatibility": "NONE"}), ("GET", "/subjects/secret-value/versions/1"),
                    ("POST", "/compatibility/subjects/orders-value/versions?verbose=true", referring)]:
        assert r.error(*request, user="stranger") == 40301, request
    assert r.error("PUT", "/config", {"compatibility": "NONE"}, user="app") == 40301
    r.register("m.proto", 'syntax = "proto3"; message M {}', "PROTOBUF")
    r.register("orders-key", 'syntax = "proto3"; import "m.proto"; message K { M m = 1; }', "PROTOBUF",
               references=[{"name": "m.proto", "subject": "m.proto", "version": 1}])
    assert r.ok("GET", "/subjects/m.proto/versions/1?deleted=true&format=serialized", user="stranger")["schema"]
    r.admin("acl", "allow", "User:stranger", "read", "topic:secret", "--host", "127.0.0.7")
    wait_until("the ACL applies", lambda: "secret-value" in r.ok("GET", "/subjects", user="stranger", source="127.0.0.7"))
    assert "secret-value" not in r.ok("GET", "/subjects", user="stranger", source="127.0.0.8")
    assert r.ok("GET", "/subjects", user="app") and r.error("GET", "/subjects", headers=wrong) == 401


def test_without_a_leader_the_response_is_503(new_registry):
    r = new_registry()
    schema_id = r.register("s", record("a"))
    leader = r.leader()
    survivor, other = (b for b in r.cluster.brokers if b is not leader)
    other.kill()
    leader.kill()
    with ThreadPoolExecutor(2) as pool:
        responses = pool.map(lambda path: r.request("GET", path, node=survivor.id), [f"/schemas/ids/{schema_id}", "/subjects"])
    assert [(response.status, response.json()["error_code"]) for response in responses] == [(503, 50301)] * 2


@pytest.mark.parametrize("layout", ["combined-plaintext", "separate-mtls"])
def test_a_large_body_is_refused_in_json(new_registry, layout):
    assert new_registry(1).error("POST", "/subjects/s", headers={"Content-Length": "4194305"}) == 413
