"""Planned restarts, and faults that must not be mistaken for others. Brokers and clients have default timeouts."""
import os
import re
import signal
import threading
import time

import disk
import network
import pytest
import test_outages
import wire
from load import wait_until
from test_outages import ASSIGNMENTS, TOPIC, Writer, Zones, rounds

LAYOUTS = ["combined-plaintext", "separate-mtls"]


@pytest.mark.layouts(LAYOUTS)
def test_a_rolling_restart_loses_no_record_of_acks_1(bench, pytestconfig, monkeypatch, note):
    monkeypatch.setattr(test_outages, "INTERVAL_S", 0.002)
    zones = Zones(bench)
    writer, count = Writer(zones.cluster), rounds(pytestconfig.option, 2)
    for broker in zones.cluster.brokers * count:
        broker.kill(signal.SIGTERM)
        assert broker.process.returncode == 0
        broker.start()
        wait_until("the broker is ready", lambda b=broker: bench.healthy(zones.cluster, b))
        zones.wait_until_whole()
        wait_until("the leaders have returned", lambda: zones.leaders() == [1, 2, 3])
    assert len(writer.lost()) == 0
    note(f"{count} rolling restarts lost none of {len(writer.sent)} records")


def test_a_stop_syncs_only_what_has_changed(bench, note):
    """The follower is the broker to watch, because its logs get no new leader epoch at a start."""
    partitions, busy = 100, 5
    stage = bench.stage(shim=True, start=False)
    bench.start(stage.cluster)
    leader, follower = stage.cluster.broker(1), stage.cluster.broker(2)
    with leader.connect(60) as client:
        assert client.create_topic(TOPIC, assignments=[[1, 2]] * partitions, timeout_ms=60000)[0] == wire.NONE

        def write(count):
            wait_until("full ISRs", lambda: all(len(p["isr"]) == 2 for p in client.metadata(TOPIC)["partitions"].values()))
            for partition in range(count):
                assert client.produce(TOPIC, partition, wire.batch([b"x"]), timeout_ms=60000)[0] == wire.NONE
        write(partitions)
        follower.kill(signal.SIGTERM)
        follower.start()
        write(busy)
    stage.shims[2].arm(disk.SYNC, disk.STALL, f"/{TOPIC}-", times=disk.ALWAYS)
    follower.kill(signal.SIGTERM)
    syncs = stage.shims[2].hits()
    note(f"{syncs} syncs for {partitions} logs, of which {busy} had changed")
    assert follower.process.returncode == 0
    assert busy <= syncs <= 12 * busy


@pytest.mark.layouts(LAYOUTS)
def test_a_stall_of_the_common_disk_moves_no_leader(bench):
    """Only the brokers share the disk. Separate controllers keep their own."""
    volume, cluster = bench.volume("common", 1024), bench.cluster()
    for broker in cluster.brokers:
        broker.dir = os.path.join(volume.path, str(broker.id))
        broker.write_config(bench.settings({"kvorum.reserve.bytes": 8 << 20}))
    bench.start(cluster)
    with cluster.broker(1).connect() as client:
        assert client.create_topic(TOPIC, assignments=ASSIGNMENTS)[0] == wire.NONE
        writer, before = Writer(cluster), client.metadata(TOPIC)
        for seconds in (4, 5, 6):
            with volume.frozen():
                time.sleep(seconds)
            time.sleep(2)
        after = client.metadata(TOPIC)
    assert (len(writer.lost()), after["epochs"], after["partitions"]) == (0, before["epochs"], before["partitions"])
    assert not any("event=broker_disk_stalls" in node.read_log() for node in cluster.nodes)


@pytest.mark.layouts(LAYOUTS)
def test_disks_that_stay_slow_after_a_stall_elect_a_controller(bench, note):
    """As on shared storage that is overloaded: one long sync on each controller, and then 150 ms for every sync."""
    shims = {}
    cluster = bench.cluster(wrap=lambda node: shims[node.id].wrap() if node.id in shims else [])
    shims |= {node.id: disk.Shim(bench.shim_library, os.path.join(cluster.dir, f"rules{node.id}")) for node in cluster.controllers}
    bench.start(cluster)

    def create(topic):
        with cluster.broker(1).connect(timeout=60) as client:
            return client.create_topic(topic, assignments=ASSIGNMENTS)[0] in (wire.NONE, wire.TOPIC_ALREADY_EXISTS)
    assert create(TOPIC)
    writer = Writer(cluster)
    for shim in shims.values():
        shim.arm(disk.SYNC, disk.STALL, "metadata", stall_ms=2500)
        shim.arm(disk.SYNC, disk.STALL, times=disk.ALWAYS, stall_ms=150, slot=1)
    began = time.monotonic()
    create("stalls")
    wait_until("every controller has stalled", lambda: all("event=disk_stall" in node.read_log() for node in cluster.controllers))
    wait_until("a controller creates a topic", lambda: create("later"))
    note(f"a topic was created {time.monotonic() - began:.1f} s after the stall began")
    assert not writer.lost()


def test_a_burst_on_slow_links_does_not_delay_acks_1_of_other_topics(bench, note):
    """The followers' links are limited, and the client's is not."""
    stage = bench.stage(network_cuts=True, start=False)
    bench.start(stage.cluster)
    leader, waits_ms = stage.cluster.broker(1), []
    with leader.connect(60) as small, leader.connect(60) as large:
        assert small.create_topic("bulk", assignments=[[1, 2, 3]] * 8)[0] == wire.NONE
        assert small.create_topic(TOPIC, assignments=[[1, 2, 3]])[0] == wire.NONE
        assert small.produce(TOPIC, 0, wire.batch([b"x"]))[0] == wire.NONE
        batch = wire.batch([b"x" * 100_000])
        for follower in (2, 3):
            network.run(["tc", "-n", stage.network.hub, "qdisc", "add", "dev", f"node{follower}", "root",
                         "tbf", "rate", "10mbit", "burst", "16kb", "latency", "50ms"])
        burst = threading.Thread(target=lambda: [large.send_produce("bulk", i % 8, batch, acks=0) for i in range(100)])
        burst.start()
        for _ in range(40):
            time.sleep(0.1)
            began = time.monotonic()
            assert small.produce(TOPIC, 0, wire.batch([b"x"]), acks=1, timeout_ms=30000)[0] == wire.NONE
            waits_ms.append((time.monotonic() - began) * 1000)
        burst.join()
    waits_ms.sort()
    note(f"acks=1 took {waits_ms[20]:.0f} ms in the median, and at most {waits_ms[-1]:.0f} ms")
    assert waits_ms[-1] < 2000  # the followers need longer than this for a large response


def test_a_killed_controller_behind_a_proxy_is_replaced_before_its_session_ends(bench, note):
    stage = bench.stage(network_cuts=True, start=False, settings={"broker.session.timeout.ms": 30000})
    stage.put_peer_proxies()
    bench.start(stage.cluster)
    victim = stage.cluster.broker(stage.status()["controller_id"])
    with stage.cluster.broker(victim.id % 3 + 1).connect() as client:
        assert client.create_topic(TOPIC, assignments=ASSIGNMENTS)[0] == wire.NONE
        victim.kill()
        began = time.monotonic()
        wait_until("a new leader", lambda: client.metadata(TOPIC)["partitions"][victim.id - 1]["leader"] not in (victim.id, -1), 20)
    note(f"it took {time.monotonic() - began:.1f} s, with a silence timeout of 5.6 s")


@pytest.mark.layouts(LAYOUTS)
def test_the_log_says_who_was_silent_and_for_how_long(bench):
    zones = Zones(bench)
    victim, _ = zones.plain_brokers()
    controller = next(node for node in zones.cluster.nodes if node.id == zones.stage.status()["controller_id"])
    start = len(controller.read_log())

    def lines(event):
        return re.findall(rf"event={event} peer={victim} link=control silent_ms=(\d+)", controller.read_log()[start:])
    zones.network.isolate(victim)
    time.sleep(4)
    zones.network.heal()
    [silent_ms] = wait_until("the end of the silence", lambda: lines("peer_heard_again"))
    assert len(lines("peer_silent")) == 1
    assert 4000 <= int(silent_ms) < 15000
