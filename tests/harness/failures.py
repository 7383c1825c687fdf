"""Names each failed test, its error and the command that repeats it.

    failures.py meson BUILD SUITE               the failures in meson's log of that suite
    failures.py report RESULTS [SUITE COUNT]... the end of the output of tests/run, from the files RESULTS/SUITE.out

A suite reports a failure as a line "failed: TEST: ERROR", and then "to repeat: COMMAND". The report also reads the lines of the
simulator, the fuzzers, the mutants and lint."""
import json
import os
import re
import shlex
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

import find_test

LINES_MAX = 39  # tests/run adds its line of counts
ERROR_MAX = 300
CAUSE = re.compile(r"assertion_failed|ERROR: \w+Sanitizer|WARNING: ThreadSanitizer|runtime error|: error:|violated|^FAILED|ERROR:? ")
CHECK = re.compile(r"^(\S+:\d+):([FE]):[^:]*:(\w+):\d+: (.*)", re.MULTILINE)
TRANSCRIPT = re.compile(r"^\S*(tests/transcript/\S+\.txt):(\d+): (.*)", re.MULTILINE)
SEED = re.compile(r"^FAILED seed (\d+): (.*)", re.MULTILINE)
COUNTS = re.compile(r"\d+ passed, \d+ failed|process tests: ")
SELECTORS = re.compile(r"PART|COMMIT|CHANGED_SINCE|BUDGET|SEEDS|FUZZ_[A-Z]*")


class Failure(NamedTuple):
    test: str
    error: str
    command: str


def cause(text: str) -> str:
    """The line of an output that is most likely to explain a failure."""
    lines = [line.strip() for line in text.splitlines() if line.strip() and not COUNTS.match(line) and "|rdkafka#" not in line]
    return next(filter(CAUSE.search, lines), lines[-1] if lines else "no output")


def seed_failure(seed: str, error: str, one: str = "tests/one") -> Failure:
    twice = "the replay differs" in error
    return Failure(f"seed {seed}", error, f"tests/sim/run --seeds {seed}..{seed} --replay-every 1" if twice else f"{one} {seed}")


def of_meson(build: Path, suite: str) -> Iterator[Failure]:
    addresses = {test.name: test.run.address for test in find_test.meson_tests(build)}
    one = "tests/one --asan" if build.name.endswith("-asan") else "tests/one"
    for line in (build / f"meson-logs/{suite}.json").read_text(errors="replace").splitlines():
        result = json.loads(line)
        if result["result"] in ("OK", "SKIP", "EXPECTEDFAIL"):
            continue
        name = re.split(r"[ :]", result["name"])[-1]
        errors = result.get("stderr") or ""
        text = f"{result['stdout'] or ''}\n{errors}"
        # Check only knows that a test has crashed. The reason is on standard error.
        found = [Failure(f"{name} {case}", f"{Path(place).name}: {error}" + (f"; {cause(errors)}" if kind == "E" and errors else ""),
                         f"{one} {addresses[name]} {case}") for place, kind, case, error in CHECK.findall(text)]
        found += [Failure(path, f"line {number}: {error.replace('another story; got from here on:', 'the output differs')}", f"{one} {path}")
                  for path, number, error in TRANSCRIPT.findall(text)]
        found += [seed_failure(seed, error, one) for seed, error in SEED.findall(text)]
        ending = f"timed out after {result['duration']:.0f} s" if result["result"] == "TIMEOUT" else f"exit status {result['returncode']}"
        yield from found or [Failure(name, f"{ending}: {cause(text)}", f"{one} {addresses[name]}")]


def of_output(suite: str, text: str, whole: str) -> Iterator[Failure]:
    """Yields the failures in a suite's output. `whole` is the command that repeats the suite."""
    # A suite that only a release check runs is repeated as a whole, because only its script sets its options.
    on_demand = suite in os.environ.get("ON_DEMAND", "").split()
    for test, error, command in re.findall(r"(?m)^failed: (.*?): (.*)(?:\nto repeat: (.*))?", text):
        yield Failure(test, error, whole if on_demand or not command else command)
    if suite == "sim":
        yield from (seed_failure(seed, error) for seed, error in SEED.findall(text))
    elif suite == "replay":
        yield from (Failure(f"seed {seed}", error, f"tests/one {seed}; tests/one --asan {seed}")
                    for seed, error in re.findall(r"(?m)^FAIL seed (\d+): (.*)", text))
    elif suite == "coverage":
        yield from (seed_failure(seed, cause(output), "tests/one --asan")
                    for seed, output in re.findall(r"(?ms)^FAIL seed (\d+)\n(.*?)^0 passed, 1 failed", text))
        yield from (Failure(module, f"its tests run {percent} % of its lines, which is below {least} %", whole)
                    for module, percent, least in re.findall(r"(?m)^(\S+) .* ([\d.]+)  FAIL: below (\S+)", text))
    elif suite == "fuzz":
        yield from (Failure(f"fuzz_{name}", f"{first}: {cause(output)}", f"FUZZ_TARGETS={name} {whole}")
                    for name, first, output in re.findall(r"(?ms)^fuzz_(\w+) failed ([^\n]*)\n(.*?)^fuzz_\1: failed", text))
    elif suite == "mutants":
        yield from (Failure(name, "no test detects this mutant", f"tests/sim/run --mutants {name}")
                    for name in re.findall(r"(?m)^(\S+) .* ALIVE\b", text))
    elif suite in ("lint", "tidy"):
        for rule, count in re.findall(r"(?m)^(\w+): (\d+ findings)$", text):
            first = re.findall(rf"(?m)^{rule}: (.*)", text)[0]
            yield Failure(rule, f"{count}; the first: {first}", f"tests/suites/lint {rule}" if suite == "lint" else whole)
    elif suite == "aarch64":
        yield from (Failure(test, error, whole) for test, error in re.findall(r"(?m)^FAIL (\w+): (.*)", text))


def of_suite(suite: str, count: int, results: Path) -> list[Failure]:
    variables = [f"{name}={shlex.quote(value)}" for name, value in sorted(os.environ.items()) if SELECTORS.fullmatch(name) and value]
    whole = " ".join([*variables, "tests/run", suite])
    output = results / f"{suite}.out"
    text = output.read_text(errors="replace") if output.exists() else ""
    found = list(dict.fromkeys(of_output(suite, text, whole)))
    if not found:
        return [Failure("the suite", cause(text), whole)]
    return found + [Failure(f"{count - len(found)} more", "see the suite's output", whole)] * (count > len(found))


def report(by_suite: dict[str, list[Failure]]) -> list[str]:
    """Returns two lines for each failure, or one if two would not fit. If even those are too many, every suite keeps a share of the last
    LINES_MAX lines."""
    failures = [(turn, suite, failure) for suite, own in by_suite.items() for turn, failure in enumerate(own)]
    between = "\n    " if 2 * len(failures) <= LINES_MAX else "    "

    def line(suite: str, failure: Failure) -> str:
        return f"FAILED {suite}: {failure.test}: {failure.error[:ERROR_MAX]}{between}to repeat: {failure.command}"
    lines = [line(suite, failure) for _, suite, failure in failures]
    if len(lines) <= LINES_MAX:
        return lines
    last = sorted(sorted(range(len(lines)), key=lambda i: failures[i][0])[:LINES_MAX - 1])
    return [*(text for i, text in enumerate(lines) if i not in last), f"{len(lines) - len(last)} more failures are above this line.",
            *(lines[i] for i in last)]


def main() -> None:
    mode, folder, *words = sys.argv[1:]
    if mode == "meson":
        for failure in of_meson(Path(folder).resolve(), words[0]):
            print(f"failed: {failure.test}: {failure.error}\nto repeat: {failure.command}")
    else:
        counts = zip(words[::2], words[1::2], strict=True)
        print("\n".join(report({suite: of_suite(suite, int(count), Path(folder)) for suite, count in counts})))


if __name__ == "__main__":
    main()
