"""The sizes by which the manual lets an operator plan. Each test prints what it measured, and checks the page that it names."""
import json
import os
import resource
import socket
import subprocess
import time
from contextlib import ExitStack

import aging
import pytest
import wire
from claims import free_ports
from load import wait_until
from mirrors import admin_of
from registries import Registry, record
from test_age import get, start
from watch import MB

pytestmark = pytest.mark.long


def series(text):
    return sum(not line.startswith("#") for line in text.splitlines())


def test_memory_and_series_of_replicas(bench, note):
    """memory.md and metrics.md"""
    cluster = start(bench, 3, {})
    admin, partitions = admin_of(cluster), 10_000
    before = [broker.rss_bytes() for broker in cluster.brokers]
    admin("topic", "create", "wide", "-p", str(partitions), "--timeout", "5m")
    admin("perf", "wide", "--count", str(3 * partitions), "--rate", "0", "--size", "20", "--timeout", "5m")
    wait_until("a healthy cluster", lambda: bench.healthy(cluster), 120)
    each = [(broker.rss_bytes() - size) // partitions for broker, size in zip(cluster.brokers, before, strict=True)]
    counts = [series(get(broker, "/metrics")) for broker in cluster.brokers]
    note(f"{each} bytes for each replica, {counts} series")
    assert all(8000 <= size <= 12_000 for size in each)
    assert all(45_000 <= count <= 55_000 for count in counts)


def test_the_series_of_3000_groups_fit(bench, note):
    """metrics.md"""
    cluster = start(bench, 1, {})
    aging.add_finished_groups(cluster, "orders", 3000)
    text = get(cluster.broker(1), "/metrics")
    note(f"{series(text)} series")
    assert "kvorum_consumergroup_scrape_complete 1" in text
    assert text.count('kafka_consumergroup_lag{consumergroup="report-') == 3000 * aging.PARTITIONS


@pytest.mark.layouts(["combined-mtls"])
def test_memory_of_tls_connections(bench, note):
    """memory.md. A connection is largest while a TLS record has arrived in part."""
    cluster, count = bench.cluster(1), 1000
    bench.start(cluster)
    broker, tls = cluster.broker(1), cluster.credentials.codec()["tls"]
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    before = broker.rss_bytes()
    with ExitStack() as stack:
        clients = [stack.enter_context(wire.Connection(broker.port, 60, broker.host, tls)) for _ in range(count)]
        for client in clients:
            client.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            assert client.api_versions()[0] == wire.NONE
        idle = (broker.rss_bytes() - before) // count
        for client in clients:
            socket.socket.sendall(client.socket, b"\x17\x03\x03\x40\x11" + bytes(16_000))
        time.sleep(2)
        busy = (broker.rss_bytes() - before) // count
    note(f"{idle} bytes when idle, {busy} with unread input")
    assert 28 * 1024 <= idle < busy <= 62 * 1024


def test_memory_of_schemas(bench, note):
    """schema-registry.md"""
    [port], count = free_ports(1), 500
    registry = Registry(bench, 1, {"kvorum.http.listener": f"127.0.0.1:{port}"}).start()
    broker = registry.cluster.broker(1)
    broker.http_port = port

    def used():
        return next(int(line.split()[1]) for line in get(broker, "/metrics").splitlines() if line.startswith("kvorum_registry_memory_bytes"))

    def bytes_of_each(prefix, **members):
        before, texts = used(), 0
        for i in range(count):
            schema = record(name=f"{prefix}{i}")
            registry.register(f"{prefix}{i}-value", schema, **members)
            texts += len(json.dumps(schema, separators=(",", ":")))
        return (used() - before - texts) // count

    registry.register("base", record(name="Base"))
    plain = bytes_of_each("a")
    reference = bytes_of_each("b", references=[{"name": "Base", "subject": "base", "version": 1}]) - plain
    note(f"{plain} bytes for a version, {reference} for a reference")
    assert 700 <= plain <= 900
    assert 200 <= reference <= 300


def test_memory_of_backup_copy(bench, tmp_path, note):
    """backup.md"""
    for name in "source", "vault":
        (tmp_path / name).mkdir()
        (tmp_path / f"{name}.properties").write_text(f"kvorum.bucket.dir={tmp_path / name}\n")
    admin = admin_of(start(bench, 1, {"kvorum.bucket.dir": tmp_path / "source"}))
    admin("perf", "large", "-p", "4", "--count", "8000", "--rate", "0", "--size", "100000", "--timeout", "5m")
    admin("backup", "create", "--timeout", "5m")
    copy = subprocess.Popen([bench.binary, "backup", "copy", "--latest", "--from", tmp_path / "source.properties", "--to", tmp_path / "vault.properties"])
    _, status, usage = os.wait4(copy.pid, 0)
    assert status == 0
    note(f"{usage.ru_maxrss * 1024 // MB} MB")
    assert usage.ru_maxrss * 1024 <= 300 * MB
