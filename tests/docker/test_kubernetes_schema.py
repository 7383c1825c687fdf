"""deploy/kubernetes.yaml against the schemas of the Kubernetes API."""

from pathlib import Path

import kubernetes_validate
import pytest
import yaml
from containers import ROOT


@pytest.mark.parametrize("version", ["1.33", "1.37"])
def test_manifest_is_valid(version):
    objects = list(yaml.safe_load_all(Path(ROOT, "deploy/kubernetes.yaml").read_text()))
    assert [item["kind"] for item in objects] == ["Service", "Service", "PodDisruptionBudget", "StatefulSet"]
    for item in objects:
        kubernetes_validate.validate(item, version, strict=True)
        item["spec"]["misspelled"] = 1
        with pytest.raises(kubernetes_validate.ValidationError):
            kubernetes_validate.validate(item, version, strict=True)


def test_pods_meet_the_restricted_standard_and_wait_for_their_isrs():
    *_, statefulset = yaml.safe_load_all(Path(ROOT, "deploy/kubernetes.yaml").read_text())
    pod = statefulset["spec"]["template"]["spec"]
    [container] = pod["containers"]
    assert pod["securityContext"]["runAsNonRoot"]
    assert pod["securityContext"]["seccompProfile"] == {"type": "RuntimeDefault"}
    assert container["securityContext"]["allowPrivilegeEscalation"] is False
    assert container["securityContext"]["capabilities"] == {"drop": ["ALL"]}
    assert container["resources"]["requests"].keys() == {"cpu", "memory"}
    assert "--in-sync" in container["readinessProbe"]["exec"]["command"]
