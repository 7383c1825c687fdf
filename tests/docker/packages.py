"""The Debian package and "meson install" of HEAD, each in a clean container. Run by tests/docker/run --packages."""

import os
import re
from pathlib import Path

from containers import ROOT, run
from setup_tools import container, output, wait_until

BASE = "debian:bookworm-slim"
APT = "DEBIAN_FRONTEND=noninteractive apt-get -qq -y --no-install-recommends"
# systemd becomes process 1 once it is installed. It gets a control group tree of its own.
BOOT = """until [ -e /boot-now ]; do sleep 0.2; done
umount -R /sys/fs/cgroup; mount -t cgroup2 none /sys/fs/cgroup; exec /lib/systemd/systemd --unit=basic.target"""
SYSTEMD = ["--cgroupns=private", "--cap-add=SYS_ADMIN", "--cap-add=SYS_PTRACE", "--security-opt=apparmor=unconfined", "--tmpfs=/run",
           "-e", "container=docker", BASE, "sh", "-c", BOOT]


def shell(name, script):
    status, out, err = run(["docker", "exec", name, "bash", "-ec", script], timeout=3600)
    assert status == 0, f"{script}\n{out[-3000:]}{err[-3000:]}"
    return out.strip()


def clone(name, tmp_path):
    output("git", "clone", "-q", "--bare", "--depth=1", f"file://{ROOT}", tmp_path / "kvorum.git")
    output("docker", "cp", tmp_path / "kvorum.git", f"{name}:/")
    shell(name, f"{APT} update; {APT} install git; chown -R root /kvorum.git; git clone -q file:///kvorum.git /src")


def check_installation(name, prefix):
    shell(name, "test ! -e /src; kvorum demo --script kill-leader --rounds 1 --max-failover-ms 30000")
    assert "kvorum topic create" in shell(name, f"zcat -f {prefix}/share/man/man1/kvorum.1*")
    assert "_kvorum" in shell(name, f". {prefix}/share/bash-completion/completions/kvorum.bash; complete -p kvorum")


def test_meson_install_as_documented(tmp_path):
    [commands] = re.findall(r"## From source.*?```sh\n(.*?)```", Path(ROOT, "deploy/docs/installation.md").read_text(), re.DOTALL)
    with container(BASE, "sleep", "infinity") as name:
        clone(name, tmp_path)
        shell(name, f"cd /src\n{commands.replace('sudo ', '')}rm -rf /src /kvorum.git")
        check_installation(name, "/usr/local")


def service(name, key):
    return run(["docker", "exec", name, "systemctl", "show", "--value", "-p", key, "kvorum"])[1].strip()


def build_package(tmp_path):
    """Returns its directory. KVORUM_PACKAGES names one that was built before."""
    if "KVORUM_PACKAGES" in os.environ:
        return os.environ["KVORUM_PACKAGES"]
    with container(BASE, "sleep", "infinity") as name:
        clone(name, tmp_path)
        shell(name, "/src/deploy/build-deb /packages")
        output("docker", "cp", f"{name}:/packages", tmp_path)
    return tmp_path / "packages"


def test_debian_package(tmp_path):
    check_service(build_package(tmp_path))


def check_service(packages):
    install = f"{APT} install --reinstall /packages/kvorum_*_$(dpkg --print-architecture).deb"
    start = "systemctl enable --now kvorum; kvorum health --wait --timeout 2m"
    with container(*SYSTEMD) as name:
        output("docker", "cp", packages, f"{name}:/packages")
        # Debian's own image leaves out man pages and does not let packages stop services.
        shell(name, "rm -f /etc/dpkg/dpkg.cfg.d/docker /usr/sbin/policy-rc.d")
        shell(name, f"{APT} update; {APT} install systemd; touch /boot-now")
        wait_until(lambda: service(name, "LoadState"), lambda: "systemd did not start")
        shell(name, install)
        assert (service(name, "ActiveState"), service(name, "UnitFileState")) == ("inactive", "disabled")
        check_installation(name, "/usr")
        assert service(name, "OOMPolicy") == "continue"
        assert "libcurl.so.4" in shell(name, "ldconfig -p"), "OAuth needs this library, which the binary does not link"
        assert "libgssapi_krb5.so.2" in shell(name, "ldconfig -p"), "Kerberos needs this one"
        shell(name, f"{start}; kvorum topic create kept --timeout 1m; echo one | kvorum produce kept --timeout 1m")

        pid = service(name, "MainPID")
        assert shell(name, f"stat -c %U /proc/{pid}") == "kvorum"
        shell(name, install)
        assert service(name, "MainPID") == pid, "an upgrade must leave the restart to the operator"
        shell(name, f"{APT} install needrestart")
        assert "kvorum.service" in shell(name, "needrestart -l -r a 2>&1") and service(name, "MainPID") == pid, "needrestart must only name it"
        shell(name, f"kill -9 {pid}")
        wait_until(lambda: service(name, "MainPID") not in ("0", pid), lambda: "no restart after a crash")

        pid = service(name, "MainPID")
        shell(name, f"{APT} purge kvorum; test ! -e /usr/bin/kvorum; test ! -e /proc/{pid}")
        shell(name, f"{install}; {start}")
        assert shell(name, "kvorum consume kept -e --timeout 1m") == "one"

        shell(name, "echo KAFKA_NODE_ID=x > /etc/default/kvorum; systemctl restart kvorum || true")
        wait_until(lambda: service(name, "ActiveState") == "failed", lambda: "a wrong setting causes a restart loop")
        assert service(name, "ExecMainStatus") == "2"
