"""The first SCRAM users: kafka-storage format --add-scram, and the warning when there is none."""
import base64
import hashlib
import os
import pathlib
import stat
import subprocess

import pytest
import wire
from brokers import Broker, Cluster, free_ports
from layouts import LAYOUTS
from login import Login, Refused, outcome
from programs import KVORUM, kvorum
from secured import wait_for

KAFKA_STORAGE = pathlib.Path(__file__).parents[2] / "deploy/image/kafka-storage"
SHA_256, SHA_512 = "SCRAM-SHA-256", "SCRAM-SHA-512"


def kafka_storage(*words: str, **variables: str) -> subprocess.CompletedProcess[str]:
    path = f"{os.path.dirname(os.path.abspath(KVORUM))}:{os.environ['PATH']}"
    return subprocess.run([KAFKA_STORAGE, "format", *words], env=os.environ | variables | {"PATH": path},
                          capture_output=True, text=True, timeout=120, check=False)


def salted(password: str, salt: bytes, iterations: int) -> str:
    hashed = hashlib.pbkdf2_hmac("sha512", password.encode(), salt, iterations)
    return f'salt="{base64.b64encode(salt).decode()}",saltedpassword="{base64.b64encode(hashed).decode()}",iterations={iterations}'


def logs_in(port: int, mechanism: str, user: str, password: str) -> bool:
    try:
        with wire.Connection(port) as connection:
            Login(connection, mechanism).run(user, password)
    except (Refused, wire.Closed, ConnectionError):
        return False
    return True


def add_scram_listener(broker: Broker) -> int:
    taken = {port for node in broker.cluster.nodes for port in (node.port, node.controller_port)}
    port = next(port for port in free_ports(len(taken) + 1) if port not in taken)
    listeners = f"PLAINTEXT://127.0.0.1:{broker.port},SASL_PLAINTEXT://127.0.0.1:{port}"
    broker.write_config({"listeners": listeners, "advertised.listeners": listeners, "inter.broker.listener.name": "PLAINTEXT",
                         "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT",
                         "sasl.enabled.mechanisms": f"{SHA_256},{SHA_512}"})
    return port


def test_users_formatted_on_separate_controllers_log_in_on_a_broker() -> None:
    users = [(SHA_256, "plain", "one", "password=one"),
             (SHA_512, "plain", "two", "password=two"),
             (SHA_256, "quoted", "a b=[c]", 'password="a b=[c]",iterations=8192'),
             (SHA_256, "own-salt", "three", "salt=c2FsdA==,password=three"),
             (SHA_512, "hashed", "four", salted("four", b"pepper", 5000))]
    flags = [word for mechanism, name, _, fields in users for word in ("--add-scram", f"{mechanism}=[name={name},{fields}]")]
    cluster = Cluster(KVORUM, 1, layout=LAYOUTS["separate-plaintext"])
    try:
        for node in cluster.controllers:
            result = kafka_storage("-t", "x", "--ignore-formatted", "-c", node.config, *flags)
            assert result.returncode == 0, result.stderr
        stored = pathlib.Path(cluster.controllers[0].dir, "kvorum.initial-users")
        assert stat.S_IMODE(stored.stat().st_mode) == 0o600
        assert "password" not in stored.read_text()
        port = add_scram_listener(cluster.broker(1))
        cluster.start()
        wait_for(lambda: logs_in(port, SHA_256, "plain", "one"), "the first user")
        assert [name for mechanism, name, password, _ in users if not logs_in(port, mechanism, name, password)] == []
        assert not logs_in(port, SHA_512, "plain", "one")
        assert "no_scram_user" not in cluster.broker(1).read_log()
    finally:
        cluster.stop()
        cluster.remove()


def test_a_listener_without_users_is_reported_until_one_exists(new_cluster) -> None:
    cluster = new_cluster(protocol="SASL_PLAINTEXT", settings={"sasl.enabled.mechanisms": SHA_512})
    broker = cluster.broker(1)
    open_listener = ("-b", f"{broker.host}:{broker.open_port}")
    warning = "nobody can log in on listener CLIENT, because no SCRAM-SHA-512 user exists"
    wait_for(lambda: warning in " ".join(kvorum("status", *open_listener).stdout.split()), "the warning in status")
    wait_for(lambda: "event=no_scram_user" in broker.read_log(), "the warning in the log")
    assert kvorum("health", *open_listener).returncode == 0
    assert "kvorum format --add-scram" in outcome(cluster, SHA_512)  # for an operator who has no other listener
    assert kvorum("user", "set", "alice", *open_listener, input="secret\n").returncode == 0
    wait_for(lambda: "nobody can" not in kvorum("status", *open_listener).stdout, "the end of the warning")
    assert "add-scram" not in outcome(cluster, SHA_512, "alice", "wrong")


@pytest.mark.parametrize("user, message", [
    ("SCRAM-SHA-1=[name=a,password=s3cret]", "must start with SCRAM-SHA-256="),
    ("SCRAM-SHA-256=name=a,password=s3cret", "in brackets"),
    ("SCRAM-SHA-256=[password=s3cret]", "a user name must have"),
    ("SCRAM-SHA-256=[name=a,password=]", "the password is empty"),
    ("SCRAM-SHA-256=[name=a,password=x,s3cret]", "cannot contain commas"),
    ("SCRAM-SHA-256=[name=a,s3cret=x]", "the fields are"),
    ("SCRAM-SHA-256=[name=a,password=s3cret,iterations=4095]", "from 4096 to 16384"),
    ("SCRAM-SHA-256=[name=a,saltedpassword=s3cret]", "a salt and a saltedpassword"),
    ("SCRAM-SHA-256=[name=a,salt=c2FsdA==,saltedpassword=s3cret]", "of 32 bytes"),
])
def test_an_invalid_user_stores_nothing(tmp_path: pathlib.Path, user: str, message: str) -> None:
    result = kafka_storage("-S", "SCRAM-SHA-256=[name=ok,password=x]", f"--add-scram={user}", KAFKA_LOG_DIRS=str(tmp_path / "data"))
    assert (result.returncode, "number 2" in result.stderr, message in result.stderr) == (2, True, True), result.stderr
    assert "s3cret" not in result.stderr
    assert not (tmp_path / "data").exists()


def test_format_finds_the_directory_without_the_file_of_kafkas_image(tmp_path: pathlib.Path) -> None:
    data = tmp_path / "a/b"
    words = ("-c", "/opt/kafka/config/kraft/server.properties", "-S", "SCRAM-SHA-256=[name=a,password=b]")
    assert kafka_storage(*words, KVORUM_CONTAINER="1", KAFKA_LOG_DIRS=str(data)).returncode == 0
    assert kafka_storage("-c", str(tmp_path / "misspelt"), *words[2:], KAFKA_LOG_DIRS=str(data)).returncode == 2
    stored = data / "kvorum.initial-users"
    stored.write_text(stored.read_text()[:-10])
    result = kvorum("server", "--check-config", "--data", data)
    assert (result.returncode, "kvorum.initial-users:1" in result.stderr) == (2, True)
