"""Every command that a node, status, health, an alert or a page for emergencies advises is in the inventory of remedies.py."""
import re

import pytest
from page import PAGE, RECOVERY_PAGES
from remedies import BY_HAND, READ_ONLY, REMEDIES

ROOT = PAGE.parents[2]
SOURCES = ["broker/admin/report/*.[ch]", "broker/cli/cmd/status.c", "broker/cli/cmd/health.c", "broker/api/**/status*.c",
           "broker/node/**/*.[ch]", "broker/features/**/*.[ch]",
           "broker/server/**/*.[ch]", "replication/**/*.[ch]", "coordinator/metadata/policy.c", "proto/cluster/room.c"]
PAGES = [*RECOVERY_PAGES, *map(PAGE.with_name, ["alerts.md", "bucket-damage.md", "log-events.md", "troubleshooting.md"]),
         ROOT / "deploy/monitoring/rules.yml"]
COMMANDS = re.findall(r"^#+ `?kvorum ([a-z-]+(?: [a-z][a-z-]*)?)", PAGE.with_name("command-reference.md").read_text(), re.MULTILINE)
ADVICE = re.compile(rf"\bkvorum ({'|'.join(sorted(COMMANDS, reverse=True))})\b")


def without_comments(source):
    """Also joins the parts of each string literal."""
    return re.sub(r'"[\s\\]*"', "", re.sub(r"(?<!\S)/\*.*?\*/", "", source, flags=re.DOTALL))


@pytest.mark.smoke
def test_the_inventory_has_exactly_the_advised_commands():
    texts = {path: without_comments(path.read_text()) for pattern in SOURCES for path in ROOT.glob(pattern)}
    texts |= {path: " ".join(path.read_text().split()) for path in PAGES}
    found = {command: str(path.relative_to(ROOT)) for path, text in texts.items() for command in ADVICE.findall(text)}
    assert {command: path for command, path in found.items() if command not in {*READ_ONLY, *REMEDIES}} == {}
    assert set(REMEDIES) - set(found) == set()


def test_a_command_is_found_across_lines():
    assert ADVICE.findall(without_comments('/* kvorum status */ f("Run: kvorum topic "\n  "trim %s");')) == ["topic trim"]


@pytest.mark.smoke
def test_the_tests_of_the_inventory_exist():
    for command, situations in (REMEDIES | BY_HAND).items():
        assert situations, command
        for test in situations.values():
            file, name = test.split("::")
            assert f"def {name}(" in (ROOT / "tests" / file).read_text(), test
