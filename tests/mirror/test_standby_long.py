"""Reversals with Kafka Streams, and with 2 GB."""
import contextlib
import select
import signal
import socket
import socketserver
import subprocess
import threading
from collections import Counter

import pytest
from data import committed, ends, values
from load import wait_until
from mirrors import admin_of
from pairs import COMMITTED, mirror_of, reverse, wait_equal
from programs import ROOT

pytestmark = pytest.mark.long


@contextlib.contextmanager
def word_count(cluster, state):
    class_path = subprocess.check_output([ROOT / "tests/ecosystem/setup", ROOT / "deploy/examples/streams"], text=True).strip()
    state.mkdir()
    with (state / "log").open("w") as log, subprocess.Popen(
            ["java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", f"-Djava.io.tmpdir={state}", "-cp", class_path, "WordCount",
             f"bootstrap.servers={cluster.bootstrap()}", f"state.dir={state}", "repartition.purge.interval.ms=3000",
             "commit.interval.ms=1000", "transaction.timeout.ms=30000",
             *(f"{key}={value}" for key, value in cluster.credentials.java("app").items())], stdout=log, stderr=log) as application:
        try:
            yield application
        finally:
            application.kill()


def write(cluster, prefix, count):
    """Each line is a new word."""
    admin_of(cluster)("produce", "lines", "-K", ":", lines=[f"{i}:{prefix}{i}" for i in range(count)])


def wait_results(cluster):
    """How many results each input has."""
    inputs = set(values(cluster, "lines"))
    found = Counter()

    def missing():
        found.clear()
        found.update(value.split()[0] for value in values(cluster, "word-counts", *COMMITTED))
        return len(inputs - set(found))
    wait_until("every input has its result", missing, 300, 3, accept=lambda count: count == 0)
    print(f"{len(inputs)} inputs have their results", flush=True)
    return found


def test_streams_runs_through_a_failover_and_two_reversals(new_cluster, bench, tmp_path, note):
    first, second = new_cluster(3, None, "separate-mtls"), new_cluster(3, None, "separate-mtls")
    mirror, back = mirror_of(first, second), mirror_of(second, first)
    admin_of(first)("topic", "create", "lines", "word-counts", "-p", "2")
    mirror.create("--acls")
    with word_count(first, tmp_path / "1") as application:
        write(first, "early", 200)
        wait_results(first)
        wait_until("the group is copied", lambda: sum(committed(second, "word-count")) >= 400)
        # The standby gets these inputs, but few of their results.
        application.send_signal(signal.SIGSTOP)
        write(first, "lagging", 5000)
        wait_until("the inputs are copied", lambda: ends(second, "lines") == {"lines": 5200})
        mirror("alter", "--throttle", "1K")
        application.send_signal(signal.SIGCONT)
        wait_results(first)
        for node in first.nodes:
            node.kill()
    mirror("alter", "--throttle", "0")
    mirror("failover", "--yes")
    copied = len(values(second, "word-counts", *COMMITTED))
    assert copied < 5200

    with word_count(second, tmp_path / "2"):
        write(second, "outage", 200)
        wait_results(second)
        bench.start(first)
        actions = reverse(mirror, first)
        write(second, "switch", 2000)
    assert {action for action, _ in reverse(back, second).values()} == {"keep"}
    with word_count(first, tmp_path / "3"):
        write(first, "home", 200)
        found = wait_results(first)
    assert len(found) == 7600
    assert [word for word, count in found.items() if count > 1 and not word.startswith(("early", "lagging"))] == []
    wait_equal(mirror, first, "lines", "word-counts")
    note(f"{copied} of 5200 results at the failover, {found.total() - len(found)} repeated; {actions}")


class CountingRelay(socketserver.ThreadingTCPServer):
    daemon_threads = True

    def __init__(self):
        super().__init__(("127.0.0.1", 0), socketserver.BaseRequestHandler)
        self.address, self.port, self.sizes = f"127.0.0.1:{self.server_address[1]}", None, []

    def advertise(self, node):
        self.port = node.port
        return {"advertised.listeners": f"PLAINTEXT://{self.address}"}

    def finish_request(self, request, _):
        with contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", self.port)) as broker:
            other = {request: broker, broker: request}
            while data := (ready := select.select(list(other), [], [])[0][0]).recv(1 << 16):
                self.sizes.append(len(data))
                other[ready].sendall(data)


@pytest.fixture
def relay():
    with CountingRelay() as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield server
        server.shutdown()


def test_reversing_2_gb_transfers_under_one_percent(relay, new_cluster, source, bench, note):
    """The relay counts all traffic between the old primary and the new one."""
    def load(cluster, count):
        admin_of(cluster).run("perf", "orders", "--rate", "0", "--size", "10000", "-n", str(count))
    target = new_cluster(1, relay.advertise)
    mirror, back = mirror_of(source, target), mirror_of(target, source)
    admin_of(source)("topic", "create", "orders", "-p", "6")
    mirror.create()
    for _ in range(10):
        load(source, 20000)
        size = mirror.wait_copied(ends(source, "orders"))["size_bytes"]
    assert size >= 2e9
    mirror("pause")
    load(source, 100)
    source.brokers[0].kill()
    mirror("failover", "--yes")
    load(target, 300)
    bench.start(source)

    relay.sizes.clear()
    assert reverse(mirror, source, "--address", relay.address) == {"orders": ("truncate", 100)}
    back.wait_copied(ends(target, "orders"))
    transferred = sum(relay.sizes)
    note(f"{transferred} of {size} bytes")
    assert 3e6 < transferred < size / 100
    back("verify")
