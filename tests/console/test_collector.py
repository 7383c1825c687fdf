"""Client metrics on their way to a collector that fails."""
import http.server
import queue
import threading
import time

import pytest
from load import wait_until
from schema_client import errors

CLIENT_METRICS = 16
HANG_UP = None


class Receiver(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        status, retry_after, body = self.server.script.pop(0) if self.server.script else (200, None, b"")
        self.server.requests.put((time.monotonic(), self.rfile.read(int(self.headers["Content-Length"]))))
        if status is HANG_UP:
            return
        self.send_response(status)
        if retry_after:
            self.send_header("Retry-After", retry_after)
        self.end_headers()
        self.wfile.write(body)


class Collector(http.server.HTTPServer):
    """Responds with the (status, Retry-After, body) in its script, and then with 200."""

    def __init__(self):
        super().__init__(("127.0.0.1", 0), Receiver)
        self.script, self.requests, self.broker = [], queue.Queue(), None

    def push(self, text, *script):
        """Pushes text to the broker as the schema URL of a new client's metrics."""
        self.script = list(script)
        with self.broker.connect() as client:
            s = client.request("GetTelemetrySubscriptions")
            assert not errors(client.request("PushTelemetry", client_instance_id=s["client_instance_id"], subscription_id=s["subscription_id"],
                                             metrics=bytes([0x0a, len(text) + 2, 0x1a, len(text)]) + text))

    def receives(self, text):
        when, body = self.requests.get(timeout=30)
        assert text in body
        return when

    def logs(self, text):
        wait_until(text, lambda: text in self.broker.read_log(), 30)


@pytest.fixture
def collector(new_cluster, monkeypatch):
    for name in "http_proxy", "all_proxy", "ALL_PROXY":
        monkeypatch.delenv(name, raising=False)
    with Collector() as c:
        threading.Thread(target=c.serve_forever, daemon=True).start()
        c.broker = new_cluster(1, {"kvorum.telemetry.collector.url": f"http://127.0.0.1:{c.server_port}/v1/metrics"}).broker(1)
        with c.broker.connect() as client:
            assert not errors(client.request("IncrementalAlterConfigs", resources=[
                {"resource_type": CLIENT_METRICS, "resource_name": "all", "configs": [{"name": "metrics", "value": "*"}]}]))
        yield c
        c.shutdown()


def test_a_push_is_retried(collector):
    for status, retry_after in (503, 1), (429, 1), (502, 0), (504, 0), (HANG_UP, 0):
        text = f"after {status}".encode()
        collector.push(text, (status, retry_after, b""))
        first = collector.receives(text)
        assert collector.receives(text) - first > retry_after - 0.01
    assert "telemetry_dropped" not in collector.broker.read_log()


def test_rejections_are_logged_and_not_retried(collector):
    collector.push(b"partial", (200, None, b"\x0a\x0b\x08\x03\x12\x07too old"))
    collector.receives(b"partial")
    collector.logs('event=telemetry_rejected rejected_points=3 why="too old"')
    for status in 400, 500, 200:
        collector.push(b"status %d" % status, (status, None, b""))
        collector.receives(b"status %d" % status)


def test_retries_end(collector):
    collector.push(b"lost", *[(503, None, b"")] * 100)
    collector.logs("event=telemetry_dropped pushes=1")
    assert collector.requests.qsize() <= 6
