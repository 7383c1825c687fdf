"""Runs acl_cases.py against a broker, and records what Apache Kafka responds:

    tests/python tests/security/acl_table.py KAFKA_LIBS_DIRECTORY

rewrites acl_table.txt, with which test_acl_table.py compares Kvorum.
"""
import itertools
import re
import subprocess
import sys
from functools import cached_property
from pathlib import Path

import acl_cases as cases
import wire
from acl_cases import CASES
from brokers import Cluster
from programs import ROOT
from schema_client import Client, errors, leaves, versions
from secured import wait_for

RECORDED = Path(__file__).with_suffix(".txt")
ERRORS = {int(code): name for name, code in re.findall(r"KW_(\w+) = (-?\d+)", (ROOT / "proto/kafka/error.h").read_text())}
TRANSIENT = {"LEADER_NOT_AVAILABLE", "NOT_LEADER_OR_FOLLOWER", "COORDINATOR_LOAD_IN_PROGRESS", "COORDINATOR_NOT_AVAILABLE",
             "NOT_COORDINATOR", "CONCURRENT_TRANSACTIONS", "OFFSET_NOT_AVAILABLE"}
PASSWORD = "only-for-tests"
VIEWER = ", ".join(f"Describe on {resource}" for resource in cases.RESOURCES)


def lesser_rights(case):
    """No rights, Describe on everything, and the least rights without one of them."""
    rights = case.rights.split(", ")
    lesser = {"no rights": "", "Describe only": VIEWER}
    if len(rights) > 1:
        lesser |= {f"no {right}": ", ".join(r for r in rights if r != right) for right in rights}
    return lesser


USERS = {rights: f"u{i}" for i, rights in enumerate(sorted({r for c in CASES for r in (c.rights, *lesser_rights(c).values())}))}


def settings(users):
    """For a listener CLIENT with SASL_PLAINTEXT. The super user is admin."""
    accounts = " ".join(f'user_{user}="{PASSWORD}"' for user in ("admin", *users))
    return {
        "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "super.users": "User:admin",
        "sasl.enabled.mechanisms": "PLAIN",
        "listener.name.client.plain.sasl.jaas.config":
            f'org.apache.kafka.common.security.plain.PlainLoginModule required username="admin" password="{PASSWORD}" {accounts};',
        "group.initial.rebalance.delay.ms": 0,
        "offsets.topic.num.partitions": 1, "offsets.topic.replication.factor": 1,
        "share.coordinator.state.topic.num.partitions": 1, "share.coordinator.state.topic.replication.factor": 1,
        "share.coordinator.state.topic.min.isr": 1,
        "transaction.state.log.num.partitions": 1, "transaction.state.log.replication.factor": 1}


def succeed(client, api, fields, version=None):
    """Repeats a request until the resources that it needs are ready."""
    return wait_for(lambda: not errors(response := client.request(api, version, **fields)) and response, f"{api} {fields}")


def create_topic(admin, name):
    """With one record."""
    topic = {"name": name, "topic_id": succeed(admin, "CreateTopics", cases.create(name))["topics"][0]["topic_id"]}
    succeed(admin, "Produce", cases.produce(topic))
    return topic


class Scene:
    """A topic, a group with offsets and an open transaction, all of one name and created on first use."""

    def __init__(self, admin, name, hidden):
        self.admin, self.name, self.hidden = admin, name, hidden

    @cached_property
    def topic(self):
        return create_topic(self.admin, self.name)

    @cached_property
    def group(self):
        succeed(self.admin, "OffsetCommit", cases.commit(self.name, self.topic, self.hidden, offset=1))
        return self.name

    @cached_property
    def share_group(self):
        name = f"{self.name}-queue"
        succeed(self.admin, "AlterShareGroupOffsets", cases.share_offsets(name, self.topic, self.hidden, partitions=[{}]))
        return name

    @cached_property
    def transaction(self):
        started = succeed(self.admin, "InitProducerId", {"transactional_id": self.name, "transaction_timeout_ms": 900000})
        producer = {"transactional_id": self.name, "producer_id": started["producer_id"], "producer_epoch": started["producer_epoch"]}
        succeed(self.admin, "AddPartitionsToTxn", cases.add_partitions(producer, self.topic), 3)
        succeed(self.admin, "AddOffsetsToTxn", dict(producer, group_id=self.group))
        return producer

    def outcome(self, request, response):
        """The errors, the authorized operations, and what the response reveals that the request did not contain."""
        secrets = {self.name: "name", "hidden": "hidden", self.hidden["topic_id"]: "hidden-id"}
        if "topic" in vars(self):
            secrets[self.topic["topic_id"]] = "id"
        sent = {value for _, value in leaves(request)}
        found = leaves(response)
        facts = {f"shows-{secrets[value]}" for _, value in found if value in secrets and value not in sent}
        facts |= {f"operations={value}" for name, value in found if name.endswith("authorized_operations") and value >= 0}
        facts |= {"shows-configs" for name, _ in found if name == "config_source"}
        facts |= {"shows-topic" for name, _ in found if name == "topic" and "transactional_ids" in request}
        counted = [("configs:" if name == "topic_config_error_code" else "") + ERRORS[value]
                   for name, value in found if name.endswith("error_code") and value]
        counted += ["shows-records" for name, value in found if name == "records" and value]
        counted += ["shows-offset" for name, value in found if name in ("offset", "committed_offset", "end_offset") and value > 0]
        return " ".join(sorted(counted) + sorted(facts)) or "ok"


class Table:
    def __init__(self, port):
        self.port, self.results, self.clients = port, {}, {}
        self.ports = {}  # by API, for requests that go to another broker
        self.admin = admin = Client(port, "admin", PASSWORD)
        acls = [cases.acl(user, right) for rights, user in USERS.items() for right in rights.split(", ") if right]
        succeed(admin, "CreateAcls", {"creations": [*acls, cases.acl("owner", "All on Topic", "hidden")]})
        succeed(admin, "AlterUserScramCredentials", cases.scram_user("hidden"))
        for kind in (0, 1):
            succeed(admin, "FindCoordinator", cases.find("any", kind))
        self.scene = Scene(admin, "our-shared", create_topic(admin, "hidden"))
        succeed(admin, "OffsetCommit", cases.commit("hidden", self.scene.hidden))
        assert self.scene.transaction and self.scene.share_group

    def state(self, name):
        """Of the topic and the group with this name."""
        topic = {"name": name}
        requests = [("ListOffsets", 8, {"replica_id": -1, "topics": cases.partitions(topic, timestamp=t)}) for t in (-1, -2)]
        requests += [("OffsetFetch", 7, cases.fetch_offsets(group, topic) | {"require_stable": True}) for group in (name, "our-shared")]
        requests += [("DescribeGroups", 5, {"groups": [name]}), ("DescribeConfigs", 4, cases.describe_configs(2, name)),
                     ("DescribeTopicPartitions", 0, {"topics": [topic]})]
        return [self.admin.request(api, version, **fields) for api, version, fields in requests]

    def whole_state(self):
        requests = {"DescribeTopicPartitions": {}, "ListGroups": {}, "DescribeAcls": cases.acl_filter(),
                    "DescribeUserScramCredentials": {"users": None}, "DescribeTransactions": {"transactional_ids": ["our-shared"]}}
        requests["DescribeShareGroupOffsets"] = {"groups": [cases.share_offsets(self.scene.share_group)]}
        return [self.state("hidden"), self.state("our-shared"), *(self.admin.request(a, **fields) for a, fields in requests.items())]

    def send(self, case, version, user, scene):
        request = case.request(scene)
        port = self.port if case.name.endswith("/logger") else self.ports.get(case.api, self.port)  # levels are not forwarded
        client = self.clients.pop((port, user), None) or Client(port, user, PASSWORD)
        # Kafka reports a topic that it is creating as unknown.
        transient = TRANSIENT | ({"UNKNOWN_TOPIC_OR_PARTITION"} if case.name == "Metadata/create" else set())

        def attempt():
            outcome = scene.outcome(request, client.request(case.api, version, **request))
            return not transient & set(outcome.split()) and outcome

        try:
            outcome = wait_for(attempt, f"{case.name} version {version}")
        except wire.Closed:
            outcome = "closed"
        if user and outcome != "closed" and not case.api.startswith("Sasl"):
            self.clients[port, user] = client
        else:
            client.close()
        return outcome

    def run(self, case, label, user, fresh=False):
        outcomes = {}
        for version in (v for v in versions(case.api) if case.since <= v <= case.until):
            scene = Scene(self.admin, f"our-{len(self.results)}-{version}", self.scene.hidden) if fresh else self.scene
            outcomes[version] = self.send(case, version, user, scene)
        runs = [(outcome, list(run)) for outcome, run in itertools.groupby(outcomes, outcomes.get)]
        self.results[case.name, label] = "; ".join(f"v{run[0]}-{run[-1]} {outcome}" for outcome, run in runs)

    def run_denied(self):
        for case in CASES:
            if case.name == case.api:
                self.run(case, "no login", None)
            for label, rights in lesser_rights(case).items():
                self.run(case, label, USERS[rights])

    def run_allowed(self, selected):
        for case in selected:
            self.run(case, "least rights", USERS[case.rights], case.changes)

    def run_all(self):
        """Returns the states before and after the requests that must not change them."""
        before = self.whole_state()
        self.run_denied()
        after = self.whole_state()
        cluster_wide = [case for case in CASES if case.name.endswith("/brokers")]
        self.run_allowed(case for case in CASES if case not in cluster_wide)
        states = [before, before[0]], [after, self.state("hidden")]
        self.run_allowed(cluster_wide)
        return states

    def lines(self, case):
        return [f"{name} | {label} | {outcome}" for (name, label), outcome in self.results.items() if name == case.name]


def can_log_in(broker):
    assert broker.alive(), broker.read_log()
    try:
        with Client(broker.port, "admin", PASSWORD):
            return True
    except (OSError, wire.Closed):
        return False


def record(libs):
    java = ["java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn", "-cp", f"{libs}/*"]
    cluster = Cluster(None, nodes=1)
    b = cluster.broker(1)
    b.write_config(settings(USERS.values()) | {
        "listeners": f"CLIENT://{b.host}:{b.port},CONTROLLER://{b.host}:{b.controller_port}",
        "listener.security.protocol.map": "CLIENT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT",
        "controller.listener.names": "CONTROLLER", "inter.broker.listener.name": "CLIENT",
        "sasl.mechanism.inter.broker.protocol": "PLAIN", "super.users": "User:admin;User:ANONYMOUS",
        "transaction.state.log.min.isr": 1, "connection.failed.authentication.delay.ms": 0})
    try:
        subprocess.run([*java, "kafka.tools.StorageTool", "format", "-t", "a3ZvcnVtLWFjbC10YWJsZQ", "-c", b.config], check=True)
        with open(b.log, "wb") as log:
            b.process = subprocess.Popen([*java, "kafka.Kafka", b.config], stdout=log, stderr=log)
        wait_for(lambda: can_log_in(b), "Kafka to start", 600)
        table = Table(b.port)
        before, after = table.run_all()
        lines = [f"# Recorded by acl_table.py from {next(Path(libs).glob('kafka_*.jar')).stem}. Do not edit."]
        RECORDED.write_text("\n".join(lines + [line for case in CASES for line in table.lines(case)]) + "\n")
        assert before == after, f"denied requests changed the state:\n{before}\n{after}"
    finally:
        cluster.remove()


if __name__ == "__main__":
    record(sys.argv[1] if len(sys.argv) == 2 else sys.exit(__doc__))
