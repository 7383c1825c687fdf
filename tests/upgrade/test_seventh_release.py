"""Upgrades from release 0.9.0."""
import pytest
import refused_start
import stored_state
import test_fourth_release
import test_retention

RELEASE = "SEVENTH"


@pytest.mark.parametrize("layout", [pytest.param("combined-plaintext", marks=pytest.mark.smoke), "separate-sasl"])
def test_stored_state(bench, old, note):
    stored_state.upgrade_and_roll_back(bench, old, note, test_fourth_release.State)


@pytest.mark.parametrize("layout", [pytest.param("combined-plaintext", marks=pytest.mark.smoke), "separate-mtls"])
def test_default_retention_goes_on(bench, old):
    test_retention.test_retention_goes_on(bench, old)


@pytest.mark.smoke
def test_a_refused_start_changes_nothing(bench, old):
    refused_start.start_on_finalized_directories(bench, old)
