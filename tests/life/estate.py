"""What a team has: hosts, the directory of kvorum init, two applications and Prometheus."""
import json
import re
import shlex
import shutil
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path

from hosts import Host, Machine
from load import wait_until
from page import read_page
from pki import Authority
from programs import BUILD, ROOT

MANUAL = read_page(ROOT / "deploy/docs/production.md") | read_page(ROOT / "deploy/docs/maintenance.md")
SETUP, RESTART = "Setting up a cluster", "Changing settings, and restarting"
LOGIN = "--profile prod --timeout 60s"
PASSWORD = "only-for-tests"
PATIENCE_S = 120
GRACE_S = 30  # as in Kubernetes
AGES_H = (12, 100, 400, 2000)  # ages of the records in the topics aged-N, on both sides of the retention times
RETENTIONS_H = (24, 168, 720)
PARTITIONS = 3
COMMANDS = {"kafkajs": f"env NODE_PATH={BUILD}/clients/kafkajs/node_modules node {ROOT}/tests/life/application.js",
            "librdkafka": f"{sys.executable} {ROOT}/tests/life/application.py"}


def line(heading: str, part: str) -> str:
    [found] = [command for command in MANUAL[heading] if part in command]
    return found


def wait(what: str | Callable[[], str], condition: Callable[[], object]) -> None:
    wait_until(what, condition, PATIENCE_S, 0.7)


def install(host: Host, prod: Path) -> None:
    """Installs the host's folder, as in step 2 of the manual's setup."""
    host.env["KAFKA_LOG_RETENTION_CHECK_INTERVAL_MS"] = "500"  # instead of 5 minutes
    host.env["KAFKA_OFFSETS_TOPIC_NUM_PARTITIONS"] = "6"  # instead of 50, which would be most of the test's work
    host.receive(prod / "hosts" / host.name)
    host.sh(f"cd kvorum; {line(SETUP, host.start)}")


def set_retention(path: Path, hours: int) -> None:
    path.write_text(re.sub(r"log.retention.hours=.*\n", "", path.read_text()) + f"log.retention.hours={hours}\n")


def retention_of(host: Host) -> int:
    found = re.search(r"log.retention.hours=(\d+)", (host.installed() / "server.properties").read_text())
    return int(found[1]) if found else 168


class Application:
    def __init__(self, operator: Machine, library: str):
        self.operator, self.library, self.topic = operator, library, f"shop-{library}"
        self.home, self.output, self.errors = (operator.home / f"{library}{ending}" for ending in ("", ".out", ".log"))
        self.deployments, self.pid = 0, ""

    def deploy(self) -> None:
        """Starts the application with the present client settings."""
        self.deployments += 1
        shutil.copytree(self.operator.home / "prod/client", self.home, dirs_exist_ok=True)
        self.pid = self.operator.sh(f"cd {self.home}; KAFKA_USER=shop KAFKA_PASSWORD={PASSWORD} setsid {COMMANDS[self.library]} "
                                    f"{self.library}{self.deployments} >>{self.output} 2>>{self.errors} & echo $!").strip()

    def stop(self) -> None:
        """Stops the application. kafkajs is killed after a grace period, because its disconnect() can spin forever, as clients.md says."""
        ended = f"tail --pid {self.pid} --sleep-interval 0.1 --follow /dev/null"
        grace = f"timeout {GRACE_S} {ended} || kill -KILL {self.pid} || true; " if self.library == "kafkajs" else ""
        self.operator.sh(f"kill {self.pid}; {grace}{ended}")

    def addresses(self) -> set[str]:
        return set(re.findall(r"kafka\d+", (self.home / "librdkafka.properties").read_text()))

    def values(self, verb: str) -> set[str]:
        return set(re.findall(rf"^{verb} (.*)\n", self.output.read_text() if self.output.exists() else "", re.MULTILINE))

    def continues(self) -> None:
        """Checks that the application writes to every partition, and that its consumer gets all that was acknowledged."""
        goal = len(self.values("acked")) + 2 * PARTITIONS
        wait(lambda: f"{self.library} to write: {self.errors.read_text()[-1500:]}", lambda: len(self.values("acked")) >= goal)
        acked = self.values("acked")
        wait(lambda: f"{self.library} to read {sorted(acked - self.values('read'))[:5]}: {self.errors.read_text()[-1500:]}",
             lambda: acked <= self.values("read"))


class Estate:
    def __init__(self, operator: Machine, machines: list[Host]):
        self.operator, self.spare, self.prod = operator, list(machines), operator.home / "prod"
        self.hosts: list[Host] = []
        self.applications = [Application(operator, library) for library in COMMANDS]
        self.retention_h = 168
        self.company: Authority | None = None  # issues the certificates, instead of ca.key
        self.rehearsed: dict[Path, bytes] = {}
        self.aged: dict[int, set[str]] = {age: set() for age in AGES_H}
        self.just_restored = False

    def type(self, command: str) -> subprocess.CompletedProcess:
        """Runs a command on the operator's machine. Confirms its plan, and stops a node when the command asks for that."""
        words = shlex.split(command)
        if words[0] == "kvorum" and words[1] not in ("init", "cert", "profile"):
            command += " --profile prod" * {"--profile", "--command-config"}.isdisjoint(words) + " --timeout 60s" * ("--timeout" not in words)
            command += " --yes" * bool({"rebalance", "remove", "alter", "apply", "upgrade", "restore"} & set(words[1:3]))
        print("$", command)
        text = ""
        with subprocess.Popen(self.operator.command(f"exec timeout 300 {command}"), env=self.operator.env, stdin=subprocess.DEVNULL,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True) as process:
            for printed in process.stdout or ():
                text += printed
                if asked := re.search(r"Node (\d+) has no replicas and no vote. Stop", printed):
                    self.host(int(asked[1])).sh("sudo systemctl disable --now kvorum")
        print("".join(text.splitlines(keepends=True)[-12:]), end="")
        return subprocess.CompletedProcess(command, process.returncode, text)

    def must(self, command: str) -> str:
        result = self.type(command)
        assert result.returncode == 0, f"{command}\n{result.stdout}"
        return result.stdout

    def ask(self, command: str) -> dict:
        result = self.operator.run(f"kvorum {command} -o json {LOGIN}")
        assert result.stdout, f"{command}: {result.stderr}"
        return json.loads(result.stdout)

    def host(self, node_id: int) -> Host:
        return next(host for host in self.hosts if host.name == f"kafka{node_id}")

    def install(self, *hosts: Host) -> None:
        for host in hosts or self.hosts:
            install(host, self.prod)

    def issue(self, *hosts: Host) -> None:
        """Issues certificates for the hosts from the company's CA."""
        for host in hosts if self.company else ():
            identity = self.company.issue(f"CN={host.name}", [host.name, f"kvorum:node:{host.name.removeprefix('kafka')}"])
            path = self.prod / f"hosts/{host.name}/node.pem"
            shutil.copy(identity.pem, path)
            path.chmod(0o600)

    def use_company_ca(self) -> None:
        """Changes to the company's CA, as the manual's section "Your own CA" says."""
        self.company = Authority.with_key_id(self.operator.home, "CN=Company CA")
        trust, admin = self.company.cert.read_text(), self.prod / "admin.properties"
        for path in self.prod.rglob("ca.pem"):
            path.write_text(trust)
        admin.write_text(re.sub("(?<=ssl.truststore.certificates=).*", trust.replace("\n", " "), admin.read_text()))
        (self.prod / "ca.key").unlink()
        self.issue(*self.hosts)

    def wait_healthy(self) -> None:
        self.must(line(RESTART, "health").replace("10m", f"{PATIENCE_S}s"))

    def restart(self, host: Host) -> None:
        host.sh(line(RESTART, "systemctl"))
        self.wait_healthy()

    def alerts(self) -> set[str]:
        """Returns the names of the alerts, including pending ones, so that the test need not wait for minutes."""
        text = self.operator.run("curl -sf localhost:9090/api/v1/query?query=ALERTS").stdout
        return {found["metric"]["alertname"] for found in json.loads(text)["data"]["result"]} if text else {"Prometheus is down"}

    def scraped(self) -> set[str]:
        text = self.operator.run("curl -sf localhost:9090/api/v1/query --data-urlencode 'query=up == 1'").stdout
        return set(re.findall(r"(kafka\d+):8080", text))

    def set_up(self, count: int, company_ca: bool = False) -> None:
        self.hosts = [self.spare.pop(0) for _ in range(count)]
        self.must(line(SETUP, "init").replace("kafka1 kafka2 kafka3", " ".join(host.name for host in self.hosts)))
        if company_ca:
            self.use_company_ca()
        self.install()
        self.must(line(SETUP, "health"))
        access = self.prod / "access.yaml"
        text = re.sub(r"# (?= *- \{[^n]|topics:| *- \{name: shop)", "", access.read_text()).replace('"topic:orders"', '"topic:shop-*"')
        topics = [*(application.topic for application in self.applications), *(f"aged-{age}" for age in AGES_H)]
        access.write_text(text + "".join(f"  - {{name: {name}, partitions: {PARTITIONS}}}\n" for name in topics))
        (self.prod / "shop.password").write_text(PASSWORD)
        self.must(line(SETUP, "apply"))
        settings = self.prod / "monitoring/prometheus.yml"
        settings.write_text(settings.read_text().replace("15s", "3s"))
        self.operator.sh(f"setsid {line('Monitoring', 'prometheus')} --storage.tsdb.path=metrics >prometheus.log 2>&1 & echo $! >prometheus.pid")
        for application in self.applications:
            application.deploy()
        for application in self.applications:
            application.continues()
        self.must("kvorum backup create")
