"""kafka-configs, kafka-acls and client files against one broker.

The recordings hold what Apache Kafka 4.4's tools print. Lines are sorted, because those tools iterate over hash maps."""
import json
import re
import shlex
import signal
from collections import Counter

import pytest
from load import wait_until
from programs import ROOT
from shell import WAIT_S

CONFIGS = "kafka-configs.sh --bootstrap-server @"
ACLS = "kafka-acls --bootstrap-server @"
CONSUMER = "kafka-console-consumer --bootstrap-server @"
DERIVED = re.compile(r"STATIC_BROKER_CONFIG:num.io.threads=\d+, ")  # from the cores, unlike in Kafka
SETTINGS = {"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users": "User:ANONYMOUS",
            "offsets.topic.num.partitions": 1}


@pytest.fixture
def sh(new_shell):
    sh = new_shell(1, SETTINGS)
    sh.out("kvorum topic create orders -p 1")
    return sh


def comparable(lines):
    def sort_quotas(line):
        head, are, quotas = line.partition(" are ")
        return head + are + ", ".join(sorted(quotas.split(", "))) if line.startswith("Quota") else line
    return sorted(sort_quotas(line.rstrip().replace(" \t", "\t")) for line in lines if line.strip())


def replay(sh, tool, recording):
    """A command may end in "| PATTERN" to compare only the matching lines. Of a failure only the exit code counts."""
    for block in re.split(r"^\$ ", (ROOT / recording).read_text(), flags=re.MULTILINE)[1:]:
        command, *expected = block.splitlines()
        words, _, pattern = command.partition(" | ")
        code, out, err = sh.run(f"{tool} {words}")
        if "exit 1" in expected or any(line.startswith("fails with") for line in expected):
            sh.check(f"{command} fails", code == 1 and err and "Completed" not in out, (code, out, err))
        else:
            got = comparable(line for line in DERIVED.sub("", out).splitlines() if re.search(pattern, line))
            sh.check(command, (code, got) == (0, comparable(expected)), (code, err, set(got) ^ set(comparable(expected))))


def test_recordings(sh):
    replay(sh, CONFIGS, "tests/ecosystem/configs/kafka.txt")
    sh.out(f"{CONFIGS} --alter --client-defaults --delete-config consumer_byte_rate")
    replay(sh, "", "tests/cli/kafka_tools.txt")


def test_secrets_stay_out_of_messages(sh):
    for value in "SCRAM-SHA-256=[pasword=s3cret]", "SCRAM-SHA-256=password=a,s3cret", "scram-sha-256=[password=s3cret]":
        code, out, err = sh.run(f"{CONFIGS} --alter --user u --add-config {value}")
        sh.check(f"--add-config {value} is refused", code == 1 and err and "s3cret" not in out + err, (code, out, err))


def test_files_and_prompts(sh):
    sh.write("changes", b"\xef\xbb\xbfretention.ms=5\r\ncleanup.policy=compact,delete\r\n")
    sh.expect(f"{CONFIGS} --alter --topic orders --add-config-file changes", "Completed updating config for topic orders.\n")
    sh.check("the file's configs are set", "  retention.ms=5 " in (out := sh.out(f"{CONFIGS} --describe --topic orders")), out)
    sh.out(f"{ACLS} --add --allow-principal User:a --topic asked")
    question = ("Are you sure you want to delete all ACLs for resource filter "
                "`ResourcePattern(resourceType=TOPIC, name=asked, patternType=LITERAL)`? (y/n)\n")
    for reply, code, kept in (b"", 1, True), (b"n\n", 0, True), (b"y\n", 0, False):
        sh.expect(f"{ACLS} --remove --topic asked", question, code=code, stdin=reply)
        sh.equal(f"the reply {reply!r} decides", "User:a" in sh.out(f"{ACLS} --list --topic asked"), kept)


def test_a_wildcard_role_gets_a_warning(sh):
    code, _, err = sh.run(f"{ACLS} --add --deny-principal 'Role:*' --topic wild")
    sh.out(f"{ACLS} --remove --force --topic wild")
    assert code == 0 and "not a wildcard" in err


def group(sh, name):
    code, out, _ = sh.run(f"kvorum group describe {name} -o json")
    return json.loads(out)["groups"][0] if code == 0 else {}


def test_client_files(sh):
    sh.write("app", b"key.serializer=org.apache.kafka.common.serialization.StringSerializer\nenable.auto.commit=false \n"
                    b"group.protocol=consumer\nschema.registry.url=http://localhost:8081\nacks=1\n")
    sh.write("strict", b"auto.offset.reset=none\ntransactional.id=t\n")
    sh.write("misspelt", b"securty.protocol=SSL\n")
    for file in "app", "strict":
        sh.equal(f"kafka-topics takes the file {file}", sh.run(f"kafka-topics --bootstrap-server @ --list --topic orders --command-config {file}"),
                 (0, "orders\n", ""))
    sh.expect(f"{CONFIGS} --describe --user nobody --command-config misspelt", err='Did you mean "security.protocol"')
    sh.expect("kafka-console-producer --bootstrap-server @ --topic events --command-config app", stdin=b"one\n")
    for _ in range(2):  # nothing is committed
        sh.expect(f"{CONSUMER} --topic events --group peek --from-beginning --max-messages 1 --command-config app", "one\n")


def test_consumer_protocol(sh):
    def shares():
        return sorted(Counter(p["member_id"] for p in group(sh, "g").get("partitions", []) if p["member_id"]).values())

    sh.out("kvorum topic create shared -p 2")
    line = f"{CONSUMER} --topic shared --group g --from-beginning --command-property group.protocol=consumer"
    members = []
    for wanted in [2], [1, 1]:
        members.append(sh.start(line))
        wait_until(f"the assignment {wanted}", lambda wanted=wanted: shares() == wanted, WAIT_S)
        for partition in 0, 1:
            sh.out(f"kvorum produce shared -p {partition}", f"{len(members)}-{partition}\n".encode())
    sh.equal("the group has the consumer protocol", group(sh, "g")["type"], "consumer")
    wait_until("the commits", lambda: [p["committed"] for p in group(sh, "g")["partitions"]] == [2, 2], WAIT_S)
    for member in members:
        member.send_signal(signal.SIGTERM)
    sh.equal("each record is read once", sorted("".join(sh.finish(m)[1] for m in members).split()), ["1-0", "1-1", "2-0", "2-1"])
    sh.equal("both members have left", shares(), [])


def test_manual(sh):
    """Every example that uses a front end."""
    pages = "".join(page.read_text() for page in sorted((ROOT / "deploy/docs").glob("*.md"))).replace("\\\n", "")
    for line in re.findall(r"^ *(?:\./)?(kafka-(?:configs|acls|topics|console-consumer)\.sh .*localhost:9092.*)", pages, re.MULTILINE):
        words = shlex.join(shlex.split(line.replace("localhost:9092", "@"), comments=True))
        got = sh.run(words + " --timeout-ms 100" * ("consumer.sh" in line))
        sh.check(line, got[0] == 0, got)
