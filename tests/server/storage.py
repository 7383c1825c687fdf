"""Work for the threads of a second log directory and of the bucket: a tiered topic, and replicas that change their directory."""
import asyncio
import contextlib
import os
import random

import wire
from crowd import Connection, Lost, produce_request
from log_dirs import replicas_of
from schema_codec import Request

TIERED, TIERED_PARTITIONS = "tiered", 4
TIERED_CONFIGS = {"remote.storage.enable": "true", "retention.ms": "-1", "local.retention.bytes": "100000"}
VALUES = [os.urandom(1000) for _ in range(32)]  # of every batch, so an offset tells which value it must have
EARLIEST_LOCAL = -4  # a timestamp of ListOffsets
SETTINGS = {"remote.log.storage.system.enable": "true", "remote.log.manager.task.interval.ms": 200,
            "log.retention.check.interval.ms": 200, "log.segment.delete.delay.ms": 0, "kvorum.reserve.bytes": 1 << 20,
            "kvorum.tier.cache.bytes": 1 << 20}  # so small that records are downloaded again


def directories(broker):
    """Broker 3 has only one, which is the default."""
    return [broker.dir] if broker.id == 3 else [broker.dir, broker.dir + "-second"]


class Storage:
    def __init__(self, crowd):
        self.crowd = crowd
        self.batch = wire.batch(VALUES)
        self.may_move = True

    def members(self):
        for partition in range(TIERED_PARTITIONS):
            yield self.crowd.again(self.at_leader, self.write, partition)
            yield self.crowd.again(self.at_leader, self.read_history, partition)
        yield self.crowd.again(self.move)

    async def at_leader(self, work, partition):
        await self.crowd.refresh()
        with contextlib.closing(await self.crowd.to_leader(None, TIERED, partition)) as connection:
            await work(connection, partition)

    async def write(self, connection, partition):
        await connection.call(produce_request(TIERED, partition, self.batch))

    async def read_history(self, connection, partition):
        """From an offset that only the bucket has."""
        response = await connection.call(Request("ListOffsets", 8, replica_id=-1, topics=[
            {"name": TIERED, "partitions": [{"partition_index": partition, "current_leader_epoch": -1, "timestamp": EARLIEST_LOCAL}]}]))
        local_start = response["topics"][0]["partitions"][0]["offset"]
        if local_start <= 0:
            return
        position = random.randrange(local_start)
        error, _, records = wire.fetch_result(await connection.call(wire.fetch_request(TIERED, partition, position, 2000, 100000)))
        found = dict(wire.values(records))
        if error == wire.OFFSET_OUT_OF_RANGE or (found and position not in found):
            self.crowd.violation(f"{TIERED}-{partition} lacks offset {position}")
        if any(value != VALUES[offset % len(VALUES)] for offset, value in found.items()):
            self.crowd.violation(f"{TIERED}-{partition} has a wrong value near offset {position}")
        self.crowd.count("records read from the bucket", len(found))

    async def move(self):
        """One replica, to the other directory of its broker."""
        async def places():
            response = await connection.call(Request("DescribeLogDirs", 1, topics=None))
            return {replica: result["log_dir"] for result in response["results"] for replica in replicas_of(result)}
        if not self.may_move:
            return
        broker = random.choice([b for b in self.crowd.brokers if len(directories(b)) > 1])
        with contextlib.closing(await Connection(self.crowd, broker).open()) as connection:
            before = await places()
            choices = [replica for replica in before if replica[0] in self.crowd.topics]
            if not choices:
                raise Lost("no replica is open yet")
            topic, partition = replica = random.choice(choices)
            (target,) = set(directories(broker)) - {before[replica]}
            response = await connection.call(Request("AlterReplicaLogDirs", 1, dirs=[
                {"path": target, "topics": [{"name": topic, "partitions": [partition]}]}]))
            if response["results"][0]["partitions"][0]["error_code"] != wire.NONE:
                return
            while (await places()).get(replica) != target:
                if self.crowd.stopping:
                    return
                await asyncio.sleep(0.5)
        self.crowd.count("replicas moved")
