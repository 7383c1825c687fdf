// A microservice that sends emails, and retries those that fail without holding up the others.
import 'reflect-metadata';
import { Controller, Module } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { Ctx, EventPattern, KafkaContext, Payload } from '@nestjs/microservices';
import { kafkaOptions } from './kafka.js';
import { RetryingServer, type RetryPolicy, withRetries } from './retry.js';

const RETRIES: RetryPolicy = { attempts: 3, retryTopic: 'emails.retry', deadLetterTopic: 'emails.dead' };

/** Stands in for a mail server: one domain refuses the first attempt, and another all of them. */
function deliver(address: string, attempt: number): void {
  const refused = address.endsWith('@down.example') || (address.endsWith('@busy.example') && attempt === 1);
  console.log(`${address}, attempt ${attempt}: ${refused ? 'refused' : 'sent'}`);
  if (refused) {
    throw new Error('the mail server refused');
  }
}

@Controller()
class EmailsHandler {
  @EventPattern<string[]>(['emails', RETRIES.retryTopic])
  async send(@Payload() address: string, @Ctx() context: KafkaContext): Promise<void> {
    await withRetries(context, RETRIES, (attempt) => {
      deliver(address, attempt);
    });
  }
}

@Module({ controllers: [EmailsHandler] })
class MailerModule {}

const strategy = new RetryingServer(kafkaOptions('mailer').options);
const app = await NestFactory.createMicroservice(MailerModule, { strategy, logger: ['error'] });
app.enableShutdownHooks();
await app.listen();
console.log('mailer ready');
