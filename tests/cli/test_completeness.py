"""No command reports success for a partial result, and none needs more round trips for more topics or groups.

The tests are generated from scenarios.py, which must name every command of `kvorum help`.
"""
import json
import random
import re

import pytest
from bench import Bench
from load import wait_until
from programs import KVORUM, kvorum
from request_proxy import KINDS, Session
from scenarios import EXEMPT, SCENARIOS, Site
from terminal import Terminal

POLLS_MAX = 6  # requests of one API that are failed in turn
CHANGES = re.compile("^(Create|Delete|Alter|Incremental|Elect|Update|OffsetCommit|OffsetDelete|Produce)")
VOLATILE = re.compile(r"(^|_)(age|per|time|left|free|used|term|index|id|fingerprint|retries|percent|counters|connections)(_|$)|_ms$")
# A member and a value of it, and the members of the same object that this declares to be unknown.
MARKS = [("total_lag_known", False, "total_lag"), ("groups_complete", False, "groups"), ("lag_ms", None, "stuck_partitions"),
         ("state", "copying", ""),  # a mirror is "caught_up" only if every broker has confirmed it
         ("size_known", False, "size_bytes copied_bytes"),
         *(("replicas_down", count, "copies complete size_bytes") for count in (1, 2, 3))]


@pytest.fixture(scope="module")
def site():
    bench = Bench(KVORUM, None)
    try:
        yield Site(bench).furnish()
        assert not bench.crashed()
    finally:
        bench.close(False)


def differences(clean, got, path=""):
    """The paths of the values that differ, and that are neither null nor covered by a mark."""
    if isinstance(clean, dict) and isinstance(got, dict):
        if clean.get("seen_by") != got.get("seen_by"):  # another node's history
            return
        marked = {key for mark, value, keys in MARKS if got.get(mark, "") == value != clean.get(mark) for key in [mark, *keys.split()]}
        for key in (clean.keys() | got.keys()) - marked:
            if not VOLATILE.search(key) and key != "unknown_ages":
                yield from differences(clean.get(key), got.get(key, "missing"), f"{path}.{key}")
    elif isinstance(clean, list) and isinstance(got, list) and len(clean) == len(got):
        for pair in zip(clean, got, strict=True):
            yield from differences(*pair, f"{path}[]")
    elif got is not None and got != clean:
        yield path, f"{got!r:.150} instead of {clean!r:.150}"


def find_faults(site, command, sample=None):
    """Returns the number of faults that were tried, and a sentence for each that the command has hidden."""
    def notices(outcome, errors):
        return len(re.findall(scenario.notice, json.dumps(outcome) + errors)) if scenario.notice else 0
    scenario, sessions = SCENARIOS[command], [Session() for _ in range(3)]
    *earlier, (code, clean, errors) = [site.play(command, session, "60s") for session in sessions]
    assert code == scenario.code, errors
    unsteady = {path for _, outcome, _ in earlier for path, _ in differences(clean, outcome)}
    faults = [(call.api, call.number, kind) for call in sessions[-1].calls if call.number < POLLS_MAX for kind in KINDS]
    usual, tried, hidden = notices(clean, errors), 0, []
    for api, number, kind in random.sample(faults, min(sample, len(faults))) if sample else faults:
        session = Session((api, number, kind))
        code, outcome, errors = site.play(command, session, "1s" if kind == "silence" else "5s")
        if code < 0:
            hidden.append(f"{command}, {kind} for {api} {number}: it has crashed")
        tried += session.has_struck
        if code != scenario.code or not session.has_struck or notices(outcome, errors) > usual:
            continue
        if any(path not in unsteady for path, _ in differences(clean, outcome)):  # the cluster may have changed meanwhile
            earlier, (_, clean, _) = clean, site.play(command, Session(), "60s")
            unsteady |= {path for path, _ in differences(earlier, clean)}
        wrong = [f"{path} is {text}" for path, text in differences(clean, outcome) if path not in unsteady]
        repeated = session.counts[api] > sessions[-1].counts[api]
        if scenario.varies:
            wrong = [] if repeated else ["there is no notice"]
        # The broker has carried out a request whose response the proxy has spoilt, so the effect proves nothing.
        if CHANGES.match(api) and not repeated and session.counts[api] == 1:
            wrong.append("the change was not repeated")
        if wrong:
            hidden.append(f"{command}, {kind} for {api} {number}: {'; '.join(sorted(set(wrong))[:4])}")
    return tried, hidden


def test_every_command_has_a_scenario_or_a_reason():
    page = kvorum("help").stdout
    commands = {command for noun in kvorum("completion", "--", "").stdout.split()
                for command in re.findall(rf"^  ({noun} [a-z-]+) ", page, re.MULTILINE) or [noun]}
    assert sorted([*{name.partition(" -")[0] for name in SCENARIOS}, *EXEMPT]) == sorted(commands)


@pytest.mark.long
@pytest.mark.parametrize("command", SCENARIOS)
def test_each_request_fails_in_turn(site, command, note):
    tried, hidden = find_faults(site, command)
    note(f"{tried} faults")
    assert tried > 0 and not hidden, "\n".join(hidden)


@pytest.mark.xdist_group("site")
def test_a_sample_of_requests_fails(site):
    assert [text for command in random.sample(sorted(SCENARIOS), 8) for text in find_faults(site, command, 3)[1]] == []


@pytest.mark.xdist_group("site")
def test_missing_configs_fail_or_are_marked(site):
    def describe(kind):
        done = site.run("topic describe t busy -o json", Session(("DescribeConfigs", 0, kind), "t"))
        return done.returncode, {t["name"]: t["configs"] and len(t["configs"]) > 0 for t in json.loads(done.stdout)["topics"]}, done.stderr
    code, configs, errors = describe("error")
    assert (code, configs) == (6, {"t": None, "busy": True}) and "the result is incomplete" in errors and "--timeout" in errors
    assert describe("denial") == (0, {"t": None, "busy": None}, "")


@pytest.mark.xdist_group("site")
def test_the_default_deadline_limits_silence(site):
    """A search by time takes 40 ms per partition here, as it may in a bucket."""
    def slow():
        return Session(work_s=lambda call: call.api == "ListOffsets" and 0.04 * sum(
            p["timestamp"] >= 0 for topic in call.fields()["topics"] for p in topic["partitions"]))
    with site.cluster.broker(1).connect() as client:
        client.create_topic("wide", assignments=[[1]] * 150)
    line = "group reset new --topic wide --to-datetime now"
    site.prepare(line)
    site.proxy.session = slow()
    terminal = Terminal([site.cluster.binary, *line.split(), "-b", site.proxy.address], {"TERM": "xterm"})
    assert terminal.end(60) == 0 and terminal.text.count("planned") == 150 and "working: " in terminal.text, terminal.text[-500:]
    done = site.run(f"{line} --timeout 4s", slow())
    assert done.returncode == 1 and "raise --timeout" in done.stderr and done.stderr.count("\n") == 2, done.stderr
    site.prepare("topic rm wide --purge --yes")


def grow(site, count):
    """To this many topics, each with a group."""
    names = [f"many-{i}" for i in range(count)]
    with site.cluster.broker(1).connect(120) as client:
        client.request("CreateTopics", timeout_ms=100000, topics=[
            {"name": name, "num_partitions": 1, "replication_factor": 1, "configs": [{"name": "segment.ms", "value": "86400000"}]}
            for name in names])
        for broker in site.cluster.brokers:
            with broker.connect(120) as coordinator:
                wait_until("the last topic", lambda: coordinator.metadata(names[-1], False)["error"] == 0)
                for name in names:
                    if client.find_coordinator(name)[1] == broker.id:
                        coordinator.request("OffsetCommit", 8, group_id=name, topics=[
                            {"name": name, "partitions": [{"partition_index": 0, "committed_offset": 0}]}])
    wait_until("all groups have a lag", lambda: count == sum(
        g["total_lag_known"] for g in json.loads(site.run("group ls many-* -o json --timeout 60s").stdout)["groups"]))


@pytest.mark.long
def test_round_trips_do_not_grow(bench, note):
    site, trips = Site(bench).furnish(), {command: [] for command in SCENARIOS}
    for count in 10, 1000:
        grow(site, count)
        for command, scenario in SCENARIOS.items():
            session = Session(delay_s=0.02)
            code, outcome, errors = site.play(command, session, "200s")
            assert code in (0, 10, scenario.code), (command, errors)
            trips[command].append(session.round_trips)
            if command == "topic describe":
                topics = [t for t in outcome["output"][0]["topics"] if t["name"].startswith("many-")]
                assert count == sum(bool(t["configs"]) and t["partitions"][0]["high_watermark"] == 0 for t in topics)
    note(", ".join(f"{command} {few} to {many}" for command, (few, many) in trips.items() if many > few))
    # A request takes 500 topics or more, and polls vary.
    assert {command: pair for command, pair in trips.items() if pair[1] > pair[0] + 8} == {}
