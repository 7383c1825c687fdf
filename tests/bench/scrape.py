"""What Prometheus costs: throughput while every node is scraped every 5 s, against no scrapes."""
import contextlib
import http.client
import time

import light
import machine
from brokers import free_ports
from load import Failure
from topics import PATIENCE, Topic

LISTENER = "kvorum.http.listener"
SETTINGS = {LISTENER: ""}  # add_listeners fills it in for each node
INTERVAL = 5


def add_listeners(cluster):
    taken = {port for b in cluster.brokers for port in (b.port, b.controller_port)}
    for broker, port in zip(cluster.brokers, set(free_ports(3 * len(cluster.brokers))) - taken):
        broker.http_port = port
        with open(broker.config, "a") as config:
            config.write(f"{LISTENER}=127.0.0.1:{port}\n")


def scrape(broker):
    """Returns whether the lag was read in time."""
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", broker.http_port, PATIENCE)) as connection:
        connection.request("GET", "/metrics")
        body = connection.getresponse().read()
    if b"kvorum_node_info" not in body:
        raise Failure(f"the scrape of node {broker.id} failed: {body[:200]}")
    return b"\nkvorum_consumergroup_scrape_complete 1" in body


def interval(topic, sizes, scraped):
    """Produces for one interval. As Prometheus does, it spreads the nodes' scrapes over that time."""
    slot = (INTERVAL if sizes.seconds >= 1 else sizes.seconds) / len(topic.cluster.brokers)
    slowest = incomplete = 0
    machine.settle(6 * sizes.bytes)
    with light.Client(topic, records=20_000_000, **light.BATCHES) as client:
        for broker in topic.cluster.brokers:
            began = time.monotonic()
            if scraped:
                incomplete += not scrape(broker)
            took = time.monotonic() - began
            slowest = max(slowest, took)
            time.sleep(max(0, slot - took))
        return client.finish() | {"scrape_ms": slowest * 1000, "incomplete": incomplete}


def run(who, sizes):
    with Topic(who, min(10000, sizes.count)) as topic:
        interval(topic, sizes, False)  # the first writes to a partition are slower
        # A group on every partition, so that scrapes also compute lag.
        machine.output(who.system.binary, "group", "reset", "bench", "--topic", topic.name, "--to-earliest", "--yes",
                       "-b", topic.cluster.bootstrap(), "--timeout", PATIENCE)
        for turn in range(sizes.rounds):
            runs = {scraped: interval(topic, sizes, scraped) for scraped in (turn % 2 == 0, turn % 2 == 1)}
            yield runs[True] | {"share": runs[True]["rate"] / runs[False]["rate"]}
