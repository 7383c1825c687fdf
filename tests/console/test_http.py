"""The listener and the JSON API."""
import base64
import contextlib
import json
import socket
from concurrent.futures import ThreadPoolExecutor

import pytest
from programs import check_config
from served import GROUP, PATIENCE, ServedCluster, wait_for

pytestmark = pytest.mark.xdist_group(__name__)


def connect(cluster):
    return socket.create_connection(("127.0.0.1", cluster.broker(1).http_port), PATIENCE)


def offsets(page, edge):
    return ",".join(f"{p['partition']}:{p[edge]}" for p in page["partitions"])


@pytest.mark.smoke
def test_probes(cluster):
    assert cluster.get("/livez").json()["ok"]
    assert cluster.get("/readyz", headers={"Host": "balancer.invalid"}).json()["state"] == "running"
    assert cluster.get("/health").json()["verdict"] == "healthy"


def test_a_node_without_a_quorum_is_live_but_not_ready():
    cluster = ServedCluster()
    try:
        cluster.broker(1).start()
        wait_for(lambda: "event=started" in cluster.log(), "the start")
        assert cluster.get("/livez").status == 200
        assert [cluster.request(path).status for path in ("/readyz", "/health")] == [503, 503]
        assert "activecontrollercount 0" in cluster.get("/metrics").text
        with connect(cluster):
            assert cluster.stop(PATIENCE), cluster.log()
    finally:
        cluster.remove()


def test_a_port_in_use_stops_the_start(cluster):
    other = ServedCluster(1, {"kvorum.http.listener": cluster.url()})
    try:
        other.start()
        assert other.broker(1).process.wait(PATIENCE) == 2
        assert "change kvorum.http.listener" in other.log()
    finally:
        other.remove()


@pytest.mark.parametrize(("key", "value", "message"), [
    ("kvorum.http.listener", "8080", "is not HOST:PORT"),
    ("kvorum.http.listener", "https://127.0.0.1:8080", "no certificate"),
    ("kvorum.http.advertised.urls", "http://localhost/console", "without a path"),
    ("kvorum.http.client.listener", "CONTROLLER", "not a client listener"),
    ("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "needs a login"),
])
def test_bad_configuration(key, value, message):
    result = check_config({"listeners": "PLAINTEXT://127.0.0.1:9092", "kvorum.http.listener": "127.0.0.1:8080", key: value})
    assert result.returncode == 2
    assert message in result.stderr


@pytest.mark.parametrize(("query", "params", "command"), [
    ("topics", {}, ["topic", "ls", "--internal"]),
    ("topic", {"name": "orders"}, ["topic", "describe", "orders"]),
    ("groups", {}, ["group", "ls"]),
    ("group", {"name": GROUP}, ["group", "describe", GROUP]),
    ("transactions", {}, ["txn", "ls"]),
    ("users", {}, ["user", "ls"]),
    ("quotas", {}, ["quota", "ls"]),
])
@pytest.mark.smoke
def test_json_equals_the_admin_command(cluster, query, params, command):
    def parse(text):
        """Ages grow between the two calls, so only their presence counts."""
        return json.loads(text, object_hook=lambda members: members | {key: members[key] is None for key in ("lag_ms", "stuck_ms") if key in members})
    wait_for(lambda: parse(cluster.get(f"/api/v1/{query}", **params).text) == parse(cluster.admin(*command, "-o", "json")), "equal output")


@pytest.mark.parametrize(("path", "status"), [
    ("/nothing", 404), ("/../meson.build", 404), ("/api/v1/topic", 400), ("/api/v1/topic?name=%ff", 400),
    ("/api/v1/topic?name=--help", 404), ("/api/v1/records?topic=missing", 404), ("/api/v1/records?topic=orders&partition=3", 404),
    ("/api/v1/records?topic=orders&limit=501", 400), ("/api/v1/records?topic=orders&begin=0:", 400),
])
def test_bad_requests(cluster, path, status):
    response = cluster.get(path)
    assert response.status == status
    assert response.json()["error"]


def test_queries_take_only_get(cluster):
    assert cluster.get("/api/v1/topic", method="DELETE", name="orders").status == 405


@pytest.mark.parametrize("headers", [{"Host": "other.invalid"}, {"Origin": "http://other.invalid"}, {"Origin": "null"},
                                     {"Origin": "http://127.0.0.1:1"}])
@pytest.mark.smoke
def test_other_sites_are_refused(cluster, headers):
    for path in "/", "/metrics", "/health", "/api/v1/node", "/api/v1/topics":
        response = cluster.get(path, headers=headers)
        assert response.status == 403
        assert "Access-Control-Allow-Origin" not in response.headers


@pytest.mark.parametrize(("start", "bound", "edge"), [("oldest", "begin", "end"), ("newest", "end", "begin")])
def test_paging_returns_each_record_once(cluster, start, bound, edge):
    params, values = {"topic": "orders", "from": start, "limit": 17}, []
    while (page := cluster.api("records", **params))["records"]:
        values += [record["value"] for record in page["records"]]
        assert len(values) <= 120
        params[bound] = offsets(page, edge)
    assert sorted(values) == sorted(f"order-{i}" for i in range(120))


def test_binary_records(cluster):
    [record] = cluster.api("records", topic="markup", offset=0, limit=1)["records"]
    assert (record["key"], base64.b64decode(record["value_base64"])) == (None, b"\xff\x00\x01")


def test_large_records_are_bounded(cluster):
    cluster.produce("large", [{"partition": 0, "value": "€" * 200_000}, {"partition": 1, "value": bytes(70 << 20)}],
                    {"compression.type": "zstd", "message.max.bytes": 100 << 20})
    page = cluster.api("records", topic="large")
    [record] = page["records"]
    assert (record["truncated"], record["value_bytes"], set(record["value"])) == (True, 600_000, {"€"})
    assert "more than 64 MiB" in page["errors"][0]["error"]
    assert cluster.api("records", topic="large", partition=0, limit=1)["records"][0]["value"] == "€" * 200_000


def test_large_headers_are_refused(cluster):
    with connect(cluster) as s:
        s.sendall(b"GET / HTTP/1.1\r\nHost: localhost\r\nX: " + b"x" * 33000 + b"\r\n\r\n")
        assert s.recv(10) == b"HTTP/1.1 4"


def test_stalled_clients_make_room(cluster):
    with contextlib.ExitStack() as stack:
        stalled = []
        for i in range(140):
            stalled.append(stack.enter_context(connect(cluster)))
            stalled[-1].sendall(b"GET /metrics HTTP/1.1\r\n" + b"Host: localhost\r\n\r\n" * (i % 2))
        assert cluster.get("/health").status == 200
        with contextlib.suppress(ConnectionResetError):
            assert stalled[0].recv(1) == b""
    wait_for(lambda: "event=http_connection_dropped" in cluster.log(), "the warning")


def test_concurrent_requests_get_their_own_responses(cluster):
    def first_offset(offset):
        return cluster.api("records", topic="orders", partition=0, offset=offset)["records"][0]["offset"]
    wanted = [i % 10 for i in range(40)]
    with ThreadPoolExecutor(20) as pool:
        assert list(pool.map(first_offset, wanted)) == wanted


def test_a_query_stays_within_its_memory():
    with ServedCluster(1, {"kvorum.http.query.memory.max.bytes": 32 << 20}).running() as small:
        small.produce("packed", [{"value": bytes(40 << 20), "partition": 0}], {"compression.type": "zstd", "message.max.bytes": 64 << 20})
        small.produce("packed", [{"value": "after", "partition": 0}])
        page = small.api("records", topic="packed")
        assert [record["value"] for record in page["records"]] == ["after"]
        assert "kvorum.http.query.memory.max.bytes" in page["errors"][0]["error"]
        assert small.get("/metrics").status == 200

        small.admin("topic", "create", "plain", "-p", 4)
        small.produce("plain", [{"value": "x" * 10000, "partition": i % 4} for i in range(1000)])
        result = small.api("search", topic="plain", text="y", **{"from": "oldest"})
        assert (result["errors"], result["searched_bytes"] > 0) == ([], True)
