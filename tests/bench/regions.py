"""A network in which the brokers are far from each other, and each is next to the client. It needs root."""
import contextlib
import functools
from collections.abc import Iterator

from network import Network, run

ROUND_TRIP_MS = 60
KEY = "# ms between the brokers"  # a settings key that selects this network; the brokers read it as a comment
SETTINGS = {KEY: ROUND_TRIP_MS}


@functools.cache
def network_of(round_trip_ms: int) -> Network:
    """All contestants share the network. It is removed when the benchmark exits."""
    network = Network(3, round_trip_ms)
    for node in network.nodes:
        shortcut, inside = f"{network.tag}s{node}", ["ip", "-n", network.name(node)]
        run(["ip", "link", "add", shortcut, "up", "type", "veth", "peer", "name", "client", "netns", network.name(node)])
        run([*inside, "link", "set", "client", "up"])
        run([*inside, "route", "add", network.gateway, "dev", "client", "src", network.address(node)])
        run(["ip", "route", "add", network.address(node), "dev", shortcut, "src", network.gateway])
    return network


@contextlib.contextmanager
def limited(network: Network, node: int, mb_s: float) -> Iterator[None]:
    """Limits what the node receives from the other brokers."""
    qdisc, link = ["tc", "-n", network.hub, "qdisc"], ["dev", f"node{node}", "root"]
    run([*qdisc, "add", *link, "tbf", "rate", f"{int(8e6 * mb_s)}bit", "burst", "64kb", "latency", "50ms"])
    try:
        yield
    finally:
        run([*qdisc, "del", *link])
