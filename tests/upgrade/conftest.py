import pytest
from releases import PREVIOUS, binary_of


def pytest_itemcollected(item):
    item.add_marker(pytest.mark.timeout(1800))  # with the build


@pytest.fixture
def release():
    """The version that a test upgrades from. A test of another one parametrizes this."""
    return PREVIOUS


@pytest.fixture
def old(release):
    """The path of that release's broker."""
    return binary_of(release)
