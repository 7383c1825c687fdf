"""The pytest plugin of all suites on real processes. tests/pytest.ini loads it."""
pytest_plugins = ["plugin.selection", "plugin.repeats", "plugin.workers", "plugin.fixtures", "plugin.results"]
