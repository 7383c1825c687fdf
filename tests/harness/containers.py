"""The compose file as an object: containers of a project of their own, on free ports, and what the tests ask about them."""
import ctypes
import json
import os
import select
import shlex
import shutil
import subprocess
import tempfile
import threading
import time

from brokers import free_ports
from programs import ROOT

IMAGE = "kvorum:test"
COMPAT_IMAGE = "kvorum:test-compat"
# Compose v2 first, if tests/docker/run found it.
COMPOSE_COMMANDS = [words for words in (shlex.split(os.environ.get("COMPOSE_V2", "")), ["docker-compose"]) if words]
COMMAND_S = 120
HAS_IPV6 = subprocess.run(["grep", "-qs", "^%s1 " % ("0" * 31), "/proc/net/if_inet6"]).returncode == 0


def run(command, timeout=COMMAND_S, env=None):
    """Exit status, stdout, stderr."""
    p = subprocess.run(command, cwd=ROOT, env=env, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=timeout)
    return p.returncode, p.stdout, p.stderr


class Death(threading.Thread):
    """The moment (CLOCK_MONOTONIC) in which a process ends."""

    def __init__(self, pid):
        super().__init__(daemon=True)
        self.fd = ctypes.CDLL(None).pidfd_open(pid, 0)  # portable builds of Python have no os.pidfd_open
        assert self.fd >= 0, f"process {pid} has ended already"
        self.at = None
        self.start()

    def run(self):
        poll = select.poll()
        poll.register(self.fd, select.POLLIN)
        if poll.poll(COMMAND_S * 1000):
            self.at = time.monotonic()
        os.close(self.fd)


class Compose:
    def __init__(self, project, file="deploy/docker-compose.yml", command=COMPOSE_COMMANDS[0]):
        self.project = project
        self.command = command + ["-p", project, "-f", str(file)]
        ports = free_ports(9)
        self.ports, self.http_ports, self.registry_ports = ports[:3], ports[3:6], ports[6:]
        self.env = dict(os.environ, KVORUM_IMAGE=IMAGE, COMPOSE_ANSI="never")
        if not HAS_IPV6:
            self.env["KVORUM_BIND_2"] = "127.0.0.2"
        for i, port in enumerate(self.ports):
            self.env["KVORUM_PORT_%d" % (i + 1)] = str(port)
            self.env["KVORUM_HTTP_PORT_%d" % (i + 1)] = str(self.http_ports[i])
            self.env["KVORUM_REGISTRY_PORT_%d" % (i + 1)] = str(self.registry_ports[i])

    def __call__(self, *words, timeout=COMMAND_S):
        return run(self.command + list(words), timeout=timeout, env=self.env)

    def must(self, *words, timeout=COMMAND_S):
        status, out, err = self(*words, timeout=timeout)
        if status != 0:
            raise RuntimeError("docker-compose %s: exit status %d\n%s%s" % (" ".join(words), status, out, err))
        return out

    def cli(self, *words):
        return self("run", "--rm", "-T", "cli", *words)

    def container(self, service):
        """Found by its labels, because the two versions of Compose name containers differently."""
        return run(["docker", "ps", "-aq", "-f", "label=com.docker.compose.project=" + self.project,
                    "-f", "label=com.docker.compose.service=" + service])[1].strip()

    def name(self, node):
        return self.container("kvorum-%d" % node)

    def network(self):
        return self.project + "_default"

    def bootstrap(self):
        return ",".join("localhost:%d" % port for port in self.ports)

    def inspect(self, node):
        return json.loads(run(["docker", "inspect", self.name(node)])[1])[0]

    def state(self, node):
        return self.inspect(node)["State"]

    def health(self, node):
        return self.state(node).get("Health", {}).get("Status", "none")

    def wait_healthy(self, nodes, timeout):
        """Seconds it took, or None."""
        begin = time.monotonic()
        while time.monotonic() < begin + timeout:
            if all(self.health(n) == "healthy" for n in nodes):
                return time.monotonic() - begin
            time.sleep(0.2)
        return None

    def logs(self, node):
        status, out, err = run(["docker", "logs", self.name(node)])
        return out + err


class Portable:
    """The judge and its file with the libraries it needs, for a container that has none of them."""

    def __init__(self, judge, file):
        self.dir = tempfile.mkdtemp(prefix="kvorum-judge-")
        os.chmod(self.dir, 0o755)
        self.loader = None
        for line in subprocess.run(["ldd", judge], capture_output=True, text=True, check=True).stdout.split("\n"):
            for word in line.split():
                if word.startswith("/"):
                    shutil.copy(word, self.dir)
                    if os.path.basename(word).startswith("ld-linux"):
                        self.loader = os.path.basename(word)
        shutil.copy(judge, os.path.join(self.dir, "judge"))
        shutil.copy(file, os.path.join(self.dir, "words"))

    def command(self, network, user="10002"):
        return ["docker", "run", "--rm", "-i", "--network", network, "--user", user, "-v", self.dir + ":/judge:ro",
                "--no-healthcheck", "--entrypoint", "/judge/" + self.loader, IMAGE, "--library-path", "/judge",
                "/judge/judge", "-f", "/judge/words"]

    def remove(self):
        shutil.rmtree(self.dir, ignore_errors=True)
