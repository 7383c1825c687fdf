"""Volumes that differ from a local ext4: in letter case, locks, fallocate and owners."""
import stat
import subprocess
import zlib
from pathlib import Path

import pytest
import wire
from load import wait_until
from mirrors import admin_of
from needs import need
from programs import BUILD
from volumes import CaselessVolume

SMALL = {"kvorum.reserve.bytes": 1 << 20, "num.partitions": 1}
VALUES = [f"order-{i}" for i in range(100)]


def start_caseless(bench, nodes):
    need("need_packages exfatprogs exfat-fuse")
    volume = CaselessVolume("caseless", 120, bench.keep, "exfat")
    bench.volumes.append(volume)
    bench.nodes_may_fail = False
    cluster = bench.cluster(nodes, SMALL)
    for broker in cluster.brokers:
        broker.dir = f"{volume.path}/node{broker.id}"
        broker.write_config(SMALL)
    bench.start(cluster)
    return cluster, admin_of(cluster)


def wait_for_conflict(admin, topic):
    def health():
        done = admin.run("health", code=None)
        return " ".join((done.stdout + done.stderr).split())
    wait_until("health names the conflict", health, pause=0.2, accept=lambda text: f"The replica of {topic}-0 is offline" in text)


@pytest.mark.parametrize(("nodes", "before"), [(3, 0), (1, 50)], ids=["case-empty", "case-written"])
def test_a_topic_never_takes_the_directory_of_another(bench, nodes, before):
    cluster, admin = start_caseless(bench, nodes)
    admin("topic", "create", "orders")
    admin("produce", "orders", lines=VALUES[:before])
    with cluster.broker(1).connect() as client:
        assert client.create_topic("Orders", 1, nodes)[0] == wire.NONE
    wait_for_conflict(admin, "Orders")
    admin("produce", "orders", lines=VALUES[before:])
    for broker in cluster.brokers:
        with broker.connect() as client:
            assert client.produce("Orders", 0, wire.batch([b"other"]), timeout_ms=500)[0] != wire.NONE
    admin("topic", "create", "later")
    admin("produce", "later", lines=VALUES)
    assert cluster.stop(60)
    cluster.start()
    wait_for_conflict(admin, "Orders")
    assert admin.read("orders") == admin.read("later") == VALUES
    admin("topic", "rm", "Orders", "--yes")
    wait_until("health", lambda: bench.healthy(cluster), pause=0.2)
    assert admin.read("orders") == VALUES


def test_a_restored_topic_waits_for_its_directory(bench):
    cluster, admin = start_caseless(bench, 1)
    admin("topic", "create", "orders")
    admin("produce", "orders", lines=VALUES)
    admin("topic", "rm", "orders", "--yes")
    admin("topic", "create", "Orders")
    admin("produce", "Orders", lines=["other"])
    admin.run("topic", "restore", "orders", "--yes", code=None, timeout="10s")
    wait_for_conflict(admin, "orders")
    assert admin.read("Orders") == ["other"]
    admin("topic", "rm", "Orders", "--yes")
    wait_until("health", lambda: bench.healthy(cluster), pause=0.2)
    assert admin.read("orders") == VALUES


def start_with_quirk(bench, quirk):
    need("need_build tests/cluster/libodd_volume.so")
    cluster = bench.cluster(1, SMALL, wrap=lambda _: ["env", f"LD_PRELOAD={BUILD}/tests/cluster/libodd_volume.so", f"ODD_VOLUME={quirk}"])
    bench.start(cluster)
    return cluster


def test_one_kind_of_lock_admits_one_broker(bench):
    cluster = start_with_quirk(bench, "locks")
    first, second = cluster.broker(1), bench.cluster(1).broker(1)
    second.dir = first.dir
    second.write_config(SMALL)
    done = subprocess.run([*cluster.wrap(first), bench.binary, "server", "--config", second.config],
                          capture_output=True, text=True, timeout=60, check=False)
    assert done.returncode != 0
    assert "another broker uses this data directory" in done.stdout + done.stderr


def test_segments_roll_although_fallocate_grows_files(bench):
    cluster = start_with_quirk(bench, "fallocate")
    admin, values = admin_of(cluster), [f"{i:1000}" for i in range(4000)]
    admin("topic", "create", "orders", "-c", "segment.bytes=1048576")
    admin("produce", "orders", lines=values)
    assert len(list(Path(cluster.broker(1).dir, "orders-0").glob("*.log"))) > 2
    assert cluster.stop(60)
    bench.start(cluster)
    assert admin.read("orders") == values


def test_the_reserve_holds_space_although_fallocate_reserves_nothing(bench):
    cluster = start_with_quirk(bench, "hollow")
    broker = cluster.broker(1)
    reserve = Path(broker.dir, "kvorum.reserve")

    def is_incompressible():
        return len(zlib.compress(reserve.read_bytes())) >= SMALL["kvorum.reserve.bytes"]
    assert is_incompressible() and "event=volume_cannot_reserve" in broker.read_log()
    assert cluster.stop(60)
    reserve.write_bytes(b"")  # as earlier releases left it
    bench.start(cluster)
    assert is_incompressible()
    admin_of(cluster)("topic", "create", "orders")
    admin_of(cluster)("produce", "orders", lines=VALUES)


def test_a_working_fallocate_makes_the_reserve_without_writes(bench):
    broker = start_with_quirk(bench, "none").broker(1)
    reserve = Path(broker.dir, "kvorum.reserve").stat()
    assert reserve.st_size == 0 and reserve.st_blocks * 512 >= SMALL["kvorum.reserve.bytes"]
    assert "event=volume_cannot_reserve" not in broker.read_log()


@pytest.mark.parametrize(("root", "modes"), [(0o2775, {0o2770, 0o660}), (0o755, {0o750, 0o640})], ids=["bucket-shared", "bucket-private"])
def test_the_umask_does_not_lock_the_group_out_of_its_bucket(bench, tmp_path, root, modes):
    tmp_path.chmod(root)
    cluster = bench.cluster(1, SMALL | {"kvorum.bucket.dir": tmp_path}, wrap=lambda _: ["sh", "-c", 'umask 022; exec "$@"', "-"])
    bench.start(cluster)
    admin = admin_of(cluster)
    admin("topic", "create", "orders")
    admin("produce", "orders", lines=VALUES)
    admin("backup", "create")
    assert cluster.stop(60)
    assert {stat.S_IMODE(path.stat().st_mode) for path in tmp_path.rglob("*") if path.name != ".kvorum-bucket"} == modes
