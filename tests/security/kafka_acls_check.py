"""Apache Kafka's kafka-acls against Kvorum. Each call starts a JVM, so this runs on demand:

    tests/security/run tests/security/kafka_acls_check.py
"""
import subprocess

from acl_table import PASSWORD, settings
from needs import need
from test_acls import run


def test_kafka_acls_adds_lists_and_removes(new_cluster, tmp_path):
    cluster = new_cluster(protocol="SASL_PLAINTEXT", settings=settings(["app"]))

    def kafka_acls(words, user="admin", code=0):
        config = tmp_path / "client.properties"
        config.write_text("security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.jaas.config="
                          f'org.apache.kafka.common.security.plain.PlainLoginModule required username="{user}" password="{PASSWORD}";')
        done = subprocess.run(
            ["java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", need("tests/bench/setup kafka") + "/*",
             "org.apache.kafka.tools.AclCommand", "--bootstrap-server", cluster.bootstrap(), "--command-config", config, *words.split()],
            capture_output=True, text=True, timeout=300, check=False)
        assert done.returncode == code, done
        return done.stdout + done.stderr

    grant = "--allow-principal User:app --producer --consumer --topic app- --group app- --resource-pattern-type prefixed"
    kafka_acls(f"--add {grant}")
    run(cluster, "app", "topic", "create", "app-1")
    run(cluster, "admin", "acl", "deny", "User:*", "write", "topic:app-1", "--host", "10.0.0.0/8")
    listed = kafka_acls("--list --topic app-1 --resource-pattern-type match")
    assert "principal=User:app, host=*, operation=READ, permissionType=ALLOW" in listed
    assert "principal=User:*, host=10.0.0.0/8, operation=WRITE, permissionType=DENY" in listed
    assert "ClusterAuthorizationException" in kafka_acls("--list", user="app", code=1)
    kafka_acls(f"--remove --force {grant}")
    assert run(cluster, "admin", "acl", "ls", "--no-headers").split() == ["Deny", "User:*", "Write", "topic:app-1", "10.0.0.0/8"]
