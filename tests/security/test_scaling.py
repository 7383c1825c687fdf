"""The scaling commands over TLS and SASL, with the ACLs that deploy/docs/scaling.md asks for."""
import json
import signal

import pytest
from acl_table import PASSWORD, settings
from programs import kvorum
from secured import wait_for

UNAUTHORIZED = 5
RECORDS = [f"record-{i}" for i in range(100)]
RIGHTS = {"operator": "describe,alter,alter-configs", "viewer": "describe"}


@pytest.fixture
def cluster(new_cluster):
    return new_cluster(nodes=3, protocol="SASL_SSL", settings=settings(RIGHTS))


@pytest.fixture
def run(cluster, pki, tmp_path):
    (tmp_path / "password").write_text(PASSWORD)

    def command(user, line, code=0, **options):
        result = kvorum(*line.split(), "-b", cluster.bootstrap(), "--timeout", "60s", "--tls-ca", pki.cert, "--mechanism", "PLAIN",
                        "--user", user, "--password-file", tmp_path / "password", **options)
        assert result.returncode == code, f"{line}: {result.stderr}"
        return result.stdout

    for user, operations in RIGHTS.items():
        command("admin", f"acl allow User:{user} {operations} cluster")
        command("admin", f"acl allow User:{user} describe,describe-configs topic:*")
    command("admin", "topic create orders -p 3 -r 1")
    command("admin", "produce orders", input="\n".join(RECORDS))
    return command


def replicas(run):
    return [sorted(p["replicas"]) for p in json.loads(run("admin", "topic describe orders -o json"))["topics"][0]["partitions"]]


def test_an_operator_retires_a_node(cluster, run):
    for line in ("topic alter orders -r 2 --throttle 10M", "rebalance", "quorum remove 3", "quorum add 3",
                 "node drain 3 --throttle 10M", "quorum remove 3"):
        run("operator", f"{line} --yes")
    run("operator", "node can-stop 3 --wait")
    cluster.broker(3).kill(signal.SIGTERM)
    run("operator", "node remove 3 --yes")
    wait_for(lambda: json.loads(run("operator", "status -o json"))["nodes"] == 2, "node 3 to be unregistered")
    assert replicas(run) == [[1, 2]] * 3
    assert sorted(run("admin", "consume orders -e").split()) == sorted(RECORDS)


def test_a_viewer_can_plan_but_not_change(run):
    before = replicas(run)
    for line in ("topic alter orders -r 2", "node drain 3", "quorum remove 3", "node remove 3"):
        run("viewer", f"{line} --dry-run")
        run("viewer", f"{line} --yes", code=UNAUTHORIZED)
    assert replicas(run) == before
