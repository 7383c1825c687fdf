import { Kafka } from 'kafkajs';
import { kafkajsOptions, nested, reportCrashes, reportRecord, say, serve, startConsumer, startProducer } from './common.js';

// A consumer that commits after each record, without waiting for the commit.
const committingEach = (name, consumer) => ({
    autoCommit: false,
    async eachMessage(payload) {
        const { topic, partition, message } = payload;
        reportRecord(name, payload);
        consumer.commitOffsets([{ topic, partition, offset: String(Number(message.offset) + 1) }]).catch(error => say('error', name, error.message));
    },
});

serve({
    producer(name, mode) {
        const options = { idempotent: { idempotent: true }, transactional: { idempotent: true, transactionalId: name } }[mode];
        return startProducer(new Kafka(kafkajsOptions()).producer({ ...options, ...nested('producer') }));
    },
    consumer(name, mode, groupId, ...topics) {
        const consumer = new Kafka(kafkajsOptions()).consumer({ groupId, ...nested('consumer') });
        reportCrashes(name, consumer);
        return startConsumer(name, consumer, topics, mode === 'each' ? committingEach(name, consumer) : { autoCommit: mode !== 'manual' });
    },
});
