"""Run deploy/quickstart as a new user does: a full run, bad arguments, and a system without apt."""

import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest
from programs import BUILD, ROOT

pytestmark = pytest.mark.named("quickstart")


def quickstart(*args, wrap=(), **env):
    command = [*wrap, ROOT / "deploy/quickstart", *args]
    return subprocess.run(command, env=os.environ | env, capture_output=True, text=True, check=False)


def test_loses_nothing_and_keeps_client_logs_off_the_terminal(note):
    # The quickstart runs ninja, so it needs the lock that other suites take to build.
    result = quickstart("--rounds", os.environ.get("ROUNDS", "3"), wrap=["flock", "--close", BUILD])
    note(result.stdout)
    assert (result.returncode, result.stderr) == (0, "")
    assert result.stdout.endswith("lost           0\nduplicated     0\nreordered      0\n")
    assert "rdkafka#" in (BUILD / "quickstart-client.log").read_text()


@pytest.mark.smoke
def test_without_apt_names_exactly_what_is_missing(tmp_path):
    # One folder serves as PATH and as pkg-config's search path.
    for program in ("bash", "c++", "cat", "cc", "dirname", "meson", "pkg-config", "protoc-c", "sort"):
        (tmp_path / program).symlink_to(shutil.which(program))
    (tmp_path / "python3").symlink_to(sys.executable)
    search_path = subprocess.check_output(["pkg-config", "--variable=pc_path", "pkg-config"], text=True)
    for folder in search_path.strip().split(":"):
        for file in Path(folder).glob("*.pc"):
            if file.exists() and file.stem not in ("jansson", "rdkafka"):
                shutil.copy(file, tmp_path)
    result = quickstart(PATH=str(tmp_path), PKG_CONFIG_LIBDIR=str(tmp_path), PKG_CONFIG_PATH="", CC="cc", CXX="c++")
    assert result.returncode == 2, result.stderr
    named = [line.strip() for line in result.stderr.splitlines() if line.startswith("  ")]
    assert named == ["ninja", "jansson", "librdkafka"]


@pytest.mark.smoke
def test_bad_arguments_are_reported_before_the_build(tmp_path):
    for args in (["--rounds", "many"], ["--rounds", "-1"], ["--file", tmp_path / "absent"]):
        result = quickstart(*args, BUILD=str(tmp_path / "build"))
        assert result.returncode == 2
        assert args[0] in result.stderr.splitlines()[-1]
        assert list(tmp_path.iterdir()) == []
