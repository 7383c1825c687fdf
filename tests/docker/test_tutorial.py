"""The commands of the tutorial and of the README, in one shell, against the output that the page shows."""

import json
import re
import shlex
import subprocess
from contextlib import contextmanager
from pathlib import Path
from urllib.request import urlopen

import pytest
from load import wait_until
from programs import BUILD, ROOT
from setup_tools import project

END = "end of the command, status "


def steps(path="deploy/docs/tutorial.md"):
    """Each command, with the lines below it."""
    page = Path(ROOT, path).read_text()
    return re.findall(r"^    \$ (.*)\n((?:    [^$].*\n)*)", page, re.MULTILINE)


def enter(shell, command):
    print(f"{{ {command}; }} </dev/null; echo {END}$?", file=shell.stdin, flush=True)
    out = ""
    for line in shell.stdout:
        if line.startswith(END):
            assert line == f"{END}0\n", f"{command}\n{out}"
            return out
        out += line
    raise AssertionError(f"the shell ended in {command}")


def leader_in(description):
    rows = [line.split() for line in description.splitlines()]
    header = next(row for row in rows if "LEADER" in row and "ISR" in row)
    return int(rows[rows.index(header) + 1][header.index("LEADER")])


@contextmanager
def terminal(compose, directory):
    """Gives a function that runs a page's command on this project, and returns its output."""
    (directory / "deploy").symlink_to(Path(ROOT, "deploy"))
    env = dict(compose.env, COMPOSE_PROJECT_NAME=compose.project, KVORUM_BOOTSTRAP=compose.bootstrap())
    program = shlex.join(compose.command[: compose.command.index("-p")])
    with subprocess.Popen(["bash", "-O", "expand_aliases"], cwd=directory, env=env, text=True,
                          stdin=subprocess.PIPE, stdout=subprocess.PIPE) as shell:
        # The suite has built the image.
        yield lambda command: enter(shell, command.replace("docker compose", program).replace(" --build", ""))


def has_line(out, shown):
    return re.search(".*".join(map(re.escape, shown.strip().split("…"))), out)


def shows_the_failover(status):
    """The controller, the times and the sizes differ from run to run."""
    return all(has_line(status, line) for line in (
        "DEGRADED  2 of 3 nodes up", "partitions with a leader: 6/6 … (quorum 2/3, can lose 0 more)", "2 DOWN … kvorum-2:9092"))


def test_the_readme(tmp_path):
    *before, (status, shown) = steps("README.md")
    assert shows_the_failover(shown)
    with project("deploy/docker-compose.yml") as compose, terminal(compose, tmp_path) as run:
        outputs = [(run(command).strip(), shown.strip()) for command, shown in before]
        assert [pair for pair in outputs if pair[1]] == [("1000", "1000")]
        wait_until("the README's status", lambda: run(status), pause=1, accept=shows_the_failover)


@pytest.mark.smoke
def test_the_tutorial(tmp_path):
    with project("deploy/docker-compose.yml") as compose, terminal(compose, tmp_path) as run:
        leader, compared = None, 0
        for command, shown in steps():
            out = run(command.replace("LEADER=1", f"LEADER={leader}"))
            for line in shown.splitlines():
                assert has_line(out, line), f"{command}\n{out}"
                compared += 1
            if "topic describe" in command:
                leader = leader_in(out)
                report = json.loads(compose.cli("doctor", "-o", "json", "--timeout", "60s")[1])
                assert {check["check"] for check in report["checks"] if check["result"] == "failed"} >= {
                    "tls", "logins", "nodes", "acls", "console", "auto-create", "backups"}
            if "DEGRADED" in shown:
                assert re.search(rf"^ +{leader} DOWN", out, re.MULTILINE), out
                with urlopen(f"http://localhost:{compose.http_ports[leader % 3]}/api/v1/status", timeout=30) as response:
                    assert json.load(response)["verdict"] == "degraded"
        assert compared >= 9
        assert not compose.name(1)


@pytest.mark.long
@pytest.mark.parametrize("shell", ["bash", "powershell"])
def test_the_alias_reads_files_and_keeps_a_profile(shell, tmp_path):
    """In a clone with the line ends of Git for Windows, and a space in its path."""
    clone = tmp_path / "my clone"
    subprocess.run(["git", "clone", "-qc", "core.autocrlf=true", ROOT, clone], check=True)
    assert not [path for path in clone.glob("deploy/image/*") if b"\r" in path.read_bytes()]
    if shell == "bash":
        command = ["bash", "-e", "-O", "expand_aliases"]
        lines = [line for line, _ in steps() if line.startswith(("export", "alias"))]
    else:
        subprocess.run([ROOT / "tests/conda/install", BUILD / "docker/powershell", "powershell"], check=True)
        command = ["env", f"DOTNET_ROOT={BUILD}/docker/powershell/lib/dotnet", "POWERSHELL_TELEMETRY_OPTOUT=1", "POWERSHELL_UPDATECHECK=Off",
                   "DOTNET_SYSTEM_GLOBALIZATION_INVARIANT=1", BUILD / "docker/powershell/bin/pwsh"]
        lines = ["$ErrorActionPreference = 'Stop'; $PSNativeCommandUseErrorActionPreference = $true",
                 *re.findall(r"```powershell\n(.*?)```", Path(ROOT, "deploy/docs/tutorial.md").read_text(), re.DOTALL)]
        clone.chmod(0o777)  # as Docker Desktop shows a Windows folder
    lines += ["docker compose up -d", "kvorum health --wait --timeout 2m", "kvorum topic create notes -p 1 --timeout 1m",
              "kvorum export > cluster.yaml", "kvorum apply cluster.yaml", "kvorum profile create mine -b 'kvorum-2:9092,kvorum-3:9092'",
              "echo piped | kvorum produce notes --timeout 1m", "kvorum consume notes -e --profile mine --timeout 1m"]
    with project("deploy/docker-compose.yml") as compose:
        script = tmp_path / "script.ps1"
        script.write_text("\n".join(lines).replace("docker compose", shlex.join(compose.command[: compose.command.index("-p")])))
        out = subprocess.check_output([*command, script], cwd=clone, env=dict(compose.env, COMPOSE_PROJECT_NAME=compose.project),
                                      stdin=subprocess.DEVNULL, text=True)
    assert out.endswith("piped\n") and "notes" in (clone / "cluster.yaml").read_text()
