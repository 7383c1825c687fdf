import pytest
from needs import need
from network import Network


def pytest_addoption(parser):
    parser.addoption("--record", action="store_true", help="run on Apache Kafka, and add the outcomes to its recording")


@pytest.fixture
def new_hosts(bench):
    """new_hosts(count) returns places for that many nodes, each in its own network namespace."""
    def create(count):
        need("need_packages iproute2 iptables util-linux")
        bench.others.append(network := Network(count))
        return network.places()
    return create
