"""kvorum perf, top and events against three brokers."""
import json
import signal
import threading

from shell import WAIT_S

PERF = "kvorum perf -q -o json --timeout 50s"


def read_until(process, accept):
    """Returns the JSON lines up to the first accepted one."""
    watchdog = threading.Timer(WAIT_S, process.kill)
    watchdog.start()
    seen = []
    try:
        for line in process.stdout:
            seen.append(json.loads(line))
            if accept(seen[-1]):
                return seen
    finally:
        watchdog.cancel()
    raise AssertionError((process.args, seen[-3:], process.stderr.read()))


def answered(sh, line):
    """Repeats a command while no node responds within its second, as on a busy machine."""
    for _ in range(WAIT_S):
        code, out, err = sh.run(line)
        if code != 4:
            break
    assert code == 0, (line, code, err)
    return out


def test_bad_arguments(new_shell):
    sh = new_shell(1, start=False)
    for line, err in [("perf", "TOPIC"), ("perf t --rate -1", "--rate"), ("perf t --size 16777217", "from 0 to 16777216"),
                      ("perf t --duration soon", "--duration"), ("perf t -n 0", "--count"), ("perf t --codec zip", "gzip"),
                      ("perf t -b :x", ":x"), ("top --interval 0", "--interval"), ("top t", "unexpected argument"),
                      ("events --folow", "--follow")]:
        sh.expect(f"kvorum {line}", code=2, err=err)


def steady(sh):
    got = json.loads(sh.out(f"{PERF} t -p 3 -r 3 -n 300 --size 50 --rate 0 --consume"))
    sh.equal("perf counts", (got["sent"], got["produced"]["records"], got["consumed"]["records"]), (300, 300, 300))
    latencies = list(got["produced"]["latency_us"].values())
    sh.check("percentiles rise", latencies[0] > 0 and latencies == sorted(latencies), got)
    stored = sorted((r["partition"], len(r["value"])) for r in sh.records("t"))
    sh.equal("records are spread evenly", stored, [(p, 50) for p in range(3) for _ in range(100)])
    got = json.loads(sh.out(f"{PERF} t --duration 300ms --rate 100"))
    sh.check("rate and duration limit the load", got["sent"] <= 31 and got["elapsed_ms"] >= 300, got)
    got = sh.run(f"{PERF} t --size 2000000 --rate 1")
    sh.check("a rejected record ends the run", got[0] == 1 and "MESSAGE_TOO_LARGE" in got[2], got)


def failover(sh):
    top = sh.start("kvorum top -o json --interval 200ms")
    events = sh.start("kvorum events --follow -o json")
    perf = sh.start(f"{PERF} t --rate 200 --size 10 --consume")
    victim = read_until(events, lambda e: e["kind"] == "controller")[-1]["seen_by"]
    report = read_until(top, lambda r: any(t["fetch_bytes_per_s"] for t in r["topics"])
                        and any(n["produce_p99_ms"] for n in r["nodes"]))[-1]
    sh.equal("top names the busy topic", [t["name"] for t in report["topics"]], ["t"])

    sh.cluster.broker(victim).kill()
    seen = read_until(events, lambda e: e["kind"] == "fenced" and e["node_id"] == victim and e["seen_by"] != victim)
    sh.equal("events continues from another node", len({(e["seen_by"], e["sequence"]) for e in seen}), len(seen))
    report = read_until(top, lambda r: r["topics"] and r["cluster"]["partitions"]["leaderless"] == 0
                        and any(n["node_id"] == victim and n["state"] == "DOWN" for n in r["nodes"]))[-1]
    sh.equal("a dead node has no rate", [n["requests_per_s"] for n in report["nodes"] if n["node_id"] == victim], [None])

    for process in (top, events, perf):
        process.send_signal(signal.SIGTERM)
    results = [sh.finish(process) for process in (top, events, perf)]
    sh.equal("a signal ends all three", [r[0] for r in results], [130] * 3)
    got = json.loads(results[2][1])
    sh.equal("perf survives the failover", (got["failed"], got["produced"]["records"] + got["pending"]), (0, got["sent"]))
    for line, text in [("kvorum events", f"fenced         node={victim}"), ("kvorum top -n 1 --interval 50ms", "DOWN")]:
        out = answered(sh, line)
        sh.check(line, text in out, out)


def unacknowledged(sh):
    got = json.loads(sh.out(f"{PERF} t --acks 0 --rate 0 -n 60 --size 200000"))
    sh.equal("acks=0 sends a backlog of batches", got["produced"]["records"], 60)


def test_traffic(new_shell):
    sh = new_shell(3)
    for step in steady, failover, unacknowledged:
        step(sh)
