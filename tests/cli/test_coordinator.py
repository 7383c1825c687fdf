"""Group members whose coordinator fails, and lag that cannot be known."""
import json
import signal

import pytest
from load import poll, wait_until
from shell import WAIT_S

MEMBERS = {
    "classic": "kvorum consume {0} -G {0}",
    "consumer": "kafka-console-consumer -b @ --topic {0} --group {0} --from-beginning --command-property group.protocol=consumer",
}


@pytest.fixture
def sh(new_shell):
    return new_shell(3, {"offsets.topic.num.partitions": 3})


def describe(sh, group):
    code, out, _ = sh.run(f"kvorum group describe {group} -o json")
    return json.loads(out)["groups"][0] if code == 0 else {}


def has_committed(sh, group, offset):
    return [p["committed"] for p in describe(sh, group).get("partitions", [])] == [offset]


def prepare(sh, name):
    """A topic with one record, and a group of the same name that has not read it. Returns the coordinator."""
    sh.out(f"kvorum topic create {name} -p 1 -r 3")
    sh.out(f"kvorum produce {name}", b"first\n")
    sh.out(f"kvorum group reset {name} --topic {name} --to-earliest --yes --timeout 30s")
    return sh.cluster.broker(describe(sh, name)["coordinator_id"])


def finish(sh, name, member, group, records):
    committed = poll(lambda: has_committed(sh, group, len(records)), WAIT_S / 2, 0.2)
    member.terminate()
    _, out, err = sh.finish(member)
    sh.check(name, committed and out.split() == records, (committed, out, err))


@pytest.mark.parametrize("protocol", MEMBERS)
def test_lost_while_joining(sh, protocol):
    """The other brokers name a frozen coordinator until its session ends."""
    group = f"joining-{protocol}"
    coordinator = prepare(sh, group)
    coordinator.process.send_signal(signal.SIGSTOP)
    member = sh.start(MEMBERS[protocol].format(group))
    finish(sh, f"{protocol}: a member joins at the next coordinator", member, group, ["first"])


@pytest.mark.parametrize("protocol", MEMBERS)
def test_lost_between_requests(sh, protocol):
    group = f"stable-{protocol}"
    prepare(sh, group)
    member = sh.start(MEMBERS[protocol].format(group))
    wait_until("the first commit", lambda: has_committed(sh, group, 1), WAIT_S)
    coordinator = sh.cluster.broker(describe(sh, group)["coordinator_id"])
    coordinator.kill()
    sh.out(f"kvorum produce {group}", b"second\n")
    finish(sh, f"{protocol}: a member commits at the next coordinator", member, group, ["first", "second"])


def test_total_lag(sh):
    def expect(name, text, total, known):
        table, group = sh.out("kvorum group describe reader"), describe(sh, "reader")
        sh.check(name, f"total lag {text}\n" in table and (group["total_lag"], group["total_lag_known"]) == (total, known), (table, group))

    sh.out("kvorum topic create lonely -p 3 -r 1")
    member = sh.start("kafka-console-consumer -b @ --topic lonely --group reader --command-property enable.auto.commit=false")
    wait_until("the assignment", lambda: describe(sh, "reader").get("partitions"), WAIT_S)
    expect("no total lag before the first commit", "-", 0, False)
    member.terminate()
    sh.finish(member)
    for partition in range(3):
        sh.out(f"kvorum produce lonely -p {partition}", b"a\nb\n")
    sh.out("kvorum group reset reader --topic lonely --to-earliest --yes")
    expect("the total lag", "6", 6, True)
    sh.cluster.broker(describe(sh, "reader")["coordinator_id"] % 3 + 1).kill()
    expect("no total lag while a partition has no leader", "-", 4, False)
