"""What the commands show, and what they refuse."""
import json
import subprocess

from applications import Transactions
from brokers import free_ports
from data import StreamsMember, committed, describe, fill, values
from load import wait_until
from manual import secrets, steps
from mirrors import Mirror, admin_of
from test_migration import add_scram_listener


def test_a_name_clash_and_a_switch_in_parts(mirror, source, target):
    admin_of(source)("topic", "create", "orders", "audit", "users", "other", "-p", "1")
    for topic in "orders", "audit", "users":
        fill(source, topic, range(5))
    fill(target, "users", [99])
    plan = mirror.admin.json("mirror", "create", "old", "--source", mirror.source, "--topics", "orders|audit|users", "--yes")
    assert [(t["name"], t["skipped"] is None) for t in plan["topics"]] == [("audit", True), ("orders", True), ("users", False)]
    assert [f["kind"] for f in plan["findings"]] == ["name_clash"]
    mirror.wait_copied({"orders": 5, "audit": 5})
    assert "already exists" in mirror.create("--topics", "orders|audit|users")
    assert "other settings" in mirror.create(code=1)

    wait_until("the skipped topic is shown", lambda: "skipped topic: users" in mirror("status"))
    wait_until("status shows the mirror", lambda: "mirror old: incomplete  [############] 100% of 2 topics" in mirror.admin("status"))
    assert "mirror old skips 1 topic" in mirror.admin.run("health").stderr
    assert {line.split()[0]: line.split()[-1] for line in mirror.admin("topic", "ls").splitlines()} == {
        "TOPIC": "MIRROR", "audit": "old", "orders": "old", "users": "-"}
    assert "read-only copy of mirror old" in mirror.admin("topic", "describe", "orders")
    assert mirror.source in mirror.admin("mirror", "ls")
    assert "POLICY_VIOLATION" in mirror.admin("produce", "orders", lines=["early"], code=1)
    assert "kvorum mirror promote" in mirror("rm", code=1)
    for words in ["verify"], ["verify", "--topics", "users"]:
        shown = mirror(*words, code=1)
        assert "skipped topic: users: another topic" in shown
        assert "equals" not in shown
    assert mirror.admin.json("mirror", "verify", "old", code=1)["result"] == "incomplete"
    assert "skipped topic: users: another topic" in mirror("promote", "--dry-run", code=1)

    mirror("promote", "--topics", "order", "--yes", code=3)
    assert mirror.admin.json("mirror", "promote", "old", "--topics", "orders", "--yes")["status"] == "promoted"
    fill(target, "orders", [5])
    assert describe(target, "orders")["mirror"] is None
    assert describe(target, "audit")["mirror"]["name"] == "old"
    fill(source, "orders", [6])
    assert "the source got records after the promotion" in mirror("verify", "--topics", "orders", code=1)
    assert "not compared: orders: it was promoted" in mirror("verify", code=1)
    [compared] = mirror.admin.json("mirror", "verify", "old", "--topics", "audit")["partitions"]
    assert (compared["topic"], compared["records"], compared["local_checksum"]) == ("audit", 5, compared["source_checksum"])

    mirror.admin("topic", "rm", "audit", "--yes")
    assert "kvorum mirror recopy old audit" in mirror("status")
    mirror("rm", "-y")
    assert values(target, "users") == ["value-99"]


def test_topics_that_leave_the_mirror_in_different_ways(mirror, source):
    admin_of(source)("topic", "create", "orders", "audit", "users", "-p", "1")
    assert "no group of the source matches" in mirror.create("--groups", "billing")
    mirror.wait_copied({"orders": 0, "audit": 0, "users": 0})
    mirror.admin("topic", "rm", "users", "--yes")
    mirror("failover", "--topics", "audit", "--yes")
    shown = mirror("verify", code=1)
    assert "skipped topic: users: its copy was deleted here" in shown
    assert "not compared: audit: it was failed over" in shown
    mirror("promote", "--yes", code=1)
    assert "left out: users" in mirror("promote", "--yes", "--force")
    assert mirror.status()["state"] == "writable"


def test_a_streams_group_continues_from_its_offsets(mirror, source, target):
    admin_of(source)("topic", "create", "orders", "-p", "1")
    fill(source, "orders", range(10))
    member = StreamsMember(source, "totals", "orders")
    member.commit(4)
    mirror.create()
    wait_until("the running group's offset is copied", lambda: committed(target, "totals") == [4])
    member.commit(7)
    member.leave()
    mirror("promote", "--yes")
    member = StreamsMember(target, "totals", "orders")
    assert committed(target, "totals") == [7]
    member.commit(10)
    assert committed(target, "totals") == [10]


def test_an_open_transaction_of_the_source_does_not_hang(mirror, source):
    admin = admin_of(source)
    admin("topic", "create", "orders", "-p", "1")
    Transactions(source, "orders", "shop").write("unfinished")
    mirror.create()
    mirror.wait_copied({"orders": 1})
    assert mirror.admin.json("txn", "find-hanging")["transactions"] == []
    assert "mirrored" in mirror.admin("txn", "describe", "--topic", "orders")
    assert "End it on the source" in mirror.admin("txn", "abort", "--topic", "orders", "--yes", code=1)


def test_watching_shows_a_change(mirror, source, target):
    fill(source, "orders", range(5))
    mirror.create()
    with subprocess.Popen([target.binary, "mirror", "status", "old", "--watch", "-o", "json", *target.admin_flags()],
                          stdout=subprocess.PIPE, text=True) as watch:
        try:
            watch.stdout.readline()
            mirror("pause")
            wait_until("the pause is shown", lambda: json.loads(watch.stdout.readline())["mirrors"][0]["state"] == "paused")
        finally:
            watch.terminate()


def test_mistakes_on_the_command_line(target):
    mirror = Mirror(target, f"127.0.0.1:{free_ports(1)[0]}")
    assert mirror.source in mirror.create(code=1)
    assert "this cluster" in Mirror(target, target.bootstrap()).create(code=1)
    assert "HOST:PORT" in Mirror(target, "no port").create(code=1)
    assert "name" in Mirror(target, mirror.source, "../old").create(code=1)
    assert "not a regular expression" in mirror.create("--topics", "*", code=2)
    assert "--source" in mirror("create", code=2)
    assert "--throttle" in mirror("alter", code=2)
    for verb in "status", "pause", "resume", "verify", "promote", "failover", "rm":
        assert "does not exist" in mirror(verb, code=3)
    assert mirror.admin("mirror", "ls") == "there are no mirrors\n"


def test_wrong_secrets_and_missing_rights(new_cluster):
    source, target = new_cluster(1, add_scram_listener, "separate-mtls"), new_cluster(1, None, "combined-mtls")
    address = f"{source.brokers[0].host}:{source.brokers[0].controller_port}"
    mirror, good = Mirror(target, address), secrets(source, address)
    wrong_password = {"sasl.jaas.config": good["sasl.jaas.config"].replace("change-me", "not-this-one")}
    admin_of(source)("user", "set", "mirror", lines=["change-me"])
    fill(source, "orders", range(5))

    texts = [mirror.create(code=None)]
    assert "old.properties" in texts[0]
    for change, word in ((wrong_password, "login"), ({"ssl.truststore.location": target.credentials.authority}, "certificate"),
                         ({"bootstrap.servers": "127.0.0.1:1"}, "bootstrap.servers")):
        mirror.write_secrets(good | change)
        texts.append(mirror.create(code=None))
        assert word in texts[-1]
    mirror.write_secrets(good)
    admin_of(source)("acl", "allow", "User:mirror", "describe", "topic:*")
    assert "error: topic orders" in mirror.create(code=1)
    assert not mirror.status()
    steps("A secured source", target, source).run_rest()
    mirror.create()
    mirror.wait_copied({"orders": 5})

    # The password changes at the source, and the file follows later.
    admin_of(source)("user", "set", "mirror", lines=["not-this-one"])
    source.brokers[0].kill()
    source.brokers[0].start()
    texts.append(mirror.wait("the login fails", lambda s: "login" in (s["error"] or ""))["error"])
    fill(source, "orders", [5])
    mirror.write_secrets(good | wrong_password)
    mirror.wait_copied({"orders": 6})
    texts.append(target.brokers[0].read_log())
    assert not any(secret in text for secret in ("change-me", "not-this-one") for text in texts)

    def stranger(*words):
        return subprocess.run([target.binary, "mirror", *words, *target.admin_flags(user="stranger"), "--timeout", "30s"],
                              capture_output=True, text=True, timeout=120, check=False)
    assert stranger("status").returncode == 5
    mirror.admin("acl", "allow", "User:stranger", "describe", "cluster")
    shown = stranger("status")
    assert "1 topic that you may not describe" in shown.stdout
    assert "orders" not in shown.stdout
    mirror.admin("acl", "allow", "User:stranger", "describe", "topic:orders")
    for words in (["create", "new", "--source", address, "--yes"], ["pause", "old"], ["resume", "old"], ["alter", "old", "--throttle", "1"],
                  ["verify", "old"], ["promote", "old", "--yes"], ["failover", "old", "--yes"], ["recopy", "old", "orders", "--yes"],
                  ["rm", "old"]):
        assert stranger(*words).returncode == 5, words
    mirror.wait("nothing has changed", lambda s: s["state"] == "caught_up")
