"""A release's objects and volumes are restored in a second namespace, as a backup tool does, and both clusters run."""

import subprocess

import pytest
from installation import BROKERS, Installation
from machines import NODES

pytestmark = pytest.mark.long


def restore_claim(copy, name, source):
    volume = copy.kubernetes.add_volume(list(NODES))
    subprocess.run(["cp", "-a", f"{source}/.", copy.kubernetes.dir / volume], check=True)
    copy.namespace.call("POST", "persistentvolumeclaims", {"metadata": {"name": name}, "spec": {
        "volumeName": volume, "accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "10Gi"}}}})


def records(installation):
    installation.kvorum("health", "--wait")
    return installation.kvorum("consume", "kept", "-O", "beginning", "-e").split()


def test_a_copy_in_another_namespace_stays_apart(cluster, note):
    cluster.apply()
    cluster.kvorum("topic", "create", "kept", "-r", "3")
    cluster.kvorum("produce", "kept", stdin="both\n")
    manifest = cluster.release.helm("get", "manifest", "kvorum")[1]
    assert cluster.release.helm("uninstall", "kvorum")[0] == 0
    cluster.wait("the end of all nodes", lambda: not cluster.namespace.all("pods").keys() & set(BROKERS))
    (cluster.dir / "copy").mkdir()
    copy = Installation(cluster.kubernetes, cluster.dir / "copy", cluster.cleanup)
    for name in BROKERS:
        restore_claim(copy, f"data-{name}", cluster.volume(f"data-{name}"))

    cluster.apply()
    load = cluster.start_load()
    copy.kubectl("apply", "-f", "-", stdin=manifest)
    copy.wait("the copy's pods", lambda: sum("podIP" in pod["status"] for pod in copy.namespace.all("pods").values()) == 3)
    cluster.apply(podLabels={"restarted": "yes"})  # a rolling restart, during which each node's place is free for a moment
    copy.wait_for_rollout()
    copy.kvorum("produce", "kept", stdin="copy\n")
    cluster.kvorum("produce", "kept", stdin="original\n")
    copy.replace("kvorum-1")

    assert (records(cluster), records(copy)) == (["both", "original"], ["both", "copy"])
    assert "orders" not in copy.kvorum("topic", "ls")
    for name in BROKERS:
        assert cluster.namespace.name not in copy.kubectl("logs", name)
        assert "hello_refused" not in cluster.kubectl("logs", name)
    copy.check_restarts()
    note(cluster.verdict(load))
