"""The commands of the pages on tiering and backups, and what a cluster shows of both."""
import hashlib
import shutil
from pathlib import Path
from typing import Any

from brokers import Cluster
from data import describe
from load import wait_until
from mirrors import admin_of
from page import PAGE, Procedure

COMMITTED = ("--isolation", "read_committed")
TIERED = ("-c", "remote.storage.enable=true", "-c", "retention.ms=-1", "-c", "local.retention.bytes=0")
REMOTE = (*TIERED, "-c", "local.retention.ms=1")  # the active segment too


class TieringSteps(Procedure):
    page = PAGE.with_name("tiering.md")


class BackupSteps(Procedure):
    page = PAGE.with_name("backup.md")


class BucketSteps(Procedure):
    page = PAGE.with_name("bucket.md")


def partitions(cluster: Cluster, topic: str) -> list[dict[str, Any]]:
    return list(describe(cluster, topic)["partitions"])


def wait_remote(cluster: Cluster, topic: str) -> list[dict[str, Any]]:
    """Waits until no record of a topic with TIERED is on its leader's disk."""
    return list(wait_until(f"{topic} is only in the bucket", lambda: partitions(cluster, topic), accept=lambda found: all(
        p["tier"] and p["tier"]["local_start"] == p["high_watermark"] for p in found)))


def objects(folder: Path) -> dict[Path, str]:
    """The checksum of each object in a folder that does not change."""
    return {path: hashlib.sha256(path.read_bytes()).hexdigest() for path in folder.rglob("[!.]*") if path.is_file()}


def wipe(cluster: Cluster) -> None:
    """Kills all nodes, and starts them on empty directories."""
    for node in cluster.nodes:
        node.kill()
    for node in cluster.nodes:
        shutil.rmtree(node.dir)
    cluster.start()
    admin_of(cluster).run("health", "--wait", timeout="60s")
