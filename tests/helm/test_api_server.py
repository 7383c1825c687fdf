"""Installs and upgrades against a real control plane. No pod runs here, so the hooks are only submitted."""

import base64
import json
import shutil
import subprocess

import pytest
import yaml
from chart import (
    AUTH,
    CHART,
    EVERYTHING,
    ODD,
    RELEASED_VALUES,
    ROOT,
    TLS,
    Release,
    released_chart,
    render,
)
from control_plane import ApiError
from load import wait_until

PASSWORD = "s3cret-of-the-test"
SECRETS = {"kvorum-tls": ["tls.crt", "tls.key", "ca.crt"], "kvorum-admin": ["password"], "login": ["username", "password"],
           "s3": ["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"]}


def add_secrets(namespace):
    for name, keys in SECRETS.items():
        namespace.add_secret(name, dict.fromkeys(keys, PASSWORD))


def test_pods_with_every_option_are_admitted_and_a_violating_one_is_not(namespace):
    add_secrets(namespace)
    values = EVERYTHING | {"metrics": {"annotations": True}}  # this cluster has no Prometheus Operator
    release = Release(namespace, values, "--no-hooks")
    release.apply()
    release.apply(replicas=5)
    names = {*(f"kvorum-{i}" for i in range(5)), *(f"kvorum-controller-{i}" for i in range(3))}
    pods = wait_until("all pods", lambda: namespace.all("pods"), accept=lambda pods: pods.keys() == names)
    assert pods["kvorum-4"]["metadata"]["annotations"]["note"] == ODD
    assert {"data-kvorum-4", "data2-kvorum-4", "data-kvorum-controller-2"} <= namespace.all("persistentvolumeclaims").keys()
    assert namespace.get("services/kvorum-4-external")["spec"]["loadBalancerSourceRanges"] == ["192.0.2.0/24"]
    hooks = [item for (kind, _), item in render(values).items() if kind == "Job"]
    assert len(hooks) == 4
    for job in hooks:
        namespace.call("POST", "jobs", job)
    wait_until("the pods of the hooks", lambda: len(namespace.all("pods")) == len(names) + len(hooks))

    stored = json.dumps([namespace.all(kind) for kind in ("pods", "configmaps", "services")]) + release.helm("get", "all", "kvorum")[1]
    assert PASSWORD not in stored and base64.b64encode(PASSWORD.encode()).decode() not in stored

    spec = pods["kvorum-0"]["spec"]
    namespace.call("POST", "pods", {"metadata": {"name": "copy"}, "spec": spec})
    spec["containers"][0]["securityContext"]["allowPrivilegeEscalation"] = True
    with pytest.raises(ApiError, match="403.*violates PodSecurity.*restricted"):
        namespace.call("POST", "pods", {"metadata": {"name": "violating"}, "spec": spec})


def test_the_plain_manifest_is_admitted_and_paces_updates_like_the_chart(namespace):
    for item in yaml.safe_load_all((ROOT / "deploy/kubernetes.yaml").read_text()):
        namespace.call("POST", f"{item['kind'].lower()}s", item)
    pods = wait_until("all pods", lambda: namespace.all("pods"), accept=lambda pods: len(pods) == 3)
    for spec in (pods["kvorum-0"]["spec"], render({})["StatefulSet", "kvorum"]["spec"]["template"]["spec"]):
        [container] = spec["containers"]
        assert "initContainers" not in spec and container["readinessProbe"]["initialDelaySeconds"] == 30
        assert {"name": "KAFKA_LEADER_IMBALANCE_CHECK_INTERVAL_SECONDS", "value": "30"} in container["env"]


def test_missing_secrets_are_refused(namespace):
    release = Release(namespace, AUTH, "--no-hooks")
    assert "has no Secret kvorum-tls" in release.refusal()
    namespace.add_secret("kvorum-tls", {"tls.crt": "x", "tls.key": "x"})
    assert "the Secret kvorum-tls lacks the key ca.crt" in release.refusal()
    assert not namespace.all("statefulsets")


def test_upgrades_that_would_break_the_cluster_are_refused(namespace):
    add_secrets(namespace)
    release = Release(namespace, {"replicas": 4, "storage": {"volumes": 2}}, "--no-hooks")
    release.apply()
    assert "tls.enabled cannot change from false" in release.refusal(**TLS)
    assert "controllers.separate cannot change from false" in release.refusal(controllers={"separate": True})
    assert "storage.volumes cannot go below 2" in release.refusal(storage={"volumes": 1})
    assert "--cascade=orphan" in release.refusal(storage={"volumes": 2, "size": "20Gi"})
    assert "lowered only in a healthy cluster" in release.refusal(replicas=3, updates={"requireHealthy": False})
    assert namespace.get("statefulsets/kvorum")["metadata"]["generation"] == 1
    assert "so that the name stays kvorum" in release.refusal(fullnameOverride="other")


def test_a_parent_chart_brings_the_secret_and_has_two_clusters(namespace, tmp_path):
    shutil.copytree(CHART, tmp_path / "charts/kvorum")
    (tmp_path / "Chart.yaml").write_text(json.dumps({"apiVersion": "v2", "name": "shop", "version": "1.0.0", "dependencies": [
        {"name": "kvorum", "version": "*", "alias": alias, "condition": f"{alias}.enabled"} for alias in ("main", "standby")]}))
    (tmp_path / "templates").mkdir()
    (tmp_path / "templates/secret.yaml").write_text(json.dumps({
        "apiVersion": "v1", "kind": "Secret", "metadata": {"name": "kvorum-tls"}, "stringData": dict.fromkeys(SECRETS["kvorum-tls"], "x")}))
    release = Release(namespace, {"standby": {"enabled": False}}, "--no-hooks", chart=tmp_path)
    release.apply(main=TLS | {"enabled": True, "checks": {"secrets": False}})
    assert namespace.all("statefulsets").keys() == {"kvorum"}
    release.apply(standby={"enabled": True, "fullnameOverride": "standby"})
    release.apply()
    pods = wait_until("all pods", lambda: namespace.all("pods"), accept=lambda pods: len(pods) == 6)
    for name, service in namespace.all("services").items():
        selected = {pod for pod in pods if service["spec"]["selector"].items() <= pods[pod]["metadata"]["labels"].items()}
        assert selected == {f"{name.split('-')[0]}-{i}" for i in range(3)}


def test_a_generated_certificate_is_kept_and_its_ca_is_never_replaced(namespace, tmp_path):
    def certificate(host):
        data = namespace.secret("kvorum-certificate")
        (tmp_path / "ca.crt").write_bytes(data["ca.crt"])
        for purpose in ("sslserver", "sslclient"):
            subprocess.run(["openssl", "verify", "-x509_strict", "-CAfile", tmp_path / "ca.crt", "-purpose", purpose, "-verify_hostname", host],
                           input=data["tls.crt"], check=True)
        return data

    release = Release(namespace, {"tls": {"enabled": True}}, "--no-hooks")
    release.apply()
    first = certificate(f"kvorum-7.kvorum-nodes.{namespace.name}.svc.cluster.local")
    release.apply(replicas=4, schemaRegistry={"enabled": True})
    assert release.helm("uninstall", "kvorum")[0] == 0
    release.apply()
    assert certificate("kvorum-registry") == first
    release.apply(external={"enabled": True, "domain": "kafka.test", "allowUnauthenticated": True})
    assert certificate("kvorum-0.kafka.test")["ca.crt"] == first["ca.crt"]
    namespace.call("DELETE", "secrets/kvorum-certificate")
    release.apply()
    assert certificate("kvorum")["ca.crt"] == first["ca.crt"]
    namespace.call("DELETE", "secrets/kvorum-certificate-authority")
    assert "would not trust a new CA" in release.refusal()


def test_a_second_rendering_cannot_replace_the_generated_certificate(namespace):
    first, second = (render({"tls": {"enabled": True}})["Secret", "kvorum-certificate"] for _ in range(2))
    namespace.call("POST", "secrets", first)
    with pytest.raises(ApiError, match="immutable"):
        namespace.call("PATCH", "secrets/kvorum-certificate", second)


def test_the_hooks_use_what_is_installed(namespace):
    def hook(name):
        return next(item for item in yaml.safe_load_all(release.helm("get", "hooks", "kvorum")[1])
                    if item and item["metadata"]["name"] == name)["spec"]["template"]["spec"]

    release = Release(namespace, {"replicas": 4, "bucket": {"s3": {"name": "history"}}}, "--no-hooks")
    for role, account in (("a", None), ("a", "kvorum"), ("b", None)):
        release.apply(serviceAccount={"create": True, "annotations": {"eks.amazonaws.com/role-arn": role}})
        assert hook("kvorum-check").get("serviceAccountName") == account
    assert hook("kvorum-check-cluster")["containers"][0]["args"] == ["keeps-pods", "level", "members", "health"]
    namespace.call("PATCH", "statefulsets/kvorum", {"spec": {"replicas": 5}})
    text = Release(namespace, release.values, "--dry-run=server").apply(updates={"requireHealthy": False})
    assert '- "keeps-pods"' not in text and text.count('- "members"') == 2


@pytest.mark.parametrize("flag", ["--reset-values", "--reuse-values"])
def test_an_upgrade_from_the_released_chart_and_a_rollback(namespace, tmp_path, flag):
    def specs():
        return {(kind, name): item["spec"] for kind in ("statefulsets", "services") for name, item in namespace.all(kind).items()}

    add_secrets(namespace)
    values = RELEASED_VALUES | {"metrics": {"annotations": True}}
    Release(namespace, values, "--no-hooks", chart=released_chart(tmp_path)).apply()
    before = specs()
    release = Release(namespace, values, "--no-hooks", flag)
    release.apply()
    release.apply(schemaRegistry={"enabled": True}, serviceAccount={"create": True}, console={"ingress": {"enabled": True, "host": "console.test"}})
    assert "initContainers" not in specs()["statefulsets", "kvorum"]["template"]["spec"]
    status, text = release.helm("rollback", "kvorum", "1", "--no-hooks")
    assert status == 0, text
    assert specs() == before
