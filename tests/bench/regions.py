"""A network in which the brokers are far from each other, and each is next to the client. It needs root."""
import functools

from network import Network, run

ROUND_TRIP_MS = 60
KEY = "# ms between the brokers"  # a settings key that selects this network; the brokers read it as a comment
SETTINGS = {KEY: ROUND_TRIP_MS}


@functools.cache
def places(round_trip_ms: int) -> list[tuple[str, list[str]]]:
    """All contestants share the network. It is removed when the benchmark exits."""
    network = Network(3, round_trip_ms)
    for node in network.nodes:
        shortcut, inside = f"{network.tag}s{node}", ["ip", "-n", network.name(node)]
        run(["ip", "link", "add", shortcut, "up", "type", "veth", "peer", "name", "client", "netns", network.name(node)])
        run([*inside, "link", "set", "client", "up"])
        run([*inside, "route", "add", network.gateway, "dev", "client", "src", network.address(node)])
        run(["ip", "route", "add", network.address(node), "dev", shortcut, "src", network.gateway])
    return network.places()
