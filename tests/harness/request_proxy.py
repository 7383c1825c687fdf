"""A proxy in front of each broker that decodes requests, fails one of them, delays responses and counts round trips."""
import asyncio
import contextlib
import re
import struct
import threading
from collections import Counter
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from typing import Any

from brokers import Broker, Cluster
from claims import free_ports
from schema_codec import APIS, ROOT, Codec, Reader, read_varint, write_varint

KINDS = ("silence", "error", "denial")
REQUEST_TIMED_OUT, TOPIC_DENIED, GROUP_DENIED, CLUSTER_DENIED = 7, 29, 30, 31
STATUS_METRICS = 110  # a field of StatusResponse
OWN = {32000: "Status", 32001: "StrayLogs", 32002: "AclCheck", 32003: "Elect", 32004: "LogRepair", 32005: "Mirror", 32006: "Trash",
       32007: "MirrorSource", 32010: "Backup", 32012: "Restore", 32013: "Directory", 32014: "Registry", 32015: "Clients", 32016: "Unread",
       32017: "Passwords"}
NAMES = {schema.api["key"]: name for name, schema in APIS.items()} | OWN
PROTOS = "".join(path.read_text() for path in (ROOT / "proto/cluster").glob("*.proto"))


class TaggedCodec(Codec):
    """Also writes tagged fields, so that a response loses nothing."""

    def write(self, layout: Any, values: dict[str, Any]) -> bytes:
        data = super().write(layout, values)
        tagged = sorted((f for f in layout.tagged() if f.name in values), key=lambda f: f.tag)
        if not tagged:
            return data
        data = data[:-1] + write_varint(len(tagged))
        for f in tagged:
            value = values[f.name]
            body = self.write_size(value, ">i") + b"".join(self.write_item(f, v) for v in value) if f.array else self.write_item(f, value)
            data += write_varint(f.tag) + write_varint(len(body)) + body
        return data


@dataclass
class Call:
    """One request. `number` counts those of its API from 0, and `depth` the round trips up to and including this one."""
    api: str
    version: int
    number: int
    depth: int
    body: bytes

    def fields(self) -> dict[str, Any]:
        codec = Codec(self.api, self.version)
        return codec.read(Reader(self.body[codec.flexible:]), APIS[self.api].messages[0].root)


@dataclass
class Session:
    """What the proxy does to one run of a command, and what it has seen."""
    fault: tuple[str, int, str] | None = None  # the API, the request's number and one of KINDS
    subject: str = ""  # an error prefers an item whose name is a word of this text
    delay_s: float = 0
    work_s: Callable[[Call], float] = lambda call: 0  # the broker seems to work this long, on one request of a connection at a time
    calls: list[Call] = field(default_factory=list)
    counts: Counter[str] = field(default_factory=Counter)
    round_trips: int = 0
    has_struck: bool = False


def items(value: Any, name: str = "", level: int = 0) -> Iterator[tuple[int, str, dict[str, Any]]]:
    """The level, the name and the fields of each struct that has an error code."""
    for item in value if isinstance(value, list) else [value]:
        if isinstance(item, dict):
            own = name or next((v for k, v in item.items() if level and isinstance(v, str) and "error" not in k), "")
            if "error_code" in item:
                yield level, own, item
            for member in item.values():
                yield from items(member, own, level + 1)


def fail_item(item: dict[str, Any], error: int) -> None:
    """As a broker does, this keeps what names the item and drops its data."""
    for key, value in item.items():
        if isinstance(value, list):
            item[key] = []
        elif type(value) is int and re.search("offset|timestamp|watermark|node_id", key):
            item[key] = -1
        elif key == "records":
            item[key] = b""
    item["error_code"] = error


def fail_kafka(call: Call, body: bytes, kind: str, subject: str) -> bytes | None:
    """An error hits one of the innermost items, and a denial all outermost ones. None if the response has no place for it."""
    codec, layout, reader = TaggedCodec(call.api, call.version), APIS[call.api].messages[1].root, Reader(body)
    if codec.flexible and call.api != "ApiVersions":
        assert read_varint(reader) == 0
    head, response = body[:reader.at], codec.read(reader, layout)
    found = [item for item in items(response) if call.api != "Metadata" or item[0] < 2]  # a partition's error is only its state
    if not found or (kind, call.api) == ("denial", "ApiVersions"):
        return None
    if kind == "error":
        words = re.split("[ :]", subject)
        fail_item(max(found, key=lambda item: (item[0], item[1] in words, not item[1].startswith("__")))[2], REQUEST_TIMED_OUT)
    else:
        error = GROUP_DENIED if re.search("Group|^Offset", call.api) else CLUSTER_DENIED if found[0][0] == 0 else TOPIC_DENIED
        for level, _, item in found:
            if level == found[0][0]:
                fail_item(item, error)
    return head + codec.write(layout, response)


def without(message: bytes, numbers: set[int]) -> bytes:
    """A protobuf message without these fields."""
    reader, kept = Reader(message), b""
    while (start := reader.at) < len(message):
        number, form = divmod(read_varint(reader), 8)
        if form == 0:
            read_varint(reader)
        else:
            reader.bytes(read_varint(reader) if form == 2 else 8 if form == 1 else 4)
        kept += b"" if number in numbers else message[start:reader.at]
    return kept


def fail_own(call: Call, body: bytes, kind: str) -> bytes | None:
    """The same for Kvorum's own responses, which have no items."""
    def put(name: str, value: int | bytes) -> bytes:
        found = re.search(rf"^message {call.api}Res\w+ {{(?:(?!^}}).)*?^  optional (\w+) {name} = (\d+)", PROTOS, re.MULTILINE | re.DOTALL)
        if found is None or (found[1] == "string") != isinstance(value, bytes):
            return b""
        tag = int(found[2]) << 3
        return write_varint(tag) + write_varint(value) if isinstance(value, int) else write_varint(tag | 2) + write_varint(len(value)) + value
    if call.api == "Status":
        return without(body, {STATUS_METRICS}) + put("denied", b"by the proxy") if kind == "denial" else None
    denial = put("denied", 1) if kind == "denial" else b""
    return put("error", CLUSTER_DENIED if kind == "denial" else REQUEST_TIMED_OUT) + put("error", b"by the proxy") + denial


async def read_frame(stream: asyncio.StreamReader) -> bytes:
    return await stream.readexactly(int.from_bytes(await stream.readexactly(4)))


class Proxy:
    """The brokers advertise the proxy for a second listener. Their first one stays direct. Set `session` before each run."""

    def __init__(self, cluster: Cluster) -> None:
        self.session = Session()
        self.ports = {broker.id: free_ports(2) for broker in cluster.brokers}  # of the proxy, and of the listener behind it
        self.address = f"127.0.0.1:{self.ports[1][0]}"
        self.loop = asyncio.new_event_loop()
        self.servers = [self.loop.run_until_complete(asyncio.start_server(lambda r, w, port=back: self.serve(r, w, port), "127.0.0.1", front))
                        for front, back in self.ports.values()]
        self.thread = threading.Thread(target=self.loop.run_forever, daemon=True)
        self.thread.start()

    def settings(self, broker: Broker) -> dict[str, str]:
        front, back = self.ports[broker.id]
        direct = f"PLAINTEXT://127.0.0.1:{broker.port}"
        controller = f",CONTROLLER://127.0.0.1:{broker.controller_port}" * ("controller" in broker.roles)
        return {"listeners": f"{direct},PROXIED://127.0.0.1:{back}{controller}",
                "advertised.listeners": f"{direct},PROXIED://127.0.0.1:{front}",
                "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,PROXIED:PLAINTEXT,CONTROLLER:PLAINTEXT",
                "controller.listener.names": "CONTROLLER", "inter.broker.listener.name": "PLAINTEXT"}

    def remove(self) -> None:
        async def close() -> None:
            for server in self.servers:
                server.close()
                server.abort_clients()
            await asyncio.gather(*asyncio.all_tasks() - {asyncio.current_task()}, return_exceptions=True)
        asyncio.run_coroutine_threadsafe(close(), self.loop).result()
        self.loop.call_soon_threadsafe(self.loop.stop)
        self.thread.join()
        self.loop.close()

    async def serve(self, requests: asyncio.StreamReader, client: asyncio.StreamWriter, port: int) -> None:
        session, pending = self.session, dict[bytes, Call]()
        with contextlib.closing(client), contextlib.suppress(OSError, EOFError):
            responses, broker = await asyncio.open_connection("127.0.0.1", port)
            relay = asyncio.create_task(self.respond(session, pending, responses, client))
            try:
                while True:
                    frame = await read_frame(requests)
                    key, version, correlation, size = struct.unpack_from(">hh4sh", frame)
                    call = Call(NAMES[key], version, session.counts[NAMES[key]], session.round_trips + 1, frame[10 + max(size, 0):])
                    session.counts[call.api] += 1
                    session.calls.append(call)
                    if session.fault == (call.api, call.number, "silence"):
                        session.has_struck = True
                        await requests.read()
                        return
                    pending[correlation] = call
                    broker.write(len(frame).to_bytes(4) + frame)
            finally:
                relay.cancel()
                broker.close()

    async def respond(self, session: Session, pending: dict[bytes, Call], responses: asyncio.StreamReader,
                      client: asyncio.StreamWriter) -> None:
        def deliver(call: Call, frame: bytes) -> None:
            session.round_trips = max(session.round_trips, call.depth)
            if not client.is_closing():
                client.write(len(frame).to_bytes(4) + frame)
        with contextlib.closing(client), contextlib.suppress(OSError, EOFError):
            while True:
                frame = await read_frame(responses)
                call = pending.pop(frame[:4])
                if session.fault and session.fault[:2] == (call.api, call.number):
                    kind = session.fault[2]
                    body = fail_kafka(call, frame[4:], kind, session.subject) if call.api in APIS else fail_own(call, frame[4:], kind)
                    session.has_struck = body is not None
                    frame = frame if body is None else frame[:4] + body
                await asyncio.sleep(session.work_s(call))
                self.loop.call_later(session.delay_s, deliver, call, frame)
