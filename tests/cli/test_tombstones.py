"""A tombstone reaches its key wherever a producer has put it, and a replayed record returns to its partition."""
import json
import re

import pytest
from admin_command import Admin
from confluent_kafka import Producer
from load import wait_until
from page import PAGE, Procedure
from shell import WAIT_S

KEYS = [f"id{i}" for i in range(30)]
COMPACT_AT_ONCE = ("-c", "cleanup.policy=compact", "-c", "segment.ms=1", "-c", "min.cleanable.dirty.ratio=0")


class Erasing(Procedure):
    page = PAGE.with_name("producing.md")


def producer_of(cluster, **settings):
    return Producer({"bootstrap.servers": cluster.bootstrap(), **cluster.credentials.librdkafka("admin"), **settings})


def write(producer, topic, keys, **fields):
    for key in keys:
        producer.produce(topic, "secret", key, **fields)
    assert producer.flush(WAIT_S) == 0


def places(records, value):
    return sorted((r["key"], r["partition"]) for r in records if r["value"] == value)


def read(admin, topic):
    return [json.loads(line) for line in admin("consume", topic, "-e", "-o", "jsonl").splitlines()]


@pytest.mark.parametrize("layout", ["separate-mtls"])
def test_the_manual_erases_the_keys_of_a_python_service(new_cluster):
    cluster = new_cluster(3, {"log.cleaner.backoff.ms": 200})
    admin = Admin(cluster.binary, cluster.brokers)
    admin("topic", "create", "users", "-p", "6", *COMPACT_AT_ONCE)
    producer = producer_of(cluster)
    write(producer, "users", [*KEYS, "stays"])
    for key in KEYS[2:10]:
        assert admin.run("produce", "users", "--key", key, "--tombstone").stderr == ""
    steps = Erasing(cluster, "Erasing a key from a compacted topic", {"id2 id3": " ".join([KEYS[0], *KEYS[10:]])})
    steps.run("--key id1")
    steps.run("--input keys")

    def values_after_writes():
        for partition in range(6):
            write(producer, "users", ["later"], partition=partition)
        return {key for key, _ in places(read(admin, "users"), "secret")}
    wait_until("compaction has removed the values", values_after_writes, accept=lambda keys: keys == {"stays", "later"}, pause=0.3)

    admin("topic", "create", "private", "-p", "6", "-c", "cleanup.policy=compact")
    write(producer, "private", ["id1"])
    admin("acl", "allow", "User:stranger", "write", "topic:private")
    writer = Admin(cluster.binary, cluster.brokers, user="stranger")
    blind = wait_until("the ACL applies", lambda: writer.run("produce", "private", "--key", "id1", "--tombstone", "-q", "-o", "jsonl", code=None),
                       accept=lambda done: done.stdout)
    assert blind.returncode == 1 and "may not read the configs" in blind.stderr
    assert "you may not read it" in blind.stderr and "--all-partitions" in blind.stderr and not json.loads(blind.stdout)["complete"]
    sure = writer.json("produce", "private", "--key", "id1", "--tombstone", "--all-partitions")
    assert sure["complete"] and sorted(p["partition"] for p in sure["partitions"]) == list(range(6))
    admin("acl", "allow", "User:stranger", "read", "topic:private")
    wait_until("a user without DescribeConfigs erases",
               lambda: writer.run("produce", "private", "--key", "id1", "--tombstone", code=None).returncode == 0)


def test_tombstones_go_exactly_where_their_keys_are(new_shell):
    sh = new_shell(1)
    sh.out("kvorum topic create t -p 2 -c cleanup.policy=compact")
    write(producer_of(sh.cluster), "t", KEYS)
    sh.out("kvorum topic alter t -p 7")
    wait_until("the partitions exist", lambda: sh.run("kvorum consume t:6 -e")[0] == 0)
    write(producer_of(sh.cluster), "t", KEYS)
    transaction = producer_of(sh.cluster, **{"transactional.id": "open", "transaction.timeout.ms": 600000})
    transaction.init_transactions(WAIT_S)
    transaction.begin_transaction()
    write(transaction, "t", ["id0", "open"], partition=6)
    held = sorted(set(places(sh.records("t"), "secret")))

    sh.expect("kvorum produce t --tombstone --input keys --dry-run", f"would write {len(held)} records to t\n",
              stdin="\n".join([*KEYS, "open"]).encode())
    report = json.loads(sh.out("kvorum produce t --key id0 --tombstone -o json"))
    assert report["complete"] and sorted(p["partition"] for p in report["partitions"]) == [p for key, p in held if key == "id0"]
    assert {"partition": report["partition"], "offset": report["offset"]} in report["partitions"]
    sh.out("kvorum produce t --tombstone --input keys", "\r\n".join([*KEYS[1:], "", *KEYS[1:]]).encode())
    sh.out("kvorum produce t --tombstone --input jsonl", b'{"key": "open", "value": "v", "headers": [{"key": "name", "value": "Ann"}]}')
    transaction.commit_transaction(WAIT_S)
    records = sh.records("t")
    assert places(records, None) == held and not any(r["headers"] for r in records)

    sh.expect("kvorum produce t:5 --key id1 --tombstone")
    sh.expect("kvorum produce t --key typo --tombstone", err="no partition of t holds a value for this key")
    new = [r for r in sh.records("t") if r not in records]
    sh.expect("kvorum produce t --key typo --tombstone", err="holds a value for this key")  # the key now has a tombstone
    assert sorted(r["key"] for r in new) == ["id1", "typo"] and ("id1", 5) in places(new, None)
    sh.expect("kvorum produce t --input jsonl", err="without a search", stdin=b'{"key": "id1", "value": null}')
    for words in ("--input keys", "--all-partitions", "--tombstone --all-partitions", "--tombstone --input keys --key k", "--partitioner md5",
                  "-p 1 --partitioner java", "-p 1 --key k --tombstone --all-partitions"):
        sh.expect(f"kvorum produce t {words}", code=2)


def test_many_keys_share_one_search(new_shell):
    sh = new_shell(1)
    keys = [f"user-{i}" for i in range(20000)]
    sh.out("kvorum topic create t -p 4 -c cleanup.policy=compact")
    write(producer_of(sh.cluster), "t", keys)
    code, _, err = sh.run("kvorum produce t --tombstone --input keys", "\n".join([*keys, "typo"]).encode())
    assert code == 0 and "1 of the 20001 keys, first that of line 20001" in err, err
    records = [r for r in sh.records("t") if r["key"] != "typo"]
    assert places(records, None) == places(records, "secret")


def test_a_search_that_cannot_finish_says_so(new_shell):
    sh = new_shell(3)
    sh.out("kvorum topic create t -p 3 -r 1 -c cleanup.policy=compact")
    [partitions] = [t["partitions"] for t in json.loads(sh.out("kvorum topic describe t -o json"))["topics"]]
    home = json.loads(sh.out("kvorum produce t --key k --value v -o json"))["partition"]
    sh.cluster.broker(next(p["leader"] for p in partitions if p["leader"] != partitions[home]["leader"])).kill()
    code, out, err = sh.run("kvorum produce t --key k --tombstone --timeout 5s -o json")
    assert code == 1 and re.search("not searched completely, because partition . has no leader", err), err
    assert (json.loads(out)["partition"], json.loads(out)["complete"]) == (home, False)


def test_a_topic_that_is_not_compacted_gets_no_tombstone(new_shell):
    sh = new_shell(1)
    sh.out("kvorum topic create t -p 2")
    sh.out("kvorum produce t --key k --value v")
    for words in "t --key k", "t --key k --dry-run", "t --key k --all-partitions", "t:0 --key k", "t --input keys", "t --input jsonl":
        sh.expect(f"kvorum produce {words} --tombstone", code=1, err="is not compacted")
    sh.expect("kvorum produce misspelled --key k --tombstone", code=3, err="does not exist")
    sh.out("kvorum produce t --input jsonl", b'{"key": "k", "value": null}')
    assert [r["value"] for r in sh.records("t")] == ["v", None]


@pytest.mark.long
def test_a_search_goes_on_while_it_makes_progress(new_shell):
    """A quota makes the topic take 40 s to read, which is longer than the default timeout."""
    sh = new_shell(1)
    sh.out("kvorum topic create t -p 2 -c cleanup.policy=compact")
    sh.out("kvorum produce t:0 -K :", (b"other:" + b"x" * 10000 + b"\n") * 2600)
    sh.out("kvorum produce t:0 --key k --value v")
    sh.out("kvorum quota set client:kvorum-console fetch=512K")
    code, out, err = sh.run("kvorum produce t --key k --tombstone -o json")
    assert code == 0 and json.loads(out)["complete"] and json.loads(out)["partition"] == 0, err


def test_partitioners_agree_with_librdkafka(new_shell):
    sh = new_shell(1)
    for ours, theirs in ("java", "murmur2"), ("librdkafka", "consistent_random"), ("sarama", "fnv1a"):
        sh.out(f"kvorum topic create {ours} -p 7")
        write(producer_of(sh.cluster, partitioner=theirs), ours, [*KEYS, "Zoë"])
        sh.out(f"kvorum produce {ours} -K : --partitioner {ours}", "".join(f"{key}:ours\n" for key in [*KEYS, "Zoë"]).encode())
        records = sh.records(ours)
        assert places(records, "ours") == places(records, "secret")


def test_a_replayed_record_returns_to_its_partition(new_shell):
    sh = new_shell(1)
    sh.out("kvorum topic create t java dead -p 6")
    producer = producer_of(sh.cluster)
    write(producer, "t", KEYS)
    originals = places(sh.records("t"), "secret")
    dump = sh.out("kvorum consume t -e -o jsonl")
    sh.out("kvorum produce t --input jsonl", dump.replace("secret", "again").encode())
    assert places(sh.records("t"), "again") == originals

    for i, (key, partition) in enumerate(originals):
        prefix = ["__dlq.errors.", "__connect.errors.", "__streams.errors.", "kafka_dlt-original-"][i % 4]
        number = partition.to_bytes(4, "big") if i % 4 == 3 else str(partition)
        producer.produce("dead", "letter", key, partition=0, headers=[(prefix + "topic", "t"), (prefix + "partition", number)])
    assert producer.flush(WAIT_S) == 0
    letters = sh.out("kvorum consume dead -e -o jsonl")
    sh.out("kvorum produce t --input jsonl", letters.encode())
    assert places(sh.records("t"), "letter") == originals

    sh.out("kvorum produce java --input jsonl", letters.encode())
    by_java = places(sh.records("java"), "letter")
    sh.out("kvorum produce t --input jsonl --partitioner java", dump.replace("secret", "hashed").encode())
    assert places(sh.records("t"), "hashed") == by_java != originals
    sh.out("kvorum topic rm t --yes")
    sh.out("kvorum topic create t -p 6")
    sh.out("kvorum produce t --input jsonl", dump.encode())
    assert places(sh.records("t"), "secret") == by_java, "a new topic is no origin"
