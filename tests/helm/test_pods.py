"""Helm and Kubernetes' own controllers install, update and scale the chart's pods, which run in containers under load."""

import contextlib
import json
import os
import re
import shlex
import ssl
import urllib.request
from base64 import b64encode

import pytest
import s3
import yaml
from chart import AUTH, ODD, ROOT, TLS, Release
from claims import free_port_range
from containers import COMPAT_IMAGE, Portable, run
from control_plane import ApiError
from kubelet import NODE_ADDRESS, Kubelet
from load import FILE, Load, wait_until
from pki import Authority
from setup_tools import container, create_topic_in_console, output

IMAGE = os.environ.get("KVORUM_IMAGE") or COMPAT_IMAGE
BROKERS = ["kvorum-2", "kvorum-1", "kvorum-0"]  # in the order of an update
QUICK = {"startDelaySeconds": 2}  # Docker's DNS has no cache
PASSWORD = "pa$$, \"w'ord\" $(x)"


class Cluster:
    def __init__(self, namespace, directory, cleanup):
        self.namespace, self.dir, self.cleanup = namespace, directory, cleanup
        self.kubelet = Kubelet(namespace, directory)
        cleanup.callback(self.kubelet.close)
        self.release = Release(namespace, {"image": IMAGE, "updates": QUICK}, "--timeout=2m")
        self.host = f"kvorum.{namespace.name}.svc.cluster.local"

    def wait(self, what, probe):
        def checked():
            assert not self.kubelet.faults, "\n".join(self.kubelet.faults)
            return probe()

        return wait_until(lambda: "\n".join([what, *(pod.logs()[-2500:] for pod in self.kubelet.pods.values())]), checked, 240, 0.3)

    def wait_for_rollout(self):
        def done(statefulset):
            status, replicas = statefulset["status"], statefulset["spec"]["replicas"]
            return (status.get("observedGeneration") == statefulset["metadata"]["generation"]
                    and status.get("currentRevision") == status.get("updateRevision")
                    and status["replicas"] == status.get("updatedReplicas") == status.get("readyReplicas") == replicas)

        self.wait("the rollout", lambda: all(map(done, self.namespace.all("statefulsets").values())))

    def apply(self, **changes):
        self.release.apply(**changes)
        self.wait_for_rollout()

    def kvorum(self, *words, pod="kvorum-0", stdin=""):
        """As "kubectl exec" runs it."""
        return output("docker", "exec", "-i", self.kubelet.pods[pod].container_name, "kvorum", *words, "--timeout=60s", stdin=stdin)

    def status(self, pod="kvorum-0"):
        return json.loads(self.kvorum("status", "-o", "json", pod=pod))

    def voters(self):
        return [node["node_id"] for node in self.status()["node_list"] if node["voter"]]

    def add_secrets(self, *more_names):
        """The certificate and the password of admin. Returns the CA."""
        authority = Authority(self.dir)
        identity = authority.issue("CN=kvorum", [self.host, f"*.kvorum-nodes.{self.namespace.name}.svc.cluster.local", *more_names])
        self.namespace.add_secret("kvorum-tls", {"tls.crt": identity.cert.read_text(), "tls.key": identity.key.read_text(),
                                                 "ca.crt": authority.cert.read_text()})
        self.namespace.add_secret("kvorum-admin", {"password": f"admin {PASSWORD}"})
        return authority

    def start_load(self, topic="load", settings=None, files=()):
        """librdkafka in a container of the pods' network."""
        self.kvorum("topic", "create", topic, "-p", "6")
        judge = Portable(f"{os.environ['BUILD']}/tests/cluster/judge", FILE)
        self.cleanup.callback(judge.remove)
        name, script = f"{self.kubelet.network}-judge", self.dir / "judge"
        command = ["docker", "run", "-i", f"--name={name}", *self.kubelet.network_flags, f"--volume={judge.dir}:/judge:ro",
                   *(f"--volume={file}:{file}:ro" for file in files), f"--entrypoint=/judge/{judge.loader}", IMAGE,
                   "--library-path", "/judge", "/judge/judge"]
        script.write_text(f'#!/bin/sh\nexec {shlex.join(command)} "$@"\n')
        script.chmod(0o755)
        self.cleanup.callback(run, ["docker", "rm", "-f", "-v", name])
        load = Load(script, f"{self.host}:9092", topic, file="/judge/words", settings=settings)
        self.cleanup.callback(load.end)
        load.start()
        return load

    def roll(self, load):
        """Changes a setting. When Kubernetes deletes a broker's pod, the broker before it must be back in its ISRs."""
        def check_isrs(pod):
            if pod.pod_name in BROKERS:
                nodes = [node for node in self.status(pod.pod_name)["node_list"] if node["node_id"] < len(BROKERS)]
                assert all(node["in_isr"] == node["assigned"] >= 6 for node in nodes), json.dumps(nodes)

        self.kubelet.on_delete = check_isrs
        self.apply(config={"log.retention.ms": 86_400_001_000})
        self.kubelet.on_delete = lambda pod: None
        assert [name for name in self.kubelet.stopped if name in BROKERS] == BROKERS
        assert "86400001000" in self.kvorum("config", "get", "broker", "0", "log.retention.ms", "-o", "json")
        load.wait_full()
        print(load.verdict())
        self.kvorum("health", "--wait")
        assert self.status()["warnings"] == []

    def outside(self, *words, flags=()):
        """The admin command in this machine's network, where the pods' names mean nothing."""
        return output("docker", "run", "--rm", "--network=host", *flags, IMAGE, *words, "--timeout=60s")


@pytest.fixture
def cluster(namespace, tmp_path):
    with contextlib.ExitStack() as cleanup:
        made = Cluster(namespace, tmp_path, cleanup)
        yield made
        assert not made.kubelet.faults, "\n".join(made.kubelet.faults)


def values_of_the_manual(heading):
    manual = (ROOT / "deploy/docs/kubernetes.md").read_text()
    return yaml.safe_load(re.search(f"## {heading}\n.*?```yaml\n(.*?)```", manual, re.DOTALL)[1])


def test_default_values_survive_an_update_and_a_reinstallation(cluster):
    assert "Did you mean num.partitions?" in cluster.release.refusal(config={"num.partiton": 3})
    assert "num.partitions" in cluster.release.refusal(config={"num.partitions": "many"})
    assert not cluster.namespace.all("statefulsets")
    cluster.apply()
    del cluster.release.values["updates"]
    cluster.roll(cluster.start_load())

    cluster.kvorum("produce", "kept", stdin="one\n")
    assert cluster.release.helm("uninstall", "kvorum")[0] == 0
    cluster.wait("the end of all nodes", lambda: not cluster.namespace.all("pods").keys() & set(BROKERS))
    cluster.apply(updates=QUICK)
    assert cluster.kvorum("consume", "kept", "-O", "beginning", "-e") == "one\n"


def test_secured_values_survive_an_update(cluster):
    values = values_of_the_manual("TLS and users") | values_of_the_manual("Access from outside")
    values["auth"]["users"].append({"name": ODD, "secret": "shop-password", "acls": [{"operations": ["describe"], "resources": ["cluster"]}]})
    port, domain = free_port_range(3), values["external"]["domain"]
    values["external"] |= {"type": "NodePort", "firstNodePort": port, "sourceRanges": []}
    authority = cluster.add_secrets(f"*.{domain}")
    cluster.namespace.add_secret("shop-password", {"password": f"{PASSWORD}\r\n"})
    cluster.apply(**values)
    assert ODD in cluster.kvorum("acl", "ls")
    assert {user["name"] for user in json.loads(cluster.kvorum("user", "ls", "-o", "json"))["users"]} == {"admin", "shop", ODD}

    cluster.roll(cluster.start_load("orders", files=[authority.cert], settings={
        "security.protocol": "SASL_SSL", "ssl.ca.location": authority.cert, "sasl.mechanism": "SCRAM-SHA-512",
        "sasl.username": "shop", "sasl.password": PASSWORD}))

    flags = [*(f"--add-host=kvorum-{i}.{domain}:{NODE_ADDRESS}" for i in range(3)), f"--volume={authority.cert}:/ca.crt:ro",
             f"--env=KVORUM_BOOTSTRAP=kvorum-1.{domain}:{port + 1}", "--env=KVORUM_TLS_CA=/ca.crt", "--env=KVORUM_USER=shop",
             f"--env=KVORUM_PASSWORD={PASSWORD}"]
    assert cluster.outside("consume", "orders", "-O", "beginning", "-e", flags=flags).count("\n") >= 100
    with pytest.raises(AssertionError, match="(?i)authoriz|permission|denied"):
        cluster.outside("topic", "create", "other", flags=flags)

    # Prometheus addresses a pod by its IP address.
    context = ssl.create_default_context(cafile=authority.cert)
    context.check_hostname = False
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=context))
    url = f"https://{cluster.kubelet.pods['kvorum-1'].address}:8080/metrics"
    with pytest.raises(urllib.error.HTTPError, match="401"):
        opener.open(url)
    opener.addheaders = [("Authorization", f"Basic {b64encode(f'admin:admin {PASSWORD}'.encode()).decode()}")]
    assert b"kvorum_node_info" in opener.open(url).read()


def test_separate_controllers_survive_an_update(cluster):
    port = free_port_range(3)
    cluster.apply(controllers={"separate": True}, racks={"enabled": True, "podsHaveZoneLabel": True},
                  storage={"volumes": 2}, bucket={"claim": "shared"}, tiering={"enabled": True},
                  external={"enabled": True, "type": "NodePort", "firstNodePort": port, "allowUnauthenticated": True})
    assert cluster.voters() == [9000, 9001, 9002]
    cluster.roll(cluster.start_load())
    assert [name for name in cluster.kubelet.stopped if name not in BROKERS] == [f"kvorum-controller-{i}" for i in (2, 1, 0)]

    nodes = json.loads(cluster.kvorum("rebalance", "--dry-run", "-o", "json"))["nodes"]
    assert {node["node_id"]: node["rack"] for node in nodes}.items() >= {(i, f"zone-{i}") for i in range(3)}
    assert cluster.outside("consume", "load", "-O", "beginning", "-e", "-b", f"{NODE_ADDRESS}:{port}").count("\n") >= 100
    cluster.kvorum("topic", "create", "tiered", "-c", "remote.storage.enable=true")
    cluster.kvorum("backup", "create")
    assert "kvorum_node_info" in output("docker", "exec", cluster.kubelet.pods["kvorum-controller-0"].container_name,
                                        "wget", "-qO-", "http://localhost:8080/metrics")
    assert "First run: kvorum quorum remove 900" in cluster.release.refusal(voters=1)


@pytest.mark.parametrize("security", [TLS, AUTH], ids=["tls", "auth"])
def test_a_separate_controller_can_be_secured(cluster, security):
    cluster.add_secrets()
    cluster.apply(replicas=1, voters=1, controllers={"separate": True}, **security)
    cluster.kvorum("produce", "kept", stdin="one\n")
    assert cluster.kvorum("consume", "kept", "-O", "beginning", "-e", pod="kvorum-controller-0") == "one\n"
    assert cluster.status()["warnings"] == []


@pytest.mark.smoke
def test_the_console_makes_changes_only_if_the_values_allow_it(cluster):
    def create_topic():
        """As from a page that was opened through "kubectl port-forward"."""
        return create_topic_in_console(cluster.kubelet.pods["kvorum-0"].address, 8080, "made", page="localhost:8080")

    cluster.apply(replicas=1, voters=1)
    assert create_topic() == 403
    cluster.apply(console={"changes": True})
    assert create_topic() == 200
    assert "made" in cluster.kvorum("topic", "ls")


def test_nothing_stops_a_second_pod_while_one_is_down(cluster):
    cluster.apply()
    load = cluster.start_load()
    pods = dict(cluster.kubelet.pods)

    def evict(name):
        return cluster.namespace.call("POST", f"pods/{name}/eviction?dryRun=All",
                                      {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": name}})

    def wait_for_budget(count):
        cluster.wait("the budget", lambda: cluster.namespace.get("poddisruptionbudgets/kvorum")["status"]["disruptionsAllowed"] == count)

    wait_for_budget(1)
    evict("kvorum-2")
    pods["kvorum-0"].held = True
    wait_for_budget(0)
    with pytest.raises(ApiError, match="429"):
        evict("kvorum-2")
    assert "updates.requireHealthy=false" in cluster.release.refusal(podLabels={"new": "yes"})

    cluster.release.apply(podLabels={"new": "yes"}, updates=QUICK | {"requireHealthy": False})
    cluster.wait("the preStop hook", lambda: "The stop of this pod waits" in pods["kvorum-2"].logs())
    cluster.kvorum("topic", "create", "has-a-quorum", "-r", "2", pod="kvorum-2")
    assert cluster.kubelet.stopped == []
    pods["kvorum-0"].held = False
    cluster.wait_for_rollout()
    load.wait_full()
    print(load.verdict())


def test_scaling_keeps_the_quorum_and_the_data(cluster):
    cluster.apply(replicas=1, voters=1)
    cluster.kvorum("topic", "create", "kept")
    cluster.kvorum("produce", "kept", stdin="one\n")
    cluster.apply(replicas=3, voters=3)
    cluster.kvorum("quorum", "add", "1", "2", "--yes")
    load = cluster.start_load()
    cluster.apply(replicas=4)
    assert cluster.voters() == [0, 1, 2]
    assert "First run: kvorum node drain 3" in cluster.release.refusal(replicas=3)  # it could get a replica at any moment
    cluster.kvorum("rebalance", "--yes")
    assert "First run: kvorum node drain 3" in cluster.release.refusal(replicas=3)
    status, text = cluster.release.helm("rollback", "kvorum", "2")
    assert status != 0 and "First run: kvorum node drain 3" in text, text
    assert cluster.release.helm("rollback", "kvorum", "3")[0] == 0  # the deployed revision
    assert cluster.kubelet.stopped == ["kvorum-0"]  # for the new list of voters

    cluster.kvorum("node", "drain", "3", "--yes")
    cluster.apply(replicas=3)
    cluster.kvorum("node", "remove", "3", "--yes")
    cluster.kvorum("health", "--wait")
    print(load.verdict())
    assert cluster.kvorum("consume", "kept", "-O", "beginning", "-e") == "one\n"


def test_brokers_get_a_second_volume(cluster):
    cluster.apply()
    load = cluster.start_load()
    cluster.namespace.call("DELETE", "statefulsets/kvorum", {"propagationPolicy": "Orphan"})
    cluster.wait("the end of the StatefulSet", lambda: not cluster.namespace.all("statefulsets"))
    cluster.release.apply(storage={"volumes": 2})
    for name in sorted(BROKERS):
        old = cluster.kubelet.pods[name]
        cluster.namespace.call("DELETE", f"pods/{name}")
        cluster.wait(name, lambda name=name, old=old: cluster.kubelet.pods[name] is not old and cluster.kubelet.pods[name].ready)
    cluster.wait_for_rollout()
    cluster.kvorum("topic", "create", "later", "-p", "6")
    cluster.kvorum("produce", "later", stdin="one\n")
    cluster.wait("replicas on the new volumes", lambda: all(any((cluster.dir / f"data1-{name}").glob("later-*")) for name in BROKERS))
    print(load.verdict())


def test_an_s3_bucket_with_credentials_from_a_secret(cluster):
    (cluster.dir / "minio" / s3.BUCKET).mkdir(parents=True)
    cluster.cleanup.enter_context(container(
        *cluster.kubelet.network_flags, "--network-alias=s3", "--user=0", f"--volume={s3.program('minio')}:/minio:ro",
        f"--volume={cluster.dir}/minio:/data", f"--env=MINIO_ROOT_USER={s3.ACCESS_KEY}", f"--env=MINIO_ROOT_PASSWORD={s3.SECRET_KEY}",
        "--env=MINIO_UPDATE=off", "--env=MINIO_BROWSER=off", "--env=MINIO_CI_CD=on", IMAGE, "/minio", "server", "/data"))
    cluster.namespace.add_secret("s3", {"AWS_ACCESS_KEY_ID": s3.ACCESS_KEY, "AWS_SECRET_ACCESS_KEY": s3.SECRET_KEY})
    cluster.namespace.add_secret("wrong", {"AWS_ACCESS_KEY_ID": s3.ACCESS_KEY, "AWS_SECRET_ACCESS_KEY": "wrong"})
    bucket = {"name": s3.BUCKET, "region": s3.REGION, "endpoint": "http://s3:9000", "prefix": "shop/", "secret": "s3"}
    cluster.apply(replicas=1, voters=1, bucket={"s3": bucket}, tiering={"enabled": True})
    cluster.kvorum("topic", "create", "tiered", "-c", "remote.storage.enable=true")
    cluster.kvorum("backup", "create")
    assert any((cluster.dir / "minio" / s3.BUCKET / "shop").iterdir())
    assert "cannot use these settings" in cluster.release.refusal(bucket={"s3": bucket | {"secret": "wrong"}})
