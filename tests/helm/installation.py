"""A release of the chart on the Kubernetes of machines.py, with its operator's commands and its clients."""

import contextlib
import json
import os
import re
import shlex
import subprocess
import threading
from socket import SHUT_RDWR

import yaml
from admin_command import without_space_warning
from chart import ROOT, Release
from control_plane import Namespace
from load import Load, newest_librdkafka, wait_until
from machines import NODES
from page import Procedure, run_at_terminal
from pki import Authority
from programs import JUDGE, KVORUM

IMAGE = os.environ.get("KVORUM_IMAGE") or "kvorum:test"
BROKERS = ["kvorum-2", "kvorum-1", "kvorum-0"]  # in the order of an update
QUICK = {"startDelaySeconds": 0}  # nothing waits for the caches
PASSWORD = "pa$$, \"w'ord\" $(x)"
VOLUMES_PER_NODE = 4


def values_of_the_manual(heading):
    manual = (ROOT / "deploy/docs/kubernetes.md").read_text()
    return yaml.safe_load(re.search(f"## {heading}\n.*?```yaml\n(.*?)```", manual, re.DOTALL)[1])


def output(*command, stdin="", env=None, code=0):
    done = subprocess.run(command, input=stdin, env=env, capture_output=True, text=True, timeout=400, check=False)
    assert code in (None, done.returncode), f"{command}: exit code {done.returncode}\n{done.stdout}{done.stderr}"
    return done.stdout


def container_status(pod):
    return next((status for status in pod["status"].get("containerStatuses", []) if status["name"] == "kvorum"), {})


def is_ready(pod):
    return container_status(pod).get("ready") and "deletionTimestamp" not in pod["metadata"]


class History:
    """What has happened to the pods of the nodes, from a watch that misses no change."""

    def __init__(self, namespace):
        self.stops = []  # (pod, the other pods that were ready when it was told to stop)
        self.restarted = set()  # after an exit or a failed liveness probe
        query = "watch=true&resourceVersion=0&timeoutSeconds=86400&labelSelector=statefulset.kubernetes.io/pod-name"
        self.connection = namespace.plane.send("GET", f"{namespace.path('pods')}?{query}")
        self.thread = threading.Thread(target=self.follow, args=[self.connection.getresponse()], daemon=True)
        self.thread.start()

    def follow(self, events):
        with contextlib.suppress(ConnectionResetError):  # close() causes this error. check_restarts() notices an earlier end of the watch.
            self.record(events)

    def record(self, events):
        pods, stopping = {}, set()
        for line in events:
            pod = json.loads(line)["object"]
            name, uid = pod["metadata"]["name"], pod["metadata"]["uid"]
            pods[name] = pod
            if container_status(pod).get("restartCount"):
                self.restarted.add(name)
            if "deletionTimestamp" in pod["metadata"] and uid not in stopping:
                stopping.add(uid)
                self.stops.append((name, {other for other in pods if is_ready(pods[other])}))

    def close(self):
        self.connection.sock.shutdown(SHUT_RDWR)


class Installation:
    def __init__(self, kubernetes, directory, cleanup):
        self.kubernetes, self.dir, self.cleanup = kubernetes, directory, cleanup
        self.namespace = Namespace(kubernetes)
        cleanup.callback(self.remove)
        for node in list(NODES) * VOLUMES_PER_NODE:
            kubernetes.add_volume([node])
        self.history = History(self.namespace)
        cleanup.callback(self.history.close)
        self.may_restart = set()
        self.release = Release(self.namespace, {"image": IMAGE, "updates": QUICK}, "--timeout=5m")
        self.host = f"kvorum.{self.namespace.name}.svc.cluster.local"
        self.client_settings, self.client_log = {}, []
        config = json.loads(kubernetes.kubeconfig("root").read_text())
        config["contexts"][0]["context"]["namespace"] = self.namespace.name
        (directory / "kubeconfig").write_text(json.dumps(config))
        self.env = os.environ | {"KUBECONFIG": f"{directory}/kubeconfig", "KUBECACHEDIR": f"{kubernetes.dir}/cache"}

    def remove(self):
        for kind in ("statefulsets", "jobs", "services", "persistentvolumeclaims"):
            self.namespace.call("DELETE", kind)
        wait_until("the end of all pods", lambda: not self.namespace.call("DELETE", "pods", {"gracePeriodSeconds": 1})["items"], 180, 1)

    def describe(self):
        logs = [f"---- {name}\n{self.kubectl('logs', name, '--tail=30', code=None)}" for name in self.namespace.all("pods")]
        logs += ["---- the client", *self.client_log[-150:]]
        return "\n".join([self.kubectl("get", "pods", "-o", "wide"), self.kubectl("events", "--types=Warning")[-3000:], *logs])

    def check_restarts(self):
        assert self.history.thread.is_alive()
        for name in self.history.restarted - self.may_restart:
            raise AssertionError(f"{name} was restarted:\n{self.kubectl('logs', name, '--previous', '--tail=30', code=None)}")

    def wait(self, what, probe, timeout=400):
        return wait_until(what, lambda: self.check_restarts() or probe(), timeout, 1)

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

    def pod(self, name):
        return self.namespace.get(f"pods/{name}")

    def wait_for_successor(self, old, accept=is_ready):
        def probe():
            new = self.namespace.all("pods").get(old["metadata"]["name"], old)
            return new["metadata"]["uid"] != old["metadata"]["uid"] and accept(new) and new

        return self.wait(f"a new {old['metadata']['name']}", probe)

    def replace(self, name, accept=is_ready):
        return self.wait_for_successor(self.namespace.call("DELETE", f"pods/{name}"), accept)

    def volume(self, claim):
        return self.kubernetes.dir / self.namespace.get(f"persistentvolumeclaims/{claim}")["spec"]["volumeName"]

    def kubectl(self, *words, **options):
        return output("kubectl", *words, env=self.env, **options)

    def kvorum(self, *words, pod="kvorum-0", **options):
        return self.kubectl("exec", "-i", pod, "-c", "kvorum", "--", "kvorum", *words, "--timeout=120s", **options)

    def status(self, pod="kvorum-0"):
        return without_space_warning(json.loads(self.kvorum("status", "-o", "json", pod=pod)))

    def voters(self):
        return [node["node_id"] for node in self.status()["node_list"] if node["voter"]]

    def outside(self, *words, hosts="", env=None):
        """The admin command of a client to which the pods' names mean nothing."""
        (self.dir / "hosts").write_text(hosts)
        return output(*self.kubernetes.with_file("/etc/hosts", self.dir / "hosts"), KVORUM, *words, "--timeout=60s",
                      env=os.environ | (env or {}))

    def certificate_of(self, authority, *more_names):
        """The content of the nodes' Secret, with the names that the manual asks for."""
        domain = f"{self.namespace.name}.svc.cluster.local"
        identity = authority.issue("CN=kvorum", [self.host, f"*.kvorum-nodes.{domain}", f"kvorum-bootstrap.{domain}", *more_names])
        return {"tls.crt": identity.cert.read_text(), "tls.key": identity.key.read_text(), "ca.crt": authority.cert.read_text()}

    def add_secrets(self, *more_names):
        """The certificate and the passwords. Returns the CA."""
        authority = Authority.with_key_id(self.dir)
        self.namespace.add_secret("kvorum-tls", self.certificate_of(authority, *more_names))
        self.namespace.add_secret("kvorum-admin", {"password": f"admin {PASSWORD}"})
        self.namespace.add_secret("shop-password", {"password": f"{PASSWORD}\r\n"})
        return authority

    def secure(self, *more_names):
        """The next installation has TLS and the manual's users and ACLs, and the load logs in as "shop". Returns the CA."""
        authority = self.add_secrets(*more_names)
        self.release.values |= values_of_the_manual("TLS and users")
        self.client_settings = {"security.protocol": "SASL_SSL", "ssl.ca.location": authority.cert, "sasl.mechanism": "SCRAM-SHA-512",
                                "sasl.username": "shop", "sasl.password": PASSWORD}
        return authority

    def start_load(self):
        """librdkafka writes to "orders" with acks=all. It uses the cluster's DNS."""
        self.kvorum("health", "--wait")
        self.kvorum("topic", "create", "orders", "-p", "6")
        script = self.dir / "judge"
        script.write_text(f'#!/bin/sh\nexec {shlex.join([*self.kubernetes.with_dns(), JUDGE])} "$@"\n')
        script.chmod(0o755)
        load = Load(script, f"{self.host}:9092", "orders", interval_ms=100, settings=self.client_settings, library=newest_librdkafka())
        self.client_log = load.errors
        self.cleanup.callback(load.end)
        load.start()
        load.gap_ms()
        return load

    def verdict(self, load):
        self.kvorum("health", "--wait")
        load.wait_full(120)
        gap_ms = load.gap_ms()
        return f"{load.verdict()}; longest pause {gap_ms / 1000:.1f} s"

    def check_rolled(self, *groups):
        """Since the last check, the pods of each group have stopped in this order, each while the others were ready."""
        stops, self.history.stops = self.history.stops, []
        for group in groups:
            assert [(name, ready & set(group)) for name, ready in stops if name in group] == [(name, set(group) - {name}) for name in group]


class Recovery(Procedure):
    """The commands of the manual, in a directory with the chart and the release's values.yaml."""
    page = ROOT / "deploy/docs/kubernetes-recovery.md"

    def execute(self, line, typed, timeout):
        directory = self.cluster.dir
        (directory / "values.yaml").write_text(json.dumps(self.cluster.release.values))
        if not (directory / "deploy").exists():
            (directory / "deploy").symlink_to(ROOT / "deploy")
        return run_at_terminal(line, directory, self.cluster.env, typed)
