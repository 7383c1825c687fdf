"""The shipped compose files publish their ports on loopback only, for IPv4 and IPv6 clients."""
import re
from pathlib import Path

import pytest
import yaml
from containers import COMPOSE_COMMANDS, HAS_IPV6, ROOT, run
from setup_tools import inspect, output, project, up

SECOND = "::1" if HAS_IPV6 else "127.0.0.2"


@pytest.mark.smoke
def test_every_default_is_a_loopback_address():
    ports = [port for file in Path(ROOT, "deploy").rglob("docker-compose*.yml") if "node_modules" not in file.parts
             for service in yaml.safe_load(file.read_text())["services"].values() for port in service.get("ports", [])]
    for page in Path(ROOT, "README.md"), Path(ROOT, "deploy/README.md"), *Path(ROOT, "deploy/docs").glob("*.md"):
        ports += re.findall(r" -p '?(\S+)", " ".join(re.findall(r"docker run .*", page.read_text())))
    assert {re.sub(r"\$\{\w+:-(.*?)\}", r"\1", port).rsplit(":", 2)[0] for port in ports} == {"127.0.0.1", "[::1]"}


@pytest.mark.parametrize(("command", "variables", "addresses"), [
    *((command, {}, {"127.0.0.1", SECOND}) for command in COMPOSE_COMMANDS),
    (COMPOSE_COMMANDS[0], {"KVORUM_BIND": "127.0.0.3", "KVORUM_BIND_2": "127.0.0.2"}, {"127.0.0.3", "127.0.0.2"})])
def test_brokers_respond_on_exactly_the_published_addresses(command, variables, addresses):
    with project("deploy/docker-compose.yml", command=command) as compose:
        compose.env |= variables
        for name, port in zip(up(compose, ["kvorum-1", "kvorum-2", "kvorum-3"]), compose.ports, strict=True):
            assert {binding["HostIp"] for binding in inspect(name)["NetworkSettings"]["Ports"]["19092/tcp"]} == addresses
            for address in addresses:
                host = f"[{address}]" if ":" in address else address
                assert f"localhost:{port}" in output("kcat", "-b", f"{host}:{port}", "-L", "-m", "30")
        assert "3 of 3 nodes up" in compose.cli("status")[1]


@pytest.mark.parametrize(("variables", "first", "second"), [
    ({}, "127.0.0.1", "::1"), ({"KVORUM_HOST": "kafka.test"}, "0.0.0.0", "::"),
    ({"KVORUM_HOST": "kafka.test", "KVORUM_BIND": "127.0.0.3"}, "127.0.0.3", "::1")])
def test_the_secured_cluster_is_published_for_other_machines_only_on_request(tmp_path, variables, first, second):
    status, out, err = run(["env", f"KVORUM_SECRETS={tmp_path}", *map("=".join, variables.items()), "deploy/secure-cluster", "config"])
    assert status == 0, err
    ports = [port for port in yaml.safe_load(out)["services"]["kvorum-2"]["ports"] if "29092" in str(port)]
    addresses = {port["host_ip"] if isinstance(port, dict) else port.rsplit(":", 2)[0] for port in ports}
    assert addresses == ({first, second} if HAS_IPV6 else {first})
