"""`tests/run release` reaches every test. It runs all that a landing can select, and more."""
import json
import re
import subprocess
from pathlib import Path

import landing

MAP = "broker/CONTRIBUTING.md"
EXEMPT = {"tests/bench/run", "tests/sim/mutants.py",  # not tests
          "tests/unit/base/test_sanitizers.c"}  # only in the build of the suite coverage


def check(build, files):
    commands = subprocess.check_output(["tests/run", "--list", "release"], text=True)
    scripts = set(re.findall(r"tests/(?:suites/[\w-]+|\w+/run)", commands))
    text = commands + "".join(re.sub(r"(?m)^ *#.*", "", Path(script).read_text()) for script in scripts)
    folders = tuple(f"tests/{name}/" for name in re.findall(r"pytest_suite (\w+)", text))
    suites = {f"kvorum:{name}" for name in re.findall(r"meson_suite \S+ (\w+)", text)}
    tests, targets = (json.loads(Path(build, f"meson-info/intro-{name}.json").read_text()) for name in ("tests", "targets"))
    programs = {test["cmd"][0] for test in tests}
    sources = {Path(source).resolve() for target in targets if programs & set(target["filename"])
               for part in target["target_sources"] for source in part.get("sources", [])}

    def is_reached(path):
        name = Path(path).name
        if re.fullmatch(r"tests/(suites/.*|\w+/run)", path):
            return path in text
        if name.endswith(".py") and re.search(r"(?m)^(def test_|class Test[A-Z])", Path(path).read_text()):
            return path in text or (name.startswith("test_") and path.startswith(folders))
        return not re.fullmatch(r"test_\w+\.cc?", name) or Path(path).resolve() in sources

    for path in files:
        if path.startswith("tests/") and path not in EXEMPT and not is_reached(path):
            yield f"{path}: no suite of tests/run runs it"
    for test in tests:
        if not suites & set(test["suite"]):
            yield f"meson's test {test['name']}: no suite of tests/run runs it"
    for group in landing.groups():
        if not {f"tests/suites/{group.suite}", f"tests/{group.suite}/run"} & scripts:
            yield f"tests/costly.txt: there is no suite {group.suite}"
        yield from (f"tests/costly.txt: {folder} does not exist" for folder in group.folders if not Path(folder).exists())


def check_map():
    """The contributors' table names exactly the suites of tests/run, and folders that exist."""
    script = Path("tests/run").read_text()
    quick, extended = (set(re.findall(rf"(?m)^{name}=\(([^)]*)\)", script)[0].split()) for name in ("quick", "extended"))
    suites = quick | extended | set(re.findall(r"(?m)^ +\[([\w-]+)\]=", script))
    section = Path(MAP).read_text().partition("## Which suites to run")[2].partition("\n#")[0]
    introduction = section.partition("\n|")[0]
    # A cell may first say when its suites apply: "For `init`, `life`".
    cells = [re.sub(r"^ For .*, ", "", row.split("|")[2]) for row in section.splitlines() if row.startswith("|")]
    named = set(re.findall(r"`([\w-]+)`", introduction + "".join(cells)))
    yield from (f"{MAP} does not say when to run the suite {suite}" for suite in sorted(suites - named))
    yield from (f"{MAP} names {suite}, which is no suite of tests/run" for suite in sorted(named - suites))
    yield from (f"{MAP}: {path} does not exist" for path in re.findall(r"`(\w+/[\w/.]+)`", section) if not Path(path).exists())
