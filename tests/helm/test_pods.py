"""Installs, updates and scales the chart on real kubelets, under load."""

import json
import os
import re
import ssl
import subprocess
import urllib.request
from base64 import b64encode

import pytest
import s3
from applying import acl
from aws import Cloud
from chart import AUTH, CHART, ODD, ROOT, TLS
from installation import BROKERS, IMAGE, PASSWORD, QUICK, values_of_the_manual
from load import wait_until
from machines import HUB, NODES
from setup_tools import create_topic_in_console

CONTROLLERS = [f"kvorum-controller-{i}" for i in (2, 1, 0)]
NODE_ADDRESS, NODE_PORT = NODES["node-0"], 30094


def roll(cluster, *groups):
    """Changes a setting under load."""
    load = cluster.start_load()
    cluster.apply(config={"log.retention.ms": 86_400_001_000})
    cluster.check_rolled(*groups)
    verdict = cluster.verdict(load)
    assert "86400001000" in cluster.kvorum("config", "get", "broker", "0", "log.retention.ms", "-o", "json")
    cluster.wait("a status without warnings", lambda: cluster.status()["warnings"] == [], 90)
    return verdict


def test_three_pods_form_a_cluster_with_generated_certificates(cluster):
    cluster.apply(tls={"enabled": True}, scheduling={"onePodPerNode": True})
    assert {cluster.pod(name)["spec"]["nodeName"] for name in BROKERS} == NODES.keys()
    cluster.kvorum("health", "--wait")
    cluster.kvorum("produce", "kept", stdin="one\n")
    assert cluster.kvorum("consume", "kept", "-O", "beginning", "-e", pod="kvorum-1") == "one\n"


@pytest.mark.long
def test_default_values_survive_an_update_and_a_reinstallation(cluster, note):
    assert "Did you mean num.partitions?" in cluster.release.refusal(config={"num.partiton": 3})
    assert "num.partitions" in cluster.release.refusal(config={"num.partitions": "many"})
    assert not cluster.namespace.all("statefulsets")
    del cluster.release.values["updates"]
    cluster.apply()
    note(roll(cluster, BROKERS))

    cluster.kvorum("produce", "kept", stdin="one\n")
    assert cluster.release.helm("uninstall", "kvorum")[0] == 0
    cluster.wait("the end of all nodes, before their hooks time out", lambda: not cluster.namespace.all("pods").keys() & set(BROKERS), 150)
    cluster.apply(updates=QUICK)
    assert cluster.kvorum("consume", "kept", "-O", "beginning", "-e") == "one\n"


@pytest.mark.long
@pytest.mark.timeout(1800)
def test_upgrade_from_below_the_floor_by_uninstalling(first_chart, cluster, note):
    def versions():
        return {cluster.kubectl("exec", name, "--", "sha256sum", "/usr/bin/kvorum") for name in BROKERS}

    cluster.secure()
    del cluster.release.values["updates"]
    cluster.release.chart, image = first_chart
    cluster.apply(image=image)
    load, old = cluster.start_load(), versions()
    cluster.release.chart = CHART
    assert "helm uninstall" in cluster.release.refusal(image=IMAGE)
    assert versions() == old

    assert cluster.release.helm("uninstall", "kvorum")[0] == 0
    wait_until("the pods are gone", lambda: not cluster.kubectl("get", "pods", "-l", "app.kubernetes.io/name=kvorum", "--field-selector=status.phase=Running", "-o", "name"), 300, 1)
    cluster.apply(image=IMAGE)
    assert not versions() & old
    cluster.kvorum("health", "--wait")
    cluster.kvorum("feature", "upgrade", "--yes")
    note(cluster.verdict(load))


@pytest.mark.long
@pytest.mark.timeout(1800)
def test_upgrade_from_the_last_release_with_its_values_and_rollback(last_release, cluster, note):
    def settings():
        lines = cluster.kubectl("exec", "kvorum-0", "--", "env").splitlines()
        return {line for line in lines if line.startswith(("KAFKA_", "KVORUM_"))}

    def helm(*words):
        status, text = cluster.release.helm(*words, "--timeout=5m")
        assert status == 0, text
        cluster.wait_for_rollout()

    cluster.secure()
    cluster.release.chart, image = last_release
    cluster.apply(image=image, tls={"enabled": True})
    ca = cluster.namespace.secret("kvorum-certificate")["ca.crt"]
    cluster.client_settings["ssl.ca.location"].write_bytes(ca)
    load, before = cluster.start_load(), settings()
    helm("upgrade", "kvorum", CHART, "--reuse-values", f"--set=image={IMAGE}")
    cluster.check_rolled(BROKERS)
    assert before <= settings()
    cluster.kvorum("status", "-b", f"kvorum-bootstrap.{cluster.namespace.name}.svc.cluster.local:9092")

    cluster.namespace.call("DELETE", "secrets/kvorum-certificate")  # as the manual says for a renewal
    helm("upgrade", "kvorum", CHART, "--reuse-values")
    assert cluster.namespace.secret("kvorum-certificate")["ca.crt"] == ca

    helm("rollback", "kvorum", "1")
    cluster.check_rolled(BROKERS)
    assert settings() == before
    note(cluster.verdict(load))


@pytest.mark.long
def test_secured_values_survive_an_update(cluster, note):
    external = values_of_the_manual("Access from outside")["external"] | {"type": "NodePort", "sourceRanges": []}
    domain = external["domain"]
    authority = cluster.secure(f"*.{domain}")
    cluster.release.values["auth"]["users"].append(
        {"name": ODD, "secret": "shop-password", "acls": [{"operations": ["describe"], "resources": ["cluster"]}]})
    cluster.apply(external=external)
    assert ODD in cluster.kvorum("acl", "ls")
    assert {user["name"] for user in json.loads(cluster.kvorum("user", "ls", "-o", "json"))["users"]} == {"admin", "shop", ODD}
    note(roll(cluster, BROKERS))

    client = {"hosts": "".join(f"{NODE_ADDRESS} {name}.{domain}\n" for name in BROKERS),
              "env": {"KVORUM_BOOTSTRAP": f"kvorum-1.{domain}:{NODE_PORT + 1}", "KVORUM_TLS_CA": str(authority.cert),
                      "KVORUM_USER": "shop", "KVORUM_PASSWORD": PASSWORD}}
    assert cluster.outside("consume", "orders", "-O", "beginning", "-e", **client).count("\n") >= 100
    with pytest.raises(AssertionError, match="(?i)authoriz|permission|denied"):
        cluster.outside("topic", "create", "other", **client)

    # Prometheus addresses a pod by its IP address.
    context = ssl.create_default_context(cafile=authority.cert)
    context.check_hostname = False
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=context))
    url = f"https://{cluster.pod('kvorum-1')['status']['podIP']}:8080/metrics"
    with pytest.raises(urllib.error.HTTPError, match="401"):
        opener.open(url)
    opener.addheaders = [("Authorization", f"Basic {b64encode(f'admin:admin {PASSWORD}'.encode()).decode()}")]
    assert b"kvorum_node_info" in opener.open(url).read()


@pytest.mark.long
def test_separate_controllers_survive_an_update(cluster, note):
    cluster.kubernetes.add_volume(list(NODES), "ReadWriteMany")
    cluster.namespace.call("POST", "persistentvolumeclaims", {"metadata": {"name": "shared"}, "spec": {
        "accessModes": ["ReadWriteMany"], "resources": {"requests": {"storage": "1Gi"}}}})
    cluster.apply(controllers={"separate": True}, racks={"enabled": True, "podsHaveZoneLabel": True},
                  storage={"volumes": 2}, bucket={"claim": "shared"}, tiering={"enabled": True},
                  external={"enabled": True, "type": "NodePort", "allowUnauthenticated": True})
    note(roll(cluster, BROKERS, CONTROLLERS))
    assert cluster.voters() == [9000, 9001, 9002]

    nodes = json.loads(cluster.kvorum("rebalance", "--dry-run", "-o", "json"))["nodes"]
    assert {node["rack"] for node in nodes if node["node_id"] < len(BROKERS)} == {f"zone-{i}" for i in range(3)}
    assert cluster.outside("consume", "orders", "-O", "beginning", "-e", "-b", f"{NODE_ADDRESS}:{NODE_PORT}").count("\n") >= 100
    cluster.kvorum("topic", "create", "tiered", "-c", "remote.storage.enable=true")
    cluster.kvorum("backup", "create")
    assert "kvorum_node_info" in cluster.kubectl("exec", "kvorum-controller-0", "--", "wget", "-qO-", "http://localhost:8080/metrics")
    assert "First run: kvorum quorum remove 900" in cluster.release.refusal(voters=1)


@pytest.mark.long
@pytest.mark.parametrize("security", [TLS, AUTH], ids=["tls", "auth"])
def test_a_separate_controller_can_be_secured(cluster, security):
    cluster.add_secrets()
    cluster.apply(replicas=1, voters=1, controllers={"separate": True}, **security)
    cluster.kvorum("produce", "kept", stdin="one\n")
    assert cluster.kvorum("consume", "kept", "-O", "beginning", "-e", pod="kvorum-controller-0") == "one\n"
    assert cluster.status()["warnings"] == []


@pytest.mark.long
def test_the_apply_hook_creates_revokes_and_deletes(cluster):
    def topics():
        return cluster.kvorum("topic", "ls")

    cluster.secure()
    invoices = {"name": "invoices", "partitions": 4, "replication-factor": 3}
    users = [{"name": "billing", "password-file": "/etc/kvorum/secrets/shop-password/password"}]
    cluster.apply(extraSecrets=["shop-password"], apply={"topics": [invoices], "users": users, "acls": [acl("User:billing", "read", "topic:invoices")]})
    assert "invoices" in topics() and "billing" in cluster.kvorum("user", "ls") and "User:billing" in cluster.kvorum("acl", "ls")
    cluster.kvorum("produce", "invoices", stdin="one\n")

    # The hook runs while the same upgrade restarts the brokers.
    cluster.apply(config={"log.retention.ms": 86_400_001_000}, apply={"topics": [invoices], "users": users, "acls": [acl("User:billing")]})
    cluster.check_rolled(BROKERS)
    acls = cluster.kvorum("acl", "ls")
    assert "User:billing" not in acls and "User:shop" in acls

    cluster.kvorum("health", "--wait", pod="kvorum-1")  # Without the start delay, DNS may still have the former kvorum-0.
    deletion = {"topics": [{"name": "invoices", "delete": True}]}
    cluster.release.refusal(apply=deletion)
    code = re.search(r"applyAcceptLoss=(file-\w+)", cluster.kubectl("logs", "job/kvorum-users"))[1]
    assert cluster.kvorum("consume", "invoices", "-O", "beginning", "-e") == "one\n"
    cluster.apply(apply=deletion, applyAcceptLoss=code)
    cluster.wait("the deletion", lambda: "invoices" not in topics(), 60)
    assert cluster.history.stops == [], "a change of this value alone restarts no pod"


@pytest.mark.long
def test_the_console_makes_changes_only_if_the_values_allow_it(cluster):
    def create_topic():
        """As from a page that was opened through "kubectl port-forward"."""
        return create_topic_in_console(cluster.pod("kvorum-0")["status"]["podIP"], 8080, "made", page="localhost:8080")

    cluster.apply(replicas=1, voters=1)
    assert create_topic() == 403
    cluster.apply(console={"changes": True})
    assert create_topic() == 200
    cluster.kvorum("health", "--wait")  # DNS may still have the former pod
    assert "made" in cluster.kvorum("topic", "ls")


@pytest.mark.long
def test_the_services_of_the_console_and_the_registry(cluster):
    def get(url):
        return cluster.kubectl("exec", "kvorum-0", "--", "wget", "-qO-", url, code=None)

    cluster.apply(replicas=1, voters=1, schemaRegistry={"enabled": True}, serviceAccount={"create": True})
    cluster.wait("the console", lambda: "kvorum_node_info" in get("http://kvorum-console:8080/metrics"), 90)
    cluster.wait("the registry", lambda: get("http://kvorum-registry:8081/subjects").strip() == "[]", 90)


@pytest.mark.long
def test_scaling_keeps_the_quorum_and_the_data(cluster, note):
    cluster.secure()
    cluster.apply(replicas=1, voters=1)
    cluster.kvorum("topic", "create", "kept")
    cluster.kvorum("produce", "kept", stdin="one\n")
    cluster.apply(replicas=3, voters=3)
    cluster.kvorum("health", "--wait")
    cluster.kvorum("quorum", "add", "1", "2", "--yes")
    load = cluster.start_load()
    cluster.apply(replicas=4)
    assert cluster.voters() == [0, 1, 2]
    assert "First run: kvorum node drain 3" in cluster.release.refusal(replicas=3)  # node 3 could get a replica at any moment
    cluster.kvorum("rebalance", "--yes")
    assert "First run: kvorum node drain 3" in cluster.release.refusal(replicas=3)
    status, text = cluster.release.helm("rollback", "kvorum", "2")
    assert status != 0 and "First run: kvorum node drain 3" in text, text
    assert cluster.release.helm("rollback", "kvorum", "3")[0] == 0  # the deployed revision
    assert [name for name, _ in cluster.history.stops] == ["kvorum-0"]  # for the new list of voters

    cluster.kvorum("node", "drain", "3", "--yes")
    cluster.apply(replicas=3)
    cluster.kvorum("node", "remove", "3", "--yes")
    note(cluster.verdict(load))
    assert cluster.kvorum("consume", "kept", "-O", "beginning", "-e") == "one\n"


@pytest.mark.long
def test_brokers_get_a_second_volume(cluster, note):
    cluster.apply()
    load = cluster.start_load()
    cluster.kubectl("delete", "statefulset", "kvorum", "--cascade=orphan")
    cluster.release.apply(storage={"volumes": 2})
    for name in sorted(BROKERS):
        cluster.replace(name)
    cluster.wait_for_rollout()
    cluster.kvorum("topic", "create", "later", "-p", "6")
    cluster.kvorum("produce", "later", stdin="one\n")
    cluster.wait("replicas on the new volumes", lambda: all(any(cluster.volume(f"data1-{name}").glob("later-*")) for name in BROKERS))
    note(cluster.verdict(load))


@pytest.mark.long
def test_the_plain_manifest_survives_a_restart(cluster, note):
    manifest = re.sub("image: .*", f"image: {IMAGE}", (ROOT / "deploy/kubernetes.yaml").read_text())
    cluster.kubectl("apply", "-f", "-", stdin=manifest)
    cluster.wait_for_rollout()
    load = cluster.start_load()
    cluster.kubectl("rollout", "restart", "statefulset/kvorum")
    cluster.wait_for_rollout()
    cluster.check_rolled(BROKERS)
    note(cluster.verdict(load))


@pytest.fixture(scope="session")
def minio():
    return s3.program("minio")


@pytest.mark.long
def test_an_s3_bucket_with_credentials_from_a_secret(minio, cluster):
    (cluster.dir / "minio" / s3.BUCKET).mkdir(parents=True)
    server = cluster.cleanup.enter_context(subprocess.Popen([minio, "server", "--quiet", cluster.dir / "minio"], env=os.environ | {
        "MINIO_ROOT_USER": s3.ACCESS_KEY, "MINIO_ROOT_PASSWORD": s3.SECRET_KEY, "MINIO_UPDATE": "off", "MINIO_BROWSER": "off",
        "MINIO_CI_CD": "on", "HOME": str(cluster.dir)}))
    cluster.cleanup.callback(server.kill)
    cluster.namespace.add_secret("s3", {"AWS_ACCESS_KEY_ID": s3.ACCESS_KEY, "AWS_SECRET_ACCESS_KEY": s3.SECRET_KEY})
    cluster.namespace.add_secret("wrong", {"AWS_ACCESS_KEY_ID": s3.ACCESS_KEY, "AWS_SECRET_ACCESS_KEY": "wrong"})
    bucket = {"name": s3.BUCKET, "region": s3.REGION, "endpoint": f"http://{HUB}:9000", "prefix": "shop/", "secret": "s3"}
    cluster.apply(replicas=1, voters=1, bucket={"s3": bucket}, tiering={"enabled": True})
    cluster.kvorum("topic", "create", "tiered", "-c", "remote.storage.enable=true")
    cluster.kvorum("backup", "create")
    assert any((cluster.dir / "minio" / s3.BUCKET / "shop").iterdir())
    assert "cannot use these settings" in cluster.release.refusal(bucket={"s3": bucket | {"secret": "wrong"}})


@pytest.mark.long
def test_a_role_with_an_account_and_a_secret_of_the_same_release(cluster):
    cloud = Cloud(HUB)
    cluster.cleanup.callback(cloud.close)
    values = values_of_the_manual("A cloud role for the bucket")
    values["bucket"]["s3"] |= {"name": "bucket", "endpoint": cloud.url()}
    env = {"AWS_ENDPOINT_URL_STS": cloud.url(), "AWS_EC2_METADATA_DISABLED": "true"}
    cluster.apply(**values, replicas=1, voters=1, tls={"enabled": True}, auth=AUTH["auth"], checks={"secrets": False},
                  schemaRegistry={"enabled": True}, extraEnv=[{"name": name, "value": value} for name, value in env.items()],
                  extraObjects=[{"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "kvorum-admin"}, "stringData": {"password": PASSWORD}}],
                  sidecars=[{"name": "agent", "image": IMAGE, "command": ["bash", "-c", "trap exit TERM; sleep 3600 & wait"]}])
    cluster.kvorum("produce", "kept", stdin="one\n")
    cluster.kvorum("backup", "create")
    assert cloud.objects and not cloud.rejected and cluster.status()["warnings"] == []
    review = cluster.kubernetes.call("POST", "apis/authentication.k8s.io/v1/tokenreviews",
                                     {"spec": {"token": cloud.requests[-1].who.split()[0], "audiences": ["sts.amazonaws.com"]}})
    assert review["status"]["user"]["username"] == f"system:serviceaccount:{cluster.namespace.name}:kvorum"

    cluster.apply()
    assert not cluster.history.stops
    cloud.sts_error = (403, "AccessDenied")
    assert "cannot use these settings" in cluster.release.refusal()
