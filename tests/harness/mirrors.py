"""One mirror, as the admin command shows it."""
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Any

from admin_command import Admin
from brokers import Cluster
from load import wait_until


def admin_of(cluster: Cluster) -> Admin:
    return Admin(cluster.binary, cluster.brokers)


def secrets_dir(cluster: Cluster) -> Path:
    return Path(cluster.dir) / "mirrors"


class Mirror:
    """The source is only a bootstrap list, so it may be Apache Kafka."""

    def __init__(self, target: Cluster, source: str, name: str = "old") -> None:
        self.target, self.source, self.name, self.admin = target, source, name, admin_of(target)

    def __call__(self, verb: str, *words: str, code: int | None = 0) -> str:
        """Runs `kvorum mirror VERB NAME …`, and returns stdout and stderr."""
        done = self.admin.run("mirror", verb, self.name, *words, code=code, timeout="90s")
        return str(done.stdout + done.stderr)

    def write_secrets(self, properties: Mapping[str, object]) -> None:
        new = secrets_dir(self.target) / "new"
        new.write_text("".join(f"{key}={value}\n" for key, value in properties.items()))
        new.rename(new.with_name(f"{self.name}.properties"))

    def create(self, *flags: str, code: int | None = 0) -> str:
        return self("create", "--source", self.source, "--yes", *flags, code=code)

    def status(self) -> dict[str, Any]:
        """Empty if the command fails."""
        return dict(self.admin.json("mirror", "status", self.name, code=None).get("mirrors", [{}])[0])

    def wait(self, what: str, condition: Callable[[dict[str, Any]], object]) -> dict[str, Any]:
        """The first status that meets the condition."""
        return dict(wait_until(what, self.status, pause=0.1, accept=lambda status: bool(status and condition(status))))

    def wait_copied(self, ends: Mapping[str, int]) -> dict[str, Any]:
        """`ends` has, for each topic, the sum of its partitions' end offsets on the source."""
        def copied(status: dict[str, Any]) -> bool:
            found = {t["name"]: sum(p["high_watermark"] or 0 for p in t["partitions"]) for t in status["topics"]}
            return status["lag_records"] == 0 and all(found.get(name) == end for name, end in ends.items())
        return self.wait(f"the mirror has copied {ends}", copied)
