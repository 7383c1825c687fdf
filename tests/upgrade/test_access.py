"""ACLs, SCRAM users, quotas and dynamic configs during an upgrade."""
from admin_command import Admin
from contents import AUTHORIZER
from load import expect, wait_until

RELEASE = "FIRST"
AS_SUPER_USER = AUTHORIZER | {"super.users": "User:ANONYMOUS"}
CHANGES = [("acl", "allow", "User:app", "read", "topic:app-*"), ("user", "set", "app"), ("quota", "set", "user:app", "fetch=1M")]
CONFIGS = [("group", "jobs", "share.delivery.count.limit", "3"), ("broker", "all", "max.connections", "4321")]
PASSWORD = ["only-for-tests"]


def restart(broker, binary, settings):
    if broker.alive():
        broker.kill()
    broker.write_config(settings)
    broker.binary = binary
    broker.start()
    admin = Admin(binary, [broker])
    wait_until(f"node {broker.id} runs", lambda: admin("health", "--local", code=None).startswith("healthy"), pause=0.1)
    return admin


def expect_refused(admin):
    for words in CHANGES:
        refusal = admin(*words, lines=PASSWORD, code=1)
        expect("UNSUPPORTED_VERSION" in refusal, "the refusal is: %s", refusal)


def test_access_control(bench, old, note):
    new = bench.binary
    cluster = bench.cluster(nodes=2)
    controller, broker = cluster.brokers
    voter = {"controller.quorum.voters": cluster.voters().split(",")[0], "metadata.log.max.record.bytes.between.snapshots": 1}
    observer = voter | {"process.roles": "broker"}

    old_admin = restart(controller, old, voter)
    restart(broker, new, observer | AUTHORIZER)("topic", "create", "denied", code=5)
    expect("denied" not in old_admin("topic", "ls"), "the release's controller created the topic")
    note("a broker with an authorizer does not forward denied requests to the release")

    expect_refused(restart(broker, new, observer | AS_SUPER_USER))
    admin = restart(controller, new, voter | AS_SUPER_USER)
    expect_refused(admin)
    for kind, name, key, value in CONFIGS:
        expect("feature upgrade" in admin("config", "set", kind, name, f"{key}={value}", code=1), "no remedy for %s", key)
    restart(controller, old, voter)
    note("ACLs and users are refused before finalizing, so the release still starts")

    admin = restart(controller, new, voter | AS_SUPER_USER)
    wait_until("the upgrade is finalized", lambda: admin("feature", "upgrade", "--yes", code=None), pause=0.1)
    broker.kill()
    for words in CHANGES:
        admin(*words, lines=PASSWORD)
    for kind, name, key, value in CONFIGS:
        admin("config", "set", kind, name, f"{key}={value}")
    for node, settings in ((controller, voter), (broker, observer)):
        admin = restart(node, new, settings | AS_SUPER_USER)
        expect("topic:app-*" in admin("acl", "ls") and "app" in admin("user", "ls"), "node %d lacks the ACL or the user", node.id)
        expect("app" in admin("quota", "ls"), "node %d lacks the quota", node.id)
        for kind, name, key, value in CONFIGS:
            expect(value in admin("config", "get", kind, name, key), "node %d lacks %s", node.id, key)
    note("after finalizing they survive a crash and reach a broker that was down")
