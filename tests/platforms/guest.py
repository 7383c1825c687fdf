"""Runs at each boot of tests/platforms/machine: three nodes with the package's unit, with TLS, each on an XFS volume."""
import errno
import json
import os
import subprocess
import threading
import time
from pathlib import Path

from confluent_kafka import (
    OFFSET_BEGINNING,
    Consumer,
    KafkaError,
    Producer,
    TopicPartition,
)

NODES, PARTITIONS = (1, 2, 3), 6
CLIENT = {"bootstrap.servers": ",".join(f"127.0.0.1:{n}9092" for n in NODES), "security.protocol": "SSL", "ssl.ca.location": "/etc/ca.pem", "log_level": 0}
ACKNOWLEDGED = Path("/root/acknowledged.json")
UNSYNCED = Path("/srv/1/unsynced")


def shell(script):
    done = subprocess.run(["bash", "-ec", script], capture_output=True, text=True, check=False)
    assert done.returncode == 0, f"{script}\n{done.stdout}{done.stderr}"
    return done.stdout.strip()


def admin(words):
    return shell(f"runuser -u nobody -- kvorum {words} --timeout 5m -b {CLIENT['bootstrap.servers']} --command-config /etc/client.properties")


def unit(n, key):
    return shell(f"systemctl show --value -p {key} kvorum{n}")


def wait_until(what, probe):
    until = time.monotonic() + 300
    while not probe():
        assert time.monotonic() < until, what
        time.sleep(0.5)


def install():
    shell("openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=node -addext subjectAltName=IP:127.0.0.1 "
          "-keyout /root/key.pem -out /etc/ca.pem; cat /root/key.pem /etc/ca.pem >/etc/kvorum/node.pem")
    trust = "ssl.truststore.type=PEM\nssl.truststore.location=/etc/ca.pem\n"
    Path("/etc/client.properties").write_text(f"security.protocol=SSL\n{trust}")
    for n, device in zip(NODES, "bcd", strict=True):
        Path(f"/etc/kvorum/server{n}.properties").write_text(f"""node.id={n}
process.roles=broker,controller
listeners=SSL://127.0.0.1:{n}9092,CONTROLLER://127.0.0.1:{n}9093
listener.security.protocol.map=SSL:SSL,CONTROLLER:SSL
inter.broker.listener.name=SSL
controller.quorum.voters={",".join(f"{i}@127.0.0.1:{i}9093" for i in NODES)}
log.dirs=/srv/{n}
ssl.keystore.type=PEM
ssl.keystore.location=/etc/kvorum/node.pem
{trust}""")
        shell(f"""mkfs.xfs -q -L data{n} /dev/vd{device}; mkdir /srv/{n}; echo LABEL=data{n} /srv/{n} xfs noatime >>/etc/fstab
              mount /srv/{n}; chown kvorum /srv/{n}
              sed s/server.properties/server{n}.properties/ /lib/systemd/system/kvorum.service >/etc/systemd/system/kvorum{n}.service""")
    shell("systemctl enable --now kvorum1 kvorum2 kvorum3; sync")


def value(partition, number):
    return b"%d:%07d " % (partition, number) * 1200


class Writer(threading.Thread):
    """Numbers each partition's records from 0."""

    def __init__(self):
        super().__init__(daemon=True)
        self.acknowledged, self.errors = [0] * PARTITIONS, []

    def delivered(self, error, record):
        if error:
            self.errors.append(error)
        else:
            self.acknowledged[record.partition()] += 1

    def run(self):
        producer, number = Producer(CLIENT | {"enable.idempotence": True, "on_delivery": self.delivered}), 0
        while True:
            for partition in range(PARTITIONS):
                producer.produce("load", value(partition, number), partition=partition)
            number += 1
            producer.flush()  # emulated CPUs are slow, so the cluster sets the pace
            time.sleep(0.2)

    def continues(self, event):
        goal = max(self.acknowledged) + 20
        wait_until(f"writes continue after {event}", lambda: self.errors or min(self.acknowledged) >= goal)
        assert not self.errors, self.errors[:3]
        print(f"{sum(self.acknowledged)} records are acknowledged after {event}")


def fill(path):
    """Fills the disk from one process. The node may release its reserve meanwhile, and a command for each 4 KiB of that would take half an
    hour."""
    with open(path, "wb") as file:
        for size in 256 << 20, 16 << 20, 1 << 20, 64 << 10, 4 << 10:
            try:
                while True:
                    os.posix_fallocate(file.fileno(), os.path.getsize(path), size)
            except OSError as error:
                assert error.errno == errno.ENOSPC, error


def first_boot():
    install()
    admin("health --wait")
    admin(f"topic create load -p {PARTITIONS} -r 3 -c segment.bytes=1048576")
    writer = Writer()
    writer.start()
    writer.continues("the start")
    pid = unit(1, "MainPID")
    assert shell(f"nproc; stat -c %U /proc/{pid}; stat -fc %T /srv/1").split() == ["8", "kvorum", "xfs"]
    threads = shell(f"cat /proc/{pid}/task/*/comm").split()
    assert threads.count("kv-net") == 4, threads

    shell(f"kill -9 {pid}")
    wait_until("systemd restarts the node", lambda: unit(1, "MainPID") not in ("0", pid))
    admin("health --wait")
    writer.continues("a kill")

    for n in NODES:
        shell(f"systemctl stop kvorum{n}")
        assert unit(n, "Result") == "success"
        shell(f"systemctl start kvorum{n}")
        admin("health --wait")
    writer.continues("a rolling restart")

    pid = unit(2, "MainPID")
    fill("/srv/2/filler")
    wait_until("the node reports its full disk", lambda: "disk_full" in shell("journalctl -u kvorum2 -o cat"))
    writer.continues("a volume has filled")
    os.unlink("/srv/2/filler")
    admin("health --wait")
    writer.continues("space has returned")
    assert unit(2, "MainPID") == pid

    # The kernel resets under load, and its page cache is lost. The counts are on another file system than the logs.
    UNSYNCED.write_text("lost")
    with ACKNOWLEDGED.open("w") as file:
        json.dump(writer.acknowledged.copy(), file)
        file.flush()
        os.fsync(file)
    Path("/proc/sysrq-trigger").write_text("b")


def second_boot():
    assert not UNSYNCED.exists() or UNSYNCED.read_text() != "lost", "the reset must lose what was not synced"
    admin("health --wait")
    consumer = Consumer(CLIENT | {"group.id": "reader", "enable.partition.eof": True})
    consumer.assign([TopicPartition("load", partition, OFFSET_BEGINNING) for partition in range(PARTITIONS)])
    read, ended = [0] * PARTITIONS, set()
    while len(ended) < PARTITIONS:
        record = consumer.poll(300)
        assert record is not None, read
        if record.error():
            assert record.error().code() == KafkaError._PARTITION_EOF, record.error()
            ended.add(record.partition())
        else:
            assert record.value() == value(record.partition(), read[record.partition()])
            read[record.partition()] += 1
    consumer.close()
    acknowledged = json.loads(ACKNOWLEDGED.read_text())
    assert all(have >= want for have, want in zip(read, acknowledged, strict=True)), (read, acknowledged)
    print(f"all steps passed: {sum(acknowledged)} records were acknowledged before the reset, and {sum(read)} are there, in order")


try:
    (second_boot if ACKNOWLEDGED.exists() else first_boot)()
except AssertionError:
    print(shell("journalctl -u 'kvorum*' -n 100"))
    raise
