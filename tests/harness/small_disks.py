"""A cluster on small, unequal volumes that other files have partly filled, and applications that write to it meanwhile."""
import os
import random
import threading
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import Any

import log_dirs
from admin_command import Admin
from bench import Bench
from brokers import Broker
from compare import ask, records
from growth import Command, new_node
from load import expect, wait_until
from remedies import advised
from traffic import Writer
from volumes import Volume

MB = 1 << 20
VOTERS = 3
SETTINGS = {"kvorum.reserve.bytes": 2 * MB, "log.segment.bytes": MB, "log.cleaner.backoff.ms": 200, "log.retention.check.interval.ms": 300,
            "offsets.topic.num.partitions": 3, "transaction.state.log.num.partitions": 1, "auto.create.topics.enable": "false"}


def percent_full(volume: Volume) -> float:
    s = os.statvfs(volume.path)
    return 100 - 100 * s.f_bavail / s.f_blocks


def fill_to(volume: Volume, percent: float) -> None:
    """Resizes the ballast file until the volume is this full. With 0 the ballast is gone, as if the volume had been enlarged."""
    with open(volume.ballast, "ab") as ballast:
        s = os.statvfs(volume.path)
        size = max(0, ballast.tell() + int((percent - percent_full(volume)) / 100 * s.f_blocks * s.f_frsize))
        if size > ballast.tell():
            os.posix_fallocate(ballast.fileno(), 0, size)
        else:
            ballast.truncate(size)
        os.fsync(ballast.fileno())


class SmallDisks:
    def __init__(self, bench: Bench, sizes_mb: Sequence[Sequence[int]], settings: Mapping[str, object] | None = None) -> None:
        """sizes_mb has, for each broker, the sizes of its volumes."""
        self.bench = bench
        self.cluster = bench.cluster(min(len(sizes_mb), VOTERS))
        bucket = Path(self.cluster.dir, "bucket")
        bucket.mkdir()
        self.settings = {**SETTINGS, "kvorum.bucket.dir": bucket, "controller.quorum.voters": self.cluster.voters(), **(settings or {})}
        self.volumes: dict[int, list[Volume]] = {}
        for broker, sizes in zip(self.cluster.brokers, sizes_mb, strict=False):
            self.mount(broker, sizes)
        self.admin = Admin(bench.binary, self.cluster.brokers)
        bench.start(self.cluster)
        for sizes in sizes_mb[VOTERS:]:
            self.add_broker(sizes)

    def add_broker(self, sizes_mb: Sequence[int]) -> Broker:
        broker: Broker = new_node(self.cluster, {})
        broker.roles = "broker"
        self.mount(broker, sizes_mb)
        broker.start()
        wait_until(f"node {broker.id} has joined", lambda: self.bench.healthy(self.cluster, broker))
        return broker

    def mount(self, broker: Broker, sizes_mb: Sequence[int]) -> None:
        self.volumes[broker.id] = [self.bench.volume(f"node{broker.id}", size) for size in sizes_mb]
        log_dirs.configure(broker, [volume.path for volume in self.volumes[broker.id]], self.settings)

    def all_volumes(self) -> list[Volume]:
        return [volume for volumes in self.volumes.values() for volume in volumes if volume.mounted]

    def create(self, topic: str, partitions: int, replicas: int, *configs: str) -> None:
        self.admin("topic", "create", topic, "-p", str(partitions), "-r", str(replicas), *(w for config in configs for w in ("-c", config)))

    def write(self, topic: str, partitions: int, mb_each: float) -> None:
        writer, value = Writer(self.cluster), "v" * (MB // 16)
        for _ in range(int(mb_each * 16)):
            for index in range(partitions):
                writer.send((topic, index), [(None, value)])
        writer.flush()

    def load(self, topic: str, partitions: int, replicas: int, mb_each: float) -> None:
        self.create(topic, partitions, replicas)
        self.write(topic, partitions, mb_each)

    def erase(self, topic: str) -> None:
        self.admin("topic", "rm", topic, "--yes")
        self.admin("trash", "rm", topic, "--yes")
        wait_until(f"{topic} is erased", lambda: not any(any(Path(v.path).rglob(f"{topic}-*")) for v in self.all_volumes()))

    def fill(self, percents: Mapping[Volume, float]) -> None:
        """Fills each volume to its percentage, and returns when the brokers and the controller have measured the volumes again."""
        for volume, percent in percents.items():
            fill_to(volume, percent)
        threading.Event().wait(2.5)

    def reassign(self, topic: str, targets: Mapping[int, Sequence[int]]) -> None:
        """Reassigns partitions as Kafka's tools do, without an estimate of the space."""
        ask(self.cluster, "AlterPartitionReassignments", 0, timeout_ms=30000, topics=[
            {"name": topic, "partitions": [{"partition_index": index, "replicas": list(ids)} for index, ids in targets.items()]}])

    def moving(self) -> int:
        topics = ask(self.cluster, "ListPartitionReassignments", 0, timeout_ms=30000, topics=None)["topics"]
        return sum(len(topic["partitions"]) for topic in topics)

    def status(self) -> str:
        """Returns the problems and warnings of `kvorum status`."""
        status = self.admin.json("status", code=None)
        return "\n".join(status.get("problems", []) + status.get("warnings", []))

    def wait_status(self, words: str) -> str:
        return str(wait_until(f"status says '{words}'", self.checked(self.status), pause=0.2, accept=lambda text: words in text))

    def advised_removal(self) -> str:
        """The `dir remove` that status offers, once the controller too knows that the directory is offline."""
        line = str(advised(self.wait_status("kvorum dir remove"), "dir remove")).removeprefix("kvorum ")
        wait_until("the directory is offline", lambda: "is online" not in self.admin.run(*line.split(), "--dry-run", code=None).stderr)
        return line

    def expect_never(self, *events: str) -> None:
        for broker in self.cluster.brokers:
            found = [line for line in broker.read_log().splitlines() if any(f"event={event} " in line for event in events)]
            expect(not found, "node %d: %s", broker.id, found[:1])

    def checked(self, probe: Callable[[], Any]) -> Callable[[], Any]:
        """Wraps the probe of a wait, so that the wait fails as soon as a disk is full."""
        def check() -> Any:
            self.expect_never("disk_full")
            return probe()
        return check

    def follow(self, line: str) -> tuple[str, str]:
        """Runs a command until it is "done", "refused" or "waiting" for space. Returns that word with the command's stderr, or for
        "waiting" with the output of status. A wait counts once both the command's progress and status show it, because a short one ends by
        itself."""
        with Command(self.cluster, line) as command:
            waits, status = line.startswith("backup"), ""  # a restore's progress is only text, so status alone shows its wait

            def outcome() -> str | None:
                nonlocal waits, status
                while not command.events.empty():
                    if (event := command.events.get()) is None:
                        return "refused" if command.process.wait() else "done"
                    expect(event.get("status") != "failed", "kvorum %s has failed after its start: %s", line, event)
                    waits = bool(event.get("waiting_for_space", waits))
                status = self.status() if waits else ""
                return "waiting" if "waits for space" in status else None
            result = wait_until(f"kvorum {line} ends or waits", self.checked(outcome), timeout=120, pause=0.2)
        return result, status if result == "waiting" else command.process.stderr.read()


class LiveWrites:
    """Writes to a topic that retention bounds, and updates the keys of a compacted one."""

    def __init__(self, site: SmallDisks, rng: random.Random) -> None:
        self.site, self.rng = site, rng
        site.create("live", 4, 3, f"retention.bytes={MB // 2}")
        site.create("table", 1, 3, "cleanup.policy=compact")
        self.writer = Writer(site.cluster, enable_idempotence=True)
        self.model: dict[bytes, bytes] = {}
        self.stopping = threading.Event()
        self.thread = threading.Thread(target=self.run, daemon=True)
        self.thread.start()
        site.bench.others.append(self)

    def run(self) -> None:
        while not self.stopping.wait(0.05):
            key, value = str(self.rng.randrange(100)), str(self.rng.random()).ljust(10000)
            self.model[key.encode()] = value.encode()
            self.writer.send(("table", 0), [(key, value)])
            self.writer.send(("live", self.rng.randrange(4)), [(None, value)])
            self.writer.producer.poll(0)

    def remove(self) -> None:
        self.stopping.set()
        self.thread.join()

    def finish(self) -> int:
        """Checks that no write has failed or found a disk full, and returns the number of writes."""
        self.remove()
        self.site.expect_never("disk_full", "compaction_failed")
        self.writer.flush()
        assert {r.key: r.value for r in records(self.site.cluster, [("table", 0)])["table", 0]} == self.model
        return len(self.writer.acknowledged)
