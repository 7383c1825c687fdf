"""clang-tidy on the new C and C++ files. On a landing, its slow path analyzer runs only on a few of them."""
import os
import re
import subprocess
from concurrent.futures import ThreadPoolExecutor

import landing
import new_code

ANALYZED_CHANGED, ANALYZED_OTHERS = 10, 3


def analyzed_files(paths):
    if landing.PART in ("always", "smoke"):
        return []
    if landing.PART == "release" or new_code.NAMED:
        return paths
    in_turn = sorted(paths, key=landing.rank)
    return ([path for path in in_turn if path in landing.changed_files()][:ANALYZED_CHANGED] +
            [path for path in in_turn if path not in landing.changed_files()][:ANALYZED_OTHERS])


def check_file(build, path, analyze):
    r = subprocess.run(["clang-tidy", "-p", build, "--quiet", "--extra-arg=-Wno-unknown-warning-option",
                        *([] if analyze else ["--checks=-clang-analyzer-*"]), path], capture_output=True, text=True, check=False)
    found = [line.replace(os.getcwd() + "/", "") for line in r.stdout.split("\n") if re.search(r": (error|warning): ", line)]
    # One that cannot run has not found the file good.
    return found or ([] if r.returncode == 0 else [f"{path}: {(r.stderr or r.stdout).strip()[-200:]}"])


def check(build):
    new = new_code.new_files(".c", ".cc")
    analyzed = analyzed_files(new)
    chosen = analyzed if landing.PART == "turn" else new
    print(f"tidy: {len(chosen)} of {len(new)} files, {len(analyzed)} with the analyzer", flush=True)
    with ThreadPoolExecutor(os.cpu_count()) as pool:
        for found in pool.map(lambda path: check_file(build, path, path in analyzed), chosen):
            yield from found
