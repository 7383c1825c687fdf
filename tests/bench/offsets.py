"""Offset commits on one connection, with and without waiting for each."""
import struct
import time
from collections.abc import Iterator
from typing import Any

import wire
from load import expect
from topics import Topic, numbers

IN_FLIGHT = 200


class Committer:
    """Commits offsets with hand-packed requests, so that the broker is the bottleneck and not the client."""

    def __init__(self, topic: Topic) -> None:
        self.topic, self.group, self.sent, self.completed = topic, f"group{next(numbers)}", 0, 0
        with topic.connect() as connection:
            topic.wait("a coordinator", lambda: connection.find_coordinator(self.group)[1] > 0)
            self.connection = topic.connect(connection.find_coordinator(self.group)[1])
        topic.wait("the coordinator's load", lambda: self.committed()["error_code"] == wire.NONE)

    def committed(self) -> Any:
        response = self.connection.request("OffsetFetch", 1, group_id=self.group, topics=[{"name": self.topic.name, "partition_indexes": [0]}])
        return response["topics"][0]["partitions"][0]

    def send(self) -> None:
        self.sent += 1
        partition = struct.pack(">iq", 0, self.sent) + wire.string("")
        self.connection.send(wire.OFFSET_COMMIT, 2, wire.string(self.group) + struct.pack(">i", -1) + wire.string("") + struct.pack(">q", -1) +
                             wire.array([wire.string(self.topic.name) + wire.array([partition])]))

    def receive_until(self, in_flight: int) -> None:
        while self.sent - self.completed > in_flight:
            response = self.connection.receive(self.sent - self.completed - 1)
            response.bytes(4 + len(wire.string(self.topic.name)) + 4 + 4)
            error = response.take(">h")
            expect(error == wire.NONE, "OffsetCommit: error %d", error)
            self.completed += 1

    def rate(self, seconds: float, in_flight: int) -> float:
        """Returns the completed commits per second."""
        began, before = time.monotonic(), self.sent
        while time.monotonic() < began + seconds:
            self.send()
            self.receive_until(in_flight - 1)
        self.receive_until(0)
        rate = (self.sent - before) / (time.monotonic() - began)
        offset = self.committed()["committed_offset"]
        expect(offset == self.sent, "%d was committed last, but the group is at %d", self.sent, offset)
        return rate


def run(who: Any, sizes: Any) -> Iterator[dict[str, float]]:
    with Topic(who, 1) as topic:
        committer = Committer(topic)
        with committer.connection:
            committer.rate(sizes.warm_seconds / 4 if who.kind == "kafka" else sizes.seconds, IN_FLIGHT)
            for _ in range(sizes.rounds):
                awaited, pipelined = committer.rate(sizes.seconds, 1), committer.rate(sizes.seconds, IN_FLIGHT)
                yield {"rate": pipelined, "awaited": awaited, "times": pipelined / awaited}
