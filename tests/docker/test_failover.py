"""Three controllers with three brokers lose nothing while the active controller and a partition leader are killed."""

import json
import os
from pathlib import Path

import pytest
from containers import run
from layouts import LAYOUTS, Credentials, password
from load import Load
from setup_tools import logs, output, project, wait_until

SERVICES = dict(enumerate((f"{role}-{n}" for role in ("controller", "broker") for n in (1, 2, 3)), start=1))  # by node id
MOUNT = "/etc/kafka/secrets"


class Deployment:
    """Kafka's tools run in a broker's container, as an operator would run them."""

    def __init__(self, compose, security, secrets):
        self.security = security
        self.credentials = Credentials(LAYOUTS[f"separate-{security}"], secrets)
        self.tool_flags = ["--bootstrap-server", "broker-1:19092"]
        if security == "mtls":
            for name in SERVICES.values():
                self.credentials.certificate(name, [f"DNS:{name}", *(["DNS:localhost"] if "broker" in name else [])])
        if security != "plaintext":
            file = Path(self.credentials.command_flags()[1])
            file.write_text(file.read_text().replace(str(secrets), MOUNT))
            self.tool_flags += ["--command-config", f"{MOUNT}/{file.name}"]
        output("chmod", "-R", "a+rX", secrets)
        compose.env["SECRETS"] = str(secrets)
        compose.must("up", "-d")
        self.names = {node: compose.container(service) for node, service in SERVICES.items()}

    def tool(self, *words):
        return output("docker", "exec", self.names[4], *words, *self.tool_flags)

    def wait_healthy(self):
        """Returns the active controller."""
        status = {}

        def healthy():
            out = run(["docker", "exec", self.names[4], "kvorum", "status", "-o", "json", "-b", *self.tool_flags[1:]])[1]
            status.update(json.loads(out or "{}"))
            return status.get("verdict") == "healthy" and len(status["node_list"]) == len(SERVICES)

        wait_until(healthy, lambda: "\n".join([str(status), *(logs(name)[-2000:] for name in self.names.values())]))
        return status["controller_id"]

    def admit_application(self):
        """Returns its settings for librdkafka."""
        settings = self.credentials.librdkafka() | {"broker.address.family": "v4"}
        if self.security == "sasl":
            self.tool("kafka-configs.sh", "--alter", "--user", "app", "--add-config", f"SCRAM-SHA-512=[password={password('app')}]")
            settings["sasl.mechanism"] = "SCRAM-SHA-512"
        if self.security == "mtls":
            self.tool("kafka-acls.sh", "--add", "--allow-principal", "User:CN=app", "--producer", "--consumer", "--topic", "load", "--group", "*")
        return settings


@pytest.mark.parametrize("security", os.environ["SECURITY"].split())
def test_separate_controllers_lose_nothing(security, tmp_path):
    with project(Path(__file__).parent / f"failover/{security}.yml") as compose:
        cluster = Deployment(compose, security, tmp_path)
        cluster.wait_healthy()
        settings = cluster.admit_application()
        cluster.tool("kafka-topics.sh", "--create", "--topic", "load", "--partitions", "6", "--replication-factor", "3")
        load = Load(f"{os.environ['BUILD']}/tests/cluster/judge", compose.bootstrap(), settings=settings)
        try:
            load.start()
            controller, leaders = cluster.wait_healthy(), load.wait_full()["leaders"]
            victims = [cluster.names[controller], cluster.names[leaders[0]]]
            led = ",".join(str(partition) for partition, leader in enumerate(leaders) if leader == leaders[0])
            load.ask(f"watch {leaders[0]} {led}", "watching")
            output("docker", "kill", *victims)
            load.hear("recovered")
            output("docker", "start", *victims)
            assert cluster.wait_healthy() in (1, 2, 3)
            load.wait_full()
            print(load.verdict())
        finally:
            load.end()
