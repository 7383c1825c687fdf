"""clang-tidy on the new C and C++ files. A landing checks all changed files and others in turn, and analyzes the paths of a few."""
import json
import os
import pathlib
import re
import subprocess
import tempfile
from concurrent.futures import ThreadPoolExecutor

import landing
import new_code
from compile_commands import compile_commands

ANALYZED_CHANGED, ANALYZED_OTHERS = 10, 3
UNCHANGED_IN_TURN = 200  # unchanged files per run; a finding in one of them can only come from a header
FILES_PER_RUN = 25  # starting clang-tidy and reading the compilation database take half as long as checking a file
ONLY_FOR_CPP = ["-bugprone-dangling-handle", "-bugprone-sizeof-container"]  # these checks look for C++ library classes, which is slow in C files too


def analyzed_files(paths):
    if landing.PART in ("always", "smoke"):
        return []
    if landing.PART == "release" or new_code.NAMED:
        return paths
    in_turn = sorted(paths, key=landing.rank)
    return ([path for path in in_turn if path in landing.changed_files()][:ANALYZED_CHANGED] +
            [path for path in in_turn if path not in landing.changed_files()][:ANALYZED_OTHERS])


def plainly_checked(paths):
    if landing.PART == "turn":
        return []
    if landing.PART != "landing":
        return paths
    unchanged = sorted((path for path in paths if path not in landing.changed_files()), key=landing.rank)
    return [path for path in paths if path in landing.changed_files()] + unchanged[:UNCHANGED_IN_TURN]


def check_files(database, paths, analyze):
    left_out = [] if analyze else ["-clang-analyzer-*"]
    if all(path.endswith(".c") for path in paths):
        left_out += ONLY_FOR_CPP
    r = subprocess.run([f"clang-tidy-{os.environ['CLANG']}", "-p", database, "--quiet", "--extra-arg=-Wno-unknown-warning-option",
                        "--extra-arg=-Wno-ignored-optimization-argument",
                        "--extra-arg=-Wno-deprecated-declarations",  # Debian's libstdc++ has some; the build checks ours
                        "--checks=" + ",".join(left_out), *paths], capture_output=True, text=True, check=False)
    found = [line.replace(os.getcwd() + "/", "") for line in r.stdout.split("\n") if re.search(r": (error|warning): ", line)]
    # One that cannot run has not found the files good.
    return found or ([] if r.returncode == 0 else [f"{' '.join(paths)}: {(r.stderr or r.stdout).strip()[-200:]}"])


def check(build):
    new = new_code.new_files(".c", ".cc")
    analyzed = analyzed_files(new)
    others = plainly_checked([path for path in new if path not in analyzed])
    # A line that begins with the rule's name would be taken for a finding.
    print(f"clang-tidy checks {len(analyzed) + len(others)} of {len(new)} files, {len(analyzed)} with the analyzer", flush=True)
    # The analyzer keeps state from one file to the next, and then reports false errors, so it gets one file at a time.
    runs = [([path], True) for path in analyzed] + [([path], False) for path in others if not path.endswith(".c")]
    in_c = [path for path in others if path.endswith(".c")]
    runs += [(in_c[i:i + FILES_PER_RUN], False) for i in range(0, len(in_c), FILES_PER_RUN)]
    with tempfile.TemporaryDirectory() as database, ThreadPoolExecutor(os.cpu_count()) as pool:
        pathlib.Path(database, "compile_commands.json").write_text(json.dumps(compile_commands(build)), encoding="utf-8")
        for found in pool.map(lambda run: check_files(database, *run), runs):
            yield from found
