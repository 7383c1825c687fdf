"""Generated scripts get the same responses from Kvorum as from Kafka, except where differences.toml has a row."""
import ast
import functools
import hashlib
import json
import lzma
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
import scripts
import table
import targets
import verdict
from programs import BUILD
from shrink import shrink

HERE = Path(__file__).resolve().parent
RECORDING = HERE / "kafka-4.4.json.xz"
# These seeds have found faults, or show rows that name the comparison as their test.
RECORDED_SEEDS = (1012, 1025, 1043, 1046, 1061, 1079, 1082, 1087, 1110, 1124, 1135, 1162, 1228, 2063)
PLAYERS = ("batches", "player", "probes", "scripts", "steps_groups", "steps_producers", "steps_topics", "targets")
AT_ONCE = 100
OUTDATED = "The steps have changed since Kafka was recorded. Run: tests/differential/run recorded-seeds --record"


@pytest.fixture
def layout():
    return "separate-plaintext"


def load(path):
    return json.loads(lzma.decompress(path.read_bytes()))


def save(path, value):
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_bytes(lzma.compress(json.dumps(value).encode(), preset=2))


class Pair:
    """Kvorum, and a Kafka that starts when a script is not in the cache."""

    def __init__(self, bench):
        self.bench = bench
        code = "".join(ast.dump(ast.parse((HERE / f"{name}.py").read_text())) for name in PLAYERS)
        self.cache = BUILD / "differential/cache" / hashlib.sha256(code.encode()).hexdigest()[:16]

    @functools.cached_property
    def kafka(self):
        return targets.start_kafka(self.bench)

    @functools.cached_property
    def kvorum(self):
        return targets.start_kvorum(self.bench)

    def on_kafka(self, some):
        paths = [self.cache / f"{hashlib.sha256(json.dumps(script).encode()).hexdigest()}.json.xz" for script in some]
        missing = {path: script for path, script in zip(paths, some, strict=True) if not path.exists()}
        played = dict(zip(missing, scripts.play(self.kafka, list(missing.values())), strict=True)) if missing else {}
        for path, transcript in played.items():
            save(path, transcript)
        return [played.get(path) or load(path) for path in paths]

    def verdicts(self, some):
        with ThreadPoolExecutor(1) as pool:
            theirs = pool.submit(self.on_kafka, some)
            ours = scripts.play(self.kvorum, some)
            return list(map(verdict.compare, theirs.result(), ours))


def summarize(verdicts, note):
    """verdicts are by seed. Returns the first seed and difference of each kind that no row accepts, and the rows that were used."""
    kinds, rows = {}, sum((v.rows for v in verdicts.values()), Counter())
    # A seed's later differences may follow from its first.
    for _, seed, difference in sorted(((i, seed, d) for seed, v in verdicts.items() for i, d in enumerate(v.unaccepted)),
                                      key=lambda found: found[:2]):
        kinds.setdefault(difference.kind, (seed, difference))
    note(f"{len(verdicts)} seeds, of which {sum(bool(v.unaccepted) for v in verdicts.values())} differ: "
         f"{sum(v.compared for v in verdicts.values())} responses compared, "
         f"{sum(v.left_out for v in verdicts.values())} left out after the clusters had diverged")
    note("accepted: " + ", ".join(f"{name} {count}" for name, count in sorted(rows.items())))
    stuck = {seed: v.kafka_stuck for seed, v in verdicts.items() if v.kafka_stuck}
    for seed, why in stuck.items():
        note(f"seed {seed} was compared only until Kafka got stuck in {why[:200]}")
    assert len(stuck) <= len(verdicts) // 20
    return kinds, rows


def report(kinds):
    return "\n".join(f"seed {seed}: {difference}" for seed, difference in kinds.values())


def test_recorded_seeds(bench, request, note):
    some = [scripts.generate(seed) for seed in RECORDED_SEEDS]
    if request.config.option.record:
        save(RECORDING, {"scripts": some, "transcripts": Pair(bench).on_kafka(some)})
        bench.retire()
    recording = load(RECORDING)
    assert recording["scripts"] == some, OUTDATED
    verdicts = map(verdict.compare, recording["transcripts"], scripts.play(targets.start_kvorum(bench), some))
    kinds, rows = summarize(dict(zip(RECORDED_SEEDS, verdicts, strict=True)), note)
    if kinds:
        pytest.fail(report(kinds), pytrace=False)
    assert {row.name for row in table.rows() if row.test == "comparison"} <= set(rows), "these rows have no test, or no longer apply"


@pytest.mark.long
@pytest.mark.timeout(4 * 3600)
def test_live(bench, request, note):
    option, pair, verdicts = request.config.option, Pair(bench), {}
    seeds = option.seeds or range(option.seed, option.seed + AT_ONCE)
    for at in range(0, len(seeds), AT_ONCE):
        batch = seeds[at:at + AT_ONCE]
        verdicts |= zip(batch, pair.verdicts([scripts.generate(seed) for seed in batch]), strict=True)
    kinds, _ = summarize(verdicts, note)
    print(report(kinds))
    for kind, (seed, difference) in list(kinds.items())[:option.shrink]:
        short = shrink(scripts.generate(seed), difference.entry["step"],
                       lambda some, k=kind: [any(d.kind == k for d in v.unaccepted) for v in pair.verdicts(some)])
        print(f"\n{kind}\nSeed {seed} shrinks to {json.dumps(short)}. On Kafka:")
        for entry in pair.on_kafka([short])[0]:
            print(f"  {entry['api']} v{entry['version']} to {entry['role']}: {verdict.brief(entry['request'], 400)}")
    assert not list(kinds)
