// seek.js BOOTSTRAP TOPIC OFFSET…: a consumer with default settings. From each offset of partition 0, it prints a line with the keys before 'end'.
import kafkajs from 'kafkajs';

const { Kafka, logLevel } = kafkajs;

async function main() {
  const [bootstrap, topic, ...offsets] = process.argv.slice(2);
  const consumer = new Kafka({ brokers: bootstrap.split(','), logLevel: logLevel.NOTHING }).consumer({ groupId: `g${process.pid}` });
  const keys = [];
  const seek = () => offsets.length > 0 && consumer.seek({ topic, partition: 0, offset: offsets.shift() });
  await consumer.connect();
  await consumer.subscribe({ topic });
  await consumer.run({
    eachMessage: async ({ message }) => {
      if (String(message.key) !== 'end') {
        keys.push(String(message.key));
        return;
      }
      console.log(keys.splice(0).join(' '));
      seek();
    },
  });
  seek();
}

main().catch((error) => {
  console.error(error);
  process.exit(1);
});
