// The consume-transform-produce loop of tests/clients/README.md.

const PARTITIONS = 3;

async function transact(producer, batch, output, consumerGroupId) {
    const transaction = await producer.transaction();
    // One partition per send: a retry skips brokers that have responded, even one that now leads the failed partition.
    for (const [partition, messages] of Map.groupBy(batch.messages, ({ value }) => Number(value) % PARTITIONS))
        await transaction.send({ topic: output, messages: messages.map(({ value }) => ({ partition, value: `out-${value}` })) });
    const offset = String(Number(batch.messages.at(-1).offset) + 1);
    await transaction.sendOffsets({ consumerGroupId,
        topics: [{ topic: batch.topic, partitions: [{ partition: batch.partition, offset }] }] });
    const commit = Math.random() >= 0.25;
    await (commit ? transaction.commit() : transaction.abort());
    return commit;
}

// The next instance learns the outcome of the last transaction from the committed offsets.
function fail(error) {
    console.error(String(error));
    process.exit(1);
}

export async function transform(kafka, input, output, id) {
    const retry = { retries: 5, initialRetryTime: 100 };
    const producer = kafka.producer({ transactionalId: id, idempotent: true, maxInFlightRequests: 1, retry });
    const consumer = kafka.consumer({ groupId: id, sessionTimeout: 6000, heartbeatInterval: 1000, maxWaitTimeInMs: 100,
        retry });
    consumer.on(consumer.events.CRASH, ({ payload }) => fail(payload.error));
    await producer.connect();
    // kafkajs does not ask for stable offsets, so the previous instance must be fenced before they are read.
    await (await producer.transaction()).abort();
    await consumer.connect();
    await consumer.subscribe({ topic: input, fromBeginning: true });
    await consumer.run({
        autoCommit: false,
        eachBatch: async ({ batch, heartbeat }) => {
            while (!await transact(producer, batch, output, id).catch(fail))
                await heartbeat();
        },
    });
}
