"""kvorum init, install, cert and doctor. tests/docker/test_production.py runs the clusters that they describe."""
import json
import os
import re
from pathlib import Path

import pytest
import yaml
from cryptography import x509
from cryptography.hazmat.primitives.serialization import Encoding
from load import wait_until
from pki import Authority

KEYS = "[default]\naws_access_key_id = test-id\naws_secret_access_key = test/secret+\n"


def contents(directory: Path) -> dict[str, str]:
    return {str(path.relative_to(directory)): path.read_text() for path in directory.rglob("*") if path.is_file()}


def certificates(path: Path) -> list[x509.Certificate]:
    return x509.load_pem_x509_certificates(path.read_bytes())


def names(path: Path) -> set[str]:
    return {str(name.value) for name in certificates(path)[0].extensions.get_extension_for_class(x509.SubjectAlternativeName).value}


def test_each_host_gets_what_it_needs_and_no_more(run, tmp_path):
    (tmp_path / "keys").write_text(KEYS)
    printed = run("init Kafka1.Example.COM. 10.0.0.2,[2001:DB8:0::3] d e f g --dir prod/ --alt-names kafka.test "
                  "--bucket https://s3.test:9000/backups/shop --bucket-credentials keys")
    run("init --add h --dir prod")
    prod, files = tmp_path / "prod", contents(tmp_path / "prod")
    hosts = {"kafka1.example.com": "kafka1.example.com", "10.0.0.2": "10.0.0.2", "2001_db8__3": "2001:db8::3"} | {name: name for name in "defgh"}
    for number, (folder, host) in enumerate(hosts.items(), 1):
        assert names(prod / f"hosts/{folder}/node.pem") == {host, "kafka.test", f"kvorum:node:{number}"}
        settings = files[f"hosts/{folder}/server.properties"]
        assert "voters=1@kafka1.example.com:9093,2@10.0.0.2:9093,3@[2001:db8::3]:9093,4@d:9093,5@e:9093\n" in settings
        assert "bucket.name=backups\nrsm.config.key.prefix=shop/\n" in settings
        assert "aws.secret.access.key=test/secret+\n" in files[f"hosts/{folder}/bucket.properties"]
    assert {name for name in files if name.startswith("hosts/h/")} == {
        f"hosts/h/{name}" for name in ("node.pem", "ca.pem", "first-users", "bucket.properties", "server.properties", "docker-compose.yml")}
    for name, text in files.items():
        assert not re.search(r"@[A-Z_]+@", text), name
        assert not name.endswith((".yml", ".yaml")) or yaml.safe_load(text), name

    def holders(secret: str) -> set[str]:
        return {name for name, text in files.items() if secret in text}
    password = files["admin.password"].strip()
    assert holders(password) == {"admin.password", "admin.properties"} and password not in printed
    assert holders(files["monitoring/password"]) == {"monitoring/password"}
    assert holders(files["ca.key"].splitlines()[2]) == {"ca.key"}
    secrets = holders("PRIVATE KEY") | holders("storedkey") | holders("test/secret") | holders(password) | {"monitoring/password"}
    assert {name for name in files if (prod / name).stat().st_mode & 0o077 == 0} == secrets
    assert not [path for path in prod.rglob("*") if path.stat().st_mode & 0o022] and prod.stat().st_mode & 0o077 == 0
    assert f"password-file={prod}/admin.password" in run("profile ls")
    run("cert check --dir prod --files-only")


@pytest.mark.parametrize("hosts", ["kafka1", "10.0.0.1 10.0.0.2 10.0.0.3", "2001:db8::1 2001:db8::2 2001:db8::3"])
def test_a_node_accepts_its_settings_without_a_warning(run, tmp_path, hosts):
    run(f"init {hosts} --dir prod")
    run(f"install {min((tmp_path / 'prod/hosts').iterdir())} --to etc")
    settings = tmp_path / "etc/server.properties"
    settings.write_text(settings.read_text().replace("/etc/kvorum", "etc").replace("/var/lib/kvorum", "data"))
    assert "warning" not in run(f"server --config {settings} --check-config")
    (tmp_path / "etc/first-users").write_text("# nobody\n")
    assert "has no user" in run(f"server --config {settings} --check-config", 2)


@pytest.mark.parametrize(("words", "reason"), [
    ("a b", "odd number"), ("a b A.", "twice"), ("a:9092 b c", "without a user"), ("root@a b c", "without a user"), ("../a b c", "not a host"),
    ("10.0.0.256 b c", "not a host"), ("0.0.0.0", "not a host"), ("'a\nb'", "not a host"), (",", "each host"), ("localhost b c", "cannot reach"),
    ("a --bucket backups", "absolute path"), ("a --bucket https://id:hush@s3.test/b", "must be"), ("a --bucket s3://b", "--region"),
    ("a --bucket '/mnt/a b'", "Use only"), ("a --region r", "need --bucket"), ("a --image 'x y'", "image"), ("--add a", "no cluster.properties"),
    ("a --bucket s3://b --region r --bucket-credentials pasted", "must be ASCII"),
    ("a --bucket s3://b --region r --bucket-credentials two", "exactly one"), ("a --bucket /b --bucket-credentials one", "takes no")])
def test_bad_input_writes_nothing(run, tmp_path, words, reason):
    (tmp_path / "one").write_text(KEYS)
    (tmp_path / "two").write_text(KEYS * 2)
    (tmp_path / "pasted").write_text(KEYS.replace("= ", "=\N{NO-BREAK SPACE}"))
    text = run(f"init {words}", 2)
    assert reason in text and "hush" not in text
    assert sorted(os.listdir(tmp_path)) == ["one", "pasted", "two"]


def test_nothing_is_overwritten(run, tmp_path):
    run("init a b c --dir prod")
    (tmp_path / "other/hosts/c").mkdir(parents=True)
    (tmp_path / "other/hosts/c/server.properties").write_text("mine")
    (tmp_path / "half").mkdir()
    (tmp_path / "half/ca.key").write_text("mine")
    run("cert issue app --dir prod")
    Authority(tmp_path).node(2).pem.replace(tmp_path / "prod/hosts/b/node.pem")
    before = contents(tmp_path)
    for line, code, reason in [("init a b c --dir prod", 2, "already has a cluster"), ("init --add c --dir prod", 2, "twice"),
                               ("init a b c --dir other", 1, "already exists"), ("init a --dir half", 1, "cannot load"),
                               ("init a --dir elsewhere/prod", 1, "kvorum profile rm prod"), ("cert issue app --dir prod", 1, "already exists"),
                               ("cert issue ../app --dir prod", 2, "not a client's name"), ("cert renew --dir prod", 1, "another CA has issued"),
                               ("cert renew --drop-old-ca --dir prod", 1, "no earlier CA"), ("install prod --to etc", 2, "the CA's key")]:
        assert reason in run(line, code), line
    assert contents(tmp_path) == before


def test_install_keeps_edits_and_refuses_what_would_not_work(run, tmp_path):
    run("init a b c --dir prod")
    run("init a b c --dir other")
    folder, installed = tmp_path / "prod/hosts/a/server.properties", tmp_path / "etc/server.properties"
    original = folder.read_text()
    run("install prod/hosts/a --to etc")
    assert "another node" in run("install prod/hosts/b --to etc", 1)
    assert "previous stores" in run("install other/hosts/a --to etc", 1)
    folder.write_text("")
    assert "no node.id" in run("install prod/hosts/a --to etc", 1)
    folder.write_text(original + "broker.rack=1\n")
    assert run("install prod/hosts/a --to etc").endswith("at the node's next start.\n")
    installed.write_text(original + "broker.rack=2\n")
    run("cert renew --dir prod")
    run("install prod/hosts/a --to etc")
    assert installed.read_text().endswith("rack=2\n")
    assert certificates(tmp_path / "etc/node.pem") == certificates(folder.with_name("node.pem"))
    folder.write_text(original + "broker.rack=3\n")
    assert "both been edited" in run("install prod/hosts/a --to etc", 1)
    run("install prod/hosts/a --to etc --force")
    assert installed.read_text().endswith("rack=3\n") and installed.with_suffix(".properties.old").read_text().endswith("rack=2\n")


@pytest.mark.parametrize(("line", "reason"), [
    ("log.retention.hours=7d", "must be a whole number"), ("auto.create.topics.enable=no", "true or false"), ("log.cleanup.policy=keep", "policy"),
    ("log.retention.hours=${env:HOURS}", None), ("log.retention.hours = 24 \r", None), ("num.io.threads=64", None), ("zookeeper.session.timeout.ms=1", None)])
def test_install_refuses_a_value_that_would_stop_the_next_start(run, tmp_path, line, reason):
    run("init a --dir prod")
    run("install prod/hosts/a --to etc")
    before = contents(tmp_path / "etc")
    with (tmp_path / "prod/hosts/a/server.properties").open("a") as settings:
        print(line, file=settings)
    assert (reason or "next start") in run("install prod/hosts/a --to etc", 1 if reason else 0)
    assert (contents(tmp_path / "etc") == before) == bool(reason)


def test_the_remedy_for_the_folder_of_another_host_works(run, tmp_path):
    run("init a b c --dir prod")
    run("install prod/hosts/b --to etc")
    for path in tmp_path.glob(re.search(r"its data and (\S+)\. ", run("install prod/hosts/a --to etc", 1))[1]):
        path.unlink()
    assert "as node 1" in run("install prod/hosts/a --to etc")


@pytest.mark.parametrize("fault", ["expired", "no CA"])
def test_install_knows_the_host_when_its_certificates_do_not_work(run, tmp_path, fault):
    run("init a b c --dir prod")
    run("init s t u --dir stage")
    run("install prod/hosts/a --to etc")
    if fault == "expired":
        ca = Authority.load(tmp_path, tmp_path / "prod/ca.key", tmp_path / "prod/ca.pem")
        (tmp_path / "etc/node.pem").write_bytes(ca.issue("CN=a", ["a", "kvorum:node:1"], days=-1).pem.read_bytes())
    else:
        (tmp_path / "etc/ca.pem").unlink()
    before = contents(tmp_path / "etc")
    for folder in "prod/hosts/b", "stage/hosts/s":
        assert "another node" in run(f"install {folder} --to etc", 1)
    assert contents(tmp_path / "etc") == before
    run("install prod/hosts/a --to etc")


def test_install_keeps_earlier_copies_and_an_equal_link(run, tmp_path):
    run("init a --dir prod")
    etc, settings = tmp_path / "etc", tmp_path / "prod/hosts/a/server.properties"
    etc.mkdir()
    (etc / "server.properties").symlink_to(settings)
    for text in "first", "second":
        (etc / "node.pem").write_text(text)
        printed = run("install prod/hosts/a --to etc")
    assert "now node.pem.old.2." in printed
    assert [(etc / name).read_text() for name in ("node.pem.old", "node.pem.old.2")] == ["first", "second"]
    assert (etc / "server.properties").readlink() == settings


@pytest.mark.parametrize(("bucket", "warns"), [("/home/me/backups", True), ("/tmp", True), ("/homework", False)])
def test_init_warns_of_a_bucket_that_the_service_cannot_use(run, bucket, warns):
    assert ("only with Compose" in run(f"init a --dir prod --bucket {bucket}")) == warns


def test_install_loses_no_key_or_ca_that_was_put_on_the_host(run, tmp_path):
    run("init a b c --dir prod")
    folder, etc, install = tmp_path / "prod/hosts/a", tmp_path / "etc", "install prod/hosts/a --to etc"
    etc.mkdir()
    (etc / "node.pem").write_text("from before")
    (folder / "bucket.properties").write_text("first key")
    assert "as node 1 for the host a" in run(install)
    assert (etc / "node.pem.old").read_text() == "from before"

    trust = (etc / "ca.pem").read_text() + Authority(tmp_path, "CN=Clients").cert.read_text()
    (etc / "ca.pem").write_text(trust)
    (etc / "bucket.properties").write_text("second key")
    run("cert renew --dir prod")
    printed = run(install)
    assert "etc/ca.pem stays" in printed and "warning" not in printed
    assert [(etc / name).read_text() for name in ("ca.pem", "bucket.properties", "node.pem")] == [trust, "second key", (folder / "node.pem").read_text()]
    run("cert renew --new-ca --dir prod")
    assert "etc/ca.pem and the folder's have both been edited" in run(install, 1)
    run(f"{install} --force")
    assert (etc / "ca.pem.old").read_text() == trust and (etc / "bucket.properties").read_text() == "second key"

    (etc / "node.pem").write_text("half a file")
    (folder / "node.pem").chmod(0o644)
    assert "lets all users read" in run(install)
    assert (etc / "node.pem").read_text() == (folder / "node.pem").read_text()


@pytest.mark.parametrize("lost", ["ca.key", "hosts/a/node.pem"])
def test_an_interrupted_change_of_the_ca_is_not_taken_for_a_whole_one(run, tmp_path, lost):
    run("init a --dir prod")
    prod, drop = tmp_path / "prod", "cert renew --drop-old-ca --dir prod"
    before = contents(prod)
    run("cert renew --new-ca --dir prod")
    for name in lost, "hosts/a/node.pem":
        (prod / name).write_text(before[name])
    remedy = re.search("Run: kvorum (.*)", run(f"{drop} {'--force' * (lost == 'ca.key')}", 1))
    run(remedy[1])
    run(f"{drop} --force")
    assert len(certificates(prod / "ca.pem")) == 1 and (prod / "ca.pem").read_text() != before["ca.pem"]
    run("cert check --files-only --dir prod")


def test_the_files_of_any_ca_are_checked(run, tmp_path):
    ca = Authority(tmp_path)
    issuer = Authority(tmp_path, "CN=Issuing CA", ca)
    good = issuer.issue("CN=a", ["a"])
    assert "0 failed, 0 warnings" in run(f"cert check {good.pem} {ca.cert} a")
    assert "1 warning" in run(f"cert check {ca.issue('CN=a', ['a'], days=3).pem} {ca.cert}")
    for wrong, reason in [(Authority(tmp_path, "CN=Other").issue("CN=a", ["a"]).pem, "needs its CA"), (ca.issue("CN=a", ["b"]).pem, "lacks the name a"),
                          (good.write("alone", good.pem.read_bytes().removesuffix(issuer.cert.read_bytes())), "intermediate"),
                          (ca.issue("CN=a", ["a"], days=-1).pem, "has expired"), (good.write("half", good.pem.read_bytes()[:500]), "cannot load")]:
        assert reason in run(f"cert check {wrong} {ca.cert} a", 10)


@pytest.mark.parametrize("start", ["generated", "intermediate", "lost key", "expired"])
def test_a_host_can_install_each_step_of_a_change_of_the_ca(run, tmp_path, start):
    prod = tmp_path / "prod"
    if start in ("intermediate", "expired"):
        own = Authority(tmp_path, "CN=Ours", Authority(tmp_path))
        prod.mkdir()
        (prod / "ca.key").write_bytes(own.key.read_bytes())
        (prod / "ca.pem").write_bytes(own.cert.read_bytes())
    run("init a b c --dir prod")
    run("install prod/hosts/a --to etc")
    first = (prod / "ca.pem").read_text()
    if start == "lost key":
        (prod / "ca.key").unlink()
    if start == "expired":
        expired = Authority(tmp_path, "CN=Ours", days=-1, key=own.private_key).cert.read_bytes()
        (prod / "ca.pem").write_bytes(expired)
        assert "not valid now" in run("cert renew --dir prod", 1)
    for step in ["--new-ca", *[""] * (start == "lost key")]:
        run(f"cert renew {step} --dir prod")
        run(f"install prod/hosts/a --to etc {'--force' * (start == 'expired')}")
    if start == "expired":
        run("cert check --files-only --dir prod")
        return
    assert "old CA is still trusted" in run("cert check --files-only --dir prod")
    assert "not finished" in run("cert renew --new-ca --dir prod", 1)
    run("cert renew --drop-old-ca --force --dir prod")
    assert certificates(prod / "hosts/a/node.pem")[0] != certificates(tmp_path / "etc/node.pem")[0], "cert check must see who lacks this step"
    run("install prod/hosts/a --to etc")
    [last] = {text for name, text in contents(prod).items() if name.endswith("ca.pem")}
    assert last.count("BEGIN") == 1 and last != first
    assert last.replace("\n", " ").strip() + "\n" in (prod / "admin.properties").read_text()
    if start != "lost key":
        (tmp_path / "first.pem").write_text(first)
        run("cert check prod/hosts/b/node.pem first.pem b")


def init_with(run, prod: Path, signer: Authority, *more: Authority) -> str:
    prod.mkdir()
    (prod / "ca.key").write_bytes(signer.key.read_bytes())
    (prod / "ca.pem").write_bytes(b"".join(ca.certificate.public_bytes(Encoding.PEM) for ca in (signer, *more)))
    return run(f"init a --dir {prod.name}")


def test_a_ca_that_some_clients_refuse_gets_a_warning(run, tmp_path):
    root, stranger = Authority(tmp_path, "CN=Root"), Authority(tmp_path, "CN=For clients")
    issuer = Authority(tmp_path, "CN=Issuer", root)
    narrow = Authority(tmp_path, "CN=Narrow", root, extensions=[x509.NameConstraints([x509.DNSName("a")], None)])
    cases = {"whole": ((issuer, root), None), "rootless": ((issuer, stranger), "lacks the root"), "narrow": ((narrow, root), "name constraints")}
    for name, (cas, warning) in cases.items():
        for output in init_with(run, tmp_path / name, *cas), run(f"cert check --files-only --dir {name}"):
            assert re.findall("lacks the root|name constraints", output) == ([warning] if warning else [])
    assert "Safari" in run("cert renew --days 826 --dir whole") and "Safari" not in run("cert renew --days 825 --dir whole")


def test_kafkas_tools_get_each_ca_on_a_line_of_its_own(run, tmp_path):
    init_with(run, tmp_path / "prod", Authority(tmp_path), Authority(tmp_path, "CN=For clients"))
    assert r"-----END CERTIFICATE-----\n-----BEGIN CERTIFICATE-----" in (tmp_path / "prod/admin.properties").read_text()


@pytest.mark.parametrize("path_length", [None, 1])
def test_the_root_of_an_intermediate_ca_leaves_with_it(run, tmp_path, path_length):
    """If the root stayed, a leaked key of the intermediate CA would stay valid. With a path length of 1, that CA cannot sign the new
    one."""
    root, for_clients = Authority(tmp_path, "CN=Root", path_length=path_length), Authority(tmp_path, "CN=For clients")
    init_with(run, tmp_path / "prod", Authority(tmp_path, "CN=Issuer", root), root, for_clients)
    assert ("cannot sign the new one" in run("cert renew --new-ca --dir prod")) == (path_length == 1)
    if path_length is None:
        run("cert renew --drop-old-ca --force --dir prod")
        assert [ca.subject.rfc4514_string()[:12] for ca in certificates(tmp_path / "prod/ca.pem")] == ["CN=For clien", "CN=Kvorum CA"]


def results(sh, code: int = 10) -> dict[str, set[str]]:
    status, out, err = sh.run("kvorum doctor -o json --timeout 60s")
    assert status == code, out + err
    found: dict[str, set[str]] = {}
    for check in json.loads(out)["checks"]:
        assert check["result"] == "ok" or check["remedy"] or check["check"] == "health", check
        found.setdefault(check["result"], set()).add(check["check"])
    return found


def test_doctor_names_what_the_tutorials_cluster_lacks(new_shell):
    sh = new_shell(3, {"default.replication.factor": 3})
    missing = {"tls", "logins", "nodes", "acls", "metrics", "auto-create", "backups"}
    found = results(sh)
    assert found["failed"] == missing
    assert found["ok"] >= {"health", "voters", "replicas", "in-sync", "flush", "elections", "topics"}
    assert found["unknown"] >= {"zones", "disks", "clients", "alerts"} and "addresses" in found["warning"]

    sh.out("kvorum topic create weak -c flush.messages=100 --timeout 60s")
    sh.out("kvorum topic create alone -r 1 --timeout 60s")
    sh.out("kvorum config set broker all min.insync.replicas=1 --timeout 60s")
    sh.cluster.broker(3).kill()
    found = results(sh)
    assert found["failed"] >= missing | {"health", "topics", "in-sync"}
    assert not found["ok"] & {"flush", "elections", "replicas"}, "node 3 has not told its settings"
    text = sh.run("kvorum doctor --timeout 60s")[1]
    assert "fewer than three replicas: alone" in text and re.search("records can be lost: .*weak", text)
    assert re.search("node 3 did not show whether all listeners use TLS\n.*when all nodes respond", text)

    for node in 1, 2:
        sh.cluster.broker(node).kill()
    sh.cluster.broker(1).start()
    text = wait_until("the lone node responds", lambda: sh.run("kvorum doctor --timeout 2s")[1])
    assert "no node has current metadata" in text and not re.search("^ok ", text, re.MULTILINE)
