"""tests/one finds the test that its arguments name, and the output of tests/run ends with the failures. Nothing is built here."""
import json
import os
import re
import shutil
import subprocess
from pathlib import Path

import failures
import find_test
import pytest
from programs import ROOT

BUILD = Path(os.environ.get("BUILD", ROOT / "build"))
ACKS = "tests/unit/replica/test_acks.c"
CASE = "acks_1__waits_when_nobody_copies"


def one(*words: str, cwd: Path = ROOT) -> subprocess.CompletedProcess[str]:
    return subprocess.run([ROOT / "tests/one", "--dry-run", *words], cwd=cwd, env=os.environ | {"NO_BUILD": "1", "BUILD": str(BUILD)},
                          capture_output=True, text=True, check=False)


def test_one_takes_each_notation() -> None:
    for words, address in [
        ([ACKS], ACKS), (["replica/acks"], ACKS), (["replica_acks"], ACKS), (["test_acks.c"], ACKS), (["kvorum:replica_acks"], ACKS),
        ([CASE], f"{ACKS} {CASE}"), ([ACKS, CASE], f"{ACKS} {CASE}"), ([f"replica/acks {CASE}"], f"{ACKS} {CASE}"),
        (["crash/log"], "tests/crash/test_log.c"), (["api_reference"], "kvorum:api_reference"), (["7"], "7"),
        (["raft/leader-killed.txt"], "tests/transcript/raft/leader-killed.txt"), (["cluster", "no-quorum"], "cluster no-quorum"),
        (["one_takes_each_notation"], "tests/cli/test_scripts.py test_one_takes_each_notation"),
        (["tests/cli/test_scripts.py::test_one_takes_each_notation"], "tests/cli/test_scripts.py::test_one_takes_each_notation"),
    ]:
        assert [run.address for run in find_test.find(BUILD, words)] == [address], words
    assert len(find_test.find(BUILD, ["tests/unit/replica"])) == len(list(ROOT.glob("tests/unit/replica/test_*.c")))


def test_one_says_what_it_builds_and_runs() -> None:
    done = one("test_acks.c", CASE, cwd=ROOT / "tests/unit/replica")
    assert done.returncode == 0
    assert re.fullmatch(rf"Building: tests/unit/replica/test_replica_acks .*\nRunning: CK_RUN_CASE={CASE} \S+/test_replica_acks\n", done.stderr)


def test_one_refuses_an_ambiguous_or_unknown_name() -> None:
    done = one("test_acks")
    choices = re.findall(r"(?m)^  tests/one (.*)", done.stderr)
    assert done.returncode == 1 and ACKS in choices and len(choices) > 1 and "Building" not in done.stderr
    for choice in choices:
        assert [run.address for run in find_test.find(BUILD, choice.split())] == [choice]
    for words in (["nowhere"], [ACKS, "nowhere"], ["replica/nowhere"], ["broker/main.c"], ["raft/nowhere.txt"], [""]):
        with pytest.raises(find_test.NotOneTest):
            find_test.find(BUILD, words)


def last_lines(root: Path, outputs: dict[str, str]) -> str:
    """The last 40 lines of a copy of tests/run, whose suites only print these outputs."""
    for name in ("run", "lib.sh", "harness/failures.py", "harness/find_test.py"):
        (root / "tests" / name).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(ROOT / "tests" / name, root / "tests" / name)
    (root / "tests/suites").mkdir()
    for suite, output in outputs.items():
        script = root / "tests/suites" / suite
        script.write_text(f"#!/bin/sh\ncat <<'END'\n{output}\nEND\n")
        script.chmod(0o755)
    done = subprocess.run([root / "tests/run", *outputs], env={"PATH": os.environ["PATH"], "NO_BUILD": "1", "PART": "landing"},
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
    assert done.returncode == 1, done.stdout
    return "\n".join(done.stdout.splitlines()[-40:])


def process_failures(count: int) -> str:
    return "".join(f"failed: x.py::test_{n}: Timeout: a leader\nto repeat: tests/x/run {n}\n" for n in range(count)) + f"0 passed, {count} failed"


def test_a_failed_run_ends_with_each_failure(tmp_path: Path) -> None:
    noise = "ERROR: noise\n" * 100
    expected = {
        "sim": ("FAILED seed 7: P3 violated", "seed 7: P3 violated", "tests/one 7"),
        "lint": ("links: a page: no such file\nlinks: 1 findings", "links: 1 findings; the first: a page: no such file", "tests/suites/lint links"),
        "fuzz": ("fuzz_jwt failed (status 1)\n==1==ERROR: AddressSanitizer: SEGV\nfuzz_jwt: failed",
                 "fuzz_jwt: (status 1): ==1==ERROR: AddressSanitizer: SEGV", "FUZZ_TARGETS=jwt PART=landing tests/run fuzz"),
        "mutants": ("elect-unclean P1 - none ALIVE", "elect-unclean: no test detects this mutant", "tests/sim/run --mutants elect-unclean"),
        "coverage": ("FAIL seed 3\na.c:1: runtime error: overflow\n#0 main", "seed 3: a.c:1: runtime error: overflow", "tests/one --asan 3"),
        "unit": ("failed: the build in b: a.c:1: error: no", "the build in b: a.c:1: error: no", "PART=landing tests/run unit"),
    }
    outputs = {suite: f"{noise}{output}\n0 passed, 1 failed" for suite, (output, _, _) in expected.items()}
    outputs |= {f"good{n}": "1 passed, 0 failed" for n in range(8)}
    end = last_lines(tmp_path, {"cli": noise + process_failures(2), "tour": "E: Unable to locate package x", **outputs})
    for suite, (_, failure, command) in expected.items():
        assert f"FAILED {suite}: {failure}\n    to repeat: {command}\n" in end
    assert "FAILED cli: x.py::test_1: Timeout: a leader\n    to repeat: tests/x/run 1\n" in end
    assert "FAILED tour: the suite: E: Unable to locate package x\n    to repeat: PART=landing tests/run tour\n" in end
    assert end.endswith("\n8 passed, 9 failed")


@pytest.mark.parametrize(("count", "shown"), [(38, 39), (100, 38)])
def test_many_failures_do_not_hide_a_suite(tmp_path: Path, count: int, shown: int) -> None:
    end = last_lines(tmp_path, {"sim": "FAILED seed 7: P3 violated\n0 passed, 1 failed", "cli": process_failures(count)})
    assert len(re.findall(r"(?m)^FAILED .* to repeat: ", end)) == shown and "seed 7" in end
    assert ("63 more failures are above this line." in end) == (count == 100)


def test_mesons_failures_have_their_commands(tmp_path: Path) -> None:
    (tmp_path / "meson-info").symlink_to(BUILD.resolve() / "meson-info")
    (tmp_path / "meson-logs").mkdir()
    results = [("replica_isr", "OK", "", ""),
               ("replica_acks", "FAIL", f"../{ACKS}:9:E:{CASE}:{CASE}:0: Received signal 6", "start\nevent=assertion_failed x\nend"),
               ("raft_transcripts", "FAIL", "", "/b/../tests/transcript/raft/leader-killed.txt:4: another story; got from here on:"),
               ("seed_521", "FAIL", "FAILED seed 521: P3 violated", ""), ("evidence", "TIMEOUT", "", "")]
    (tmp_path / "meson-logs/unit.json").write_text("".join(
        json.dumps({"name": f"kvorum:unit / {name}", "result": result, "stdout": out, "stderr": err, "duration": 300, "returncode": 1}) + "\n"
        for name, result, out, err in results))
    assert [(failure.error, failure.command) for failure in failures.of_meson(tmp_path, "unit")] == [
        ("test_acks.c:9: Received signal 6; event=assertion_failed x", f"tests/one {ACKS} {CASE}"),
        ("line 4: the output differs", "tests/one tests/transcript/raft/leader-killed.txt"),
        ("P3 violated", "tests/one 521"), ("timed out after 300 s: no output", "tests/one kvorum:evidence")]
