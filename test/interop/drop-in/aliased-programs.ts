// The programs of an application in which the client package has the name kafkajs. Most take a broker's address and a topic.
import { APPLICATION } from '../mended/application.ts'

const TYPED = `import { type Consumer, type ConsumerConfig, Kafka, KafkaJSError, logLevel } from 'kafkajs'
const kafka = new Kafka({ brokers: [], logLevel: logLevel.WARN })
const config: ConsumerConfig = { groupId: 'billing', deadLetter: { topic: 'failed' } }
export const consumer: Consumer = kafka.consumer(config)
export const retriable: boolean = new KafkaJSError('failed').retriable
kafka.producer({ idempotent: true, deliveryTimeout: 1000 })
// @ts-expect-error
kafka.producer({ deliveryTimeout: 'soon' })`

export const PROGRAMS = {
  'required.cjs': APPLICATION['required.cjs']!.replace('moldau/kafkajs', 'kafkajs'),
  'imported.mjs': APPLICATION['imported.mjs']!.replace('moldau/kafkajs', 'kafkajs'),
  // Stock kafkajs has no named exports for its errors.
  'stock.mjs': APPLICATION['imported.mjs']!.replace(
    /.*/,
    "import all, { Kafka } from 'kafkajs'\nconst { CompressionTypes, KafkaJSError, logLevel } = all"
  ),
  'typed.ts': TYPED,
  'typed.mts': TYPED,
  'contents.cjs': `const assert = require('node:assert/strict')
const kafkajs = require('kafkajs')
assert.equal(require('kafkajs/src/errors').KafkaJSError, kafkajs.KafkaJSError)
assert.equal(require('kafkajs/src/producer/partitioners'), kafkajs.Partitioners)
const notice = require('node:fs').readFileSync(require.resolve('kafkajs/NOTICE'), 'utf8')
assert.match(notice, /Copyright.*Ornelas/)
kafkajs.CompressionCodecs[kafkajs.CompressionTypes.LZ4]().compress({ buffer: Buffer.alloc(10_000) }).then(bytes => {
  assert.ok(bytes.length < 1000)
  assert.ok(Object.keys(require.cache).some(path => /crc32[^/]*\\.node$/.test(path)))
})
import('kafkajs').then(names => assert.deepEqual(Object.keys(kafkajs).filter(name => !(name in names)), []))`,
  'with-library.cjs': "require('kafkajs')\nrequire('library')",
  'with-snappy.cjs': `const { CompressionCodecs, CompressionTypes } = require('kafkajs')
CompressionCodecs[CompressionTypes.Snappy]().compress({ buffer: Buffer.alloc(10_000) })
  .then(bytes => require('node:assert').ok(bytes.length < 1000))`,
  'with-moldau.cjs': `const assert = require('node:assert/strict')
assert.deepEqual(require('moldau/kafkajs'), require('kafkajs'))
require('moldau').startBroker({ topics: ['orders:1'] }).then(async broker => {
  assert.ok((await broker.kafka().admin().listTopics()).includes('orders'))
  await assert.rejects(broker.kafka().producer().send({}), require('kafkajs').KafkaJSError)
  await broker.stop()
})`,
  'nest.mjs': `import 'reflect-metadata'
import { Controller, Module } from '@nestjs/common'
import { NestFactory } from '@nestjs/core'
import { ClientProxyFactory, MessagePattern, Transport } from '@nestjs/microservices'
import { firstValueFrom } from 'rxjs'
const [bootstrap, topic] = process.argv.slice(2)
class Doubler { double({ count }) { return { count: 2 * count } } }
MessagePattern(topic)(Doubler.prototype, 'double', Object.getOwnPropertyDescriptor(Doubler.prototype, 'double'))
Controller()(Doubler)
class App {}
Module({ controllers: [Doubler] })(App)
async function main() {
  // Stock kafkajs cannot write lz4.
  const options = { client: { brokers: bootstrap.split(','), logLevel: 0 }, consumer: { groupId: topic }, send: { compression: 3 } }
  const app = await NestFactory.createMicroservice(App, { transport: Transport.KAFKA, options, logger: false })
  await app.listen()
  const client = ClientProxyFactory.create({ transport: Transport.KAFKA, options })
  client.subscribeToResponseOf(topic)
  await client.connect()
  if (!client.unwrap().replay) throw new Error('This is stock kafkajs')
  console.log((await firstValueFrom(client.send(topic, { count: 21 }))).count)
  await Promise.all([client.close(), app.close()])
}
main()`
}
