"""The recovery from a lost majority with deploy/docker-compose.yml."""

from containers import run
from setup_tools import (
    inspect,
    kvorum,
    logs,
    output,
    project,
    up,
    wait_ready,
    wait_until,
)

SERVICES = ["kvorum-1", "kvorum-2", "kvorum-3"]


def test_a_lost_majority_is_recovered() -> None:
    with project("deploy/docker-compose.yml") as compose:
        one, two, three = up(compose, SERVICES)
        kvorum(one, "health", "--wait", "--timeout", "60s")
        kvorum(one, "topic", "create", "orders", "--config", "min.insync.replicas=3", "--timeout", "30s")
        kvorum(one, "produce", "orders", "--timeout", "30s", stdin="one\ntwo\n")
        status, out, err = compose("run", "--rm", "-T", "kvorum-1", "quorum", "recover", "--yes")
        assert status == 1, out + err
        assert "a running node" in out + err

        output("docker", "kill", one, two, three)
        output("docker", "rm", three)
        output("docker", "volume", "rm", f"{compose.project}_kvorum-3")
        compose.must("run", "--rm", "-T", "kvorum-1", "quorum", "recover", "--yes")
        output("docker", "start", one)
        wait_ready(one)
        compose.must("up", "-d", "kvorum-3")
        wait_ready(compose.container("kvorum-3"))

        output("docker", "start", two)
        wait_until(lambda: inspect(two)["State"]["ExitCode"] == 2, lambda: logs(two))
        compose.must("run", "--rm", "-T", "kvorum-2", "quorum", "rejoin", "--yes")
        output("docker", "start", two)
        wait_ready(two)

        kvorum(one, "leader", "elect", "--unclean", "--all", "--yes", "--timeout", "30s")
        kvorum(one, "quorum", "add", "2", "3", "--yes", "--timeout", "30s")
        kvorum(one, "health", "--wait", "--timeout", "60s")
        assert run(["docker", "exec", two, "kvorum", "consume", "orders", "-e", "--timeout", "30s"])[1].split() == ["one", "two"]
