"""Fixtures for all overload tests."""
import pytest


@pytest.fixture
def long(pytestconfig):
    """Whether the rows run in full."""
    return pytestconfig.option.long or pytestconfig.option.all
