"""The manual's procedures, as an operator carries them out. Each takes the estate and the seed's random numbers."""
import random
import re
import shutil
import subprocess
from pathlib import Path

from estate import (
    LOGIN,
    MANUAL,
    RESTART,
    RETENTIONS_H,
    SETUP,
    Estate,
    line,
    set_retention,
    wait,
)
from hosts import Host
from page import read_page
from programs import KVORUM, ROOT

ADVICE = re.compile(r"kvorum (rebalance|node remove \d|topic alter -r|init --remove|quorum \w+ \d).*$")


def node_id(host: Host) -> int:
    return int(host.name.removeprefix("kafka"))


def follow(e: Estate, command: str, new: tuple[Host, ...] = ()) -> list[str]:
    """Types the command, and then what the last line of each output advises. Returns the commands."""
    typed: list[str] = []
    restarts: list[str] = []
    while True:
        result = e.type(command)
        typed.append(command)
        if " init " in command:
            assert result.returncode == 0, result.stdout
            named = re.findall(r"kafka\d+", " ".join(re.findall("without a restart: (.*)", result.stdout)))
            restarts += re.findall(r"kafka\d+", " ".join(re.findall("restart these nodes(.*)", result.stdout)))
            assert ("has no ca.key" in result.stdout) == bool(e.company and new)
            e.issue(*new)
            for host in e.hosts:
                if host in new or host.name in named:
                    e.install(host)
            for host in new:
                wait(f"status to list {host.name}", lambda host=host: any(
                    node["node_id"] == node_id(host) and node["state"] == "running" for node in e.ask("status")["node_list"]))
            new = ()
        advice = ADVICE.search(result.stdout.splitlines()[-1])
        if not advice or ("unless you have done so" in result.stdout and any(advice[0].startswith(earlier) for earlier in typed)):
            assert result.returncode == 0, result.stdout
            break
        command = advice[0]
        assert len(typed) < 5, f"the advice does not end: {typed}"
    for host in e.hosts:
        if host.name in restarts:
            e.restart(host)
    return typed


def take_hosts(e: Estate, count: int) -> tuple[Host, ...]:
    new = tuple(e.spare.pop(0) for _ in range(count))
    e.hosts += new
    return new


def by_the_manual(e: Estate, heading: str, names: dict[str, str], new: tuple[Host, ...] = ()) -> None:
    """Follows a command's advice, and checks that it leads through exactly the manual's commands. A cluster that grows may need one more
    command for its topics."""
    first, second = [re.sub("|".join(names), lambda found: names[found[0]], command) for command in MANUAL[heading] if "health" not in command]
    typed = follow(e, first, new)
    assert typed[1].split(" --")[0] == second.split(" --")[0] and len(typed) <= 2 + (len(new) == 2), typed


def redeploy_if_needed(e: Estate) -> None:
    for application in e.applications:
        if len(application.addresses() & {host.name for host in e.hosts}) < 2:
            application.stop()
            application.deploy()


def lose(host: Host, rng: random.Random) -> None:
    """Kills the host so that its connections close. Otherwise kafkajs waits for minutes with its default settings, as clients.md says."""
    host.kill()
    if rng.random() < 0.5:
        host.sh("while ss -Htn | grep -q ESTAB; do sleep 0.1; done; ip link set eth0 down")


def empty(host: Host) -> None:
    host.sh("while pgrep -r D,R,S -f '^kvorum server'; do sleep 0.1; done; rm -rf /var/lib/kvorum /etc/kvorum kvorum; ip link set eth0 up")
    host.provide()


def grow(e: Estate, rng: random.Random) -> None:
    new = take_hosts(e, 2)
    by_the_manual(e, "Adding a host", {"kafka4": " ".join(host.name for host in new)}, new)
    redeploy_if_needed(e)


def add(e: Estate, rng: random.Random) -> None:
    new = take_hosts(e, 1)
    by_the_manual(e, "Adding a host", {"kafka4": new[0].name}, new)


def replace_under_its_name(e: Estate, rng: random.Random) -> None:
    host = rng.choice(e.hosts)
    lose(host, rng)
    empty(host)
    e.install(host)
    e.must(line("Replacing a host", "health").replace("10m", "2m"))


def replace_by_the_manual(e: Estate, rng: random.Random) -> None:
    old = rng.choice(e.hosts)
    lose(old, rng)
    e.hosts.remove(old)
    new = take_hosts(e, 1)
    by_the_manual(e, "Replacing a host", {"kafka4": new[0].name, "kafka2": old.name, "remove 2": f"remove {node_id(old)}"}, new)
    redeploy_if_needed(e)


def replace_by_advice(e: Estate, rng: random.Random) -> None:
    """Replaces a host as an operator would who knows only how to add one, and follows the commands' advice."""
    old = rng.choice(e.hosts)
    lose(old, rng)
    e.hosts.remove(old)
    new = take_hosts(e, 1)
    follow(e, line("Adding a host", "init").replace("kafka4", new[0].name), new)
    redeploy_if_needed(e)


def retire(e: Estate, rng: random.Random) -> None:
    old = rng.choice(e.hosts)
    by_the_manual(e, "Retiring a host", {"kafka2": old.name, "remove 2": f"remove {node_id(old)}"})
    e.hosts.remove(old)
    redeploy_if_needed(e)


def restart(e: Estate, rng: random.Random) -> None:
    for host in rng.sample(e.hosts, len(e.hosts)):
        e.restart(host)


def restart_behind(e: Estate, rng: random.Random) -> None:
    """A topic with two replicas gets records with acks=1. One replica is away, and then needs 10 s to copy them over a slow link."""
    backlog, later = 20000, 600
    e.must("kvorum topic create clicks -p 1 -r 2 -c min.insync.replicas=2")
    first, second = rng.sample([e.host(node) for node in e.ask("topic describe clicks")["topics"][0]["partitions"][0]["replicas"]], 2)
    produce = f"kvorum produce clicks --acks 1 {LOGIN}"
    e.operator.sh(f"tc qdisc add dev {first.name} root tbf rate 16mbit burst 64kb latency 50ms")
    first.sh("sudo systemctl disable --now kvorum")
    e.operator.sh(f"seq -f %01000.0f {backlog} | {produce}")
    trickle = f"for i in $(seq {backlog + 1} {backlog + later}); do echo $i; sleep 0.03; done | {produce}"
    with subprocess.Popen(e.operator.command(trickle), env=e.operator.env) as producer:
        first.sh("sudo systemctl enable --now kvorum")
        e.wait_healthy()
        e.restart(second)
    e.operator.sh(f"tc qdisc del dev {first.name} root")
    e.wait_healthy()
    found = set(map(int, e.operator.sh(f"kvorum consume clicks -e -q {LOGIN}").split()))
    assert (producer.returncode, len(found)) == (0, backlog + later)
    e.must("kvorum topic delete clicks --yes")
    wait("the trash to be emptied", lambda: e.type("kvorum trash rm clicks --yes").returncode == 0)


def change_retention(e: Estate, rng: random.Random, step: int) -> None:
    """Changes the retention in the folders, or directly on the hosts. In the second case, a host that is added later lacks the change."""
    hours = RETENTIONS_H[RETENTIONS_H.index(e.retention_h) + step]
    edited = [(host.installed() / "server.properties").read_bytes() != (e.prod / f"hosts/{host.name}/server.properties").read_bytes() for host in e.hosts]
    on_hosts = any(edited) or rng.random() < 0.4
    for host in e.hosts:
        set_retention((host.installed() if on_hosts else e.prod / "hosts" / host.name) / "server.properties", hours)
    e.install()
    restart(e, rng)
    e.retention_h = hours


def shorten(e: Estate, rng: random.Random) -> None:
    change_retention(e, rng, -1)


def lengthen(e: Estate, rng: random.Random) -> None:
    change_retention(e, rng, 1)


def renew(e: Estate, rng: random.Random) -> None:
    if e.company:
        e.issue(*e.hosts)
    else:
        e.must(line("Renewing certificates", "renew"))
    e.install()
    wait("the hosts to serve their folders", lambda: e.operator.run(line("Renewing certificates", "check")).returncode == 0)


def change_password(e: Estate, rng: random.Random) -> None:
    heading, path, settings = "Changing the password of `admin`", e.prod / "admin.password", e.prod / "admin.properties"
    old, new = path.read_text().strip(), f"changed-{rng.getrandbits(32)}"
    e.operator.sh(f"echo {new} | {line(heading, 'user set')} --timeout 60s")
    path.write_text(new)
    settings.write_text(settings.read_text().replace(old, new))
    wait("doctor to warn", lambda: f"Run: {line(heading, 'init')}" in e.operator.run(f"kvorum doctor {LOGIN}").stdout.replace(str(e.prod), "prod"))
    e.must(line(heading, "init"))
    e.install()


def put_binary(e: Estate, path: str | Path) -> None:
    """Replaces the binary on all machines at once, as a package does: running nodes keep the old one."""
    programs = e.operator.home.parent / "bin"
    shutil.copy(path, programs / "next")
    (programs / "next").replace(programs / "kvorum")


def upgrade(e: Estate, rng: random.Random) -> None:
    put_binary(e, KVORUM)
    restart(e, rng)
    shutil.copy(ROOT / "deploy/monitoring/rules.yml", e.prod / "monitoring")
    e.operator.sh("kill -HUP $(cat prometheus.pid)")


def finalize(e: Estate, rng: random.Random) -> None:
    e.must(line(RESTART, "feature"))


def restore(e: Estate, rng: random.Random) -> None:
    """All disks are lost, just after a backup."""
    for application in e.applications:
        application.stop()
    [newest] = re.findall(r"backup (\S+) of ", e.must("kvorum backup create"))
    for host in e.hosts:
        host.kill()
        set_retention(e.prod / f"hosts/{host.name}/server.properties", e.retention_h)  # a restore gets only what is in the folders
        empty(host)
    e.install()
    wait("all nodes", lambda: f"{len(e.hosts)} of {len(e.hosts)} nodes up" in e.operator.run("kvorum status --profile prod").stdout)
    e.must(line(SETUP, "health"))
    command = read_page(ROOT / "deploy/docs/backup.md")["Restoring a cluster"][-1]
    result = e.type(command)
    if "Name the one to restore by its id" in result.stdout:  # after an earlier restore
        assert newest in result.stdout
        result = e.type(command.replace("--latest", newest))
    assert result.returncode == 0, result.stdout
    for application in e.applications:
        application.deploy()
    e.just_restored = True
    e.must("kvorum backup create")
