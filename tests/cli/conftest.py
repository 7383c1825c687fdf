"""Each test has a cluster of its own."""
import shlex
import socket

import pytest
from bench import Bench
from claims import free_ports
from programs import kvorum
from shell import Shell


class DefaultsBench(Bench):
    """The tests compare output with the broker's defaults."""

    def settings(self, more):
        return dict(more or {})


@pytest.fixture
def bench_class():
    return DefaultsBench


@pytest.fixture
def new_shell(bench):
    """new_shell(nodes, settings=None, start=True) returns a Shell on a new cluster."""
    def create(nodes, settings=None, start=True):
        shell = Shell(bench.cluster(nodes, {"group.initial.rebalance.delay.ms": 0, **(settings or {})}))
        bench.others.append(shell)
        if start:
            bench.start(shell.cluster)
        return shell
    return create


@pytest.fixture
def nobody():
    """An address that refuses connections."""
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        yield f"127.0.0.1:{closed.getsockname()[1]}"


@pytest.fixture
def registry():
    """The settings that give one broker a schema registry."""
    return {"kvorum.registry.listener": f"127.0.0.1:{free_ports(1)[0]}"}


@pytest.fixture
def run(tmp_path):
    """run(line, code=0) returns the output of kvorum in a new directory, which is also the home."""
    def type_line(line: str, code: int = 0) -> str:
        result = kvorum(*shlex.split(line), cwd=tmp_path, env={"HOME": str(tmp_path)}, umask=0)
        assert result.returncode == code, line + "\n" + result.stdout + result.stderr
        return result.stdout + result.stderr
    return type_line
