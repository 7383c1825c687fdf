"""Applications fare no worse than on Apache Kafka, and recover from a lost machine with the manual's settings."""
import os
import re
import shutil
import signal
import time
from collections import defaultdict
from pathlib import Path

import events
import operations
import pytest
import recording
from application import Application
from clusters import SETTINGS, add_proxies, new_generated, new_kafka, new_network
from fleet import Fleet
from judging import judge
from libraries import MODES, UNCOMMITTED_MODES, command
from programs import BUILD

LIBRARIES = os.environ.get("LIBRARIES", "").split() or MODES
EVERYONE = {f"{library}.{mode}" for library in LIBRARIES for mode in MODES[library]}
ON_KAFKAJS = ("kafkajs", "nestjs")


@pytest.fixture(autouse=True)
def installed():
    for library in LIBRARIES:
        command(library)


def applications_of(scenario):
    if scenario is events.moves:
        return {f"{library}.{mode}" for library in LIBRARIES for mode in UNCOMMITTED_MODES}
    if scenario is events.compacted:
        return {f"{library}.default" for library in LIBRARIES}
    if scenario is events.proxies:
        return {name for name in EVERYONE if name.startswith(ON_KAFKAJS) and name != "kafkajs.transactional"}
    return EVERYONE


def play(fleet, scenario, logs):
    try:
        scenario(fleet)
    finally:
        place = BUILD / "applications/logs" / logs
        shutil.rmtree(place, ignore_errors=True)
        place.mkdir(parents=True)
        for log in Path(fleet.cluster.dir).glob("*.log"):
            shutil.copy(log, place)
    return fleet.outcomes


def expect_quick_failover(outcomes):
    """With the failover hint, no client may stall and kafkajs may not crash, however they fare on Kafka.

    kafka-go joins as a new member, and its group may then wait for the old one's session."""
    for name, outcome in outcomes.items():
        if name.startswith("kafka-go"):
            continue
        outcome["seconds"] = 0
        outcome.pop("stall", None)
        if name.startswith(ON_KAFKAJS):
            outcome.pop("crash", None)


def logged(cluster, pattern):
    return {found for node in cluster.brokers for found in re.findall(pattern, node.read_log())}


def add_expired_sessions(cluster, outcomes):
    """kafkajs keeps its member id through a pause. If that expires, it may join several times at once and wait for each of those members."""
    for name in logged(cluster, r'member_expired group="([\w-]+\.\w+)') & outcomes.keys():
        if name.startswith(ON_KAFKAJS):
            outcomes[name]["expired"] = "the brokers' own pause ended a session"


def add_rebalances(cluster, outcomes):
    """Each group has had two generations with members, or fewer if they joined together."""
    for name, generation in logged(cluster, r'event=rebalance group="([\w-]+\.\w+)[^"]*" generation=(\d+) members=2'):
        if name.startswith(ON_KAFKAJS) and name in outcomes and int(generation) >= 2:
            outcomes[name]["rebalance"] = f"in generation {generation}"


def check_classes(cluster):
    """Which library got which class, by its default client id. The brokers do not log the class `other`."""
    libraries = {"kafkajs": "kafkajs", "nestjs": "nestjs", "rdkafka": "librdkafka"}
    expected = {("kafkajs", name) for name in ON_KAFKAJS if name in LIBRARIES}
    expected |= {("librdkafka", "librdkafka") for name in ("librdkafka", "confluent-js") if name in LIBRARIES}
    expected |= {("franz-go", "kgo")} if "franz-go" in LIBRARIES else set()
    found = logged(cluster, r'client_class class=([\w-]+) software="(.*)" client_id="(\w*)')
    assert {(kind, libraries.get(client, client)) for kind, _, client in found} == expected
    assert len({software for kind, software, _ in found if kind == "librdkafka"}) == len({"librdkafka", "confluent-js"} & set(LIBRARIES))


def case(scenario, layout, *marks, settings=None):
    return pytest.param(scenario, layout, SETTINGS | (settings or {}), id=scenario.__name__, marks=marks)


@pytest.mark.timeout(1800)
@pytest.mark.parametrize(("scenario", "layout", "settings"), [
    case(events.idle, "combined-plaintext", settings=events.EXPIRIES),
    case(events.restarts, "separate-mtls"),
    case(events.pause, "combined-plaintext"),
    case(events.kill, "separate-mtls", pytest.mark.smoke),
    case(events.changes, "combined-plaintext"),
    case(events.moves, "separate-mtls"),
    case(events.compacted, "separate-mtls", settings={"log.cleaner.backoff.ms": 500, "kvorum.log.level": "debug"}),
    case(events.outages, "combined-mtls", settings={"kvorum.log.level": "debug"}),
    case(events.proxies, "combined-plaintext")])
def test_no_worse_than_kafka(bench, note, pytestconfig, scenario, settings):
    name, everyone = scenario.__name__, applications_of(scenario)
    if not everyone:
        pytest.skip("none of LIBRARIES takes part")
    if pytestconfig.option.record:
        network = new_network(bench) if scenario is events.outages else None
        cluster = new_kafka(bench, settings, network and network.places())
        bootstrap = add_proxies(cluster, settings) if scenario is events.proxies else None
        cluster.start()
        operations.wait_for_preferred_leaders(cluster)
        recording.add(name, play(Fleet(bench, cluster, everyone, bootstrap=bootstrap, network=network), scenario, f"{name}-kafka"))
        return
    expected = recording.expectations(name)
    if scenario is events.outages:
        # kafka-go's commit times out within 5 s if the coordinator is away. On Kafka it has nothing to commit, because all partitions wait.
        for step in ("cut from the others", "host offline"):
            expected[step]["kafka-go.default"] |= {"lost commit": "", "repeat": ""}
    if scenario is events.kill:
        # kafka-go handles records until it notices the loss of its coordinator, and cannot commit them. On Kafka it gets no records,
        # because all partitions wait.
        expected["coordinator killed"]["kafka-go.default"] |= {"lost commit": "", "repeat": ""}
    if scenario in (events.kill, events.proxies):
        expect_quick_failover(expected["coordinator killed"])

    def attempt(names, number):
        network = new_network(bench) if scenario is events.outages else None
        cluster = bench.cluster(3, settings, places=network and network.places())
        bootstrap = add_proxies(cluster, bench.settings(settings)) if scenario is events.proxies else None
        bench.start(cluster)
        outcomes = play(Fleet(bench, cluster, names, expected, bootstrap=bootstrap, network=network), scenario, f"{name}-{number}")
        assert all(client.startswith(ON_KAFKAJS) for client in logged(cluster, r'failover_hint .* client_id=.(\S*)'))
        if scenario is events.outages:
            add_rebalances(cluster, outcomes["whole network"])
        if scenario is events.pause:
            add_expired_sessions(cluster, outcomes["all nodes paused"])
        if scenario is events.compacted and number == 1 and not any("exit" in found for found in outcomes["start"].values()):
            check_classes(cluster)
        return outcomes
    judge(bench, note, attempt, expected, everyone)


@pytest.mark.timeout(1800)
@pytest.mark.parametrize("scenario", [pytest.param(events.power_loss, id="power_loss", marks=pytest.mark.smoke),
                                      pytest.param(events.power_losses, id="power_losses", marks=pytest.mark.long)])
def test_on_the_generated_cluster(bench, note, pytestconfig, scenario):
    """The short scenario is the first step of the long one, for applications in their default mode."""
    name = scenario.__name__
    if pytestconfig.option.record:
        cluster = new_generated(bench, SETTINGS, on_kafka=True)
        recording.add("power_losses", play(Fleet(bench, cluster, EVERYONE), scenario, f"{name}-kafka"))
        return
    expected = recording.expectations("power_losses")
    for outcomes in list(expected.values())[1:]:
        for app, outcome in outcomes.items():
            outcome["repeat"] = "what it had not committed before the kill"
            if "error" in outcome:  # Kafka took too long for this application's records, so its library's other times count
                outcome["seconds"] = max(found["seconds"] for other, found in outcomes.items() if other.split(".")[0] == app.split(".")[0])

    def attempt(names, number):
        return play(Fleet(bench, new_generated(bench, SETTINGS), names, expected), scenario, f"{name}-{number}")
    judge(bench, note, attempt, expected, {app for app in EVERYONE if scenario is events.power_losses or app.endswith(".default")})


@pytest.mark.timeout(1800)
def test_restarts_of_the_generated_cluster(bench, note):
    expected = recording.expectations("restarts")

    def attempt(names, number):
        return play(Fleet(bench, new_generated(bench, SETTINGS), names, expected), events.restarts, f"restarts-generated-{number}")
    judge(bench, note, attempt, expected, EVERYONE)


@pytest.mark.long  # the test's short timeouts need a machine that is not overloaded
@pytest.mark.parametrize("fault", ["frozen", "unreachable"])
def test_lost_machine(bench, note, fault):
    """Calls may fail meanwhile. A transactional kafkajs producer is left out, because one commit that times out disables it.

    The manual has no settings for kafka-go."""
    allowed = {"seconds": 5, "error": "", "crash": "", "repeat": ""}
    expected = defaultdict(lambda: {name: {"seconds": 5} for name in EVERYONE}, {"machine lost": dict.fromkeys(EVERYONE, allowed)})

    def attempt(names, number):
        network = new_network(bench) if fault == "unreachable" else None
        cluster = bench.cluster(3, SETTINGS, places=network and network.places())
        bench.start(cluster)

        def scenario(fleet):
            fleet.start()
            fleet.step("second member", Application.add_member, Application.work)
            victim = fleet.coordinator()
            with fleet.traffic("machine lost"):
                if network:
                    network.isolate(victim.id)
                else:
                    victim.process.send_signal(signal.SIGSTOP)
                time.sleep(15)
            note("seconds: " + ", ".join(f"{name} {found['seconds']}" for name, found in fleet.outcomes["machine lost"].items()))
            fleet.step("afterwards", Application.work)
        return play(Fleet(bench, cluster, names, advised=True), scenario, f"{fault}-{number}")
    judge(bench, note, attempt, expected, {name for name in EVERYONE if name not in ("kafkajs.transactional", "kafka-go.default")})
