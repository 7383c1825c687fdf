// A service on kafkajs, with the settings that kvorum init wrote and otherwise the defaults.
// It prints "acked VALUE" and "read VALUE". Its argument makes the values of this deployment unique.
const { Kafka } = require('kafkajs');

async function main() {
  const topic = 'shop-kafkajs';
  console.info = console.error; // kafkajs logs with console.info, and stdout is for the results
  const kafka = new Kafka(require(`${process.cwd()}/kafkajs.js`));
  const producer = kafka.producer();
  const consumer = kafka.consumer({ groupId: topic });
  await Promise.all([producer.connect(), consumer.connect()]);
  await consumer.subscribe({ topic, fromBeginning: true });
  await consumer.run({ eachMessage: async ({ message }) => console.log(`read ${message.value}`) });
  process.on('SIGTERM', () => consumer.disconnect().finally(() => process.exit()));
  for (let i = 0; ; i++) {
    const value = `${process.argv[2]}-${i}`;
    await producer.send({ topic, messages: [{ value }] }).then(() => console.log(`acked ${value}`), console.error);
    await new Promise((resolve) => setTimeout(resolve, 200));
  }
}

main();
