"""Every advertised API in every version: without a login, with too few rights and with the least rights."""
import re

import pytest
from acl_cases import CASES
from acl_table import RECORDED, USERS, Table, settings
from programs import ROOT
from schema_client import APIS

pytestmark = [pytest.mark.smoke, pytest.mark.xdist_group(__name__)]

# API: (where it runs, permission). The page is generated from the API table.
DECLARED = {api: (place, permission) for api, place, permission in re.findall(
    r"^\| (\w+) \| \d+ \|.*\| (.+) \| (none|\w+ on \w+).* \|$", (ROOT / "deploy/docs/api.md").read_text(), re.MULTILINE)}


@pytest.fixture(scope="module")
def table(new_module_cluster):
    """Node 1 is the controller and has all partitions. Node 2 joins later and forwards the controller's requests."""
    cluster = new_module_cluster(start=False, nodes=2, protocol="SASL_PLAINTEXT", settings=settings(USERS.values()))
    first, second = cluster.brokers
    cluster.settings |= {"controller.quorum.voters": cluster.voters().split(",")[0], "broker.session.timeout.ms": 60000}
    cluster.configure(first)
    cluster.configure(second, {"process.roles": "broker"})
    first.start()
    cluster.wait_running(1)
    result = Table(first.port)
    second.start()
    cluster.wait_running(2)
    result.ports = {api: second.port for api, (place, _) in DECLARED.items() if place == "controller"}
    return result


@pytest.fixture(scope="module")
def states(table):
    return table.run_all()


def test_every_advertised_api_has_a_case_with_its_declared_permission(table):
    advertised = {api["api_key"] for api in table.admin.request("ApiVersions", 0)["api_keys"]}
    tested = {case.api: case.rights.split(", ")[0] or "none" for case in CASES if case.name == case.api}
    assert {APIS[api].api["key"] for api in tested} == advertised
    with_a_collector = {"GetTelemetrySubscriptions": "none", "PushTelemetry": "none"}  # not advertised here, as in the recording
    assert tested | with_a_collector == {api: permission for api, (_, permission) in DECLARED.items()}


def test_denied_requests_change_nothing(states):
    before, after = states
    assert after == before


def expected(line):
    """Kafka's AlterShareGroupOffsets reveals the ids of denied topics. Kvorum must not."""
    if line.startswith("AlterShareGroupOffsets |"):
        return line.replace(" shows-hidden-id shows-id", " shows-id" if "least rights" in line else "")
    return line


@pytest.mark.usefixtures("states")
@pytest.mark.parametrize("case", CASES, ids=lambda case: case.name)
def test_results_are_kafkas(table, case):
    assert table.lines(case) == [expected(line) for line in RECORDED.read_text().splitlines() if line.startswith(case.name + " |")]
