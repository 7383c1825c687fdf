// The kafkajs client of client_matrix.py.
const { EventEmitter, once } = require('node:events');
const { readFileSync } = require('node:fs');
const { createInterface } = require('node:readline');
const { Kafka, logLevel } = require('kafkajs');

async function open(argument) {
  const [name, bootstrap] = argument.split('=');
  const topic = `kafkajs-${name}`;
  const identity = name === 'MTLS' ? readFileSync('client.pem') : undefined;
  const sasl = {
    mechanism: name.toLowerCase(),
    username: 'alice',
    password: process.env.PASSWORD,
    oauthBearerProvider: async () => ({ value: readFileSync('token', 'utf8') }),
  };
  const kafka = new Kafka({
    brokers: bootstrap.split(','),
    ssl: { ca: readFileSync('ca.pem'), cert: identity, key: identity },
    sasl: name.endsWith('TLS') ? undefined : sasl,
    logLevel: logLevel.ERROR,
    logCreator: () => ({ log }) => console.error(topic, log.message),
  });
  const producer = kafka.producer();
  const consumer = kafka.consumer({ groupId: topic });
  const received = new EventEmitter();
  await Promise.all([producer.connect(), consumer.connect()]);
  await consumer.subscribe({ topic, fromBeginning: true });
  await consumer.run({ eachMessage: async ({ message }) => received.emit(message.value.toString()) });
  return (value) => Promise.all([once(received, value), producer.send({ topic, messages: [{ value }] })]);
}

async function main() {
  const roundTrips = await Promise.all(process.argv.slice(2).map(open));
  for await (const value of createInterface({ input: process.stdin })) {
    await Promise.all(roundTrips.map((roundTrip) => roundTrip(value)));
    console.log(value);
  }
  process.exit();
}

main();
