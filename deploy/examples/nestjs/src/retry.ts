import { type KafkaContext, KafkaParser, KafkaRetriableException, ServerKafka } from '@nestjs/microservices';
import type { IHeaders, KafkaMessage } from 'kafkajs';

export interface RetryPolicy {
  attempts: number;
  /** The retry topic's kvorum.delivery.delay.ms is the time between two attempts. */
  retryTopic: string;
  deadLetterTopic: string;
}

const originals = new WeakMap<object, KafkaMessage>();

class RememberingParser extends KafkaParser {
  override parse<T>(message: KafkaMessage): T {
    const parsed = super.parse<T & object>(message);
    originals.set(parsed, message);
    return parsed;
  }
}

/**
 * The Kafka transport that withRetries needs. NestJS parses keys, values and headers as text or JSON, which rounds large numbers
 * and corrupts binary data. This transport also keeps their bytes.
 */
export class RetryingServer extends ServerKafka {
  protected override parser = new RememberingParser(this.options.parser);
}

/** kafkajs receives a header whose value is null, but cannot send one. */
function sendable(headers: IHeaders = {}): IHeaders {
  return Object.fromEntries(Object.entries(headers).map(([name, data]) => [name, [data].flat().map((one) => one ?? '')]));
}

/** Runs a handler. If it fails, the message moves to the retry topic, and at last to the dead-letter topic. */
export async function withRetries(
  context: KafkaContext,
  policy: RetryPolicy,
  handle: (attempt: number) => Promise<void> | void,
): Promise<void> {
  const original = originals.get(context.getMessage());
  if (!original) {
    throw new KafkaRetriableException('withRetries needs a RetryingServer as the strategy of the microservice');
  }
  const { key, value, headers } = original;
  // A dead letter that is replayed into the main topic gets all attempts again.
  const attempt = 1 + (context.getTopic() === policy.retryTopic ? Number(headers?.attempts ?? 0) : 0);
  try {
    await handle(attempt);
  } catch (error) {
    const topic = attempt < policy.attempts ? policy.retryTopic : policy.deadLetterTopic;
    const message = { key, value, headers: { ...sendable(headers), attempts: String(attempt), error: String(error) } };
    // The offset must not be committed until the cluster has the copy.
    await context
      .getProducer()
      .send({ topic, messages: [message] })
      .catch((cause: unknown) => {
        throw new KafkaRetriableException(String(cause));
      });
  }
}
