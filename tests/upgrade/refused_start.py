"""An operator tries an earlier release on a finalized cluster that has crashed."""
import hashlib
from pathlib import Path

import log_dirs
from admin_command import Admin
from brokers import kill_together
from load import wait_until
from rolling import start

SETTINGS = {"log.segment.bytes": 1 << 20}


def fingerprint(roots):
    return {path: path.is_dir() or hashlib.sha256(path.read_bytes()).digest() for root in roots for path in Path(root).rglob("*")}


def start_on_finalized_directories(bench, old):
    cluster = bench.cluster(settings=SETTINGS)
    roots = {broker: [broker.dir] for broker in cluster.brokers}
    last = cluster.brokers[-1]
    roots[last].append(last.dir + "-second")
    log_dirs.configure(last, roots[last], bench.settings(SETTINGS))
    bench.start(cluster)
    admin = Admin(bench.binary, cluster.brokers)
    for topic in "kept", "deleted":
        admin("topic", "create", topic, "-p", "2")
    admin("topic", "delete", "deleted", "--yes")
    written = []

    def have_journals():
        for partition in 0, 1:
            written.append(f"record {len(written)}")
            admin("produce", f"kept:{partition}", lines=written[-1:])
        return all(Path(root, "kvorum.journal").exists() for paths in roots.values() for root in paths)

    wait_until("every directory has a journal", have_journals)
    have_journals()
    kill_together(cluster.brokers)
    for broker, paths in roots.items():
        before, logged = fingerprint(paths), len(broker.read_log())
        start(broker, old)
        assert broker.process.wait(60) != 0
        after, said = fingerprint(paths), broker.read_log()[logged:]
        changed = [str(path) for path in before | after if before.get(path) != after.get(path)]
        assert not changed, changed
        assert "version" in said or broker is last, said  # the first two releases refuse any second directory
        broker.binary = bench.binary
    bench.start(cluster)
    assert sorted(admin.read("kept")) == sorted(written)
