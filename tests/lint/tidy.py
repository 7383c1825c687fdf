"""clang-tidy on changed and on new C files.

A file has changed if it differs from LINT_BASE (default: where the branch left main; on main, the last commit but one). It is new if the
first release did not have it. The slow path analyzer runs on changed files, and on a ninth of the others, by the day of the commit.

With PART, the time is bounded: the smoke part is the files with the most added lines, and all others are the rest."""
import json
import os
import re
import subprocess
import zlib
from concurrent.futures import ThreadPoolExecutor

import new_code

OLD_FILES_MAX = 40
SMOKE_FILES = 40
SMOKE_ANALYZED = 10
ANALYZER_TURNS = 9


def git(*words):
    r = subprocess.run(["git", *words], capture_output=True, text=True, check=False)
    return r.stdout.strip() if r.returncode == 0 else ""


def base_commit():
    head = git("rev-parse", "HEAD")
    for base in (os.environ.get("LINT_BASE"), git("merge-base", "HEAD", "origin/main"), git("merge-base", "HEAD", "main"), "HEAD~1"):
        if base and git("rev-parse", base + "^{commit}") not in ("", head):
            return base
    return head


def changed_files(base):
    """Those with the most added lines first. A file that was only moved has not changed."""
    counts = re.findall(r"(\d+)\t(\d+)\t(?:\0[^\0]+\0)?([^\0]+)", git("diff", "--numstat", "-z", "-M", "-l0", base))
    counts.sort(key=lambda count: -int(count[0]))
    return git("ls-files", "-o", "--exclude-standard").splitlines() + [path for *lines, path in counts if lines != ["0", "0"]]


def choose(changed, new, part):
    """Each file to check -> whether the analyzer runs on it."""
    day = int(git("log", "-1", "--format=%ct")) // 86400
    smoke = changed[:SMOKE_FILES] if part else changed
    chosen = {path: not part or rank < SMOKE_ANALYZED for rank, path in enumerate(smoke)}
    if part != "smoke":
        share, shares = map(int, (part or "0/1").split("/"))
        for path in sorted({*new, *changed} - set(smoke)):
            turn, its_share = divmod(zlib.crc32(path.encode()), shares)
            if its_share == share:
                chosen[path] = (turn + day // shares) % ANALYZER_TURNS == 0
    return chosen


def check_file(build, path, analyze):
    r = subprocess.run(["clang-tidy", "-p", build, "--quiet", "--extra-arg=-Wno-unknown-warning-option",
                        *([] if analyze else ["--checks=-clang-analyzer-*"]), path], capture_output=True, text=True, check=False)
    found = [line.replace(os.getcwd() + "/", "") for line in r.stdout.split("\n") if re.search(r": (error|warning): ", line)]
    # One that cannot run has not found the file good.
    return found or ([] if r.returncode == 0 else [f"{path}: {(r.stderr or r.stdout).strip()[-200:]}"])


def check(build):
    with open(os.path.join(build, "compile_commands.json"), encoding="utf-8") as f:
        compiled = {os.path.relpath(os.path.join(c["directory"], c["file"])) for c in json.load(f)}
    base = base_commit()
    new = {path for path in new_code.new_files() if path.endswith((".c", ".cc"))}
    changed = [path for path in changed_files(base) if path in new or path in compiled]
    old = [path for path in changed if path not in new][:OLD_FILES_MAX]
    chosen = choose([path for path in changed if path in new or path in old], new, os.environ.get("PART"))
    print(f"tidy: {len(chosen)} files, {sum(chosen.values())} with the analyzer; "
          f"{len(chosen.keys() & changed)} of the {len(changed)} that changed since {base[:12]}", flush=True)
    with ThreadPoolExecutor(os.cpu_count()) as pool:
        for found in pool.map(lambda path: check_file(build, path, chosen[path]), chosen):
            yield from found
