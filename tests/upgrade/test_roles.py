"""A Deny for a role holds on an upgraded broker whose controllers still run release 0.5.0, and for a session that spans the finalizing."""
import pytest
import wire
from admin_command import Admin
from applying import Applier, acl
from load import wait_until
from programs import kvorum
from rolling import finalize, start, stop, wait_healthy
from token_listener import TokenListener

RELEASE = "THIRD"
DENIED = 29


@pytest.mark.layouts(["separate-mtls"])
def test_a_deny_wins_at_every_step(bench, old):
    cluster = bench.cluster(1)
    [broker] = cluster.brokers
    tokens, admin = TokenListener(cluster), Admin(bench.binary, [broker])
    for node in cluster.nodes:
        node.write_config(tokens.settings(node))
        start(node, old)
    wait_healthy(bench, cluster)
    admin("topic", "create", "secret")
    admin("acl", "allow", "User:alice", "all", "topic:*")
    deny = "acl", "deny", "Role:guest", "read,create,delete", "topic:secret*"
    apply, file = Applier(bench.binary, cluster), {"acls": [acl("Role:other", "read", "topic:secret", deny=True)]}
    assert "Finalize it first" in admin(*deny, code=1)
    assert "Finalize it first" in apply(file, code=1).stderr
    assert "Role:" not in admin("acl", "ls")
    assert "ignore roles" in admin.run(*deny, "--force").stderr
    assert "ignore roles" in apply(file, "--force").stderr
    assert "ignores roles" in admin("acl", "check", "User:alice", "read", "topic:secret", "--role", "guest", code=1)
    stop(broker)
    broker.write_config(tokens.settings(broker) | {"kvorum.sasl.oauthbearer.roles.claim": "realm_access.roles"})
    start(broker, bench.binary)
    wait_healthy(bench, cluster)

    with tokens.log_in(tokens.connect(broker), "guest") as guest, tokens.log_in(tokens.connect(broker), "staff") as staff:
        def check(step):
            wait_until("another role creates a topic", lambda: staff.create_topic(f"secret-{step}")[0] in (0, wire.TOPIC_ALREADY_EXISTS))
            assert guest.fetch("secret", 0, 0)[0] == DENIED
            assert guest.metadata("secret-automatic")["error"] == DENIED
            assert guest.create_topic("secret-new", timeout_ms=60000)[0] == guest.delete_topic("secret", 60000) == DENIED

        check("old")
        assert "finalized" in guest.create_topic("open")[1]
        for node in cluster.controllers:
            stop(node)
            start(node, bench.binary)
            check(node.id)
        finalize(admin)
        wait_until("the broker forwards again", lambda: guest.create_topic("open")[0] in (0, wire.TOPIC_ALREADY_EXISTS))
        check("finalized")
    assert not admin.run("acl", "deny", "Role:guest", "write", "topic:secret*").stderr


@pytest.mark.layouts(["separate-mtls"])
def test_a_restore_does_not_turn_a_role_into_a_right_of_the_user(bench, old, tmp_path):
    cluster = bench.cluster(1)
    [broker] = cluster.brokers
    tokens, admin = TokenListener(cluster), Admin(bench.binary, [broker])
    for node in cluster.nodes:
        node.write_config(tokens.settings(node))
        start(node, old)
    wait_healthy(bench, cluster)
    (tmp_path / "bucket").mkdir()
    own = {"kvorum.sasl.oauthbearer.roles.claim": "realm_access.roles", "kvorum.bucket.dir": tmp_path / "bucket"}
    for node in cluster.nodes:
        stop(node)
        node.write_config(tokens.settings(node) | (own if node is broker else {}))
        start(node, bench.binary)
        wait_healthy(bench, cluster)
    admin("acl", "allow", "User:monitor", "describe", "cluster")
    admin("topic", "create", "orders", "-p", "1")
    admin("backup", "create")
    admin("acl", "rm", "User:monitor", "--yes")
    admin("acl", "allow", "Role:ops", "all", "cluster")
    (tmp_path / "token").write_text(tokens.token("ops"))
    restore = ["backup", "restore", "--latest", "--skip-existing", "--yes", "-b", tokens.address(broker),
               "--tls-ca", cluster.credentials.authority, "--token-file", tmp_path / "token"]
    assert "Finalize it first" in kvorum(*restore).stderr
    finalize(admin)
    assert kvorum(*restore).returncode == 0
    acls = admin("acl", "ls")
    assert "User:monitor" in acls and "User:alice" not in acls
