"""Stands in for the scheduler, the kubelet, DNS and node ports: runs the pods of one namespace as Docker containers."""

import contextlib
import fcntl
import http.client
import http.server
import ipaddress
import json
import os
import re
import socket
import ssl
import subprocess
import threading
import time
import traceback

from containers import run
from control_plane import ApiError
from setup_tools import logs, output

NODES = 3
NODE_ADDRESS = "127.0.0.1"
ZONE = "topology.kubernetes.io/zone"


def expand(text, variables):
    """$(NAME) and $$, as in a container's command, args and env."""
    return re.sub(r"\$\$|\$\(([^)]*)\)", lambda match: "$" if match[0] == "$$" else variables.get(match[1], match[0]), text)


class Pod(threading.Thread):
    def __init__(self, kubelet, pod):
        super().__init__(daemon=True)
        self.kubelet, self.namespace = kubelet, kubelet.namespace
        self.pod_name, self.uid, self.spec = pod["metadata"]["name"], pod["metadata"]["uid"], pod["spec"]
        self.path = f"pods/{self.pod_name}"
        [self.container] = self.spec["containers"]
        self.sandbox = f"kvorum-helm-{self.uid}"  # holds the pod's network
        self.container_name = f"{self.sandbox}-{self.container['name']}"
        self.created = [self.sandbox]
        self.address = str(next(kubelet.addresses))  # as in Kubernetes, a pod that is replaced gets another one
        self.deleted = threading.Event()
        self.held = False  # the container is not restarted, as in a crash loop's back-off
        self.metadata = self.process = self.ready = None

    # ---- the container ----

    def field(self, path):
        if label := re.fullmatch(r"metadata\.labels\['(.*)'\]", path):
            return self.metadata["labels"].get(label[1], "")
        return {"metadata.name": self.pod_name, "status.hostIP": NODE_ADDRESS}[path]

    def environment(self, container):
        variables = {}
        for item in container.get("env", []):
            source = item.get("valueFrom", {})
            if secret := source.get("secretKeyRef"):
                variables[item["name"]] = self.namespace.secret(secret["name"])[secret["key"]].decode()
            elif source:
                variables[item["name"]] = self.field(source["fieldRef"]["fieldPath"])
            else:
                variables[item["name"]] = expand(item.get("value", ""), variables)
        return variables

    def mount(self, mount):
        """Volumes belong to root and the pod's fsGroup."""
        [volume] = [volume for volume in self.spec["volumes"] if volume["name"] == mount["name"]]
        group = self.spec["securityContext"]["fsGroup"]
        if secret := volume.get("secret"):
            directory = self.kubelet.dir / self.uid / volume["name"]
            directory.mkdir(parents=True)
            for key, value in self.namespace.secret(secret["secretName"]).items():
                (directory / key).write_bytes(value)
                (directory / key).chmod(secret["defaultMode"])
                os.chown(directory / key, 0, group)
        else:
            claim = self.kubelet.dir / volume["persistentVolumeClaim"]["claimName"]
            (claim / "lost+found").mkdir(0o700, parents=True, exist_ok=True)
            directory = claim / mount.get("subPath", "")
            directory.mkdir(exist_ok=True)
        os.chown(directory, 0, group)
        directory.chmod(0o2770)
        return f"--volume={directory}:{mount['mountPath']}:{'ro' if mount.get('readOnly') else 'rw'}"

    def network_flags(self):
        """Names and node ports come from the Services that select the pod."""
        for name, service in self.namespace.all("services").items():
            spec, host = service["spec"], f"{name}.{self.namespace.name}.svc.cluster.local"
            if not spec["selector"].items() <= self.metadata["labels"].items():
                continue
            assert spec["publishNotReadyAddresses"]
            yield f"--network-alias={host}"
            if name == self.spec.get("subdomain"):
                yield f"--network-alias={self.spec['hostname']}.{host}"
            if spec["type"] == "NodePort":
                yield from (f"--publish={NODE_ADDRESS}:{port['nodePort']}:{port['targetPort']}" for port in spec["ports"])

    def security_flags(self, container):
        """Docker applies its default seccomp profile by itself."""
        pod, context = self.spec["securityContext"], container["securityContext"]
        return [f"--user={pod['runAsUser']}:{pod['runAsGroup']}", f"--group-add={pod['fsGroup']}",
                f"--read-only={context['readOnlyRootFilesystem']}",
                f"--security-opt=no-new-privileges:{not context['allowPrivilegeEscalation']}",
                *(f"--cap-drop={name}" for name in context["capabilities"]["drop"]),
                f"--memory={container['resources']['limits']['memory'].removesuffix('i')}"]

    def create_sandbox(self):
        index = int(self.metadata["labels"].get("apps.kubernetes.io/pod-index", 0))
        self.namespace.call("POST", f"{self.path}/binding", {"metadata": {"name": self.pod_name},
                                                             "target": {"kind": "Node", "name": self.kubelet.nodes[index % NODES]}})
        self.metadata = self.namespace.get(self.path)["metadata"]  # the binding may have added labels
        output("docker", "run", "-d", f"--name={self.sandbox}", f"--hostname={self.pod_name}", f"--ip={self.address}",
               *self.kubelet.network_flags, *self.network_flags(), "--entrypoint=sleep", self.container["image"], "1h")

    def create(self, container):
        """Returns its name in Docker."""
        variables, name = self.environment(container), f"{self.sandbox}-{container['name']}"
        program, *words = (expand(word, variables) for word in container["command"] + container.get("args", []))
        self.created.append(name)
        output("docker", "create", f"--name={name}", f"--network=container:{self.sandbox}", *self.security_flags(container),
               *map(self.mount, container.get("volumeMounts", [])), *(f"--env={key}={value}" for key, value in variables.items()),
               f"--entrypoint={program}", container["image"], *words)
        return name

    def start_container(self):
        self.process = subprocess.Popen(["docker", "start", "--attach", self.container_name], stdin=subprocess.DEVNULL,
                                        stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)

    def logs(self):
        return logs(self.container_name)

    # ---- its life ----

    def report(self, phase, ready=False):
        self.ready = ready
        condition = {"type": "Ready", "status": str(ready), "lastTransitionTime": time.strftime("%FT%TZ", time.gmtime())}
        self.namespace.call("PATCH", f"{self.path}/status", {"status": {"phase": phase, "conditions": [condition]}})

    def passes(self, probe):
        request = probe["httpGet"]
        [port] = [port["containerPort"] for port in self.container["ports"] if port["name"] == request["port"]]
        if request["scheme"] == "HTTPS":
            connection = http.client.HTTPSConnection(self.address, port, timeout=probe["timeoutSeconds"], context=self.kubelet.unverified)
        else:
            connection = http.client.HTTPConnection(self.address, port, timeout=probe["timeoutSeconds"])
        with contextlib.closing(connection), contextlib.suppress(OSError, http.client.HTTPException):
            connection.request("GET", request["path"])
            return connection.getresponse().status == 200
        return False

    def serve(self):
        """Until the pod is deleted. What would make the kubelet restart the container fails the test."""
        probes = {name: self.container[name] for name in ("readinessProbe", "livenessProbe")}
        due, failures = dict.fromkeys(probes, 0), dict.fromkeys(probes, 0)
        self.report("Running")
        while not self.deleted.wait(0.1):
            if self.held:
                self.wait_while_held()
                failures = dict.fromkeys(probes, 0)
            assert self.held or self.process.poll() is None, "the container has exited"
            for name, probe in probes.items():
                if time.monotonic() < due[name]:
                    continue
                due[name] = time.monotonic() + probe["periodSeconds"]
                failures[name] = 0 if self.passes(probe) else failures[name] + 1
                failed = failures[name] >= probe["failureThreshold"]
                assert not (failed and name == "livenessProbe"), "the liveness probe has failed"
                if name == "readinessProbe" and (failed if self.ready else failures[name] == 0):
                    self.report("Running", not self.ready)

    def wait_while_held(self):
        output("docker", "kill", self.container_name)
        self.process.wait()
        self.report("Running")
        while self.held and not self.kubelet.closing:
            time.sleep(0.1)
        self.start_container()

    def terminate(self):
        deadline = time.monotonic() + self.spec["terminationGracePeriodSeconds"]
        self.kubelet.on_delete(self)
        hook = run(["docker", "exec", self.container_name, *self.container["lifecycle"]["preStop"]["exec"]["command"]],
                   timeout=deadline - time.monotonic())
        assert hook[0] == 0, hook
        output("docker", "kill", "--signal=TERM", self.container_name)
        assert self.process.wait(deadline - time.monotonic()) == 0
        self.kubelet.stopped.append(self.pod_name)

    def live(self):
        self.create_sandbox()
        for container in self.spec.get("initContainers", []):
            output("docker", "start", "--attach", self.create(container))
        self.create(self.container)
        self.start_container()
        if self.spec["restartPolicy"] == "Never":
            self.report("Succeeded" if self.process.wait() == 0 else "Failed")
            self.deleted.wait()
        else:
            self.serve()
            if not self.kubelet.closing:
                self.terminate()

    def run(self):
        try:
            self.metadata = self.namespace.get(self.path)["metadata"]
            self.live()
        except Exception:  # noqa: BLE001 (the test's thread reports it)
            if not self.kubelet.closing:
                self.kubelet.faults.append(f"{self.pod_name}: {traceback.format_exc()}{self.logs()[-3000:]}")
                self.report("Failed")
        finally:
            run(["docker", "rm", "-f", "-v", *self.created])
            with contextlib.suppress(ApiError):
                self.namespace.call("DELETE", self.path, {"gracePeriodSeconds": 0, "preconditions": {"uid": self.uid}})


class Kubelet:
    """pods has the newest pod of each name, stopped the names of the deleted ones in order, and faults what went wrong."""

    def __init__(self, namespace, directory):
        self.namespace, self.dir = namespace, directory
        self.nodes = [f"{namespace.name}-{i}" for i in range(NODES)]
        self.pods, self.by_uid, self.stopped, self.faults = {}, {}, [], []
        self.on_delete = lambda pod: None  # called before the preStop hook
        self.closing = False
        self.network = f"kvorum-helm-{namespace.name}"
        # Names that no container has must fail here, not at the machine's name server.
        self.network_flags = [f"--network={self.network}", "--dns=127.0.0.1", "--dns-search=."]
        self.unverified = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        self.unverified.check_hostname, self.unverified.verify_mode = False, ssl.CERT_NONE
        self.addresses = self.create_network()
        self.server = self.serve_logs()
        for i, name in enumerate(self.nodes):
            namespace.plane.call("POST", "api/v1/nodes", {
                "metadata": {"name": name, "labels": {ZONE: f"zone-{i}"}},
                "status": {"addresses": [{"type": "InternalIP", "address": NODE_ADDRESS}],
                           "daemonEndpoints": {"kubeletEndpoint": {"Port": self.server.server_port}}}})
        self.connection = namespace.plane.send("GET", namespace.path("pods") + "?watch=true&resourceVersion=0")
        self.watcher = threading.Thread(target=self.watch, daemon=True)
        self.watcher.start()

    def create_network(self):
        """Returns addresses for pods. Docker lets us choose them only in a subnet that we name, so it finds a free one first."""
        with open(__file__) as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)  # another worker would find the same subnet
            output("docker", "network", "create", self.network)
            subnet = output("docker", "network", "inspect", "-f", "{{(index .IPAM.Config 0).Subnet}}", self.network).strip()
            output("docker", "network", "rm", self.network)
            output("docker", "network", "create", f"--subnet={subnet}", self.network)
        return (ipaddress.ip_network(subnet)[i] for i in range(32, 250))

    def serve_logs(self):
        """Helm shows the log of a failed hook, which the API server gets from the pod's node."""
        pods = self.pods

        class Handler(http.server.BaseHTTPRequestHandler):
            def do_GET(self):
                text = pods[self.path.split("/")[3]].logs().encode()
                self.send_response(200)
                self.send_header("Content-Length", str(len(text)))
                self.end_headers()
                self.wfile.write(text)

            def log_request(self, *_):
                pass

        server = http.server.HTTPServer((NODE_ADDRESS, 0), Handler)
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(self.namespace.plane.identity.pem)
        server.socket = context.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        return server

    def watch(self):
        with contextlib.suppress(OSError, http.client.HTTPException):
            for line in self.connection.getresponse():
                pod = json.loads(line)["object"]
                metadata = pod["metadata"]
                if metadata["uid"] not in self.by_uid:
                    self.pods[metadata["name"]] = self.by_uid[metadata["uid"]] = Pod(self, pod)
                    self.by_uid[metadata["uid"]].start()
                if "deletionTimestamp" in metadata:
                    self.by_uid[metadata["uid"]].deleted.set()

    def close(self):
        self.closing = True
        self.connection.sock.shutdown(socket.SHUT_RDWR)
        self.watcher.join()
        self.connection.close()
        for pod in self.by_uid.values():
            pod.deleted.set()
        run(["docker", "rm", "-f", "-v", *(name for pod in self.by_uid.values() for name in pod.created)])
        for pod in self.by_uid.values():
            pod.join()
        self.server.shutdown()
        self.server.server_close()
        output("docker", "network", "rm", self.network)
