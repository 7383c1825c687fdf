"""The helm command on the chart, and the values that several tests share."""

import json
import os
import subprocess
from pathlib import Path

import yaml

ROOT = Path(__file__).parents[2]
CHART = ROOT / "deploy/helm/kvorum"
TLS = {"tls": {"enabled": True, "secret": "kvorum-tls"}}
AUTH = TLS | {"auth": {"enabled": True, "adminSecret": "kvorum-admin"}}
# Text that a shell, Kubernetes, YAML or a template would change if it got the chance.
ODD = "-a \"b\" 'c' $(POD_NAME) $$ `id`; {{ .Chart }}: #é"
EVERYTHING = AUTH | {
    "replicas": 4,
    "auth": AUTH["auth"] | {"users": [{"name": ODD, "secret": "login", "acls": [{"operations": ["describe"], "resources": ["cluster"]}]}]},
    "controllers": {"separate": True, "storage": {"className": "small"}},
    "resources": {"cpu": 2, "memory": "8Gi"},
    "storage": {"volumes": 3, "size": "2Ti", "className": "fast"},
    "racks": {"enabled": True, "podsHaveZoneLabel": True},
    "external": {"enabled": True, "domain": "kafka.test", "sourceRanges": ["192.0.2.0/24"], "annotations": {"note": ODD}},
    "bucket": {"s3": {"name": "history", "region": "eu-west-1", "prefix": ODD, "secret": "s3"}},
    "tiering": {"enabled": True},
    "console": {"changes": True},
    "metrics": {"annotations": True, "podMonitor": {"enabled": True, "secret": "login", "labels": {"release": "prometheus"}}},
    "config": {"log.retention.bytes": 10_000_000_000, "auto.create.topics.enable": False, "default.replication.factor": 4},
    "secretConfig": {"ssl.key.password": {"secret": "login", "key": "password"}},
    "extraSecrets": ["login"],
    "imagePullSecrets": ["registry"],
    "scheduling": {"onePodPerNode": True, "nodeSelector": {"disk": "ssd"}, "tolerations": [{"key": "kafka", "operator": "Exists"}],
                   "priorityClassName": "system-cluster-critical",
                   "nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": {
                       "nodeSelectorTerms": [{"matchExpressions": [{"key": "spot", "operator": "DoesNotExist"}]}]}}},
    "podLabels": {"team": "123"},
    "podAnnotations": {"note": ODD},
}


def helm(*words, values=None, kubeconfig=os.devnull):
    """Returns the exit status and all output."""
    flags = [] if values is None else ["--values", "-"]
    done = subprocess.run(["helm", *map(str, words), *flags], input=json.dumps(values), env=os.environ | {"KUBECONFIG": str(kubeconfig)},
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=400, check=False)
    return done.returncode, done.stdout


def render(values, *flags):
    """The objects by kind and name."""
    status, text = helm("template", "kvorum", CHART, *flags, values=values)
    assert status == 0, text
    return {(item["kind"], item["metadata"]["name"]): item for item in yaml.safe_load_all(text) if item}


class Release:
    """The release "kvorum" in a namespace. It remembers the values of its last successful upgrade."""

    def __init__(self, namespace, values, *flags, user="operator"):
        self.namespace = namespace
        self.values = values
        self.flags = flags
        self.kubeconfig = namespace.plane.kubeconfig(user)

    def helm(self, *words, values=None):
        return helm(*words, "--namespace", self.namespace.name, values=values, kubeconfig=self.kubeconfig)

    def attempt(self, changes):
        return self.helm("upgrade", "--install", "kvorum", CHART, *self.flags, values=self.values | changes)

    def apply(self, **changes):
        status, text = self.attempt(changes)
        assert status == 0, text
        assert "would violate" not in text
        self.values = self.values | changes
        return text

    def refusal(self, **changes):
        status, text = self.attempt(changes)
        assert status != 0, text
        return text
