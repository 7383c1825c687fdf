"""The last release and this build in one cluster. Each test is a generator that yields once per step passed."""
import argparse
import os
import shutil
import signal
import subprocess
import sys
import traceback
from pathlib import Path
from unittest.mock import patch

import contents
import transactions
from access import access_control
from bench import Bench
from contents import Admin
from load import Failure, expect, wait_until

NEWEST_LEVEL = 4


def stop(broker):
    broker.process.terminate()
    expect(broker.process.wait(60) == 0, "node %d exits with %s after SIGTERM", broker.id, broker.process.returncode)


def start(broker, binary):
    broker.binary = binary
    broker.start()


def wait_healthy(bench, cluster):
    wait_until("the cluster is healthy", lambda: bench.healthy(cluster), pause=0.1)


def roll(bench, load, brokers, binary, crash=None):
    for broker in brokers:
        if broker is crash:
            broker.kill()
        else:
            stop(broker)
        start(broker, binary)
        wait_healthy(bench, broker.cluster)
        load.wait_full()


def feature(admin):
    return next(f for f in admin.json("feature", "ls")["features"] if f["name"] == "kvorum.version")


def wait_logged(broker, text):
    wait_until(f"node {broker.id} logs '{text}'", lambda: text in Path(broker.log).read_text())


def wait_status(admin, text):
    wait_until(f"status says '{text}'", lambda: text in admin("status", code=None), pause=0.1)


def segments(broker):
    return {path: path.read_bytes() for name in ("records", "load", "__cluster_metadata")
            for path in Path(broker.dir).glob(name + "-*/*.log")}


def refuse_old_build(bench, load, admin, broker, old):
    journal = Path(broker.dir, "kvorum.journal")
    wait_until("the broker has a journal", journal.exists)
    broker.kill()
    before = segments(broker)
    start(broker, old)
    wait_logged(broker, "meta.properties has another version than 1")
    expect(broker.process.wait(30) != 0, "the release exits with status 0")
    expect(journal.exists(), "the refused build removed the journal")
    expect(before and segments(broker) == before, "the refused build changed its logs")
    start(broker, bench.binary)
    wait_healthy(bench, broker.cluster)
    load.wait_full()
    contents.verify(admin)


def rolling(bench, old):
    new = bench.binary
    cluster = bench.cluster(settings=contents.SETTINGS)
    brokers = cluster.brokers
    admin, old_admin = Admin(new, brokers), Admin(old, brokers)
    for broker in brokers:
        start(broker, old)
    wait_healthy(bench, cluster)
    contents.fill(old_admin)
    transactions.fill(old_admin)
    contents.verify(old_admin)
    load = bench.load(cluster, groups=(1, 2))
    load.start()
    yield "the release stores records, a compacted topic, offsets and configs"

    # The controller goes last: it drops the ranges that the other two register.
    controller = cluster.broker(next(n["node_id"] for n in admin.json("status")["node_list"]
                                     if n["role"] == "controller"))
    others = [b for b in brokers if b is not controller]
    roll(bench, load, others, new)
    wait_status(admin, f"waits for node {controller.id}")
    refusal = admin("feature", "upgrade", "--yes", code=1)
    expect(f"node {controller.id}" in refusal, "the refusal is: %s", refusal)
    refusal = Admin(new, others)("feature", "upgrade", f"kvorum.version={NEWEST_LEVEL}", "--yes", code=1)
    expect("INVALID_UPDATE_VERSION" in refusal, "the refusal is: %s", refusal)
    contents.verify(admin)
    yield "a mixed cluster serves and cannot be finalized"
    transactions.expect_refused(others[0])
    yield "transactions are refused, with the remedy"

    roll(bench, load, [controller], new)
    wait_status(admin, "can be finalized")
    admin("feature", "upgrade", code=2)  # needs --yes
    expect(feature(admin)["finalized"] < NEWEST_LEVEL, "the cluster was finalized without being asked")
    contents.verify(admin)
    admin("topic", "create", "interim", "deleted")
    admin("produce", "interim", lines=["written by the new build"])
    admin("topic", "rm", "deleted", "--yes")
    yield "upgraded"

    roll(bench, load, brokers, old, crash=brokers[1])
    contents.verify(old_admin)
    expect(old_admin.read("interim") == ["written by the new build"], "the new build's record is missing")
    yield "rolled back"

    roll(bench, load, brokers, new, crash=brokers[2])
    wait_until("the cluster can be finalized", lambda: feature(admin)["can_finalize"])
    admin("feature", "upgrade", "--yes")
    expect(feature(admin)["finalized"] == NEWEST_LEVEL, "the level is %s", feature(admin))
    expect("upgrade:" not in admin("status"), "status still reports an upgrade")
    admin("feature", "upgrade")  # nothing is left to confirm
    admin("feature", "upgrade", "kvorum.version=1", "--yes", code=1)
    contents.verify(admin)
    yield "upgraded again and finalized"
    producer = transactions.start(admin)
    yield "transactions commit and abort"

    refuse_old_build(bench, load, admin, brokers[0], old)
    yield "the release is refused and its logs are unchanged"
    yield load.verdict()

    expect(cluster.stop(60), "a node did not stop cleanly")
    bench.start(cluster)
    contents.verify(admin)
    transactions.finish(admin, producer)
    yield "everything is there after a restart of all nodes"


def mixed_bootstrap(bench, old):
    cluster = bench.cluster()
    cluster.broker(3).binary = old
    bench.start(cluster)
    found = feature(Admin(bench.binary, cluster.brokers))
    expect((found["finalized"], found["waiting_for_node"]) == (1, 3), "the feature is %s", found)
    yield "a cluster with an old founder starts at the old level"


def list_servers(broker, servers):
    """Replaces the broker's quorum setting by the addresses of these brokers, or by none."""
    config = Path(broker.config)
    lines = [line for line in config.read_text().splitlines() if not line.startswith("controller.quorum.")]
    if servers:
        addresses = ",".join(f"localhost:{b.controller_port}" for b in servers)
        lines.append(f"controller.quorum.bootstrap.servers={addresses}")
    config.write_text("\n".join(lines) + "\n")


def bootstrap_servers(bench, old):
    cluster = bench.cluster()
    first, *others = cluster.brokers
    admin = Admin(bench.binary, [first])
    for broker in cluster.brokers:
        list_servers(broker, cluster.brokers)
    start(first, old)
    wait_status(admin, "HEALTHY")
    admin.write_records()
    stop(first)
    start(first, bench.binary)
    expect(first.process.wait(60) == 2, "the exit code is %s", first.process.returncode)
    wait_logged(first, "Remove the setting to serve this data")
    list_servers(first, [])
    first.start()
    wait_status(admin, "HEALTHY")
    expect(admin.read("records") == contents.RECORDS, "the records differ")
    yield "the one-node cluster that the release formed with this key keeps its records"

    stop(first)
    shutil.rmtree(first.dir)
    list_servers(first, cluster.brokers)
    first.start()
    wait_status(admin, f"waits for localhost:{others[0].controller_port}")
    for broker in others:
        broker.start()
    wait_healthy(bench, cluster)
    wait_status(admin, "quorum 3/3")
    expect(feature(admin)["finalized"] == NEWEST_LEVEL, "a new cluster has %s", feature(admin))
    yield "empty nodes form one cluster, at the newest level"

    stranger = bench.cluster(nodes=1)
    bench.start(stranger)
    stop(others[0])
    list_servers(others[0], others + stranger.brokers)
    others[0].start()
    wait_status(admin, f"node 2 refuses localhost:{stranger.broker(1).controller_port}")
    wait_until("all nodes run", lambda: all(n["state"] == "running" for n in admin.json("status")["node_list"]))
    expect(not bench.healthy(cluster), "the cluster is healthy")
    yield "a listed node of another cluster is reported"


def retention(bench, old):
    broker = bench.cluster(nodes=1).broker(1)
    admin = Admin(bench.binary, [broker])
    config = Path(broker.config)
    base = config.read_text()

    def expect_days(days, binary, line=""):
        config.write_text(f"{base}\n{line}\n")
        start(broker, binary)
        wait_status(admin, "HEALTHY")
        admin("topic", "create", "t", "--if-not-exists")
        found = admin.json("config", "explain", "retention.ms", "topic", "t")["value"]
        expect(int(found) == days * 86400000, "%s has retention.ms=%s instead of %d days", binary, found, days)
        stop(broker)

    expect_days(30, old, "log.retention.hours=720")
    for binary in (old, bench.binary):
        expect_days(14, binary, "log.retention.hours=336")
    yield "a line in the file overrides the bootstrap value in both builds"

    with patch.dict(os.environ, KAFKA_CFG_LOG_RETENTION_HOURS="336"):
        for binary in (old, bench.binary):
            expect_days(30, binary)
        wait_logged(broker, "key=retention.ms here=1209600000 cluster=2592000000")
        yield "a variable that the release ignored does not shorten the bootstrap value"
        Path(broker.dir, "kvorum.settings").touch()
        expect_days(14, bench.binary)
        yield "the marker file applies it"


def main():
    tests = {t.__name__: t for t in (rolling, mixed_bootstrap, bootstrap_servers, retention, access_control)}
    parser = argparse.ArgumentParser(description=__doc__)
    for option in ("--old", "--new", "--judge"):
        parser.add_argument(option, required=True)
    parser.add_argument("--keep", action="store_true", help="keep the data directories and logs")
    parser.add_argument("names", nargs="*", help=", ".join(tests))
    args = parser.parse_args()
    if not set(args.names) <= set(tests):
        parser.error("the tests are " + ", ".join(tests))
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))  # so that the brokers are stopped
    passed = failed = 0
    for name in args.names or tests:
        bench = Bench(args.new, args.judge, args.keep)
        failed_before = failed
        try:
            for step in tests[name](bench, args.old):
                print(f"ok   {name}: {step}", flush=True)
                passed += 1
        except (Failure, OSError, subprocess.SubprocessError):
            print(f"FAIL {name}: {traceback.format_exc()}", flush=True)
            failed += 1
        finally:
            bench.close(failed > failed_before)
    print(f"{passed} passed, {failed} failed")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
