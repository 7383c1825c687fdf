"""The harness repeats a test that only timed out, and no other."""
import os
import re
import subprocess
import sys

import pytest
from programs import ROOT

FIXTURES = '''
import pathlib, subprocess, brokers, pytest

@pytest.fixture
def again(request):
    mark = pathlib.Path(request.node.originalname)
    yield mark.exists()
    mark.touch()

@pytest.fixture
def bad_end(again):
    yield
    assert again

@pytest.fixture
def crash(again):
    brokers.started.append(subprocess.Popen(["sh", "-c", "" if again else "ulimit -c 0; kill -ABRT $$"]))
    brokers.started[-1].wait()
    yield
    brokers.started.clear()

@pytest.fixture(scope="module")
def late_start():
    ready = pathlib.Path("started").exists()
    pathlib.Path("started").touch()
    if not ready: raise TimeoutError
'''
SAMPLES = '''
import pathlib, pytest
from load import wait_until

@pytest.mark.xdist_group("group")
def test_late(again): wait_until("a leader", lambda: again, 0)
def test_late_start(late_start): pass
def test_never(): wait_until("a leader", lambda: False, 0)
def test_wrong(again): assert again
def test_lost(again): wait_until("all records", lambda: again, 0)
def test_bad_end(again, bad_end): wait_until("a leader", lambda: again, 0)
def test_crash(again, crash): wait_until("a leader", lambda: again, 0)
@pytest.mark.alone
def test_late_alone(again): wait_until("a leader", lambda: again, 0)
@pytest.mark.after_all
def test_last(tmp_path): assert pathlib.Path("test_late_alone").exists()
'''


@pytest.mark.parametrize("workers", [0, 1])
def test_only_timeouts_are_repeated(tmp_path, workers):
    (tmp_path / "suite").mkdir()
    (tmp_path / "suite/test_samples.py").write_text(SAMPLES)
    (tmp_path / "suite/conftest.py").write_text(FIXTURES)
    done = subprocess.run([sys.executable, "-m", "pytest", "-c", ROOT / "tests/pytest.ini", "--rootdir=.", f"-n{workers}", "suite"],
                          cwd=tmp_path, env=os.environ | {"PART": "always", "LAYOUT": ""}, capture_output=True, text=True, check=False)

    def named(prefix):
        return set(re.findall(rf"(?m)^{prefix}: .*::test_(\w+)", done.stdout))
    assert named("repeated after a timeout") == {"late", "late_start", "late_alone", "never"}, done.stdout + done.stderr
    assert named("to repeat") == {"never", "wrong", "lost", "bad_end", "crash"}
    errors = dict(re.findall(r"(?m)^failed: \S+::test_(\w+): (.*)", done.stdout))
    assert set(errors) == named("to repeat") and errors["wrong"] == "assert False" and "all records" in errors["lost"]
    assert done.returncode == 1 and done.stdout.endswith("process tests: 9 of 9\n4 passed, 5 failed, 0 skipped\n")
