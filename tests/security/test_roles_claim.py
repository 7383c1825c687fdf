"""Brokers whose roles claim is right, unset and misspelled."""

from admin_command import Admin
from bench import Bench
from layouts import LAYOUTS
from programs import JUDGE, KVORUM
from secured import wait_for
from token_listener import TokenListener

CLAIM = "kvorum.sasl.oauthbearer.roles.claim"
CLAIMS = {1: {f"listener.name.tokens.{CLAIM}": "realm_access.roles"}, 3: {CLAIM: "realm_acess.roles"}}
WARNING = "a Deny ACL names a role, but listener TOKENS"


def test_brokers_that_would_miss_a_denial_are_reported():
    bench = Bench(KVORUM, JUDGE, layout=LAYOUTS["separate-mtls"])
    try:
        cluster = bench.cluster()
        site, admin = TokenListener(cluster), Admin(KVORUM, cluster.brokers)
        for node in cluster.nodes:
            node.write_config(site.settings(node) | CLAIMS.get(node.id, {}) | {"kvorum.reserve.bytes": 1 << 20})
        bench.start(cluster)

        def warnings():
            text = " ".join(admin.run("status", code=None).stdout.split())
            return "6 of 6 nodes up" in text and {(n, how) for n in (1, 2, 3) for how in ("ignores", "has found no role")
                                                  if f"node {n}: {WARNING} {how}" in text}

        admin("acl", "deny", "User:bob", "all", "topic:payments")
        admin("acl", "allow", "Role:shop", "all", "topic:payments")
        admin("acl", "deny", "Role:contractor", "all", "topic:payments")
        wait_for(lambda: warnings() == {(2, "ignores")}, "a warning before any login")
        for broker in cluster.brokers:
            with site.log_in(site.connect(broker), "shop", "contractor") as c:
                c.metadata("payments", False)
                site.log_in(c)
        wait_for(lambda: warnings() == {(2, "ignores"), (3, "has found no role")}, "both warnings")
        wait_for(lambda: 'roles="Role:shop;Role:contractor"\n' in cluster.broker(1).read_log(), "the roles in access_denied")
        admin("acl", "rm", "Role:contractor", "--yes")
        wait_for(lambda: warnings() == set(), "the end of the warnings")
        assert not bench.crashed()
    finally:
        bench.close(False)
