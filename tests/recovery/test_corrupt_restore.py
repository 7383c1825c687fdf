"""A restored log keeps the intact records behind its corruption, and the command says what is left to do."""
from pathlib import Path

from admin_command import Admin
from load import wait_until
from page import Procedure
from segments import batches, corrupt, segments
from test_loss import kcat, records_at, restart, run_kcat, value

FAILED = 1


def fill(cluster, admin):
    """The topic `orders` with one replica and 1,000 records, in batches of 50. Returns its broker."""
    admin("topic", "create", "orders", "-p", "1", "-r", "1")
    run_kcat(cluster.broker(1), "-P", "-X", "batch.num.messages=50", "-X", "linger.ms=500",
             lines=map(value, range(1000))).check_returncode()
    return next(node for node in cluster.brokers if segments(node, "orders"))


def expect_all_but(admin, topic, lost):
    admin("health", "--wait")
    assert admin.read(topic, form=r"%o %v\n") == [f"{o} {value(o)}" for o in range(1000) if o not in lost]


def test_the_segment_that_a_repair_has_saved(new_cluster):
    cluster = new_cluster(3)
    admin = Admin(cluster.binary, cluster.brokers)
    node = fill(cluster, admin)
    assert cluster.stop()
    bad = corrupt(node, "orders", 420)
    restart(cluster, admin)
    admin("log", "repair", "orders:0", "--accept-loss", "--yes")

    steps = Procedure(cluster, "Stray logs")
    plan = steps.run("stray restore", flags="--dry-run").out
    assert " 0 1000 orders-0." in " ".join(plan.split())
    assert f"corrupt at offsets {bad.first} to {bad.last}." in plan
    for _ in range(2):  # a repeated command says it again
        assert "kvorum log repair orders-recovered:0 --accept-loss" in steps.run("stray restore", code=FAILED).err
    assert f"Gave up offsets {bad.first} to {bad.last}." in steps.run("log repair").out
    expect_all_but(admin, "orders-recovered", bad.offsets)


def test_a_whole_log_with_zeroed_headers_and_a_corrupt_last_batch(new_cluster):
    cluster = new_cluster(1)
    admin = Admin(cluster.binary, cluster.brokers)
    node = fill(cluster, admin)
    assert cluster.stop()
    (path,) = segments(node, "orders")
    zeroed = list(batches(path))[8:10]
    bad = [corrupt(node, "orders", 0), *zeroed, corrupt(node, "orders", 999)]
    with open(path, "r+b") as f:
        f.seek(zeroed[0].position)
        f.write(bytes(zeroed[0].size + 100))
    path.parent.rename(Path(node.dir, f"orders-0.{1:032x}-stray"))
    cluster.start()

    words = ("stray", "restore", "orders", "--as", "saved")
    (row,) = wait_until("the plan", lambda: admin.json(*words, "--dry-run", code=None).get("plan"))["partitions"]
    assert row["end_offset"] == 1000
    assert [(r["first_offset"], r["last_offset"]) for r in row["corrupt"]] == [
        (0, bad[0].last), (zeroed[0].first, zeroed[1].last), (bad[-1].first, 999)]
    assert admin.json(*words, "--yes", code=FAILED)["status"] == "corrupt"
    admin("log", "repair", "saved:0", "--accept-loss", "--yes")
    admin("topic", "rm", "orders", "--yes")
    expect_all_but(admin, "saved", {o for batch in bad for o in batch.offsets})


def test_a_deleted_topic_with_a_corrupt_range(new_cluster):
    cluster = new_cluster(1)
    admin = Admin(cluster.binary, cluster.brokers)
    node = fill(cluster, admin)
    assert cluster.stop()
    bad = corrupt(node, "orders", 420)
    restart(cluster, admin)
    admin("log", "repair", "orders:0", "--dry-run")
    admin("topic", "rm", "orders", "--yes")
    wait_until("the log is in the trash", lambda: list(Path(node.dir).glob("orders-0.*-trash")))

    error = admin("topic", "restore", "orders", "--yes", code=FAILED)
    assert f"corrupt at offsets {bad.first} to {bad.last}." in error
    assert "kvorum log repair orders:0 --accept-loss" in error
    admin("log", "repair", "orders:0", "--accept-loss", "--yes")
    assert kcat(node).stdout == records_at(o for o in range(1000) if o not in bad.offsets)
