"""Keys and values that only start like a schema id, as Java's Longs do, and those that have one."""
import json
import random
import struct
import subprocess

import pytest
from confluent_kafka import Producer
from registries import PATIENCE, record

ONE_LONG = record({"name": "id", "type": "long"})
PLAIN = "it does not start with a schema id"
SMALL, LARGE = b"\x02", b"\x82\x80\x01"  # 1 and 8193 in Avro. With the second, a key has eight bytes


def framed(schema_id, payload):
    return struct.pack(">bi", 0, schema_id) + payload


def write(registry, topic, pairs):
    producer = Producer({"bootstrap.servers": registry.cluster.bootstrap(), "enable.idempotence": True})
    for key, value in pairs:
        producer.produce(topic, value, key, partition=0)
    assert producer.flush(PATIENCE) == 0


def keys(registry, topic):
    lines = registry.admin("consume", topic, "-e", "--decode", "-o", "json", "--quiet").splitlines()
    return [r.get("key_decoded", r.get("key_decode_error")) for r in map(json.loads, lines)]


@pytest.mark.parametrize("window", [b"", struct.pack(">q", 1700000000000)], ids=["long", "windowed"])
def test_a_search_writes_nothing(registry, window):
    def end():
        return registry.admin.json("topic", "describe", "_schemas")["topics"][0]["partitions"][0]["high_watermark"]

    topic, rng = f"counts{len(window)}", random.Random(1)
    for i in range(20):
        registry.register(f"other{i}-value", record(name=f"R{i}"))
    numbers = [rng.randrange(10 ** (digits - 1), 10**digits) for digits in (9, 12) for _ in range(10000)]
    write(registry, topic, [(struct.pack(">q", n) + window, b"needle" if i == 19999 else b"hay") for i, n in enumerate(numbers)])
    before = end()
    done = subprocess.run([registry.admin.binary, "consume", topic, "-e", "--search", "needle", "-b", registry.cluster.bootstrap()],
                          capture_output=True, text=True, timeout=PATIENCE, check=True)
    assert (done.stdout, "decoded" in done.stderr, end()) == ("needle\n", False, before)
    assert set(keys(registry, topic)) == {None}


def test_a_key_of_eight_bytes_needs_evidence(registry):
    schema_id = registry.register("shop.Order", ONE_LONG)
    write(registry, "bare", [(framed(schema_id, LARGE), b"v")])
    assert keys(registry, "bare") == [None]
    write(registry, "bare", [(framed(schema_id, SMALL), b"v"), (framed(schema_id, LARGE), b"v")])
    assert keys(registry, "bare") == [None, {"id": 1}, {"id": 8193}]
    assert registry.register("named-key", ONE_LONG) == schema_id
    write(registry, "named", [(framed(schema_id, LARGE), b"v"), (framed(schema_id, b""), b"v"), (framed(1 << 30, SMALL), b"v")])
    whole, cut, unknown = keys(registry, "named")
    assert whole == {"id": 8193} and isinstance(cut, str) and "cannot load schema" in unknown


def values(registry, topic):
    lines = registry.admin("consume", topic, "-e", "--decode", "-o", "json", "--quiet").splitlines()
    return [r.get("value_decoded", r.get("value_decode_error")) for r in map(json.loads, lines)]


def test_long_values_stay_plain(registry):
    subjects = "elsewhere-value", "elsewhere-shop.Id", "sums-eu-value", "sums-key"
    ids = [registry.register(subject, record({"name": f"plain{i}", "type": "long"})) for i, subject in enumerate(subjects)]
    for topic, schema_id in zip(("totals", "counted", "sums-e", "sums"), ids, strict=True):
        write(registry, topic, [(None, framed(schema_id, LARGE)), (None, struct.pack(">q", 1 << 40))])
        assert values(registry, topic) == [PLAIN, PLAIN], topic
    by_record = registry.register("shop.Count", record({"name": "count", "type": "long"}))
    write(registry, "small", [(None, struct.pack(">q", 5)), (None, framed(by_record, LARGE))])
    assert values(registry, "small") == [PLAIN, PLAIN]
    done = subprocess.run([registry.admin.binary, "consume", "totals", "-e", "--search", "needle", "-b", registry.cluster.bootstrap()],
                          capture_output=True, text=True, timeout=PATIENCE, check=True)
    assert "decoded" not in done.stderr


@pytest.mark.parametrize(("topic", "subject"), [("by-topic", "by-topic-value"), ("by-record", "shop.Short"), ("by-both", "by-both-shop.Short")])
def test_a_value_of_eight_bytes_decodes_under_each_naming_strategy(registry, topic, subject):
    field = topic.replace("-", "_")
    schema = record({"name": field, "type": "long"})
    schema_id = registry.register(f"also-{topic}-value", schema)
    assert registry.register(subject, schema) == schema_id
    write(registry, topic, [(None, framed(schema_id, LARGE))] * 2)
    assert values(registry, topic) == [{field: 8193}] * 2


def test_a_copied_value_of_eight_bytes_decodes_after_one_of_another_length(registry):
    schema_id = registry.register("original-value", record({"name": "copied", "type": "long"}))
    write(registry, "copy", [(None, framed(schema_id, payload)) for payload in (SMALL, LARGE)])
    assert values(registry, "copy") == [{"copied": 1}, {"copied": 8193}]


def test_a_schema_that_is_registered_during_a_read(registry):
    next_id = registry.register("earlier-value", record(name="Earlier")) + 1
    write(registry, "followed", [(framed(next_id, LARGE), framed(next_id, SMALL))])
    with subprocess.Popen([registry.admin.binary, "consume", "followed", "-n", "2", "--decode", "-o", "json", "-b", registry.cluster.bootstrap()],
                          stdout=subprocess.PIPE, text=True) as reader:
        assert "not found" in json.loads(reader.stdout.readline())["value_decode_error"]
        assert registry.register("followed-key", record({"name": "fresh", "type": "long"})) == next_id
        write(registry, "followed", [(framed(next_id, LARGE), framed(next_id, SMALL))])
        second = json.loads(reader.stdout.readline())
    assert (second["key_decoded"], second["value_decoded"]) == ({"fresh": 8193}, {"fresh": 1})


def test_long_json_numbers_keep_their_digits(registry):
    text = '{"id":12345678901234567890,"share":0.12345678901234567890}'
    write(registry, "exact", [(None, framed(registry.register("exact-value", {"type": "object"}, "JSON"), text.encode()))])
    assert registry.admin("consume", "exact", "-e", "--decode") == text + "\n"
    assert registry.admin("consume", "exact", "-e", "--decode", "-o", "json").endswith(f'"value_decoded":{text}}}\n')
    for condition, found in ("id = 12345678901234567890", text + "\n"), ("id = 12345678901234567891", ""), ("share = 0.12345678901234567891", ""):
        assert registry.admin("consume", "exact", "-e", "--decode", "--match", "field", "--search", condition) == found
