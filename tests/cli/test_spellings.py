"""Partitions, times, keys, lists and completion work alike in all commands."""
import json
import re
import time

import pytest
from applications import Consumer
from wire import batch


@pytest.fixture
def sh(new_shell):
    """Partition P of `orders` has the records Pa, Pb and Pc."""
    sh = new_shell(1)
    sh.out("kvorum topic create orders other -p 4")
    for p in range(4):
        sh.out(f"kvorum produce orders -p {p}", f"{p}a\n{p}b\n{p}c\n".encode())
    sh.out("kvorum group reset billing --topic orders:0,1 --to-offset 1 --yes --timeout 60s")
    return sh


def report(sh, line):
    return json.loads(sh.out(f"kvorum {line} -o json"))


def offsets(sh, group):
    return {p["partition"]: p["committed"] for p in report(sh, f"group describe {group}")["groups"][0]["partitions"]}


def test_partitions(sh):
    for form in "other:3", "other -p 3", "other -P 3", "other --partition +3":
        assert report(sh, f"produce {form} --value v")["partition"] == 3
    for form in "orders:0,2-3", "orders -p 0,2-3", "orders -P 3,2,0,0", "orders:0,2 orders:2-3 other:1":
        assert sorted(sh.out(f"kvorum consume {form} -e -O -1").split()) == ["0c", "2c", "3c"]
    for command in "produce", "consume -e", "leader elect", "topic trim --before-offset 0", "txn describe --topic":
        sh.expect(f"kvorum {command} orders:x", code=2, err="as in orders:0,2,5-7")
        sh.expect(f"kvorum {command} orders:2147483647", code=3, err="no partition")
    sh.expect("kvorum produce orders:0,1", code=2, err="one partition")
    sh.expect("kvorum consume orders:0 -p 1", code=2, err="not both")
    sh.expect("kvorum consume orders:0 -G g", code=2, err="the group assigns")


def test_times(sh):
    now = int(time.time())
    with sh.cluster.broker(1).connect() as client:
        for age in 7200, 600:
            client.send_produce("other", 0, batch([b"v"], timestamp=(now - age) * 1000))
            assert client.receive_produce()[0] == 0
    for when in "-1h", "-60m", (now - 3600) * 1000, time.strftime("%FT%TZ", time.gmtime(now - 3600)):
        sh.expect(f"kvorum consume other -e -f %o --from-timestamp {when}", "1")
        assert report(sh, f"group reset g --topic other:0 --to-datetime {when}")["partitions"][0]["to"] == 1
    sh.expect(f"kvorum consume other -e -f %o --from-timestamp {now}", "01", err="as milliseconds")
    for when in now, 20260131, 20260131120000:
        for command in "group reset billing --yes --to-datetime", "backup restore --latest --until":
            sh.expect(f"kvorum {command} {when}", code=2, err="as milliseconds")
    for when, left in ("-1h", "1"), ("now", ""):
        sh.out(f"kvorum topic trim other:0 --before-time {when} --yes")
        sh.expect("kvorum consume other -e -f %o", left)
    for command in ("consume other --from-timestamp", "group reset g --to-datetime", "topic trim other --before-time",
                    "backup restore --latest --until", "mirror create m --source @ --start"):
        sh.expect(f"kvorum {command} -10", code=2, err="-1h, now, or milliseconds")


def test_fixed_key(sh):
    sh.out("kvorum produce other --fixed-key id", b"paid order\nsecond\n")
    sh.expect("kvorum consume other -e -f %k=%v,", "id=paid order,id=second,")
    sh.expect("kvorum produce other --key id", err="--fixed-key")
    sh.expect("kvorum produce other --fixed-key id -K :", code=2)


def test_group_list(sh):
    sh.out("kvorum topic create one -p 1")
    Consumer(sh.cluster, "one", "new")
    assert re.fullmatch(r".* MEMBERS +LAG +AGE\n.* 0 +4 +\d+ \w+\n.* 1 +- +-\n", sh.out("kvorum group ls"))
    assert [(g["group"], g["total_lag"], g["total_lag_known"]) for g in report(sh, "group ls b*")["groups"]] == [("billing", 4, True)]
    assert sh.run("kvorum group rm new --dry-run")[0] == 1


def test_topic_patterns(sh):
    for patterns, names in ("or*", ["orders"]), ("*s othe?", ["orders", "other"]), ("order", []):
        assert [t["name"] for t in report(sh, f"topic ls {patterns}")["topics"]] == names


def test_client_metrics(sh):
    def interval():
        return report(sh, "config get client-metrics all interval.ms")["configs"][0]["value"]
    sh.out("kvorum config set client-metrics all metrics=* interval.ms=7s match=client_id=billing-.*")
    sh.out("kvorum config set client-metrics all interval.ms=9s --dry-run")
    assert interval() == "7000"
    assert "interval.ms=7000" in sh.out("kafka-configs --bootstrap-server @ --describe --entity-type client-metrics")
    sh.out("kvorum config unset client-metrics all interval.ms")
    assert interval() == "300000"


def test_offsets_from_a_group(sh):
    sh.out("kvorum group reset copy --to-group billing --topic orders:1-3 --yes")
    assert offsets(sh, "copy") == {1: 1}
    sh.out("kvorum group reset copy --topic orders:1,2 --to-latest --yes")
    sh.out("kvorum group reset copy --to-group billing --yes")
    assert offsets(sh, "copy") == {0: 1, 1: 1, 2: 3}
    assert sorted(sh.out("kvorum consume orders -G copy -e --dry-run").split()) == ["0b", "0c", "1b", "1c", "3a", "3b", "3c"]
    sh.expect("kvorum group reset copy --to-group biling", code=3, err='"billing"')
    sh.expect("kvorum group reset copy --to-group billing --topic other", code=3, err="no offsets")
    sh.expect("kvorum group reset copy --to-group billing --to-latest", code=2, err="exactly one")


def test_offsets_from_a_file(sh):
    for n, text in enumerate([sh.out("kvorum group describe billing -o json"), "orders,0,1\norders,1,1", "# a\norders  0 1\rorders\t1\t1\n",
                              '\ufeffTopic;Partition;Offset\r\n"orders"; 0;"1";\r\n;;\r\norders;1;1\r\n']):
        sh.write("offsets", text.encode())
        sh.out(f"kvorum group reset g{n} --to-file offsets --yes")
        assert offsets(sh, f"g{n}") == {0: 1, 1: 1}
    reset = "kvorum group reset billing --to-file - --yes"
    for line, code, reason in [("orders,1,1,234", 2, "line 2"), ("orders;;1,234", 2, "line 2"), ("orders,1,-1", 2, "not an offset"),
                               ("orders,0,3", 2, "two different"), ("orders,9,0", 3, "no partition 9"), ("gone,0,0", 3, "does not exist")]:
        sh.expect(reset, code=code, err=reason, stdin=f"orders,0,2\r\n{line}".encode())
    sh.expect(reset, code=2, err="one group", stdin=sh.out("kvorum group describe g0 g1 -o json").encode())
    sh.expect(reset, code=3, err="no offsets")
    assert "offset 99 is outside" in sh.run(reset, b"orders,1,99")[2]
    assert offsets(sh, "billing") == {0: 1, 1: 3}


def test_completion_of_names(sh, nobody):
    sh.out("kvorum profile create prod -b @")
    sh.out("kvorum group reset 'b; c' --topic orders --to-latest --yes")
    sh.sets_bootstrap, sh.env["KVORUM_BOOTSTRAP"] = False, nobody
    ask = "-b @ --timeout 60s"
    for line, expected in {
        f"consume {ask} ''": "orders other",
        f"consume {ask} orders -G b": "billing",
        f"group rm-offsets {ask} billing or": "orders",
        f"group reset {ask} ''": "billing",
        f"group reset {ask} g --topic ot": "other",
        f"produce {ask} orders ''": "",
        f"produce --timeout 60s -K : -b {sh.cluster.bootstrap().replace(':', ' : ')} or": "orders",  # as bash splits it
        "topic rm --timeout 60s --profile = prod or": "orders",
        f"config get {ask} broker ''": "1 all",
        f"config set {ask} client-metrics new m": "match= metrics=",
        "status --profile ''": "prod",
        "profile use p": "prod",
        "config set c": "client-metrics",
        "config set topic orders retention.m": "retention.ms=",
        "config explain num.part": "num.partitions",
        "topic create t -c cleanup": "cleanup.policy=",
        "consume ''": "",
        "consume --user alice ''": "",
    }.items():
        code, out, err = sh.run(f"kvorum completion -- {line}")
        assert (code, sorted(out.split()), err) == (0, expected.split(), ""), line


def test_a_bare_wait_ends_at_the_default_timeout(new_shell):
    sh = new_shell(3)
    sh.cluster.broker(3).kill()
    waiting = [sh.start("kvorum health --wait"), sh.start("kvorum node can-stop 1 --wait")]
    assert all(sh.finish(process)[0] in (6, 10) for process in waiting)
