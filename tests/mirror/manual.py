"""The commands of deploy/docs/migration.md."""
import re

from brokers import Cluster
from page import PAGE, Procedure


class Steps(Procedure):
    page = PAGE.with_name("migration.md")


def steps(heading: str, target: Cluster, source: Cluster, address: str | None = None) -> Steps:
    """`address` is where the mirror reaches the source, if not at its usual listener."""
    flags = source.credentials.command_flags()
    return Steps(target, heading, {"-b kafka-1:9092": f"-b {source.bootstrap()}", "kafka-1:9092": address or source.bootstrap(),
                                   "--command-config kafka-admin.properties": " ".join(flags)})


def secrets(source: Cluster, address: str) -> dict[str, str]:
    """The page's properties file."""
    [text] = re.findall(r"^```properties\n(.*?)^```", Steps.page.read_text(), re.MULTILINE | re.DOTALL)
    text = text.replace("kafka-1:9092", address).replace("/etc/kvorum/mirrors/kafka-ca.pem", str(source.credentials.authority))
    return dict(line.split("=", 1) for line in text.splitlines())
