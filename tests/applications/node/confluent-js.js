import { readFileSync } from 'node:fs';
import confluent from '@confluentinc/kafka-javascript';
import { brokers, generated, serve, settings, startConsumer, startProducer, tls } from './common.js';

const kafka = new confluent.KafkaJS.Kafka({
    'bootstrap.servers': brokers.join(),
    ...tls && { 'security.protocol': 'ssl', 'ssl.ca.location': tls.ca, 'ssl.certificate.location': tls.store, 'ssl.key.location': tls.store },
    ...generated && Object.fromEntries(readFileSync('librdkafka.properties', 'utf8').match(/^\w.*/gm).map(line => line.split('='))),
    ...settings,
});

serve({
    producer(name, mode) {
        const options = { idempotent: { 'enable.idempotence': true }, transactional: { 'transactional.id': name } }[mode];
        return startProducer(kafka.producer(options));
    },
    consumer(name, mode, group, ...topics) {
        return startConsumer(name, kafka.consumer({ 'group.id': group, 'enable.auto.commit': mode !== 'manual' }), topics);
    },
});
