"""The scenarios: what happens to a fleet. They run unchanged on Kvorum and on Kafka."""
import os
import signal
import time

import operations
from application import ANY, PARTITIONS, Application
from brokers import kill_together

# Days become seconds. The steps of `idle` pass these times one after another.
EXPIRIES = {"producer.id.expiration.ms": 8000, "producer.id.expiration.check.interval.ms": 1000,
            "connections.max.idle.ms": 40000,
            "transactional.id.expiration.ms": 50000, "transaction.remove.expired.transaction.cleanup.interval.ms": 1000,
            "offsets.retention.minutes": 1, "offsets.retention.check.interval.ms": 1000}
OUTAGES = int(os.environ.get("OUTAGES", "3"))  # of each kind


def refund_among_orders(app):
    """One call writes to both topics, while other orders go to the same broker."""
    finish = app.start_send((app.orders, 0), (app.refunds, 0))
    for _ in range(3):
        time.sleep(0.1)
        app.send([0])
    finish()


def send_without_keys(app):
    app.work(lambda _: app.send([ANY] * 2 * PARTITIONS))


def leave_open(app):
    app.begin()
    app.send()


def idle(fleet):
    fleet.start()
    fleet.step("two topics", lambda app: app.work(refund_among_orders))
    with fleet.traffic("steady"):
        time.sleep(10)
    fleet.step("one partition was idle", lambda app: app.work(refund_among_orders), Application.work)
    time.sleep(12)
    fleet.step("producer ids expired", send_without_keys, Application.work)
    time.sleep(65)
    fleet.step("everything expired", send_without_keys, Application.work)
    fleet.step("second member", Application.add_member, Application.work)


def add_partitions(fleet):
    operations.ask(fleet.cluster, "CreatePartitions", 1, timeout_ms=60000, topics=[
        {"name": app.orders, "count": PARTITIONS + 1, "assignments": None} for app in fleet.applications])


def write_until_read(app):
    """A consumer may skip the first records of a re-created topic: it starts at the end, or at its offset in the deleted topic."""
    def is_read_everywhere():
        app.work()
        places = {place for value, place in app.account.acknowledged.items() if value in app.account.handled}
        return app.library.exited or len(places) == app.topics[app.orders]
    while not is_read_everywhere():
        time.sleep(2)
    app.account.acknowledged.clear()


def changes(fleet):
    fleet.start()
    fleet.step("abort", leave_open, lambda app: app.end("abort"), Application.work)
    fleet.step("seek", Application.seek_to_start)
    with fleet.traffic("added partition"):
        add_partitions(fleet)
        time.sleep(3)
    fleet.step("second member", Application.add_member, Application.work)
    for app in fleet.applications:
        operations.ask(fleet.cluster, "DeleteTopics", 1, topic_names=[app.orders], timeout_ms=60000)
        operations.create_topics(fleet.cluster, {app.orders: PARTITIONS})
    time.sleep(6)
    fleet.step("re-created topic", write_until_read, patience=60)
    fleet.step("afterwards", Application.work)


def restarts(fleet):
    fleet.start()
    coordinator = fleet.coordinator()
    fleet.each(leave_open)
    fleet.wait()
    coordinator.kill(signal.SIGTERM)
    time.sleep(4)
    fleet.step("commit after a stop", Application.end)
    time.sleep(15)
    fleet.step("seek after a stop", Application.seek_to_start)
    with fleet.traffic("rolling restart"):
        for node in [coordinator, *(node for node in fleet.cluster.nodes if node is not coordinator)]:
            node.kill(signal.SIGTERM)
            node.start()
            time.sleep(0 if node in fleet.cluster.brokers else 2)  # the next line waits only for brokers, so a controller gets a fixed time to start
            operations.wait_for_preferred_leaders(fleet.cluster)


def kill(fleet):
    fleet.start()
    fleet.step("second member", Application.add_member, Application.work)
    coordinator = fleet.coordinator()
    with fleet.traffic("coordinator killed"):
        coordinator.kill()
        time.sleep(20)
    with fleet.traffic("coordinator returns"):
        coordinator.start()
        operations.wait_for_preferred_leaders(fleet.cluster)
        time.sleep(4)


def pause(fleet):
    fleet.start()
    with fleet.traffic("all nodes paused"):
        for number, seconds in ((signal.SIGSTOP, 45), (signal.SIGCONT, 10)):
            for node in fleet.cluster.nodes:
                node.process.send_signal(number)
            time.sleep(seconds)


def lose_power(fleet, name, pauses):
    """All nodes are killed at once. Each starts after its pause, in seconds."""
    with fleet.traffic(name):
        kill_together(fleet.cluster.nodes)
        for node, pause_s in zip(fleet.cluster.nodes, pauses, strict=True):
            time.sleep(pause_s)
            node.start()
        operations.wait_for_preferred_leaders(fleet.cluster)


def power_loss(fleet):
    fleet.start()
    lose_power(fleet, "brokers 3 s apart", (1, 3, 3))


def power_losses(fleet):
    power_loss(fleet)
    lose_power(fleet, "brokers together", (1, 0, 0))
    lose_power(fleet, "brokers 15 s apart", (1, 15, 15))
    lose_power(fleet, "one of three", (1, 45, 0))


def outages(fleet):
    """The links fail for a few seconds, which Kafka rides out. Node 3 coordinates, and each node leads."""
    fleet.start()
    fleet.step("second member", Application.add_member, Application.work)
    network = fleet.network
    faults = {"cut from the others": lambda host: network.isolate_from(host, [other for other in network.nodes if other != host]),
              "host offline": network.isolate,
              "whole network": lambda _: [network.isolate(host) for host in network.nodes]}
    for name, fault in faults.items():
        with fleet.traffic(name):
            for number in range(OUTAGES):
                fault(3 - number % 3)
                time.sleep(5 - 4 * number / (OUTAGES - 1))
                network.heal()
                time.sleep(7)


def find_position(app):
    """A new group may start at the end, so this writes to one partition until a record arrives. The others stay empty."""
    while not (app.library.exited or app.account.handled):
        app.work(lambda _: app.send([PARTITIONS - 1]))
        time.sleep(2)
    app.account.acknowledged.clear()


def send_first_records(place):
    """The second record shows whether the first was skipped. kafkajs would join again within 5 s of the move."""
    def action(app):
        for pause_s in (1, 7):
            time.sleep(pause_s)
            app.work(lambda _: app.start_send(place(app))())
    return action


def moves(fleet):
    """Node 1 leads two quiet partitions of each application, and coordinates none."""
    fleet.start(find_position)
    time.sleep(3)
    fleet.coordinator()
    leader = fleet.cluster.broker(1)
    fleet.each(send_first_records(lambda app: (app.refunds, 0)))
    leader.kill(signal.SIGTERM)
    fleet.step("clean stop")
    leader.start()
    operations.wait_for_preferred_leaders(fleet.cluster)
    fleet.step("preferred election", send_first_records(lambda app: (app.orders, 0)))
    fleet.step("afterwards", Application.work)


def compacted(fleet):
    """Each application also reads a compacted topic from its start."""
    values = {app: [next(app.values) for _ in range(9)] for app in fleet.applications}
    operations.overwrite_keys(fleet.cluster, {f"{app.name}.prices": found for app, found in values.items()})
    for app, found in values.items():
        app.topics[f"{app.name}.prices"] = 1
        app.account.acknowledged |= dict.fromkeys(found[-2:], (f"{app.name}.prices", 0))
    fleet.start()


def proxies(fleet):
    """As `kill`, but each broker sees the clients at the address of its own proxy."""
    kill(fleet)
