"""Hosts on a network with delay, whose links fail while no process does. Brokers and clients have default timeouts."""
import random
import signal
import threading
import time

import data
import pytest
import wire
from confluent_kafka import Producer
from load import poll, wait_until
from stage import ATTACHED_CLIENT

pytestmark = pytest.mark.layouts(["combined-plaintext", "combined-mtls", "separate-mtls"])
TOPIC = "orders"
ASSIGNMENTS = [[1, 2, 3], [2, 3, 1], [3, 1, 2]]
ROUND_TRIP_MS = 20
INTERVAL_S = 0.02
HEALED_S = 15  # until other replicas serve a partition


class Zones:
    """Broker N leads partition N - 1. Hosts are numbered as the brokers, and the separate controllers follow."""

    def __init__(self, bench, settings=None):
        self.stage = bench.stage(network_cuts=True, round_trip_ms=ROUND_TRIP_MS, settings=settings, start=False)
        self.cluster, self.network = self.stage.cluster, self.stage.network
        bench.start(self.cluster)
        self.clients = {broker.id: broker.connect() for broker in self.cluster.brokers}
        assert self.clients[1].create_topic(TOPIC, assignments=ASSIGNMENTS)[0] == wire.NONE
        self.wait_until_whole()

    def ask(self, broker, request):
        """A broker with stale metadata may close the connection."""
        try:
            return request(self.clients[broker])
        except (wire.Closed, ConnectionError):
            self.clients[broker] = self.cluster.broker(broker).connect()
            return request(self.clients[broker])

    def metadata(self, broker=1):
        return self.ask(broker, lambda client: client.metadata(TOPIC))

    def leaders(self, broker=1):
        return [p["leader"] for _, p in sorted(self.metadata(broker)["partitions"].items())]

    def wait_until_whole(self):
        wait_until("all ISRs are full", lambda: all([len(p["isr"]) for p in self.metadata(broker)["partitions"].values()] == [3] * 3
                                                    for broker in (1, 2, 3)))

    def peers(self, host):
        return [other for other in self.network.nodes if other != host]

    def plain_brokers(self):
        """Two that are not the active controller."""
        controller = self.stage.status()["controller_id"]
        return [broker for broker in (1, 2, 3) if broker != controller][:2]

    def accepts(self, partition, witness, size=10, timeout_ms=300):
        leader = self.leaders(witness)[partition]
        if leader > 0 and not self.cluster.broker(leader).alive():
            return False  # the witness has not noticed the kill yet
        batch = wire.batch([b"x" * size])
        return leader > 0 and self.ask(leader, lambda client: client.produce(TOPIC, partition, batch, timeout_ms=timeout_ms))[0] == wire.NONE

    def seconds_until_writable(self, witness, limit_s, size=10):
        began = time.monotonic()
        for partition in range(3):
            assert poll(lambda p=partition: self.accepts(p, witness, size), began + limit_s - time.monotonic()), f"partition {partition}"
        return round(time.monotonic() - began, 1)


class Writer:
    """librdkafka with acks=1."""

    def __init__(self, cluster):
        self.cluster, self.stop, self.sent, self.acknowledged = cluster, threading.Event(), {}, set()
        self.producer = Producer(cluster.credentials.librdkafka() | {"bootstrap.servers": cluster.bootstrap(), "acks": 1, "log_level": 0})
        self.thread = threading.Thread(target=self.write, daemon=True)
        self.thread.start()
        wait_until("records are acknowledged", lambda: len(self.acknowledged) > 30)

    def write(self):
        while not self.stop.wait(INTERVAL_S):
            number = len(self.sent)
            self.sent[number] = time.monotonic()
            self.producer.produce(TOPIC, str(number), partition=number % 3,
                                  on_delivery=lambda error, _, n=number: error or self.acknowledged.add(n))
            self.producer.poll(0)
        self.producer.flush(120)

    def lost(self):
        """When the lost records were sent."""
        self.stop.set()
        self.thread.join()
        assert self.acknowledged == self.sent.keys()
        missing = poll(lambda: self.acknowledged - set(map(int, data.values(self.cluster, TOPIC))), 5, 0.5, accept=lambda found: not found)
        return [self.sent[number] for number in sorted(missing or ())]


OUTAGES = {
    "cut-from-peers": lambda zones, host: zones.network.isolate_from(host, zones.peers(host)),
    "host-offline": lambda zones, host: zones.network.isolate(host),
    "whole-network": lambda zones, _: [zones.network.isolate(host) for host in zones.network.nodes],
    "one-way": lambda zones, host: [zones.network.drop_one_way(other, host) for other in zones.peers(host)]}


def rounds(option, usual):
    return option.times or (10 if option.long else usual)


@pytest.mark.parametrize("kind", OUTAGES)
def test_short_outages_move_no_leader(bench, pytestconfig, note, kind):
    zones = Zones(bench)
    epochs, writer, count = zones.metadata()["epochs"], Writer(zones.cluster), rounds(pytestconfig.option, 3)
    for number in range(count):
        OUTAGES[kind](zones, number % 3 + 1)
        time.sleep(1 + 4 * (count - number - 1) / max(1, count - 1))
        zones.network.heal()
        time.sleep(3)
        zones.wait_until_whole()
    assert (len(writer.lost()), zones.metadata()["epochs"]) == (0, epochs)
    note(f"{count} outages of 1 to 5 s: no leader moved, and all {len(writer.sent)} records are there")


def test_resets_lose_only_records_in_flight(bench, pytestconfig, note):
    """The peers take the broker for dead, and it notices nothing. What it has acknowledged by the time that it can tell is lost."""
    zones = Zones(bench, {"auto.leader.rebalance.enable": "false"})
    writer, began = Writer(zones.cluster), []
    for _ in range(rounds(pytestconfig.option, 3)):
        victim = random.choice(zones.leaders())
        zones.network.reset(victim, zones.peers(victim))
        began.append(time.monotonic())
        time.sleep(0.3)
        zones.network.heal()
        time.sleep(3)
        zones.wait_until_whole()
    late_ms = [round((sent - min(began, key=lambda at, s=sent: abs(at - s))) * 1000) for sent in writer.lost()]
    note(f"{len(began)} resets lost {len(late_ms)} of {len(writer.sent)} records, sent so many ms after a reset: {late_ms}")
    assert all(ms < 200 for ms in late_ms)


def test_leaders_stay_after_a_long_general_outage(bench):
    zones = Zones(bench)
    epochs, writer = zones.metadata()["epochs"], Writer(zones.cluster)
    OUTAGES["whole-network"](zones, None)
    time.sleep(12)
    zones.network.heal(*zones.peers(1))
    time.sleep(2)
    zones.network.heal()
    time.sleep(3)
    zones.wait_until_whole()
    assert (len(writer.lost()), zones.metadata()["epochs"]) == (0, epochs)


@pytest.mark.alone
@pytest.mark.parametrize(("session_ms", "earliest_s", "latest_s"), [(None, 7, 9), (1500, 1, 4), (15000, 14, 16)])
def test_a_silent_leader_is_replaced_after_its_session(bench, note, session_ms, earliest_s, latest_s):
    zones = Zones(bench, {"broker.session.timeout.ms": session_ms} if session_ms else {})
    victim, witness = zones.plain_brokers()
    zones.network.isolate(victim)
    began = time.monotonic()
    wait_until("the other leader goes on alone", lambda: zones.accepts(witness - 1, witness))
    follower_s = time.monotonic() - began
    wait_until("the leader is replaced", lambda: victim not in zones.leaders(witness))
    leader_s = time.monotonic() - began
    note(f"the follower held up writes for {follower_s:.1f} s, and the leader was replaced after {leader_s:.1f} s")
    assert earliest_s < leader_s < latest_s
    assert follower_s < 4


def test_a_leader_that_hangs_and_dies_is_replaced_before_its_session_ends(bench):
    """A killed process keeps its connections until its threads have left a slow disk."""
    zones = Zones(bench, {"broker.session.timeout.ms": 60000})
    victim, witness = zones.plain_brokers()
    zones.cluster.broker(victim).process.send_signal(signal.SIGSTOP)
    time.sleep(2)
    zones.cluster.broker(victim).kill()
    zones.seconds_until_writable(witness, 30)


@pytest.mark.parametrize("victim_controls", [False, True], ids=["broker", "controller"])
def test_a_host_that_loses_large_packets_is_left_out(bench, note, victim_controls):
    zones = Zones(bench)
    plain = zones.plain_brokers()
    victim = 6 - sum(plain) if victim_controls else plain[0]
    zones.network.drop_large(victim, zones.peers(victim))
    for partition in range(3):
        zones.accepts(partition, plain[1], 2000)
    note(f"all partitions take writes after {zones.seconds_until_writable(plain[1], HEALED_S, 2000)} s")
    for _ in range(16):
        assert all(zones.accepts(partition, plain[1], 2000, 2500) for partition in range(3))
        assert all(victim not in p["isr"] for p in zones.metadata(plain[1])["partitions"].values())
        time.sleep(0.5)
    zones.network.heal()
    zones.wait_until_whole()


@pytest.mark.parametrize("resets", [False, True], ids=["dropped", "reset"])
def test_a_broken_link_moves_and_hides_no_leader(bench, note, resets):
    zones = Zones(bench)
    one, other = zones.plain_brokers()
    epochs = zones.metadata()["epochs"]
    if resets:
        zones.network.reset(one, [other])
        zones.network.reset(other, [one])
    else:
        zones.network.isolate_from(one, [other])
    note(f"all partitions take writes after {zones.seconds_until_writable(6 - one - other, HEALED_S)} s")
    time.sleep(8)
    assert [zones.leaders(broker) for broker in (1, 2, 3)] == [[1, 2, 3]] * 3
    assert zones.metadata()["epochs"] == epochs


def test_histories_on_a_bad_network(bench, pytestconfig, note):
    """The load and the checks of the fault rows, with 60 ms between the hosts."""
    stage = bench.stage(network_cuts=True, round_trip_ms=60, client=ATTACHED_CLIENT)
    net = stage.network
    faults = list(net.faults().values())
    played = random.sample(faults * 5, 40) if pytestconfig.option.long else random.sample(faults, 6)
    for fault in played:
        host, *peers = random.sample(list(net.nodes), len(net.nodes))
        fault(host, peers)
        time.sleep(random.choice([0.3, 2, 5, 10]))
        net.heal(must_drop=False)
        time.sleep(random.uniform(0, 3))
    stage.load.wait_full(120)
    stage.all_alive()
    assert net.dropped > 0
    note(f"{len(played)} faults dropped {net.dropped} packets; {stage.verdict()}")
    bench.check_disks()
