"""Ports and subnets that no other test on this machine gets until this process ends, even while nothing listens on them.

A claim is a bound socket in the abstract Unix namespace. It needs no file, and the kernel releases it when the process ends."""
import errno
import random
import socket
import threading

PORTS = range(15000, 32000)  # below those that the kernel gives to outgoing connections
BLOCK = 50
held = []
unused_ports = []
lock = threading.Lock()


def claim(kind, candidates):
    """One of the candidates that no process has claimed. The choice does not depend on a scenario's seed, or disturb it."""
    start = random.SystemRandom().randrange(len(candidates))
    holder = socket.socket(socket.AF_UNIX)
    for candidate in [*candidates[start:], *candidates[:start]]:
        try:
            holder.bind(f"\0kvorum-tests-{kind}-{candidate}")
        except OSError as error:
            if error.errno != errno.EADDRINUSE:
                raise
        else:
            held.append(holder)
            return candidate
    holder.close()
    raise RuntimeError(f"running tests have claimed all {kind}")


def is_free(port):
    """On every address, because nodes with TLS have their own."""
    with socket.socket() as probe:
        probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)  # a child that is being forked may hold the probe a moment
        try:
            probe.bind(("", port))
        except OSError:
            return False
    return True


def free_ports(count):
    """No port is returned twice."""
    ports = []
    with lock:
        while len(ports) < count:
            if not unused_ports:
                first = claim("ports", PORTS[::BLOCK])
                unused_ports.extend(range(first, first + BLOCK))
            if is_free(port := unused_ports.pop(0)):
                ports.append(port)
    return ports
