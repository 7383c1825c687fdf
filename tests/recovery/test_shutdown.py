"""A node stops cleanly while requests wait whose clients have gone."""
import signal
import time

from admin_command import Admin
from load import wait_until


def test_a_controller_without_a_majority_stops_cleanly(new_cluster) -> None:
    cluster = new_cluster(3)
    controller = Admin(cluster.binary, cluster.brokers).controller()
    others = [node for node in cluster.nodes if node is not controller]

    def resignations() -> int:
        return controller.read_log().count("event=resigned")

    before = resignations()
    with controller.connect() as connection:
        for node in others:
            node.process.send_signal(signal.SIGSTOP)
        connection.send_create_topic("orders", 1, 1, timeout_ms=120000)
        time.sleep(0.1)  # nothing shows that the request waits for its commit
    wait_until("the controller resigns", lambda: resignations() > before, 30, 0.1)
    try:
        assert cluster.stop_nodes([controller], 60)
    finally:
        for node in others:
            node.kill()
