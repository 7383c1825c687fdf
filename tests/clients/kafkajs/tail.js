// tail.js BOOTSTRAP TOPIC…: a group member with default settings. It prints 'fetched' after each fetch, and each value.
import kafkajs from 'kafkajs';

const { Kafka, logLevel } = kafkajs;

async function main() {
  const [bootstrap, ...topics] = process.argv.slice(2);
  const consumer = new Kafka({ brokers: bootstrap.split(','), logLevel: logLevel.NOTHING }).consumer({ groupId: 'g' });
  process.once('SIGTERM', () => consumer.disconnect().then(() => process.exit(0)));
  consumer.on(consumer.events.FETCH, () => console.log('fetched'));
  await consumer.connect();
  await consumer.subscribe({ topics });
  await consumer.run({ eachMessage: async ({ message }) => console.log(String(message.value)) });
}

main().catch((error) => {
  console.error(error);
  process.exit(1);
});
