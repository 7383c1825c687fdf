"""Turns the arguments of tests/one into the targets to build and the commands to run.

    find_test.py BUILD DIRECTORY NAME [CASE]

BUILD is a configured build, and relative paths may start at DIRECTORY. The output is input for the shell of tests/one."""
import ast
import json
import os
import re
import shlex
import sys
from dataclasses import dataclass, field, replace
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
MESON = "kvorum:"  # the prefix of a test's name in meson


class NotOneTest(Exception):
    """The arguments name no test, or several."""


@dataclass(frozen=True)
class Run:
    address: str  # the arguments of tests/one that select only this run
    command: list[str]
    target: str = ""  # for ninja; empty if a suite's script builds what it needs
    directory: str = "."
    variables: dict[str, str] = field(default_factory=dict)


@dataclass(frozen=True)
class MesonTest:
    name: str
    sources: list[str]  # the sources of the test's program, as paths from the root
    run: Run

    def file(self) -> str | None:
        return next((path for path in self.sources if re.search(r"/(test|fuzz)_\w+\.cc?$", path)), None)

    def has_case(self, case: str) -> bool:
        return any(f"START_TEST({case})" in (ROOT / path).read_text() for path in self.sources if (ROOT / path).exists())

    def only(self, case: str) -> Run:
        if not case:
            return self.run
        return replace(self.run, address=f"{self.run.address} {case}", variables={**self.run.variables, "CK_RUN_CASE": case})


def meson_tests(build: Path) -> list[MesonTest]:
    info, targets, tests = (json.loads((build / f"meson-info/{name}.json").read_text())
                            for name in ("meson-info", "intro-targets", "intro-tests"))
    source_root, build_root = info["directories"]["source"], info["directories"]["build"]
    by_program = {target["filename"][0]: target for target in targets}
    found = []
    for test in tests:
        target = by_program.get(test["cmd"][0])
        groups = target["target_sources"] if target else []
        sources = [os.path.relpath(path, source_root) for group in groups for path in group.get("sources", [])]
        run = Run(MESON + test["name"], test["cmd"], os.path.relpath(test["cmd"][0], build_root) if target else "build.ninja",
                  test["workdir"] or build_root, test["env"])
        own = MesonTest(test["name"], [path for path in sources if path.startswith("tests/")], run)
        found.append(replace(own, run=replace(run, address=own.file() or run.address)))
    return found


def suite_script(path: str) -> str | None:
    """The script of the pytest suite that this path from the root belongs to."""
    script = "/".join([*path.split("/")[:2], "run"])
    return script if (ROOT / script).is_file() and "pytest_suite" in (ROOT / script).read_text() else None


def python_run(path: str, case: str = "") -> list[Run]:
    script = suite_script(path)
    if not script:
        return []
    # With one test, pytest needs no workers. A test that is named runs even if it is marked `long`.
    return [Run(f"{path} {case}".strip(), [script, path, *([case.removeprefix("test_")] if case else [])],
                variables={"JOBS": "0"} if case or "::" in path else {})]


def python_functions(path: Path, name: str) -> list[str]:
    text = path.read_text()
    wanted = "test_" + name.removeprefix("test_")
    nodes = ast.walk(ast.parse(text)) if f"def {wanted}(" in text else ()
    return [wanted] if any(isinstance(node, ast.FunctionDef) and node.name == wanted for node in nodes) else []


def transcript_run(tests: list[MesonTest], path: str) -> list[Run]:
    driver = Path(path).parent.name + "_transcripts"
    return [replace(test.run, address=path, command=[test.run.command[0], str(ROOT / path)]) for test in tests if test.name == driver]


def with_case(tests: list[MesonTest], case: str) -> list[Run]:
    return [test.only(case) for test in tests if not case or test.has_case(case)]


def by_path(tests: list[MesonTest], word: str, case: str, directory: Path) -> list[Run]:
    """Finds the runs of a file or a folder, also as tests/evidence.md abbreviates it: raft/x.txt, replica/acks or crash/log."""
    name, separator, node = word.partition("::")
    folder, _, stem = name.rpartition("/")
    short = [f"tests/transcript/{name}", f"tests/unit/{folder}/test_{stem}.c", f"tests/{folder}/test_{stem}.c", f"tests/{name}"]
    found = next((path for path in (directory / name, ROOT / name, *(ROOT / path for path in short)) if path.exists()), None)
    if not found:
        return []
    path = os.path.relpath(found.resolve(), ROOT)
    if suite_script(path) == path + "/run":
        return [Run(path, [path + "/run", *case.split()])]
    if path.endswith(".py"):
        return python_run(path + separator + node, case)
    if path.startswith("tests/transcript/") and path.endswith(".txt"):
        return [] if case else transcript_run(tests, path)
    return with_case([test for test in tests if any(path in (own, os.path.dirname(own)) for own in test.sources)
                      and (found.is_file() or test.file())], case or node)


def by_name(tests: list[MesonTest], name: str, case: str) -> list[Run]:
    """Everything that has this name: a C program, a file or a single test."""
    stem = name.removeprefix("test_").replace("-", "_")
    runs = with_case([test for test in tests if test.name in (name, stem) or Path(test.run.command[0]).name == "test_" + stem
                      or Path(test.file() or "").stem == "test_" + stem], case)
    for path in sorted(ROOT.glob("tests/*/test_*.py")):
        relative = str(path.relative_to(ROOT))
        if path.stem == "test_" + stem:
            runs += python_run(relative, case)
        if not case:
            runs += [run for function in python_functions(path, stem) for run in python_run(relative, function)]
    if not case:
        runs += with_case(tests, name)
        for path in sorted(ROOT.glob("tests/transcript/*/*.txt")):
            runs += transcript_run(tests, str(path.relative_to(ROOT))) if path.stem == name else []
    return runs


def find(build: Path, words: list[str], directory: Path = ROOT) -> list[Run]:
    """The runs that the arguments mean. Only a path can mean several: a folder, or a program that meson runs in two ways."""
    if len(words) == 1 and "::" not in words[0]:
        words = words[0].split()  # the evidence quotes a file and its test as one word
    if len(words) not in (1, 2):
        raise NotOneTest("Name one test. tests/one without arguments shows how.")
    name, case = [*words, ""][:2]
    if name.isdigit() and not case:
        return [Run(name, [str(build / "tests/sim/sim"), "--seed", name, "--log"], "tests/sim/sim")]
    tests = meson_tests(build)
    if name.startswith(MESON):
        runs = with_case([test for test in tests if MESON + test.name == name], case)
    elif "/" in name or "." in name:
        runs = by_path(tests, name, case, directory)
        # A file's name alone may be in any folder.
        runs = runs or ([] if "/" in name else one_of(name, [run for run in by_name(tests, Path(name).stem, case)
                                                             if run.address.split()[0].endswith("/" + name)]))
    elif case and (script := suite_script("tests/" + name)):
        runs = [Run(f"{name} {case}", [script, case.removeprefix("test_")], variables={"JOBS": "0"})]
    else:
        runs = one_of(name, by_name(tests, name, case))
    if not runs:
        raise NotOneTest(f"No test is named {' '.join(words)}. tests/one without arguments shows the notations.")
    return runs


def one_of(name: str, runs: list[Run]) -> list[Run]:
    addresses = sorted({run.address for run in runs})
    if len(addresses) > 1:
        raise NotOneTest(f"Several tests are named {name}. Choose one:" + "".join(f"\n  tests/one {address}" for address in addresses))
    return runs


def main() -> None:
    try:
        runs = find(Path(sys.argv[1]).resolve(), sys.argv[3:], Path(sys.argv[2]))
    except NotOneTest as why:
        sys.exit(str(why))
    print(f"targets=({shlex.join(sorted({run.target for run in runs if run.target}))})")
    lines = [shlex.join([run.directory, " ".join(shlex.quote(f"{name}={value}") for name, value in run.variables.items()), *run.command])
             for run in runs]
    print(f"runs=({shlex.join(lines)})")


if __name__ == "__main__":
    main()
