"""The schema registry with 200 and with 20,000 schemas: lookups, a failover and memory."""
import contextlib
import http.client
import json
import multiprocessing
import os
import random
import socket
import statistics
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from admin_command import Admin
from brokers import Cluster
from claims import free_ports
from load import expect, wait_until

TOPIC, VERSIONS, CLIENTS = "_schemas", 4, 4


def subject(n):
    return f"topic-{(n - 1) // VERSIONS}-value"


def schema(n):
    """About 1 KB."""
    fields = [{"name": f"field_{i}", "type": ["null", "string"], "default": None} for i in range(16)]
    return json.dumps({"type": "record", "name": "Order", "doc": str(n), "fields": fields}, separators=(",", ":"))


def stored(n):
    place = {"subject": subject(n), "version": (n - 1) % VERSIONS + 1}
    return json.dumps({"keytype": "SCHEMA", **place, "magic": 1}) + "|" + json.dumps(place | {"id": n, "schema": schema(n)})


def cpu_seconds(pids):
    """Of these processes and their children, running or ended."""
    ticks = 0
    for process in Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):
            fields = (process / "stat").read_text().rpartition(")")[2].split()
            ticks += sum(map(int, fields[11:15])) if pids & {int(process.name), int(fields[1])} else 0
    return ticks / os.sysconf("SC_CLK_TCK")


class Registry:
    """Three nodes that have taken over a topic with so many schemas, which is quicker than registering them."""

    def __init__(self, stack, binary, count):
        self.count, self.cluster = count, Cluster(binary, 3)
        stack.callback(self.cluster.remove)
        self.admin = Admin(binary, self.cluster.brokers)
        self.ports = dict(zip(self.cluster.brokers, free_ports(3), strict=True))
        self.cluster.start()
        self.wait_healthy()
        self.admin("topic", "create", TOPIC, "-p", "1", "-r", "3", "-c", "cleanup.policy=compact")
        self.admin("produce", TOPIC, "-K", "|", lines=map(stored, range(1, count + 1)))
        self.cluster.stop()
        for broker, port in self.ports.items():
            broker.write_config({"kvorum.registry.listener": f"127.0.0.1:{port}", "auto.leader.rebalance.enable": "false"})
        self.cluster.start()
        self.wait_healthy()
        self.by_id(self.cluster.brokers[0])

    def wait_healthy(self):
        wait_until("a healthy cluster", lambda: self.admin.run("health", code=None).returncode == 0, pause=0.2)

    def request(self, broker, path, body=None):
        def attempt():
            with contextlib.closing(http.client.HTTPConnection("127.0.0.1", self.ports[broker], timeout=60)) as connection:
                connection.request("POST" if body else "GET", path, body, {"Content-Type": "application/json"})
                response = connection.getresponse()
                expect(response.status in (200, 503), "%s: status %d", path, response.status)
                return response.status == 200 and json.load(response)
        return wait_until(path, attempt)

    def by_id(self, broker):
        n = random.randint(1, self.count)
        expect(self.request(broker, f"/schemas/ids/{n}")["schema"] == schema(n), "id %d has another schema", n)

    def by_text(self, broker):
        n = random.randint(1, self.count)
        expect(self.request(broker, f"/subjects/{subject(n)}", json.dumps({"schema": schema(n)}))["id"] == n, "schema %d has another id", n)

    def times(self, look_up, seconds):
        """Of each lookup by one client, which asks the brokers in turn."""
        found, end = [], time.monotonic() + seconds
        while (start := time.monotonic()) < end:
            look_up(self, self.cluster.brokers[len(found) % 3])
            found.append(time.monotonic() - start)
        return found

    def rate(self, seconds):
        start = time.monotonic()
        with ThreadPoolExecutor(CLIENTS) as pool:
            count = sum(pool.map(lambda _: len(self.times(Registry.by_id, seconds)), range(CLIENTS)))
        return count / (time.monotonic() - start)

    def crowd(self, addresses, choose_id, status, is_over):
        """60 clients ask together, again and again. One thread with plain sockets leaves the CPU to the brokers. Returns their responses' number."""
        with contextlib.ExitStack() as stack:
            clients = [stack.enter_context(socket.create_connection(("127.0.0.1", port), 60, (f"127.0.0.{1 + n % addresses}", 0)))
                       for n, port in enumerate([*self.ports.values()] * 20)]
            count = 0
            while count == 0 or not is_over():
                for client in clients:
                    client.sendall(b"GET /schemas/ids/%d HTTP/1.1\r\n\r\n" % choose_id())
                for client in clients:
                    response = b""
                    while not response.rstrip().endswith(b'"}'):
                        response += (part := client.recv(65536))
                        expect(part, "the registry has closed a connection")
                    expect(int(response[9:12]) in (status, 503), "a lookup got %r", response)
                    count += int(response[9:12]) == status
            return count

    def cpu_us(self, addresses, seconds):
        """Of all brokers, for one lookup. The kernel counts in ticks, so their sum is at least one."""
        pids = {broker.process.pid for broker in self.cluster.brokers}
        before, end = cpu_seconds(pids), time.monotonic() + seconds
        count = self.crowd(addresses, lambda: random.randint(1, self.count), 200, lambda: time.monotonic() > end)
        return 1e6 * max(cpu_seconds(pids) - before, 1 / os.sysconf("SC_CLK_TCK")) / count

    def delay_by_unknown_ids(self, seconds):
        """The time of a lookup while 60 clients repeat an unknown id, as a multiple of the usual one."""
        usual, processes = statistics.mean(self.times(Registry.by_id, seconds)), multiprocessing.get_context("fork")
        stop = processes.Event()
        # As a thread, it would delay the measured client through the interpreter's lock.
        crowd = processes.Process(target=self.crowd, args=(1, lambda: 999999, 404, stop.is_set))
        crowd.start()
        try:
            beside = statistics.mean(self.times(Registry.by_id, seconds))
        finally:
            stop.set()
            crowd.join()
        expect(crowd.exitcode == 0, "the clients with unknown ids have failed")
        return beside / usual

    def failover_seconds(self):
        leader = self.cluster.broker(self.admin.json("topic", "describe", TOPIC)["topics"][0]["partitions"][0]["leader"])
        start = time.monotonic()
        leader.kill()
        self.by_id(self.cluster.broker(leader.id % 3 + 1))
        seconds = time.monotonic() - start
        leader.start()
        self.wait_healthy()
        return seconds

    def rss_mb(self):
        return sum(broker.rss_bytes() for broker in self.cluster.brokers) / 1e6


def run(who, sizes):
    with contextlib.ExitStack() as stack:
        small, large = (Registry(stack, who.system.binary, count) for count in (min(200, sizes.count), 2 * sizes.count))
        memory = {"idle_mb": small.rss_mb(), "large_mb": large.rss_mb()}

        def ratio(look_up):
            return statistics.mean(large.times(look_up, sizes.seconds)) / statistics.mean(small.times(look_up, sizes.seconds))
        for _ in range(sizes.rounds):
            one, fifty = (large.cpu_us(addresses, sizes.seconds) for addresses in (1, 50))
            yield memory | {"id_times": ratio(Registry.by_id), "text_times": ratio(Registry.by_text),
                            "cpu_us": fifty, "address_times": fifty / one, "unknown_times": large.delay_by_unknown_ids(sizes.seconds),
                            "rate": large.rate(sizes.seconds), "failover_s": large.failover_seconds()}
