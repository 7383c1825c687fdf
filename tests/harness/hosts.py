"""Hosts with their own addresses, files and processes, in namespaces that have no route to this machine's network.

The operator's machine has the bridge. It keeps this machine's files, so that it can run clients and Prometheus."""
import contextlib
import os
import shlex
import shutil
import signal
import subprocess
from collections.abc import Iterator
from pathlib import Path

from containers import COMPOSE_COMMANDS, IMAGE
from load import wait_until
from programs import KVORUM, ROOT

SUBNET = "10.88.0"
BUCKET = "/mnt/shared/kvorum"
NODE_USER, OPERATOR = 10001, 1000
NAMESPACES = ["--net", "--mount", "--uts", "--pid"]
# A stand-in for systemctl, which runs the unit's command as the unit's user.
SYSTEMCTL = """#!/bin/sh -e
node() { pgrep -r D,R,S -f '^kvorum server'; }
case "$*" in
"enable --now kvorum") [ -z "$(node)" ] || exit 0 ;;
"restart kvorum" | "disable --now kvorum")
    kill $(node)
    while [ -n "$(node)" ]; do sleep 0.2; done
    [ "$1" = restart ] || exit 0 ;;
*) exit 1 ;;
esac
user=$(sed -n 's/^User=//p' /run/bin/kvorum.service)
install -d -m 750 -o "$user" -g "$user" /var/lib/kvorum
cd /
setsid -f setpriv --reuid "$user" --regid "$user" --clear-groups \\
    $(sed -n 's|^ExecStart=/usr/bin/||p' /run/bin/kvorum.service) >>/var/lib/journal 2>&1 </dev/null
"""


class Machine:
    def __init__(self, home: Path, names: str):
        self.home, self.name = home, home.name
        home.mkdir()
        (home / "hosts").write_text(names)
        self.env = {"PATH": f"{home.parent}/bin:{os.environ['PATH']}", "HOME": str(home), "NO_COLOR": "1"}
        # When its process 1 ends, the kernel removes all its processes, mounts and links.
        self.holder = subprocess.Popen(["unshare", *NAMESPACES, "--mount-proc", "--kill-child", "bash", "-c", "echo; read -r"],
                                       stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        assert self.holder.stdout.readline(), "this test needs root and namespaces"
        self.pid = int(Path(f"/proc/{self.holder.pid}/task/{self.holder.pid}/children").read_text())
        self.sh(f"ip link set lo up; hostname {self.name}; mount --bind hosts /etc/hosts")

    def command(self, script: str) -> list[str]:
        return ["nsenter", "-t", str(self.pid), *NAMESPACES, "bash", "-ec", f"cd {shlex.quote(str(self.home))}; {script}"]

    def run(self, script: str, **options) -> subprocess.CompletedProcess:
        return subprocess.run(self.command(script), env=self.env, capture_output=True, text=True, timeout=400, check=False,
                              **({"stdin": subprocess.DEVNULL} | options))

    def sh(self, script: str, code: int = 0) -> str:
        result = self.run(script)
        assert result.returncode == code, f"{self.name}: {script}\n{result.stdout}{result.stderr}"
        return result.stdout + result.stderr

    def close(self) -> None:
        os.kill(self.pid, signal.SIGKILL)
        self.holder.communicate()


class Host(Machine):
    """A machine with the package's files, user and unit."""

    start = "kvorum install"  # what the manual's command for it contains

    def prepare(self, operator: Machine, number: int) -> None:
        subprocess.run(["ip", "link", "add", self.name, "netns", str(operator.pid), "type", "veth", "peer", "eth0", "netns", str(self.pid)], check=True)
        operator.sh(f"ip link set {self.name} master bridge up")
        self.sh(f"""
            ip addr add {SUBNET}.{number}/24 dev eth0; ip link set eth0 up
            mkdir etc; cp hosts /etc/ld.so.cache etc; cp -a /etc/alternatives etc; touch etc/resolv.conf
            printf '%s\\n' root:x:0:0::/:/bin/sh kvorum:x:{NODE_USER}:{NODE_USER}::/:/bin/false >etc/passwd
            printf '%s\\n' root:x:0: kvorum:x:{NODE_USER}: >etc/group
            for place in /mnt /run; do mount -t tmpfs none $place; done
            mkdir -p {BUCKET} /run/bin; mount --bind ../bucket {BUCKET}
            mount --bind ../bin /run/bin; mount --bind etc /etc""")
        self.env["PATH"] = f"/run/bin:{self.env['PATH']}"
        self.mount_data()
        self.provide()

    def mount_data(self) -> None:
        """Gives the host its own volume, in a sparse file. Otherwise, the node would report how full the test machine's disk is."""
        self.sh("truncate -s 4G lib.img; mkfs.ext4 -q -E nodiscard,assume_storage_prezeroed=1 lib.img; mount -o loop lib.img /var/lib")

    def provide(self) -> None:
        self.sh(f"install -d -m 750 -g kvorum /etc/kvorum; cp {ROOT}/deploy/debian/server.properties /etc/kvorum")

    def receive(self, folder: Path) -> None:
        """As rsync does for an ordinary user with a private home."""
        shutil.copytree(folder, self.home / "kvorum", dirs_exist_ok=True)
        self.sh(f"chown -R {OPERATOR}:{OPERATOR} kvorum; chmod 700 kvorum")

    def installed(self) -> Path:
        return self.home / "etc/kvorum"

    def kill(self) -> None:
        self.sh("kill -9 $(pgrep -r D,R,S -f '^kvorum server')")

    def log(self) -> str:
        return self.run("cat /var/lib/journal").stdout

    def visible(self) -> str:
        """What its administrators see without opening a secret file."""
        return self.log() + self.sh("ps axeww")


class DockerHost(Host):
    """A host with its own dockerd, which has the image."""

    start = "docker compose"

    def mount_data(self) -> None:
        """Uses a directory instead of a volume, so that the test can read the installed files."""
        self.sh("mkdir lib; mount --bind lib /var/lib")

    def provide(self) -> None:
        driver = subprocess.check_output(["docker", "info", "-f", "{{.Driver}}"], text=True).strip()
        self.sh(f"setsid -f dockerd --bridge none --iptables=false --storage-driver {driver} >dockerd.log 2>&1")
        wait_until("dockerd", lambda: self.run("docker info").returncode == 0, 120, 0.5)
        self.sh(f"docker load -i ../image.tar; docker tag {IMAGE} kvorum:latest; mkdir -p .docker/cli-plugins")
        if COMPOSE_COMMANDS[0] != ["docker", "compose"]:
            (self.home / ".docker/cli-plugins/docker-compose").symlink_to(COMPOSE_COMMANDS[0][0])

    def installed(self) -> Path:
        return self.home / "lib/docker/volumes/kvorum-config/_data"

    def kill(self) -> None:
        self.sh("cd kvorum; docker compose kill kvorum")

    def log(self) -> str:
        return self.run("cd kvorum; docker compose logs").stdout

    def visible(self) -> str:
        return super().visible() + self.sh("docker inspect $(docker ps -aq)")

    def close(self) -> None:
        self.run("docker rm -f $(docker ps -aq)")  # or their control groups would stay
        super().close()


@contextlib.contextmanager
def site(directory: Path, kind: type[Host], count: int | list[int]) -> Iterator[tuple[Machine, list[Host]]]:
    """The operator's machine, and the hosts kafka1, kafka2 and so on, or those with the given numbers. They share the directory BUCKET."""
    numbers = list(range(1, count + 1)) if isinstance(count, int) else count
    names = "127.0.0.1 localhost\n" + "".join(f"{SUBNET}.{n} kafka{n}\n" for n in range(1, max(numbers) + 1))
    (directory / "bucket").mkdir()
    os.chown(directory / "bucket", NODE_USER, NODE_USER)
    programs = directory / "bin"
    programs.mkdir()
    shutil.copy(KVORUM, programs / "kvorum")
    shutil.copy(ROOT / "deploy/debian/kvorum.service", programs)
    for name, text in ("systemctl", SYSTEMCTL), ("sudo", '#!/bin/sh\nexec "$@"\n'):
        (programs / name).write_text(text)
        (programs / name).chmod(0o755)
    if kind is DockerHost:
        subprocess.run(["docker", "save", "-o", directory / "image.tar", IMAGE], check=True)
    with contextlib.ExitStack() as stack:
        operator = stack.enter_context(contextlib.closing(Machine(directory / "operator", names)))
        operator.sh(f"ip link add bridge type bridge; ip addr add {SUBNET}.254/24 dev bridge; ip link set bridge up")
        hosts = [stack.enter_context(contextlib.closing(kind(directory / f"kafka{n}", names))) for n in numbers]
        for number, host in zip(numbers, hosts, strict=True):
            host.prepare(operator, number)
        try:
            yield operator, hosts
        finally:
            for host in hosts:
                print(f"--- {host.name}\n{host.log()[-3000:]}")  # pytest shows it after a failure
