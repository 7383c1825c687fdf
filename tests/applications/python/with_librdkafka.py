"""The newest librdkafka, through confluent-kafka."""
import asyncio
import threading
from concurrent.futures import Future, ThreadPoolExecutor
from pathlib import Path

import confluent_kafka
from common import BOOTSTRAP, GENERATED, SETTINGS, TLS, parse_record, say, serve

CONFIG = {"bootstrap.servers": BOOTSTRAP, **SETTINGS}
if TLS:
    CONFIG |= {"security.protocol": "ssl", "ssl.ca.location": TLS["ca"], "ssl.certificate.location": TLS["store"],
               "ssl.key.location": TLS["store"]}
if GENERATED:
    CONFIG |= dict(line.split("=", 1) for line in Path("librdkafka.properties").read_text().splitlines() if line[0] != "#")


class Producer:
    async def start(self, name, mode, *_):
        more = {"idempotent": {"enable.idempotence": True}, "transactional": {"transactional.id": name}}
        self.client = confluent_kafka.Producer(CONFIG | more.get(mode, {}))
        threading.Thread(target=self.poll).start()
        if mode == "transactional":
            await asyncio.to_thread(self.client.init_transactions)

    def poll(self):
        while True:
            self.client.poll(1)

    def produce(self, topic, partition, value):
        result = Future()
        self.client.produce(topic, value, partition=partition, on_delivery=lambda error, _: result.set_result(error))
        return asyncio.wrap_future(result)

    async def send(self, *records):
        for error in await asyncio.gather(*(self.produce(*parse_record(text)) for text in records)):
            if error:
                raise confluent_kafka.KafkaException(error)

    async def begin(self):
        self.client.begin_transaction()

    async def commit(self):
        await asyncio.to_thread(self.client.commit_transaction)

    async def abort(self):
        await asyncio.to_thread(self.client.abort_transaction)


class Consumer:
    async def start(self, name, mode, group, *topics):
        more = {"manual": {"enable.auto.commit": False}, "each": {"enable.auto.commit": False}, "kip-848": {"group.protocol": "consumer"}}
        self.commits_each = mode == "each"
        self.client = confluent_kafka.Consumer(CONFIG | {"group.id": group} | more.get(mode, {}))
        self.client.subscribe(list(topics))
        self.thread = ThreadPoolExecutor(1)  # a call from another thread would wait for the poll
        self.thread.submit(self.poll, name)

    def poll(self, name):
        message = self.client.poll(1)
        if message is not None and message.error():
            say("error", name, message.error())
        elif message is not None:
            say("record", name, message.topic(), message.partition(), message.offset(), message.value().decode())
            if self.commits_each:
                self.client.commit(message=message, asynchronous=True)
        self.thread.submit(self.poll, name)

    async def close(self):
        await asyncio.to_thread(self.thread.shutdown, cancel_futures=True)
        await asyncio.to_thread(self.client.close)

    async def seek(self, topic, partition, offset):
        await asyncio.wrap_future(self.thread.submit(self.client.seek, confluent_kafka.TopicPartition(topic, int(partition), int(offset))))


asyncio.run(serve(producer=Producer, consumer=Consumer))
