"""A proxy that simulates a slow, distant link to a source. All connections share its rate, and take turns on it."""
import asyncio
import collections
import contextlib
import threading
import time

from brokers import Broker, free_ports

CHUNK_BYTES = 8192


class Exchange:
    """Divides the responses on one connection among the API keys of their requests."""

    def __init__(self, carried_by_api: collections.Counter[int]) -> None:
        self.carried_by_api, self.keys = carried_by_api, collections.deque[int]()
        self.requests, self.size, self.left = b"", b"", 0

    def asked(self, data: bytes) -> None:
        self.requests += data
        while len(self.requests) >= (end := 4 + int.from_bytes(self.requests[:4])):
            self.keys.append(int.from_bytes(self.requests[4:6]))
            self.requests = self.requests[end:]

    def answered(self, data: bytes) -> None:
        while data:
            count = min(len(data), self.left or 4 - len(self.size))
            self.carried_by_api[self.keys[0]] += count
            if self.left == count:
                self.keys.popleft()
            if self.left:
                self.left -= count
            elif len(size := self.size + data[:count]) == 4:
                self.size, self.left = b"", int.from_bytes(size)
            else:
                self.size = size
            data = data[count:]


class Link:
    """`rate` is in bytes per second from the source, and may change. `carried` counts those bytes, and `carried_by_api` divides them."""

    def __init__(self, rate: float, round_trip_s: float = 0.04) -> None:
        self.rate, self.delay_s, self.carried, self.free_at = rate, round_trip_s / 2, 0, 0.0
        self.carried_by_api = collections.Counter[int]()
        self.addresses: list[str] = []
        self.servers: list[asyncio.Server] = []
        self.loop = asyncio.new_event_loop()
        self.thread = threading.Thread(target=self.loop.run_forever, daemon=True)
        self.thread.start()

    def settings(self, node: Broker) -> dict[str, object]:
        """Gives a plaintext broker a further listener, which it advertises behind the link."""
        [port] = free_ports(1)
        server = asyncio.run_coroutine_threadsafe(asyncio.start_server(
            lambda reader, writer: self.serve(reader, writer, node.host, port), node.host, 0), self.loop).result()
        self.servers.append(server)
        self.addresses.append(f"{node.host}:{server.sockets[0].getsockname()[1]}")
        return {"listeners": f"{node.cluster.credentials.node_settings(node)['listeners']},FAR://{node.host}:{port}",
                "advertised.listeners": f"PLAINTEXT://{node.host}:{node.port},FAR://{self.addresses[-1]}",
                "controller.listener.names": "CONTROLLER", "inter.broker.listener.name": "PLAINTEXT",
                "listener.security.protocol.map": "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,FAR:PLAINTEXT"}

    def bootstrap(self) -> str:
        return ",".join(self.addresses)

    async def serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter, host: str, port: int) -> None:
        with contextlib.suppress(OSError), contextlib.closing(writer):
            far_reader, far_writer = await asyncio.open_connection(host, port)
            with contextlib.closing(far_writer):
                exchange = Exchange(self.carried_by_api)
                await asyncio.gather(self.carry(reader, far_writer, exchange, False), self.carry(far_reader, writer, exchange, True))

    async def carry(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter, exchange: Exchange, is_limited: bool) -> None:
        line: asyncio.Queue[tuple[float, bytes]] = asyncio.Queue()

        async def deliver() -> None:
            while True:
                due, data = await line.get()
                await asyncio.sleep(due - time.monotonic())
                if not data:
                    writer.close()
                    return
                writer.write(data)
        delivery = asyncio.create_task(deliver())
        with contextlib.suppress(OSError):
            while not writer.is_closing() and (data := await reader.read(max(CHUNK_BYTES, int(self.rate / 250)))):
                (exchange.answered if is_limited else exchange.asked)(data)
                if is_limited:
                    self.carried += len(data)
                    self.free_at = max(self.free_at, time.monotonic()) + len(data) / self.rate
                    await asyncio.sleep(self.free_at - time.monotonic())
                line.put_nowait((time.monotonic() + self.delay_s, data))
        line.put_nowait((0, b""))
        await delivery

    def close(self) -> None:
        async def end() -> None:
            for server in self.servers:
                server.close()
            tasks = asyncio.all_tasks() - {asyncio.current_task()}
            for task in tasks:
                task.cancel()
            await asyncio.gather(*tasks, return_exceptions=True)
        asyncio.run_coroutine_threadsafe(end(), self.loop).result()
        self.loop.call_soon_threadsafe(self.loop.stop)
        self.thread.join()
        self.loop.close()
