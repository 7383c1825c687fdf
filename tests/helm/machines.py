"""A Kubernetes of three nodes, in namespaces that have no route to this machine's network.

    machines.py DIRECTORY    runs it until a signal arrives or the standard input ends

The hub has the control plane, CoreDNS and a bridge to the nodes. Its process 1 is this script again. When that ends, the kernel removes
all processes, mounts and networks, and only the control groups are left to delete."""

import contextlib
import json
import os
import secrets
import select
import signal
import subprocess
import sys
from pathlib import Path

from control_plane import CONTROLLERS, ControlPlane
from load import wait_until

HUB = "10.200.0.1"
NODES = {f"node-{i}": f"10.200.0.{10 + i}" for i in range(3)}
SANDBOX_IMAGE = "docker.io/library/pause:test"
DNS_CACHE_SECONDS = 30  # a missing name is cached for only 5 s, because every installation waits for that
NEW_PROCESS_TREE = ["unshare", "--mount", "--uts", "--ipc", "--pid", "--mount-proc", "--kill-child"]
MORE_CONTROLLERS = "endpoint,endpointslice,persistentvolume-binder,pvc-protection,pv-protection,root-ca-cert-publisher,nodelifecycle"

CONTAINERD = """version = 2
disabled_plugins = ["io.containerd.internal.v1.opt", "io.containerd.snapshotter.v1.aufs"]
grpc.address = "{dir}/containerd.sock"
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "{sandbox}"
restrict_oom_score_adj = true
disable_apparmor = true
stats_collect_period = 3600
[plugins."io.containerd.grpc.v1.cri".cni]
bin_dir = "/usr/lib/cni"
conf_dir = "{dir}/cni"
"""
COREFILE = """.:53 {{
    errors
    kubernetes cluster.local in-addr.arpa ip6.arpa {{
        kubeconfig {kubeconfig} test
        ttl {ttl}
    }}
    cache {ttl} {{
        denial 1024 5
    }}
}}
"""


def shell(script):
    subprocess.run(["sh", "-ec", script], check=True)


def own_cgroups():
    """{mount point: the group below which the nodes get theirs}. With version 1, this process's limits thus apply to them."""
    own = [line.split(":", 2) for line in Path("/proc/self/cgroup").read_text().splitlines()]
    found = {}
    for line in Path("/proc/self/mountinfo").read_text().splitlines():
        _, _, _, root, point, *_, kind, _, options = line.split()
        if kind == "cgroup2":
            found[point] = Path(point)
        elif kind == "cgroup":
            [path] = [path for _, names, path in own if names.split(",")[0] in options.split(",")]
            found[point] = Path(point, Path(path).relative_to(root))
    return found


def make_cgroup(path):
    path.mkdir()
    if (path / "cgroup.clone_children").exists():
        for name in ("cpuset.cpus", "cpuset.mems"):
            if (path / name).exists():
                (path / name).write_text((path.parent / name).read_text())


def remove_cgroup(path):
    """False while it still has a process."""
    with contextlib.suppress(OSError):
        for directory, _, _ in os.walk(path, topdown=False):
            os.rmdir(directory)
    return not path.exists()


def configure_node(directory, pods):
    for name in ("log", "cni"):
        (directory / name).mkdir(parents=True)
    (directory / "containerd.toml").write_text(CONTAINERD.format(dir=directory, sandbox=SANDBOX_IMAGE))
    (directory / "cni/pods.conf").write_text(json.dumps({
        "cniVersion": "1.0.0", "name": "pods", "type": "bridge", "isDefaultGateway": True, "hairpinMode": True,
        "ipam": {"type": "host-local", "subnet": pods}}))
    (directory / "kubelet.json").write_text(json.dumps({
        "apiVersion": "kubelet.config.k8s.io/v1beta1", "kind": "KubeletConfiguration",
        "containerRuntimeEndpoint": f"unix://{directory}/containerd.sock", "volumePluginDir": "/var/lib/volume-plugins",
        "authentication": {"anonymous": {"enabled": True}, "webhook": {"enabled": False}}, "authorization": {"mode": "AlwaysAllow"},
        "clusterDNS": [HUB], "clusterDomain": "cluster.local", "resolvConf": "",
        "cgroupDriver": "cgroupfs", "cgroupsPerQOS": False, "enforceNodeAllocatable": [], "oomScoreAdj": 0, "failSwapOn": False,
        "evictionHard": {"memory.available": "0%"}, "imageGCHighThresholdPercent": 100, "localStorageCapacityIsolation": False,
        "volumeStatsAggPeriod": "1h"}))
    (directory / "kube-proxy.json").write_text(json.dumps({
        "apiVersion": "kubeproxy.config.k8s.io/v1alpha1", "kind": "KubeProxyConfiguration", "oomScoreAdj": 0,
        "clientConnection": {"kubeconfig": f"{directory.parent}/root.kubeconfig"}, "iptables": {"syncPeriod": "1h"},
        "conntrack": {"maxPerCore": 0, "tcpEstablishedTimeout": "0s", "tcpCloseWaitTimeout": "0s"}}))


def start_node(directory, name, pods, tag):
    configure_node(directory / name, pods)
    shell(f"""ip netns add {name}
              ip link add {name} type veth peer name eth0 netns {name}
              ip link set {name} master hub up
              ip route add {pods} via {NODES[name]}""")
    cgroups = [f"{point}={parent}/{tag}-{name}" for point, parent in own_cgroups().items()]
    return subprocess.Popen(["nsenter", f"--net=/run/netns/{name}", *NEW_PROCESS_TREE, Path(__file__).with_name("node"),
                             name, NODES[name], HUB, directory / name, *cgroups])


def run_hub(directory, tag):
    shell(f"""mount -t tmpfs tmpfs /run
              mount --mkdir -t tmpfs -o mode=700 tmpfs {directory}/etcd
              ip link set lo up
              ip link add hub address 02:00:00:00:00:01 type bridge
              ip address add {HUB}/24 dev hub
              ip link set hub up
              echo 1 >/proc/sys/net/ipv4/ip_forward""")
    plane = ControlPlane(directory, HUB)
    plane.start(f"{CONTROLLERS},{MORE_CONTROLLERS}")
    plane.spawn("kube-scheduler", f"--kubeconfig={plane.kubeconfig('root')}", "--leader-elect=false", "--secure-port=0")
    (directory / "Corefile").write_text(COREFILE.format(kubeconfig=plane.kubeconfig("root"), ttl=DNS_CACHE_SECONDS))
    (directory / "resolv.conf").write_text(f"nameserver {HUB}\n")
    plane.spawn("coredns", f"-conf={directory}/Corefile")
    plane.call("POST", "apis/storage.k8s.io/v1/storageclasses", {
        "metadata": {"name": "local", "annotations": {"storageclass.kubernetes.io/is-default-class": "true"}},
        "provisioner": "kubernetes.io/no-provisioner", "volumeBindingMode": "WaitForFirstConsumer"})
    plane.processes += [start_node(directory, name, f"10.201.{i}.0/24", tag) for i, name in enumerate(NODES)]
    (directory / "started").touch()
    pid, _ = os.wait()
    sys.exit(f"{[process.args for process in plane.processes if process.pid == pid]} has ended; see the logs in {directory}")


def supervise(directory):
    tag = f"kvorum-{secrets.token_hex(3)}"
    for number in (signal.SIGTERM, signal.SIGHUP, signal.SIGINT):
        signal.signal(number, lambda *_: sys.exit())
    directory.mkdir(0o700)
    with contextlib.ExitStack() as cleanup:
        for path in [parent / f"{tag}-{name}" for parent in own_cgroups().values() for name in NODES]:
            cleanup.callback(wait_until, f"the end of {path}", lambda path=path: remove_cgroup(path))
            make_cgroup(path)
        # A proxy would be out of reach, and rarer garbage collections save CPU time.
        env = {key: value for key, value in os.environ.items() if not key.lower().endswith("_proxy")} | {"GOGC": "400"}
        hub = subprocess.Popen(["setpriv", "--pdeathsig=KILL", *NEW_PROCESS_TREE, "--net", sys.executable, __file__, directory, tag],
                               stdin=subprocess.DEVNULL, env=env)
        cleanup.callback(hub.wait)
        cleanup.callback(hub.kill)
        (directory / "network").symlink_to(f"/proc/{hub.pid}/ns/net")
        cleanup.callback((directory / "network").unlink)
        while hub.poll() is None:
            if select.select([0], [], [], 1)[0] and not os.read(0, 4096):
                return
        sys.exit(1)


if __name__ == "__main__":
    if os.getpid() == 1 and len(sys.argv) == 3:
        run_hub(Path(sys.argv[1]), sys.argv[2])
    else:
        supervise(Path(sys.argv[1]).resolve())
