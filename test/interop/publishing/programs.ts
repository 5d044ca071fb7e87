// Applications that know only the name kafkajs. Each produces five records, consumes them in a group, and replays from
// offset 3. Their arguments are the brokers and a topic.

export const EXPECTED = 'consumed 0 1 2 3 4\nreplayed 3 4\n'

const REPLAY = `console.log('consumed', ...consumed)
const replayed = []
for await (const { message } of kafka.replay({ topic, from: 3 })) replayed.push(String(message.value))
console.log('replayed', ...replayed)`

const OPENING = `const [bootstrap, topic] = process.argv.slice(2)
const client = { brokers: bootstrap.split(','), logLevel: 0 }
const values = ['0', '1', '2', '3', '4']
const consumed = []
let finish
const finished = new Promise(resolve => (finish = resolve))
const handle = value => consumed.push(String(value)) === values.length && finish()`

export const PROGRAMS = {
  'plain.mjs': `import { Kafka } from 'kafkajs'
${OPENING}
const kafka = new Kafka(client)
const producer = kafka.producer()
await producer.connect()
await producer.send({ topic, messages: values.map(value => ({ key: 'customer', value })) })
const consumer = kafka.consumer({ groupId: topic })
await consumer.connect()
await consumer.subscribe({ topic, fromBeginning: true })
await consumer.run({ eachMessage: async ({ message }) => void handle(message.value) })
await finished
await Promise.all([producer.disconnect(), consumer.disconnect()])
${REPLAY}`,
  'nest.mjs': `import 'reflect-metadata'
import { Controller, Module } from '@nestjs/common'
import { NestFactory } from '@nestjs/core'
import { ClientProxyFactory, EventPattern, Transport } from '@nestjs/microservices'
import { lastValueFrom } from 'rxjs'
${OPENING}
class Billing { bill(value) { handle(value) } }
EventPattern(topic)(Billing.prototype, 'bill', Object.getOwnPropertyDescriptor(Billing.prototype, 'bill'))
Controller()(Billing)
class App {}
Module({ controllers: [Billing] })(App)
const sender = ClientProxyFactory.create({ transport: Transport.KAFKA, options: { client, producerOnlyMode: true } })
for (const value of values) await lastValueFrom(sender.emit(topic, { key: 'customer', value }))
const options = { client, consumer: { groupId: topic }, subscribe: { fromBeginning: true } }
const app = await NestFactory.createMicroservice(App, { transport: Transport.KAFKA, options, logger: false })
await app.listen()
await finished
const kafka = sender.unwrap()
await Promise.all([sender.close(), app.close()])
${REPLAY}`
}

/** Makes a broker load its HTTP server. */
export const WITH_HTTP = `import { startBroker } from 'moldau'
const broker = await startBroker({ schemas: { 'orders-value': { schemaType: 'AVRO', schema: '"string"' } } })
console.log((await fetch(broker.schemaRegistry + '/subjects')).status)
await broker.stop()`
