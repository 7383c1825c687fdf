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
from brokers import Cluster
from claims import free_ports
from fleet import Fleet
from generated import GeneratedCluster
from layouts import thread_settings
from libraries import MODES, UNCOMMITTED_MODES, command
from needs import need
from network import Network
from programs import BUILD, ROOT
from proxy import Proxy

LIBRARIES = os.environ.get("LIBRARIES", "").split() or MODES
EVERYONE = {f"{library}.{mode}" for library in LIBRARIES for mode in MODES[library]}
SETTINGS = {"num.partitions": 3, "default.replication.factor": 3, "min.insync.replicas": 2, "controller.listener.names": "CONTROLLER",
            "offsets.topic.num.partitions": 3, "transaction.state.log.num.partitions": 3, **thread_settings(2)}
ATTEMPTS = int(os.environ.get("ATTEMPTS", "3"))
WITH_ACKS_1 = ("sarama.default", "aiokafka.default")
ON_KAFKAJS = ("kafkajs", "nestjs")
APACHE_KAFKA = ROOT / "tests/ecosystem/apache-kafka"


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


def add_proxies(cluster, settings):
    """Clients get a listener that advertises a proxy. Each proxy connects from its own address. Returns their bootstrap servers."""
    addresses = []
    for broker in cluster.brokers:
        [port] = free_ports(1)
        proxy = Proxy(broker.host, (broker.host, port), source=f"127.0.2.{broker.id}")
        addresses.append(f"{broker.host}:{proxy.port}")
        broker.write_config(settings | {
            "listeners": f"{cluster.credentials.node_settings(broker)['listeners']},PROXIED://{broker.host}:{port}",
            "advertised.listeners": f"PLAINTEXT://{broker.host}:{broker.port},PROXIED://{addresses[-1]}",
            "listener.security.protocol.map": "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,PROXIED:PLAINTEXT"})
    return ",".join(addresses)


def new_network(bench):
    need("need_packages iproute2 iptables util-linux")
    bench.others.append(network := Network(3))
    return network


def kafka_environment():
    return ["env", f"APACHE_JARS={need('tests/bench/setup kafka')}"]


def new_kafka(bench, settings, places=None):
    """Always on combined nodes without TLS. More work for JVMs on a small machine would cause timeouts, which would excuse Kvorum's."""
    cluster = Cluster(str(APACHE_KAFKA), 3, settings, bench.keep, lambda _: kafka_environment(), places)
    bench.clusters.append(cluster)
    return cluster


def new_generated(bench, settings, on_kafka=False):
    """Kafka gets the same files, and what it needs beyond them: the stores' type, and a login for each node."""
    more = {"ssl.keystore.type": "PEM", "ssl.truststore.type": "PEM", "listener.name.controller.ssl.client.auth": "required",
            "inter.broker.listener.name": "CLIENT", "sasl.mechanism.inter.broker.protocol": "SCRAM-SHA-512",
            "super.users": "User:admin;" + ";".join(f"User:CN=kvorum-{n}" for n in operations.NODES)} if on_kafka else {}
    cluster = GeneratedCluster(str(APACHE_KAFKA) if on_kafka else bench.binary, new_network(bench).places(), settings | more, bench.keep,
                               command=bench.binary)
    bench.clusters.append(cluster)
    if on_kafka:
        password = cluster.credentials.password("admin")
        cluster.wrap = lambda _: [*kafka_environment(), f"APACHE_FIRST_USER=SCRAM-SHA-512=[name=admin,password={password}]"]
        entry = f'org.apache.kafka.common.security.scram.ScramLoginModule required username="admin" password="{password}";'
        for node in cluster.nodes:
            with open(node.config, "a") as config:
                config.writelines(f"listener.name.client.scram-sha-{bits}.sasl.jaas.config={entry}\n" for bits in (256, 512))
    cluster.form()
    return cluster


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


def breaks_a_promise(outcomes, step, name, kind):
    """No bad luck explains these, unless the application was told of an error or did not ask for safety.

    A group without commits skips records whenever it joins again, which a client also does after a timeout of its own."""
    if kind == "lost" and name.endswith(UNCOMMITTED_MODES):
        return False
    was_told = any("error" in found.get(name, ()) for found in outcomes.values())
    return step != "re-created topic" and kind in ("lost", "duplicate", "aborted") and not was_told and name not in WITH_ACKS_1


def judge(bench, note, attempt, expected, names):
    """Clients have races of their own, which a few runs on Kafka may have missed. So other differences must appear in every attempt."""
    lasting = None
    for number in range(1, ATTEMPTS + 1):
        outcomes = attempt(names, number)
        bench.figures.setdefault("outcomes", outcomes)
        worse = recording.differences(outcomes, expected)
        report = "".join(f"\n  {step}: {name}: {kind}: {text}" for (step, name, kind), text in worse.items())
        note(f"attempt {number}: {len(outcomes['start'])} applications, {sum(map(len, outcomes.values()))} outcomes, {len(worse)} worse{report}")
        assert not any(breaks_a_promise(outcomes, *key) for key in worse), report
        lasting = {(step, name) for step, name, _ in worse if lasting is None or (step, name) in lasting}
        if not lasting:
            return
        names = {name for _, name in lasting}
        note(f"\nrepeated after a client's error: {', '.join(f'{name} ({step})' for step, name in sorted(lasting))}")
        bench.retire()
    pytest.fail(f"worse in all {ATTEMPTS} attempts:{report}")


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
    return {found for node in cluster.brokers for found in re.findall(pattern, Path(node.log).read_text())}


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
        # Its commit times out within 5 s if the coordinator is away. On Kafka it has nothing to commit, because all partitions wait.
        for step in ("cut from the others", "host offline"):
            expected[step]["kafka-go.default"] |= {"crash": "", "repeat": ""}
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
            if "error" in outcome:  # Kafka took too long for its records, so the times of its library count
                outcome["seconds"] = max(found["seconds"] for other, found in outcomes.items() if other.split(".")[0] == app.split(".")[0])

    def attempt(names, number):
        return play(Fleet(bench, new_generated(bench, SETTINGS), names, expected), scenario, f"{name}-{number}")
    judge(bench, note, attempt, expected, {app for app in EVERYONE if scenario is events.power_losses or app.endswith(".default")})


@pytest.mark.long  # its short timeouts need a machine that is not overloaded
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
