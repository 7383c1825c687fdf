"""A contestant as the three containers of deploy/docker-compose.yml, with a fourth that lends its network to the clients."""
import contextlib
import json
import os
import re
import shlex
import shutil
import subprocess
from pathlib import Path

import machine
from brokers import Cluster
from containers import Compose
from contestants import COMMON, Kafka
from programs import ROOT
from setup_tools import inspect

IMAGE = "kvorum:bench"
BOOTSTRAP = "kvorum-1:9092,kvorum-2:9092,kvorum-3:9092"
OFFLINE = {"dns": ["127.0.0.1"]}  # no query leaves the network
# Docker passes the name of a killed container on to the site's name server. For the clients, this one answers NXDOMAIN as that would.
NAME_SERVER = """
import socket
server = socket.socket(type=socket.SOCK_DGRAM)
server.bind(("127.0.0.1", 53))
while True:
    query, client = server.recvfrom(512)
    server.sendto(query[:2] + bytes([0x81, 0x83]) + query[4:], client)
"""


def host_program(command, *folders):
    """A service that runs a program of this machine, so that no image is pulled."""
    mounts = [f"{path}:{path}:ro" for path in ("/usr", "/lib", "/lib64", *Path("/etc").glob("java-*")) if os.path.exists(path)]
    program = Path(shutil.which(command[0])).resolve()
    return OFFLINE | {"image": IMAGE, "entrypoint": [str(program), *command[1:]], "user": str(os.getuid()), "tmpfs": ["/tmp"],
                      "healthcheck": {"test": ["NONE"]}, "volumes": mounts + [f"{path}:{path}" for path in folders]}


def kafka_service(broker):
    broker.write_config(COMMON | Kafka.OWN_SETTINGS | {
        "controller.quorum.voters": re.sub(r"(kvorum-(\d)):9092", r"\2@\1:9093", BOOTSTRAP),
        "listeners": "INTERNAL://:9092,EXTERNAL://:19092,CONTROLLER://:9093", "inter.broker.listener.name": "INTERNAL",
        "listener.security.protocol.map": "INTERNAL:PLAINTEXT,EXTERNAL:PLAINTEXT,CONTROLLER:PLAINTEXT",
        "advertised.listeners": f"INTERNAL://kvorum-{broker.id}:9092,EXTERNAL://localhost:{broker.port}"})
    Kafka.format_node(broker)
    return host_program([*machine.java("kafka.Kafka", *Kafka.JVM), broker.config], broker.cluster.dir, machine.tool("kafka"))


@contextlib.contextmanager
def project(who):
    """Yields the Compose project, and a Cluster with its published ports."""
    with subprocess.Popen([machine.HERE / "setup", "docker", who.system.binary or machine.tool("kvorum"), IMAGE],
                          stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as daemon:
        command = shlex.split(daemon.stdout.readline())
        assert command, "containers cannot run here"
        cluster = Cluster(None, keep=bool(os.environ.get("KEEP")))
        compose = Compose(f"kvorum-bench-{os.getpid()}", ROOT / "deploy/docker-compose.yml", command)
        services = {"clients": host_program(["/usr/bin/python3", "-c", NAME_SERVER])}
        for broker, port in zip(cluster.brokers, compose.ports, strict=True):
            broker.port = port
            services[f"kvorum-{broker.id}"] = kafka_service(broker) if who.kind == "kafka" else OFFLINE
        override = Path(cluster.dir, "override.json")
        override.write_text(json.dumps({"services": services}))
        compose.command += ["-f", str(override)]
        compose.env["KVORUM_IMAGE"] = IMAGE
        try:
            compose.must("up", "-d", "--no-build")
            yield compose, cluster
        finally:
            Path(cluster.dir, "nodes.log").write_text(compose("logs")[1])
            compose("down", "-v", "-t", "0")
            cluster.remove()


def enter_network(compose):
    """A command that gives a program the address and the name server of the clients' container."""
    container = inspect(compose.container("clients"))
    return ["nsenter", "--net", f"--target={container['State']['Pid']}", "unshare", "--mount",
            "sh", "-c", 'mount --bind "$0" /etc/resolv.conf && exec "$@"', container["ResolvConfPath"]]
