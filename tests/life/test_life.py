"""A cluster goes through the manual's procedures in a seeded order, and is checked after each."""
import os
import random
import re
import shutil
import time

import procedures as p
import pytest
from checks import CHECKS
from estate import MANUAL, RETENTIONS_H, Estate, line, wait
from hosts import Host, site
from load import Failure
from needs import need, need_node
from programs import ROOT
from releases import PREVIOUS, binary_of

pytestmark = [pytest.mark.skipif(os.geteuid() != 0, reason="hosts with their own users need root"), pytest.mark.timeout(2400)]

NEW_HOSTS = {p.grow: 2, p.add: 1, p.replace_by_the_manual: 1, p.replace_by_advice: 1}


def plan(rng, hosts, length, upgrades, falls_behind):
    """Draws the order of the procedures. The previous release runs only procedures that it supports, and finalizing comes at any time after
    the upgrade."""
    steps, retention = [], RETENTIONS_H.index(168)
    if upgrades:
        steps = [*rng.sample([p.renew, p.restart, *[p.replace_under_its_name] * (hosts > 1)], rng.randint(0, 1)), p.upgrade]
    finalize_at = rng.randrange(len(steps), length) if upgrades else None
    while len(steps) < length:
        choices = [p.renew, p.restart, p.restore, p.change_password, *[p.shorten] * 2 * (retention > 0), *[p.lengthen] * 2 * (retention < len(RETENTIONS_H) - 1)]
        choices += [p.grow] * 8 if hosts == 1 else [p.replace_under_its_name, *[p.replace_by_the_manual, p.replace_by_advice] * 2]
        choices += [p.add] * 2 * (1 < hosts < 5) + [p.retire] * 4 * (hosts > 3)
        step = p.finalize if len(steps) == finalize_at else rng.choice(choices)
        hosts += {p.grow: 2, p.add: 1, p.retire: -1}.get(step, 0)
        retention += {p.shorten: -1, p.lengthen: 1}.get(step, 0)
        steps.append(step)
    return steps + [p.restart_behind] * (falls_behind and hosts > 1)


def check(e, rng, after):
    """Runs all checks, because one fault may hide another."""
    failures = []
    for each in CHECKS:
        began = time.monotonic()
        try:
            each(e, rng)
        except (AssertionError, Failure) as failure:
            failures.append(f"{each.__name__}: {failure}")
        print(f"checked {each.__name__} in {time.monotonic() - began:.1f} s")
    assert not failures, f"after {after}:\n" + "\n\n".join(failures)


def live(directory, rng, hosts, steps, company_ca):
    need("tests/clients/kafkajs/setup")
    need_node()
    with site(directory, Host, hosts + sum(NEW_HOSTS.get(step, 0) for step in steps)) as (operator, machines):
        e = Estate(operator, machines)
        if p.upgrade in steps:
            p.put_binary(e, binary_of(PREVIOUS))
        e.set_up(hosts, company_ca)
        for done, step in enumerate(steps, 1):
            print("==", step.__name__)
            step(e, rng)
            check(e, rng, ", ".join(step.__name__ for step in steps[:done]))
    return f"from {hosts}: " + ", ".join(step.__name__ for step in steps)


def test_a_life(seed, tmp_path, note):
    rng = random.Random(seed)
    hosts = rng.choice([1, 3, 3])
    note(live(tmp_path, rng, hosts, plan(rng, hosts, 8, seed % 4 == 0, seed % 3 == 0), seed % 2 == 1))


@pytest.mark.smoke
def test_a_short_life(tmp_path, note):
    note(live(tmp_path, random.Random(1), 1, [p.grow, p.change_password, p.replace_by_the_manual], True))


def test_a_lost_directory_is_replaced(tmp_path):
    need("tests/clients/kafkajs/setup")
    need_node()
    heading = "If `prod` is lost"
    forget, init, keep_old_ca, new_ca, renew, drop_old_ca, set_password, apply = MANUAL[heading]
    page = (ROOT / "deploy/docs/maintenance.md").read_text()
    with site(tmp_path, Host, 3) as (operator, machines):
        e = Estate(operator, machines)
        e.set_up(3)
        shutil.rmtree(e.prod)
        operator.sh(f"{forget}; {init}")
        for host in e.hosts:
            for name in "server.properties", "node.pem", "ca.pem":
                shutil.copy(host.home / "kvorum" / name, e.prod / "hosts" / host.name)
        operator.sh(f"{keep_old_ca}; {new_ca}")
        e.install()
        wait("the nodes to load the new CA", lambda: all("event=certificate_reloaded" in host.log() for host in e.hosts))
        for application in e.applications:
            application.stop()
            application.deploy()
        for command in renew, drop_old_ca:
            e.must(command)
            e.install()
            wait("the hosts to serve their folders", lambda: operator.run(line("Renewing certificates", "check")).returncode == 0)

        settings = e.prod / "hosts/kafka1/server.properties"
        before = settings.read_text()
        plain = re.search(r"```properties\n(.*?) *```", page, re.DOTALL)[1].replace("PASSWORD", (e.prod / "admin.password").read_text().strip())
        settings.write_text(before + plain)
        e.install(e.hosts[0])
        e.hosts[0].sh("sudo systemctl restart kvorum")
        wait("the new password", lambda: operator.run(set_password).returncode == 0)
        settings.write_text(before)
        e.install(e.hosts[0])
        e.restart(e.hosts[0])
        e.must(apply)
        assert "\n0 failed, 0 warnings" in e.must("kvorum doctor")
        for application in e.applications:
            application.continues()

        described = e.prod / "cluster.properties"  # as in a copy from before the last host was added
        described.write_text(described.read_text().replace(",kafka3", "").replace("voters=3", "voters=1"))
        (e.prod / "hosts/kafka2/node.pem").unlink()
        found = operator.run("kvorum doctor --profile prod").stdout
        assert "node 3 is in the cluster, but not in" in found and "the folder of kafka2 lacks node.pem" in found
