// Avro through the schema registry. The client takes one URL, so this tries the brokers in turn.
import { setTimeout } from 'node:timers/promises';
import { SchemaRegistry, SchemaType } from '@kafkajs/confluent-schema-registry';
import { Injectable, type PipeTransform } from '@nestjs/common';
import { login } from './kafka.js';

const URLS = process.env.KVORUM_REGISTRY ?? 'http://localhost:8081,http://localhost:8082,http://localhost:8083';
const ATTEMPTS = 30;
const RETRY_MS = 300;

@Injectable()
export class Schemas implements PipeTransform {
  // Each client caches the schemas that it has seen.
  private readonly clients = URLS.split(',').map((host) => new SchemaRegistry({ host, auth: login, retry: { retries: 0 } }));
  private current = 0;

  /** Returns the schema's id. Fails if the schema is incompatible with the topic's last one. */
  async register(topic: string, schema: object): Promise<number> {
    const avro = { type: SchemaType.AVRO, schema: JSON.stringify(schema) } as const;
    // Setting the compatibility level would need AlterConfigs on the topic.
    const options = { subject: `${topic}-value`, updateConfig: false };
    return (await this.call((client) => client.register(avro, options))).id;
  }

  encode(id: number, value: object): Promise<Buffer> {
    return this.call((client) => client.encode(id, value));
  }

  /** As a pipe, it decodes a handler's payload. */
  transform(payload: Buffer): Promise<unknown> {
    return this.call((client) => client.decode(payload));
  }

  private async call<T>(request: (client: SchemaRegistry) => Promise<T>): Promise<T> {
    for (let attempt = 1; ; attempt++) {
      const index = this.current;
      try {
        return await request(this.clients[index]);
      } catch (error) {
        // The client reports a failed connection as status 400.
        const { status } = error as { status?: number };
        if (attempt === ATTEMPTS || (status !== 400 && status !== 503)) throw error;
        this.current = (index + 1) % this.clients.length;
        await setTimeout(RETRY_MS);
      }
    }
  }
}
