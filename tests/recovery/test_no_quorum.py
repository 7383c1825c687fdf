"""New readers of the only broker that still runs."""
import subprocess
import time
from pathlib import Path

import pytest
from admin_command import Admin
from load import wait_until
from page import Procedure

RECORDS = [f"record {n} {'x' * 1000}" for n in range(3000)]  # several fetches


def kcat(broker, *words: str) -> list[str]:
    settings = broker.cluster.credentials.librdkafka() | {"client.id": "rescue"}
    flags = [word for key, value in settings.items() for word in ("-X", f"{key}={value}")]
    done = subprocess.run(["kcat", "-b", f"{broker.host}:{broker.port}", *flags, *words], capture_output=True, text=True,
                          timeout=60, check=False)
    assert done.returncode == 0, done.stderr
    return done.stdout.splitlines()


@pytest.mark.parametrize("layout", ["combined-plaintext", "separate-mtls"])
def test_the_survivor_serves_new_readers(new_cluster) -> None:
    cluster = new_cluster(3)
    admin = Admin(cluster.binary, cluster.brokers)
    admin("topic", "create", "orders", "--partitions", "3")
    admin("produce", "orders", "-p", "0", lines=RECORDS)
    survivor = cluster.broker(int(next(line for line in kcat(cluster.broker(1), "-L", "-t", "orders")
                                       if "partition 0," in line).split("leader ")[1].split(",")[0]))
    controller = survivor if survivor in cluster.controllers else cluster.controllers[0]
    for node in cluster.nodes:
        if node not in (survivor, controller):
            node.kill()

    def names_itself() -> bool:
        return any(f"partition 0, leader {survivor.id}," in line for line in kcat(survivor, "-L", "-t", "orders"))

    time.sleep(2)  # for the first session timeout it does not know that it is isolated
    wait_until("the survivor names itself again", names_itself, 30, 0.2)
    assert kcat(survivor, "-C", "-t", "orders", "-p", "0", "-o", "beginning", "-e") == RECORDS
    Procedure(cluster, "Reading without a quorum").run_rest()
    assert (Path(cluster.dir) / "orders-0.txt").read_text().splitlines() == RECORDS
