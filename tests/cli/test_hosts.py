"""kvorum init --add and --remove, and the votes that follow a change of nodes. tests/life runs such clusters."""
import hashlib
import hmac
import json
import re
import shutil
import signal
import subprocess
from base64 import b64decode

import pytest
import yaml
from growth import Command, admin, is_healthy, new_node
from load import wait_until
from remedies import advised
from test_setup import contents

COMBINED = {"process.roles": "broker,controller"}


def values(prod, key):
    """Returns the key's value for each host, or None for a host that lacks the key."""
    texts = {path.parent.name: path.read_text() for path in prod.glob("hosts/*/server.properties")}
    return {host: (re.findall(rf"^{key}=(.*)", text, re.MULTILINE) or [None])[-1] for host, text in texts.items()}


def voters(prod):
    [listed] = set(values(prod, "controller.quorum.voters").values())
    return listed.replace(":9093", "")


def append(prod, hosts, text):
    for host in hosts:
        with (prod / f"hosts/{host}/server.properties").open("a") as settings:
            settings.write(text)


def test_the_lists_follow_the_hosts(run, tmp_path):
    prod = tmp_path / "prod"
    run("init a --dir prod")
    for change, listed, hosts, replicas, last in [
            ("--add b", "1@a", "ab", None, "rebalance"), ("--add c", "1@a,2@b,3@c", "abc", "3", "rebalance"),
            ("--add d", "1@a,2@b,3@c", "abcd", "3", "rebalance"), ("--add e --remove b", "1@a,3@c,4@d", "acde", "3", "node remove 2"),
            ("--add b --remove a,c", "4@d,5@e,2@b", "bde", "3", "node remove 1 3")]:
        assert run(f"init {change} --dir prod").splitlines()[-1] == f"  kvorum {last} --profile prod"
        assert voters(prod) == listed and values(prod, "default.replication.factor") == dict.fromkeys(hosts, replicas)
        addresses = ",".join(f"{host}:9092" for host in hosts)
        for name in "prod/admin.properties", "prod/client/java.properties", "prod/client/kafkajs.js", ".config/kvorum/profiles/prod.properties":
            assert re.search(f'[="]{addresses}["\n]', (tmp_path / name).read_text()), name
        assert {path.stem for path in prod.glob("monitoring/targets/*")} == {path.parent.name for path in prod.glob("hosts/*/first-users")} == set(hosts)
        run("cert check --dir prod --files-only")
    assert values(prod, "node.id") == {"b": "2", "d": "4", "e": "5"}
    assert {path.name for path in prod.glob("removed/*")} == set("abc")
    assert (prod / "admin.properties").stat().st_mode & 0o077 == 0


def test_edits_stay_and_reach_a_new_host(run, tmp_path):
    prod = tmp_path / "prod"
    run("init a b c --dir prod")
    append(prod, "abc", "# ours\nlog.retention.hours = 24\nsuper.users=User:admin;\\\n  User:ops\n")
    append(prod, "bc", "auto.create.topics.enable=true\n")
    for host in "abc":
        append(prod, host, f"broker.rack=zone-{host}\nnum.io.threads={ord(host)}")
        compose = prod / f"hosts/{host}/docker-compose.yml"
        compose.write_text(compose.read_text().replace("kvorum:latest", "kvorum:next"))
    windows = prod / "hosts/c/server.properties"
    windows.write_bytes(windows.read_bytes().replace(b"voters=1@a:9093,", b"voters : 1@a:9093,\\\n   ").replace(b"\n", b"\r\n"))
    windows.chmod(0o600)
    mine = {"java.properties": "bootstrap.servers=balancer:9092\n", "kafkajs.js": 'brokers: ["a:9092", "b:9092"]\n'}
    for name, text in mine.items():
        (prod / "client" / name).write_text(text)
    before = (prod / "hosts/a/server.properties").read_text()

    printed = run("init --add d --remove b --dir prod")
    assert set(re.search(r"what differs between hosts: (.*)\.", printed)[1].split(", ")) == {"broker.rack", "num.io.threads", "auto.create.topics.enable"}
    assert "without a restart: a, c.\n" in printed
    assert (prod / "hosts/a/server.properties").read_text() == before.replace("2@b:9093,3@c", "3@c:9093,4@d")
    assert b"\r\ncontroller.quorum.voters=1@a:9093,3@c:9093,4@d:9093\r\nlog.dirs" in windows.read_bytes() and windows.stat().st_mode & 0o077 == 0
    new = (prod / "hosts/d/server.properties").read_text()
    assert new.startswith("# Node 4, on d.") and "# ours\nlog.retention.hours = 24\nsuper.users=User:admin;\\\n  User:ops\n" in new
    assert [values(prod, key)["d"] for key in ("node.id", "broker.rack", "num.io.threads")] == ["4", None, None] and "CLIENT://d:9092" in new
    assert "kvorum:next" in (prod / "hosts/d/docker-compose.yml").read_text()
    assert {name: (prod / "client" / name).read_text() for name in mine} == mine


def test_what_a_new_host_lacks_is_named(run, tmp_path):
    prod = tmp_path / "prod"
    run("init a b c --dir prod")
    assert "carried over" not in run("init --add d --dir prod")
    for host in "abcd":
        compose = prod / f"hosts/{host}/docker-compose.yml"
        compose.write_text(compose.read_text().replace("- data:", "- /mnt/data:") + "\n" * (host == "c"))
        for name in ".env", "docker-compose.override.yml", "public.p12", "server.properties~":
            (prod / "hosts" / host / name).write_text("")
    (prod / "hosts/b/b.keytab").write_text("")
    (prod / "client/kafkajs.js").write_text('brokers: ["a:9092", "b:9092"]\n')
    printed = run("init --add e --remove b --dir prod")
    assert set(re.search(r"carried over from the other folders: (.*)\.\n", printed)[1].split(", ")) == {
        "docker-compose.yml", ".env", "docker-compose.override.yml", "public.p12", "b.keytab"}
    assert "Update the list of hosts yourself in: client/kafkajs.js.\n" in printed


def test_a_new_host_gets_the_ports_of_the_others(run, tmp_path):
    prod, profile = tmp_path / "prod", tmp_path / ".config/kvorum/profiles/prod.properties"
    run("init a b c --dir prod")
    for path in *prod.glob("hosts/*/server.properties"), *prod.glob("client/*.*js"), *prod.glob("client/*.properties"), prod / "admin.properties":
        path.write_text(re.sub(r":(909[23]|8080)", r":1\1", path.read_text()))
    printed = run("init --add d --remove b --dir prod")
    assert "a:19092,c:19092,d:19092" in printed and "yourself in: the profile prod.\n" in printed and "what differs" not in printed
    assert set(values(prod, "controller.quorum.voters").values()) == {"1@a:19093,3@c:19093,4@d:19093"}
    assert values(prod, "advertised.listeners")["d"] == "CLIENT://d:19092,CONTROLLER://d:19093"
    assert "=a:19092,c:19092,d:19092\n" in (prod / "client/java.properties").read_text() and "b:9092" in profile.read_text()
    assert '"d:18080"' in (prod / "monitoring/targets/d.yml").read_text()


def accepts(path, password):
    """Whether the file's two verifiers of admin are for this password."""
    def stored_key(digest, salt):
        salted = hashlib.pbkdf2_hmac(digest, password.encode(), b64decode(salt), 4096)
        return hashlib.new(digest, hmac.digest(salted, b"Client Key", digest)).digest()

    found = re.findall(r"SHA-(\d+)=\[name=admin,iterations=4096,salt=(.*?),storedkey=(.*?),", path.read_text())
    return [stored_key(f"sha{bits}", salt) == b64decode(key) for bits, salt, key in found] == [True, True]


@pytest.mark.parametrize("command", ["init --add", "init --add d", "cert renew"])
def test_the_folders_follow_the_password_of_admin(run, tmp_path, command):
    prod, own = tmp_path / "prod", "SCRAM-SHA-256=[name=ops,password=secret]\n"
    run("init a b c --dir prod")
    (prod / "hosts/a/first-users").write_text((prod / "hosts/a/first-users").read_text() + own)
    (prod / "admin.password").write_text("second\r\n")
    run(f"{command} --dir prod")
    assert all(accepts(folder / "first-users", "second") for folder in prod.glob("hosts/*"))
    assert own in (prod / "hosts/a/first-users").read_text()
    (prod / "hosts/b/first-users").unlink()
    assert "without a restart: b.\n" in run("init --add --dir prod") and accepts(prod / "hosts/b/first-users", "second")

    (prod / "admin.password").write_text("")
    assert run("init --add --dir prod", 1).count("admin.password") == 1
    (prod / "admin.password").unlink()
    run("init --add e --dir prod")
    assert all(accepts(folder / "first-users", "second") for folder in prod.glob("hosts/*"))


def test_a_host_is_replaced_without_the_key_of_the_ca(run, tmp_path):
    prod = tmp_path / "prod"
    run("init a b c --dir prod")
    (prod / "ca.key").rename(tmp_path / "ca.key")
    printed = run("init --add d --remove b --dir prod")
    assert "If your own CA issues" in printed and "Git clone" in printed
    assert {path.name for path in prod.glob("hosts/d/*")} == {"ca.pem", "docker-compose.yml", "first-users", "server.properties"}
    assert "node.pem" in run("install prod/hosts/d --to etc", 1)
    assert "Put a node.pem from your CA" in run("cert check --dir prod --files-only", 10)
    (tmp_path / "ca.key").rename(prod / "ca.key")
    run("cert renew --dir prod")
    run("install prod/hosts/d --to etc")


def test_keys_that_git_leaves_behind_keep_no_host(run, tmp_path):
    prod = tmp_path / "prod"
    run("init a b c --dir prod")
    run("init --add d --remove b --dir prod")
    shutil.copytree(prod / "removed/b", prod / "hosts/b", ignore=lambda _, names: set(names) - {"node.pem", "first-users"})
    run("init --add e --dir prod")
    assert "=a:9092,c:9092,d:9092,e:9092\n" in (prod / "client/java.properties").read_text()


def test_a_new_list_reaches_a_file_that_was_edited_on_the_host(run, tmp_path):
    installed = tmp_path / "etc/server.properties"
    run("init a b c --dir prod")
    run("install prod/hosts/a --to etc")
    installed.write_text(installed.read_text() + "broker.rack=here\n")
    run("init --add d --remove b --dir prod")
    for _ in range(2):
        run("install prod/hosts/a --to etc")
        assert installed.read_text() == (tmp_path / "prod/hosts/a/server.properties").read_text() + "broker.rack=here\n"
    installed.write_text(installed.read_text().replace("3@c", "3@private"))
    run("init --add e --remove d --dir prod")
    assert "both been edited" in run("install prod/hosts/a --to etc", 1)


def test_the_files_of_the_previous_release_are_repaired(run, tmp_path):
    """The previous release listed the first hosts for ever, gave added hosts no first users, and called every cluster kvorum."""
    prod = tmp_path / "prod"
    run("init a b c --dir prod")
    run("init --add d --dir prod")
    shutil.rmtree(prod / "hosts/b")
    (prod / "hosts/d/first-users").unlink()
    for path in prod / "hosts/d/server.properties", *prod.glob("monitoring/targets/*"):
        path.write_text(re.sub("kvorum.initial.users.*\n", "", path.read_text()).replace('"prod"', "kvorum"))
    run("init --remove b --dir prod")
    assert voters(prod) == "1@a,3@c,4@d" and all(values(prod, "kvorum.initial.users.file").values())
    assert (prod / "hosts/d/first-users").read_text() == (prod / "hosts/a/first-users").read_text()
    run("init --add e --dir prod")
    assert [yaml.safe_load(path.read_text())[0]["labels"] for path in prod.glob("monitoring/targets/*")] == [{"env": "kvorum"}] * 4


@pytest.mark.parametrize(("words", "reason"), [
    ("--remove x", "not a host in"), ("--remove a,b,c", "no present host would stay"), ("--add d e f --remove a,b,c", "no present host would stay"),
    ("--add b --remove b", "under the same name"), ("--remove a b", "by commas"), ("--remove ,", "give --remove"), ("--add d d", "twice"),
    ("--remove b", "fewer than three hosts"), ("--add d --remove b --dry-run", None)])
def test_a_refused_change_writes_nothing(run, tmp_path, words, reason):
    run("init a b c --dir prod")
    before = contents(tmp_path)
    assert (reason or "would remove b") in run(f"init {words} --dir prod", 2 if reason else 0)
    assert contents(tmp_path) == before


def test_the_profile_of_another_cluster_stays(run, tmp_path):
    run("init a b c --dir one/prod")
    run("profile rm prod")
    run("init a b c --dir two/prod")
    before = contents(tmp_path / ".config")
    assert "--command-config one/prod/admin.properties" in run("init --add d --dir one/prod")
    assert contents(tmp_path / ".config") == before


def test_each_cluster_has_its_own_label_and_job(run, tmp_path):
    for name in "prod", "2027", "it's: on":
        run(f'init a --dir "{name}"')
        [job] = yaml.safe_load((tmp_path / name / "monitoring/prometheus.yml").read_text())["scrape_configs"]
        assert job["job_name"] == f"kvorum-{name}" and job["relabel_configs"] == [{"target_label": "job", "replacement": "kafka-broker"}]
        assert yaml.safe_load((tmp_path / name / "monitoring/targets/a.yml").read_text())[0]["labels"] == {"env": name}


def test_git_gets_no_secret(run, tmp_path):
    prod = tmp_path / "prod"
    (tmp_path / "keys").write_text("aws_access_key_id = id\naws_secret_access_key = secret\n")
    for line in ("init a b c --bucket s3://b --region r --bucket-credentials keys", "init --add d --remove b", "cert issue app", "cert renew --new-ca"):
        run(f"{line} --dir prod")
    (prod / "shop.password").write_text("x")
    added = subprocess.check_output("git init -q && git add . && git ls-files", shell=True, cwd=prod, text=True, env={"HOME": str(tmp_path)}).split()
    assert {"access.yaml", "cluster.properties", "hosts/a/server.properties", "client/ca.pem"} <= set(added) and "shop.password" not in added
    assert [name for name in added if (prod / name).stat().st_mode & 0o077 == 0] == []


def test_an_existing_gitignore_gets_a_warning(run, tmp_path):
    (tmp_path / ".gitignore").write_text("*.o\n")
    assert "Do not commit the keys" in run("init a --dir .") and (tmp_path / ".gitignore").read_text() == "*.o\n"


@pytest.mark.parametrize(("hosts", "warns"), [("2001:db8::1", True), ("10.0.0.1", False)])
def test_init_advises_names_for_ipv6(run, hosts, warns):
    assert ("give the hosts names" in run(f"init {hosts} --dir prod")) == warns


def test_the_overview_fits_on_a_screen_and_names_every_noun(run):
    overview = run("--help")
    assert len(overview.splitlines()) <= 24 and max(map(len, overview.splitlines())) <= 80
    assert overview.index("init") < overview.index("doctor") < overview.index("backup")
    nouns = set(re.findall(r"^  (\w+)", run("help").split("\n\n", 2)[2], re.MULTILINE))
    assert len(nouns) > 25 and nouns <= set(overview.split())


def join(cluster, **settings):
    node = new_node(cluster, COMBINED | {"controller.quorum.voters": ",".join(cluster.voters().split(",")[:3])} | settings)
    node.start()
    return node


def quorum(cluster):
    return [node["node_id"] for node in admin(cluster, "status", None)["node_list"] if node["voter"]]


def weakness(cluster):
    return [warning for warning in admin(cluster, "status", None)["warnings"] if "vote" in warning]


def test_votes_follow_the_nodes(new_shell):
    sh = new_shell(1, {"broker.rack": "a"})
    cluster = sh.cluster
    sh.out("kvorum topic create t -p 2")
    second = join(cluster, **{"broker.rack": "b"})
    wait_until("two nodes", lambda: is_healthy(cluster, 2))
    assert weakness(cluster) == []
    join(cluster, **{"broker.rack": "c"})
    wait_until("three nodes", lambda: is_healthy(cluster, 3))
    [warning] = weakness(cluster)
    assert advised(warning, "quorum add") == "kvorum quorum add 2 3"
    assert admin(cluster, "rebalance t --dry-run")["steps"] == []
    advice = sh.run("kvorum rebalance --yes --timeout 60s")[2].splitlines()[-1]
    sh.out(advised(advice, "topic alter") + " --yes --timeout 60s")
    assert quorum(cluster) == [1, 2, 3]

    # A node without the controller role cannot vote, and the lost voter's successor must come from the same zone.
    for settings in {"process.roles": "broker", "broker.rack": "b"}, {"broker.rack": "a"}, {"broker.rack": "b"}:
        join(cluster, **settings)
    wait_until("six nodes", lambda: is_healthy(cluster, 6))
    assert weakness(cluster) == [] and admin(cluster, "rebalance --dry-run")["steps"] == []
    second.kill()
    wait_until("the loss", lambda: admin(cluster, "status", None)["node_list"][1]["fenced"])
    assert weakness(cluster) == []
    assert [(step["action"], step["node_id"]) for step in admin(cluster, "node remove 2 --yes")["steps"]] == [
        ("cordon", 2), ("add_voter", 6), ("remove_voter", 2), ("unregister", 2)]
    wait_until("five nodes", lambda: is_healthy(cluster, 5))
    assert quorum(cluster) == [1, 3, 6] and weakness(cluster) == []
    [lists] = [check for check in json.loads(sh.run("kvorum doctor -o json --timeout 60s")[1])["checks"] if check["check"] == "lists"]
    assert lists["result"] == "warning" and "names a node that has left, on nodes 3, 4, 5, 6" in str(lists)

    # One successor for two removed voters would leave an even number of voters.
    assert "add_voter" not in str(admin(cluster, "node remove 1 3 --dry-run")["steps"])
    with Command(cluster, "node remove 1") as command:
        command.until("stop_node")
        assert weakness(cluster) == []
        cluster.broker(1).kill(signal.SIGTERM)
        command.finish()
    wait_until("four nodes", lambda: is_healthy(cluster, 4))
    assert quorum(cluster) == [3, 5, 6]
    assert "Two voters survive no failure" in sh.run("kvorum node remove 3 --dry-run --timeout 60s")[2].splitlines()[-1]
