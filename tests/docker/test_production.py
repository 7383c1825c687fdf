"""deploy/docs/production.md and maintenance.md, by their own commands: from empty hosts to a secured cluster, and through a year of its life."""
import contextlib
import json
import os
import re
import shlex
import shutil
import subprocess
import threading
import time
from collections.abc import Callable
from pathlib import Path

import pytest
from hosts import NODE_USER, DockerHost, Host, Machine, site
from load import wait_until
from needs import need, need_node
from page import read_page, run_at_terminal
from pki import Authority, Identity
from programs import BUILD, ROOT

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="hosts with their own users need root")

MANUAL = read_page(ROOT / "deploy/docs/production.md") | read_page(ROOT / "deploy/docs/maintenance.md")
SETUP = "Setting up a cluster"
SHOP_PASSWORD = "only-for-tests"
PATIENT = "--profile prod --timeout 60s"


def line(heading: str, part: str) -> str:
    [found] = [command for command in MANUAL[heading] if part in command]
    return found + " --timeout 60s" * ("--profile" in found and "--timeout" not in found)  # for a busy machine


def wait(what: str, condition: Callable[[], object]) -> None:
    wait_until(what, condition, 180, 0.5)


class Client(threading.Thread):
    """Sends one line after another through a program that prints each when it has read it back."""

    def __init__(self, operator: Machine, name: str, script: str):
        super().__init__(daemon=True)
        self.name, self.errors, self.done = name, operator.home / f"{name}.log", 0
        with self.errors.open("w") as errors:
            self.process = subprocess.Popen(operator.command(script), env=operator.env, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                            stderr=errors, text=True)
        self.start()

    def run(self) -> None:
        with contextlib.suppress(BrokenPipeError):
            while not print(f"{self.name}-{self.done}", file=self.process.stdin, flush=True) and self.process.stdout.readline():
                self.done += 1
                time.sleep(0.1)

    def continues(self) -> None:
        goal = self.done + 3
        wait(f"{self.name} to continue", lambda: self.done >= goal or not self.is_alive())
        assert self.is_alive(), self.errors.read_text()

    def complaints(self) -> list[str]:
        return re.findall(r'.*(?:"level":"ERROR"| WARN | ERROR ).*', self.errors.read_text())


class Cluster:
    def __init__(self, operator: Machine, hosts: list[Host]):
        self.operator, self.hosts, self.prod = operator, hosts, operator.home / "prod"
        self.clients: list[Client] = []

    def type(self, heading: str, part: str) -> str:
        """At a terminal, and with yes to any question."""
        result = run_at_terminal(shlex.join(self.operator.command(line(heading, part))), self.operator.home, self.operator.env, "yes\n")
        assert result.code == 0, result.text
        return result.text

    def install(self, *hosts: Host) -> None:
        for host in hosts or self.hosts:
            host.receive(self.prod / "hosts" / host.name)
            host.sh(f"cd kvorum; {line(SETUP, host.start)}")

    def wait_served(self) -> None:
        wait("the hosts to serve their folders", lambda: self.operator.run(line("Renewing certificates", "check")).returncode == 0)

    def status(self) -> str:
        return self.operator.run(f"kvorum status -o json {PATIENT}").stdout

    def works(self) -> None:
        """For the running clients, and for a new connection to each host with the clients' first CA."""
        for host in self.hosts:
            self.operator.sh(f"kvorum topic ls -b {host.name} --tls-ca app/ca.pem --user shop --password-file prod/shop.password --timeout 60s")
        for client in self.clients:
            client.continues()

    def start_clients(self, folder: str, group: str, *names: str) -> None:
        shutil.copytree(self.prod / "client", self.operator.home / folder)
        settings = (self.prod / "client/java.properties").read_text().replace("USER", "shop").replace("PASSWORD", SHOP_PASSWORD)
        (self.operator.home / folder / f"{group}.properties").write_text(settings)
        scripts = {"kafkajs": f"KAFKA_USER=shop KAFKA_PASSWORD={SHOP_PASSWORD} NODE_PATH={BUILD}/clients/kafkajs/node_modules "
                              f"node {ROOT}/tests/docker/production_client.js",
                   "java": "java -Xmx256m -XX:TieredStopAtLevel=1 -XX:+UseSerialGC -Dorg.slf4j.simpleLogger.defaultLogLevel=warn "
                           f"-cp '{BUILD}/clients/java/libs/*' {ROOT}/tests/security/clients/RoundTrips.java {group}"}
        self.clients += [Client(self.operator, f"{folder}-{name}", f"cd {folder}; {scripts[name]}") for name in names]

    def query(self, expression: str) -> list[dict]:
        text = self.operator.run(f"curl -sf localhost:9090/api/v1/query --data-urlencode 'query={expression}'").stdout
        return json.loads(text)["data"]["result"] if text else []

    def wait_scraped(self) -> None:
        wanted = {f"{host.name}:8080": "1" for host in self.hosts}
        wait_until(lambda: f"Prometheus to scrape {list(wanted)}; its log ends with {(self.operator.home / 'prometheus.log').read_text()[-500:]}",
                   lambda: {row["metric"]["instance"]: row["value"][1] for row in self.query("up")}, 180, 0.5, accept=wanted.__eq__)

    def kill_and_restart(self, host: Host) -> None:
        host.kill()
        for client in self.clients:
            client.continues()
        self.install(host)
        self.type(SETUP, "health")
        self.works()


def set_up(cluster: Cluster) -> None:
    cluster.type(SETUP, "init")
    cluster.install()
    cluster.type(SETUP, "health")
    cluster.type(SETUP, "apply")
    assert len(MANUAL[SETUP]) - 3 + len(cluster.hosts) == 6  # one of two on each host, and without doctor
    checked = cluster.type(SETUP, "doctor")
    assert "\n0 failed" in checked and "User:*" not in checked
    assert not re.search("^ok +backups", checked, re.MULTILINE), "nothing has used the bucket yet"


def add_applications(cluster: Cluster) -> None:
    """By the comments in access.yaml."""
    access = cluster.prod / "access.yaml"
    text = re.sub(r"# (?= *- \{|topics:)", "", access.read_text())
    access.write_text(text.replace('"topic:orders"', '"topic:shop-kafkajs", "topic:java-*"').replace('"group:shop-*"', '"group:shop-*", "group:java-*"')
                      + "".join(f"  - {{name: {name}, partitions: 6}}\n" for name in ("shop-kafkajs", "java-shop", "java-later")))
    (cluster.prod / "shop.password").write_text(SHOP_PASSWORD)
    cluster.type(SETUP, "apply")
    cluster.start_clients("app", "shop", "kafkajs", "java")
    cluster.works()


def refuses_strangers(cluster: Cluster) -> None:
    for login in "", "--tls-ca prod/ca.pem", "--tls-ca prod/ca.pem --user admin --password-file prod/shop.password":
        assert cluster.operator.run(f"kvorum topic ls -b kafka1 --timeout 2s {login}").returncode in (4, 5), login
    cluster.operator.sh("kvorum consume java-shop -e -b kafka1 --tls-ca prod/ca.pem --user monitoring --password-file prod/monitoring/password "
                        "--timeout 60s", code=5)
    assert cluster.operator.sh("curl -s -o /dev/null -w '%{http_code}' --cacert prod/ca.pem https://kafka2:8080/metrics") == "401"
    everyone = f"'User:*' read 'topic:*' --yes {PATIENT}"
    cluster.operator.sh(f"kvorum acl allow {everyone}")
    wait("doctor to see the ACL", lambda: re.search(r"warning +acls +User:\* has 1 ACL", cluster.type(SETUP, "doctor")))
    cluster.operator.sh(f"kvorum acl rm allow {everyone}")


def restores_a_backup(cluster: Cluster) -> None:
    wait("the first scheduled backup", lambda: "last complete one" in cluster.type(SETUP, "doctor"))
    written = cluster.clients[0].done
    cluster.operator.sh(f"kvorum backup create {PATIENT}; kvorum backup restore --latest --topic shop-kafkajs --as restored --yes {PATIENT}")
    assert set(cluster.operator.sh(f"kvorum consume restored -e {PATIENT}").split()) >= {f"app-kafkajs-{i}" for i in range(written)}


def keeps_wrong_files_out(cluster: Cluster, tmp_path: Path) -> None:
    host, folder = cluster.hosts[1], cluster.prod / "hosts/kafka2"
    ca, right = Authority.load(tmp_path, cluster.prod / "ca.key", cluster.prod / "ca.pem"), (folder / "node.pem").read_bytes()
    issuer, names = Authority(tmp_path, "CN=Issuing CA", ca), ["kafka2", "kvorum:node:2"]

    def pem(identity: Identity) -> bytes:
        return identity.pem.read_bytes()

    def put(data: bytes) -> None:
        (host.installed() / "node.pem").write_bytes(data)

    for data in (pem(Authority(tmp_path).issue("CN=n", names)), pem(issuer.issue("CN=n", names)).removesuffix(issuer.cert.read_bytes()),
                 pem(ca.issue("CN=n", ["elsewhere", "kvorum:node:2"])), pem(ca.issue("CN=n", names, days=-1)), right[:len(right) // 2]):
        (host.home / "kvorum/node.pem").write_bytes(data)
        assert host.run(f"cd kvorum; {line(SETUP, host.start)}").returncode != 0
        assert (host.installed() / "node.pem").read_bytes() == right
        put(data)  # as an operator might, without that check
        wait("the refusal in status", lambda: "node 2: listener CLIENT keeps its previous certificates" in cluster.status())
        cluster.works()
        if data == right[:len(right) // 2]:
            wait("the alert", lambda: "cannot load" in str(cluster.query('ALERTS{alertname="KvorumCertificateRefused"}')))
            assert "a new one was refused, on node 2" in cluster.operator.sh(line(SETUP, "doctor"), code=10)
        put(right)
        wait("the warning to end", lambda: "keeps its previous" not in cluster.status())


def renews(cluster: Cluster) -> None:
    without_folder = f"mv prod/hosts/kafka1 .; trap 'mv kafka1 prod/hosts' EXIT; {line('Renewing certificates', 'check')}"
    assert re.search("kafka1 +it has no folder", cluster.operator.sh(without_folder, code=10))
    cluster.type("Renewing certificates", "renew")
    assert "serves another certificate" in cluster.operator.sh(line("Renewing certificates", "check"), code=10)
    cluster.install()
    cluster.wait_served()
    cluster.works()


def changes_the_ca(cluster: Cluster) -> None:
    cluster.type("Changing the CA", "--new-ca")
    without_folder = f"mv prod/hosts/kafka1 .; trap 'mv kafka1 prod/hosts' EXIT; {line('Changing the CA', '--drop-old-ca')}"
    assert "kafka1: it serves a certificate of the old CA, but has no folder" in cluster.operator.sh(without_folder, code=1)
    for host in reversed(cluster.hosts):
        assert f"{host.name}: it serves a certificate of another CA" in cluster.operator.sh(line("Changing the CA", "--drop-old-ca"), code=1)
        cluster.install(host)
        wait("the new certificate", lambda host=host: re.search(f"^ok +{host.name}", cluster.operator.run("kvorum cert check --dir prod").stdout, re.MULTILINE))
        cluster.works()
    cluster.type("Changing the CA", "--drop-old-ca")
    assert "\n3 failed" in cluster.operator.sh(line("Renewing certificates", "check"), code=10)
    cluster.install()
    cluster.wait_served()
    assert (cluster.prod / "ca.pem").read_text().count("BEGIN") == 1
    cluster.works()


def keeps_its_secrets(cluster: Cluster) -> None:
    passwords = [(cluster.prod / name).read_text().strip() for name in ("admin.password", "monitoring/password", "shop.password")]
    ca_key = (cluster.prod / "ca.key").read_text().splitlines()[2]
    for host in cluster.hosts:
        files = "".join(path.read_text() for folder in (host.installed(), host.home / "kvorum") for path in folder.iterdir())
        assert not [secret for secret in (*passwords, ca_key) if secret in files]
        visible, node_key = host.visible(), (host.installed() / "node.pem").read_text().splitlines()[2]
        assert "event=started" in visible
        assert not [secret for secret in (*passwords, ca_key, node_key) if secret in visible]
        for name in "node.pem", "first-users":
            stat = (host.installed() / name).stat()
            assert (stat.st_uid, stat.st_mode & 0o777, (host.home / "kvorum" / name).stat().st_mode & 0o777) == (NODE_USER, 0o600, 0o600)


@pytest.mark.timeout(1800)
@pytest.mark.parametrize("kind", [Host, DockerHost], ids=["package", "compose"])
def test_the_way_to_production(kind, tmp_path):
    need("need_packages_without_service prometheus; need_packages curl iproute2; tests/clients/kafkajs/setup; tests/clients/java/setup")
    need_node()
    with site(tmp_path, kind, 4) as (operator, hosts):
        cluster = Cluster(operator, hosts[:3])
        set_up(cluster)
        # Debian's Prometheus would use /var/lib/prometheus, and find the four nodes of an earlier run there.
        operator.sh(f"setsid -f {line('Monitoring', 'prometheus')} --storage.tsdb.path=metrics >prometheus.log 2>&1")
        add_applications(cluster)
        refuses_strangers(cluster)
        restores_a_backup(cluster)
        cluster.wait_scraped()
        wait("the groups' lag", lambda: cluster.query('kafka_consumergroup_lag{consumergroup="java-shop"}'))

        complaints = [client.complaints() for client in cluster.clients]
        keeps_wrong_files_out(cluster, tmp_path)
        renews(cluster)
        changes_the_ca(cluster)
        assert [client.complaints() for client in cluster.clients] == complaints
        assert all(host.log().count("event=started") == 1 for host in cluster.hosts)
        keeps_its_secrets(cluster)

        cluster.start_clients("new-app", "later", "java")  # this client has only the new CA; the others still have the old one
        for host in cluster.hosts[:2]:
            cluster.kill_and_restart(host)

        cluster.type("Adding a host", "init")
        cluster.hosts = hosts
        cluster.install(hosts[3])
        wait("the new node", lambda: "4 of 4" in operator.run(f"kvorum status {PATIENT}").stdout)
        cluster.type(SETUP, "health")
        cluster.type("Adding a host", "rebalance")
        cluster.works()
        cluster.wait_scraped()
        assert "\n0 failed" in cluster.type(SETUP, "doctor")


def test_the_recipe_with_separate_controllers(tmp_path):
    need("need_packages iproute2")
    page = ROOT / "deploy/docs/node-security.md"
    init, issue, health, status = read_page(page)["Certificates"]
    controller, broker = re.findall(r"```properties\n(.*?)```", page.read_text(), re.DOTALL)
    with site(tmp_path, Host, 6) as (operator, hosts):
        operator.sh(f"{init}; {issue}")
        for number, host in enumerate(hosts, 1):
            *own, shared = (controller if number <= 3 else broker).split("\n", 3)
            settings = re.sub(r"(node.id=|//kafka)\d", rf"\g<1>{number}", "\n".join(own))
            (operator.home / f"prod/hosts/{host.name}/server.properties").write_text(f"{settings}\n{shared}")
        cluster = Cluster(operator, hosts)
        cluster.install()
        wait("all nodes", lambda: "6 of 6" in operator.run(status).stdout)
        operator.sh(health)
        login = status.removeprefix("kvorum status") + " --timeout 60s"
        operator.sh(f"kvorum topic create t -r 3 {login}; echo one | kvorum produce t {login}")
        cluster.type("Renewing certificates", "renew")
        cluster.install()
        cluster.wait_served()
        report = operator.sh(f"kvorum doctor {login}", code=10)
        assert "nodes 1, 2, 3 did not show whether all listeners use TLS" in report
        assert re.search("^unknown +logins", report, re.MULTILINE), "a listener may override ssl.client.auth"
        assert re.findall(r"^FAILED +(\S+)", report, re.MULTILINE) == ["metrics", "auto-create", "backups"]
