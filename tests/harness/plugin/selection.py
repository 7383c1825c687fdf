"""Chooses the tests of a run: by name, by --long, by LAYOUT and by PART."""
import os
import re
import zlib
from pathlib import Path

import pytest
from layouts import DEFAULT, LAYOUTS

LAYOUT = os.environ.get("LAYOUT", "")
TURN = int(os.environ.get("LAYOUT_TURN", "0"))
PART = os.environ.get("PART", "")


def pytest_addoption(parser):
    add = parser.getgroup("kvorum").addoption
    add("--row", action="append", default=[], dest="names", metavar="NAME", help="run this test; NAME alone does the same")
    add("--long", action="store_true", help="also run the tests that are marked as long")
    add("--all", action="store_true", help="run every test")
    add("--list", action="store_true", dest="collectonly", help="list the tests, including the long ones")


def pytest_configure(config):
    if LAYOUT not in ("", "all", *LAYOUTS):
        raise pytest.UsageError(f"LAYOUT is {LAYOUT}. Use all, or one of {', '.join(LAYOUTS)}.")
    share = re.fullmatch(r"(\d+)/(\d+)", PART)
    if PART not in ("", "smoke") and not (share and int(share[1]) < int(share[2])):
        raise pytest.UsageError(f"PART is {PART}. Use smoke, or K/N with K from 0 to N-1.")
    config.option.all |= "--list" in config.invocation_params.args
    suite, *words = config.args
    paths = [word for word in words if "/" in word or ".py" in word]
    config.option.names = config.option.names + [word for word in words if word not in paths]
    # A run script always passes its folder. Files in that folder narrow the run.
    config.args = paths if any(Path(suite).resolve() in Path(path).resolve().parents for path in paths) else [suite, *paths]


def layouts_for(config, name, declared):
    """Of the layouts that a test declares, the one whose turn it is, unless LAYOUT says otherwise."""
    declared = [str(layout) for layout in declared]
    if not LAYOUT:
        return [declared[(TURN + zlib.crc32(name.encode())) % len(declared)]]
    return [LAYOUT] if LAYOUT != "all" and config.option.names else declared


def pytest_generate_tests(metafunc):
    if marker := metafunc.definition.get_closest_marker("layouts"):
        metafunc.parametrize("layout", layouts_for(metafunc.config, metafunc.definition.name, marker.args[0]))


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


def share_of(items):
    """PART's share. Tests with a common set-up stay together."""
    if PART == "smoke" or not items:
        return []
    index, count = map(int, PART.split("/"))
    units = {}
    for item in items:
        group = item.get_closest_marker("same_share") or item.get_closest_marker("xdist_group")
        units.setdefault(group.args[0] if group else item.nodeid, []).append(item)
    # Each suite starts elsewhere, or share 0 would be the largest in all of them.
    first = (index + zlib.crc32(items[0].path.parent.name.encode())) % count
    return [item for unit in list(units.values())[first::count] for item in unit]


def is_whole_suite(config):
    option = config.option
    return not (PART or LAYOUT in LAYOUTS or option.names or option.keyword or option.markexpr or option.deselect
                or not all(map(os.path.isdir, config.args)))


def choose(config, items):
    option = config.option
    if option.names:
        if unknown := [name for name in option.names if not any(has_name(item, name) for item in items)]:
            raise pytest.UsageError(f"no such test: {', '.join(unknown)}. --list names them")
        return [item for item in items if any(has_name(item, name) for name in option.names)]
    if not (option.long or option.all):
        items = [item for item in items if not item.get_closest_marker("long")]
    if not is_whole_suite(config):
        items = [item for item in items if not item.get_closest_marker("after_all")]
    if not PART:
        return items
    rest = [item for item in items if not item.get_closest_marker("smoke")]
    left_out = set(rest) - set(share_of(rest))
    return [item for item in items if item not in left_out]


@pytest.hookimpl(trylast=True)  # a suite's conftest.py may add markers
def pytest_collection_modifyitems(config, items):
    chosen = [item for item in choose(config, items) if fits_layout(item)]
    config.hook.pytest_deselected(items=list(set(items) - set(chosen)))
    items[:] = chosen
