// The line protocol of ../README.md, and what the clients with kafkajs's API share.
import { readFileSync } from 'node:fs';
import { createInterface } from 'node:readline';

export const { brokers, tls, settings, generated } = JSON.parse(process.argv[2]);
const generatedOptions = generated && (await import(`${process.cwd()}/kafkajs.cjs`)).default;

export const say = (...words) => console.log(words.join(' ').replaceAll('\n', ' '));

// `create` has the functions `producer` and `consumer`. Each returns an object whose methods are the other commands.
export function serve(create) {
    const clients = new Map();
    createInterface({ input: process.stdin }).on('close', () => process.exit()).on('line', async line => {
        const [id, name, verb, ...words] = line.split(' ');
        try {
            if (verb in create)
                clients.set(name, await create[verb](name, ...words));
            else
                await clients.get(name)[verb](...words);
            say('done', id);
        } catch (error) {
            say('failed', id, error?.message ?? error);
        }
    });
}

export function parseRecord(text) {
    const [topic, partition, value] = text.split(':');
    return { topic, messages: [partition === '-1' ? { value } : { value, partition: Number(partition) }] };
}

// The settings under `section`, where "consumer.retry.retries" becomes { retry: { retries } }.
export function nested(section) {
    const all = {};
    for (const [key, value] of Object.entries(settings)) {
        const path = key.split('.');
        path.slice(0, -1).reduce((parent, name) => parent[name] ??= {}, all)[path.at(-1)] = Number(value);
    }
    return all[section] ?? {};
}

export function kafkajsOptions() {
    const ssl = tls && { ca: readFileSync(tls.ca), cert: readFileSync(tls.store), key: readFileSync(tls.store) };
    return { brokers, ssl, ...generatedOptions, ...nested('client') };
}

export function reportCrashes(name, consumer) {
    consumer.on(consumer.events.CRASH, ({ payload }) => say('error', name, payload.error.message));
}

export function reportRecord(name, { topic, partition, message }) {
    say('record', name, topic, partition, message.offset, message.value);
}

export function seekCommand(consumer) {
    return { seek: (topic, partition, offset) => consumer.seek({ topic, partition: Number(partition), offset }) };
}

export async function startProducer(producer) {
    let transaction;
    await producer.connect();
    return {
        send: (...records) => (transaction ?? producer).sendBatch({ topicMessages: records.map(parseRecord) }),
        begin: async () => { transaction = await producer.transaction(); },
        commit: () => transaction.commit(),
        abort: () => transaction.abort(),
    };
}

export async function startConsumer(name, consumer, topics, runOptions = {}) {
    await consumer.connect();
    await consumer.subscribe({ topics });
    await consumer.run({ eachMessage: async payload => reportRecord(name, payload), ...runOptions });
    return { ...seekCommand(consumer), close: () => consumer.disconnect() };
}
