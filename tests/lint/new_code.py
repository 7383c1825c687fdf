"""ruff, mypy, shellcheck, gofmt and go vet for the files that were added after the first release."""
import os
import subprocess
import sys

FIRST_RELEASE = "e1ff2496"


def new_files():
    """Files that the first release did not have. A file that was only moved is not new."""
    added = subprocess.check_output(["git", "diff", "--name-only", "--diff-filter=A", "-M", "-l0", FIRST_RELEASE], text=True)
    untracked = subprocess.check_output(["git", "ls-files", "-o", "--exclude-standard"], text=True)
    return sorted(f for f in (added + untracked).splitlines() if os.path.isfile(f) and "/corpus/" not in f)


def scripts(suffix, interpreters):
    def matches(path):
        with open(path, "rb") as f:
            first = f.readline(200).rstrip()
        return path.endswith(suffix) or (first.startswith(b"#!") and first.endswith(interpreters))
    return [f for f in new_files() if matches(f)]


def findings(command, paths):
    if not paths:
        return
    result = subprocess.run([*command, *paths], capture_output=True, text=True, check=False)
    if result.returncode != 0:
        yield from (result.stdout + result.stderr).splitlines() or [f"exit status {result.returncode}"]


def ruff():
    yield from findings([sys.executable, "-m", "ruff", "check", "--no-cache", "--output-format=concise"],
                        scripts(".py", b"python3"))


def mypy(build):
    yield from findings([sys.executable, "-m", "mypy", "--strict", "--scripts-are-modules", f"--cache-dir={build}/mypy"],
                        [f for f in scripts(".py", b"python3") if not f.startswith("tests/")])


def shellcheck():
    yield from findings(["shellcheck", "--external-sources", "--format=gcc"], scripts(".sh", (b"bash", b"/sh", b" sh")))


def go():
    sources = [f for f in new_files() if f.endswith(".go")]
    if sources:
        for path in subprocess.run(["gofmt", "-l", *sources], stdout=subprocess.PIPE, text=True, check=False).stdout.splitlines():
            yield f"{path}: run gofmt -w"
    for package in sorted({os.path.dirname(f) for f in sources}):
        yield from findings(["go", "vet", "-C", package], ["."])
