"""Which tests a landing runs: all cheap ones, and those of tests/costly.txt whose turn it is (tests/README.md).

    landing.py plan                 prints the groups whose turn it is
    landing.py suites               prints their suites
    landing.py filter SUITE SMOKE   prints the lines of standard input that PART selects; see in_part of tests/lib.sh"""
import functools
import hashlib
import os
import re
import subprocess
import sys
from dataclasses import dataclass
from fnmatch import fnmatchcase
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
PART = os.environ.get("PART", "")
LANDING_PARTS = ("always", "turn", "landing")
BUDGET_S = int(os.environ.get("BUDGET", "240"))
SERIES_S = 3 * 3600  # commits land in series, so those of the last hours count as one change


@dataclass(frozen=True)
class Group:
    """A row of costly.txt."""
    suite: str
    patterns: tuple[str, ...]
    count: int
    seconds: int
    folders: tuple[str, ...]

    def __str__(self) -> str:
        return f"{self.suite} {','.join(self.patterns)}"

    def has_changed(self) -> bool:
        return any(path.startswith((f"tests/{self.suite}/", *self.folders)) for path in changed_files())


@dataclass(frozen=True)
class Test:
    name: str  # within its suite
    smoke: bool = False
    source: str = ""  # a path from the root


def git(*words: str) -> str:
    """Empty if it fails, as in a source archive."""
    try:
        return subprocess.check_output(["git", *words], cwd=ROOT, text=True, stderr=subprocess.DEVNULL).strip()
    except (OSError, subprocess.CalledProcessError):
        return ""


@functools.cache
def commit() -> str:
    return git("rev-parse", os.environ.get("COMMIT", "HEAD") + "^{commit}")


@functools.cache
def changed_files() -> frozenset[str]:
    committed = int(git("log", "-1", "--format=%ct", commit()) or 0)
    base = os.environ.get("CHANGED_SINCE") or git("rev-list", "-1", f"--before={committed - SERIES_S}", commit())
    return frozenset(path for path in git("diff", "--name-only", base, commit()).splitlines() if not path.endswith(".md"))


def rank(name: object) -> bytes:
    """Sorts in another order for each commit."""
    return hashlib.sha256(f"{commit()} {name}".encode()).digest()


@functools.cache
def groups() -> list[Group]:
    rows = [line.partition("#")[0].split() for line in (ROOT / "tests/costly.txt").read_text().splitlines()]
    return [Group(suite, tuple(patterns.split(",")), int(count), int(seconds), tuple(folders))
            for suite, count, seconds, patterns, *folders in filter(None, rows)]


def groups_in_turn() -> list[Group]:
    """The commit alone selects the first, so that busy folders starve no group. Then changed folders come first."""
    first, *others = sorted(groups(), key=rank)
    chosen = [first]
    for group in sorted(others, key=lambda group: not group.has_changed()):
        if sum(g.seconds for g in chosen) + group.seconds <= BUDGET_S:
            chosen.append(group)
    return chosen


def group_of(suite: str, test: Test) -> Group | None:
    """None for a test that every landing runs."""
    matching = (g for g in groups() if g.suite == suite and any(fnmatchcase(test.name, pattern) for pattern in g.patterns))
    return None if test.smoke else next(matching, None)


def select(suite: str, tests: list[Test], part: str = PART) -> set[Test]:
    if part not in LANDING_PARTS:
        return {test for test in tests if test.smoke or part != "smoke"}
    chosen = {test for test in tests if part != "turn" and not group_of(suite, test)}
    for group in groups_in_turn() if part != "always" else []:
        members = [test for test in tests if group_of(suite, test) == group]
        members.sort(key=lambda test: (test.source not in changed_files(), rank(test.name)))
        chosen.update(members[:group.count])
    return chosen


def main() -> None:
    match sys.argv[1:]:
        case ["plan"]:
            print(f"Costly tests of commit {commit()[:8]}, for {len(changed_files())} changed files and a budget of {BUDGET_S} s:")
            for group in groups_in_turn():
                print(f"{group.seconds:5} s  {'changed' if group.has_changed() else 'in turn'}  {group.count} of {group}")
        case ["suites"]:
            print(*{group.suite for group in groups_in_turn()})
        case ["filter", suite, smoke]:
            tests = [Test(name, bool(re.fullmatch(smoke, name)), *source) for name, *source in filter(None, map(str.split, sys.stdin))]
            chosen = select(suite, tests)
            sys.stdout.writelines(test.name + "\n" for test in tests if test in chosen)
        case _:
            sys.exit(__doc__)


if __name__ == "__main__":
    main()
