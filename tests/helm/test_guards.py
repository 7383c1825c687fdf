"""The commands of the rendered hooks, as Argo CD would get them, against real nodes and a DNS server that fails. No Kubernetes runs here."""

import os
import socket
import socketserver
import struct
import subprocess
import threading
from pathlib import Path

import pytest
from chart import expand, render, variables_of
from claims import claim
from load import wait_until
from programs import KVORUM, kvorum
from releases import FLOOR, OLDER, PREVIOUS, binary_of

DOMAIN = "default.svc.cluster.local"
API, CONSOLE = f"kubernetes.{DOMAIN}", f"kvorum-console.{DOMAIN}"
SERVFAIL, NXDOMAIN = 2, 3
WAITS = "The stop of this pod waits"
REPAIR = {"updates": {"requireHealthy": False}}


class Dns(socketserver.UDPServer):
    """Each of `names` is 127.0.0.1. Other names get the response code `otherwise`, or no response for None."""

    names = (API, CONSOLE, f"kvorum.{DOMAIN}", f"kvorum-nodes.{DOMAIN}")
    otherwise = NXDOMAIN

    def finish_request(self, request, client_address):
        query, labels, at = request[0], [], 12
        while size := query[at]:
            labels.append(query[at + 1:at + 1 + size].decode())
            at += 1 + size
        code = 0 if ".".join(labels) in self.names else self.otherwise
        if code is not None:
            count = code == 0 and query[at + 2] == 1  # type A
            record = struct.pack(">HHHIH4s", 0xc00c, 1, 1, 0, 4, socket.inet_aton("127.0.0.1"))
            self.socket.sendto(query[:2] + struct.pack(">5H", 0x8580 | code, 1, count, 0, 0) + query[12:at + 5] + record * count, client_address)


class Pod:
    """Runs a command as process 1, with its own resolv.conf and hosts. Its node is the one that listens on `port`."""

    def __init__(self, directory, dns):
        self.dir, self.dns, self.port, self.binary = directory, dns, None, KVORUM
        (directory / "resolv.conf").write_text(f"nameserver {dns.server_address[0]}\noptions timeout:1 attempts:1\n")
        (directory / "hosts").write_text(f"127.0.0.1 localhost kvorum-1.kvorum-nodes.{DOMAIN}\n")

    def run(self, command, env):
        env = env | {"PATH": f"{Path(self.binary).parent}:{os.defpath}", "KVORUM_BOOTSTRAP": f"kvorum.{DOMAIN}:{self.port}", "HOME": str(self.dir),
                     "AWS_EC2_METADATA_DISABLED": "true"}
        mount = 'mount --bind resolv.conf /etc/resolv.conf; mount --bind hosts /etc/hosts; exec "$@"'
        network = ["--net"] if "check-settings" in command else []  # the check must reach no bucket
        done = subprocess.run(["unshare", *network, "--pid", "--kill-child", "--mount-proc", "bash", "-ec", mount, "pod", *command], env=env, cwd=self.dir,
                              stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=200, check=False)
        return done.returncode, done.stdout

    def waits_to_stop(self):
        [container] = render({})["StatefulSet", "kvorum"]["spec"]["template"]["spec"]["containers"]
        status, text = self.run(container["lifecycle"]["preStop"]["exec"]["command"], {
            "POD_NAME": "kvorum-1", "NODES_NAMESPACE": "default", "KAFKA_NODE_ID": "1", "KAFKA_LISTENERS": f"PLAINTEXT://127.0.0.1:{self.port}",
            "BASH_FUNC_sleep%%": "() { exit 0; }"})  # one round is enough
        assert status == 0, text
        return WAITS in text

    def sync(self, values):
        """Runs the Jobs that precede a sync, without any Secret. Returns why one has refused, or an empty string."""
        for (kind, _), job in render(values).items():
            if kind == "Job" and "pre-upgrade" in job["metadata"]["annotations"]["helm.sh/hook"]:
                [container] = job["spec"]["template"]["spec"]["containers"]
                env = {name: value for name, value in variables_of(container).items() if isinstance(value, str)}
                command = [expand(word, env) for word in container["command"] + (container["args"] or [])]
                status, text = self.run(command, env | {"KAFKA_LOG_DIRS": str(self.dir / "data")})
                if status != 0:
                    assert "Nothing was changed" in text
                    return text
        return ""


@pytest.fixture
def pod(tmp_path):
    with Dns((f"127.53.0.{claim('dns', range(1, 255))}", 53), None) as dns:
        threading.Thread(target=dns.serve_forever, daemon=True).start()
        yield Pod(tmp_path, dns)
        dns.shutdown()


@pytest.fixture
def nodes(new_cluster, pod):
    """A cluster with the node ids 1 to 3. Pods count from 0, so a release needs four replicas to cover them."""
    cluster = new_cluster(3)
    pod.port = cluster.broker(1).port
    assert kvorum("topic", "create", "orders", "-r", 3, "--timeout=60s", *cluster.admin_flags()).returncode == 0
    return cluster


FAULTS = pytest.mark.parametrize(("names", "otherwise"), [([], None), ([], SERVFAIL), ([], NXDOMAIN), ([API], SERVFAIL), ([API, CONSOLE], NXDOMAIN)],
                                 ids=["silent", "failing", "without-the-zone", "partly-cached", "without-endpoints"])


@FAULTS
def test_a_second_pod_waits_while_dns_fails(nodes, pod, names, otherwise):
    nodes.broker(3).kill()
    pod.dns.names, pod.dns.otherwise = names, otherwise
    assert pod.waits_to_stop()


@FAULTS
def test_a_sync_is_refused_while_dns_fails(nodes, pod, names, otherwise):
    pod.dns.names, pod.dns.otherwise = names, otherwise
    assert "no node responds" in pod.sync({})


def test_a_pod_stops_if_the_cluster_can_spare_it_or_is_uninstalled(nodes, pod):
    wait_until("the stop", lambda: not pod.waits_to_stop())
    nodes.broker(3).kill()
    assert pod.waits_to_stop()
    pod.dns.names = [API]
    assert not pod.waits_to_stop()


def test_a_silent_node_waits_and_one_that_cannot_join_does_not(nodes, pod):
    for node in nodes.brokers:
        node.kill()
    assert pod.waits_to_stop()
    nodes.broker(1).start()
    wait_until("the stop", lambda: not pod.waits_to_stop())


def test_a_repair_removes_no_broker_that_is_in_use(nodes, pod):
    nodes.broker(2).kill()
    wait_until("the repair", lambda: not pod.sync(REPAIR | {"replicas": 4}))
    wait_until("the refusal", lambda: "First run: kvorum node drain 3" in pod.sync(REPAIR), 20)
    nodes.broker(1).kill()
    assert "checks.cluster=false" in pod.sync(REPAIR | {"replicas": 4})
    assert not pod.sync({"replicas": 4, "checks": {"cluster": False}})


def test_an_upgrade_from_below_the_floor_is_refused_unless_it_goes_to_the_previous_release(bench, pod):
    cluster = bench.cluster(1)
    [node], previous = cluster.brokers, binary_of(PREVIOUS)
    pod.port = node.port
    for binary in binary_of(OLDER[-1]), previous:
        cluster.stop()
        node.binary = binary
        bench.start(cluster)
        pod.binary = KVORUM
        refusal = pod.sync({})
        assert f"below {FLOOR}" in refusal and PREVIOUS in refusal and "helm uninstall" in refusal
        pod.binary = previous
        assert not pod.sync({})
    assert kvorum("feature", "upgrade", f"kvorum.version={FLOOR}", "--yes", *cluster.admin_flags()).returncode == 0
    pod.binary = KVORUM
    assert not pod.sync({})


def test_a_sync_does_not_replace_the_ca_of_running_nodes(pod):
    values = {"tls": {"enabled": True}, "checks": {"settings": False}}
    assert "would use a new CA" in pod.sync(values)
    pod.dns.names = [API]
    assert not pod.sync(values)


def test_the_first_sync_needs_nothing_that_the_release_creates(pod):
    pod.dns.names = [API]
    assert not pod.sync({})
    for values in ({"tls": {"enabled": True, "secret": "later"}}, {"secretConfig": {"ssl.key.password": {"secret": "later", "key": "k"}}}):
        assert "needs the Secret later" in pod.sync(values)
        assert not pod.sync(values | {"checks": {"secrets": False}})
    role = {"serviceAccount": {"create": True}, "tiering": {"enabled": True},
            "bucket": {"s3": {"name": "history", "region": "eu-west-1", "roleArn": "arn:aws:iam::111122223333:role/kvorum"}}}
    assert not pod.sync(role)
    assert "Did you mean num.partitions?" in pod.sync(role | {"config": {"num.partiton": 3}, "checks": {"secrets": False}})
