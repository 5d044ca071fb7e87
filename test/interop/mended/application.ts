// The files of an application that has installed the package. Its programs take a broker's address and a topic.

const EVERY_CODEC = `
async function main([bootstrap, topic]) {
  const kafka = new Kafka({ brokers: bootstrap.split(','), logLevel: logLevel.NOTHING })
  const [producer, consumer] = [kafka.producer({ idempotent: true }), kafka.consumer({ groupId: topic })]
  await producer.send({}).catch(error => { if (!(error instanceof KafkaJSError)) throw error })
  await producer.connect()
  for (const [key, compression] of Object.entries(CompressionTypes)) {
    await producer.send({ topic, compression, messages: [{ key, value: key.repeat(1000), partition: 0 }] })
  }
  await consumer.subscribe({ topic, fromBeginning: true })
  const keys = []
  await new Promise(done => consumer.run({ eachMessage: async ({ message }) => keys.push(message.key) === 5 && done() }))
  await Promise.all([producer.disconnect(), consumer.disconnect()])
  console.log(keys.join())
}
main(process.argv.slice(2))`
const NAMES = '{ CompressionTypes, Kafka, KafkaJSError, logLevel }'

/** Reads the topic that EVERY_CODEC has written. */
const WORKER = `
async function main([bootstrap, topic]) {
  const keys = []
  for await (const job of queue(topic, { group: topic + process.pid, bootstrap })) {
    await job.accept()
    if (keys.push(job.key) === 5) break
  }
  console.log(keys.join())
}
main(process.argv.slice(2))`

const TYPED = `import {} from 'moldau/register'
import { type Job, queue } from 'moldau/queue'
import { CompressionTypes, type Consumer, Kafka } from 'moldau/kafkajs'
const kafka = new Kafka({ brokers: [] })
export const consumer: Consumer = kafka.consumer({ groupId: 'billing', deadLetter: { topic: 'failed' } })
kafka.producer({ idempotent: true, deliveryTimeout: 1000 })
queue('jobs', { group: 'billing' }).run((job: Job) => job.accept())
// @ts-expect-error
queue('jobs', { group: 1 })
// @ts-expect-error
kafka.producer().send({ topic: 1, compression: CompressionTypes.ZSTD, messages: [] })`

export const APPLICATION: Readonly<Record<string, string>> = {
  'package.json': '{ "name": "shop", "private": true }',
  'required.cjs': `const ${NAMES} = require('moldau/kafkajs')${EVERY_CODEC}`,
  'imported.mjs': `import ${NAMES} from 'moldau/kafkajs'${EVERY_CODEC}`,
  'worker.cjs': `const { queue } = require('moldau/queue')${WORKER}`,
  'worker.mjs': `import { queue } from 'moldau/queue'${WORKER}`,
  'worker-of-main-entry.mjs': `import { queue } from 'moldau'${WORKER}`,
  'broker.mjs': `import { startBroker } from 'moldau'
startBroker().catch(error => console.log(error.code, /as external/.test(error.message)))`,
  'typed.ts': TYPED,
  'typed.mts': TYPED,
  'json-schema.mjs': `import { startBroker } from 'moldau'
for (const $schema of ['http://json-schema.org/draft-04/schema#', 'https://json-schema.org/draft/2020-12/schema']) {
  const schema = { $schema, type: 'object', properties: { id: { type: 'integer' } } }
  const broker = await startBroker({ topics: ['orders:1'], schemas: { 'orders-value': { schemaType: 'JSON', schema } } })
  const register = type => fetch(broker.schemaRegistry + '/subjects/' + type + '/versions', {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ schemaType: 'JSON', schema: JSON.stringify({ $schema, type }) })
  })
  console.log((await register('string')).status, (await register('nonsense')).status)
  await broker.stop()
}`,
  'nest.cjs': `require('reflect-metadata')
const { Controller, Module } = require('@nestjs/common')
const { NestFactory } = require('@nestjs/core')
const { ClientKafka, MessagePattern, ServerKafka } = require('@nestjs/microservices')
const { CompressionTypes, Kafka } = require('moldau/kafkajs')
const { firstValueFrom } = require('rxjs')
const [bootstrap, topic] = process.argv.slice(2)
const mended = Base => class extends Base {
  createClient() { return new Kafka({ ...this.options.client, clientId: this.clientId, brokers: this.brokers }) }
}
class Doubler { double({ count }) { return { count: 2 * count } } }
MessagePattern(topic)(Doubler.prototype, 'double', Object.getOwnPropertyDescriptor(Doubler.prototype, 'double'))
Controller()(Doubler)
class App {}
Module({ controllers: [Doubler] })(App)
async function main() {
  // Plain kafkajs cannot write lz4.
  const options = { client: { brokers: bootstrap.split(','), logLevel: 0 }, send: { compression: CompressionTypes.LZ4 } }
  const app = await NestFactory.createMicroservice(App, { strategy: new (mended(ServerKafka))(options), logger: false })
  await app.listen()
  const client = new (mended(ClientKafka))(options)
  client.subscribeToResponseOf(topic)
  console.log((await firstValueFrom(client.send(topic, { count: 21 }))).count)
  await Promise.all([client.close(), app.close()])
}
main()`
}
