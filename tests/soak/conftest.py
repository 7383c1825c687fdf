"""The options of the soak."""
from programs import BUILD


def pytest_addoption(parser):
    parser.addoption("--minutes", type=float, default=120, help="resources cannot level off in much less than 30")
    parser.addoption("--samples", default=str(BUILD / "soak-samples.jsonl"), metavar="FILE", help="gets each node's use of resources")
