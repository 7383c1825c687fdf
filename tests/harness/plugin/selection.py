"""Chooses the tests of a run: by name, by --long, by LAYOUT and by PART."""
import os
import re
import zlib
from pathlib import Path

import landing
import pytest
from landing import LANDING_PARTS, PART
from layouts import DEFAULT, LAYOUTS

LAYOUT = os.environ.get("LAYOUT", "")
TURN = int(os.environ.get("LAYOUT_TURN", "0"))
COUNTS = pytest.StashKey[tuple]()  # in config.stash: the tests that were chosen, and all tests, each in one layout


def pytest_addoption(parser):
    add = parser.getgroup("kvorum").addoption
    add("--row", action="append", default=[], dest="names", metavar="NAME", help="run this test; NAME alone does the same")
    add("--long", action="store_true", help="also run the tests that are marked as long")
    add("--all", action="store_true", help="run every test")
    add("--list", action="store_true", dest="collectonly", help="list all tests, or those of PART")


def pytest_configure(config):
    if LAYOUT not in ("", "all", *LAYOUTS):
        raise pytest.UsageError(f"LAYOUT is {LAYOUT}. Use all, or one of {', '.join(LAYOUTS)}.")
    config.option.all |= PART == "release" or ("--list" in config.invocation_params.args and not PART)
    suite, *words = config.args
    paths = [word for word in words if "/" in word or ".py" in word]
    config.option.names = config.option.names + [word for word in words if word not in paths]
    # A run script always passes its folder. Files in that folder narrow the run.
    config.args = paths if any(Path(suite).resolve() in Path(path).resolve().parents for path in paths) else [suite, *paths]


def layouts_for(config, name, declared, turn=TURN):
    """Of the layouts that a test declares, the one whose turn it is, unless LAYOUT says otherwise."""
    declared = [str(layout) for layout in declared]
    if not LAYOUT:
        return [declared[(turn + zlib.crc32(name.encode())) % len(declared)]]
    return [LAYOUT] if LAYOUT != "all" and config.option.names else declared


def pytest_generate_tests(metafunc):
    if marker := metafunc.definition.get_closest_marker("layouts"):
        config, name, declared = metafunc.config, metafunc.definition.name, marker.args[0]
        if PART and not LAYOUT:
            [usual] = layouts_for(config, name, declared, turn=0)
            layouts = [pytest.param(layout, marks=[pytest.mark.other_layout] * (layout != usual)) for layout in map(str, declared)]
        else:
            layouts = layouts_for(config, name, declared)
        metafunc.parametrize("layout", layouts)


def id_of(test):
    """Of an item or a report, without the group that xdist appends."""
    return re.sub(r"@[\w.-]+$", "", test.nodeid)


def has_name(item, name):
    """test_no_quorum[x] has the names no-quorum, no_quorum and x."""
    names = [item.originalname.removeprefix("test_"), *(str(marker.args[0]) for marker in item.iter_markers("named"))]
    names += [item.callspec.id] if hasattr(item, "callspec") else []
    return name.replace("-", "_") in [own.replace("-", "_") for own in names]


def fits_layout(item):
    """A test that is named runs in LAYOUT, whatever it declares."""
    if LAYOUT in ("", "all") or "layout" not in item.fixturenames:
        return True
    parameters = item.callspec.params if hasattr(item, "callspec") else {}
    return str(parameters.get("layout", LAYOUT if item.config.option.names else DEFAULT)) == LAYOUT


def in_part(items):
    tests, suite = {}, None
    for item in items:
        suite, _, name = id_of(item).partition("/")
        if marker := item.get_closest_marker("listed_as"):
            name = marker.args[0]
        other = item.get_closest_marker("other_layout")
        test = landing.Test("other-layout:" + name if other else name, not other and bool(item.get_closest_marker("smoke")),
                            "tests/" + item.nodeid.partition("::")[0])
        if not other or PART == "release" or landing.group_of(suite, test):
            tests[item] = test
    chosen = landing.select(suite, list(set(tests.values())))
    return [item for item, test in tests.items() if test in chosen]


def is_whole_suite(config):
    option = config.option
    return not (LAYOUT in LAYOUTS or option.names or option.keyword or option.markexpr or option.deselect
                or not all(map(os.path.isdir, config.args)))


def choose(config, items):
    option = config.option
    if option.names:
        if unknown := [name for name in option.names if not any(has_name(item, name) for item in items)]:
            raise pytest.UsageError(f"no such test: {', '.join(unknown)}. --list names them")
        return [item for item in items if any(has_name(item, name) for name in option.names)]
    if all("::" in word for word in config.args):
        return items
    if not (option.long or option.all):
        items = [item for item in items if not item.get_closest_marker("long")]
    if not is_whole_suite(config):
        items = [item for item in items if not item.get_closest_marker("after_all")]
    return in_part(items) if PART else items


@pytest.hookimpl(trylast=True)  # a suite's conftest.py may add markers
def pytest_collection_modifyitems(config, items):
    chosen = [item for item in choose(config, items) if fits_layout(item)]
    config.hook.pytest_deselected(items=list(set(items) - set(chosen)))
    config.stash[COUNTS] = tuple(sum(not item.get_closest_marker("other_layout") for item in some) for some in (chosen, items))
    getattr(config, "workeroutput", {})["counts"] = config.stash[COUNTS]
    items[:] = chosen


def pytest_testnodedown(node):
    node.config.stash[COUNTS] = getattr(node, "workeroutput", {}).get("counts", (0, 0))


@pytest.hookimpl(tryfirst=True)
def pytest_sessionfinish(session):
    if PART in LANDING_PARTS and session.exitstatus == pytest.ExitCode.NO_TESTS_COLLECTED:
        session.exitstatus = pytest.ExitCode.OK  # no test of this suite has its turn in this run
