"""The admin command and the Kafka tools on secured listeners, and `kvorum user`."""
import json
import os
import subprocess
import time

import pytest
from login import (
    MECHANISMS,
    OAUTH_MODULE,
    PASSWORD,
    SCRAM_MODULE,
    outcome,
    sasl_settings,
)
from oauth import Provider
from pki import PASSWORD as STORE_PASSWORD
from pki import Authority
from programs import KVORUM, kvorum
from secured import wait_for

pytestmark = pytest.mark.xdist_group(__name__)

USAGE, NOT_FOUND, NO_NODE, UNAUTHORIZED, UNHEALTHY = 2, 3, 4, 5, 10


@pytest.fixture(scope="module")
def provider():
    with Provider() as provider:
        yield provider


@pytest.fixture(scope="module")
def files(tmp_path_factory):
    return tmp_path_factory.mktemp("admin")


@pytest.fixture(scope="module")
def cluster(new_module_cluster, files, provider):
    cluster = new_module_cluster(protocol="SASL_SSL", settings=sasl_settings(files, provider.signer))
    wait_for(lambda: outcome(cluster, "SCRAM-SHA-512") == "served", "the first user")
    return cluster


@pytest.fixture
def alice(pki, files):
    return ["--tls-ca", pki.cert, "--user", "alice", "--password-file", files / "password"]


def run(cluster, line, *words, code=0, **options):
    """Returns stdout, or after a failure stderr."""
    bootstrap = [] if "-b" in words else ["-b", cluster.bootstrap()]
    result = kvorum(*line.split(), *words, *bootstrap, "--timeout", "60s", **options)
    assert result.returncode == code, result.stderr
    assert "s3cret" not in result.stdout + result.stderr
    return result.stderr if code else result.stdout


def write_properties(directory, pki, *lines):
    path = directory / "client.properties"
    path.write_text("\n".join(["security.protocol=SASL_SSL", f"ssl.truststore.location={pki.cert}", "ssl.truststore.type=PEM", *lines]))
    return path


@pytest.mark.parametrize("mechanism", MECHANISMS)
@pytest.mark.smoke
def test_flags(cluster, alice, files, mechanism):
    login = [*alice[:2], "--token-file", files / "token"] if mechanism == "OAUTHBEARER" else [*alice, "--mechanism", mechanism]
    records = "small\n" + "x" * 500000 + "\n"
    run(cluster, f"produce {mechanism}", *login, input=records)
    assert run(cluster, f"consume {mechanism} -e", *login) == records
    assert json.loads(run(cluster, "status -o json", *login))["cluster_id"]


def test_perf_top_and_events(cluster, alice):
    assert json.loads(run(cluster, "perf load -p 2 -n 20 --consume -o json", *alice))["consumed"]["records"] == 20
    assert json.loads(run(cluster, "top -n 1 --interval 50ms -o json", *alice))["nodes"]
    assert json.loads(run(cluster, "events -o json", *alice))["events"]
    for line in ("perf load", "top", "events --follow"):
        run(cluster, line, *alice[:3], "eve", *alice[4:], code=UNAUTHORIZED)


def test_environment_yields_to_a_named_file(cluster, pki, tmp_path):
    env = os.environ | {"KVORUM_TLS_CA": str(pki.cert), "KVORUM_USER": "alice", "KVORUM_PASSWORD": PASSWORD}
    assert "alice" in run(cluster, "user ls", env=env)
    run(cluster, "stray ls", env=env)
    config = write_properties(tmp_path, pki, f'sasl.jaas.config={SCRAM_MODULE} required username="eve" password="x";')
    run(cluster, "user ls --command-config", config, env=env, code=UNAUTHORIZED)


@pytest.mark.smoke
def test_command_config_and_kafka_tools(cluster, pki, tmp_path):
    def tool(name, *words, **options):
        return subprocess.run([name, "--bootstrap-server", f"SASL_SSL://{cluster.bootstrap()}", *words], executable=KVORUM,
                              stdout=subprocess.PIPE, text=True, timeout=120, check=True, **options).stdout

    entry = f'{SCRAM_MODULE} required username="alice" password="{PASSWORD}";'
    config = write_properties(tmp_path, pki, "sasl.mechanism=SCRAM-SHA-256", f"sasl.jaas.config=\\\n {entry}", f"bootstrap.servers={cluster.bootstrap()}")
    tool("kafka-console-producer", "--topic", "tools", "--producer.config", config, input="a\n")
    assert tool("kafka-console-consumer", "--topic", "tools", "--group", "g", "--from-beginning", "--max-messages", "1", "--consumer.config", config) == "a\n"
    assert tool("kafka-consumer-groups", "--list", "--command-config", config) == "g\n"
    assert "tools" in kvorum("topic", "ls", "--timeout", "60s", "--command-config", config).stdout
    (tmp_path / "jaas").write_text(f"KafkaClient {{ {entry} }};")
    env = os.environ | {"KAFKA_OPTS": f"-Djava.security.auth.login.config={tmp_path}/jaas"}
    assert "tools" in tool("kafka-topics", "--list", "--command-config", write_properties(tmp_path, pki), env=env)


def test_client_credentials_grant(cluster, pki, provider, tmp_path):
    for secret, code, text in ("app-secret", 0, "alice"), ("s3cret", USAGE, "HTTP status 401"):
        config = write_properties(tmp_path, pki, "sasl.mechanism=OAUTHBEARER", f"sasl.oauthbearer.token.endpoint.url={provider.url}",
                                  f'sasl.jaas.config={OAUTH_MODULE} required clientId="app" clientSecret="{secret}" scope="a b";')
        assert text in run(cluster, "user ls --command-config", config, code=code)


@pytest.mark.parametrize("command", ["status", "topic ls", "produce t", "consume t"])
def test_refusals_say_why(cluster, alice, tmp_path, command):
    text = run(cluster, command, *alice, "--user", "eve", code=UNAUTHORIZED, input="a\n")
    assert 'login of user "eve" was refused' in text and "Invalid username or password" in text
    assert "requires a SASL login with PLAIN or" in run(cluster, command, *alice[:2], code=UNAUTHORIZED, input="a\n")
    assert "certificate was rejected" in run(cluster, command, *alice, "--tls-ca", Authority(tmp_path).cert, code=UNAUTHORIZED, input="a\n")


def test_a_refused_login_names_the_profile(cluster, alice, tmp_path):
    env = os.environ | {"HOME": str(tmp_path), "XDG_CONFIG_HOME": str(tmp_path)}
    assert kvorum("profile", "create", "prod", "-b", cluster.bootstrap(), *alice, env=env).returncode == 0
    result = kvorum("topic", "ls", "--profile", "prod", "--user", "eve", *alice[4:], env=env)
    assert result.returncode == UNAUTHORIZED
    assert 'user "eve"' in result.stderr and 'profile "prod"' in result.stderr


def test_wrong_protocol(cluster, alice):
    plaintext = ["-b", f"127.0.0.1:{cluster.broker(1).open_port}"]
    assert "TLS options" in run(cluster, "topic ls", *alice[2:], code=NO_NODE)
    assert "is it a TLS listener?" in run(cluster, "topic ls", *alice, *plaintext, code=NO_NODE)
    assert "has no SASL" in run(cluster, "topic ls", *alice[2:], *plaintext, code=UNAUTHORIZED)
    assert "--password-file" in run(cluster, "topic ls --user a --password s3cret", code=USAGE)


@pytest.mark.parametrize("line, message", [
    ("sasl.mechanism=DIGEST-MD5", "is not supported"),
    ("sasl.mechanizm=PLAIN", 'Did you mean "sasl.mechanism"'),
    ("security.protocol=", "set security.protocol"),
    ("sasl.client.callback.handler.class=a.B", "names a Java class"),
    ("ssl.truststore.location=/missing", "ssl.truststore.location"),
    (f'sasl.jaas.config={SCRAM_MODULE} required password="s3cret', "not closed"),
    (f'sasl.jaas.config={SCRAM_MODULE} required username="a" password="s3cret" tokenauth="true";', "delegation tokens"),
    ("", "needs a user name and a password"),
])
def test_bad_command_config(cluster, pki, tmp_path, line, message):
    assert message in run(cluster, "topic ls --command-config", write_properties(tmp_path, pki, line), code=USAGE)


@pytest.mark.smoke
def test_mutual_tls_and_host_names(new_cluster, pki, tmp_path):
    elsewhere = pki.issue("CN=elsewhere", ["elsewhere.test"])
    cluster = new_cluster(settings={"ssl.client.auth": "required", "listener.name.client.ssl.keystore.location": elsewhere.pem})
    me = pki.issue("CN=me")
    lines = ["security.protocol=SSL", "ssl.endpoint.identification.algorithm="]
    text = run(cluster, "topic ls --tls-ca", pki.cert, "--tls-cert", me.pem, code=UNAUTHORIZED)
    assert "mismatch. Use a name or address that the broker's certificate has" in text and "--tls-ca" not in text
    run(cluster, "status --command-config", write_properties(tmp_path, pki, *lines), "--tls-cert", me.cert, "--tls-key", me.key)
    lines += [f"ssl.keystore.location={me.pkcs12()}", f"ssl.keystore.password={STORE_PASSWORD}"]
    run(cluster, "status --command-config", write_properties(tmp_path, pki, *lines))
    assert run(cluster, "health --local") == "healthy: node 1 is running\n"


def test_sessions_are_renewed_and_plain_is_never_guessed(new_cluster, alice, files, provider):
    settings = sasl_settings(files, provider.signer) | {"sasl.enabled.mechanisms": "PLAIN", "connections.max.reauth.ms": 300}
    cluster = new_cluster(protocol="SASL_PLAINTEXT", settings=settings)
    assert "Use --mechanism" in run(cluster, "topic ls", *alice[2:], code=UNAUTHORIZED)
    command = [KVORUM, "produce", "t", "-o", "jsonl", "--timeout", "60s", "-b", cluster.bootstrap(), *alice[2:], "--mechanism", "plain"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as producer:
        for offset in range(3):
            time.sleep(0.35 if offset else 0)  # longer than a session
            print("record", file=producer.stdin, flush=True)
            assert json.loads(producer.stdout.readline())["offset"] == offset
    assert producer.returncode == 0


def test_users(cluster, alice):
    name = "zoë,x=1"
    run(cluster, "user set", name, *alice, input="first\r\n")
    assert outcome(cluster, "SCRAM-SHA-256", name, "first") == "served"
    run(cluster, "user set --iterations 8192", name, *alice, input="second")
    for mechanism in MECHANISMS[1:3]:
        assert outcome(cluster, mechanism, name, "second") == "served" != outcome(cluster, mechanism, name, "first")
    assert json.loads(run(cluster, "user ls -o json", name, *alice))["users"] == [
        {"name": name, "credentials": [{"mechanism": m, "iterations": 8192} for m in MECHANISMS[1:3]]}]
    assert "first and only line" in run(cluster, "user set", name, *alice, input="", code=USAGE)
    assert "white space" in run(cluster, "user set", name, *alice, input="s3cret \n", code=USAGE)
    assert "--yes" in run(cluster, "user rm", name, *alice, input="", code=USAGE)
    run(cluster, "user rm --yes", name, *alice)
    run(cluster, "user rm --yes", name, *alice, code=NOT_FOUND)
    assert outcome(cluster, "SCRAM-SHA-512", name, "second") != "served"


def test_status_without_a_quorum(new_cluster, alice, files, provider):
    def nodes_up():
        return json.loads(kvorum("health", "-o", "json", "-b", cluster.bootstrap(), *alice).stdout or "{}").get("nodes_up")

    authorizer = {"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users": "User:alice"}
    cluster = new_cluster(nodes=3, protocol="SASL_SSL", settings=sasl_settings(files, provider.signer) | authorizer)
    for b in cluster.brokers:  # two of them forward the request
        wait_for(lambda b=b: outcome(cluster, "SCRAM-SHA-512", node=b.id) == "served", "the first user")
        run(cluster, f"user set via-{b.id}", *alice, "-b", f"{b.host}:{b.port}", input=PASSWORD)
    survivor, *others = cluster.brokers
    for b in others:
        b.kill()
    wait_for(lambda: nodes_up() == 1, "the survivor's status")
    assert outcome(cluster, "SCRAM-SHA-512", "via-1") == "served"

    survivor.kill()
    survivor.start()
    wait_for(lambda: nodes_up() == 1, "the status after a restart")
    run(cluster, "health --local", code=UNHEALTHY)
    assert outcome(cluster, "SCRAM-SHA-512") == outcome(cluster, "SCRAM-SHA-512", "via-3") == "closed"
    for b in others:
        b.start()
    assert wait_for(lambda: outcome(cluster, "SCRAM-SHA-512", "via-3").removeprefix("closed"), "a response") == "served"
