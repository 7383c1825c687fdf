"""The helm command on the chart, and the values that several tests share."""

import json
import os
import re
import subprocess
from pathlib import Path

import yaml

ROOT = Path(__file__).parents[2]
CHART = Path(os.environ.get("KVORUM_CHART") or ROOT / "deploy/helm/kvorum")
TLS = {"tls": {"enabled": True, "secret": "kvorum-tls"}}
AUTH = TLS | {"auth": {"enabled": True, "adminSecret": "kvorum-admin"}}
# Text that a shell, Kubernetes, YAML or a template would change if it got the chance.
ODD = "-a \"b\" 'c' $(POD_NAME) $$ `id`; {{ .Chart }}: #é"
RELEASED_VALUES = AUTH | {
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
EVERYTHING = RELEASED_VALUES | {
    "auth": RELEASED_VALUES["auth"] | {"superUsers": ["$(POD_NAME): #"]},
    "resources": RELEASED_VALUES["resources"] | {"limits": {"cpu": 4}},
    "external": RELEASED_VALUES["external"] | {"externalTrafficPolicy": "Local"},
    "console": {"changes": True, "ingress": {"enabled": True, "host": "console.test", "className": "nginx", "tlsSecret": "console"}},
    "apply": {"topics": [{"name": "orders"}], "quotas": [{"user": ODD, "unchecked": True, "quotas": {"produce": "1M"}}]},
    "schemaRegistry": {"enabled": True},
    "networkPolicy": {"enabled": True, "console": [{"namespaceSelector": {"matchLabels": {"team": "platform"}}}]},
    "serviceAccount": {"create": True, "annotations": {"note": ODD}},
    "extraEnv": [{"name": "AWS_CA_BUNDLE", "value": "/etc/s3/ca.crt"}],
    "extraVolumes": [{"name": "s3-ca", "configMap": {"name": "s3-ca"}}, {"name": "scratch", "emptyDir": {}}],
    "extraVolumeMounts": [{"name": "s3-ca", "mountPath": "/etc/s3"}],
    "extraObjects": [{"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "s3-ca"}, "data": {"ca.crt": ODD}}],
    "initContainers": [{"name": "prepare", "image": "images.test/agent"}],
    "sidecars": [{"name": "agent", "image": "images.test/agent", "volumeMounts": [{"name": "scratch", "mountPath": "/tmp"}]}],
}


def released_chart(directory, commit="23c87794"):
    """Extracts a released chart from the Git history, by default that of 0.5.0."""
    archive = subprocess.check_output(["git", "-C", ROOT, "archive", f"{commit}:deploy/helm"])
    subprocess.run(["tar", "-xC", directory], input=archive, check=True)
    return directory / "kvorum"


def expand(text, variables):
    """$(NAME) and $$, as in a container's command, args and env."""
    return re.sub(r"\$\$|\$\(([^)]*)\)", lambda match: "$" if match[0] == "$$" else variables.get(match[1], match[0]), text)


def variables_of(container, **fields):
    """Returns the container's environment in the namespace "default". Variables from other objects keep their source as their value."""
    variables = {"NODES_NAMESPACE": "default"} | fields
    for item in container["env"]:
        variables.setdefault(item["name"], item.get("valueFrom") or expand(item["value"], variables))
    return variables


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

    def __init__(self, namespace, values, *flags, user="operator", chart=CHART):
        self.chart = chart
        self.namespace = namespace
        self.values = values
        self.flags = flags
        self.kubeconfig = namespace.plane.kubeconfig(user)

    def helm(self, *words, values=None):
        return helm(*words, "--namespace", self.namespace.name, values=values, kubeconfig=self.kubeconfig)

    def attempt(self, changes):
        return self.helm("upgrade", "--install", "kvorum", self.chart, *self.flags, values=self.values | changes)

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
