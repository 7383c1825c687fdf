"""Chooses the seeds of a run."""
import pytest
from plugin.selection import PART, TURN


def seed_range(text):
    first, _, last = text.partition("..")
    return list(range(int(first), int(last or first) + 1))


def pytest_addoption(parser):
    parser.addoption("--seeds", type=seed_range, default=[TURN % 20 + 1], metavar="A..B", help="by default one of 1..20, by the commit")


def pytest_generate_tests(metafunc):
    if "seed" in metafunc.fixturenames:
        seeds = range(1, 21) if PART else metafunc.config.option.seeds
        # Every fourth seed needs a build of the previous release.
        metafunc.parametrize("seed", [pytest.param(seed, id=f"seed-{seed}", marks=[pytest.mark.long] * (bool(PART) and seed % 4 == 0)) for seed in seeds])
