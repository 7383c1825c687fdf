"""The tutorial's commands, in one shell, against the output that the page shows."""

import json
import re
import shlex
import subprocess
from pathlib import Path
from urllib.request import urlopen

import pytest
from programs import BUILD, ROOT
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
