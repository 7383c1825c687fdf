"""The first use of a topic or a group, with the defaults of brokers and clients."""
import time
from statistics import quantiles

import operations
import pytest
import recording
from clusters import SETTINGS, new_kafka
from handled import Handled
from judging import judge
from libraries import Library, tls_files
from load import wait_until

PRODUCERS = {"java.default", "librdkafka.idempotent", "kafkajs.default", "sarama.default"}
RATE, PATIENCE_S = 25, 60


def start(bench, cluster, library):
    bench.others.append(program := Library(library, cluster.bootstrap(), f"{cluster.dir}/{library}.log", tls_files(cluster)))
    return program


def latencies(programs, seconds):
    """Each producer writes to its own topic. Returns its 90th percentile in seconds, in which a failed write counts as PATIENCE_S."""
    sends, began = {name: [] for name in programs}, time.monotonic()
    for number in range(seconds * RATE):
        for name, program in programs.items():
            times = [time.monotonic()]
            sends[name].append(times)
            program.ask("p", "send", f"{name}:0:{number}").add_done_callback(
                lambda done, times=times: times.append(time.monotonic() if done.result() is None else times[0] + PATIENCE_S))
        time.sleep(max(0, began + (number + 1) / RATE - time.monotonic()))
    while any(len(times) == 1 for found in sends.values() for times in found) and time.monotonic() < began + seconds + 10:
        time.sleep(0.1)
    return {name: quantiles([times[1] - times[0] if times[1:] else PATIENCE_S for times in found], n=10)[-1] for name, found in sends.items()}


def write_beside_a_refused_topic(bench, cluster, names):
    operations.create_topics(cluster, dict.fromkeys([*names, "pay.v1"], 1))
    operations.wait_for_preferred_leaders(cluster)
    programs = {name: start(bench, cluster, name.split(".")[0]) for name in sorted(names)}
    for name, program in programs.items():
        assert program.ask("p", "producer", name.split(".")[1]).result(PATIENCE_S) is None
        assert program.ask("p", "send", f"{name}:0:0").result(PATIENCE_S) is None
    before = latencies(programs, 4)
    refused = [program.ask("p", "send", "pay_v1:-1:0") for program in programs.values()]  # the name collides with pay.v1
    after = latencies(programs, 12)
    assert not any(send.done() and send.result() is None for send in refused)
    return {"start": {name: {"seconds": round(before[name], 3)} for name in names},
            "refused": {name: {"seconds": round(after[name], 3)} | ({"stall": "its other writes are much slower"} if after[name] > 3 * before[name] + 0.5 else {})
                        for name in names}}


@pytest.mark.parametrize("layout", ["combined-plaintext"])
def test_a_refused_topic_delays_no_other_writes(bench, note, pytestconfig):
    if pytestconfig.option.record:
        (cluster := new_kafka(bench, SETTINGS)).start()
        operations.wait_for_preferred_leaders(cluster)
        recording.add("refused_topic", write_beside_a_refused_topic(bench, cluster, PRODUCERS))
        return

    def attempt(names, _):
        bench.start(cluster := bench.cluster(3, SETTINGS))
        outcomes = write_beside_a_refused_topic(bench, cluster, names)
        note(recording.side_by_side(outcomes, on_kafka))
        return outcomes
    on_kafka = recording.load("refused_topic")["steps"]
    judge(bench, note, attempt, on_kafka, PRODUCERS)


@pytest.mark.parametrize("layout", ["combined-plaintext"])
def test_kafkajs_uses_a_new_topic_and_a_new_group(bench):
    bench.start(cluster := bench.cluster(3, SETTINGS | {"group.initial.rebalance.delay.ms": None}))
    kafkajs = start(bench, cluster, "kafkajs")
    assert kafkajs.ask("p", "producer", "default").result(PATIENCE_S) is None
    assert kafkajs.ask("p", "send", "orders:-1:0").result(PATIENCE_S) is None
    assert "Response Metadata" not in open(kafkajs.log.name).read()  # noqa: SIM115 - kafkajs logs each refusal, and then retries

    # A group without offsets starts at the end in every rebalance, so a second one would skip what was written after the first.
    group = operations.name_on_victim(cluster, "billing")
    for member in "first", "second":
        kafkajs.listeners[member] = Handled()
        kafkajs.ask(member, "consumer", "new", group, "orders")
        time.sleep(1)
    members = wait_until("both members", lambda: len(found := operations.stable_members(cluster, group)) == 2 and found)
    operations.ask(cluster, "Heartbeat", 3, operations.VICTIM, group_id=group, member_id=members.pop(), generation_id=1)
