"""Runs `kvorum apply` and `kvorum export`, and has the scenarios that Kvorum and Apache Kafka share."""
import contextlib
import itertools
import json
import select
import socket
import subprocess
from pathlib import Path

from load import wait_until

AUTHORIZER = {"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer"}
AS_SUPER_USER = AUTHORIZER | {"super.users": "User:ANONYMOUS"}
ODD_NAMES = ["no", "010", "null", "~", "CN=a b,O=\"c\" \\ 'd'", "- [x]: #{y} &z !", "é😀\u2028\ufeff", " padded "]


def acl(principal, operations="", resources="", **more):
    return {"principals": [principal], "operations": operations.split(), "resources": resources.split(), **more}


class Applier:
    def __init__(self, binary, cluster, flags=None):
        self.binary, self.cluster, self.flags = binary, cluster, flags or cluster.admin_flags()
        self.file = Path(cluster.dir, "file.yaml")
        self.file.with_name("password").write_text("secret\n")

    def run(self, *words, code=0, timeout="120s"):
        done = subprocess.run([self.binary, *words, *self.flags, "--timeout", timeout], stdin=subprocess.DEVNULL, capture_output=True,
                              text=True, timeout=800, check=False)
        assert code in (None, done.returncode), f"{words}: exit code {done.returncode}\n{done.stdout[-2000:]}{done.stderr[:2000]}"
        return done

    def write(self, content):
        self.file.write_text(content if isinstance(content, str) else json.dumps(content, indent=1, ensure_ascii=False))
        return str(self.file)

    def __call__(self, content, *flags, code=0):
        return self.run("apply", self.write(content), "--yes", *flags, code=code)

    def check(self, content, code=0):
        return self.run("apply", self.write(content), "--check", code=code)

    def refusal(self, content, *flags, code=1):
        """Applies a file that must be refused without any change, and returns the command's stderr."""
        before = self.state()
        text = self(content, *flags, code=code).stderr
        assert self.state() == before
        return text

    def state(self):
        """What the super user sees through Kafka's requests, independently of export."""
        def facts(client):
            client.request("CreatePartitions", timeout_ms=60000, topics=[])  # the broker catches up
            topics = [t for t in client.request("Metadata", 12, topics=None)["topics"] if not t["is_internal"]]
            for t in topics:
                yield "topic", t["name"], len(t["partitions"]), len(t["partitions"][0]["replica_nodes"])
            resources = [{"resource_type": 2, "resource_name": t["name"], "configuration_keys": None} for t in topics]
            for r in client.request("DescribeConfigs", resources=resources)["results"]:
                yield from (("config", r["resource_name"], c["name"], c["value"]) for c in r["configs"] if c["config_source"] == 1)
            for u in client.request("DescribeUserScramCredentials", users=None)["results"]:
                yield from (("user", u["user"], c["mechanism"], c["iterations"]) for c in u["credential_infos"])
            for q in client.request("DescribeClientQuotas", components=[])["entries"]:
                entity = tuple(sorted((e["entity_type"], e["entity_name"]) for e in q["entity"]))
                yield from (("quota", entity, v["key"], v["value"]) for v in q["values"])
            for r in client.request("DescribeAcls", resource_type_filter=1, resource_name_filter=None, pattern_type_filter=1,
                                    principal_filter=None, host_filter=None, operation=1, permission_type=1)["resources"]:
                yield from (("allow" if a["permission_type"] == 3 else "deny", a["principal"], r["resource_name"], r["resource_type"],
                             r["pattern_type"], a["operation"], a["host"]) for a in r["acls"])
        with self.cluster.brokers[0].connect(120, "admin") as client:
            return set(facts(client))

    def export_with_passwords(self):
        head, _, rest = self.run("export").stdout.partition("\nusers:")
        return f"{head}\nusers:" + rest.replace("- {name:", "- {password-file: password, name:")

    def kill_at(self, count, content):
        """Kills the command when the broker has got this many of its requests. False if it has sent fewer."""
        def frame(connection):
            data = b""
            with contextlib.suppress(ConnectionResetError):
                while more := connection.recv(4 - len(data) + (int.from_bytes(data[:4], "big") if len(data) >= 4 else 0)):
                    data += more
            return data
        broker, upstreams = self.cluster.brokers[0], {}
        with contextlib.ExitStack() as stack:
            relay = stack.enter_context(socket.create_server(("127.0.0.1", 0)))
            command = [self.binary, "apply", self.write(content), "--yes", "--accept-loss", "--timeout=120s",
                       "-b", f"127.0.0.1:{relay.getsockname()[1]}"]
            process = stack.enter_context(subprocess.Popen(command, stdout=subprocess.DEVNULL))
            while process.poll() is None:
                for client in select.select([relay, *upstreams], [], [], 0.02)[0]:
                    if client is relay:
                        upstream = stack.enter_context(socket.create_connection((broker.host, broker.port), 120))
                        upstreams[stack.enter_context(relay.accept()[0])] = upstream
                    elif request := frame(client):
                        upstreams[client].sendall(request)
                        count -= 1
                        if count == 0:
                            process.kill()
                            frame(upstreams[client])
                            return True
                        with contextlib.suppress(ConnectionError):
                            client.sendall(frame(upstreams[client]))
                    else:
                        del upstreams[client]
        assert process.returncode == 0
        return False


def add_odd_entries(cluster):
    """What other tools can create, and a careless export would change."""
    rule = {"resource_type": 3, "resource_name": "g", "resource_pattern_type": 3, "principal": "User:odd", "host": "*", "operation": 3,
            "permission_type": 3}
    rules = [{"principal": f"User:{name}", "resource_name": name} for name in [*ODD_NAMES, "two\nlines\x85"]] + [
        {"resource_name": "a*"}, {"resource_name": "a", "resource_pattern_type": 4}, {"resource_name": "a*", "resource_pattern_type": 4},
        {"resource_name": "*"}, {"operation": 4}, {"host": "office"}, {"host": "10.0.0.1", "permission_type": 2}, {"principal": "Group:x"},
        {"resource_type": 7, "operation": 13}, {"resource_type": 4, "resource_name": "kafka-cluster", "operation": 9}]
    entities = [{"user": None}, {"client-id": None}, {"user": "u", "client-id": None}, {"ip": None}, {"ip": "10.0.0.1"},
                *({"user": name} for name in ODD_NAMES)]
    with cluster.brokers[0].connect(120, "admin") as client:
        results = client.request("CreateAcls", creations=[rule | more for more in rules])["results"]
        results += client.request("AlterClientQuotas", entries=[
            {"entity": [{"entity_type": kind, "entity_name": name} for kind, name in entity.items()],
             "ops": [{"key": "connection_creation_rate", "value": 5000.0} if "ip" in entity else {"key": "request_percentage", "value": 900.1}]}
            for entity in entities])["entries"]
        results += client.request("CreateTopics", timeout_ms=60000, topics=[
            {"name": name, "num_partitions": 2, "replication_factor": 1, "configs": [{"name": key, "value": value}]}
            for name, key, value in [("no", "cleanup.policy", "compact,delete"), ("010", "flush.ms", str(2**63 - 2)),
                                     ("null", "cleanup.policy", "")]])["topics"]
        assert [r for r in results if r["error_code"]] == []
        wait_until("the last topic", lambda: client.metadata("null", False)["error"] == 0)


def kill_at_each_request(apply, rewrites=False):
    """Returns the number of requests, and of the states in which the kills have left the cluster. Apache Kafka `rewrites` every password."""
    old = {"topics": [{"name": "grown", "partitions": 1, "config": {"segment.ms": 100000}}, {"name": "gone"}],
           "users": [{"name": "left", "password-file": "password", "quotas": {"fetch": 1000}}, {"name": "joined", "delete": True}],
           "acls": [acl("User:k", "read", "topic:old* topic:both"), acl("User:k", "read", "topic:old-pay", deny=True)]}
    new = {"topics": [{"name": "grown", "partitions": 2, "config": {"retention.ms": "1h"}}, {"name": "gone", "delete": True}, {"name": "made"}],
           "users": [{"name": "left", "delete": True}, {"name": "joined", "password-file": "password", "quotas": {"produce": 1000}}],
           "acls": [acl("User:k", "read", "topic:new* topic:bo*"), acl("User:k", "read", "topic:new-pay", deny=True)]}
    apply(old)
    apply(new, "--accept-loss")
    goal, seen = apply.state(), set()
    for count in itertools.count(1):
        apply({"topics": [{"name": name, "delete": True} for name in ("grown", "made")]}, "--accept-loss")
        apply(old, "--accept-loss")
        if not apply.kill_at(count, new):
            break
        seen.add(state := frozenset(apply.state()))
        names = {fact[2] for fact in state if fact[1] == "User:k"}
        assert names & {"both", "bo"}
        assert all(f"{prefix}-pay" in names for prefix in names & {"old", "new"})
        apply(new, "--accept-loss")
        wait_until("the state of an uninterrupted run", lambda: apply.state() == goal)
        report = json.loads(apply(new, "-o", "json").stdout)
        assert [change["action"] for change in report["changes"]] == ["set_password"] * rewrites == ["set_password"] * report["unchecked_passwords"]
    return count - 1, len(seen)
