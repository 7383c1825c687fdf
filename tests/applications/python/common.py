"""The line protocol of ../README.md."""
import asyncio
import json
import os
import sys

OPTIONS = json.loads(sys.argv[1])
BOOTSTRAP, TLS, SETTINGS = ",".join(OPTIONS["brokers"]), OPTIONS["tls"], OPTIONS["settings"]
GENERATED = OPTIONS["generated"]


def say(*words):
    os.write(1, (" ".join(map(str, words)).replace("\n", " ") + "\n").encode())


def parse_record(text):
    topic, partition, value = text.split(":")
    return topic, int(partition), value.encode()


async def serve(**classes):
    """The commands `producer` and `consumer` create an object and call its `start`. Its other methods are the other commands."""
    clients, lines = {}, asyncio.StreamReader()

    async def execute(number, name, verb, *words):
        try:
            if verb in classes:
                clients[name] = classes[verb]()
                await clients[name].start(name, *words)
            else:
                await getattr(clients[name], verb)(*words)
            say("done", number)
        except Exception as error:  # noqa: BLE001 - the test judges it
            say("failed", number, repr(error))

    await asyncio.get_running_loop().connect_read_pipe(lambda: asyncio.StreamReaderProtocol(lines), sys.stdin)
    async with asyncio.TaskGroup() as tasks:
        async for line in lines:
            tasks.create_task(execute(*line.decode().split()))
        os._exit(0)
