"""Roles from tokens, on three brokers and separate controllers with TLS. The user alice has no ACL of her own."""
import contextlib
import gc
import http.client
import json
import subprocess
import threading
import time

import acl_cases as cases
import pytest
import wire
from acl_table import succeed
from admin_command import Admin
from applying import Applier
from bench import Bench
from brokers import free_ports
from confluent_kafka import Consumer, KafkaError, KafkaException, Producer
from confluent_kafka.admin import AdminClient, NewTopic
from layouts import LAYOUTS
from login import OAUTH_MODULE, Login, Refused, is_served
from programs import JUDGE, KVORUM, ROOT, kvorum
from schema_client import errors
from secured import wait_for
from token_listener import TokenListener

pytestmark = pytest.mark.xdist_group(__name__)

DENIED = 29
TOPICS = ["shop.orders", "shop.payments", "logs", "hr"]
ACLS = ["allow Role:shop read,write,create topic:shop.*", "allow Role:staff read group:*", "allow Role:staff write topic:logs",
        "deny Role:contractor all topic:shop.payments*"]
SETTINGS = {"kvorum.sasl.oauthbearer.roles.claim": "realm_access.roles", "sasl.oauthbearer.clock.skew.seconds": 30,
            "offsets.topic.num.partitions": 1, "share.coordinator.state.topic.num.partitions": 1, "group.initial.rebalance.delay.ms": 0,
            "broker.session.timeout.ms": 30000, "kvorum.reserve.bytes": 1 << 20}


class Site(TokenListener):
    """Broker 1 has the topics, the console and the registry. Broker 2 has the topic shop.renewed, and short sessions."""

    def __init__(self, bench):
        super().__init__(bench.cluster())
        self.admin, self.first = Admin(KVORUM, self.cluster.brokers), self.cluster.broker(1)
        self.console, self.registry = free_ports(2)
        for node in self.cluster.nodes:
            own = {"kvorum.registry.listener": f"{node.host}:{self.registry}"} if node in self.ports else {}
            own |= {1: {"kvorum.http.listener": f"{node.host}:{self.console}", "kvorum.http.changes.enable": "true"},
                    2: {"connections.max.reauth.ms": 4000}}.get(node.id, {})
            node.write_config(self.settings(node) | SETTINGS | own)
        bench.start(self.cluster)
        self.topics = {name: self.create_topic(name, 1) for name in TOPICS}
        self.create_topic("shop.renewed", 2)
        for acl in ACLS:
            self.admin("acl", *acl.split())
        for broker in self.cluster.brokers:
            with self.log_in(self.connect(broker), "shop", "contractor") as c:
                wait_for(lambda c=c: [c.metadata(name, False)["error"] for name in TOPICS[:2]] == [0, DENIED], "the ACLs")

    def create_topic(self, name, node_id):
        with self.cluster.broker(node_id).connect(90, "admin") as admin:
            created = succeed(admin, "CreateTopics", {"timeout_ms": 60000, "topics": [
                {"name": name, "num_partitions": -1, "replication_factor": -1, "assignments": [{"broker_ids": [node_id]}]}]})
            topic = {"name": name, "topic_id": created["topics"][0]["topic_id"]}
            succeed(admin, "Produce", cases.produce(topic))
        return topic

    def session(self, *roles):
        return self.log_in(self.connect(self.first), *roles)

    def http(self, port, path, roles, body=None):
        """The status, once it is not 503."""
        def status():
            with contextlib.closing(http.client.HTTPConnection(self.first.host, port, timeout=90)) as c:
                c.request("POST" if body else "GET", path, body and json.dumps(body),
                          {"Authorization": f"Bearer {self.token(*roles)}", "Content-Type": "application/json", "Kvorum-Change": "1"})
                return (found := c.getresponse().status) != 503 and found
        return wait_for(status, path)


@pytest.fixture(scope="module")
def site():
    bench = Bench(KVORUM, JUDGE, layout=LAYOUTS["separate-mtls"])
    try:
        yield Site(bench)
        assert not bench.crashed()
    finally:
        bench.close(False)


# ---- real clients: each yields may(operation, topic), and keeps its producer and admin client ----

def common_settings(site):
    return {"bootstrap.servers": site.address(site.first), "security.protocol": "SASL_SSL", "sasl.mechanism": "OAUTHBEARER"}


READING = {"auto.offset.reset": "earliest", "enable.auto.commit": "false"}
TOKEN_SECONDS = 4


@contextlib.contextmanager
def java(site, roles, directory):
    settings = common_settings(site) | READING | {
        "group.id": "java", "ssl.truststore.type": "PEM", "ssl.truststore.location": site.cluster.credentials.authority,
        "sasl.jaas.config": f"{OAUTH_MODULE} required;", "sasl.login.refresh.min.period.seconds": 0, "sasl.login.refresh.buffer.seconds": 0,
        "sasl.login.callback.handler.class": "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginCallbackHandler"}
    (directory / "client.properties").write_text("".join(f"{key}={value}\n" for key, value in settings.items()))
    ended = threading.Event()

    def issue():
        while not ended.is_set():
            (directory / "next").write_text(site.token(*roles, seconds=TOKEN_SECONDS))
            (directory / "next").replace(directory / "token")
            ended.wait(0.3)

    def may(operation, topic):
        print(operation, topic, file=process.stdin, flush=True)
        return {"allowed\n": True, "denied\n": False}[process.stdout.readline()]

    threading.Thread(target=issue, daemon=True).start()
    with subprocess.Popen([ROOT / "tests/security/clients/launch", "java-rights"], cwd=directory, text=True,
                          stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        try:
            yield may
        finally:
            ended.set()
            process.kill()


@contextlib.contextmanager
def librdkafka(site, roles, _):
    settings = common_settings(site) | {"ssl.ca.location": str(site.cluster.credentials.authority),
                                        "oauth_cb": lambda _: (site.token(*roles, seconds=TOKEN_SECONDS), time.time() + TOKEN_SECONDS)}
    producer, admin = Producer(settings), AdminClient(settings)

    def read(topic):
        with contextlib.closing(Consumer(settings | READING | {"group.id": "librdkafka"})) as consumer:
            consumer.subscribe([topic])
            return consumer.poll(90).error()

    def write(topic):
        results = []
        producer.produce(topic, "librdkafka", on_delivery=lambda error, _: results.append(error))
        producer.flush(90)
        return results[0]

    def create(topic):
        [future] = admin.create_topics([NewTopic(f"{topic}.new", 1, 1)], validate_only=True).values()
        while not future.done():
            admin.poll(0.05)  # renews the token
        return future.result()

    def may(operation, topic):
        try:
            error = {"read": read, "write": write, "create": create}[operation](topic)
        except KafkaException as e:
            error = e.args[0]
        assert error is None or error.code() == KafkaError.TOPIC_AUTHORIZATION_FAILED, error
        return error is None

    try:
        yield may
    finally:
        # Otherwise the garbage collector may destroy a client inside its own token callback, which aborts the process.
        producer = admin = None
        gc.collect()


@pytest.mark.parametrize("client", [java, librdkafka])
def test_a_client_has_exactly_the_rights_of_its_latest_roles(site, client, tmp_path):
    roles = ["staff", "contractor", "shop"]
    with client(site, roles, tmp_path) as may:
        rights = {f"{operation} {topic}" for operation in ("create", "write", "read") for topic in TOPICS if may(operation, topic)}
        assert rights == {"read shop.orders", "write shop.orders", "create shop.orders", "write logs"}
        assert may("write", "shop.renewed")
        roles.remove("shop")
        wait_for(lambda: not may("write", "shop.renewed"), "a login with the renewed token")
        assert not may("read", "shop.orders")
        assert may("write", "logs")


# ---- each path that authorizes ----

def test_the_controller_gets_the_roles(site):
    with site.session("shop", "contractor") as c:
        assert c.create_topic("shop.new", timeout_ms=60000)[0] == 0
        wait_for(lambda: c.metadata("shop.automatic")["error"] == 0, "an automatic creation")
        assert c.create_topic("shop.payments.new")[0] == c.metadata("shop.payments.new")["error"] == c.delete_topic("shop.new") == DENIED
        assert site.log_in(c, "root", "contractor").create_topic("shop.payments.new", timeout_ms=60000)[0] == 0
        for roles in [], ["Root", "roo", "root ", "x;Role:root", "User:admin", "admin", "*"]:
            assert site.log_in(c, *roles).create_topic("shop.other")[0] == DENIED


def test_a_fetch_session_follows_a_new_login(site):
    topic = site.topics["shop.payments"]
    with site.session("shop") as c:
        at_end = [{"topic_id": topic["topic_id"], "partitions": [{"fetch_offset": 1, "partition_max_bytes": 9999}]}]
        session = succeed(c, "Fetch", {"topics": at_end, "session_epoch": 0})["session_id"]
        assert session and not errors(c.request("Fetch", session_id=session, session_epoch=1))
        assert errors(site.log_in(c, "shop", "contractor").request("Fetch", session_id=session, session_epoch=2)) == {DENIED}


def test_a_share_session_follows_a_new_login(site):
    member = {"group_id": "queue", "member_id": "AAAAAAAAAAAAAAAAAAAAAg", "max_records": 10, "batch_size": 10}
    with site.session("shop", "staff") as c:
        succeed(c, "ShareFetch", member | {"topics": [{"topic_id": site.topics["shop.orders"]["topic_id"], "partitions": [{}]}]})
        assert errors(site.log_in(c, "staff").request("ShareFetch", **member, share_session_epoch=1)) == {DENIED}


def test_a_pattern_follows_a_new_login(site):
    with site.session("staff") as c:
        coordinator = succeed(c, "FindCoordinator", {"key": "pattern"}, 0)["node_id"]
    member = cases.join_consumer_group("pattern") | {"subscribed_topic_regex": r"shop\.(orders|payments)|hr"}
    with site.connect(site.cluster.broker(coordinator)) as c:
        def assigned(*roles):
            response = succeed(site.log_in(c, *roles), "ConsumerGroupHeartbeat", member)
            member.update(member_epoch=response["member_epoch"], **response["assignment"] or {})
            return [name for name in TOPICS if any(t["topic_id"] == site.topics[name]["topic_id"] for t in member["topic_partitions"])]
        wait_for(lambda: assigned("staff", "shop") == TOPICS[:2], "both topics")
        wait_for(lambda: assigned("staff", "shop", "contractor") == TOPICS[:1], "one topic, before the periodic scan", 45)


def test_the_console_and_the_registry_apply_the_roles_of_each_request(site):
    for roles, status in (["shop"], 200), (["shop", "contractor"], 403), ([], 403), ([7], 401):
        assert site.http(site.registry, "/subjects/shop.payments-value/versions", roles, {"schema": '"string"'}) == status
        assert site.http(site.registry, "/subjects/shop.payments-value/versions/1", roles) == status
        assert site.http(site.console, "/api/v1/schema?subject=shop.payments-value&version=1", roles) == status
        assert (site.http(site.registry, "/schemas/ids/1", roles) == 200) == (status == 200)
        assert site.http(site.console, "/api/v1/records?topic=shop.payments", roles) == status
        assert site.http(site.console, "/api/v1/change", roles, {"command": "topic create", "operands": ["shop.payments.web"]}) == status


@pytest.mark.parametrize(("claims", "reason"), [
    ({"realm_access": {"roles": ["root", 7]}}, "list of strings"), ({"realm_access": {"roles": ["x\nRole:root"]}}, "control characters"),
    ({"realm_access": ["root"]}, "list of strings"), ({"realm_access": {"roles": ["root"] * 257}}, "more than 256"),
    ({"_claim_names": {"realm_access": "src1"}}, "left the roles out")])
def test_a_malformed_claim_grants_nothing(site, claims, reason):
    for connection in site.connect(site.first), site.session("root"):
        with connection:
            with pytest.raises(Refused, match=reason):
                Login(connection, "OAUTHBEARER").run(secret=site.signer.token("alice", **claims))
            with contextlib.suppress(OSError):  # TLS reports the closed connection in several ways
                assert not is_served(connection)


def test_the_last_of_256_roles_counts(site):
    with site.session("shop", *(f"{i:036}" for i in range(254)), "contractor") as c:
        assert c.produce("shop.orders", 0, wire.batch([b"x"]))[0] == 0
        assert c.fetch("shop.payments", 0, 0)[0] == c.create_topic("shop.payments.many")[0] == DENIED


def test_acl_check(site, tmp_path):
    check = ["acl", "check", "User:alice", "read", "topic:shop.payments"]
    assert site.admin.json(*check, code=1)["roles"] == []
    assert site.admin.json(*check, "--role", "shop")["acl"]["principal"] == "Role:shop"
    assert "Deny Role:contractor" in site.admin.run(*check, "--role", "shop", "--role", "Role:contractor", code=1).stdout
    assert site.admin.json(*check, "--role", "root")["reason"] == "super_user"
    assert "not a wildcard" in site.admin("acl", "deny", "Role:*", "read", "topic:hr", code=2)
    (tmp_path / "token").write_text(site.token("shop", "staff"))
    alice = ["-b", site.address(site.first), "--tls-ca", site.cluster.credentials.authority, "--token-file", tmp_path / "token"]
    assert kvorum(*check, *alice).stdout.endswith("  with Role:shop\n  with Role:staff\n")
    assert "needs the Describe permission" in kvorum(*check, *alice, "--role", "root").stderr


def test_apply_keeps_the_right_that_its_caller_has_through_a_role(site, tmp_path):
    (tmp_path / "token").write_text(site.token("ops", "oncall"))
    alice = Applier(KVORUM, site.cluster, ["-b", site.address(site.first), "--tls-ca", site.cluster.credentials.authority,
                                           "--token-file", tmp_path / "token"])
    site.admin("acl", "allow", "Role:ops", "alter", "cluster")
    revoke = "acls:\n- {principals: Role:ops, operations: [], resources: []}\n"
    assert "your own right" in alice(revoke, code=1).stderr
    alice(revoke + "- {principals: Role:oncall, operations: alter, resources: cluster}")
