def pytest_addoption(parser):
    parser.addoption("--reset", action="store_true", help="write new ceilings from the counts")
