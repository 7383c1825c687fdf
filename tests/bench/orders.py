"""The longest response time of the NestJS example's gateway while each broker in turn fails and returns."""
import contextlib
import os
import random
import signal
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor

import nestjs_example
import operations
from claims import free_ports
from load import expect, poll

RATE, WATCH_S = 5, 8
ORDER = {"item": "coffee", "quantity": 1}


def start_service(stack, cluster, name, port):
    log = stack.enter_context(open(f"{cluster.dir}/{name}.log", "ab"))  # noqa: SIM115 - the stack closes it
    process = stack.enter_context(subprocess.Popen(["node", f"dist/{name}.js"], cwd=nestjs_example.NESTJS, stdout=log, stderr=log,
                                                   env=os.environ | {"KVORUM_BOOTSTRAP": cluster.bootstrap(), "PORT": str(port)}))
    stack.callback(process.kill)


def order(port):
    """Returns the seconds that it took."""
    start = time.monotonic()
    status, body = nestjs_example.post(port, ORDER)
    expect(status == 201, "an order got %d: %s", status, body)
    return time.monotonic() - start


def is_serving(port):
    with contextlib.suppress(OSError):
        return nestjs_example.post(port, ORDER)[0] == 201
    return False


def watch(port, event):
    """Orders from before the event until WATCH_S after its end. The event meets the clients' timers at any phase."""
    with ThreadPoolExecutor(100) as threads:
        def run():
            time.sleep(random.uniform(0.5, 3))
            event()
            time.sleep(WATCH_S)
        happened, orders = threads.submit(run), []
        while not happened.done():
            orders.append(threads.submit(order, port))
            time.sleep(1 / RATE)
        happened.result()
        return max(future.result() for future in orders)


def run(who, sizes):
    nestjs_example.build()
    cluster, [port] = who.system.cluster, free_ports(1)
    operations.wait_for_preferred_leaders(cluster)
    operations.create_topics(cluster, dict.fromkeys(nestjs_example.TOPICS, 3))
    with contextlib.ExitStack() as stack:
        for name in ("worker", "gateway"):
            start_service(stack, cluster, name, port)
        expect(poll(lambda: is_serving(port), 180, 0.5), "the services did not start")
        for number in range(sizes.rounds):
            broker = cluster.brokers[number % len(cluster.brokers)]

            def come_back(broker=broker):
                who.system.start(broker)
                operations.wait_for_preferred_leaders(cluster)
            kill_s, first_return_s = watch(port, broker.kill), watch(port, come_back)
            stop_s = watch(port, lambda broker=broker: broker.kill(signal.SIGTERM))
            yield {"kill_s": kill_s, "stop_s": stop_s, "return_s": max(first_return_s, watch(port, come_back))}
