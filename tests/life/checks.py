"""What must hold after each procedure."""
import json
import random
import re
import shutil
import time
from pathlib import Path

import yaml
from estate import (
    AGES_H,
    LOGIN,
    PARTITIONS,
    PATIENCE_S,
    Estate,
    install,
    retention_of,
    set_retention,
    wait,
)
from hosts import Host, site
from load import wait_until
from procedures import node_id
from programs import ROOT

RULES = [rule for group in yaml.safe_load((ROOT / "deploy/monitoring/rules.yml").read_text())["groups"] for rule in group["rules"] if "alert" in rule]
# These alerts count the events of the last minutes, and the test packs a year's failures into that time.
OF_THE_PAST = {rule["alert"] for rule in RULES if re.search(r"increase\(|rate\(|avg_over_time", rule["expr"])}


def write_aged_records(e: Estate, *ages: int) -> None:
    for age in ages:
        new = [f"aged-{age}-{time.time_ns()}-{partition}" for partition in range(PARTITIONS)]
        lines = "".join(json.dumps({"value": value, "partition": partition, "timestamp": int((time.time() - age * 3600) * 1000)}) + "\n"
                        for partition, value in enumerate(new))
        result = e.operator.run(f"kvorum produce aged-{age} --input jsonl --keep-partition --keep-timestamp {LOGIN}", input=lines, stdin=None)
        assert result.returncode == 0, result.stderr
        e.aged[age].update(new)


def read(e: Estate, *topics: str) -> set[str]:
    return set(e.operator.sh(f"kvorum consume {' '.join(topics)} -e {LOGIN}").split())


def stores(host: Host, ages: list[int]) -> bool:
    return host.run("cat " + " ".join(f"/var/lib/kvorum/aged-{age}-?/*.log" for age in ages) + " | grep -q aged-").returncode == 0


def check_pause(e: Estate) -> None:
    """Retention pauses for a day after a restore. The test cannot wait for that, so it goes on with new topics."""
    topics = [f"aged-{age}" for age in AGES_H]
    write_aged_records(e, max(AGES_H))
    time.sleep(5)  # several checks of the retention
    missing = set().union(*e.aged.values()) - read(e, *topics)
    assert not missing, f"{len(missing)} records are missing after the restore, such as {min(missing)}"
    e.must(f"kvorum topic rm {' '.join(topics)} --purge --yes")
    e.must(f"kvorum topic create {' '.join(topics)} --partitions {PARTITIONS}")
    e.aged, e.just_restored = {age: set() for age in AGES_H}, False


def records(e: Estate, rng: random.Random) -> None:
    """Checks that expired records leave every broker whose own config file says so, whatever the other files say, and that all other
    records stay."""
    if e.just_restored:
        check_pause(e)
    expired = [age for age in AGES_H if age > e.retention_h]
    write_aged_records(e, max(set(AGES_H) - set(expired)), min(expired))
    for host in e.hosts:
        wait(f"{host.name} to delete the records that are older than {e.retention_h} h",
             lambda host=host: retention_of(host) != e.retention_h or not stores(host, expired))
    if differing := [host for host in e.hosts if retention_of(host) != e.retention_h]:
        wait("status to warn of the retention", lambda: "log.retention" in str(e.ask("status")["warnings"]))
    for host in differing:
        set_retention(host.installed() / "server.properties", e.retention_h)
        e.restart(host)
    gone = set().union(*(e.aged[age] for age in expired))
    for age in expired:
        e.aged[age].clear()
    promised = set().union(*(application.values("acked") for application in e.applications), *e.aged.values())
    topics = *(application.topic for application in e.applications), *(f"aged-{age}" for age in AGES_H)
    found = wait_until("expired records to be unreadable", lambda: read(e, *topics), PATIENCE_S, 1, gone.isdisjoint)
    assert promised <= found, f"{len(promised - found)} of {len(promised)} records are missing, such as {min(promised - found)}"


def wait_alerts(e: Estate, hosts: list[Host], expected: set[str]) -> None:
    wait("Prometheus to scrape exactly the running hosts", lambda: e.scraped() == {host.name for host in hosts})
    wait_until(f"exactly the alerts {expected}", lambda: e.alerts() - OF_THE_PAST, PATIENCE_S, 0.5, expected.__eq__)


def findings(e: Estate) -> dict[str, str]:
    return {check["check"]: str(check) for check in e.ask("doctor")["checks"] if check["result"] in ("failed", "warning")}


def reports(e: Estate, rng: random.Random) -> None:
    """Checks that nothing is reported as wrong, except that a single host is no production cluster."""
    def summary() -> tuple[str, int, list[str]]:
        status = e.ask("status")
        return status["verdict"], len(status["node_list"]), status["problems"] + status["warnings"]

    wait_until("status to be healthy without a warning", summary, PATIENCE_S, 0.5, ("healthy", len(e.hosts), []).__eq__)
    found = findings(e)
    assert set(found) == ({"voters", "replicas", "topics"} if len(e.hosts) == 1 else set()), found
    wait_alerts(e, e.hosts, set())


def failure(e: Estate, rng: random.Random) -> None:
    """Kills one host, and one that `node can-stop` objects to if there is any."""
    for application in e.applications:
        application.continues()
    if len(e.hosts) < 3:
        return
    needed = [host for host in e.hosts if e.operator.run(f"kvorum node can-stop {node_id(host)} --wait --profile prod --timeout 20s").returncode]
    victim = rng.choice(needed or [*e.hosts, e.host(e.ask("status")["controller_id"])])
    print("killing", victim.name)
    victim.kill()
    try:
        for application in e.applications:
            application.continues()
        write_aged_records(e, min(AGES_H))
        status = e.ask("status")
        assert status["verdict"] == "degraded", status
        assert [node["node_id"] for node in status["node_list"] if node["state"] != "running"] == [node_id(victim)], status
        assert "health" in findings(e)
        wait_alerts(e, [host for host in e.hosts if host is not victim], {"KvorumNodeDown", "KvorumUnderReplicated"})
    finally:
        victim.sh("sudo systemctl enable --now kvorum")
        e.wait_healthy()
    assert not needed, f"the cluster cannot do without {[host.name for host in needed]}"


def rehearse(e: Estate, directory: Path) -> None:
    """Other machines with the present names form a cluster from the folders, and the profile logs in."""
    directory.mkdir()
    with site(directory, Host, [node_id(host) for host in e.hosts]) as (operator, hosts):
        shutil.copy(e.operator.home.parent / "bin/kvorum", directory / "bin")
        operator.env["HOME"] = str(e.operator.home)
        for host in hosts:
            install(host, e.prod)
        operator.sh("kvorum health --wait --timeout 60s --profile prod")
        wait("all nodes of the rehearsal", lambda: f"{len(hosts)} of {len(hosts)} nodes up" in operator.run(f"kvorum status {LOGIN}").stdout)
        assert f"quorum {min(len(hosts), 3)}/" in operator.sh(f"kvorum status {LOGIN}")
    shutil.rmtree(directory)


def files(e: Estate, rng: random.Random) -> None:
    """Checks that the hosts' folders would work for a restore. The rehearsal is repeated only when more than a retention or a certificate
    has changed."""
    folders = {path: re.sub(b"log.retention.*\n", b"", path.read_bytes()) for path in e.prod.glob("hosts/*/*") if path.name != "node.pem"}
    if folders != e.rehearsed:
        rehearse(e, e.operator.home.parent / f"rehearsal-{time.time_ns()}")
        e.rehearsed = folders
    names = {host.name for host in e.hosts}
    assert {path.name for path in e.prod.glob("hosts/*")} == {path.stem for path in e.prod.glob("monitoring/targets/*")} == names
    lists = {path.name: set(re.findall(r"(kafka\d+):9092", path.read_text()))
             for path in (*e.prod.glob("client/*"), e.prod / "admin.properties", e.operator.home / ".config/kvorum/profiles/prod.properties")}
    assert all(lists[name] for name in ("java.properties", "librdkafka.properties", "kafkajs.js", "admin.properties", "prod.properties"))
    assert not {name: listed for name, listed in lists.items() if listed and listed != names}


CHECKS = [records, reports, files, failure]
