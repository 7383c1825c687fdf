"""etcd, kube-apiserver and kube-controller-manager, and a client for them."""

import base64
import contextlib
import http.client
import json
import secrets
import ssl
import subprocess

from brokers import free_ports
from load import wait_until
from pki import Authority

CONTROLLERS = "statefulset,job,disruption,serviceaccount,garbagecollector,clusterrole-aggregation"
GROUPS = {"statefulsets": "apis/apps/v1", "poddisruptionbudgets": "apis/policy/v1", "jobs": "apis/batch/v1",
          "rolebindings": "apis/rbac.authorization.k8s.io/v1", "podmonitors": "apis/monitoring.coreos.com/v1"}


class ApiError(Exception):
    def __init__(self, status, body):
        super().__init__(f"{status}: {body}")
        self.status = status


class Api:
    """A client of the control plane that keeps its files in this directory.

    The tests and Kubernetes' own programs are the user "root". Helm is "operator", who may only edit its namespace."""

    def __init__(self, directory):
        self.dir = directory
        config = json.loads(self.kubeconfig("root").read_text())
        cluster = config["clusters"][0]["cluster"]
        self.server = cluster["server"].removeprefix("https://")
        self.context = ssl.create_default_context(cafile=cluster["certificate-authority"])
        self.token = config["users"][0]["user"]["token"]

    def kubeconfig(self, user):
        return self.dir / f"{user}.kubeconfig"

    def send(self, method, path, body=None):
        """Returns the connection, with the request sent."""
        connection = http.client.HTTPSConnection(self.server, context=self.context)
        kind = "application/merge-patch+json" if method == "PATCH" else "application/json"
        connection.request(method, f"/{path}", body and json.dumps(body),
                           {"Authorization": f"Bearer {self.token}", "Content-Type": kind})
        return connection

    def call(self, method, path, body=None):
        with contextlib.closing(self.send(method, path, body)) as connection:
            response = connection.getresponse()
            text = response.read().decode()
        if response.status >= 300:
            raise ApiError(response.status, text)
        return json.loads(text) if text.startswith("{") else text

    def exists(self, path):
        try:
            return bool(self.call("GET", path))
        except (OSError, ApiError):
            return False


class ControlPlane(Api):
    def __init__(self, directory, address="127.0.0.1"):
        self.dir, self.address = directory, address
        self.authority = Authority.with_key_id(directory)
        self.identity = self.authority.issue("CN=control-plane", [address])
        self.port, self.etcd_port, self.etcd_peer_port = free_ports(3)
        self.tokens = {user: secrets.token_hex() for user in ("root", "operator")}
        self.processes = []
        for user in self.tokens:
            self.write_kubeconfig(user)
        super().__init__(directory)

    def spawn(self, program, *flags):
        with (self.dir / f"{program}.log").open("w") as log:
            self.processes.append(subprocess.Popen([program, *flags], stdin=subprocess.DEVNULL, stdout=log, stderr=log))

    def write_kubeconfig(self, user):
        file = self.kubeconfig(user)
        file.touch(0o600)
        file.write_text(json.dumps({
            "apiVersion": "v1", "kind": "Config", "current-context": "test",
            "clusters": [{"name": "test", "cluster": {"server": f"https://{self.address}:{self.port}",
                                                      "certificate-authority": str(self.authority.cert)}}],
            "users": [{"name": user, "user": {"token": self.tokens[user]}}],
            "contexts": [{"name": "test", "context": {"cluster": "test", "user": user}}]}))

    def start(self, controllers=CONTROLLERS):
        etcd, peer = (f"http://127.0.0.1:{port}" for port in (self.etcd_port, self.etcd_peer_port))
        self.spawn("etcd", f"--data-dir={self.dir}/etcd", f"--listen-client-urls={etcd}", f"--advertise-client-urls={etcd}",
                   f"--listen-peer-urls={peer}", f"--initial-advertise-peer-urls={peer}", f"--initial-cluster=default={peer}")
        (self.dir / "tokens").write_text(f"{self.tokens['root']},root,0,system:masters\n{self.tokens['operator']},operator,1\n")
        self.spawn("kube-apiserver", f"--etcd-servers={etcd}", f"--bind-address={self.address}", f"--advertise-address={self.address}",
                   f"--secure-port={self.port}", "--endpoint-reconciler-type=none", f"--token-auth-file={self.dir}/tokens",
                   f"--tls-cert-file={self.identity.cert}", f"--tls-private-key-file={self.identity.key}",
                   "--authorization-mode=RBAC", "--service-account-issuer=test", f"--service-account-key-file={self.identity.cert}",
                   f"--service-account-signing-key-file={self.identity.key}", "--service-cluster-ip-range=10.96.0.0/24",
                   "--service-node-port-range=15000-32767", "--feature-gates=PodTopologyLabelsAdmission=true",
                   "--kubelet-preferred-address-types=InternalIP", "--disable-admission-plugins=TaintNodesByCondition",
                   "--enable-priority-and-fairness=false")
        wait_until(lambda: (self.dir / "kube-apiserver.log").read_text()[-2000:], lambda: self.exists("readyz"), 180, 0.5)
        self.spawn("kube-controller-manager", f"--kubeconfig={self.kubeconfig('root')}", f"--controllers={controllers}",
                   "--leader-elect=false", "--secure-port=0")
        wait_until("the role edit", lambda: self.call("GET", f"{GROUPS['rolebindings']}/clusterroles/edit").get("rules"), 120, 0.5)

    def stop(self):
        for process in reversed(self.processes):
            process.kill()
            process.wait()


class Namespace:
    """A new namespace that enforces the restricted Pod Security Standard. Paths are like "pods/NAME"."""

    def __init__(self, plane):
        self.plane = plane
        self.name = f"test-{secrets.token_hex(3)}"
        labels = {f"pod-security.kubernetes.io/{mode}": "restricted" for mode in ("enforce", "warn")}
        plane.call("POST", "api/v1/namespaces", {"metadata": {"name": self.name, "labels": labels}})
        self.call("POST", "rolebindings", {"metadata": {"name": "operator"}, "subjects": [{"kind": "User", "name": "operator"}],
                                           "roleRef": {"kind": "ClusterRole", "name": "edit"}})
        wait_until("the default service account", lambda: plane.exists(self.path("serviceaccounts/default")))

    def path(self, path):
        return f"{GROUPS.get(path.split('/')[0], 'api/v1')}/namespaces/{self.name}/{path}"

    def call(self, method, path, body=None):
        return self.plane.call(method, self.path(path), body)

    def get(self, path):
        return self.call("GET", path)

    def all(self, kind):
        return {item["metadata"]["name"]: item for item in self.get(kind)["items"]}

    def add_secret(self, name, data):
        self.call("POST", "secrets", {"metadata": {"name": name}, "stringData": data})

    def secret(self, name):
        return {key: base64.b64decode(value) for key, value in self.get(f"secrets/{name}")["data"].items()}
