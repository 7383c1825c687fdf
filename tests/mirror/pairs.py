"""A primary and its standby, and the commands of deploy/docs/standby.md."""
import json

from brokers import Cluster
from data import ends
from load import wait_until
from mirrors import Mirror, admin_of
from page import PAGE, Procedure

COMMITTED = ("--isolation", "read_committed")


class StandbySteps(Procedure):
    page = PAGE.with_name("standby.md")


def page(heading: str, primary: Cluster, standby: Cluster) -> StandbySteps:
    return StandbySteps(standby, heading, {"primary-1:9092": primary.bootstrap()})


def mirror_of(source: Cluster, target: Cluster) -> Mirror:
    """With ACLs, its user has only the manual's rights."""
    mirror = Mirror(target, source.bootstrap(), "standby")
    if source.credentials.layout.has_acls:
        admin_of(source)("acl", "allow", "User:mirror", "read,describe-configs", "topic:*")
        admin_of(source)("acl", "allow", "User:mirror", "describe,describe-configs", "group:*", "cluster")
        mirror.write_secrets(source.credentials.java("mirror"))
    return mirror


def reverse(mirror: Mirror, source: Cluster, *flags: str) -> dict[str, tuple[str, int]]:
    """For each topic, the action and the records that went to the trash."""
    login = [word.replace("--command-config", "--source-config") for word in source.credentials.command_flags()]
    done = mirror.admin.run("mirror", "reverse", mirror.name, "--yes", "-o", "json", *login, *flags, timeout="90s")
    return {t["name"]: (t["action"], t["trashed_records"]) for t in json.loads(done.stdout)["topics"]}


def wait_equal(mirror: Mirror, source: Cluster, *topics: str) -> None:
    mirror.wait_copied(ends(source, *topics))
    wait_until("verify passes", lambda: mirror.admin.run("mirror", "verify", mirror.name, code=None), accept=lambda done: done.returncode == 0)
