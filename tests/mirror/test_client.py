"""How brokers connect to a source: TLS, SASL, the properties file, and many partitions over one connection."""
import shutil
import socketserver
import subprocess
import threading
import time
from pathlib import Path

import pytest
from brokers import Cluster
from load import wait_until
from mirrors import Mirror, admin_of, secrets_dir

PLACED = r"%p %o %k %v\n"
SCRAM_MODULE = "org.apache.kafka.common.security.scram.ScramLoginModule"


def fill(cluster: Cluster, first: int, count: int) -> None:
    admin_of(cluster)("produce", "orders", "-K", ":", lines=[f"k{i}:v{i}" for i in range(first, first + count)])


def records(cluster: Cluster) -> list[str]:
    return sorted(admin_of(cluster).read("orders", form=PLACED))


def refusal(mirror: Mirror) -> str:
    text = mirror("create", "--source", mirror.source, "--yes", code=None)
    assert not mirror.status(), text
    return " ".join(text.split())


def test_mutual_tls_names_each_mistake_and_then_copies(new_cluster, target):
    source = new_cluster(layout="combined-mtls")
    admin_of(source)("topic", "create", "orders", "-p", "2")
    fill(source, 0, 100)
    mirror = Mirror(target, source.bootstrap())
    good = source.credentials.java("admin")
    text = refusal(mirror)
    assert "requires TLS" in text and "security.protocol" in text and "That file is missing" in text, text
    mirror.write_secrets({key: value for key, value in good.items() if "truststore" not in key})
    assert "its certificate was rejected" in refusal(mirror)
    mirror.write_secrets({key: value for key, value in good.items() if "keystore" not in key})
    assert "If it requires a client certificate" in refusal(mirror)
    mirror.write_secrets(good | {"ssl.keystore.location": "/no/such/store"})
    assert "cannot load /no/such/store" in refusal(mirror)

    store = Path(source.dir) / "admin.p12"
    subprocess.run(["openssl", "pkcs12", "-export", "-in", good["ssl.keystore.location"], "-out", store, "-passout", "pass:s3cret"],
                   check=True)
    mirror.write_secrets(good | {"ssl.keystore.type": "PKCS12", "ssl.keystore.location": store, "ssl.keystore.password": "s3cret"})
    mirror.create()
    mirror.wait_copied({"orders": 100})
    assert records(target) == records(source)


def with_file(mirror: Mirror, properties: dict[str, str], works: bool) -> list[str]:
    """What the mirror's check and the admin command say when they connect to the source with this file."""
    mirror.write_secrets(properties)
    check = mirror.admin.run("mirror", "create", mirror.name, "--source", mirror.source, "--dry-run", code=None, timeout="90s")
    file = secrets_dir(mirror.target) / f"{mirror.name}.properties"
    command = subprocess.run([check.args[0], "topic", "ls", "-b", mirror.source, "--command-config", file, "--timeout", "60s"],
                             capture_output=True, text=True, check=False)
    texts = [" ".join((done.stdout + done.stderr).split()) for done in (check, command)]
    assert [check.returncode == 0, command.returncode == 0] == [works, works], texts
    return texts


def test_the_tls_keys_of_librdkafka_work(new_cluster, target, tmp_path):
    source = new_cluster(layout="combined-mtls")
    admin_of(source)("topic", "create", "orders", "-p", "1")
    fill(source, 0, 10)
    mirror = Mirror(target, source.bootstrap())
    files = source.credentials.librdkafka("admin")
    inline = {f"ssl.{name}.pem": Path(files[f"ssl.{name}.location"]).read_text().replace("\n", r"\n") for name in ("ca", "certificate", "key")}
    shutil.copy(files["ssl.ca.location"], tmp_path)
    subprocess.run(["openssl", "rehash", tmp_path], check=True)
    for properties in files, inline | {"security.protocol": "ssl"}, files | {"ssl.ca.location": str(tmp_path)}:
        with_file(mirror, properties, works=True)
    mirror.create()
    mirror.wait_copied({"orders": 10})


@pytest.mark.parametrize("prefix, change, expected", [
    pytest.param("source.", {}, "ignored: source.security.protocol. Remove the prefix", id="mirrormaker"),
    pytest.param("", {"ssl.ca.location": "/no/ca"}, "ssl.ca.location: cannot load /no/ca", id="missing"),
    pytest.param("", {"ssl.keystore.location": "client.p12"}, "A relative path starts in /", id="relative"),
    pytest.param("", {"ssl.ca.location": "probe", "enable.ssl.certificate.verification": "false"},
                 "ignored: enable.ssl.certificate.verification", id="unverified"),
])
def test_a_client_file_that_fails_has_its_key_named(new_cluster, target, prefix, change, expected):
    source = new_cluster(layout="combined-mtls")
    properties = {prefix + key: value for key, value in (source.credentials.librdkafka("admin") | change).items()}
    for text in with_file(Mirror(target, source.bootstrap()), properties, works=False):
        assert expected in text, text


def test_a_tls_alert_names_tls_and_the_missing_file(target):
    class Alert(socketserver.BaseRequestHandler):
        def handle(self):
            self.request.recv(4096)
            self.request.sendall(bytes([21, 3, 3, 0, 2, 2, 80]))  # a fatal internal_error

    with socketserver.TCPServer(("127.0.0.1", 0), Alert) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        text = refusal(Mirror(target, f"127.0.0.1:{server.server_address[1]}"))
        server.shutdown()
    assert "it requires TLS" in text and ".properties on node" in text and "That file is missing" in text, text


@pytest.mark.parametrize("off", ["", "none"], ids=["java", "librdkafka"])
def test_the_certificate_must_name_the_host_unless_that_check_is_off(new_cluster, target, off):
    source = new_cluster(layout="combined-mtls")
    admin_of(source)("topic", "create", "orders", "-p", "1")
    fill(source, 0, 10)
    good = source.credentials.java("admin")
    node = source.brokers[0]
    source.stop()
    misnamed = source.credentials.certificate("other", ["DNS:other.example"])
    with open(node.config, "a") as f:
        f.write(f"listener.name.ssl.ssl.keystore.location={misnamed}.store\n")
    source.start()
    mirror = Mirror(target, source.bootstrap())
    mirror.write_secrets(good)
    wait_until("the mirror rejects the name", lambda: "address mismatch" in refusal(mirror), pause=0.2)
    mirror.write_secrets(good | {"ssl.endpoint.identification.algorithm": off})
    wait_until("the mirror is created", lambda: mirror("create", "--source", mirror.source, "--yes", code=None) and mirror.status())
    mirror.wait_copied({"orders": 10})


def test_scram_sessions_are_renewed_and_a_new_password_is_picked_up(new_cluster, target):
    def secrets(password: str) -> dict[str, str]:
        return {"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "SCRAM-SHA-512",
                "sasl.jaas.config": f'{SCRAM_MODULE} required username="copier" password="{password}";'}

    def set_password(password: str) -> None:
        admin_of(source)("user", "set", "copier", lines=[password])

    source = new_cluster(layout="combined-sasl",
                         settings={"sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-512", "connections.max.reauth.ms": 3000})
    set_password("first-s3cret")
    admin_of(source)("topic", "create", "orders", "-p", "1")
    mirror = Mirror(target, source.bootstrap())
    mirror.write_secrets(secrets("first-s3cret"))
    mirror.create()
    total, until = 0, time.monotonic() + 4  # longer than a session
    while time.monotonic() < until:
        fill(source, total, 10)
        total += 10
        mirror.wait_copied({"orders": total})

    set_password("second-s3cret")
    status = mirror.wait("the login fails", lambda status: "refused the SCRAM-SHA-512 login" in str(status))
    mirror.write_secrets(secrets("second-s3cret"))
    fill(source, total, 10)
    mirror.wait_copied({"orders": total + 10})
    assert "s3cret" not in str(status) + target.brokers[0].read_log()


def test_many_partitions_are_copied_across_a_restart_of_the_source(source, target, mirror):
    admin_of(source)("topic", "create", "orders", "-p", "300")
    fill(source, 0, 200)
    mirror.create()
    mirror.wait_copied({"orders": 200})
    source.brokers[0].kill()
    source.start()
    fill(source, 200, 3000)
    mirror.wait_copied({"orders": 3200})
    fill(source, 3200, 1)
    mirror.wait_copied({"orders": 3201})
    assert records(target) == records(source)
