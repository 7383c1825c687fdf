"""Log directories on one volume share its free space, so plans count it once. Those on equal volumes do not."""
import shutil

import pytest
from admin_command import Admin
from growth import admin, is_healthy, new_node
from load import wait_until

NO_RESERVE = {"kvorum.reserve.bytes": 0}


def log_dirs(*paths):
    return NO_RESERVE | {"log.dirs": ",".join(paths)}


@pytest.fixture
def volumes(bench):
    return [bench.volume("shared", 20).path for _ in range(2)]


def test_mirror_check_counts_each_volume_once(new_cluster, volumes):
    first, second = volumes
    source = new_cluster(1)
    target = new_cluster(1, log_dirs(f"{first}/a", f"{second}/b", f"{first}/c"))
    counted = admin(target, f"mirror create old --source {source.bootstrap()} --dry-run")["free_bytes"]
    assert counted == pytest.approx(sum(shutil.disk_usage(path).free for path in volumes), rel=0.1)


def test_replica_plan_counts_each_volume_once(new_cluster, volumes):
    first, second = volumes
    cluster = new_cluster(1)
    size = shutil.disk_usage(first).free * 5 // 4
    admin(cluster, f"perf big -p 4 -r 1 -n {size // 10000} --size 10000 --rate 0 -q")
    voters = {"controller.quorum.voters": cluster.voters()}
    node = new_node(cluster, log_dirs(f"{first}/a", f"{first}/b"))

    def plan(code):
        node.start()
        wait_until("node 2 has joined", lambda: is_healthy(cluster, 2))
        return Admin(cluster.binary, cluster.brokers).run("topic", "alter", "big", "-r", "2", "--dry-run", code=code)

    assert "too little disk space" in plan(code=1).stderr
    node.kill()
    node.write_config(voters | log_dirs(f"{first}/a", f"{first}/b", f"{second}/c", f"{second}/d"))
    plan(code=0)
