"""The schema registry in the shipped compose files."""
import json

from containers import ROOT, run
from needs import need
from setup_tools import output, project, up

BROKERS = ["kvorum-1", "kvorum-2", "kvorum-3"]


def curl(*words):
    need("need_packages curl")
    return json.loads(output("curl", "-fsS", "--noproxy", "*", "--retry", "5", *words))


def test_the_overlay_takes_over_from_an_outside_registry():
    key = {"keytype": "SCHEMA", "subject": "old", "version": 1, "magic": 1}
    value = {"subject": "old", "version": 1, "id": 7, "schema": '"int"', "deleted": False}
    write = "produce", "_schemas", "--key", json.dumps(key), "--value", json.dumps(value)
    with project("deploy/docker-compose.yml") as compose:
        up(compose, BROKERS)
        compose.must("run", "--rm", "-T", "cli", "topic", "create", "_schemas", "-p", "1", "-r", "3", "-c", "cleanup.policy=compact")
        compose.must("run", "--rm", "-T", "cli", *write)
        compose.command += ["-f", "deploy/docker-compose.registry.yml"]
        up(compose, BROKERS)
        for port in compose.registry_ports:
            assert curl(f"http://localhost:{port}/schemas/ids/7")["schema"] == '"int"'
            assert curl(f"http://localhost:{port}/subjects/old/versions", "-d", json.dumps({"schema": '"long"'}))["id"] > 7
        assert "POLICY_VIOLATION" in compose.cli(*write)[2]


def test_the_secured_cluster_has_https_and_logins(tmp_path):
    with project("deploy/docker-compose.secure.yml") as compose:
        compose.env |= {"KVORUM_SECRETS": str(tmp_path), "COMPOSE_PROJECT_NAME": compose.project, "KVORUM_REGISTRY": "true"}
        status, out, err = run([f"{ROOT}/deploy/secure-cluster"], timeout=300, env=compose.env)
        assert status == 0, out + err
        password = (tmp_path / "shared/admin.password").read_text().strip()
        for port in compose.registry_ports:
            request = f"https://localhost:{port}/subjects/s/versions", "--cacert", f"{tmp_path}/shared/ca.pem", "-d", json.dumps({"schema": '"int"'})
            assert curl(*request, "--no-fail", "-u", "admin:wrong")["error_code"] == 401
            assert curl(*request, "-u", f"admin:{password}")["id"] == 1
        assert "config_warning" not in compose.must("logs")
