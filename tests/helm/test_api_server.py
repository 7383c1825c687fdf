"""Installs and upgrades against a real control plane. No pod runs here, so the hooks are only submitted."""

import base64
import json

import pytest
import yaml
from chart import AUTH, EVERYTHING, ODD, ROOT, TLS, Release, render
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
    assert len(hooks) == 3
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


def test_the_plain_manifest_is_admitted_and_delays_a_start_like_the_chart(namespace):
    for item in yaml.safe_load_all((ROOT / "deploy/kubernetes.yaml").read_text()):
        namespace.call("POST", f"{item['kind'].lower()}s", item)
    pods = wait_until("all pods", lambda: namespace.all("pods"), accept=lambda pods: len(pods) == 3)
    [delay] = pods["kvorum-0"]["spec"]["initContainers"]
    [charts_delay] = render({})["StatefulSet", "kvorum"]["spec"]["template"]["spec"]["initContainers"]
    assert delay["command"] == charts_delay["command"] == ["sleep", "30"]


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
