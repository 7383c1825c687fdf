"""The tutorial's commands, in one shell, against the output that the page shows."""

import json
import re
import shlex
import subprocess
from pathlib import Path
from urllib.request import urlopen

import pytest
from programs import ROOT
from setup_tools import project

END = "end of the command, status "


def steps():
    """Each command, with the lines below it."""
    page = Path(ROOT, "deploy/docs/tutorial.md").read_text()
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


@pytest.mark.smoke
def test_the_tutorial(tmp_path):
    (tmp_path / "deploy").symlink_to(Path(ROOT, "deploy"))
    with project("deploy/docker-compose.yml") as compose:
        env = dict(compose.env, COMPOSE_PROJECT_NAME=compose.project, KVORUM_BOOTSTRAP=compose.bootstrap())
        program = shlex.join(compose.command[: compose.command.index("-p")])
        leader, compared = None, 0
        with subprocess.Popen(["bash", "-O", "expand_aliases"], cwd=tmp_path, env=env, text=True,
                              stdin=subprocess.PIPE, stdout=subprocess.PIPE) as shell:
            for command, shown in steps():
                # The suite has built the image.
                typed = command.replace("docker compose", program).replace(" --build", "")
                out = enter(shell, typed.replace("LEADER=1", f"LEADER={leader}"))
                for line in shown.splitlines():
                    assert re.search(".*".join(map(re.escape, line.strip().split("…"))), out), f"{command}\n{out}"
                    compared += 1
                if "topic describe" in command:
                    leader = leader_in(out)
                if "DEGRADED" in shown:
                    assert re.search(rf"^ +{leader} DOWN", out, re.MULTILINE), out
                    with urlopen(f"http://localhost:{compose.http_ports[leader % 3]}/api/v1/status", timeout=30) as response:
                        assert json.load(response)["verdict"] == "degraded"
        assert compared >= 9
        assert not compose.name(1)
