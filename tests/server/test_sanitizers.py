"""Three brokers under each sanitizer, and the unit programs of broker/server under ThreadSanitizer."""
import os
import subprocess
from pathlib import Path

import pytest
from exercise import Exercise, check_canary, reports, same_addresses
from needs import need
from programs import BUILD, KVORUM, ROOT

SANITIZERS = os.environ.get("SANITIZERS", "thread address").split()
UNITS = sorted(path.stem.removeprefix("test_") for path in (ROOT / "tests/unit/server").glob("test_*.c"))
UNIT_RUNS = [*(pytest.param(unit, 0, id=unit) for unit in UNITS),
             *((unit, 4) for unit in ("env_dial", "env_frames", "env_memory", "env_ranges"))]
PHASE_S = 8

pytestmark = pytest.mark.timeout(3600)  # a test may have to build first


def built(sanitizer, *targets):
    kind = {"thread": "tsan", "address": "asan"}[sanitizer]
    need(f"need_{kind}_build {' '.join(targets)}")
    return [f"{BUILD}-{kind}/{target}" for target in targets]


@pytest.mark.parametrize(("sanitizer", "phase_s"), [pytest.param(SANITIZERS[0], 0, id="short", marks=pytest.mark.smoke),
                                                    *(pytest.param(name, PHASE_S, id=name) for name in SANITIZERS)])
def test_three_brokers(bench, sanitizer, phase_s, tmp_path, note):
    bench.binary, canary = built(sanitizer, "broker/kvorum", "tests/server/canary")
    check_canary(canary, tmp_path)
    # libc resolves names for the admin command on a thread that ThreadSanitizer does not know.
    exercise = Exercise(bench, KVORUM if sanitizer == "thread" else bench.binary, os.environ.get("BUCKET"), phase_s)
    exercise.play()
    note(", ".join(f"{what} {count}" for what, count in sorted(exercise.crowd.counts.items())))


@pytest.mark.parametrize(("unit", "threads"), UNIT_RUNS if "thread" in SANITIZERS else [])
def test_unit_program(unit, threads, tmp_path):
    """ThreadSanitizer does not follow threads in forked children. A process that a second signal ends joins no threads."""
    variables = {"CK_FORK": "no", "KVORUM_TEST_THREADS": str(threads),
                 "TSAN_OPTIONS": f"halt_on_error=0 exitcode=66 report_thread_leaks=0 log_path={tmp_path}/report"}
    done = subprocess.run([*same_addresses(), *built("thread", f"tests/unit/server/test_server_{unit}")], env=os.environ | variables,
                          cwd=tmp_path, timeout=600, check=False)
    found = "".join(Path(path).read_text() for path in reports(tmp_path))
    assert done.returncode == 0 and not found, found[:6000]
