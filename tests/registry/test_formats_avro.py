"""Generated Avro schemas and records, against Apache Avro for Java."""
import json
import re
from base64 import b64decode, b64encode
from collections import Counter
from pathlib import Path
from random import Random

from formats import SEED, exchange, framed, ours, unframed

DEFAULTS = {"null": None, "boolean": True, "int": -1, "long": 1 << 40, "float": 0.5, "double": 0.1, "bytes": "\xff", "string": "é"}
PRIMITIVES = list(DEFAULTS)


def apache(requests):
    return exchange([Path(__file__).parent / "avro-java/run"], requests)


class Generator:
    """Each decision depends on the seed and on its place in the schema. `changes` redraws a few of them, which gives a similar schema."""

    def __init__(self, seed, changes=None):
        self.seed, self.changes = seed, changes
        self.complete, self.open = [], []

    def pick(self, place, decision, options):
        if self.changes and self.changes.random() < 0.07:
            return self.changes.choice(options)
        return options[(hash((self.seed, place, decision)) >> 8) % len(options)]

    def type(self, place, space, in_union=False):
        """Returns the schema, its name in a union, and a list with a valid default if there is one."""
        kinds = ["primitive"] * 3 + ["enum", "fixed", "known", "recursive"]
        if place < 1000:
            kinds += ["array", "map"] + ["record"] * (30 if place == 1 else 2) + ["union"] * (0 if in_union else 4)
        kind = self.pick(place, 0, kinds)
        if kind in ("record", "enum", "fixed"):
            return self.named(kind, place, space)
        # Inside a namespace, there is no way to name a type that has none.
        names = [name for name in (self.complete if kind == "known" else self.open) if "." in name or not space]
        if kind == "known" and names:
            name = self.pick(place, 1, names)
            return name.removeprefix(space + "."), name, []
        if kind == "recursive" and names:
            name = self.pick(place, 1, names)
            return {"type": "array", "items": self.pick(place, 2, [name, ["null", name]])}, "array", [[]]
        if kind in ("array", "map"):
            key, empty = ("items", []) if kind == "array" else ("values", {})
            return {key: self.type(place * 10, space)[0], "type": kind}, kind, [empty]
        if kind == "union":
            return self.union(place, space)
        name = self.pick(place, 3, PRIMITIVES)
        return self.pick(place, 4, [name, name, {"type": name}, {"note": [1], "type": name}]), name, [DEFAULTS[name]]

    def union(self, place, space):
        branches = {}
        for i in range(self.pick(place, 5, [1, 2, 3, 4])):
            known = len(self.complete)
            branch = self.type(place * 10 + 5 + i if i else place, space, in_union=True)
            if branches.setdefault(branch[1], branch) is not branch:
                del self.complete[known:]
        return [branch[0] for branch in branches.values()], "union", next(iter(branches.values()))[2]

    def named(self, kind, place, outer):
        space = self.pick(place, 6, [outer, outer, "a", "b.c"])
        name, other = self.pick(place, 7, [(f"T{place}", f"U{place}"), (f"U{place}", f"T{place}")])
        full = f"{space}.{name}".lstrip(".")
        schema = {"type": kind, **self.pick(place, 8, [{"name": full}, {"namespace": space, "name": name}])}
        schema |= self.pick(place, 9, [{}, {"aliases": [other]}, {"aliases": ["a." + other], "x": 1}, {"doc": "a\ndoc"}])
        default = []
        if kind == "fixed":
            schema["size"] = self.pick(place, 10, [1, 2, 16])
        elif kind == "enum":
            schema["symbols"] = list(self.pick(place, 11, ["A", "AB", "BA", "ABC", "CA"]))
            schema |= self.pick(place, 12, [{}, {}, {"default": "A"}])
            default = ["A"]
        else:
            self.open.append(full)
            schema["fields"] = [self.field(place * 10 + i, space) for i in range(4) if self.pick(place, 20 + i, [1, 1, 0])]
            self.open.pop()
        self.complete.append(full)
        return schema, full, default

    def field(self, place, space):
        name, other = self.pick(place, 13, [(f"f{place}", f"g{place}"), (f"g{place}", f"f{place}")])
        schema, _, default = self.type(place, space)
        field = {"type": schema, "name": name}
        field |= self.pick(place, 14, [{}, {"x": "y", "aliases": [other]}, {"order": "ascending"}, {"order": "ignore", "doc": ""}])
        return field | ({"default": default[0]} if default and self.pick(place, 15, [0, 1]) else {})


def schema_text(seed, changes=None):
    return json.dumps(Generator(seed, changes).type(1, "")[0])


def test_verdicts_on_10000_pairs_are_those_of_schema_compatibility():
    random = Random(SEED)
    pairs = {}
    while len(pairs) < 10000:
        seed = random.getrandbits(40)
        texts = random.sample([schema_text(seed), schema_text(seed, random)], 2)
        if texts[0] != texts[1]:
            pairs[tuple(texts)] = {"schema": texts[0], "old": texts[1]}
    seen = Counter()
    for pair, got, expected in zip(pairs, ours("AVRO", pairs.values()), apache(pairs.values()), strict=True):
        assert "error" not in got | expected, (pair, got, expected)
        assert got["compatible"] == expected["compatible"] == (not got["messages"]), (pair, got)
        seen.update({re.search(r"\((\w+)\)$", message)[1] for message in got["messages"]} or ["compatible"])
    print(seen)
    assert 2500 < seen["compatible"] < 7000
    assert len(seen) == 7 and min(seen.values()) > 50, "all six rules decide some pairs"


def test_texts_and_records_are_those_of_apache_avro():
    random = Random(SEED)
    # In a record, because serializers treat a bare "bytes" differently.
    schemas = ['{"type":"record","name":"Top","fields":[{"name":"v","type":' + schema_text(random.getrandbits(40)) + "}]}"
               for _ in range(1000)]
    written = apache({"schema": schema, "seed": random.getrandbits(40)} for schema in schemas)
    assert not [w for w in written if "error" in w]
    results = ours("AVRO", ({"schema": schema, "decode": [framed(b64decode(r)) for r in w["records"]], "encode": w["values"]}
                            for schema, w in zip(schemas, written, strict=True)))
    read_back = apache({"schema": got["normalized"], "decode": [b64encode(unframed(r)).decode() for r in got["encoded"]]}
                       for got in results)
    for schema, expected, got, again in zip(schemas, written, results, read_back, strict=True):
        values = [json.loads(value) for value in expected["values"]]
        assert got["canonical"] == expected["canonical"]
        assert got["decoded"] == values, schema
        assert [json.loads(value) for value in again["values"]] == values, schema
