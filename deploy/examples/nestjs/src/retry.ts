import { type KafkaContext, KafkaRetriableException } from '@nestjs/microservices';

export interface RetryPolicy {
  attempts: number;
  /** Its kvorum.delivery.delay.ms is the time between two attempts. */
  retryTopic: string;
  deadLetterTopic: string;
}

/** NestJS has already parsed text and JSON. */
function serialize(data: unknown): Buffer | string | null {
  return data === null || typeof data === 'string' || Buffer.isBuffer(data) ? data : JSON.stringify(data);
}

/** Runs a handler. If it fails, the message moves to the retry topic, and at last to the dead-letter topic. */
export async function withRetries(
  context: KafkaContext,
  policy: RetryPolicy,
  handle: (attempt: number) => Promise<void> | void,
): Promise<void> {
  const { key, value, headers } = context.getMessage();
  // A dead letter that is replayed into the main topic gets all attempts again.
  const attempt = 1 + (context.getTopic() === policy.retryTopic ? Number(headers?.attempts ?? 0) : 0);
  try {
    await handle(attempt);
  } catch (error) {
    const topic = attempt < policy.attempts ? policy.retryTopic : policy.deadLetterTopic;
    const kept = Object.fromEntries(Object.entries(headers ?? {}).map(([name, data]) => [name, serialize(data) ?? '']));
    const message = {
      key: serialize(key),
      value: serialize(value),
      headers: { ...kept, attempts: String(attempt), error: String(error) },
    };
    // The offset must not be committed until the cluster has the copy.
    await context
      .getProducer()
      .send({ topic, messages: [message] })
      .catch((cause: unknown) => {
        throw new KafkaRetriableException(String(cause));
      });
  }
}
