// The kafkajs client of test_production.py, with the settings that kvorum init wrote.
// It writes each line of its input, waits until its group has read it, and prints it.
const { EventEmitter, once } = require('node:events');
const { createInterface } = require('node:readline');
const { Kafka } = require('kafkajs');

async function main() {
  const topic = 'shop-kafkajs';
  console.info = console.error; // kafkajs logs there
  const kafka = new Kafka(require(`${process.cwd()}/kafkajs.js`));
  const producer = kafka.producer();
  const consumer = kafka.consumer({ groupId: topic });
  const received = new EventEmitter();
  await Promise.all([producer.connect(), consumer.connect()]);
  await consumer.subscribe({ topic, fromBeginning: true });
  await consumer.run({ eachMessage: async ({ message }) => received.emit(message.value.toString()) });
  for await (const value of createInterface({ input: process.stdin })) {
    await Promise.all([once(received, value), producer.send({ topic, messages: [{ value }] })]);
    console.log(value);
  }
  process.exit();
}

main();
