"""A topic that the ACLs hide is not a missing topic."""
import subprocess

import pytest
from programs import KVORUM, kvorum

COMMANDS = [
    "topic rm {} --if-exists --yes", "topic rm {} --yes", "topic describe {}", "topic alter {} -p 9", "topic trim {} --before-offset end --yes",
    "config get topic {}", "config set topic {} retention.ms=-1", "group reset mine --topic {} --to-earliest", "leader elect {}",
    "txn describe --topic {}", "topic restore {}", "trash rm {} --yes",
]
KAFKA_TOOLS = ["kafka-topics --describe --topic", "kafka-topics --delete --if-exists --topic", "kafka-configs --describe --topic"]


@pytest.mark.layouts(["separate-mtls"])
def test_a_user_without_rights_is_told_so(new_cluster, tmp_path):
    def run(user, line):
        return kvorum(*line.split(), "--timeout", 90, *cluster.admin_flags(user=user))

    cluster = new_cluster(3)
    for line in "acl allow User:stranger read group:mine topic:absent", "topic create payroll":
        assert run("admin", line).returncode == 0
    for line in COMMANDS:
        hidden, missing = (run("stranger", line.format(topic)) for topic in ("payroll", "unknown"))
        assert (hidden.returncode, hidden.stdout) == (5, ""), (line, hidden.stderr)
        assert 'you lack the Describe permission on topic "payroll"' in hidden.stderr, line
        assert missing.stderr.replace("unknown", "payroll") == hidden.stderr, "the message reveals which topics exist"
    assert [run("stranger", line.format("absent")).returncode for line in COMMANDS[:3]] == [0, 3, 3]
    assert run("stranger", "topic describe absent payroll").returncode == 5

    config = tmp_path / "client.properties"
    config.write_text("".join(f"{key}={value}\n" for key, value in cluster.credentials.java("stranger").items()))
    for line in KAFKA_TOOLS:
        result = subprocess.run([*line.split(), "payroll", "--bootstrap-server", cluster.bootstrap(), "--command-config", config],
                                executable=KVORUM, capture_output=True, text=True, check=False)
        assert result.returncode != 0 and "TOPIC_AUTHORIZATION_FAILED" in result.stderr and "exist" not in result.stdout, result
    assert run("admin", "topic ls").stdout.split().count("payroll") == 1
