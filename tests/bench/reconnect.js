// The kafkajs producers of reconnect.py. Arguments: their number, and their source addresses.
// Each sends one record every 5 s, and prints its number after each acknowledgement.
const { connect } = require('node:tls');
const { Kafka, logLevel } = require('kafkajs');

const settings = require(`${process.cwd()}/kafkajs.cjs`);
const [count, ...addresses] = process.argv.slice(2);
const PERIOD_MS = 5000;
const sleep = ms => new Promise(resolve => setTimeout(resolve, ms));

async function produce(number) {
  const localAddress = addresses[number % addresses.length];
  const socketFactory = ({ host, port, ssl, onConnect }) => connect({ host, port, localAddress, ...ssl }, onConnect).setKeepAlive(true, 60000);
  const producer = new Kafka({ ...settings, socketFactory, logLevel: logLevel.NOTHING }).producer();
  let isConnected = false;
  await sleep(number * 4 * PERIOD_MS / count);
  for (;;) {
    try {
      if (!isConnected) await producer.connect();
      isConnected = true;
      await producer.send({ topic: 'orders', messages: [{ value: 'order', partition: 2 }] });
      console.log(number);
    } catch (error) {
      console.error(number, error.message);
    }
    await sleep(PERIOD_MS);
  }
}

for (let number = 0; number < count; number++) produce(number);
