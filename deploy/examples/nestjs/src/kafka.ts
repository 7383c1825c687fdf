import { type KafkaOptions, Transport } from '@nestjs/microservices';
import kafkajs, { type SASLOptions } from 'kafkajs';

const BOOTSTRAP = process.env.KVORUM_BOOTSTRAP ?? 'localhost:19092,localhost:29092,localhost:39092';
const { KVORUM_USER: username, KVORUM_PASSWORD: password = '', KVORUM_MECHANISM: mechanism = 'SCRAM-SHA-512' } = process.env;

export const login = username ? { username, password } : undefined;
const security = login && { ssl: true, sasl: { mechanism: mechanism.toLowerCase(), ...login } as SASLOptions };

export function kafkaOptions(service: string): Required<KafkaOptions> {
  return {
    transport: Transport.KAFKA,
    options: {
      client: { clientId: service, brokers: BOOTSTRAP.split(','), ...security },
      producer: { createPartitioner: kafkajs.Partitioners.DefaultPartitioner },
      consumer: { groupId: service },
      // A new group also handles the messages that were sent before it first joined.
      subscribe: { fromBeginning: true },
    },
  };
}
