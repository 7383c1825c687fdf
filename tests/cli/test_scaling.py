"""rebalance, node, topic alter -r and quorum add|remove: plans, refusals, cancellation and what status shows."""
import os
import signal

from growth import Command, admin, is_healthy, new_node, partitions, throttles
from load import wait_until
from shell import WAIT_S
from terminal import Terminal


def settle(sh, nodes):
    wait_until(f"{nodes} healthy nodes", lambda: is_healthy(sh.cluster, nodes))


def placement(sh, topic):
    return [p["replicas"] for p in partitions(sh.cluster, topic)]


def refusals(sh):
    before = placement(sh, "wide")
    for line, code, reason in [
        ("node drain x", 2, "not a node id"), ("node remove 9", 3, "node 9 is not in the cluster"),
        ("quorum add 9", 3, "node 9 is not in the cluster"), ("rebalance wibe", 3, 'Did you mean "wide"'),
        ("node drain 1", 1, "too few brokers"), ("topic alter wide -r 4", 1, "too few brokers"),
        ("topic alter wide -r 1", 1, "min.insync.replicas=2"), ("topic alter wide -r 2 -p 9", 2, "separate command"),
        ("topic alter wide -p 9 --throttle 1M", 2, "needs --replication-factor"),
        ("quorum remove 1 2 3", 1, "no voter would be left"), ("rebalance --throttle 5X", 2, "--throttle"),
        ("rebalance --throttle 99999999999999G", 2, "--throttle"), ("rebalance --cancel --throttle 1M", 2, "either"),
    ]:
        sh.expect(f"kvorum {line} --yes", code=code, err=reason)
    code, out, err = sh.run("kvorum topic alter wide -r 2")
    sh.check("the plan comes before the question", code == 2 and "to change: 6" in out and "--yes" in err, (out, err))
    sh.equal("dry run", admin(sh.cluster, "topic alter wide -r 2 --dry-run --yes")["status"], "planned")
    sh.equal("nothing has changed", placement(sh, "wide"), before)
    sh.expect("kvorum node can-stop 1", "safe to stop\n")
    verdict = admin(sh.cluster, "node can-stop 1 2", 10)
    sh.check("two cannot stop", verdict["under_min_isr"] == 6 and "quorum" in verdict["reasons"][0], verdict)


def cancellation(sh):
    admin(sh.cluster, "perf big -p 1 -r 1 -n 2000 --size 10000 --rate 0 -q")
    settle(sh, 3)
    before = placement(sh, "big")
    sh.equal("the only replica cannot stop", admin(sh.cluster, f"node can-stop {before[0][0]}", 10)["leaderless"], 1)
    terminal = Terminal([sh.binary, "topic", "alter", "big", "-r", "2", "--throttle", "10K"],
                        dict(os.environ, KVORUM_BOOTSTRAP=sh.cluster.bootstrap(), TERM="xterm"))
    wait_until("the question", lambda: terminal.read(0.1) and "Type yes" in terminal.text)
    terminal.type("yes\n")
    wait_until("the bar", lambda: terminal.read(0.1) and "0/1 partitions" in terminal.text)
    terminal.type("\x03")
    sh.check("Ctrl-C", terminal.end(WAIT_S) == 130 and "--cancel" in terminal.text, terminal.text)
    settle(sh, 3)
    for line, text in [("kvorum status", "partitions moving: 1"), ("kvorum topic describe big", "ADDING"),
                       ("kafka-topics.sh --bootstrap-server @ --describe --topic big", "\tAdding Replicas: ")]:
        sh.check(f"{line} shows the move", text in (out := sh.out(line)), out)
    sh.expect("kvorum topic describe --under-replicated")
    sh.equal("topic ls", [t["replication_factor"] for t in admin(sh.cluster, "topic ls")["topics"]], [1, 3])
    sh.equal("the throttle stays", len(throttles(sh.cluster, "big", [1, 2, 3])), 6)
    sh.equal("cancel", admin(sh.cluster, "rebalance --cancel --yes")["status"], "cancelled")
    settle(sh, 3)
    sh.equal("cancel restores", (placement(sh, "big"), throttles(sh.cluster, "big", [1, 2, 3])), (before, []))
    sh.out("kvorum config set broker 2 follower.replication.throttled.rate=1")
    sh.out("kvorum config set topic big leader.replication.throttled.replicas=*")
    settle(sh, 3)
    sh.expect("kvorum topic alter big -r 1", "Nothing to change.\n")
    settle(sh, 3)
    sh.equal("a run after the moves clears the throttle", throttles(sh.cluster, "big", [2]), [])


def node_down(sh):
    holder = placement(sh, "big")[0][0]
    sh.cluster.broker(holder).kill(signal.SIGTERM)
    sh.expect("kvorum rebalance --yes", code=1, err=f"node {holder} is down")
    sh.expect(f"kvorum node remove {holder} --yes", code=1, err="last in-sync replica of big-0")
    sh.expect(f"kvorum quorum remove {holder % 3 + 1} --yes", code=1, err="quorum would be lost")
    sh.cluster.broker(holder).start()
    settle(sh, 3)


def small_node_in_another_rack(sh, volume):
    new_node(sh.cluster, {"log.dirs": volume.path, "broker.rack": "b", "kvorum.reserve.bytes": 1 << 20}).start()
    settle(sh, 4)
    sh.expect("kvorum topic alter big -r 4 --yes", code=1, err="too little disk space")
    sh.out("kvorum topic rm big --yes")
    settle(sh, 4)
    admin(sh.cluster, "rebalance --yes")
    settle(sh, 4)
    sh.check("every partition spans both racks", all(4 in r for r in placement(sh, "wide")), placement(sh, "wide"))
    sh.expect("kvorum rebalance", "Nothing to change.\n")
    admin(sh.cluster, "node drain 4 --yes")
    settle(sh, 4)
    node = admin(sh.cluster, "rebalance --dry-run")["nodes"][3]
    sh.equal("a drained node stays empty", (node["state"], node["after"]["replicas"]), ("cordoned", 0))
    admin(sh.cluster, "node drain 4 --cancel --yes")
    settle(sh, 4)
    sh.equal("until it is uncordoned", admin(sh.cluster, "rebalance --dry-run")["nodes"][3]["after"]["replicas"], 6)
    admin(sh.cluster, "topic alter wide -r 2 --yes")
    settle(sh, 4)
    sh.equal("a lower factor", {len(r) for r in placement(sh, "wide")}, {2})


def dedicated_controller(sh):
    node = new_node(sh.cluster, {"process.roles": "controller"})
    node.start()
    settle(sh, 5)
    admin(sh.cluster, "quorum add 5 --yes")
    settle(sh, 5)
    admin(sh.cluster, "quorum remove 1 2 3 --yes")
    settle(sh, 5)
    out = sh.out("kvorum status")
    sh.check("status of a dedicated controller", "controller: node 5" in out and "(controller only)" in out, out)
    sh.equal("it is in no plan", len(admin(sh.cluster, "rebalance --dry-run")["nodes"]), 4)
    sh.equal("it cannot stop", admin(sh.cluster, "node can-stop 5", 10)["voters_left"], 0)
    admin(sh.cluster, "quorum add 1 2 3 --yes")
    settle(sh, 5)
    for broker in sh.cluster.brokers[:2]:
        broker.kill()
    sh.check("status without a quorum", "STOPPED (2 of 4" in (out := sh.out("kvorum status")), out)
    for broker in sh.cluster.brokers[:2]:
        broker.start()
    settle(sh, 5)
    with Command(sh.cluster, "node remove 5") as command:
        command.until("stop_node")
        node.kill(signal.SIGTERM)
        sh.equal("its removal", [step["action"] for step in command.finish()["steps"]], ["remove_voter", "unregister"])
    settle(sh, 4)


def test_scaling(new_shell, bench):
    sh = new_shell(3)
    settle(sh, 3)
    sh.out("kvorum topic create wide -p 6 -r 3 -c min.insync.replicas=2")
    settle(sh, 3)
    refusals(sh)
    cancellation(sh)
    node_down(sh)
    small_node_in_another_rack(sh, bench.volume("small", 20))
    dedicated_controller(sh)
