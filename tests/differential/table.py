"""The table of differences from Kafka. As a script, it writes the pages that list them, or with --check only checks them."""
import re
import sys
import tomllib
from dataclasses import dataclass
from fnmatch import fnmatchcase
from pathlib import Path

import accepted

ROOT = Path(__file__).resolve().parents[2]
SOURCE = "tests/differential/differences.toml"
PAGES = {"operators": "deploy/docs/kafka-differences.md", "applications": "deploy/docs/client-differences.md",
         "protocol": "broker/api/BEHAVIOUR.md"}
REFERENCE = "deploy/docs/configuration.md"
MARK = f"<!-- Generated from {SOURCE} -->"
COLUMNS = {"Not supported": "Feature", "Defaults": "Keys"}


@dataclass(frozen=True)
class Row:
    page: str
    heading: str
    name: str
    text: str
    reason: str
    test: str


def rows():
    table = tomllib.loads((ROOT / SOURCE).read_text())
    return [Row(page, heading, name, **row) for page, sections in table.items() for heading, named in sections.items()
            for name, row in named.items()]


def render(page):
    """The page's text, where the table after each mark has the rows of its section."""
    def section(text):
        heading = text.partition("\n")[0].removeprefix("## ")
        lines = [f"| {row.text} | {row.reason} |\n" for row in rows() if (row.page, row.heading) == (page, heading)]
        table = f"{MARK}\n\n| {COLUMNS.get(heading, 'Difference')} | Reason |\n|---|---|\n{''.join(lines)}"
        return re.sub(re.escape(MARK) + r"\n(\n(\|.*\n)+)?", lambda _: table, text)
    return "".join(map(section, re.split(r"(?m)^(?=## )", (ROOT / PAGES[page]).read_text())))


def has_test(row):
    if row.test == "comparison":
        return row.name in accepted.RULES
    path, _, name = row.test.partition(":")
    return (ROOT / path).is_file() and (not name or re.search(rf"(START_TEST\(|def ){name}\b", (ROOT / path).read_text()))


def defaults_without_a_row(known):
    """Finds the defaults that differ from Kafka's but have no row. The reference gives Kafka's default beside each one that differs."""
    patterns = [key for row in known if row.heading == "Defaults" for key in re.findall("`(.+?)`", row.text)]
    keys = set(re.findall(r"(?m)^\| `([^`]+)` \|[^|]*\|[^|]*\(Kafka: ", (ROOT / REFERENCE).read_text()))
    assert keys, f"{REFERENCE} has changed its format"
    return sorted(key for key in keys if not any(fnmatchcase(key, pattern) for pattern in patterns))


def check():
    """The findings of the lint rule."""
    known, texts = rows(), {page: render(page) for page in PAGES}
    names = [row.name for row in known]
    for page, path in PAGES.items():
        if (ROOT / path).read_text() != texts[page]:
            yield f"{path} is out of date. Edit {SOURCE}, and run: tests/python tests/differential/table.py"
    for row in known:
        if names.count(row.name) > 1:
            yield f"{SOURCE}: two rows are named {row.name}"
        if not row.reason or not has_test(row):
            yield f"{SOURCE}: {row.name} needs a reason and a test that exists"
        if f"| {row.text} |" not in texts[row.page]:
            yield f'{SOURCE}: {row.name} is on no page, because "{row.heading}" in {PAGES[row.page]} lacks the line {MARK}'
    yield from (f'{SOURCE}: the default of {key} differs from Kafka\'s, but "Defaults" has no row for it' for key in defaults_without_a_row(known))
    yield from (f"tests/differential/accepted.py accepts {name}, which has no row in {SOURCE}" for name in accepted.RULES if name not in names)


if __name__ == "__main__":
    if "--check" not in sys.argv:
        for name, path in PAGES.items():
            (ROOT / path).write_text(render(name))
    sys.exit("\n".join(check()) or None)
