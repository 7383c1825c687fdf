"""The usual linter of each language, for the files that were added after the first release."""
import functools
import os
import re
import subprocess
import sys

import landing
from needs import PRELUDE

FIRST_RELEASE = "e1ff2496"
NAMED = os.environ.get("LINT_FILES", "").split()  # if there are any, only these are checked
OPENING_PRONOUN = re.compile(r'(?:^|\s)(/\*+|"""|//|#) ?(it|its|that|they|their|those)(?![\w-])', re.IGNORECASE)


class NoHistory(Exception):
    """In a source archive or a shallow clone, it is unknown which files are new."""


@functools.cache
def added_files():
    """Files that the first release did not have. A file that was only moved is not new."""
    if not os.path.exists(".git") or not landing.git("rev-parse", FIRST_RELEASE + "^{commit}"):
        raise NoHistory("only a clone with the whole history shows which files are new")
    added = subprocess.check_output(["git", "diff", "--name-only", "--diff-filter=A", "-M", "-l0", FIRST_RELEASE], text=True)
    untracked = subprocess.check_output(["git", "ls-files", "-o", "--exclude-standard"], text=True)
    return sorted(f for f in (added + untracked).splitlines() if os.path.isfile(f) and "/corpus/" not in f)


def new_files(*endings):
    return [f for f in added_files() if f.endswith(endings) and (f in NAMED or not NAMED)]


def shell(script):
    """A command that has the functions of tests/lib.sh, to install its tool."""
    return ["bash", "-euc", PRELUDE + script, "-"]


def scripts(suffix, interpreters):
    def matches(path):
        with open(path, "rb") as f:
            first = f.readline(200).rstrip()
        return path.endswith(suffix) or (first.startswith(b"#!") and first.endswith(interpreters))
    return [f for f in new_files("") if matches(f)]


def findings(command, paths):
    if not paths:
        return
    result = subprocess.run([*command, *paths], capture_output=True, text=True, check=False)
    if result.returncode != 0:
        yield from (result.stdout + result.stderr).splitlines() or [f"exit status {result.returncode}"]


def comments():
    """A comment names its subject, instead of beginning with a pronoun."""
    for path in new_files(".c", ".cc", ".h", ".hh", ".proto", ".py", ".sh"):
        with open(path, encoding="utf-8") as f:
            lines = f.read().splitlines()
        for number, (previous, line) in enumerate(zip(["", *lines], lines, strict=False), 1):
            found = OPENING_PRONOUN.search(line)
            continues = found and found[1] in ("//", "#") and all(text.lstrip().startswith(found[1]) for text in (previous, line))
            if found and not continues:
                yield f'{path}:{number}: name the subject instead of beginning the comment with "{found[2]}"'


def ruff():
    yield from findings([sys.executable, "-m", "ruff", "check", "--no-cache", "--output-format=concise"],
                        scripts(".py", b"python3"))


def mypy(build):
    yield from findings([sys.executable, "-m", "mypy", "--strict", "--scripts-are-modules", f"--cache-dir={build}/mypy"],
                        [f for f in scripts(".py", b"python3") if not f.startswith("tests/")])


def shellcheck():
    yield from findings(["shellcheck", "--external-sources", "--format=gcc"], scripts(".sh", (b"bash", b"/sh", b" sh")))


def go():
    sources = new_files(".go")
    yield from findings(shell('need_go; ! gofmt -l "$@" | sed "s/$/: run gofmt -w/" | grep .'), sources)
    packages = sorted({os.path.dirname(f) for f in sources}, key=landing.rank)
    if landing.PART == "landing":  # go vet first compiles a package's libraries, so unchanged packages take turns
        changed = {os.path.dirname(f) for f in landing.changed_files()}
        packages = [package for package in packages if package in changed or package == packages[0]]
    for package in packages:
        yield from findings(shell('need_go; go vet -C "$1" .'), [package])


def eslint():
    # The config must lie beside the packages that it imports.
    yield from findings(shell("""need_node; npm_packages tests/lint "$BUILD/eslint"; cp tests/lint/eslint.config.js "$BUILD/eslint"
        "$BUILD/eslint/node_modules/.bin/eslint" --config "$BUILD/eslint/eslint.config.js" --max-warnings=0 "$@" """),
                        new_files(".js", ".mjs", ".cjs", ".ts"))


def java():
    sources = new_files(".java")
    yield from findings(shell('need_packages checkstyle; checkstyle -c tests/lint/checkstyle.xml "$@"'), sources)
    for example in sorted({os.path.dirname(f) for f in sources if not f.startswith("tests/")}):
        yield from findings(["tests/ecosystem/setup"], [example])  # compiles it, which checks its types
