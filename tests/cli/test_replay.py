"""produce reads back what consume -o jsonl writes. librdkafka writes the originals and compares the copies."""
import json
import time

import pytest
from admin_command import Admin
from confluent_kafka import Consumer, Producer, TopicPartition
from shell import WAIT_S

FIELDS = [None, b"", b"text", bytes(range(256)), b"\0", "é\u2028😀\r\n".encode(), b"\xed\xa0\x80", b"\xef\xbb\xbf", b"null"]
HEADERS = [*(("again", value) for value in FIELDS), ("", b"no name")]
REFUSED = {
    "plain": "not one JSON object",
    '{"key": "k"}': 'no "value"',
    '{"Key": "k", "value": "v"}': '"Key" is unknown',
    '{"value": {"id": 1}}': "must be a string or null",
    '{"value": "a", "value": "b"}': "duplicate",
    '{"value": "a", "value_base64": "YQ=="}': "both",
    '{"value_base64": "?"}': "not base64",
    '{"value": "", "headers": {"a": "b"}}': "array of objects",
    '{"value": "", "headers": [{"value": "b"}]}': "array of objects",
    '{"value": "", "schema_version": 2}': "schema_version",
}


def settings(cluster):
    return {"bootstrap.servers": cluster.bootstrap(), **cluster.credentials.librdkafka("admin")}


def read(cluster, topic, count, partitions=1):
    consumer = Consumer(settings(cluster) | {"group.id": "reader", "enable.auto.commit": False})
    consumer.assign([TopicPartition(topic, p, 0) for p in range(partitions)])
    got = consumer.consume(count, WAIT_S)
    assert [m.error() for m in got] == [None] * count
    records = sorted((m.partition(), m.offset(), m.timestamp()[1], m.key(), m.value(), m.headers()) for m in got)
    consumer.close()
    return records


@pytest.mark.layouts(["combined-plaintext", "separate-mtls"])
def test_replay_keeps_every_byte(new_cluster):
    cluster = new_cluster(3)
    admin = Admin(cluster.binary, cluster.brokers)
    admin("topic", "create", "dead", "copy", "fresh", "-p", "3")
    began_ms = int(time.time() * 1000)
    pairs = [(key, value) for key in FIELDS for value in FIELDS] + [(b"large", b"\xff" * 500000)]
    producer = Producer(settings(cluster) | {"enable.idempotence": True})
    for n, (key, value) in enumerate(pairs):
        producer.produce("dead", value, key, partition=n % 3, timestamp=began_ms - 1 - n, headers=HEADERS[:n % 12])
    assert producer.flush(WAIT_S) == 0
    originals = read(cluster, "dead", len(pairs), 3)
    assert {r[3:5] for r in originals} == set(pairs)
    lines = admin("consume", "dead", "-e", "-o", "jsonl").split("\n")

    admin("produce", "copy", "--input", "jsonl", "--keep-partition", "--keep-timestamp", lines=lines)
    assert read(cluster, "copy", len(pairs), 3) == originals

    admin("produce", "fresh", "--input", "jsonl", "-H", "replayed=1", lines=lines)
    fresh = read(cluster, "fresh", len(pairs), 3)
    assert {r[3:5]: r[5] for r in fresh} == {r[3:5]: [*(r[5] or []), ("replayed", b"1")] for r in originals}
    assert min(r[2] for r in fresh) >= began_ms
    assert len({r[0] for r in fresh if r[3] == b"text"}) == 1


def test_replay_needs_only_the_partitions_of_its_records(new_cluster):
    cluster = new_cluster(3)
    admin = Admin(cluster.binary, cluster.brokers)
    admin("topic", "create", "t", "-p", "3", "-r", "1")
    admin("produce", "t:0", "--value", "x")
    line = admin("consume", "t:0", "-e", "-o", "jsonl").strip()
    cluster.broker(admin.json("topic", "describe", "t")["topics"][0]["partitions"][2]["leader"]).kill()
    admin.run("produce", "t", "--input", "jsonl", lines=[line], timeout="3s")
    assert admin("consume", "t:0", "-e").split() == ["x", "x"]


def test_replay_of_records_with_a_schema(new_shell, registry):
    sh = new_shell(1, registry)
    sh.out("kvorum topic create dead copy -p 1")
    sh.write("n.proto", b'syntax = "proto3"; message N { uint64 n = 1; }')
    sh.write("k.avsc", b'"string"')
    sh.out("kvorum schema add v n.proto --timeout 60s")
    sh.out("kvorum schema add k k.avsc")
    sh.out("kvorum produce dead --schema v --schema-key k -K =", b'"a"={"n": 1}\n"b"={"n": "18446744073709551615"}\n')
    for flag in "", "--decode":
        sh.out("kvorum produce copy --input jsonl", sh.out(f"kvorum consume dead -e -o jsonl {flag}").encode())
    assert [r[3:] for r in read(sh.cluster, "copy", 4)] == [r[3:] for r in read(sh.cluster, "dead", 2)] * 2


def test_replay_stops_at_a_bad_line(new_shell):
    sh = new_shell(1)
    sh.out("kvorum topic create t many -p 1")
    for line, reason in REFUSED.items():
        code, _, err = sh.run("kvorum produce t --input jsonl", f'\ufeff{{"value": "before"}}\r\n\n{line}\n{{"value": "after"}}'.encode())
        assert code == 1 and "line 3 " in err and reason in err, (line, err)
    for flag, reason in ("--keep-partition", "partition 7"), ("--keep-timestamp", 'no "timestamp"'):
        sh.expect(f"kvorum produce t --input jsonl {flag}", code=1, err=reason, stdin=b'{"value": "", "partition": 7}')
    for words in "t --input csv", "t --keep-partition", "t --input jsonl -K :", "t:0 --input jsonl --keep-partition":
        sh.expect(f"kvorum produce {words}", code=2)
    sh.out("kvorum produce many --input jsonl", json.dumps({"value": "", "headers": [{"key": "h"}] * 10001}).encode())
    dump = sh.out("kvorum consume many -e -o jsonl").encode()
    sh.expect("kvorum produce t --input jsonl", code=1, err="left out some of its headers", stdin=dump)
    sh.expect("kvorum produce t --dry-run", "would write 1 record to t\n", err="add --input jsonl", stdin=dump)
    sh.expect("kvorum consume t -e", "before\n" * len(REFUSED))


def test_a_dry_run_agrees_with_the_broker(new_shell):
    sh = new_shell(1)
    sh.out("kvorum topic create t -c cleanup.policy=compact -c max.message.bytes=1000 -c message.timestamp.before.max.ms=1d")
    for record, flags, code in [({"key": None}, "", 1), ({"value": "x" * 929}, "", 0), ({"value": "x" * 930}, "", 1),
                                ({"value": "x" * 5000}, "--codec zstd", 0),
                                *(({"timestamp": ms}, "--keep-timestamp", int(ms > 0)) for ms in (-1, 1, 10**13))]:
        line = json.dumps({"key": "k", "value": "v"} | record).encode()
        assert [sh.run(f"kvorum produce t --input jsonl {flags} {how}", line)[0] for how in ("--dry-run", "")] == [code, code], record
