"""Each test has a cluster of its own, and installs only the clients that it uses."""
import os
import shutil

import contract
import pytest
from lib import protocols
from programs import BUILD


def pytest_addoption(parser):
    parser.addoption("--clients-only", action="store_true", help="leave out the test of Kafka's tools")


def pytest_collection_modifyitems(config, items):
    available = {"classic": contract.NAMES, "consumer": protocols.CLIENTS}.get(contract.GROUP_PROTOCOL)
    if not available:
        raise pytest.UsageError("GROUP_PROTOCOL must be classic or consumer")
    chosen = os.environ.get("CLIENTS", "").split() + [name for name in config.option.names if name in contract.NAMES] or available
    if not set(chosen) <= set(available):
        raise pytest.UsageError(f"the clients for the {contract.GROUP_PROTOCOL} protocol are {', '.join(available)}")

    def is_wanted(item):
        if item.originalname == "test_tools":
            for name in chosen:
                item.add_marker(pytest.mark.named(name))
            return not config.option.clients_only
        return "client" not in item.fixturenames or item.callspec.params["name"] in chosen
    items[:] = filter(is_wanted, items)


@pytest.fixture
def logs(request):
    path = BUILD / "clients/logs" / request.node.name
    shutil.rmtree(path, ignore_errors=True)
    path.mkdir(parents=True)
    return path


@pytest.fixture
def client(name, logs, bench):
    made = contract.Client(name, logs)
    made.setup()
    bench.figures |= {"client": name, "version": made.version, "idempotent": made.idempotent}
    return made


@pytest.fixture
def cluster(new_cluster, logs):
    for helper in "kcat", "librdkafka", "java":  # these clients read metadata, create topics and check the stored files
        contract.Client(helper, logs).setup()
    yield new_cluster(3, {"kvorum.stop.timeout.ms": 600000})
    contract.kill_programs()
