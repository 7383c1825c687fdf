// A producer is a NestJS gateway, and a consumer is a microservice. The decorators are called, so that nothing needs compiling.
import 'reflect-metadata';
import { Controller, Module } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { ClientKafka, Ctx, EventPattern, MessagePattern, Transport } from '@nestjs/microservices';
import { lastValueFrom } from 'rxjs';
import { kafkajsOptions, nested, parseRecord, reportCrashes, reportRecord, seekCommand, serve } from './common.js';

// Without a postfix, the group has the name that the test chose for its coordinator.
const options = groupId => ({ client: kafkajsOptions(), consumer: { groupId, ...nested('consumer') }, postfixId: '' });

function controller(name, topic, pattern) {
    class Handler {
        handle(context) {
            reportRecord(name, { topic, partition: context.getPartition(), message: context.getMessage() });
            return `reply-${context.getMessage().value}`;
        }
    }
    Ctx()(Handler.prototype, 'handle', 0);
    pattern(topic)(Handler.prototype, 'handle', Object.getOwnPropertyDescriptor(Handler.prototype, 'handle'));
    Controller()(Handler);
    return Handler;
}

serve({
    async producer(name, mode, ...topics) {
        const requests = mode === 'requests';
        const producer = { idempotent: mode === 'idempotent', ...nested('producer') };
        const client = new ClientKafka({ ...options(name), producer, producerOnlyMode: !requests });
        if (requests)
            topics.forEach(topic => client.subscribeToResponseOf(topic));
        await client.connect();
        if (requests)
            reportCrashes(name, client.consumer);

        async function send({ topic, messages: [message] }) {
            const reply = await lastValueFrom(requests ? client.send(topic, { ...message }) : client.emit(topic, message));
            if (requests && reply !== `reply-${message.value}`)
                throw new Error(`${reply} is the wrong reply to ${message.value}`);
        }
        return { send: (...records) => Promise.all(records.map(parseRecord).map(send)) };
    },
    async consumer(name, mode, group, ...topics) {
        class Root {}
        Module({ controllers: topics.map(topic => controller(name, topic, mode === 'requests' ? MessagePattern : EventPattern)) })(Root);
        const run = { autoCommit: mode !== 'manual' };
        const app = await NestFactory.createMicroservice(Root, { transport: Transport.KAFKA, options: { ...options(group), run } });
        await app.listen();
        const [, consumer] = app.unwrap();
        reportCrashes(name, consumer);
        return seekCommand(consumer);
    },
});
