"""Admin calls under load: topics made, changed and removed over the wire, and the admin command of the same build."""
import asyncio
import contextlib
import http.client
import json
import os
import random

import wire
from crowd import PARTITIONS, TOPIC, Lost
from schema_client import errors
from schema_codec import Request

PAUSE_S = 0.2
TIMEOUT_MS = 20000
TOPIC_RESOURCE = 2
BACKUP_STATUSES = (0, 1, 3, 6)  # there may be no backup yet, or no controller in time
CONSOLE_REQUESTS = {
    "probe": ("GET", "/readyz"),
    "metrics": ("GET", "/metrics"),
    "search": ("GET", "/api/v1/search?topic=%s&text=lazy" % TOPIC),
    "console change": ("POST", "/api/v1/change", json.dumps({"command": "config set", "operands": ["topic", TOPIC, "retention.ms=-1"]}),
                       {"Content-Type": "application/json", "Kvorum-Change": "1"}),
}


class Admin:
    def __init__(self, crowd):
        self.crowd = crowd
        self.done = {name: 0 for name in ("create", "set config", "describe configs", "add partitions", "delete records",
                                          "elect leaders", "list groups", "find coordinator", "describe group", "delete",
                                          "list offsets", "status", "health", "backup create", "backup verify",
                                          *CONSOLE_REQUESTS)}

    def missing(self):
        return ", ".join(name for name, count in self.done.items() if count == 0)

    async def all_done(self):
        return not self.missing()

    def summary(self):
        return ", ".join("%s %d" % item for item in self.done.items())

    async def ask(self, name, call, good=lambda response: not errors(response)):
        """Once; while brokers come and go it may fail, but not always."""
        try:
            body = await self.crowd.ask_any(call)
        except Lost:
            return
        if good(body):
            self.done[name] += 1
        await asyncio.sleep(PAUSE_S)

    def members(self, binary, cluster, wrap):
        yield self.topics()
        yield self.groups()
        yield self.command("status", [binary, "status", "-b", cluster.bootstrap()], cluster, wrap)
        yield self.command("health", [binary, "health", "-b", cluster.bootstrap()], cluster, wrap)
        yield self.command("backup create", [binary, "backup", "create", "-b", cluster.bootstrap()], cluster, wrap, BACKUP_STATUSES)
        yield self.command("backup verify", [binary, "backup", "verify", "--latest", "-b", cluster.bootstrap()], cluster, wrap,
                           BACKUP_STATUSES)
        yield self.console()

    async def topics(self):
        number = 0
        while not self.crowd.stopping:
            number += 1
            name = "admin-%d" % number
            resource = {"resource_type": TOPIC_RESOURCE, "resource_name": name}
            await self.ask("create", wire.create_topic_request(name, 2, 3, {"retention.ms": "3600000"}, timeout_ms=TIMEOUT_MS))
            await self.ask("set config", Request("IncrementalAlterConfigs", 0, resources=[
                resource | {"configs": [{"name": "retention.bytes", "value": "1000000"}]}]))
            await self.ask("describe configs", Request("DescribeConfigs", 1, include_synonyms=True, resources=[
                resource | {"configuration_keys": None}]))
            await self.ask("add partitions", Request("CreatePartitions", 1, timeout_ms=TIMEOUT_MS, topics=[
                {"name": name, "count": 4, "assignments": None}]))
            await self.ask("elect leaders", Request("ElectLeaders", 1, timeout_ms=TIMEOUT_MS, topic_partitions=[
                {"topic": TOPIC, "partitions": range(PARTITIONS)}]), lambda response: response["error_code"] == wire.NONE)
            await self.leader_calls(random.randrange(PARTITIONS))
            await self.ask("delete", Request("DeleteTopics", 1, topic_names=[name], timeout_ms=TIMEOUT_MS))

    async def leader_calls(self, partition):
        """What only a leader answers; DeleteRecords before offset 0 removes nothing."""
        def topics(**fields):
            return [{"name": TOPIC, "partitions": [{"partition_index": partition, **fields}]}]
        for name, call in (("list offsets", Request("ListOffsets", 1, replica_id=-1, topics=topics(timestamp=-1))),
                           ("delete records", Request("DeleteRecords", 1, topics=topics(offset=0), timeout_ms=TIMEOUT_MS))):
            try:
                connection = await self.crowd.to_leader(None, TOPIC, partition)
            except Lost:
                continue
            try:
                response = await connection.call(call)
                if [(t["name"], p["partition_index"]) for t in response["topics"] for p in t["partitions"]] != [(TOPIC, partition)]:
                    self.crowd.violation("%s answers for another partition" % name)
                self.done[name] += not errors(response)
            except Lost:
                pass
            finally:
                connection.close()

    async def groups(self):
        def group_known(response):
            return not errors(response) and response["groups"][0]["group_state"] in (
                "Stable", "PreparingRebalance", "CompletingRebalance")
        while not self.crowd.stopping:
            await self.ask("list groups", Request("ListGroups", 1))
            await self.ask("find coordinator", Request("FindCoordinator", 1, key="readers"))
            await self.ask("describe group", Request("DescribeGroups", 1, groups=["readers"]), group_known)
            await asyncio.sleep(PAUSE_S)

    async def console(self):
        def succeeds(broker, request):
            with contextlib.closing(http.client.HTTPConnection(broker.host, broker.http_port, timeout=TIMEOUT_MS / 1000)) as connection:
                connection.request(*request)
                return connection.getresponse().status == 200
        while not self.crowd.stopping:
            for name, request in CONSOLE_REQUESTS.items():
                with contextlib.suppress(OSError, http.client.HTTPException):
                    self.done[name] += await asyncio.to_thread(succeeds, random.choice(self.crowd.brokers), request)
            await asyncio.sleep(2)

    async def command(self, name, command, cluster, wrap, statuses=(0, 1, 4, 10)):
        """The admin command, which a sanitizer watches too. Status 4 says that no broker responded within a second."""
        number = 0
        while not self.crowd.stopping:
            number += 1
            process = await asyncio.create_subprocess_exec(
                *wrap(cluster.dir, "%s%d" % (name.replace(" ", "-"), number)), *command, stdin=asyncio.subprocess.DEVNULL,
                stdout=asyncio.subprocess.DEVNULL, stderr=asyncio.subprocess.DEVNULL, env=dict(os.environ))
            status = await process.wait()
            self.done[name] += status == 0
            if status not in statuses:
                self.crowd.violation("kvorum %s ends with status %d" % (name, status))
            await asyncio.sleep(2)
