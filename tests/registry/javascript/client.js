// client.js LIBRARY: until stdin ends, registers a new schema, writes a record with it to the topic LIBRARY, decodes that
// with a client that has no cache, and prints {id, subject, type, value}. It has the environment of the NestJS example.
const assert = require('node:assert/strict');
const { setTimeout } = require('node:timers/promises');
const { create, createFileRegistry } = require('@bufbuild/protobuf');
const { FileDescriptorProtoSchema } = require('@bufbuild/protobuf/wkt');
const sr = require('@confluentinc/schemaregistry');
const { SchemaRegistry } = require('@kafkajs/confluent-schema-registry');
const { Kafka, logLevel } = require('kafkajs');

const library = process.argv[2];
const urls = process.env.KVORUM_REGISTRY.split(',');
const login = { username: process.env.KVORUM_USER, password: process.env.KVORUM_PASSWORD };
const SCHEMAS = {
  AVRO: (field) => JSON.stringify({ type: 'record', name: 'R', namespace: 'test', fields: [{ name: field, type: 'string' }] }),
  JSON: (field) => JSON.stringify({ type: 'object', properties: { [field]: { type: 'string' } } }),
  PROTOBUF: (field) => `syntax = "proto3"; package test; message R { string ${field} = 1; }`,
};

function protobufType(name) {
  const field = [{ name, jsonName: name, number: 1, type: 9, label: 1 }];
  const file = create(FileDescriptorProtoSchema, { name: 'r.proto', package: 'test', syntax: 'proto3', messageType: [{ name: 'R', field }] });
  return createFileRegistry(file, () => undefined).getMessage('test.R');
}

// This library fails over by itself.
async function confluent(type, name, value) {
  const client = () => new sr.SchemaRegistryClient({
    baseURLs: urls, maxRetries: 2, retriesWaitMs: 50,
    basicAuthCredentials: { credentialsSource: 'USER_INFO', userInfo: `${login.username}:${login.password}` },
  });
  const kind = { AVRO: 'Avro', JSON: 'Json', PROTOBUF: 'Protobuf' }[type];
  const serializer = new sr[`${kind}Serializer`](client(), sr.SerdeType.VALUE, { autoRegisterSchemas: true });
  if (type === 'PROTOBUF') serializer.registry.add(protobufType(name));
  const bytes = await serializer.serialize(name, type === 'PROTOBUF' ? create(protobufType(name), value) : value);
  return [bytes, await new sr[`${kind}Deserializer`](client(), sr.SerdeType.VALUE, {}).deserialize(name, bytes)];
}

// The SchemaRegistry client takes only one URL, and reports a failed connection as status 400.
let turn = 0;
async function onAnyBroker(request) {
  for (;;) {
    try {
      return await request(new SchemaRegistry({ host: urls[turn++ % urls.length], auth: login, retry: { retries: 0 } }));
    } catch (error) {
      if (error.status !== 400 && error.status !== 503) throw error;
      console.error(error.message);
      await setTimeout(50);
    }
  }
}

async function kafkajs(type, name, value) {
  const { id } = await onAnyBroker((client) => client.register({ type, schema: SCHEMAS[type](name) }, { subject: `${name}-value` }));
  const bytes = await onAnyBroker((client) => client.encode(id, value));
  return [bytes, await onAnyBroker((client) => client.decode(bytes))];
}

async function main() {
  const producer = new Kafka({
    brokers: process.env.KVORUM_BOOTSTRAP.split(','), ssl: true, sasl: { mechanism: 'plain', ...login }, logLevel: logLevel.NOTHING,
    connectionTimeout: 10000, retry: { retries: 100, maxRetryTime: 500 },
  }).producer();
  await producer.connect();
  process.stdin.resume();
  for (let i = 0; !process.stdin.readableEnded; i++) {
    const type = Object.keys(SCHEMAS)[i % 3];
    const name = `${library}${i}`;
    const value = { [name]: `grüß ${i}` };
    const [bytes, decoded] = await { confluent, kafkajs }[library](type, name, value);
    assert.equal(decoded[name], value[name]);
    await producer.send({ topic: library, messages: [{ value: bytes }] });
    console.log(JSON.stringify({ id: bytes.readInt32BE(1), subject: `${name}-value`, type, value }));
  }
  await producer.disconnect();
}

main();
