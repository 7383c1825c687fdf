"""aiokafka."""
import asyncio
import inspect
import os

from aiokafka import AIOKafkaConsumer, AIOKafkaProducer, TopicPartition
from aiokafka.errors import KafkaError
from aiokafka.helpers import create_ssl_context
from common import BOOTSTRAP, GENERATED, SETTINGS, TLS, parse_record, say, serve

CONFIG = {"bootstrap_servers": BOOTSTRAP} | {key: int(value) for key, value in SETTINGS.items()}
if TLS:
    CONFIG |= {"security_protocol": "SSL", "ssl_context": create_ssl_context(cafile=TLS["ca"], certfile=TLS["store"])}
if GENERATED:
    CONFIG |= {"security_protocol": "SASL_SSL", "ssl_context": create_ssl_context(cafile="ca.pem"), "sasl_mechanism": "SCRAM-SHA-512",
               "sasl_plain_username": os.environ["KAFKA_USER"], "sasl_plain_password": os.environ["KAFKA_PASSWORD"]}


class Producer:
    async def start(self, name, mode, *_):
        config = {key: value for key, value in CONFIG.items() if key in inspect.signature(AIOKafkaProducer).parameters}
        more = {"idempotent": {"enable_idempotence": True}, "transactional": {"transactional_id": name}}
        self.client = client = AIOKafkaProducer(**config, **more.get(mode, {}))
        self.begin, self.commit, self.abort = client.begin_transaction, client.commit_transaction, client.abort_transaction
        await client.start()

    async def send(self, *records):
        await asyncio.gather(*(self.client.send_and_wait(topic, value, partition=None if partition < 0 else partition)
                               for topic, partition, value in map(parse_record, records)))


class Consumer:
    async def start(self, name, mode, group, *topics):
        more = {"transactional": {"isolation_level": "read_committed"}, "manual": {"enable_auto_commit": False}}.get(mode, {})
        self.client = AIOKafkaConsumer(*topics, group_id=group, **CONFIG, **more)
        await self.client.start()
        self.task = asyncio.create_task(self.poll(name))

    async def poll(self, name):
        while True:
            try:
                record = await self.client.getone()
                say("record", name, record.topic, record.partition, record.offset, record.value.decode())
            except KafkaError as error:
                say("error", name, repr(error))
                await asyncio.sleep(1)

    async def seek(self, topic, partition, offset):
        self.client.seek(TopicPartition(topic, int(partition)), int(offset))


asyncio.run(serve(producer=Producer, consumer=Consumer))
