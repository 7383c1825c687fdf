"""Schemas get lost in every way that the cluster allows. Their ids are not given again."""
import json
import signal
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from admin_command import Admin
from data import describe, ends, fill
from layouts import LAYOUTS
from load import wait_until
from mirrors import Mirror
from registries import body_of, record
from stores import TOPIC, new_id, restart

GAP = 100000


def name_of(registry, schema_id):
    """None if the id is unknown."""
    response = registry.call("GET", f"/schemas/ids/{schema_id}")
    assert response.status in (200, 404), response.text
    return json.loads(response.json()["schema"])["name"] if response.status == 200 else None


def test_no_command_damages_the_topic(bench, new_registry):
    bench.layout = LAYOUTS["separate-mtls"]
    registry = new_registry(1)
    kept = new_id(registry, "kept")
    assert "one partition" in registry.admin("topic", "alter", TOPIC, "-p", "3", "--yes", code=1)
    for verb, *entries in ("set", "cleanup.policy=delete", "retention.ms=1000"), ("set", "cleanup.policy=compact,delete"), ("unset", "cleanup.policy"):
        assert "needs cleanup.policy=compact" in registry.admin("config", verb, "topic", TOPIC, *entries, "--yes", code=1)
    registry.admin("config", "set", "topic", TOPIC, "segment.ms=3600000", "--yes")
    assert new_id(registry, "later") > kept and name_of(registry, kept) == "kept"


def test_the_topic_is_deleted_and_erased(new_registry):
    registry = new_registry(1)
    assert name_of(registry, 1) is None
    assert TOPIC not in registry.admin("topic", "ls")
    deleted = new_id(registry, "deleted")

    registry.admin("topic", "rm", TOPIC, "--yes")
    with registry.cluster.broker(1).connect() as client:
        assert not client.request("Metadata", 6, topics=[{"name": TOPIC}], allow_auto_topic_creation=True)["topics"][0]["partitions"]
    registry.admin("health", code=10)
    assert registry.request("GET", f"/schemas/ids/{deleted}").status == 503
    assert f"kvorum topic restore {TOPIC}" in registry.request("POST", "/subjects/new/versions", body_of(record())).text
    assert f"kvorum topic restore {TOPIC}" in registry.admin.run("status", code=None).stdout
    assert f"kvorum topic restore {TOPIC}" in registry.admin.run("schema", "ls", code=None).stderr
    registry.admin("topic", "restore", TOPIC, "--yes")
    assert "was deleted" not in registry.admin("status")
    assert name_of(registry, deleted) == "deleted"

    registry.admin("topic", "rm", TOPIC, "--yes")
    registry.admin("trash", "rm", TOPIC, "--yes")
    assert new_id(registry, "new") > deleted and name_of(registry, deleted) is None


def test_an_unclean_election_and_an_import_of_what_it_lost(bench, new_registry):
    bench.layout = LAYOUTS["separate-mtls"]
    registry = new_registry(2, {"min.insync.replicas": 1})
    first, second = registry.cluster.brokers
    kept = new_id(registry, "kept")
    registry.admin("config", "set", "topic", TOPIC, "min.insync.replicas=1", "unclean.leader.election.enable=true", "--yes")
    wait_until("two replicas", lambda: len(describe(registry.cluster, TOPIC)["partitions"][0]["isr"]) == 2)
    first.kill()
    lost = registry.ok("POST", "/subjects/lost/versions", body_of(record(name="lost")), node=2)["id"]
    second.kill()
    first.start()
    wait_until("the election", lambda: Admin(bench.binary, [first]).run("schema", "ls", code=None).returncode == 0, pause=0.2)
    assert new_id(registry, "new") > lost
    assert [name_of(registry, n) for n in (kept, lost)] == ["kept", None]
    registry.ok("PUT", "/mode/lost", {"mode": "IMPORT"})
    assert registry.register("lost", record(name="lost"), id=lost) == lost
    assert name_of(registry, lost) == "lost"


def test_a_quorum_recovery_on_a_node_that_was_behind(bench, new_registry):
    registry = new_registry(3)
    survivor, *others = registry.cluster.brokers
    kept = new_id(registry, "kept")
    wait_until("three replicas", lambda: len(describe(registry.cluster, TOPIC)["partitions"][0]["isr"]) == 3)
    survivor.kill()
    lost = registry.ok("POST", "/subjects/lost/versions", body_of(record(name="lost")), node=2)["id"]
    for broker in others:
        broker.kill()
    subprocess.run([bench.binary, "quorum", "recover", "--config", survivor.config, "--yes"], check=True, timeout=60)
    survivor.start()
    for words in (("config", "set", "topic", TOPIC, "min.insync.replicas=1"), ("leader", "elect", "--unclean", "--all")):
        wait_until(words[0], lambda words=words: registry.admin.run(*words, "--yes", code=None), pause=0.2, accept=lambda done: done.returncode == 0)
    assert new_id(registry, "new") > GAP
    assert [name_of(registry, n) for n in (kept, lost)] == ["kept", None]


@pytest.mark.parametrize("has_schemas", [True, False])
def test_an_older_backup_is_restored_twice(new_registry, tmp_path, has_schemas):
    settings = {"kvorum.bucket.dir": tmp_path}
    registry = new_registry(1, settings)
    registry.admin("topic", "create", "orders")
    fill(registry.cluster, "orders", range(3))
    kept = new_id(registry, "kept") if has_schemas else None
    registry.admin("backup", "create")
    given = [new_id(registry, "lost")]
    for name in ("second", "third"):
        registry.cluster.broker(1).kill()
        time.sleep(2)  # the clock parts two restores by one id a second
        registry = new_registry(1, settings)
        registry.admin("backup", "restore", "--latest", "--yes")
        given.append(new_id(registry, name))
        assert given[-1] > max(GAP, given[-2]) and name_of(registry, given[-2]) is None
        assert kept is None or name_of(registry, kept) == "kept"
    restart(registry, settings)
    assert new_id(registry, "next") - given[-1] < 10

    registry.cluster.broker(1).kill()
    registry = new_registry(1, settings)
    new_id(registry, "too_early")
    registry.admin("backup", "restore", "--latest", "--skip-existing", "--yes", *["--force"] * has_schemas)
    assert new_id(registry, "beside_restored_records") > GAP


def test_a_lagging_mirror_fails_over_and_back(new_registry):
    primary, standby = new_registry(1), new_registry(1)
    kept = [new_id(primary, "kept0")]
    mirror = Mirror(standby.cluster, primary.cluster.bootstrap())
    mirror.create()
    for n in range(2):
        mirror.wait_copied(ends(primary.cluster, TOPIC))
        assert name_of(standby, kept[n]) == f"kept{n}"
        if n == 0:
            kept.append(new_id(primary, "kept1"))
    assert new_id(standby, "kept1") == kept[1]
    assert "mirror" in standby.call("POST", "/subjects/new/versions", body_of(record())).text
    mirror("pause")
    lost = new_id(primary, "lost")
    mirror("failover", "--yes")
    promoted = new_id(standby, "promoted")
    assert promoted > GAP and name_of(standby, lost) is None

    mirror("reverse", "--yes")
    back = Mirror(primary.cluster, standby.cluster.bootstrap())
    back.wait_copied(ends(standby.cluster, TOPIC))
    assert [name_of(primary, n) for n in (kept[1], lost, promoted)] == ["kept1", None, "promoted"]
    back("pause")
    lost = new_id(standby, "lost_too")
    back("failover", "--yes")
    assert new_id(primary, "home") > promoted + GAP > lost


def test_a_silent_leader_is_replaced_within_one_request(new_registry):
    registry = new_registry(3)
    kept = new_id(registry, "kept")
    leader = registry.leader()
    others = Admin(registry.bench.binary, [broker for broker in registry.cluster.brokers if broker is not leader])
    leader.process.send_signal(signal.SIGSTOP)
    try:
        assert "kept" in others("schema", "get", "--id", str(kept))
    finally:
        leader.process.send_signal(signal.SIGCONT)


@pytest.mark.parametrize("origin", ["registered", "restored", "mirrored"])
def test_plans_warn_of_other_schemas_in_the_target(new_registry, tmp_path, origin):
    source, target = (new_registry(1, {"kvorum.bucket.dir": tmp_path}) for _ in range(2))
    new_id(source, "theirs")
    source.admin("topic", "create", "orders")
    backup = source.admin.json("backup", "create")["backup"]["id"]

    def warnings():
        plans = (target.admin("backup", "restore", backup, "--topic", "orders", "--dry-run"),
                 Mirror(target.cluster, source.cluster.bootstrap()).create("--topics", "orders", "--dry-run"))
        return sum("wrong schema" in plan for plan in plans)

    assert warnings() == 0
    if origin == "registered":
        new_id(target, "ours")
    elif origin == "restored":
        target.admin("backup", "restore", backup, "--topic", TOPIC, "--yes")
    else:
        mirror = Mirror(target.cluster, source.cluster.bootstrap(), "schemas")
        mirror.create("--topics", TOPIC)
        mirror.wait_copied(ends(source.cluster, TOPIC))
    assert warnings() == (2 if origin == "registered" else 0)


@pytest.mark.parametrize("way", ["restore", "mirror"])
def test_records_do_not_arrive_beside_other_schemas(new_registry, tmp_path, way):
    source, target = (new_registry(1, {"kvorum.bucket.dir": tmp_path}) for _ in range(2))
    shared = new_id(source, "theirs")
    assert new_id(target, "ours") == shared
    source.admin("topic", "create", "orders")
    source.admin("backup", "create")
    words = (["backup", "restore", "--latest", "--skip-existing"] if way == "restore"
             else ["mirror", "create", "old", "--source", source.cluster.bootstrap()])
    refused = target.admin.run(*words, "--yes", code=1)
    assert "wrong schema" in refused.stdout and "--force" in refused.stdout + refused.stderr
    assert "orders" not in target.admin("topic", "ls")
    target.admin(*words, "--force", "--dry-run")
    target.admin("topic", "rm", TOPIC, "--purge", "--yes")
    target.admin(*words, "--yes")
    wait_until("the id has the source's schema", lambda: name_of(target, shared) == "theirs")


def test_lookups_of_unknown_ids_share_their_records(new_registry):
    registry = new_registry(1)
    highest = new_id(registry, "kept")
    before = ends(registry.cluster, TOPIC)[TOPIC]
    began = time.monotonic()
    with ThreadPoolExecutor(6) as pool:
        assert set(pool.map(lambda n: name_of(registry, highest + n), range(1, 61))) == {None}
    allowed = 1 + 10 * (time.monotonic() - began)
    assert 0 < ends(registry.cluster, TOPIC)[TOPIC] - before <= allowed
