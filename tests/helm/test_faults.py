"""What Kubernetes does to a cluster with TLS and ACLs, while a producer writes with acks=all."""

import re
import shutil
import sys
import time

import pytest
from chart import CHART
from control_plane import ApiError
from installation import (
    BROKERS,
    IMAGE,
    QUICK,
    Recovery,
    container_status,
    is_ready,
    output,
)

pytestmark = pytest.mark.long
WAITS = "The stop of this pod waits"


def install(cluster, **values):
    """Returns the load."""
    cluster.secure()
    cluster.apply(scheduling={"onePodPerNode": True}, **values)
    return cluster.start_load()


def is_pending(pod):
    return any(condition.get("reason") == "Unschedulable" for condition in pod["status"].get("conditions", []))


def wait_for_writes(cluster, load):
    time.sleep(5)  # the fault's duration
    cluster.wait("writes to every partition", lambda: load.cluster()["steady"], 90)


def exhaust_memory(cluster, name):
    """Many small processes fill the container, so that the kernel kills the largest one: the node."""
    cluster.may_restart.add(name)
    cluster.kubectl("exec", name, "--", "bash", "-c", "echo 1000 >/proc/1/oom_score_adj; "
                    "for i in {1..200}; do dd if=/dev/zero bs=8M | sleep 60 & done; wait", code=None)
    cluster.wait("the restart", lambda: container_status(cluster.pod(name))["restartCount"])
    assert container_status(cluster.pod(name))["lastState"]["terminated"]["reason"] == "OOMKilled"
    cluster.wait(f"{name} is back in its ISRs", lambda: is_ready(cluster.pod(name)))


def test_controllers_move_behind_stale_dns(cluster, note):
    def resolve(name):
        host = f"{name}.kvorum-nodes.{cluster.namespace.name}.svc.cluster.local"
        return output(*cluster.kubernetes.with_dns(), "getent", "ahostsv4", host, code=None).split()[:1]

    def logs(names):
        return "".join(cluster.kubectl("logs", name) for name in names)

    load = install(cluster, controllers={"separate": True}, config={"broker.session.timeout.ms": 9000})
    active = cluster.status()["controller_id"] - 9000
    names = [f"kvorum-controller-{(active + i) % 3}" for i in (1, 2, 3)]  # the last stop elects one that has moved
    stale = 0
    for name in names:
        resolve(name)
        address = cluster.replace(name)["status"]["podIP"]
        stale += resolve(name) != [address]
    note(f"{stale} of 3 were ready before DNS had their address; {cluster.verdict(load)}")
    assert stale and "event=elected" in logs(names) and "event=peer_found peer=900" in logs(BROKERS)
    assert not re.findall(r".*event=broker_fenced \w+=[012] .*", logs(names))


def test_dns_outage(cluster, note):
    load = install(cluster, resources={"memory": "512Mi"})
    with cluster.kubernetes.dns_outage():
        assert "Nothing was changed" in cluster.release.refusal(podLabels={"new": "yes"})
        wait_for_writes(cluster, load)
        exhaust_memory(cluster, "kvorum-1")  # the pod keeps its address, so the others find it

        # A new pod finds nobody, and so no second one may stop.
        first = cluster.namespace.call("DELETE", "pods/kvorum-0", {"gracePeriodSeconds": 1})
        cluster.wait_for_successor(first, lambda pod: container_status(pod).get("started"))
        second = cluster.namespace.call("DELETE", "pods/kvorum-2")
        cluster.wait("the preStop hook", lambda: WAITS in cluster.kubectl("logs", "kvorum-2"))
        assert is_ready(cluster.pod("kvorum-1")) and "running" in container_status(cluster.pod("kvorum-2"))["state"]
    cluster.wait_for_successor(second)
    note(cluster.verdict(load))


def test_node_drain(cluster, note):
    """The drained pod waits for its local volume. Meanwhile, neither an eviction nor an update stops a second one."""
    load = install(cluster)
    drained, next_one = cluster.pod("kvorum-0"), cluster.pod("kvorum-2")
    cluster.kubectl("drain", drained["spec"]["nodeName"], "--timeout=3m")
    cluster.wait_for_successor(drained, is_pending)
    with pytest.raises(ApiError, match="429"):
        cluster.namespace.call("POST", "pods/kvorum-2/eviction", {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": "kvorum-2"}})
    assert "updates.requireHealthy=false" in cluster.release.refusal(podLabels={"new": "yes"})

    cluster.release.apply(podLabels={"new": "yes"}, updates=QUICK | {"requireHealthy": False})
    cluster.wait("the preStop hook", lambda: WAITS in cluster.kubectl("logs", "kvorum-2"))
    wait_for_writes(cluster, load)
    assert cluster.pod("kvorum-2")["metadata"]["uid"] == next_one["metadata"]["uid"]
    cluster.kubectl("uncordon", drained["spec"]["nodeName"])
    cluster.wait_for_rollout()
    note(cluster.verdict(load))


def test_out_of_memory(cluster, note):
    load = install(cluster, resources={"memory": "512Mi"})
    exhaust_memory(cluster, f"kvorum-{cluster.status()['controller_id']}")
    note(cluster.verdict(load))


def lose_volumes(cluster, *names):
    """The nodes die, and the kubelets cannot start them again."""
    cluster.may_restart.update(names)
    for name in names:
        cluster.kubernetes.kill_container(cluster.pod(name)["spec"]["nodeName"], container_status(cluster.pod(name))["containerID"])
        shutil.rmtree(cluster.volume(f"data-{name}"))
    cluster.wait("the failures", lambda: not any(is_ready(cluster.pod(name)) for name in names))


def test_lost_volume(cluster, note):
    load = install(cluster)
    lose_volumes(cluster, "kvorum-2")
    wait_for_writes(cluster, load)
    Recovery(cluster, "A lost volume").run_rest()
    note(cluster.verdict(load))
    assert cluster.voters() == [0, 1, 2]
    assert len(list(cluster.volume("data-kvorum-2").glob("orders-*"))) == load.partitions


@pytest.mark.timeout(1800)
def test_the_first_pod_of_a_grown_release_loses_its_volume(last_release, cluster, note):
    cluster.secure()
    cluster.release.chart, image = last_release
    cluster.apply(image=image, replicas=1, voters=1)
    cluster.release.chart = CHART
    cluster.apply(image=IMAGE, replicas=3)
    cluster.kvorum("health", "--wait")
    cluster.kvorum("rebalance", "--yes")
    assert cluster.voters() == [0, 1, 2]
    load, cluster_id = cluster.start_load(), cluster.status()["cluster_id"]
    lose_volumes(cluster, "kvorum-0")
    Recovery(cluster, "A lost volume", {"kvorum-2": "kvorum-0", "exec kvorum-0": "exec kvorum-1"}).run_rest()
    cluster.wait_for_rollout()
    assert f"event=joining cluster={cluster_id}" in (log := cluster.kubectl("logs", "kvorum-0")) and "event=founding" not in log
    assert cluster.voters() == [0, 1, 2]
    note(cluster.verdict(load))


# A client that tries the dead address reports an error.
NEW_PRODUCERS = """
import sys
from confluent_kafka import Producer
errors = []
producers = [Producer({"bootstrap.servers": sys.argv[1], "error_cb": errors.append}) for _ in range(24)]
for producer in producers:
    producer.produce("orders", b"first", on_delivery=lambda error, _: error and errors.append(error))
assert [producer.flush(120) for producer in producers] == [0] * 24 and not errors, errors
"""


def test_new_clients_bootstrap_while_a_machine_is_dead(cluster):
    def addresses(service):
        return {item["ip"] for subset in cluster.namespace.get(f"endpoints/{service}")["subsets"] for item in subset.get("addresses", [])}

    cluster.apply(scheduling={"onePodPerNode": True})
    cluster.kvorum("health", "--wait")
    cluster.kvorum("topic", "create", "orders", "-p", "6")
    dead, alive = cluster.pod("kvorum-2"), cluster.pod("kvorum-0")
    name = re.search(r"bootstrap from (\S+:9092)", cluster.release.helm("get", "notes", "kvorum")[1])[1]
    with cluster.kubernetes.unplugged(dead["spec"]["nodeName"]):
        cluster.wait("Kubernetes notices", lambda: {"type": "Ready", "status": "False"} in [
            {key: condition[key] for key in ("type", "status")} for condition in cluster.pod("kvorum-2")["status"]["conditions"]])
        time.sleep(5)  # for kube-proxy
        output(*cluster.kubernetes.on_node(alive["spec"]["nodeName"]), *cluster.kubernetes.with_dns(), sys.executable, "-c", NEW_PRODUCERS, name)
        assert dead["status"]["podIP"] in addresses("kvorum")
    cluster.kvorum("health", "--wait")


@pytest.mark.parametrize("controllers", ["combined", "separate"])
def test_lost_majority(cluster, controllers, note):
    separate = controllers == "separate"
    load = install(cluster, controllers={"separate": separate})
    voter = "kvorum-controller" if separate else "kvorum"
    names = {f"kvorum-{i}": f"{voter}-{i}" for i in range(3)} | {"statefulset kvorum": f"statefulset {voter}", "add 1 2": "add 9001 9002"}
    cluster.may_restart.update(BROKERS if separate else [])
    wait_for_writes(cluster, load)
    lose_volumes(cluster, f"{voter}-1", f"{voter}-2")

    Recovery(cluster, "A lost majority", names if separate else {}).run_rest()
    for name in BROKERS if separate else []:
        Recovery(cluster, "Rejoining the other nodes", {"kvorum-3": name}).run_rest()
    cluster.wait("all nodes run", lambda: cluster.kvorum("status", "-o", "json", code=None).count('"up": true') == (6 if separate else 3))
    Recovery(cluster, "Completing the recovery", names if separate else {}).run_rest()
    cluster.wait_for_rollout()
    assert len(cluster.voters()) == 3
    note(cluster.verdict(load))
    cluster.apply()  # Helm and its checks work again
