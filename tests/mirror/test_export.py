"""kvorum export and kvorum apply between two clusters."""
import resource
from collections import Counter
from pathlib import Path

import apache
import pytest
from applying import AS_SUPER_USER, Applier, acl, add_odd_entries, kill_at_each_request


@pytest.fixture
def kafka(bench):
    cluster = apache.new_kafka(bench, "4.4", 1)
    cluster.broker(1).write_config(apache.settings(1) | AS_SUPER_USER | {"log.retention.hours": 1, "broker.session.timeout.ms": 60000})
    cluster.start()
    apache.wait_in_sync(cluster)
    return Applier(bench.binary, cluster)


def entries(scale):
    return {"topics": [{"name": f"t{i}", "partitions": 1, "config": {"retention.ms": 10**9 + i}} for i in range(200 * scale)],
            "users": [{"name": f"u{i}", "password-file": "password", "quotas": {"produce": 10**6 + i}} for i in range(10 * scale)],
            "acls": [acl(f"User:u{i // 25}", "read write", f"topic:t{i}", deny=i % 10 == 0) for i in range(250 * scale)]}


def cpu_of_commands():
    """A broker counts only after it has ended."""
    return sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2])


def cpu_of_broker(cluster):
    return sum(int(path.read_text().split()[0]) for path in Path(f"/proc/{cluster.broker(1).process.pid}/task").glob("*/schedstat")) / 1e9


@pytest.mark.long
def test_a_large_cluster_moves_from_kafka(kafka, new_cluster, note):
    seconds = {}
    for scale in 1, 10:
        kafka(entries(scale))
        target = Applier(kafka.binary, new_cluster(1, AS_SUPER_USER))
        before = cpu_of_commands()
        text = kafka.export_with_passwords()
        idle = cpu_of_broker(target.cluster)
        target(text)
        broker = cpu_of_broker(target.cluster) - idle
        kafka.check(text)
        target.check(text)
        seconds[scale] = cpu_of_commands() - before + broker
        note(f"{200 * scale} topics: {seconds[scale]:.2f} s of CPU, of which {broker:.2f} s in the new broker")
    state = target.state()
    assert state == kafka.state()
    assert Counter(fact[0] for fact in state) == {"topic": 2000, "config": 2000, "user": 2 * 100, "quota": 100, "allow": 4500, "deny": 500}
    assert seconds[10] <= 12 * seconds[1]


@pytest.mark.long
def test_apply_on_kafka(kafka, new_cluster, note):
    requests, states = kill_at_each_request(kafka, rewrites=True)
    note(f"{requests} kills left {states} different states")
    assert states >= 10

    add_odd_entries(kafka.cluster)
    kafka({"topics": [{"name": "day", "config": {"retention.ms": "1d", "min.cleanable.dirty.ratio": "0.00010", "preallocate": "FALSE"}}]})
    assert "--accept-loss" in kafka.refusal({"topics": [{"name": "day"}]})
    assert "file.yaml:3" in kafka.refusal("topics:\n- name: fine\n- {name: bad, config: {retention: 1}}")
    kafka({"topics": [{"name": "day", "delete": True}], "acls": [acl("User:ops", "alter", "cluster")]}, "--accept-loss")
    assert "--force" in kafka.refusal({"acls": [acl("User:ops")]})
    kafka({"acls": [acl("User:ops")]}, "--force")

    target = Applier(kafka.binary, new_cluster(1, AS_SUPER_USER))
    target(kafka.export_with_passwords())
    assert target.state() == kafka.state()
    kafka.check(target.run("export").stdout)


def test_a_file_leaves_a_copy_to_its_mirror(source, target, mirror):
    Applier(source.binary, source)({"topics": [{"name": "t", "partitions": 1}]})
    mirror.create()
    mirror.wait_copied({"t": 0})
    apply = Applier(target.binary, target)
    apply.check(apply.run("export").stdout)
    for change in {"delete": True}, {"partitions": 2}, {"config": {"retention.ms": 5}}:
        assert "mirror old" in apply.refusal({"topics": [{"name": "new"}, {"name": "t", **change}]}, "--accept-loss").lower()
