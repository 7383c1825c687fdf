import logging
import os
import shutil

import pytest
from contract import tail
from programs import BUILD
from testbed import Testbed, log


def pytest_addoption(parser):
    parser.addoption("--kafka", action="store_true", help="run on Apache Kafka instead, to see whose fault a failure is")


@pytest.fixture
def bed(name, pytestconfig):
    option = pytestconfig.option
    logs = BUILD / "ecosystem/logs" / (f"{name}-on-kafka" if option.kafka else name)
    shutil.rmtree(logs, ignore_errors=True)
    logs.mkdir(parents=True)
    handler = logging.FileHandler(logs / "test.log")
    handler.setFormatter(logging.Formatter("%(asctime)s %(message)s"))
    log.handlers, log.propagate = [handler], False
    log.setLevel(logging.INFO)
    with Testbed(None if option.kafka else os.path.abspath(option.binary), logs) as made:
        yield made
    handler.close()
    for path in sorted(logs.glob("*.log")):
        print(f"---- {path}\n{tail(path)}")  # pytest shows it after a failure
