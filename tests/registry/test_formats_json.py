"""Generated JSON Schemas, against the validator of the package jsonschema."""
import copy
import json
from random import Random

from formats import SEED, ours
from jsonschema import Draft7Validator, Draft202012Validator

SCALARS = [None, True, -1, 0, 1, 2.0, 2.5, 3, 6, "", "a", "ab", "béé"]
TYPES = ["null", "boolean", "integer", "number", "string", "array", "object"]
NAMES = ["a", "b", "ab"]


def value_of(random, depth=0):
    kind = random.randrange(3 + 3 * depth)
    if kind == 0:
        return [value_of(random, depth + 1) for _ in range(random.randrange(4))]
    if kind == 1:
        return {name: value_of(random, depth + 1) for name in random.sample(NAMES, random.randrange(4))}
    return random.choice(SCALARS)


class Generator:
    def __init__(self, random, choices):
        self.random, self.choices, self.nodes = random, choices, []
        self.modern = random.random() < 0.5
        self.validator = Draft202012Validator if self.modern else Draft7Validator
        self.root = self.node(0) | {"$schema": self.validator.META_SCHEMA["$id"]}
        self.nodes.append(self.root)

    def node(self, depth):
        node = {}
        for _ in range(self.random.randrange(1, 4)):
            node |= self.keywords(depth + 1)
        self.nodes += [node] if depth > 0 else []
        return node

    def child(self, depth):
        return self.random.choice([True, False, {"$ref": "#"}, {"$ref": "#", "type": "object"}]) if self.random.random() < 0.3 else self.node(depth)

    def keywords(self, depth):
        random, choice = self.random, self.random.choice
        flat = [
            lambda: {"type": choice([choice(TYPES), random.sample(TYPES, 4)])},
            lambda: choice([{"enum": random.sample(SCALARS, 5)}, {"const": value_of(random)}, {"uniqueItems": True}]),
            lambda: {choice(["min", "max"]) + choice(["imum", "Length", "Items", "Properties"]): random.randrange(3)},
            lambda: {choice(["exclusiveMinimum", "exclusiveMaximum", "multipleOf"]): choice([0.5, 1, 2, 3])},
            lambda: choice([{"pattern": choice(["^a", "b$", "^(?!a)"])}, {"required": random.sample(NAMES, choice([1, 2]))}]),
            lambda: {"dependentRequired" if self.modern else "dependencies": {choice(NAMES): [choice(NAMES)]}},
        ]
        nested = [
            lambda: {"properties": {name: self.child(depth) for name in random.sample(NAMES, 2)}},
            lambda: {"patternProperties": {choice(["^a", "b"]): self.child(depth)}},
            lambda: {choice(["additionalProperties", "additionalProperties", "items", "contains", "propertyNames"]): self.child(depth)},
            lambda: {"prefixItems" if self.modern else "items": [self.child(depth)]},
            lambda: {choice(["allOf", *self.choices]): [self.node(depth), self.node(depth)]},
            lambda: {key: self.node(depth) for key in choice([["not"], ["if", "then"], ["if", "else"]])},
        ]
        return choice(flat + (nested * 2 if depth < 3 else []))()

    def change(self):
        node = self.random.choice(self.nodes)
        if self.random.random() < 0.5:
            del node[next(iter(node))]
        if self.random.random() < 0.7:
            node |= self.keywords(2)


def test_encoding_accepts_what_the_validator_accepts():
    random = Random(SEED)
    cases = [(Generator(random, ["anyOf", "oneOf"]), [value_of(random) for _ in range(20)]) for _ in range(1000)]
    results = ours("JSON", ({"schema": json.dumps(g.root), "encode": [json.dumps(v) for v in values]} for g, values in cases))
    for (generator, values), got in zip(cases, results, strict=True):
        validator = generator.validator(generator.root)
        for value, record in zip(values, got["encoded"], strict=True):
            assert isinstance(record, str) == validator.is_valid(value), (json.dumps(generator.root), value, record)


def test_a_schema_is_compatible_with_itself():
    random = Random(SEED)
    texts = [json.dumps(Generator(random, ["anyOf", "oneOf"]).root) for _ in range(1000)]
    for text, got in zip(texts, ours("JSON", ({"schema": text, "old": text} for text in texts)), strict=True):
        assert got == {"compatible": True, "messages": []}, text


def test_a_compatible_reader_accepts_the_values_of_the_writer():
    random = Random(SEED)
    values = [value_of(random) for _ in range(2000)]
    pairs = []
    while len(pairs) < 2000:
        generator = Generator(random, ["anyOf"])  # the branches of a oneOf would overlap
        before = copy.deepcopy(generator.root)
        generator.change()
        if before != generator.root:
            pairs.append([generator.validator(schema) for schema in random.sample([before, generator.root], 2)])
    requests = [{"schema": json.dumps(reader.schema), "old": json.dumps(writer.schema)} for reader, writer in pairs]
    results = ours("JSON", requests)
    assert 600 < sum(got["compatible"] for got in results) < 1600
    for (reader, writer), request, got in zip(pairs, requests, results, strict=True):
        for value in random.sample(values, 40) if got["compatible"] else []:
            assert reader.is_valid(value) or not writer.is_valid(value), (request, value)
