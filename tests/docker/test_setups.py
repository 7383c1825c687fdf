"""Setups written for Kafka's images form the cluster they describe, or exit 2 with the setting and the remedy."""

import json
from pathlib import Path

import pytest
import statefulset
import yaml
from containers import COMPAT_IMAGE, IMAGE, ROOT, run
from setup_tools import (
    container,
    create_topic_in_console,
    inspect,
    kvorum,
    logs,
    output,
    project,
    up,
    volume,
    wait_ready,
    wait_until,
)

SETUPS = Path(__file__).parent / "setups"
CLUSTERS = [file for file in sorted(SETUPS.glob("*.yml")) if "x-expect" in file.read_text()]


class Clients:
    """Reaches each broker with kcat through its published port, or else with kvorum inside its container."""

    def __init__(self, compose, spec):
        brokers = spec["x-expect"]["brokers"]
        self.names = up(compose, brokers)
        published = all("ports" in spec["services"][service] for service in brokers)
        self.ports = compose.ports if published else None
        self.address = f"localhost:{spec['x-expect'].get('port', 9092)}"
        ids = sorted(brokers.values())
        wait_until(lambda: all(self.broker_ids(i) == ids for i in range(len(ids))), lambda: logs(self.names[0]))

    def kcat(self, i, *args, stdin=""):
        return output("kcat", "-b", f"127.0.0.1:{self.ports[i]}", "-X", "broker.address.family=v4", *args, stdin=stdin)

    def admin(self, i, *args, stdin=""):
        return kvorum(self.names[i], *args, "-b", self.address, stdin=stdin)

    def broker_ids(self, i):
        if self.ports:
            return sorted(broker["id"] for broker in json.loads(self.kcat(i, "-LJ"))["brokers"])
        nodes = json.loads(self.admin(i, "status", "-o", "json"))["node_list"]
        return sorted(node["node_id"] for node in nodes if node["up"] and not node["fenced"])

    def partition_counts(self):
        return {topic["topic"]: len(topic["partitions"]) for topic in json.loads(self.kcat(0, "-LJ"))["topics"]}

    def write(self, i, text):
        if self.ports:
            self.kcat(i, "-P", "-t", "probe", stdin=text)
        else:
            self.admin(i, "produce", "probe", "--timeout", "60s", stdin=text)

    def read(self, i):
        if self.ports:
            return self.kcat(i, "-C", "-t", "probe", "-e", "-X", "fetch.wait.max.ms=10")
        return self.admin(i, "consume", "probe", "-O", "beginning", "-e", "--timeout", "60s")


def check_cluster(file):
    spec = yaml.safe_load(file.read_text())
    expect = spec["x-expect"]
    records = [f"written through {service}\n" for service in expect["brokers"]]
    with project(file) as compose:
        clients = Clients(compose, spec)
        if "job" in expect:
            assert compose.must("run", "--rm", "-T", "job") == expect["job"]
        if "topics" in expect:
            wait_until(lambda: expect["topics"].items() <= clients.partition_counts().items(), clients.partition_counts)
        for i, record in enumerate(records):
            clients.write(i, record)
        compose.must("stop", "-t", "60")
        for name in clients.names:
            assert inspect(name)["State"]["ExitCode"] == 0, "SIGTERM did not reach the broker"
        # `rm -v` deletes the anonymous volumes too, so only data in the setup's own volumes survives.
        output("docker", "rm", "-v", *clients.names)
        compose.must("down")
        clients = Clients(compose, spec)
        for i in range(len(records)):
            assert clients.read(i) == "".join(records)


@pytest.mark.parametrize("file", CLUSTERS, ids=lambda file: file.stem)
def test_forms_its_cluster_and_keeps_its_data(file):
    check_cluster(file)


def test_statefulset(tmp_path):
    file = tmp_path / "pods.yml"
    file.write_text(statefulset.to_compose(Path(ROOT, "deploy/kubernetes.yaml").read_text(), COMPAT_IMAGE))
    check_cluster(file)


def test_the_console_of_our_compose_file_makes_changes_only_on_request():
    with project("deploy/docker-compose.yml") as compose:
        for variables, status in ({}, 403), ({"KVORUM_CONSOLE_CHANGES": "true"}, 200):
            compose.env |= variables
            [name, *_] = up(compose, ["kvorum-1", "kvorum-2", "kvorum-3"])
            kvorum(name, "health", "--wait", "--timeout", "60s")
            assert [create_topic_in_console("127.0.0.1", port, f"made-{port}") for port in compose.http_ports] == [status] * 3
        wait_until(lambda: kvorum(name, "topic", "ls").count("made-") == 3, lambda: logs(name))


def test_zookeeper_brokers_say_that_they_are_alone():
    with project(SETUPS / "zookeeper-pair.yml") as compose:
        for name in up(compose, ["b1", "b2"]):
            [warning] = [line for line in logs(name).splitlines() if "ZOOKEEPER_CONNECT" in line]
            assert "controller.quorum.voters" in warning
            assert run(["docker", "exec", name, "kvorum", "health", "-b", "b1:9092,b2:9092"])[0] == 10


def test_without_settings_any_user_starts_and_advertises_localhost():
    with container("--user", "1000", IMAGE) as name:
        wait_ready(name)
        [node] = json.loads(kvorum(name, "status", "-o", "json"))["node_list"]
        assert (node["host"], node["port"]) == ("localhost", 9092)


def test_a_script_can_start_the_broker_in_the_background():
    script = """
        kafka-server-start.sh -daemon /opt/kafka/config/server.properties --override log.dirs=/var/lib/kafka >&2
        echo client.id=setup >/tmp/connection.properties
        cub kafka-ready -c /tmp/connection.properties -b localhost:9092 1 60
        grep node.id /var/lib/kafka/meta.properties
    """
    assert output("docker", "run", "--rm", COMPAT_IMAGE, "sh", "-ec", script) == "node.id=1\n"


def test_every_sample_file_is_a_valid_configuration():
    script = """
        for file in {/opt/kafka/config,/etc/kafka}/{,kraft/}{server,broker,controller}.properties; do
            sed s/^num.partitions=1/num.partitions=2/ $file >/tmp/edited
            kvorum server --check-config /tmp/edited >&2 && echo ok
        done
    """
    assert output("docker", "run", "--rm", COMPAT_IMAGE, "bash", "-ec", script) == "ok\n" * 12


def shell(mounted, script):
    """Run a script as root in a volume."""
    mounts = ["-v", f"{mounted}:/volume", "-v", f"{SETUPS}:/setups:ro"]
    return output("docker", "run", "--rm", "-u", "0", "-w", "/volume", *mounts, COMPAT_IMAGE, "sh", "-ec", script)


@pytest.mark.smoke
def test_volume_of_the_first_release_wins_over_a_volume_that_it_ignored():
    with volume() as old, volume() as ignored:
        shell(old, "tar xzf /setups/volume-0.1.0.tar.gz")
        with container("-v", f"{old}:/var/lib/kvorum", "-v", f"{ignored}:/var/lib/kafka/data", IMAGE) as name:
            wait_ready(name)
            kvorum(name, "produce", "kept", stdin="three\n")
            assert kvorum(name, "consume", "kept", "-O", "beginning", "-e") == "one\ntwo\nthree\n"
        assert shell(ignored, "ls -A") == ""


def check_refused(args, texts):
    with container(*args) as name:
        wait_until(lambda: not inspect(name)["State"]["Running"], lambda: logs(name))
        message = logs(name)
        assert inspect(name)["State"]["ExitCode"] == 2, message
        assert all(text in message for text in texts), message
        assert "Kafka Server started" not in message


@pytest.mark.parametrize(
    ("mount", "folder"),
    [("/var/lib/kafka/data", "."), ("/bitnami/kafka", "data"), ("/kafka", "kafka-logs-3f2a"), ("/kafka", "data")],
)
def test_volume_with_kafka_data_is_refused_untouched(mount, folder):
    fill = rf"""
        mkdir -p {folder}/orders-0 {folder}/__cluster_metadata-0; cd {folder}
        printf 'version=1\nnode.id=1\ncluster.id=c2hvcC1jbHVzdGVyLTAwMQ\n' >meta.properties
        printf '0\n1\norders 0 1\n' | tee recovery-point-offset-checkpoint >replication-offset-checkpoint
        printf '0\n1\n0 0\n' >orders-0/leader-epoch-checkpoint
        echo '{{"leaderId":1,"leaderEpoch":1,"data_version":0}}' >__cluster_metadata-0/quorum-state
        chown -R 1000 /volume
    """
    snapshot = "find /volume -exec stat -c '%n %a %y' {} +; find /volume -type f -exec md5sum {} +"
    with volume() as data:
        before = shell(data, fill + snapshot)
        check_refused(
            ["-u", "1000", "-v", f"{data}:{mount}", COMPAT_IMAGE], [mount, "Set log.dirs to an empty directory"]
        )
        assert shell(data, snapshot) == before


REFUSALS = {
    "bitnami-sasl": (
        ["-eKAFKA_CFG_LISTENERS=OUT://:9092", "-eKAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP=OUT:SASL_PLAINTEXT"],
        ["listener OUT", "SASL_PLAINTEXT", "Set sasl.enabled.mechanisms"],
    ),
    "bitnami-authorizer": (
        ["-eKAFKA_CFG_AUTHORIZER_CLASS_NAME=com.example.CustomAuthorizer"],
        ["KAFKA_CFG_AUTHORIZER_CLASS_NAME", "StandardAuthorizer"],
    ),
    "misspelt-secured-listener": (
        ["-eKAFKA_LISTENERS=OUT://:9092", "-eKAFKA_LISTENER_SECURITY_PROTOCOL_MAP=OUTER:SSL"],
        ["listener.security.protocol.map", "add OUT:PLAINTEXT"],
    ),
    "mounted-sasl": (
        ["-v", f"{SETUPS}/secured.properties:/mnt/shared/config/server.properties:ro"],
        ["listener SASL_PLAINTEXT", "Set sasl.enabled.mechanisms"],
    ),
    "kerberos-without-keytab": (  # only MIT's library, which is loaded at run time, gets this far
        ["-eKAFKA_LISTENERS=SASL_PLAINTEXT://:9092",
         "-eKAFKA_SASL_JAAS_CONFIG=com.sun.security.auth.module.Krb5LoginModule required useKeyTab=true;"],
        ["cannot use the keytab of the system", "/etc/krb5.keytab"],
    ),
    "unfilled-template": (
        ["-eKAFKA_ADVERTISED_LISTENERS=IN://${HOST}:9092"],
        ["advertised.listeners", "write the value itself"],
    ),
    "two-volumes": (["-v", "/bitnami/kafka"], ["/bitnami/kafka", "Set log.dirs"]),
    "failing-command": (["-eHOSTNAME_COMMAND=false"], ["HOSTNAME_COMMAND", "set the value directly"]),
}


@pytest.mark.parametrize("case", REFUSALS)
def test_refused_before_anything_is_written(case):
    args, texts = REFUSALS[case]
    with volume() as data:
        check_refused([*args, "-v", f"{data}:/var/lib/kafka/data", COMPAT_IMAGE], texts)
        assert shell(data, "ls -A") == ""


@pytest.mark.smoke
def test_tools_answer_at_every_usual_path():
    script = """
        for tool in topics broker-api-versions cluster console-producer console-consumer consumer-groups configs acls; do
            for path in {,/bin/,/usr/bin/,/opt/kafka/bin/,/opt/bitnami/kafka/bin/}kafka-$tool{,.sh}; do
                $path --help 2>&1 | grep -q "kafka-$tool" && echo ok || echo $path
            done
        done
    """
    assert output("docker", "run", "--rm", COMPAT_IMAGE, "bash", "-c", script) == "ok\n" * 80
    assert output("docker", "run", "--rm", COMPAT_IMAGE, "version").startswith("kvorum ")


@pytest.mark.parametrize("user", [[], ["--user=appuser"]], ids=["default", "appuser"])
def test_the_home_of_kafkas_images_is_writable(user):
    assert output("docker", "run", "--rm", *user, COMPAT_IMAGE, "bash", "-c", "mkdir /home/appuser/x && ls ~appuser") == "x\n"
