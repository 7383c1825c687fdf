import { Kafka } from 'kafkajs';
import { kafkajsOptions, nested, reportCrashes, serve, startConsumer, startProducer } from './common.js';

serve({
    producer(name, mode) {
        const options = { idempotent: { idempotent: true }, transactional: { idempotent: true, transactionalId: name } }[mode];
        return startProducer(new Kafka(kafkajsOptions()).producer({ ...options, ...nested('producer') }));
    },
    consumer(name, mode, groupId, ...topics) {
        const consumer = new Kafka(kafkajsOptions()).consumer({ groupId, ...nested('consumer') });
        reportCrashes(name, consumer);
        return startConsumer(name, consumer, topics, { autoCommit: mode !== 'manual' });
    },
});
