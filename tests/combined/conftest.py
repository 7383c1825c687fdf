"""Chooses the seeds of a run."""
import pytest
from plugin.selection import PART, TURN, layouts_for

SMOKE_SEED = 20


def seed_range(text):
    first, _, last = text.partition("..")
    return list(range(int(first), int(last or first) + 1))


def pytest_addoption(parser):
    parser.addoption("--seeds", type=seed_range, default=[TURN % 20 + 1], metavar="A..B", help="by default one of 1..20, by the commit")


def pytest_generate_tests(metafunc):
    seeds = range(1, 21) if PART else metafunc.config.option.seeds
    if metafunc.function.__name__ == "test_space":
        metafunc.parametrize("seed", seeds, ids=lambda seed: f"seed-{seed}")
    if metafunc.function.__name__ != "test_story":
        return
    metafunc.parametrize("seed, layout", [
        pytest.param(seed, layout, id=f"seed-{seed}", marks=[pytest.mark.smoke] * (seed == SMOKE_SEED)) for seed in sorted(seeds)
        for layout in layouts_for(metafunc.config, str(seed), ["separate-mtls" if seed % 2 else "combined-plaintext"])])
