"""Kerberos against MIT's KDC: the exchange, keytabs, settings, the admin command, and real clients through a leader kill."""
import base64
import contextlib
import json
import os
import select
import shutil
import subprocess
import time
import urllib.error
import urllib.request
from pathlib import Path

import pytest
import wire
from brokers import Cluster, free_ports
from kdc import MODULE, MUTUAL, PARTNER, REALM, SERVICE, Initiator, Kdc, KerberosLogin
from layouts import LAYOUTS
from login import AUTHENTICATE, PLAIN_MODULE, Refused, is_served
from programs import BUILD, KVORUM, ROOT, check_config, kvorum
from secured import wait_for

pytestmark = pytest.mark.xdist_group(__name__)

USAGE, UNAUTHORIZED = 2, 5
ADMIN, ALICE, BOB = (f"{name}@{REALM}" for name in ("admin/ops", "alice", "bob"))
JAAS = "listener.name.client.gssapi.sasl.jaas.config"
RULES = "sasl.kerberos.principal.to.local.rules"
ACLS = {"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users": "User:admin"}
SESSION_MS = 3000


@pytest.fixture(scope="module")
def kdc(tmp_path_factory):
    with Kdc(tmp_path_factory.mktemp("kdc")) as kdc, pytest.MonkeyPatch.context() as patch:
        for name, value in kdc.variables.items():
            patch.setenv(name, value)
        yield kdc


def start(create, settings, nodes=1, protocol="SASL_PLAINTEXT"):
    """Both client listeners have Kerberos, and sessions on OPEN are short. Brokers advertise the host of their principal."""
    cluster = create(start=False, nodes=nodes, protocol=protocol, settings=settings)
    for b in cluster.brokers:
        cluster.configure(b, {"advertised.listeners": f"CLIENT://localhost:{b.port},OPEN://localhost:{b.open_port}",
                              "listener.security.protocol.map": f"CLIENT:{protocol},OPEN:{protocol},CONTROLLER:SSL",
                              "listener.name.open.gssapi.sasl.jaas.config": settings[JAAS],
                              "listener.name.open.gssapi.connections.max.reauth.ms": SESSION_MS})
    cluster.start()
    cluster.wait_running()
    return cluster


@pytest.fixture(scope="module")
def broker(new_module_cluster, kdc):
    """A broker whose own account has a super user's tickets, which must be of no use to others."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("KRB5CCNAME", str(shutil.copy(kdc.kinit(ADMIN), kdc.dir / "broker.tickets")))
        return start(new_module_cluster, ACLS | {
            JAAS: kdc.jaas(SERVICE), "sasl.enabled.mechanisms": "GSSAPI", "sasl.kerberos.service.name": "kafka",
            RULES: f"RULE:[2:$1-$2@$0](.*-app@{PARTNER})s/@.*//L, DEFAULT",
            "kvorum.http.listener": f"localhost:{free_ports(1)[0]}", "connection.failed.authentication.delay.ms": 0})


def attempt(cluster, action, port=None, version=1):
    """"served", "closed", or the message of a refusal."""
    with cluster.connect(port=port) as connection:
        try:
            action(KerberosLogin(connection, version))
        except Refused as refusal:
            assert connection.closed(60)
            return refusal.args[1]
        except (wire.Closed, ConnectionError):
            return "closed"
        return "served" if is_served(connection) else "closed"


def outcome(cluster, cache, service=SERVICE, **options):
    return attempt(cluster, lambda login: login.run(Initiator(cache, service), **options))


def wait_line(cluster, *texts):
    wait_for(lambda: any(all(text in line for text in texts) for line in cluster.log().splitlines()), f"a line with {texts}")


# ---- the exchange


@pytest.mark.parametrize("version", [0, 1])
@pytest.mark.parametrize("flags", [0, MUTUAL])
def test_login(broker, kdc, version, flags):
    assert attempt(broker, lambda login: login.run(Initiator(kdc.kinit(ALICE), flags=flags)), version=version) == "served"
    wait_line(broker, 'event=kerberos_login user="alice" host="127.0.0.1" listener=CLIENT', f'kerberos_principal="{ALICE}"')


def test_authorization_id_changes_nothing(broker, kdc):
    with broker.connect() as c:
        KerberosLogin(c).run(Initiator(kdc.kinit(BOB)), choice=b"\1\0\0\0" + ADMIN.encode())
        assert c.create_topic("forbidden")[0] == wire.TOPIC_AUTHORIZATION_FAILED
    wait_line(broker, 'event=access_denied principal="User:bob"')


def test_only_a_rule_admits_a_foreign_realm(broker, kdc):
    assert f"No rule in {RULES} applies" in outcome(broker, kdc.kinit(f"admin@{PARTNER}"))
    wait_line(broker, 'event=login_failed user=""', "mechanism=GSSAPI", f'kerberos_principal="admin@{PARTNER}"')
    assert outcome(broker, kdc.kinit(f"Billing/app@{PARTNER}")) == "served"
    wait_line(broker, 'event=kerberos_login user="billing-app"')


def test_invalid_tokens(broker, kdc):
    cache = kdc.kinit(ALICE)
    ticket = Initiator(cache).step()
    spnego = bytes.fromhex("601b06062b0601050502a011300fa00d300b06092a864886f712010202")
    for token in (b"\0alice\0password", b"\x60", b"\x60\x84\xff\xff\xff\xff", b"NTLMSSP\0\1", spnego, ticket[:17], ticket[:-1], b"x" * 60000):
        assert "token is invalid" in attempt(broker, lambda login, t=token: login.send(t)), token[:20]
    assert "malformed" in attempt(broker, lambda login: login.send(b""))
    assert attempt(broker, lambda login: login.send(b"x" * 70000)) == "closed"
    assert "Kerberos t" in attempt(broker, lambda login: login.send(ticket[:-1] + bytes([ticket[-1] ^ 1])))
    assert "malformed" in attempt(broker, lambda login: (login.send(Initiator(cache).step()), login.send(b"x")))
    assert attempt(broker, lambda login: login.send(Initiator(cache, flags=0).step())) == "closed"  # not finished
    for options in ({"choice": b"\4\0\x10\0"}, {"choice": b"\1"}, {"change": lambda t: t[:-1] + bytes([t[-1] ^ 1])}):
        assert "last Kerberos message is invalid" in outcome(broker, cache, **options)
    assert outcome(broker, cache) == "served"


def test_recorded_login_fails_on_every_listener(broker, kdc):
    with broker.connect() as c:
        recorded = KerberosLogin(c).run(Initiator(kdc.kinit(ALICE), flags=0)).sent
    for port in (broker.broker(1).port, broker.broker(1).open_port):
        assert attempt(broker, lambda login: [login.send(token) for token in recorded], port) == "closed"
    wait_line(broker, "listener=OPEN", "was used before")


def test_clients_leave_while_their_tokens_wait(broker, kdc):
    cache = kdc.kinit(ALICE)
    with contextlib.ExitStack() as stack:
        logins = [(KerberosLogin(stack.enter_context(broker.connect())), Initiator(cache).step()) for _ in range(40)]
        for number, (login, token) in enumerate(logins):
            login.connection.send(AUTHENTICATE, 1, len(token).to_bytes(4, "big") + token)
            if number % 2:
                login.connection.close()
        assert [login.connection.receive().take(">h") for login, _ in logins[::2]] == [0] * 20


def test_reauthentication(broker, kdc):
    alice, bob, port = kdc.kinit(ALICE), kdc.kinit(BOB), broker.broker(1).open_port
    with broker.connect(port=port) as idle, broker.connect(port=port) as renewed:
        for c in (idle, renewed):
            assert KerberosLogin(c).run(Initiator(alice)).lifetime_ms == SESSION_MS
        time.sleep(SESSION_MS / 1000 + 0.1)
        KerberosLogin(renewed).run(Initiator(alice))
        assert is_served(renewed) and not is_served(idle)
        with pytest.raises(Refused, match="cannot change the user"):
            KerberosLogin(renewed).run(Initiator(bob))


def test_console_does_not_use_the_brokers_tickets(broker):
    url = f"http://{broker.settings['kvorum.http.listener']}/api/v1/topics?mechanism=gssapi"
    request = urllib.request.Request(url, headers={"Authorization": "Basic " + base64.b64encode(b"admin:x").decode()})
    with pytest.raises(urllib.error.HTTPError) as refusal:
        urllib.request.urlopen(request, timeout=60)
    assert b"cannot log in with Kerberos" in refusal.value.read()
    wait_line(broker, "nobody can sign in to the console")


# ---- keytabs and settings


def test_keytab_changes_need_no_restart(new_cluster, kdc, tmp_path):
    """The entry names no principal, so every key of the service counts."""
    service, other, keytab = f"queue/localhost@{REALM}", f"host/localhost@{REALM}", tmp_path / "keytab"
    shutil.copy(kdc.keytab(service), keytab)
    cluster = start(new_cluster, {JAAS: f'{MODULE} required useKeyTab=true keyTab="file:{keytab}" serviceName=queue;'})
    old = shutil.copy(kdc.kinit(ALICE), tmp_path / "old")
    assert outcome(cluster, old, service) == "served"

    kdc.keytab(other)
    assert "does not match this broker's keytab" in outcome(cluster, old, other)
    kdc.admin(other, "ktadd", "-norandkey", "-k", keytab)
    assert "for another service" in outcome(cluster, old, other)

    kdc.admin(service, "ktadd", "-k", tmp_path / "next")  # changes the key
    new = kdc.kinit(ALICE)
    assert "does not match this broker's keytab" in outcome(cluster, new, service)
    wait_line(cluster, "event=login_failed", "kvno 3")
    kdc.admin(service, "ktadd", "-norandkey", "-k", keytab)
    assert outcome(cluster, old, service) == outcome(cluster, new, service) == "served"

    keytab.unlink()
    assert outcome(cluster, new, service) == "closed"
    wait_line(cluster, "cannot use its keytab")
    (tmp_path / "next").rename(keytab)
    assert outcome(cluster, new, service) == "served" != outcome(cluster, old, service)


def test_library_is_only_loaded_for_kerberos(new_cluster, broker):
    def has_library(cluster):
        return "krb5" in Path(f"/proc/{cluster.broker(1).process.pid}/maps").read_text()
    plain = new_cluster(protocol="SASL_PLAINTEXT", settings={
        "sasl.enabled.mechanisms": "PLAIN", "sasl.kerberos.service.name": "kafka", "sasl.jaas.config": f'{PLAIN_MODULE} required user_a="b";'})
    assert has_library(broker) and not has_library(plain)
    assert "requires a SASL login with PLAIN" in admin(plain, "topic ls --mechanism GSSAPI", code=UNAUTHORIZED)


@pytest.fixture
def valid(kdc, tmp_path):
    return {"listeners": "CLIENT://127.0.0.1:9092", "listener.security.protocol.map": "CLIENT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT",
            "log.dirs": tmp_path / "data", JAAS: kdc.jaas(SERVICE)}


def test_settings(kdc, valid, tmp_path):
    (tmp_path / "text").write_text("no keytab\n")
    member = {"node.id": 4, "process.roles": "broker", "controller.quorum.voters": "1@localhost:9093",
              "controller.listener.names": "CONTROLLER", "inter.broker.listener.name": "CLIENT"}
    for settings, code, message in [
        ({}, 0, ""),
        ({JAAS: None, "sasl.enabled.mechanisms": "GSSAPI"}, 2, "set listener.name.CLIENT.gssapi.sasl.jaas.config="),
        ({JAAS: f"{MODULE} required useTicketCache=true;"}, 2, "a broker needs a keytab"),
        ({JAAS: f"{MODULE} required useKeyTab=true;"}, 2, "no-default.keytab"),
        ({JAAS: kdc.jaas(SERVICE, "/missing")}, 2, "cannot read the keytab /missing: No such file"),
        ({JAAS: kdc.jaas(SERVICE, tmp_path)}, 2, "is not a file"),
        ({JAAS: kdc.jaas(SERVICE, tmp_path / "text")}, 2, "cannot use the keytab"),
        ({JAAS: kdc.jaas(SERVICE, kdc.keytab(ALICE))}, 2, f"No key table entry found for {SERVICE}"),
        ({JAAS: valid[JAAS][:-1] + " serviceName=a;", "sasl.kerberos.service.name": "b"}, 2, "Remove one"),
        ({"sasl.kerberos.service.name": "queue"}, 0, "the Kerberos service name is queue, but the principal is kafka/"),
        ({RULES: "DEFAULT,RULE:[1:$1](a{1,2})"}, 2, "rule 2 is not DEFAULT or RULE:["),
        ({f"listener.name.client.{RULES}": "RULE:[1:$2]"}, 0, "rule 1 refuses every principal"),
        (member | {"sasl.mechanism.inter.broker.protocol": "GSSAPI"}, 2, "GSSAPI, which nodes cannot use with each other"),
        (member, 2, "nodes cannot use Kerberos with each other"),
        (member | {"inter.broker.password": "only-for-tests"}, 0, ""),
    ]:
        result = check_config(valid | settings)
        assert (result.returncode, message in result.stderr) == (code, True), (settings, result.stderr)


@pytest.mark.parametrize(("text", "message"), [
    ("includedir {0}/absent/", "cannot read {0}/absent/, which {0}/krb5.conf includes: No such file"),
    ("includedir {0}/parts", "cannot read {0}/policy, which {0}/parts/crypto includes"),
    ("[libdefaults", "cannot load the Kerberos configuration {0}/krb5.conf: Improper format")], ids=["folder", "nested", "syntax"])
def test_a_broken_krb5_conf_is_named(valid, tmp_path, monkeypatch, text, message):
    (tmp_path / "parts").mkdir()
    (tmp_path / "parts/crypto").write_text(f"include {tmp_path}/policy\n")
    (tmp_path / "krb5.conf").write_text(text.format(tmp_path) + "\n")
    monkeypatch.setenv("KRB5_CONFIG", str(tmp_path / "krb5.conf"))
    result = check_config(valid)
    assert result.returncode == 2
    assert message.format(tmp_path) in result.stderr
    assert "keytab" not in result.stderr


def test_files_from_kafka_opts(kdc, valid, tmp_path, monkeypatch):
    (tmp_path / "jaas").write_text(f"KafkaServer {{ {kdc.jaas(SERVICE)} {PLAIN_MODULE} required user_a=b; }};")
    (tmp_path / "krb5.conf").write_text("[libdefaults]\ndns_lookup_realm = false\n")
    monkeypatch.setenv("KRB5_CONFIG", str(tmp_path / "krb5.conf"))
    settings = valid | {JAAS: None, "sasl.enabled.mechanisms": "PLAIN,GSSAPI"}
    for options, warns in (("", True), (f"-Djava.security.krb5.conf={kdc.config}", False), (f"-Djava.security.krb5.realm={REALM}", False)):
        monkeypatch.setenv("KAFKA_OPTS", f"-Djava.security.auth.login.config={tmp_path}/jaas {options}")
        result = check_config(settings)
        assert (result.returncode, "there is no default realm" in result.stderr) == (0, warns), result.stderr


def test_missing_library(valid, broker, tmp_path, monkeypatch):
    (tmp_path / "libgssapi_krb5.so.2").touch()
    monkeypatch.setenv("LD_LIBRARY_PATH", str(tmp_path))
    result = check_config(valid)
    assert result.returncode == 2 and "Install MIT Kerberos" in result.stderr
    assert "Install MIT Kerberos" in admin(broker, "topic ls --mechanism GSSAPI", code=UNAUTHORIZED)


# ---- the admin command


def bootstrap(cluster, short_sessions=False):
    return ",".join(f"localhost:{b.open_port if short_sessions else b.port}" for b in cluster.brokers)


def admin(cluster, line, *words, code=0, variables=None, **options):
    """Returns stdout, or after a failure stderr."""
    result = kvorum(*line.split(), *words, "-b", bootstrap(cluster), "--timeout", "60s",
                    env=os.environ | {name: str(value) for name, value in (variables or {}).items()}, **options)
    assert result.returncode == code, result.stderr
    return result.stderr if code else result.stdout


def properties(path, settings):
    path.write_text("".join(f"{key}={value}\n" for key, value in settings.items()))
    return path


def test_admin_command_with_the_ticket_cache(broker, kdc):
    assert "Run kinit" in admin(broker, "acl ls --mechanism GSSAPI", code=UNAUTHORIZED)
    admin(broker, "acl ls --mechanism GSSAPI", variables={"KRB5CCNAME": kdc.kinit(ADMIN), "KVORUM_USER": "ignored"})
    admin(broker, "status", variables={"KRB5CCNAME": kdc.kinit(ADMIN), "KVORUM_MECHANISM": "GSSAPI"})
    admin(broker, "acl ls --mechanism GSSAPI", code=UNAUTHORIZED, variables={"KRB5CCNAME": kdc.kinit(ALICE)})
    wait_line(broker, 'event=access_denied principal="User:alice"', "DescribeAcls")
    assert "No rule in" in admin(broker, "acl ls --mechanism GSSAPI", code=UNAUTHORIZED, variables={"KRB5CCNAME": kdc.kinit(f"admin@{PARTNER}")})
    assert "takes no user name" in admin(broker, "acl ls --mechanism GSSAPI --user a", code=USAGE, variables={"KVORUM_PASSWORD": "b"})


def test_admin_command_with_java_properties(broker, kdc, tmp_path):
    jaas, service = "sasl.jaas.config", "sasl.kerberos.service.name"
    (tmp_path / "jaas").write_text(f"KafkaClient {{ {kdc.jaas(ADMIN)} }};")
    for settings, code, message in [
        ({jaas: kdc.jaas(ADMIN), "sasl.mechanism": "GSSAPI", service: "kafka"}, 0, ""),
        ({jaas: kdc.jaas(ADMIN)[:-1] + " useTicketCache=true;"}, 0, ""),  # the ticket cache has another user's tickets
        ({jaas: f'{MODULE} required useTicketCache=true ticketCache="{kdc.kinit(ADMIN)}";'}, 0, ""),
        ({service: "kafka"}, 0, ""),  # KafkaClient
        ({jaas: kdc.jaas(ADMIN), service: "nothing"}, UNAUTHORIZED, "for nothing/localhost"),
        ({jaas: kdc.jaas(ADMIN, kdc.keytab(BOB))}, UNAUTHORIZED, "the keytab has no key for the principal"),
        ({jaas: kdc.jaas(ADMIN, "/missing")}, USAGE, "cannot read the keytab /missing"),
        ({jaas: kdc.jaas(ADMIN)[:-1] + " serviceName=a;", service: "b"}, USAGE, "Remove one"),
    ]:
        path = properties(tmp_path / "client", {"security.protocol": "SASL_PLAINTEXT", **settings})
        variables = {"KAFKA_OPTS": f"-Djava.security.auth.login.config={tmp_path}/jaas", "KRB5CCNAME": kdc.kinit(BOB)}
        assert message in admin(broker, "acl ls --command-config", path, code=code, variables=variables), settings


def test_separate_controllers_and_nodes_with_a_password(kdc):
    """Brokers replicate through the clients' port, whose PLAIN entry is only for nodes."""
    cluster, tickets = Cluster(KVORUM, layout=LAYOUTS["separate-sasl"]), {"KRB5CCNAME": str(kdc.kinit(ALICE))}
    try:
        for b in cluster.brokers:
            b.write_config({"advertised.listeners": f"SASL_PLAINTEXT://localhost:{b.port}", "sasl.enabled.mechanisms": "GSSAPI",
                            "listener.name.sasl_plaintext.gssapi.sasl.jaas.config": kdc.jaas(SERVICE), "kvorum.reserve.bytes": 1 << 20})
        cluster.start()
        wait_for(lambda: kvorum("health", "-b", bootstrap(cluster), "--mechanism", "GSSAPI", env=os.environ | tickets).returncode == 0, "health")
        admin(cluster, "topic create orders -p 1 -r 3 -c min.insync.replicas=3 --mechanism GSSAPI", variables=tickets)
        admin(cluster, "produce orders --mechanism GSSAPI", variables=tickets, input="record\n")
        assert "requires a SASL login with GSSAPI" in admin(cluster, "topic ls", *cluster.credentials.command_flags(), code=UNAUTHORIZED)
    finally:
        cluster.remove()


# ---- real clients on three brokers with TLS and ACLs


@pytest.fixture(scope="module")
def cluster(new_module_cluster, kdc):
    cluster = start(new_module_cluster, ACLS | {JAAS: kdc.jaas(SERVICE), "group.initial.rebalance.delay.ms": 0}, 3, "SASL_SSL")
    cluster.as_admin = ["--command-config", java_properties(cluster, kdc, ADMIN, kdc.dir / "admin.properties")]
    admin(cluster, "acl allow User:alice all topic:* group:*", *cluster.as_admin)
    return cluster


def java_properties(cluster, kdc, principal, path):
    return properties(path, {"bootstrap.servers": bootstrap(cluster, short_sessions=True), "security.protocol": "SASL_SSL",
                             "ssl.truststore.type": "PEM", "ssl.truststore.location": cluster.pki.cert,
                             "sasl.kerberos.service.name": "kafka", "sasl.jaas.config": kdc.jaas(principal)})


def describe(cluster, topic):
    return json.loads(admin(cluster, f"topic describe {topic} -o json", *cluster.as_admin))["topics"][0]["partitions"][0]


def create_topic(cluster, kdc, topic):
    """Returns once every broker runs and lets alice use the topic."""
    def is_allowed(b):
        with cluster.connect(b.id) as c:
            KerberosLogin(c).run(Initiator(tickets))
            return c.metadata(topic, create=False)["error"] == 0
    tickets = kdc.kinit(ALICE)
    for b in cluster.brokers:
        if not b.alive():
            b.start()
    wait_for(lambda: kvorum("health", "-b", bootstrap(cluster), *cluster.as_admin).returncode == 0, "health")
    admin(cluster, f"topic create {topic} -p 1 -r 3", *cluster.as_admin)
    wait_for(lambda: all(map(is_allowed, cluster.brokers)), "the ACLs")


def kill_leader(cluster, topic):
    cluster.broker(describe(cluster, topic)["leader"]).kill()


@contextlib.contextmanager
def running(*command, **options):
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0, **options) as process:
        try:
            yield process
        finally:
            process.kill()


def next_line(process):
    assert select.select([process.stdout], [], [], 600)[0], f"no output from {process.args[0]}"
    return process.stdout.readline().decode().strip()


def test_kcat_and_the_admin_command_through_a_leader_kill(cluster, kdc, tmp_path):
    def kcat(principal):
        settings = {"security.protocol": "SASL_SSL", "sasl.mechanism": "GSSAPI", "ssl.ca.location": cluster.pki.cert,
                    "sasl.kerberos.kinit.cmd": "true", "sasl.kerberos.principal": principal, "fetch.wait.max.ms": 20}
        return ["env", f"KRB5CCNAME={kdc.kinit(principal)}", "kcat", "-b", bootstrap(cluster), "-m", "60", "-t", "orders",
                *(f"-X{key}={value}" for key, value in settings.items())]

    def write_and_read(value):
        subprocess.run([*alice, "-P", "-E", "-Xenable.idempotence=true"], input=f"kcat {value}\n", text=True, timeout=120, check=True)
        admin(cluster, "produce orders --command-config", config, input=f"kvorum {value}\n")
        for reader in readers:
            assert [next_line(reader), next_line(reader)] == [f"kcat {value}", f"kvorum {value}"]

    create_topic(cluster, kdc, "orders")
    alice, config = kcat(ALICE), java_properties(cluster, kdc, ALICE, tmp_path / "alice.properties")
    denied = subprocess.run([*kcat(BOB), "-P"], input="x\n", capture_output=True, text=True, timeout=120, check=False)
    assert "Topic authorization failed" in denied.stderr
    with (running(*alice, "-C", "-E", "-u", "-q", "-o", "0") as first,
          running(KVORUM, "consume", "orders", "-O", "0", "--command-config", config) as second):
        readers = [first, second]
        write_and_read("before")
        logins = cluster.log(leader := describe(cluster, "orders")["leader"]).count("listener=OPEN")
        wait_for(lambda: cluster.log(leader).count("listener=OPEN") > logins, "the admin command to log in again")
        kill_leader(cluster, "orders")
        write_and_read("after")


def test_java_client_through_a_leader_kill(cluster, kdc, tmp_path):
    def round_trip(value):
        client.stdin.write(f"{value}\n".encode())
        assert next_line(client) == value

    create_topic(cluster, kdc, "java-GSSAPI")
    java_properties(cluster, kdc, ALICE, tmp_path / "GSSAPI.properties")
    variables = os.environ | {"BUILD": str(BUILD), "JDK_JAVA_OPTIONS": f"-Djava.security.krb5.conf={kdc.config}"}
    with running(ROOT / "tests/security/clients/launch", "java", "GSSAPI", cwd=tmp_path, env=variables) as client:
        round_trip("before")
        time.sleep(SESSION_MS / 1000)
        round_trip("renewed")
        kill_leader(cluster, "java-GSSAPI")
        round_trip("after")
